//! Which segments compaction merges, and how the merged segment takes their place.
//!
//! The files of the merged segment are renamed from `.cleaned` to `.swap`, the old segments' files to `.deleted`, and
//! the `.swap` files to their final names, with a sync of the directory after each step. After a crash, a start removes
//! `.cleaned` files and completes the swap of a `.log.swap`, so it finds either all old segments or the new one.

use std::sync::Arc;

use highwater_host::fs;
use parking_lot::MutexGuard;

use super::{CompactionError, Log, Rewrites};
use crate::errors::{ReadError, StorageError};
use crate::index::{OffsetEntry, TimeEntry, can_index};
use crate::log_config::LogConfig;
use crate::mapped_file::check_spare_descriptors;
use crate::segment::list::SegmentList;
use crate::segment::{CLEANED_SUFFIX, LOG_FIRST, LOG_LAST, SWAP_SUFFIX, Segment, file_name};

impl Log {
    /// Takes the rewriting lock, which guards the replacement of segments. Fails if the log is not open, or its count
    /// of truncations is no longer `truncations`: what the caller has prepared without the lock is then out of date.
    pub(super) fn lock_unless_truncated(
        &self,
        truncations: u64,
    ) -> Result<MutexGuard<'_, Rewrites>, CompactionError> {
        let rewrites = self.rewriting.lock();
        self.check_open()?;
        if rewrites.truncations != truncations {
            return Err(CompactionError::Outdated);
        }
        Ok(rewrites)
    }

    /// Forces `cleaned` to disk, with the modification time of `last`, the last segment that it is to replace.
    pub(super) fn finish_cleaned(
        &self,
        cleaned: &Segment,
        last: &Segment,
    ) -> Result<(), StorageError> {
        if let Err(error) = cleaned.copy_modified_time(last) {
            tracing::debug!(
                segment = %cleaned.path().display(), %error,
                "cannot preserve the modification time of a compacted segment"
            );
        }
        let synced = self.location().log_dir.disk().sync(cleaned);
        synced.map_err(|error| StorageError::io("flush", cleaned.path(), error.into_source()))?;
        cleaned.close();
        Ok(())
    }

    /// Removes the files of `cleaned` after an error.
    pub(super) fn remove_cleaned(&self, cleaned: &Segment) {
        // A swap that failed halfway is finished or undone by the next start, which needs these files for it.
        if self.failure().is_none() {
            for kind in LOG_FIRST {
                let name = file_name(cleaned.base_offset(), kind);
                // The next start removes what stays.
                let _ = fs::remove_file(self.dir().join(format!("{name}{CLEANED_SUFFIX}")));
            }
        }
    }

    /// Puts `cleaned`, a compacted segment that is on disk, in the place of the segments `group` that it was made from.
    /// Appends and reads go on meanwhile. Fails as outdated if the log's count of truncations is no longer
    /// `truncations`, or a segment of `group` has left the log. `removed_end` is the offset after the last tombstone
    /// or marker that expires with the swap.
    pub(super) fn swap(
        &self,
        cleaned: &Segment,
        group: &[Arc<Segment>],
        truncations: u64,
        removed_end: Option<i64>,
    ) -> Result<(), CompactionError> {
        debug_assert!(
            group.first().map(|first| first.base_offset()) == Some(cleaned.base_offset()),
            "a compacted segment does not begin where its group does"
        );
        let cleaned_end_offset = match cleaned.use_briefly(|| cleaned.next_offset()) {
            Ok(offset) => offset,
            Err(ReadError::Storage(error)) => return Err(error.into()),
            Err(error) => return Err(CompactionError::Damaged(error.to_string())),
        };
        let mut rewrites = self.lock_unless_truncated(truncations)?;
        let segments = self.segments.load_full();
        if !group.iter().all(|old| segments.contains(old)) {
            return Err(CompactionError::Outdated);
        }
        let base_offset = cleaned.base_offset();
        // The recovery point must pass the group first: recovery takes a gap beyond it for lost records.
        let last = segments.index_for(base_offset) + group.len() - 1;
        let end_offset = segments.end_offset_of(last, self.log_end_offset());
        self.checkpoint_flushed_below(end_offset)?;
        self.list_gap(cleaned_end_offset..end_offset)?;
        check_spare_descriptors(&self.location().dir)?;
        let removals = removed_end
            .map(|offset| self.history.removals.begin_removal(&self.dir(), offset))
            .transpose()?;
        self.forget_txn_checksums(&mut rewrites);
        let new = self
            .swap_files(base_offset, group)
            .inspect_err(|error| self.set_failed(error.clone()))?;
        new.txn_index.assume_same_as(&cleaned.txn_index);
        rewrites.swaps += 1;
        (self.location().log_dir.journal).on_deleted_below(&self.topic_partition, end_offset);
        {
            let _writer = self.writer.lock();
            let at = segments.index_for(base_offset);
            // Loaded again: an append may have rolled.
            let mut list = self.segments.load().as_slice().to_vec();
            assert!(
                at + group.len() < list.len(),
                "compaction replaces the active segment"
            );
            list.splice(at..at + group.len(), [Arc::new(new)]);
            self.segments.store(Arc::new(SegmentList::new(list)));
        }
        if let Some(removals) = removals {
            self.history.removals.publish(removals);
        }
        if let [_, merged @ ..] = group
            && !merged.is_empty()
        {
            self.remove_snapshots(|offset| merged.iter().any(|old| old.base_offset() == offset));
        }
        Ok(())
    }

    /// Renames the `.cleaned` files at `base_offset` into the place of `group`, and opens the result. Each step is on
    /// disk before the next begins. After the first step, a start completes the swap if the process crashes.
    fn swap_files(
        &self,
        base_offset: i64,
        group: &[Arc<Segment>],
    ) -> Result<Segment, StorageError> {
        let config = self.config.load_full();
        Segment::rename_files(
            &self.location().dir,
            base_offset,
            LOG_LAST,
            CLEANED_SUFFIX,
            SWAP_SUFFIX,
        )?;
        self.sync_dir()?;
        self.discard(group, config.file_delete_delay_ms)?;
        self.sync_dir()?;
        Segment::rename_files(
            &self.location().dir,
            base_offset,
            LOG_FIRST,
            SWAP_SUFFIX,
            "",
        )?;
        self.sync_dir()?;
        Segment::open(&self.location().dir, base_offset, &config)
    }
}

/// Splits the rolled segments that begin before `end_offset` into groups of neighbours. Each group fits into one
/// segment, by `segment.bytes`, `segment.index.bytes` and the offset range of an index.
pub(super) fn groups<'a>(
    segments: &'a SegmentList,
    end_offset: i64,
    config: &LogConfig,
) -> Vec<&'a [Arc<Segment>]> {
    let all = segments.as_slice();
    let count = all[..all.len().saturating_sub(1)]
        .partition_point(|segment| segment.base_offset() < end_offset);
    let mut groups = Vec::new();
    let mut start = 0;
    while start < count {
        let base_offset = all[start].base_offset();
        let mut size = u64::from(all[start].size());
        let (mut offset_index_bytes, mut time_index_bytes) = index_bytes(&all[start]);
        let mut end = start + 1;
        while end < count {
            size += u64::from(all[end].size());
            let (offsets, times) = index_bytes(&all[end]);
            offset_index_bytes += offsets;
            time_index_bytes += times;
            let last_offset = all[end + 1].base_offset() - 1;
            if size > u64::from(config.segment_bytes)
                || offset_index_bytes.max(time_index_bytes) > u64::from(config.segment_index_bytes)
                || !can_index(base_offset, last_offset)
            {
                break;
            }
            end += 1;
        }
        groups.push(&all[start..end]);
        start = end;
    }
    groups
}

/// An estimate of what a segment adds to the offset index and the time index of a merged one: its own entries, if it
/// has the files, and one for its first batch.
fn index_bytes(segment: &Segment) -> (u64, u64) {
    if segment.size() == 0 {
        return (0, 0);
    }
    (
        segment.offset_index.file().file_len().unwrap_or(0) + OffsetEntry::BYTES as u64,
        segment.time_index.file().file_len().unwrap_or(0) + TimeEntry::BYTES as u64,
    )
}
