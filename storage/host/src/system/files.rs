//! Reserving space and forcing files to disk.

use std::fs::File;
use std::io;

use rustix::io::Errno;

/// Reserves blocks for the first `len` bytes. The fallback reserves none, but still tells of a disk that is too full.
pub(crate) fn reserve(file: &File, len: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        let mode = rustix::fs::FallocateFlags::KEEP_SIZE;
        return Ok(rustix::fs::fallocate(file, mode, 0, len)?);
    }
    check_space(file, len)?;
    Err(io::ErrorKind::Unsupported.into())
}

/// Fails with ENOSPC if the file system lacks the space to grow `file` to `len`.
fn check_space(file: &File, len: u64) -> io::Result<()> {
    let needed = len.saturating_sub(file.metadata()?.len());
    let space = rustix::fs::fstatvfs(file)?;
    // Some network file systems report no size at all.
    if space.f_blocks > 0 && needed > space.f_bavail.saturating_mul(space.f_frsize) {
        return Err(Errno::NOSPC.into());
    }
    Ok(())
}

/// Calls a sync of the standard library. On macOS that is `F_FULLFSYNC`; a file system without it gets a plain `fsync`.
pub(crate) fn sync(file: &File, sync: fn(&File) -> io::Result<()>) -> io::Result<()> {
    sync(file).or_else(|error| match Errno::from_io_error(&error) {
        Some(Errno::NOTSUP | Errno::NOTTY | Errno::INVAL) if !super::flavor::use_linux() => {
            Ok(rustix::fs::fsync(file)?)
        }
        _ => Err(error),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::flavor::use_linux;

    #[test]
    fn a_lack_of_space_is_found_without_reserving() {
        let file = tempfile::tempfile().expect("a file");
        check_space(&file, 1).expect("it fits");
        let error = check_space(&file, u64::MAX).expect_err("no disk is that large");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }

    #[test]
    fn an_unsupported_sync_is_replaced_but_a_failed_one_is_not_repeated() {
        let file = tempfile::tempfile().expect("a file");
        let replaced = sync(&file, |_| Err(Errno::NOTSUP.into()));
        assert_eq!(replaced.is_ok(), !use_linux());
        assert!(sync(&file, |_| Err(Errno::IO.into())).is_err());
    }
}
