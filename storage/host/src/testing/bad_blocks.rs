//! A disk with blocks that cannot be read until they are written again, like bad sectors.
#![allow(unsafe_code)]

use std::fs::File;
use std::io::{self, IoSlice, Seek as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::io::Errno;
use rustix::mm::{MapFlags, ProtFlags, mmap};

use super::id_of;
use crate::host::{Host, System};
use crate::read_errors::{FileId, for_each_map_of};
use crate::system::page_size;

/// No file reaches this position, so a page that is mapped from there raises SIGBUS.
const BEYOND_THE_END: u64 = 1 << 40;

/// A host on which chosen blocks, each of one page, cannot be read: calls fail with EIO, and maps raise SIGBUS. So do
/// a write of a part of such a block and a cut inside it, which read it first. A write of the whole block mends it.
///
/// [Enter](crate::enter) it before the files are opened.
#[derive(Debug, Default)]
pub struct BadBlocks(Mutex<Vec<Block>>);

#[derive(Debug)]
struct Block {
    /// Open, so that no other file gets its inode.
    file: Arc<File>,
    id: FileId,
    positions: Range<u64>,
}

impl Block {
    /// Has every map of the file show the page at the position `source` in the place of this block.
    fn show(&self, source: u64) {
        for_each_map_of(self.id, |map| self.show_in(map, source));
    }

    /// Likewise for one `map` of the file, which must stay during the call.
    fn show_in(&self, map: &Range<usize>, source: u64) {
        let address = map.start + self.positions.start as usize;
        if address < map.end {
            let start = std::ptr::without_provenance_mut(address);
            let flags = MapFlags::SHARED | MapFlags::FIXED;
            // SAFETY: the page is part of a live map. It gets the file's bytes, or raises SIGBUS as any such map may.
            unsafe {
                mmap(
                    start,
                    page_size(),
                    ProtFlags::READ,
                    flags,
                    &self.file,
                    source,
                )
            }
            .expect("a page is mapped");
        }
    }
}

impl BadBlocks {
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Makes the block at `position` of the file at `path` unreadable, also in its present maps. The block follows the
    /// file through renames. Returns its positions.
    pub fn add(&self, path: &Path, position: u64) -> io::Result<Range<u64>> {
        let start = position - position % page_size() as u64;
        let block = start..start + page_size() as u64;
        self.add_all(path, block.clone()).map(|()| block)
    }

    /// As [`Self::add`], for all blocks that have some of the `positions`.
    pub fn add_all(&self, path: &Path, positions: Range<u64>) -> io::Result<()> {
        let (file, size) = (Arc::new(File::open(path)?), page_size() as u64);
        let id = id_of(&file.metadata()?);
        for number in positions.start / size..positions.end.div_ceil(size) {
            let block = Block {
                file: Arc::clone(&file),
                id,
                positions: number * size..(number + 1) * size,
            };
            block.show(BEYOND_THE_END);
            self.0.lock().push(block);
        }
        Ok(())
    }

    /// Whether the file at `path` still has a block that cannot be read.
    pub fn has_any(&self, path: &Path) -> io::Result<bool> {
        Ok(self.check_read(&File::open(path)?, 0..u64::MAX).is_err())
    }

    /// Makes all blocks readable again, with the bytes that they had.
    pub fn clear(&self) {
        self.mend(|_| true);
    }

    fn mend(&self, is_mended: impl Fn(&Block) -> bool) {
        for block in self.0.lock().extract_if(.., |block| is_mended(block)) {
            block.show(block.positions.start);
        }
    }

    /// Mends the blocks that are no longer part of their files.
    fn mend_cut_off(&self) {
        self.mend(|it| (it.file.metadata()).is_ok_and(|file| file.len() <= it.positions.start));
    }

    /// Fails if `file` has a block whose positions satisfy `is_read`.
    fn check(&self, file: &File, is_read: impl Fn(&Range<u64>) -> bool) -> io::Result<()> {
        let id = id_of(&file.metadata()?);
        if (self.0.lock().iter()).any(|block| block.id == id && is_read(&block.positions)) {
            return Err(Errno::IO.into());
        }
        Ok(())
    }

    fn check_read(&self, file: &File, read: Range<u64>) -> io::Result<()> {
        self.check(file, |it| it.start.max(read.start) < it.end.min(read.end))
    }

    /// Fails if a write or a cut that begins or ends at `position` has to read a block first.
    fn check_edge(&self, file: &File, position: u64) -> io::Result<()> {
        self.check(file, |it| it.start < position && position < it.end)
    }
}

impl Host for BadBlocks {
    fn open(&self, path: &Path, options: &std::fs::OpenOptions) -> io::Result<File> {
        System.open(path, options).inspect(|_| self.mend_cut_off())
    }

    fn on_new_map(&self, file: FileId, addresses: Range<usize>) {
        for block in self.0.lock().iter().filter(|block| block.id == file) {
            block.show_in(&addresses, BEYOND_THE_END);
        }
    }

    fn read_to_end(&self, mut file: &File) -> io::Result<Vec<u8>> {
        let position = file.stream_position()?;
        self.check_read(file, position..u64::MAX)?;
        System.read_to_end(file)
    }

    fn read_to_string(&self, file: &File) -> io::Result<String> {
        self.check_read(file, 0..u64::MAX)?;
        System.read_to_string(file)
    }

    fn read_exact_at(&self, file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.check_read(file, position..position + buffer.len() as u64)?;
        file.read_exact_at(buffer, position)
    }

    fn read_direct(&self, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.read_exact_at(&File::open(path)?, buffer, position)
    }

    fn copy(&self, mut from: &File, to: &File, max_bytes: u64) -> io::Result<u64> {
        let position = from.stream_position()?;
        self.check_read(from, position..position.saturating_add(max_bytes))?;
        System.copy(from, to, max_bytes)
    }

    fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
        let (id, end) = (id_of(&file.metadata()?), position + bytes.len() as u64);
        self.check_edge(file, position)?;
        self.check_edge(file, end)?;
        file.write_all_at(bytes, position)?;
        self.mend(|it| it.id == id && position <= it.positions.start && it.positions.end <= end);
        Ok(())
    }

    fn write_vectored_at(
        &self,
        file: &File,
        parts: &[IoSlice<'_>],
        position: u64,
    ) -> io::Result<usize> {
        let mut bytes = Vec::from_iter(parts.iter().flat_map(|part| part.iter().copied()));
        // The kernel writes up to the block that it cannot read, and fails with the next call.
        let end = position + bytes.len() as u64;
        let last_block = end - end % page_size() as u64;
        if position < last_block && self.check_edge(file, end).is_err() {
            bytes.truncate((last_block - position) as usize);
        }
        self.write_all_at(file, &bytes, position)?;
        Ok(bytes.len())
    }

    fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        self.check_edge(file, len)?;
        file.set_len(len).inspect(|()| self.mend_cut_off())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fs;

    #[test]
    fn a_block_is_unreadable_until_all_of_it_is_written() -> io::Result<()> {
        let (named, page) = (tempfile::NamedTempFile::new()?, page_size());
        let (file, path) = (named.as_file(), named.path());
        let disk = BadBlocks::new();
        let _entered = crate::enter(disk.clone());
        fs::write(path, vec![7; 3 * page])?;
        let block = disk.add(path, page as u64 + 1)?;
        fs::read_exact_at(file, &mut [0], block.start - 1)?;
        assert!(fs::read_exact_at(file, &mut [0; 2], block.start - 1).is_err());
        assert!(fs::read(path).is_err());
        assert!(fs::write_all_at(file, &[8], block.start).is_err());
        assert!(fs::set_len(file, block.start + 1).is_err());
        assert!(disk.has_any(path)?);
        fs::write_all_at(file, &vec![8; page], block.start)?;
        assert_eq!(fs::read(path)?[page - 1..=page], [7, 8]);
        Ok(())
    }
}
