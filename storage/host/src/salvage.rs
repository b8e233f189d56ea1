//! Blocks that cannot be read: a bad sector, or a block that fails the checksum of btrfs or ZFS.
//!
//! Such a block is damage like any other. The functions here, and [memory maps](crate::read_errors), give a [filler] in
//! its place, which no checksum or parser accepts. Only errors that spread are reported as errors.
//!
//! The kernel caches a file in runs of pages, and a run fails as a whole. So a page counts as unreadable only after it
//! has also failed by itself.

use std::fs::File;
use std::io::{self, Seek as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::io::Errno;

use crate::{fs, read_errors, system};

/// More than this of one file is a failing disk. A single error can cost a whole record of ZFS, commonly up to 1 MiB.
pub const MAX_UNREADABLE_BYTES: usize = 4 << 20;
/// A file with bad blocks is copied in pieces of this size.
const COPY_BYTES: usize = 1 << 20;

/// What stands for `len` unreadable bytes at `position`. It has no zeros, which would pass for space that was never
/// written. It is no UTF-8, and every number in it is negative.
pub fn filler(position: u64, len: usize) -> Vec<u8> {
    const PATTERN: &[u8; 16] = b"unreadable block";
    let bytes = PATTERN
        .iter()
        .cycle()
        .skip(position as usize % PATTERN.len());
    bytes.take(len).map(|byte| byte | 0x80).collect()
}

/// Whether `error` is one that the system gives for a block that it cannot read. A disk that has failed gives it too.
pub fn is_bad_block(error: &io::Error) -> bool {
    // Reads past the page cache tell a medium error and a failed integrity check from the others.
    matches!(
        Errno::from_io_error(error),
        Some(Errno::IO | Errno::NODATA | Errno::ILSEQ | Errno::BADMSG)
    )
}

/// As [`fs::read_exact_at`], with filler for what cannot be read.
pub fn read_exact_at(file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
    Reader::new(file).read(buffer, position)
}

/// As [`fs::read`], with filler for what cannot be read.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    match fs::read(&path) {
        Err(error) if is_bad_block(&error) => {
            let file = fs::open(path)?;
            let mut bytes = vec![0; file.metadata()?.len() as usize];
            read_exact_at(&file, &mut bytes, 0).map(|()| bytes)
        }
        read => read,
    }
}

/// As [`fs::read_to_string`]. A file with a block that cannot be read fails with `InvalidData`, like any that is no text.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    match fs::read_to_string(&path) {
        Err(error) if is_bad_block(&error) => String::from_utf8(read(path)?)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, error)),
        read => read,
    }
}

/// As [`fs::copy`], with filler for what cannot be read. The cursors may be anywhere afterwards.
pub fn copy(mut from: &File, mut to: &File, max_bytes: u64) -> io::Result<u64> {
    let (source, target) = (from.stream_position()?, to.stream_position()?);
    let error = match fs::copy(from, to, max_bytes) {
        Err(error) if is_bad_block(&error) => error,
        copied => return copied,
    };
    let len = max_bytes.min(from.metadata()?.len().saturating_sub(source));
    let mut reader = Reader::new(from);
    for done in (0..len).step_by(COPY_BYTES) {
        let mut piece = vec![0; COPY_BYTES.min((len - done) as usize)];
        reader.read(&mut piece, source + done)?;
        fs::write_all_at(to, &piece, target + done)?;
    }
    // Otherwise it was the write that failed.
    if reader.has_failed {
        Ok(len)
    } else {
        Err(error)
    }
}

/// Whether the byte at `position` fails to read, perhaps only because of a bad block near it.
pub fn fails_to_read(file: &File, position: u64) -> bool {
    // An append begins behind the last byte of its page.
    let start = position - position % system::page_size() as u64;
    fs::read_exact_at(file, &mut [0], start).is_err_and(|error| is_bad_block(&error))
}

/// Writes filler over what cannot be read of the block at `position`, so that a part of it can be written or cut off: the
/// kernel reads such a block first. Nobody else may change the file meanwhile.
pub fn clear_block(file: &File, position: u64) -> io::Result<()> {
    let (found, page_bytes) = (file.metadata()?, system::page_size());
    let block_bytes = found.blksize().max(page_bytes as u64);
    let start = position - position % block_bytes;
    let mut block = filler(start, block_bytes as usize);
    let in_file = found.len().saturating_sub(start).min(block_bytes);
    let mut reader = Reader::new(file);
    reader.read(&mut block[..in_file as usize], start)?;
    if reader.unreadable_bytes == 0 {
        return Ok(());
    }
    let (id, end) = ((found.dev(), found.ino()), start + block_bytes);
    read_errors::withdraw(id, start as usize..end as usize);
    fs::write_all_at(file, &block, start)?;
    if end > found.len() {
        fs::set_len(file, found.len())?;
    }
    Ok(())
}

/// Reads one file, and counts what it cannot read.
struct Reader<'a> {
    file: &'a File,
    /// Whether any call has failed, even if its bytes could be read after all.
    has_failed: bool,
    unreadable_bytes: usize,
}

impl<'a> Reader<'a> {
    fn new(file: &'a File) -> Self {
        Self {
            file,
            has_failed: false,
            unreadable_bytes: 0,
        }
    }

    fn read(&mut self, mut buffer: &mut [u8], mut position: u64) -> io::Result<()> {
        match fs::read_exact_at(self.file, buffer, position) {
            Err(error) if is_bad_block(&error) => self.has_failed = true,
            read => return read,
        }
        let page_bytes = system::page_size();
        while !buffer.is_empty() {
            let len = buffer
                .len()
                .min(page_bytes - position as usize % page_bytes);
            let (part, rest) = buffer.split_at_mut(len);
            self.read_in_page(part, position)?;
            (buffer, position) = (rest, position + len as u64);
        }
        Ok(())
    }

    fn read_in_page(&mut self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let read = fs::read_exact_at(self.file, buffer, position).or_else(|_| {
            system::isolate_page(self.file, position);
            fs::read_exact_at(self.file, buffer, position)
        });
        match read {
            Err(error) if is_bad_block(&error) && self.unreadable_bytes < MAX_UNREADABLE_BYTES => {
                self.unreadable_bytes += buffer.len();
                buffer.copy_from_slice(&filler(position, buffer.len()));
                Ok(())
            }
            read => read,
        }
    }
}

#[cfg(all(test, feature = "testing"))]
mod tests {
    use super::*;
    use crate::testing::BadBlocks;

    #[test]
    fn only_the_bad_block_is_filled_and_it_can_be_cleared() -> io::Result<()> {
        let [from, to] = [
            tempfile::NamedTempFile::new()?,
            tempfile::NamedTempFile::new()?,
        ];
        let (disk, page) = (BadBlocks::new(), system::page_size());
        let _entered = crate::enter(disk.clone());
        fs::write(&from, vec![b'a'; page + 10])?;
        let block = disk.add(from.path(), page as u64)?;
        let expected = [vec![b'a'; page], filler(block.start, 10)].concat();
        assert_eq!(read(&from)?, expected);
        let error = read_to_string(&from).expect_err("no text");
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        assert_eq!(
            copy(from.as_file(), to.as_file(), u64::MAX)?,
            block.start + 10
        );
        assert_eq!(fs::read(&to)?, expected);
        assert!(fails_to_read(from.as_file(), block.start + 10));
        clear_block(from.as_file(), block.start + 10)?;
        assert_eq!(fs::read(&from)?, expected);
        Ok(())
    }

    #[test]
    fn errors_that_spread_are_reported() -> io::Result<()> {
        let (file, disk) = (tempfile::NamedTempFile::new()?, BadBlocks::new());
        let _entered = crate::enter(disk.clone());
        let len = MAX_UNREADABLE_BYTES as u64 + 1;
        file.as_file().set_len(len)?;
        disk.add_all(file.path(), 0..len)?;
        assert!(read(&file).is_err_and(|error| is_bad_block(&error)));
        Ok(())
    }
}
