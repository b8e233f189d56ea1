//! How often the brokers' threads have slept and were woken. Only Linux tells; other systems count none.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

/// The voluntary context switches of each thread of this process, except the caller's.
pub(crate) fn so_far() -> BTreeMap<PathBuf, usize> {
    if !cfg!(target_os = "linux") {
        return BTreeMap::new();
    }
    let own = fs::read_link("/proc/thread-self").unwrap();
    let with_count = |thread: PathBuf| {
        // The thread may have ended.
        let status = fs::read_to_string(thread.join("status")).ok()?;
        let (_, rest) = status.split_once("\nvoluntary_ctxt_switches:").unwrap();
        let count = rest.split_whitespace().next().unwrap().parse().unwrap();
        Some((thread, count))
    };
    fs::read_dir("/proc/self/task")
        .unwrap()
        .map(|thread| thread.unwrap().path())
        .filter(|thread| thread.file_name() != own.file_name())
        .filter_map(with_count)
        .collect()
}

pub(crate) fn since(before: &BTreeMap<PathBuf, usize>) -> usize {
    let more = |(thread, count): (PathBuf, usize)| count - before.get(&thread).unwrap_or(&0);
    so_far().into_iter().map(more).sum()
}
