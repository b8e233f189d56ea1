//! Reserving space and forcing files to disk.

use std::fs::File;
use std::io;

use rustix::io::Errno;

/// Reserves blocks from the file's end up to the position `len`. The fallback reserves none, but still tells of a disk
/// that is too full.
pub(crate) fn reserve(file: &File, len: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::reserve(file, len);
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

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::io;
    use std::ops::Range;

    use rustix::fs::FallocateFlags;
    use rustix::io::Errno;
    use rustix::ioctl::{Opcode, Updater, ioctl, opcode};

    const FS_IOC_FIEMAP: Opcode = opcode::read_write::<[u64; 4]>(b'f', 11);
    /// The extent has no blocks yet, and beyond the file's end XFS may take it back.
    const FIEMAP_EXTENT_DELALLOC: u32 = 4;

    /// The kernel's `struct fiemap`, followed by one `struct fiemap_extent`.
    #[repr(C)]
    #[derive(Default)]
    struct ExtentQuery {
        start: u64,
        length: u64,
        flags: u32,
        mapped_extents: u32,
        extent_count: u32,
        reserved: u32,
        extent_start: u64,
        extent_physical: u64,
        extent_length: u64,
        extent_reserved: [u64; 2],
        extent_flags: u32,
        extent_padding: [u32; 3],
    }

    /// XFS wants free space for the whole range of an `fallocate`, also where that is allocated. So the range begins at
    /// the file's end, and on a full disk behind what is reserved already, perhaps by an earlier process.
    pub(super) fn reserve(file: &File, len: u64) -> io::Result<()> {
        let allocate = |start: u64| match len.saturating_sub(start) {
            0 => Ok(()),
            bytes => rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, start, bytes),
        };
        let end = file.metadata()?.len();
        match allocate(end) {
            Err(Errno::NOSPC | Errno::DQUOT) => Ok(allocate(allocated_until(file, end..len))?),
            result => Ok(result?),
        }
    }

    /// The position up to which `file` is known to have blocks from the start of `range` on. Looks no further than the
    /// extent that reaches the range's end.
    pub(super) fn allocated_until(file: &File, range: Range<u64>) -> u64 {
        let mut position = range.start;
        while position < range.end
            && let Some(end) = end_of_extent(file, position)
        {
            position = end;
        }
        position
    }

    /// The end of the allocated extent that holds `position`. `None` if there is none, or the file system does not say.
    #[expect(unsafe_code)]
    fn end_of_extent(file: &File, position: u64) -> Option<u64> {
        let mut query = ExtentQuery {
            start: position,
            length: 1,
            extent_count: 1,
            ..ExtentQuery::default()
        };
        // SAFETY: `query` has the layout that this call expects, with room for the one extent that it asks for.
        unsafe { ioctl(file, Updater::<FS_IOC_FIEMAP, _>::new(&mut query)) }.ok()?;
        let extent = query.extent_start..query.extent_start.saturating_add(query.extent_length);
        let has_blocks =
            query.mapped_extents == 1 && query.extent_flags & FIEMAP_EXTENT_DELALLOC == 0;
        (has_blocks && extent.contains(&position)).then_some(extent.end)
    }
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

    /// XFS wants free space for the whole range that it is given, also where that is allocated.
    #[test]
    fn a_reservation_begins_at_the_end_of_the_file() {
        use std::os::unix::fs::MetadataExt as _;

        let file = tempfile::tempfile().expect("a file");
        file.set_len(8 << 20).expect("extended");
        let blocks = || file.metadata().expect("known").blocks();
        let before = blocks();
        for len in [1 << 20, 8 << 20, (8 << 20) + 4096] {
            if let Err(error) = reserve(&file, len) {
                assert_eq!(error.kind(), io::ErrorKind::Unsupported);
            }
        }
        assert!((blocks() - before) * 512 < 4 << 20);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn space_that_is_reserved_already_is_found() {
        use crate::system::page_cache::linux::{EXT4, XFS, file_system};

        let file = tempfile::tempfile().expect("a file");
        assert_eq!(linux::allocated_until(&file, 0..1 << 30), 0);
        if matches!(file_system(&file), Ok(EXT4 | XFS)) {
            linux::reserve(&file, 1 << 20).expect("reserved");
            let end = linux::allocated_until(&file, 100..1 << 30);
            assert!((1 << 20..1 << 30).contains(&end), "{end}");
        }
    }

    #[test]
    fn an_unsupported_sync_is_replaced_but_a_failed_one_is_not_repeated() {
        let file = tempfile::tempfile().expect("a file");
        let replaced = sync(&file, |_| Err(Errno::NOTSUP.into()));
        assert_eq!(replaced.is_ok(), !use_linux());
        assert!(sync(&file, |_| Err(Errno::IO.into())).is_err());
    }
}
