//! Cutting off published bytes while readers may hold them.
//!
//! The file itself is shortened, so that its directory is a valid log at every moment and no space is needed. Before
//! that, readers are parted from the file. Each map knows which of its bytes are lent out, and the pages of those that
//! go are replaced by a copy in memory, at the same addresses. The copy is as large as what readers hold of the cut.
//! Pages that `sendfile` has handed to a socket [leave the page cache](system::detach_page) unchanged.
//!
//! The page at the cut is evicted by a direct write, because the kernel would otherwise zero its tail while `sendfile`
//! is still sending it.
//!
//! The file is shortened in place and before the next append. Copying the remaining records to a new file would cost
//! the time and space of up to a whole segment during a failover. Shortening the file later would let Apache Kafka see
//! the truncated records if it opened the directory after a kill.
#![deny(unsafe_code)]

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Weak};

use highwater_host::read_errors::{self, FileMarks};
use highwater_host::{fs, system};
use memmap2::Mmap;
use parking_lot::Mutex;

use super::{MappedFile, replace_by_copy};

/// Device and inode of a file, and the address of one of its maps.
type Key = (u64, u64, usize);

/// Every map of the process. A reader may hold one longer than the segment or the log that made it.
pub(super) static MAPPINGS: Mutex<BTreeMap<Key, Weak<Mapping>>> = Mutex::new(BTreeMap::new());

/// One memory map of a file, and the parts of it that readers hold.
pub(super) struct Mapping {
    pub(super) map: Mmap,
    pub(super) key: Key,
    /// Where the file was when it was mapped.
    pub(super) path: Arc<Path>,
    /// One range for each [`Loan`].
    lent: Mutex<Vec<Range<usize>>>,
}

impl Mapping {
    /// Registers the byte `range` of this memory map as held by a reader until the returned guard is dropped, so that a
    /// truncation of the file copies those pages first.
    fn lend(self: &Arc<Self>, range: Range<usize>) -> Loan {
        self.lent.lock().push(range.clone());
        Loan(Arc::clone(self), range)
    }

    /// Replaces the pages of `cut` that readers hold by a copy in memory, so that the file can be shortened.
    fn keep(&self, cut: &Range<usize>) -> io::Result<()> {
        let lent = self.lent.lock().clone();
        for pages in pages_to_copy(lent, cut, system::page_size()) {
            read_errors::forbid_source(&self.map);
            replace_by_copy(&self.map[pages.start..pages.end.min(self.map.len())])?;
        }
        Ok(())
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        MAPPINGS.lock().remove(&self.key);
        read_errors::unregister(&self.map);
    }
}

/// The whole pages, each once, that have bytes both of `cut` and of one of the `lent` ranges.
fn pages_to_copy(
    mut lent: Vec<Range<usize>>,
    cut: &Range<usize>,
    page_bytes: usize,
) -> Vec<Range<usize>> {
    lent.sort_unstable_by_key(|range| range.start);
    let mut all: Vec<Range<usize>> = Vec::new();
    for range in lent {
        let (start, end) = (range.start.max(cut.start), range.end.min(cut.end));
        let done = all.last().map_or(0, |last| last.end);
        if start.max(done) < end {
            all.push(done.max(start - start % page_bytes)..end.next_multiple_of(page_bytes));
        }
    }
    all
}

/// A part of a map, whose published bytes stay as they are for as long as this lives.
pub(super) struct Loan(Arc<Mapping>, Range<usize>);

impl Loan {
    /// Registers a new `map` of `file` for truncations and for the SIGBUS handler, which sets `marks` after a
    /// read error. Returns a handle on all its bytes, which stay valid while it is held, even if the file is truncated.
    pub(super) fn of(
        map: Mmap,
        file: &File,
        path: Arc<Path>,
        marks: &Arc<FileMarks>,
    ) -> io::Result<Self> {
        let (file, all) = (file.metadata()?, 0..map.len());
        let key = (file.dev(), file.ino(), map.as_ptr().addr());
        read_errors::register(&map, marks);
        read_errors::set_file(&map, (file.dev(), file.ino()), Arc::clone(&path));
        let lent = Mutex::default();
        let loan = Arc::new(Mapping {
            map,
            key,
            path,
            lent,
        })
        .lend(all);
        MAPPINGS.lock().insert(key, Arc::downgrade(&loan.0));
        Ok(loan)
    }

    /// A further handle on the same memory map, for the bytes in `range`, counted from the start of the whole map. They
    /// stay valid while it is held, even if the file is truncated.
    pub(super) fn part(&self, range: Range<usize>) -> Self {
        self.0.lend(range)
    }
}

impl AsRef<[u8]> for Loan {
    fn as_ref(&self) -> &[u8] {
        &self.0.map[self.1.clone()]
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        let mut lent = self.0.lent.lock();
        if let Some(at) = lent.iter().rposition(|range| *range == self.1) {
            lent.swap_remove(at);
        }
    }
}

impl MappedFile {
    /// Truncates the file to `len` bytes. Mapped pages behind the cut that readers hold are first replaced by copies in
    /// memory. A later sync makes the cut durable. The `MappedFile` through which the removed bytes were read must be
    /// [closed to new readers](super::retire), and nobody may write meanwhile.
    pub(crate) fn shorten(&self, len: u64) -> io::Result<()> {
        // The map that is kept for later calls would count as a reader's.
        self.close();
        let file = self.file()?;
        let found = file.metadata()?;
        if found.len() <= len {
            return Ok(());
        }
        let of_file = (found.dev(), found.ino(), 0)..=(found.dev(), found.ino(), usize::MAX);
        let mappings: Vec<_> = (MAPPINGS.lock().range(of_file))
            .filter_map(|(_, mapping)| mapping.upgrade())
            .collect();
        for mapping in mappings {
            mapping.keep(&(len as usize..found.len() as usize))?;
        }
        self.change_at(&file, len, || fs::detach_page(&file, &self.path(), len))?;
        let shortened = self.change_at(&file, len, || fs::set_len(&file, len));
        self.note_written(file).and(shortened)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lent_pages_of_the_cut_are_copied() {
        let lent = vec![
            72..75,
            0..15,
            33..41,
            12..22,
            35..38,
            41..52,
            90..200,
            99..120,
        ];
        assert_eq!(
            pages_to_copy(lent, &(15..95), 10),
            [10..30, 30..50, 50..60, 70..80, 90..100]
        );
    }
}
