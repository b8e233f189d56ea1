//! Disks that fail as a whole, and errors that only look like it.

use std::fs::{File, OpenOptions};
use std::io;

use highwater_host::Host;
use rustix::io::Errno;

use super::*;

/// More than an idle directory needs to be found failed.
const CHECKS: usize = 20;

/// No file opens below these directories.
struct Refusing(Vec<PathBuf>, Errno);

impl Host for Refusing {
    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        if self.0.iter().any(|dir| path.starts_with(dir)) {
            return Err(self.1.into());
        }
        options.open(path)
    }
}

/// Every sync fails.
struct Unsyncable;

impl Host for Unsyncable {
    fn sync_data(&self, _: &File) -> io::Result<()> {
        Err(Errno::IO.into())
    }
}

/// A node with the log directories `a` and `b`, with a log in each, and its metadata in `metadata`.
fn node(root: &Path) -> (LogManager, [Arc<Log>; 2]) {
    let settings = LogManagerSettings {
        log_dirs: vec![root.join("a"), root.join("b")],
        metadata_log_dir: Some(root.join("metadata")),
        ..LogManagerSettings::default()
    };
    let logs = LogManager::open(settings).expect("opened");
    create(&logs, &tp(CLUSTER_METADATA_TOPIC, 0));
    let created = [0, 1].map(|index| create(&logs, &tp("t", index)));
    (logs, created)
}

fn check(logs: &LogManager, times: usize, has_partitions: bool) {
    for _ in 0..times {
        (0..logs.dir_count()).for_each(|dir| logs.check_disk(dir, has_partitions));
    }
}

#[test]
fn a_node_cannot_go_on_without_the_disk_of_its_metadata_or_of_any_log_directory() {
    for (failed, errno, has_partitions, can_go_on, offline) in [
        (&["a"][..], Errno::IO, true, true, 1),
        (&["a", "b"], Errno::IO, true, false, 2),
        (&["a", "b"], Errno::ROFS, true, false, 2),
        (&["metadata"], Errno::IO, true, false, 0),
        (&["metadata"], Errno::ROFS, false, false, 0),
        (&["a", "b"], Errno::IO, false, true, 0),
        (&[""], Errno::NOSPC, true, true, 0),
        (&[""], Errno::DQUOT, true, true, 0),
        (&[""], Errno::MFILE, true, true, 0),
        (&[""], Errno::ACCESS, true, true, 0),
    ] {
        let root = tempfile::tempdir().expect("a directory");
        let (logs, created) = node(root.path());
        let dirs = failed.iter().map(|name| root.path().join(name)).collect();
        let _host = highwater_host::enter(Arc::new(Refusing(dirs, errno)));
        check(&logs, CHECKS, has_partitions);
        let case = format!("{errno} in {failed:?}");
        assert_eq!(logs.check_needed_dirs().is_ok(), can_go_on, "{case}");
        let failures = created.iter().filter_map(|log| log.failure());
        assert_eq!(failures.count(), offline, "{case}");
    }
}

#[test]
fn a_failed_log_has_its_disk_tested_at_once_and_three_times() {
    for (failing_checks, can_go_on) in [(0, true), (2, true), (3, false)] {
        let root = tempfile::tempdir().expect("a directory");
        let (logs, created) = node(root.path());
        let host = highwater_host::enter(Arc::new(Unsyncable));
        for log in created {
            append(&log);
            log.flush().expect_err("the sync fails");
        }
        check(&logs, failing_checks, true);
        drop(host);
        check(&logs, CHECKS, true);
        assert_eq!(logs.check_needed_dirs().is_ok(), can_go_on);
    }
}
