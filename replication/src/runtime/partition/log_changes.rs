//! Makes the [changes](LogChange) that a follower's rules have decided, and tells the operator of them.

use std::sync::atomic::Ordering;

use highwater_host::clock::now_ms;
use highwater_storage::StorageError;

use super::role::Partition;
use crate::runtime::log_names;
use crate::state::steps::{CopyCause, LogChange};

impl Partition {
    /// Makes the `changes` in order, up to the first error. May wait for the disk.
    pub(super) fn change_log(&self, changes: &[LogChange]) -> Result<(), StorageError> {
        changes.iter().try_for_each(|change| self.make(change))
    }

    fn make(&self, change: &LogChange) -> Result<(), StorageError> {
        let (log, topic_partition) = (&self.log, &self.topic_partition);
        match *change {
            LogChange::Truncate(cut) => self.truncate_diverged(cut.offset),
            LogChange::RestartAt {
                offset,
                sets_aside: true,
            } => log.set_aside_all_and_start_at(offset, now_ms()),
            LogChange::RestartAt { offset, .. } => log.truncate_fully_and_start_at(offset),
            LogChange::CutAtHole(offset) => {
                tracing::warn!(
                    %topic_partition, offset,
                    "the log has a hole (missing offsets); fetching it from the leader again, starting at the hole"
                );
                self.context.metrics().truncations.add(1);
                log.set_aside_from(offset, now_ms())
            }
            LogChange::AcceptHole(ref hole) => {
                tracing::warn!(
                    %topic_partition, first_missing_offset = hole.start, next_offset = hole.end,
                    "the leader does not have the records of the hole either, so this replica cannot restore the \
                     offsets that are missing from its log"
                );
                log.accept_holes_below(hole.end);
                Ok(())
            }
            LogChange::DeleteBefore(offset) => {
                log.set_high_watermark(offset.max(log.high_watermark()));
                log.increment_log_start_offset(offset).map(drop)
            }
            LogChange::StepBack(offset) => log.truncate_to(offset),
            LogChange::NoteRemovals {
                removed_end,
                source,
            } => log.set_removals(removed_end, source),
            LogChange::RaiseWholeFrom(offset) => log.raise_whole_from(offset),
            LogChange::CopyAnew {
                cause,
                start_offset,
                replacement_offset,
            } => self.copy_anew(cause, start_offset, replacement_offset),
            LogChange::KeepOutdatedLogUntil(offset) => log.keep_outdated_log_until(offset),
            LogChange::SetAsideOutdatedLog => log.set_aside_outdated_log(now_ms()),
        }
    }

    fn truncate_diverged(&self, offset: i64) -> Result<(), StorageError> {
        let (topic_partition, leader_epoch) = (&self.topic_partition, self.leader_epoch());
        let (high_watermark, log_end_offset) =
            (self.log.high_watermark(), self.log.log_end_offset());
        // After most elections only an epoch without records is dropped, which is not worth INFO.
        let level = if offset < log_end_offset {
            tracing::Level::INFO
        } else {
            tracing::Level::DEBUG
        };
        crate::log_at!(level, name: log_names::TRUNCATION, %topic_partition, %leader_epoch, offset, log_end_offset, high_watermark, "the leader's log diverges, truncating");
        self.context.metrics().truncations.add(1);
        self.log.set_aside_from(offset, now_ms())
    }

    fn copy_anew(
        &self,
        cause: CopyCause,
        start_offset: i64,
        replacement_offset: i64,
    ) -> Result<(), StorageError> {
        let (log, topic_partition) = (&self.log, &self.topic_partition);
        let begin = || {
            // An outdated log has no hole, so that it can be ranked and restored.
            if let Some(hole) = log.first_hole() {
                log.set_aside_from(hole.start, now_ms())?;
            }
            log.begin_new_copy(
                start_offset.max(log.log_start_offset()),
                replacement_offset.max(log.log_end_offset()),
            )
        };
        match cause {
            CopyCause::MissedRemovals(removed_end) => {
                tracing::warn!(
                    %topic_partition, log_end_offset = log.log_end_offset(), removed_end,
                    "the leader has removed tombstones or transaction markers that this replica has not seen; copying \
                     the log again, and keeping the outdated log until then if the disk has room for both"
                );
                begin()
            }
            // The truncation may have left nothing to keep.
            CopyCause::CutCompacted { .. } if log.log_start_offset() == log.log_end_offset() => {
                Ok(())
            }
            CopyCause::CutCompacted {
                offset,
                compacted_end,
            } => {
                tracing::warn!(
                    %topic_partition, offset, compacted_end,
                    "the truncation reaches into the compacted part; copying the log again, and keeping the outdated log until then"
                );
                begin()
            }
            CopyCause::Damage => {
                let damaged = log.first_damage();
                begin()?;
                damaged.into_iter().for_each(|it| log.note_repair(it));
                log.check_damage_again().map(drop)
            }
            CopyCause::RestoredSegment(offset) => {
                if log.has_stand_in_at(offset)? {
                    tracing::warn!(%topic_partition, offset, "the leader has got a lost segment back; copying the log again");
                    begin()?;
                }
                (self.checked_restored_offset).store(offset, Ordering::Relaxed);
                Ok(())
            }
        }
    }
}
