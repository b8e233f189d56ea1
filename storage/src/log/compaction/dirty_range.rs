//! Finds the part of a log that is due for compaction.

use crate::errors::{ReadError, StorageError};
use crate::log::{DirtyRange, Log};
use crate::log_config::LogConfig;
use crate::segment::Segment;
use crate::segment::list::SegmentList;

impl Log {
    /// The part of the log to compact next; `None` unless `min.cleanable.dirty.ratio` or `max.compaction.lag.ms` makes
    /// a pass due.
    pub(crate) fn dirty_range(&self, now_ms: i64) -> Result<Option<DirtyRange>, StorageError> {
        self.dirty_range_above(self.config.load().min_cleanable_dirty_ratio, now_ms)
    }

    /// As [`dirty_range`](Self::dirty_range), with another `min.cleanable.dirty.ratio`.
    pub(crate) fn dirty_range_above(
        &self,
        min_dirty_ratio: f64,
        now_ms: i64,
    ) -> Result<Option<DirtyRange>, StorageError> {
        let config = self.config.load_full();
        if !config.cleanup_policy.compact || self.check_open().is_err() {
            return Ok(None);
        }
        let truncations = self.rewriting.lock().truncations;
        let segments = self.segments.load_full();
        let first_uncleanable_offset = self.first_uncleanable_offset(&segments, &config, now_ms)?;
        let log_start_offset = self.log_start_offset();
        let first_dirty_offset = match self
            .location()
            .log_dir
            .cleaner_offsets
            .get(&self.topic_partition)
        {
            // A checkpoint outside the log is outdated, and then the whole log counts as dirty.
            Some(offset) if offset >= log_start_offset && offset <= self.log_end_offset() => offset,
            _ => log_start_offset,
        };
        let (mut clean_bytes, mut dirty_bytes) = (0u64, 0u64);
        let mut is_overdue = false;
        for (index, segment) in segments.as_slice().iter().enumerate() {
            let size = segment.size();
            let dirty_from = segment.base_offset().max(first_dirty_offset);
            let is_dirty =
                dirty_from < first_uncleanable_offset.min(segments.end_offset_of(index, i64::MAX));
            let clean = if segment.base_offset() >= first_dirty_offset {
                0
            } else if is_dirty {
                // The last pass ended inside this segment, because its offset map was full.
                bytes_before(segment, first_dirty_offset, size)?
            } else {
                size
            };
            clean_bytes += u64::from(clean);
            if is_dirty {
                dirty_bytes += u64::from(size - clean);
                is_overdue |= config.max_compaction_lag_ms != i64::MAX
                    && first_timestamp(segment).is_some_and(|first| {
                        now_ms.saturating_sub(first) > config.max_compaction_lag_ms
                    });
            }
        }
        if dirty_bytes == 0 {
            return Ok(None);
        }
        let dirty_ratio = dirty_bytes as f64 / (clean_bytes + dirty_bytes) as f64;
        let is_due = is_overdue || dirty_ratio > min_dirty_ratio;
        Ok(is_due.then_some(DirtyRange {
            first_dirty_offset,
            first_uncleanable_offset,
            truncations,
            dirty_ratio,
        }))
    }

    /// The offset at which compaction must stop: the lowest of the active segment's base offset, the last stable
    /// offset, and the base offset of the first segment younger than `min.compaction.lag.ms`.
    fn first_uncleanable_offset(
        &self,
        segments: &SegmentList,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<i64, StorageError> {
        let active_base = segments.active().map_or(0, |active| active.base_offset());
        let mut offset = active_base.min(self.last_stable_offset());
        if config.min_compaction_lag_ms > 0 {
            for segment in segments.as_slice() {
                if segment.base_offset() >= offset {
                    break;
                }
                let is_young = segment.max_timestamp()?.is_some_and(|max| {
                    // For records without timestamps the file's time counts, as in retention.
                    let newest = Some(max.timestamp).filter(|ms| *ms >= 0);
                    let newest = newest.or_else(|| segment.modified_ms());
                    newest.is_none_or(|ms| ms > now_ms.saturating_sub(config.min_compaction_lag_ms))
                });
                if is_young {
                    offset = segment.base_offset();
                }
            }
        }
        Ok(offset)
    }
}

/// The size of the batches that end before `offset`, among the first `size` bytes of a segment.
fn bytes_before(segment: &Segment, offset: i64, size: u32) -> Result<u32, StorageError> {
    match segment.find(offset, size) {
        Ok(found) => Ok(found.map_or(size, |found| found.position)),
        Err(ReadError::Storage(error)) => Err(error),
        // The pass itself will report the damage.
        Err(_) => Ok(0),
    }
}

/// The largest timestamp of the segment's first batch, by which `max.compaction.lag.ms` is measured.
fn first_timestamp(segment: &Segment) -> Option<i64> {
    let found: Result<_, ReadError> = segment.find(segment.base_offset(), segment.size());
    Some(found.ok()??.header.max_timestamp)
}
