//! Read errors under a memory map. The map is replaced by one of an empty file, so that the kernel answers as for a
//! page that cannot be read: SIGBUS for an access, EFAULT for a system call. The file itself stays whole.
//! The map counts as one whose errors have spread, since the file has no bad block that a repair could mend.
#![allow(unsafe_code)]

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use highwater_host::read_errors::Fault;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::{Errno, pwritev};
use rustix::mm::{MapFlags, ProtFlags, mmap};

const IOV_MAX: usize = 1024;

/// Memory is written here to learn whether the kernel can read it. Unset until a map has failed.
static PROBE: OnceLock<OwnedFd> = OnceLock::new();

/// Lets `choose` pick from the mapped files below `root`, and makes all present maps of that one unreadable.
pub(super) fn fail_one(
    root: &Path,
    choose: impl FnOnce(Vec<PathBuf>) -> Option<PathBuf>,
) -> io::Result<Option<PathBuf>> {
    let root = root.canonicalize()?;
    let mut maps = BTreeMap::<PathBuf, Vec<_>>::new();
    for (range, path) in std::fs::read_to_string("/proc/self/maps")?
        .lines()
        .filter_map(parse)
    {
        if let Ok(path) = path.strip_prefix(&root) {
            maps.entry(path.to_owned()).or_default().push(range);
        }
    }
    let Some(path) = choose(maps.keys().cloned().collect()) else {
        return Ok(None);
    };
    let probe = memfd_create("probe", MemfdFlags::CLOEXEC)?;
    PROBE.get_or_init(|| probe);
    let empty = memfd_create("unreadable", MemfdFlags::CLOEXEC)?;
    for range in &maps[&path] {
        if let Some(fault) = Fault::at(range.start) {
            fault.withdraw_map();
        }
        let start = std::ptr::without_provenance_mut(range.start);
        // SAFETY: the range is a map of a node's file, and no thread of the node has run since it was listed. It stays
        // mapped until its owner unmaps it, and any map of a file may begin to raise SIGBUS.
        unsafe {
            mmap(
                start,
                range.len(),
                ProtFlags::READ,
                MapFlags::SHARED | MapFlags::FIXED,
                &empty,
                0,
            )
        }?;
    }
    Ok(Some(path))
}

fn parse(line: &str) -> Option<(Range<usize>, &Path)> {
    let path = Path::new(&line[line.find('/')?..]);
    let (start, end) = line.split_once(' ')?.0.split_once('-')?;
    let address = |hex| usize::from_str_radix(hex, 16).ok();
    Some((address(start)?..address(end)?, path))
}

/// Fails with EFAULT where a system call that reads `slices` would.
pub(crate) fn check_readable(slices: &[IoSlice<'_>]) -> io::Result<()> {
    let Some(probe) = PROBE.get() else {
        return Ok(());
    };
    for slices in slices.chunks(IOV_MAX) {
        if pwritev(probe, slices, 0)? < slices.iter().map(|slice| slice.len()).sum() {
            return Err(Errno::FAULT.into());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_map_gives_efault_and_other_memory_does_not() -> io::Result<()> {
        let dir = tempfile::tempdir()?;
        let path = dir.path().join("a b");
        std::fs::write(&path, "bytes")?;
        let fail = || fail_one(dir.path(), |mut paths| paths.pop());
        assert_eq!(fail()?, None);
        let file = std::fs::File::open(&path)?;
        // SAFETY: a new map of five bytes, which is never unmapped and which only the kernel reads.
        let mapped = unsafe {
            let start = mmap(
                std::ptr::null_mut(),
                5,
                ProtFlags::READ,
                MapFlags::SHARED,
                file,
                0,
            )?;
            std::slice::from_raw_parts(start.cast(), 5)
        };
        assert_eq!(fail()?, Some("a b".into()));
        let slices = [IoSlice::new(b"header"), IoSlice::new(mapped)];
        check_readable(&slices[..1])?;
        let error = check_readable(&slices).expect_err("unreadable");
        assert_eq!(Errno::from_io_error(&error), Some(Errno::FAULT));
        assert_eq!(std::fs::read(path)?, b"bytes");
        Ok(())
    }
}
