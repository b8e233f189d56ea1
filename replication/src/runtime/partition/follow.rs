//! What a follower does to its log: it appends what the leader sends, and truncates what the leader
//! does not have.
//!
//! Each change names the leader epoch in which it was decided, and fails with
//! [`FollowError::Stale`] in another. Records that a truncation removes are *set aside*: kept in
//! files beside the log rather than deleted.

use std::ops::Range;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use highwater_host::{aside, clock};
use highwater_storage::record_batch::BatchHeader;
use highwater_storage::{AppendError, LeaderEpoch, Log, StorageError};
use parking_lot::MutexGuard;
use thiserror::Error;

use super::role::{Partition, Role};
use crate::runtime::leader_endpoint::FetchedRecords;
use crate::runtime::log_names;
use crate::state::follower::{
    FetchPosition, FollowerState, follower_high_watermark, follower_log_start_offset,
    has_unverifiable_tail,
};
use crate::state::holes::{HoleStep, UpToHole, hole_step};
use crate::state::leadership::LogOffsets;
use crate::state::truncation::FollowerLog;

/// Why a follower could not do what its leader's answer asks for.
#[derive(Debug, Error)]
pub(crate) enum FollowError {
    /// The replica no longer follows in that leader epoch, or its log does not end at the offset
    /// that was fetched.
    #[error("the fetch response no longer applies to this replica")]
    Stale,
    /// The fetched records are damaged, and have to be fetched again.
    #[error("the data fetched from the leader is damaged: {0}")]
    Corrupt(String),
    /// The fetched records do not continue the log.
    #[error("the data fetched from the leader does not fit this replica's log: {0}")]
    Unexpected(AppendError),
    /// The disk failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl From<AppendError> for FollowError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::CorruptMessage(reason) => Self::Corrupt(reason),
            AppendError::Storage(error) => Self::Storage(error),
            other => Self::Unexpected(other),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FollowerAppend {
    pub log_end_offset: i64,
    /// The epoch of the last batch; `None` when there was none.
    pub last_epoch: Option<LeaderEpoch>,
    /// Bytes that were written.
    pub size_bytes: usize,
}

impl Partition {
    /// Creates the follower's state for `leader_epoch`, positioned at the end of the log. A log
    /// without leader epochs is truncated to its high watermark first. May wait for the disk.
    ///
    /// # Errors
    /// [`FollowError::Stale`] in another leader epoch; a failure of the disk.
    pub(crate) fn start_following(
        &self,
        leader_epoch: LeaderEpoch,
    ) -> Result<FollowerState, FollowError> {
        let _role = self.follow_in(leader_epoch)?;
        let (state, truncate_to) =
            FollowerState::on_become_follower(leader_epoch, &self.followed_log());
        if let Some(offset) = truncate_to {
            self.log.set_aside_from(offset, clock::now_ms())?;
        }
        Ok(state)
    }

    /// The log up to its first hole (offsets lost on disk). A follower must not acknowledge more
    /// than that.
    pub(in crate::runtime) fn followed_log(&self) -> UpToHole<'_, Log> {
        let hole = self.log.first_hole();
        UpToHole {
            log: &self.log,
            hole: hole.map(|hole| (hole.start, self.log.epoch_for_offset(hole.start - 1))),
        }
    }

    /// Acts on the answer to a fetch at the start of the log's first hole: truncates there if the
    /// leader has the missing records, or accepts the hole if it lacks them too. The answer's
    /// records are not appended. May wait for the disk.
    pub(in crate::runtime) fn on_answer_at_hole(
        &self,
        sent: FetchPosition,
        answer: &FetchedRecords,
    ) -> Result<(), FollowError> {
        let _role = self.follow_in(sent.leader_epoch)?;
        let hole = self.log.first_hole();
        let hole = &hole
            .filter(|hole| hole.start == sent.fetch_offset)
            .ok_or(FollowError::Stale)?;
        let first = BatchHeader::parse(&answer.records).ok();
        let step = hole_step(
            hole,
            first.map(|first| first.base_offset),
            answer.high_watermark,
        );
        let topic_partition = &self.topic_partition;
        match step {
            HoleStep::FetchAgain => {}
            HoleStep::Accept => self.accept_hole(hole),
            HoleStep::Cut => {
                tracing::warn!(
                    %topic_partition, offset = hole.start,
                    "the log has a hole (missing offsets); fetching it from the leader again, starting at the hole"
                );
                self.context.metrics().truncations.add(1);
                // A log that has lost its first segments does not know for certain where it began.
                let is_head = hole.start <= self.log.log_start_offset();
                let offset = if is_head {
                    answer.log_start_offset
                } else {
                    hole.start
                };
                self.log
                    .set_aside_from(offset.min(hole.start), clock::now_ms())?;
            }
        }
        Ok(())
    }

    /// Gives up on the offsets in `hole`, which were lost on this disk and which the leader lacks
    /// too. Logs a warning, and lets the replica fetch from behind the hole.
    fn accept_hole(&self, hole: &Range<i64>) {
        let topic_partition = &self.topic_partition;
        tracing::warn!(
            %topic_partition, first_missing_offset = hole.start, next_offset = hole.end,
            "the leader does not have the records of the hole either, so this replica cannot restore the offsets that \
             are missing from its log"
        );
        self.log.accept_holes_below(hole.end);
    }

    /// Appends the records that the leader returned for the fetch at `sent`, adopts the leader's
    /// high watermark and log start offset, and wakes the consumers that wait. A flush that
    /// is owed is left to the caller. `starts_in_gaps` lists, in ascending order,
    /// the leader epochs that begin at offsets which compaction has removed.
    ///
    /// # Errors
    /// [`FollowError`]; the log may have grown by some of the records then.
    pub(in crate::runtime) fn append_as_follower(
        &self,
        sent: FetchPosition,
        fetched: &FetchedRecords,
        starts_in_gaps: &[(LeaderEpoch, i64)],
        now_ms: i64,
    ) -> Result<FollowerAppend, FollowError> {
        let (records, leader_log_start_offset) = (&fetched.records, fetched.log_start_offset);
        let (appended, moved_to) = {
            let _role = self.follow_in(sent.leader_epoch)?;
            if sent.fetch_offset != self.log.log_end_offset() {
                return Err(FollowError::Stale);
            }
            let before = self.log.high_watermark();
            if has_unverifiable_tail(sent.leader_epoch, leader_log_start_offset, &*self.log) {
                aside::run(|| self.log.truncate_fully_and_start_at(sent.fetch_offset))?;
            }
            if let Some(offset) = self.restart_at_batch(records, leader_log_start_offset) {
                aside::run(|| self.log.truncate_fully_and_start_at(offset))?;
            }
            let _call = self.log.begin_call();
            let follow_log_start = || {
                follower_log_start_offset(leader_log_start_offset, self.offsets())
                    .map(|offset| self.stored_log_start.raise(offset))
                    .transpose()
            };
            // The log start moves before the append as well as after it: after an unclean election,
            // the records below the leader's log start may differ from those that the leader had.
            follow_log_start()?;
            // Both also move if the append fails: on a full disk, that is how space is freed.
            let appended = self.append_records(sent.leader_epoch, fetched, starts_in_gaps, now_ms);
            let next = follower_high_watermark(fetched.high_watermark, self.offsets());
            if next != self.log.high_watermark() {
                self.log.set_high_watermark(next);
            }
            follow_log_start()?;
            (appended, (next > before).then_some(next))
        };
        if let Some(high_watermark) = moved_to {
            self.high_watermark_watch.advance(high_watermark);
        }
        let appended = appended?;
        let bytes_in = &self.context.metrics().replication_bytes_in;
        bytes_in.add(appended.size_bytes as u64);
        if self.is_follower_throttled() {
            let throttle = self.context.follower_throttle();
            throttle.record(appended.size_bytes as u64, self.context.now_ms());
        }
        Ok(appended)
    }

    /// Whether `follower.replication.throttled.replicas` names this replica. Its fetches are then
    /// throttled while it is not in sync.
    pub(in crate::runtime) fn is_follower_throttled(&self) -> bool {
        self.is_follower_throttled.load(Ordering::Relaxed)
    }

    /// Whether the follower's throttle, whose rate is exceeded, keeps this replica from fetching at
    /// `fetch_offset`. It does so until it is the replica's turn.
    pub(in crate::runtime) fn waits_for_throttle(&self, fetch_offset: i64, now_ms: i64) -> bool {
        let throttle = self.context.follower_throttle();
        (self.view.load().leader).is_none_or(|leader| {
            throttle.holds_back(self.throttled_with(leader), fetch_offset, now_ms)
        })
    }

    /// Gives up this replica's turn at the follower's throttle, which no longer applies to it.
    pub(in crate::runtime) fn leave_throttle(&self) {
        if let Some(leader) = self.view.load().leader {
            (self.context.follower_throttle()).leave(&self.throttled_with(leader));
        }
    }

    /// Writes the `fetched` records, maybe none, to the log, and notes the flush that they need. Batches of epochs after
    /// `leader_epoch` are left out. `starts_in_gaps` are the epochs, with their start offsets, that
    /// begin at offsets which compaction has removed. Needs the role lock.
    fn append_records(
        &self,
        leader_epoch: LeaderEpoch,
        fetched: &FetchedRecords,
        starts_in_gaps: &[(LeaderEpoch, i64)],
        now_ms: i64,
    ) -> Result<FollowerAppend, FollowError> {
        debug_assert!(self.role.is_locked(), "the role lock is held");
        let (log, records) = (&self.log, &fetched.records);
        if records.is_empty() {
            return Ok(FollowerAppend {
                log_end_offset: self.log.log_end_offset(),
                last_epoch: None,
                size_bytes: 0,
            });
        }
        let is_covered = fetched.covers_acks_all && log.config().highwater_flush_acks_all;
        if !is_covered {
            log.void_evidence()?;
        }
        let appended = log.append_as_follower(records, starts_in_gaps, leader_epoch, now_ms);
        // An append that fails may have written some of the records.
        if let Some(offset) = fetched.flush_offset {
            log.owe_flush_for_acks_all(offset);
        }
        if is_covered && !log.covers_acks_all() {
            log.cover_all();
        }
        let info = appended?;
        let last_epoch = (info.size_bytes > 0)
            .then(|| self.log.latest_epoch())
            .flatten();
        Ok(FollowerAppend {
            log_end_offset: self.log.log_end_offset(),
            last_epoch,
            size_bytes: info.size_bytes,
        })
    }

    /// The base offset of the first fetched batch, if the log has to start afresh there to take it.
    ///
    /// After DeleteRecords the leader's log may start in the middle of a batch, and the leader
    /// sends that batch whole. A log that ends inside the batch cannot append it. If the log is
    /// empty, or has only offsets that the leader has deleted, it can start afresh.
    fn restart_at_batch(&self, records: &Bytes, leader_log_start_offset: i64) -> Option<i64> {
        let LogOffsets {
            log_start_offset,
            log_end_offset,
            ..
        } = self.offsets();
        if log_start_offset.max(leader_log_start_offset) < log_end_offset {
            return None;
        }
        let first = BatchHeader::parse(records).ok()?;
        (first.base_offset < log_end_offset && first.last_offset() >= log_end_offset)
            .then_some(first.base_offset)
    }

    /// Whether the log has to be emptied before it can take the records of `answer`. That waits for
    /// the disk, so the fetcher does it off its own thread.
    pub(in crate::runtime) fn has_to_restart_for(
        &self,
        leader_epoch: LeaderEpoch,
        answer: &FetchedRecords,
    ) -> bool {
        let start = answer.log_start_offset;
        has_unverifiable_tail(leader_epoch, start, &*self.log)
            || self.restart_at_batch(&answer.records, start).is_some()
    }

    /// Truncates the log to `offset`, where it diverges from the leader's. The removed records are
    /// kept in files beside the log. May wait for the disk.
    ///
    /// # Errors
    /// [`FollowError::Stale`] in another leader epoch; a failure of the disk.
    pub(crate) fn truncate_as_follower(
        &self,
        leader_epoch: LeaderEpoch,
        offset: i64,
    ) -> Result<(), FollowError> {
        let _role = self.follow_in(leader_epoch)?;
        let LogOffsets {
            high_watermark,
            log_end_offset,
            ..
        } = self.offsets();
        let topic_partition = &self.topic_partition;
        // After most elections only an epoch without records is dropped, which is not worth INFO.
        let level = if offset < log_end_offset {
            tracing::Level::INFO
        } else {
            tracing::Level::DEBUG
        };
        crate::log_at!(level, name: log_names::TRUNCATION, %topic_partition, %leader_epoch, offset, log_end_offset, high_watermark, "the leader's log diverges, truncating");
        self.context.metrics().truncations.add(1);
        Ok(self.truncate_diverged(offset)?)
    }

    /// Drops the whole log and starts afresh at `offset`, the leader's log start, because the
    /// leader has deleted the records that would come next. A log with a hole before `offset` keeps
    /// what it has from `offset` on.
    ///
    /// # Errors
    /// [`FollowError::Stale`] in another leader epoch; a failure of the disk.
    pub(crate) fn restart_as_follower(
        &self,
        leader_epoch: LeaderEpoch,
        offset: i64,
    ) -> Result<(), FollowError> {
        let _role = self.follow_in(leader_epoch)?;
        match self.log.first_hole() {
            Some(hole) if hole.end <= offset && offset < self.log.log_end_offset() => {
                // What the leader has deleted was committed. The log start moves before the hole is
                // accepted, because no fetch will check the records below it.
                self.log
                    .set_high_watermark(offset.max(self.log.high_watermark()));
                self.log.increment_log_start_offset(offset)?;
                self.accept_hole(&hole);
            }
            Some(_) => self
                .log
                .set_aside_all_and_start_at(offset, clock::now_ms())?,
            None => self.log.truncate_fully_and_start_at(offset)?,
        }
        Ok(())
    }

    /// Takes the role lock, provided that this replica is a follower in `leader_epoch`; otherwise
    /// [`FollowError::Stale`].
    pub(super) fn follow_in(
        &self,
        leader_epoch: LeaderEpoch,
    ) -> Result<MutexGuard<'_, Role>, FollowError> {
        let role = aside::lock(&self.role);
        if role.replica.follows_in(leader_epoch) {
            Ok(role)
        } else {
            Err(FollowError::Stale)
        }
    }
}

impl FollowerLog for Log {
    fn offsets(&self) -> LogOffsets {
        LogOffsets {
            log_start_offset: self.log_start_offset(),
            high_watermark: self.high_watermark(),
            log_end_offset: self.log_end_offset(),
        }
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        Log::latest_epoch(self)
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
        Log::end_offset_for_epoch(self, epoch)
    }
}
