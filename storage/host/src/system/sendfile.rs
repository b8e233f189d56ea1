//! Moving a file's pages without copying or mapping them. Other systems than Linux use the file's map instead.
#![cfg_attr(not(feature = "tokio"), allow(dead_code, reason = "only sockets send"))]

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::Path;

/// Fewer bytes are cheaper to copy from a map, in one call with the pieces around them.
pub const MIN_SENDFILE_BYTES: usize = 64 << 10;
/// So much behind a range must be in the page cache before a thread that may not wait sends it. Otherwise `sendfile`
/// could meet a page that the kernel has marked to read ahead from, and would wait for a place in the disk's queue.
pub const SENDFILE_MARGIN_BYTES: usize = 1 << 20;

/// Reads a part of a file into the page cache with the kernel's read-ahead, and waits for it. Returns whether it could.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub fn load_pages(file: &File, range: Range<u64>) -> bool {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::load_pages(file, range);
    }
    false
}

/// Makes sure that sending this file's cached pages waits for nothing. Returns false where that is not certain.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn prepare_sendfile(file: &File) -> bool {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::prepare_sendfile(file).is_some();
    }
    false
}

/// Takes the page at `position` out of the page cache, before `file`, which is at `path`, is cut there. Call it once no
/// map offers the bytes behind the cut to `sendfile` any more. May fill the file's last block with zeros.
///
/// A socket holds the very pages that `sendfile` gave it, until a time that nobody can learn. A truncation drops whole
/// pages unchanged, but clears the rest of the one in which it ends. So that one is taken out of the page cache first.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub fn detach_page(file: &File, path: &Path, position: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::detach_page(file, path, position);
    }
    Ok(())
}

/// Sends up to `len` bytes of a [prepared](prepare_sendfile) file, and returns how many.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables, unused_mut))]
pub(crate) fn sendfile(
    to: BorrowedFd<'_>,
    file: &File,
    mut position: u64,
    len: usize,
) -> io::Result<usize> {
    #[cfg(target_os = "linux")]
    return Ok(rustix::fs::sendfile(to, file, Some(&mut position), len)?);
    #[cfg(not(target_os = "linux"))]
    Err(io::ErrorKind::Unsupported.into())
}

/// A vectored write whose bytes may wait to share a packet with the next write.
#[cfg(feature = "tokio")]
pub(crate) fn send_before_more(
    socket: socket2::SockRef<'_>,
    slices: &[io::IoSlice<'_>],
) -> io::Result<usize> {
    #[cfg(target_os = "linux")]
    return socket.send_vectored_with_flags(slices, libc::MSG_MORE | libc::MSG_NOSIGNAL);
    #[cfg(not(target_os = "linux"))]
    socket.send_vectored(slices)
}

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::io;
    use std::ops::Range;
    use std::os::fd::AsFd as _;
    use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
    use std::path::Path;

    use rustix::fs::{AtFlags, OFlags, StatxFlags, fcntl_getfl, fcntl_setfl, major, minor, statx};

    use crate::fs;
    use crate::system::page_cache::linux::{EXT4, file_system};

    /// Loads the range by sending it to `/dev/null`. Unlike `MADV_WILLNEED` this gets large pages, and unlike a map it
    /// fills no page table.
    pub(super) fn load_pages(file: &File, mut range: Range<u64>) -> bool {
        let Ok(null) = File::options().write(true).open("/dev/null") else {
            return false;
        };
        while !range.is_empty() {
            let left = (range.end - range.start) as usize;
            match super::sendfile(null.as_fd(), file, range.start, left) {
                Ok(0) | Err(_) => return false,
                Ok(moved) => range.start += moved as u64,
            }
        }
        true
    }

    /// Whether the file is of a kind that sockets send from.
    fn may_be_sent(file: &File) -> bool {
        // As with `data=journal`; `detach_page` would then write through the page cache. Linux tells since 6.1.
        let (empty, wanted) = (AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN);
        let lacks_direct_io = statx(file, "", empty, wanted)
            .is_ok_and(|stat| stat.stx_mask & wanted.bits() != 0 && stat.stx_dio_offset_align == 0);
        // XFS takes the file's lock for a read, and a network file system may ask its server.
        matches!(file_system(file), Ok(EXT4)) && !lacks_direct_io
    }

    /// Writes the block at `position` over itself, past the page cache. Unlike `POSIX_FADV_DONTNEED`, such a write
    /// drops the cached page, however large, also while a socket holds it. A crash finds the same bytes.
    pub(super) fn detach_page(file: &File, path: &Path, position: u64) -> io::Result<()> {
        if !may_be_sent(file) {
            return Ok(());
        }
        crate::read_errors::wait_for_writes();
        let found = file.metadata()?;
        let (start, size) = (
            position - position % found.blksize(),
            found.blksize() as usize,
        );
        let mut buffer = vec![0; 2 * size];
        let aligned = buffer.as_ptr().addr().wrapping_neg() % size;
        let block = &mut buffer[aligned..][..size];
        let in_file = size.min(found.len().saturating_sub(start) as usize);
        fs::read_exact_at(file, &mut block[..in_file], start)?;
        let mut options = File::options();
        match fs::open_with(path, options.write(true).custom_flags(libc::O_DIRECT)) {
            // An older kernel's way to say that the file has no direct I/O.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
            direct => fs::write_all_at(&direct?, block, start),
        }
    }

    /// Checks that the file system and the disk's read-ahead suit `sendfile`, and turns off the file's access times.
    /// `None` if they do not, or that fails.
    pub(super) fn prepare_sendfile(file: &File) -> Option<()> {
        may_be_sent(file).then_some(())?;
        let device = file.metadata().ok()?.dev();
        let device = format!("/sys/dev/block/{}:{}", major(device), minor(device));
        // A partition has the queue of its disk.
        let read_ahead_kib = ["queue", "../queue"].into_iter().find_map(|queue| {
            let text = std::fs::read_to_string(format!("{device}/{queue}/read_ahead_kb"));
            text.ok()?.trim().parse::<usize>().ok()
        });
        read_ahead_kib.filter(|kib| *kib <= super::SENDFILE_MARGIN_BYTES >> 10)?;
        // An update of the access time may wait for the journal.
        fcntl_setfl(file, fcntl_getfl(file).ok()? | OFlags::NOATIME).ok()
    }
}
