//! Reading a segment from disk in large pieces. The map that readers share reads only the page that is touched.
//!
//! That shared map must not read ahead, since doing so would block a network thread. A long scan therefore gets a
//! sequential map of its own. Requesting the pages with `MADV_WILLNEED` instead takes several times the CPU.
//!
//! Data is *cold* if it is not in the page cache, so that reading it waits for the disk.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::system::{MIN_SENDFILE_BYTES, SENDFILE_MARGIN_BYTES, load_pages};

use super::Segment;
use crate::errors::StorageError;
use crate::index::OffsetEntry;
use crate::mapped_file::{FileMap, is_resident, populate, will_need};

/// Data that this process appended stays in the page cache for at least this many bytes.
const HOT_BYTES: u32 = 16 << 20;
/// A shorter walk is not worth a system call.
const SHORT_BYTES: usize = 16 << 10;
/// A longer walk gets a map of its own.
const LONG_BYTES: usize = 256 << 10;
/// A longer walk is recovery or compaction rather than a fetch, and gets large pages.
const SCAN_BYTES: usize = 16 << 20;
/// What is loaded beyond what a reader of old data asks for. It includes the margin that `sendfile` needs.
const EXTRA_BYTES: usize = SENDFILE_MARGIN_BYTES;
/// A consumer that takes more at a time gets no further read-ahead than one that takes this much.
const MAX_STEP_BYTES: usize = 2 << 20;

/// The position up to which a segment should be cached for a consumer that was just given its byte range `read`. `None`
/// if the consumer takes too little at a time to outrun the [`EXTRA_BYTES`] that a read from disk loads anyway.
///
/// It covers only the next fetch, because other reads would wait behind a larger step.
fn plan_read_ahead(read: Range<usize>) -> Option<usize> {
    let step = read.len().min(MAX_STEP_BYTES);
    (step >= MIN_SENDFILE_BYTES).then_some(read.end + step)
}

/// The right to read ahead in a segment, which one job has at a time. Dropping it allows the next job.
struct ReadingAhead(Arc<Segment>);

impl Drop for ReadingAhead {
    fn drop(&mut self) {
        self.0.is_reading_ahead.store(false, Ordering::Relaxed);
    }
}

impl Segment {
    /// Whether the bytes from `position` on were appended by this process so recently that they can be assumed to be in
    /// the page cache.
    fn is_hot(&self, position: u32) -> bool {
        position >= self.appended_from && position >= self.size().saturating_sub(HOT_BYTES)
    }

    /// Whether the index pages for finding `offset`, and `bytes` of batches from there, are in the page cache. If not,
    /// a read would wait for the disk, and [`Self::read_ahead`] should come first.
    pub(crate) fn is_resident_from(&self, offset: i64, bytes: usize) -> Result<bool, StorageError> {
        if !self
            .offset_index
            .is_resident(|entry: &OffsetEntry| entry.offset <= offset)
        {
            return Ok(false);
        }
        let end = self.size();
        let position = self.indexed_position(offset, end);
        if self.is_hot(position) {
            return Ok(true);
        }
        let range = range_from(position, bytes, end);
        Ok(is_resident(self.map(end)?.get(range)))
    }

    /// Whether the byte range `read` is large enough for `sendfile`, but the [`SENDFILE_MARGIN_BYTES`] behind it are
    /// not cached, so that sending it could wait for the disk.
    pub(crate) fn lacks_margin(&self, read: &Range<usize>) -> bool {
        read.len() >= MIN_SENDFILE_BYTES && !self.has_page(read.end + SENDFILE_MARGIN_BYTES)
    }

    /// Whether the byte before `position`, or else the segment's last, is in the page cache.
    fn has_page(&self, position: usize) -> bool {
        let size = self.size();
        let end = position.min(size as usize);
        let last = end.saturating_sub(1);
        self.is_hot(last as u32)
            || self
                .map(size)
                .is_ok_and(|map| is_resident(map.get(last..end)))
    }

    /// A job that loads what follows `read`, if the consumer that got it is about to run out of cached bytes.
    pub(crate) fn next_read_ahead(
        self: &Arc<Self>,
        read: Range<usize>,
    ) -> Option<impl FnOnce() + Send + use<>> {
        let until = plan_read_ahead(read.clone())?;
        if self.has_page(until + EXTRA_BYTES) || self.is_reading_ahead.swap(true, Ordering::Relaxed)
        {
            return None;
        }
        let job = ReadingAhead(Arc::clone(self));
        Some(move || {
            let ReadingAhead(segment) = &job;
            segment.load_for_fetch(read.end..until);
        })
    }

    /// Loads into the page cache what finding `offset` and reading `bytes` from there will touch, and a little more.
    /// Waits for the disk.
    pub(crate) fn read_ahead(&self, offset: i64, bytes: usize) -> Result<(), StorageError> {
        if self.is_resident_from(offset, bytes)? {
            return Ok(());
        }
        if !self
            .offset_index
            .is_resident(|entry: &OffsetEntry| entry.offset <= offset)
        {
            self.offset_index.read_ahead();
        }
        let end = self.size();
        self.load_for_fetch(range_from(self.indexed_position(offset, end), bytes, end));
        Ok(())
    }

    /// Brings the published bytes in `range` and [`EXTRA_BYTES`] more into the page cache; waits for the disk.
    pub(crate) fn load_for_fetch(&self, range: Range<usize>) {
        self.recently_checked.clear();
        let end = (range.end + EXTRA_BYTES).min(self.size() as usize);
        let load = |file: Arc<_>| load_pages(&file, range.start as u64..end as u64);
        // Falls back to the map, because some file systems read into a cache of their own, and because it gets
        // past a bad block.
        if !(self.log.file().is_ok_and(load) && self.has_page(end))
            && let Err(error) = self.load(range.start as u32, end as u32)
        {
            // The read of these bytes reports the error, unless the segment has been replaced.
            tracing::debug!(%error, "cannot read ahead");
        }
    }

    /// Brings published bytes into the page cache; waits for the disk.
    pub(crate) fn load(&self, start: u32, end: u32) -> Result<(), StorageError> {
        populate(
            self.map_for_walk(start, end)?
                .get(start as usize..end as usize),
        )
        .map_err(|error| StorageError::io("read", self.path(), error))
    }

    /// A map for going through the published bytes from `start` to `end` once.
    pub(super) fn map_for_walk(&self, start: u32, end: u32) -> Result<Arc<FileMap>, StorageError> {
        self.recently_checked.clear();
        let range = start as usize..end as usize;
        // This fails for a retired segment, which has only the shared map left.
        if range.len() > LONG_BYTES
            && let Ok(map) = self
                .log
                .map_sequential(self.size().into(), range.len() > SCAN_BYTES)
        {
            self.note_use();
            return Ok(map);
        }
        let map = self.map(end)?;
        if range.len() > SHORT_BYTES {
            will_need(map.get(range));
        }
        Ok(map)
    }
}

/// The range of `bytes` from `position`, cut off at `end`.
fn range_from(position: u32, bytes: usize, end: u32) -> Range<usize> {
    position as usize..(position as usize).saturating_add(bytes).min(end as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_ahead_grows_with_a_consumer_s_fetches_up_to_a_limit() {
        const MIB: usize = 1 << 20;
        assert_eq!(plan_read_ahead(MIB..MIB + 1000), None);
        assert_eq!(plan_read_ahead(MIB..2 * MIB), Some(3 * MIB));
        assert_eq!(plan_read_ahead(0..50 * MIB), Some(52 * MIB));
    }
}
