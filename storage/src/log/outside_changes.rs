//! Noticing, when a log is opened, that its files were changed from outside.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use highwater_host::fs;

use super::compaction_history::gaps::Gaps;
use super::holes::{HoleSigns, first_overlap, has_changed};
use super::listing::{LOST_SUFFIX, Listing};
use super::open::OpenLog;
use super::trailing_bytes::keep_segments;
use crate::checkpoint::{Durability, write_atomically};
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;

use crate::segment::{Segment, file_name};

impl OpenLog {
    /// Collects what tells, besides the segments, which offsets the log should have, so that lost segments can be
    /// detected: the gaps that compaction has listed, the log start offset and the first leader epoch. `epochs` must be
    /// as read from their file, not yet trimmed to the segments.
    pub(super) fn hole_signs(
        &self,
        listing: &Listing,
        epochs: &LeaderEpochCache,
    ) -> Result<HoleSigns, StorageError> {
        let cleaner_offset = self.log_dir.cleaner_offsets.get(&self.topic_partition);
        let first_epoch = epochs.entries().first().filter(|_| !self.is_metadata());
        Ok(HoleSigns {
            gaps: Gaps::read(&self.dir, listing, cleaner_offset)?,
            compacted_end: if self.config.cleanup_policy.compact {
                i64::MAX
            } else {
                cleaner_offset.unwrap_or(0)
            },
            log_start_offset: self.log_start_offset.unwrap_or(0),
            first_epoch_offset: first_epoch.map(|first| first.start_offset),
            removed_logs: listing.removed_logs.clone(),
        })
    }

    /// Whether the log came to this log directory with `gap`, which is then no sign of records lost in a crash: the
    /// `gaps` file lists it, and the log has no recovery point here, which compaction writes before it leaves a gap.
    ///
    /// Compaction leaves no gap beyond a known recovery point, whatever the file says.
    pub(super) fn has_brought_gap(
        &self,
        listing: &Listing,
        gap: Range<i64>,
    ) -> Result<bool, StorageError> {
        let recovery_point = self.log_dir.recovery_points.get(&self.topic_partition);
        Ok(recovery_point.is_none()
            && Gaps::read(&self.dir, listing, None)?.is_some_and(|gaps| gaps.covers(&gap)))
    }

    /// Puts an empty segment in the place of first segments that are lost, so that the log starts where it did. Should
    /// this replica lead, its followers would otherwise delete their copies of the lost records.
    pub(super) fn keep_log_start(
        &self,
        dir: &Arc<Path>,
        segments: &mut Vec<Segment>,
        holes: &[Range<i64>],
    ) -> Result<(), StorageError> {
        let log_start_offset = self.log_start_offset.unwrap_or(0);
        let (Some(first), Some(hole)) = (segments.first(), holes.first()) else {
            return Ok(());
        };
        let base_offset = hole.start.max(log_start_offset);
        if base_offset < first.base_offset() && hole.end == first.base_offset() {
            let create = |()| Segment::create_unreserved(dir, base_offset, "", &self.config);
            let mark = file_name(base_offset, LOST_SUFFIX);
            let marked = write_atomically(dir, &mark, &[], Durability::Synced);
            let empty = match marked.and_then(create) {
                // On a full disk the log opens without the placeholder, so that it can at least be read.
                Err(error) if error.is_storage_full() => {
                    tracing::warn!(
                        %error,
                        "the log's first offsets are missing, and the disk is too full for a placeholder segment; the \
                         log now starts after the missing offsets"
                    );
                    return Ok(());
                }
                created => created?,
            };
            empty.finish_and_close()?;
            fs::sync_dir(dir).map_err(|error| StorageError::io("flush", &**dir, error))?;
            segments.insert(0, empty);
        }
        Ok(())
    }

    /// Checks whether the recovered `segments`, whose offset ranges are `extents`, contradict the recovery point or the
    /// clean shutdown. If so, returns the offset from which recovery must run again. Segments that overlap earlier ones
    /// are set aside as `.damaged`.
    pub(super) fn offset_to_recheck(
        &self,
        listing: &Listing,
        segments: &mut Vec<Segment>,
        extents: &[Range<i64>],
    ) -> Result<Option<i64>, StorageError> {
        let (topic_partition, recovery_point) = (&self.topic_partition, self.recovery_point);
        let log_end_offset = extents.last().map_or(0, |last| last.end);
        if let Some(index) = first_overlap(extents) {
            self.log_dir.note_lost_records(topic_partition);
            let reason = "this segment or an earlier one begins inside the one before it";
            keep_segments(&self.dir, segments.drain(index..), reason)?;
            return Ok(Some(0));
        }
        if log_end_offset < recovery_point {
            tracing::warn!(
                %topic_partition, log_end_offset, recovery_point,
                "the log ends before its recovery point: records that were on disk are gone, or the checkpoint is \
                 wrong; checking the whole log"
            );
            self.log_dir.note_lost_records(topic_partition);
            return Ok(Some(0));
        }
        // The clean-shutdown marker may be from an earlier run, while the last run ended in a power cut.
        let is_refuted = self.was_clean
            && self.log_dir.recovery_points.was_found()
            && has_changed(listing, recovery_point, log_end_offset);
        // For the metadata log this is no sign of loss: a start that ends early appends to it without writing
        // checkpoints.
        if is_refuted && !self.is_metadata() {
            tracing::warn!(
                %topic_partition, log_end_offset, recovery_point,
                "the log's files have changed since the clean shutdown; running crash recovery on the log"
            );
            self.log_dir.note_lost_records(topic_partition);
        }
        Ok(is_refuted.then_some(recovery_point))
    }
}
