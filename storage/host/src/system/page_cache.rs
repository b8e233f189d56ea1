//! Controls writeback and the page cache, for the functions of the same names in [`crate::fs`]. Other systems than
//! Linux do without most of it.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn reserve_ahead(file: &File, range: Range<u64>) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::reserve_ahead(file, range);
    }
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn reserved_bytes(path: &Path) -> io::Result<u64> {
    let file = path.metadata()?;
    let beyond = (file.blocks() * 512).saturating_sub(file.len());
    // The last block is partly used, and some blocks hold the file system's own data.
    let slack = 2 * file.blksize() + file.len() / 4096;
    Ok(if beyond > slack { beyond } else { 0 })
}

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn start_writeback(file: &File, range: Range<u64>) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() && !range.is_empty() {
        return linux::start_writeback(file, range);
    }
    Ok(())
}

pub(crate) fn finish_writeback(file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() && linux::reports_writeback(file) {
        return linux::finish_writeback(file);
    }
    super::sync(file, File::sync_data)
}

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn check_writeback(file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() && linux::reports_writeback(file) {
        return linux::check_writeback(file);
    }
    Ok(())
}

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn drop_cache(file: &File, from: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        // A run that begins before the range would stay.
        let from = from - from % longest_run_bytes();
        rustix::fs::fadvise(file, from, None, rustix::fs::Advice::DontNeed)?;
    }
    Ok(())
}

/// Pages are cached in runs. The longest is what one page table maps: 2 MiB with pages of 4 KiB, 512 MiB with pages of
/// 64 KiB.
#[cfg(target_os = "linux")]
fn longest_run_bytes() -> u64 {
    let page = super::page_size() as u64;
    page / 8 * page
}

/// Lets the next read through `file` take the page at `position` from the disk by itself, after the run of pages that
/// it belongs to has failed. Pages nearby leave the page cache too, unless they are mapped or wait to be written.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn isolate_page(file: &File, position: u64) {
    disable_read_ahead(file);
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        let len = longest_run_bytes();
        let (start, advice) = (position - position % len, rustix::fs::Advice::DontNeed);
        // Only advice: without it, the whole run counts as unreadable.
        let _ = rustix::fs::fadvise(file, start, std::num::NonZero::new(len), advice);
    }
}

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn cache_id(file: &File) -> Option<String> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::cache_id(file);
    }
    None
}

/// Asks that reads through this descriptor bring in only the pages that they need.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub fn disable_read_ahead(file: &File) {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        // Only advice: the reads work without it.
        let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::Random);
    }
}

#[cfg(target_os = "linux")]
pub(super) mod linux {
    use std::fs::File;
    use std::io;
    use std::ops::Range;
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::MetadataExt as _;
    use std::path::Path;

    use rustix::fs::{AtFlags, FallocateFlags, Statx, StatxFlags};

    pub(crate) const EXT4: u32 = 0xef53;
    pub(crate) const XFS: u32 = 0x5846_5342;
    const OVERLAY: u32 = 0x794c_7630;
    const BTRFS: u32 = 0x9123_683e;
    const TMPFS: u32 = 0x0102_1994;
    /// Since Linux 6.8. The ordinary id of a mount is used again by the next one.
    const UNIQUE_MOUNT_ID: u32 = 0x4000;

    pub(crate) fn file_system(file: &File) -> io::Result<u32> {
        Ok(rustix::fs::fstatfs(file)?.f_type as u32)
    }

    pub(super) fn reserve_ahead(file: &File, range: Range<u64>) -> io::Result<()> {
        // Elsewhere it does harm: tmpfs takes memory for it, btrfs stops compressing, NFS flushes the file.
        if !matches!(file_system(file)?, EXT4 | XFS | OVERLAY) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let len = range.end.saturating_sub(range.start);
        Ok(rustix::fs::fallocate(
            file,
            FallocateFlags::KEEP_SIZE,
            range.start,
            len,
        )?)
    }

    pub(super) fn start_writeback(file: &File, range: Range<u64>) -> io::Result<()> {
        let (start, len) = (range.start as i64, (range.end - range.start) as i64);
        // A flag that waits would take a write error away from the next fsync.
        sync_file_range(file, start, len, libc::SYNC_FILE_RANGE_WRITE)
    }

    /// Whether `sync_file_range` waits for this file's writes and reports their errors. On overlayfs it does nothing, and
    /// btrfs may still fail after it.
    pub(super) fn reports_writeback(file: &File) -> bool {
        matches!(file_system(file), Ok(EXT4 | XFS))
    }

    /// Writes the file's dirty pages and waits for them. Unlike an fsync, it neither commits the journal, for which
    /// appends would wait, nor flushes the disk's cache.
    pub(super) fn finish_writeback(file: &File) -> io::Result<()> {
        let flags = libc::SYNC_FILE_RANGE_WAIT_BEFORE
            | libc::SYNC_FILE_RANGE_WRITE
            | libc::SYNC_FILE_RANGE_WAIT_AFTER;
        sync_file_range(file, 0, 0, flags)
    }

    /// Reports a failed writeback without waiting, by waiting for a range that no file reaches: the error that a wait
    /// reports is that of the whole file.
    pub(super) fn check_writeback(file: &File) -> io::Result<()> {
        sync_file_range(file, 1 << 40, 1, libc::SYNC_FILE_RANGE_WAIT_BEFORE)
    }

    /// The system call of that name. A `len` of 0 means up to the end of the file.
    #[expect(unsafe_code)]
    fn sync_file_range(file: &File, start: i64, len: i64, flags: libc::c_uint) -> io::Result<()> {
        // SAFETY: the descriptor is open, and the call touches no memory of this process.
        match unsafe { libc::sync_file_range(file.as_raw_fd(), start, len, flags) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Builds the id from the boot id, the mount, the inode number and the creation time; `None` on other than the
    /// known local file systems.
    pub(super) fn cache_id(file: &File) -> Option<String> {
        let wanted =
            StatxFlags::INO | StatxFlags::BTIME | StatxFlags::from_bits_retain(UNIQUE_MOUNT_ID);
        let stat = rustix::fs::statx(file, "", AtFlags::EMPTY_PATH, wanted).ok()?;
        let superblock = match file_system(file).ok()? {
            EXT4 => superblock_id("ext4", &stat),
            XFS => superblock_id("xfs", &stat),
            OVERLAY | BTRFS | TMPFS => None,
            // The cache that counts may be another machine's.
            _ => return None,
        };
        let mount = match superblock {
            Some(id) => format!("s{id}"),
            None if stat.stx_mask & UNIQUE_MOUNT_ID != 0 => format!("m{}", stat.stx_mnt_id),
            None => return None,
        };
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        // Inode numbers are used again.
        let born = stat.stx_btime;
        Some(format!(
            "{} {mount} {} {}.{}",
            boot.trim(),
            stat.stx_ino,
            born.tv_sec,
            born.tv_nsec
        ))
    }

    /// An id of the mounted file system: the inode number of its entry in sysfs, which is new whenever the device is
    /// mounted anew. Unlike the id of a mount, it stays the same when a container restarts.
    fn superblock_id(kind: &str, stat: &Statx) -> Option<u64> {
        let device = format!(
            "/sys/dev/block/{}:{}",
            stat.stx_dev_major, stat.stx_dev_minor
        );
        let device = std::fs::read_link(device).ok()?;
        let entry = Path::new("/sys/fs").join(kind).join(device.file_name()?);
        Some(entry.metadata().ok()?.ino())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_space_is_not_part_of_the_file_and_a_truncation_frees_it() {
        let named = tempfile::NamedTempFile::new().expect("a file");
        let (file, path) = (named.as_file(), named.path());
        std::fs::write(path, [7; 8192]).expect("written");
        start_writeback(file, 0..4096).expect("started");
        check_writeback(file).expect("no error");
        finish_writeback(file).expect("written");
        drop_cache(file, 4096).expect("dropped");
        match reserve_ahead(file, 8192..1 << 20) {
            Ok(()) => assert!(reserved_bytes(path).expect("known") > 1 << 19),
            Err(error) => assert_eq!(error.kind(), io::ErrorKind::Unsupported),
        }
        assert_eq!(std::fs::read(path).expect("read"), [7; 8192]);
        file.set_len(8192).expect("truncated");
        assert_eq!(reserved_bytes(path).expect("known"), 0);
    }

    #[test]
    fn a_cache_id_belongs_to_one_file() {
        let [one, other] = [(); 2].map(|()| tempfile::NamedTempFile::new().expect("a file"));
        let id = cache_id(one.as_file());
        std::fs::write(&one, "more").expect("written");
        assert_eq!(cache_id(&one.reopen().expect("opened")), id);
        assert!(id.is_none() || id != cache_id(other.as_file()));
    }
}
