//! Reading a segment from disk in large pieces. The map that readers share reads only the page that is touched.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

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
/// What is loaded beyond what a reader of old data asks for. The system goes on from there by itself.
const EXTRA_BYTES: usize = 1 << 20;
/// A reader that has this much in the page cache ahead of it has left the old data behind.
const WARM_BYTES: usize = 8 << 20;

impl Segment {
    /// Whether the bytes from `position` on were appended by this process not long ago.
    fn is_hot(&self, position: u32) -> bool {
        position >= self.appended_from && position >= self.size().saturating_sub(HOT_BYTES)
    }

    /// Whether finding `offset` and reading `bytes` from there can do without [`Self::read_ahead`].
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
        // Before the reader runs dry, so that the disk works while records are sent.
        let loaded_until = self.loaded_until.load(Ordering::Relaxed) as usize;
        let is_due = loaded_until > 0 && range.contains(&loaded_until);
        Ok(!is_due && is_resident(self.map(end)?.get(range)))
    }

    /// Reads what finding `offset` and reading `bytes` from there will touch, and starts on what comes behind it.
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
        let position = self.indexed_position(offset, end);
        let ahead = |more| range_from(position, bytes.saturating_add(more), end);
        if is_resident(self.map(end)?.get(ahead(WARM_BYTES))) {
            self.loaded_until.store(0, Ordering::Relaxed);
            return Ok(());
        }
        let until = ahead(EXTRA_BYTES).end as u32;
        self.loaded_until.store(until, Ordering::Relaxed);
        self.load(position, until)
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

fn range_from(position: u32, bytes: usize, end: u32) -> Range<usize> {
    position as usize..(position as usize).saturating_add(bytes).min(end as usize)
}
