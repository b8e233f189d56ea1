//! Has [`next_step`] decide on a leader's answer, and carries the step out on the log.
//!
//! A step is carried out under the hold of the role lock in which it was decided, and fails with [`FollowError::Stale`] in another
//! leader epoch than that of the fetch.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use highwater_host::{aside, clock};
use highwater_storage::log::Damage;
use highwater_storage::{AppendError, LeaderEpoch, Log, StorageError};
use parking_lot::MutexGuard;
use thiserror::Error;

use super::role::{Partition, Role};
use crate::cluster::slow_disks::can_do_without_replica;
use crate::runtime::leader_endpoint::FetchedRecords;
use crate::state::follower::{
    FetchPosition, FollowerState, LeaderAnswer, LeaderError, LeaderOffsets,
    follower_high_watermark, follower_log_start_offset,
};
use crate::state::following::{Replica, next_step};
use crate::state::removals::LeaderRemovals;
use crate::state::repair::Copies;
use crate::state::steps::{Append, FollowerStep};

/// Why a follower could not do what its leader's answer asks for.
#[derive(Debug, Error)]
pub(crate) enum FollowError {
    /// The replica no longer follows in that leader epoch.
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
    pub leader_high_watermark: i64,
}

/// A leader's answer with its records.
#[derive(Debug, Clone)]
pub(crate) struct Received {
    pub(crate) answer: LeaderAnswer,
    pub(crate) records: Bytes,
    /// See [`FetchedRecords`].
    flush_offset: Option<i64>,
    covers_acks_all: bool,
}

impl From<LeaderAnswer> for Received {
    fn from(answer: LeaderAnswer) -> Self {
        Self {
            answer,
            records: Bytes::new(),
            flush_offset: None,
            covers_acks_all: false,
        }
    }
}

impl From<Result<FetchedRecords, LeaderError>> for Received {
    fn from(fetched: Result<FetchedRecords, LeaderError>) -> Self {
        let fetched = match fetched {
            Ok(FetchedRecords {
                diverging_epoch: Some(end),
                ..
            }) => return LeaderAnswer::Diverging(end).into(),
            Ok(fetched) => fetched,
            Err(error) => return LeaderAnswer::Error(error).into(),
        };
        Self {
            answer: LeaderAnswer::Records(LeaderOffsets {
                high_watermark: fetched.high_watermark,
                log_start_offset: fetched.log_start_offset,
                removals: fetched.removals,
            }),
            records: fetched.records,
            flush_offset: fetched.flush_offset,
            covers_acks_all: fetched.covers_acks_all,
        }
    }
}

/// How far a [`FollowerStep`] has been carried out.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Appended(FollowerAppend),
    Prepared,
    Repositioned,
    /// Nothing has changed, and the step is left to the fetcher.
    Deferred(FollowerStep),
}

/// A partition, as the follower's rules see it.
struct Following<'a, F> {
    partition: &'a Partition,
    is_short_of_space: F,
}

impl<F: Fn(&Log, u64) -> bool> Replica for Following<'_, F> {
    fn is_in_isr(&self) -> bool {
        let local = self.partition.context.local_broker();
        self.partition.view.load().isr.contains(&local)
    }

    fn is_eligible(&self) -> bool {
        let local = self.partition.context.local_broker();
        (self.partition).with_image(|it| it.eligible_leader_replicas.contains(&local)) == Some(true)
    }

    fn can_be_spared(&self) -> bool {
        let others = self.partition.view.load().isr.len() - usize::from(self.is_in_isr());
        let min_isr = self
            .partition
            .log
            .config()
            .min_insync_replicas
            .unsigned_abs();
        can_do_without_replica(others, min_isr as usize)
    }

    fn is_short_of_space(&self, bytes: u64) -> bool {
        (self.is_short_of_space)(&self.partition.log, bytes)
    }

    fn needs_whole_log(&self, damage: &Damage) -> bool {
        self.partition.view.load().leader.map(Copies::WholeLog)
            == Some(self.partition.copies_of(damage))
    }

    fn has_checked_restored(&self, offset: i64) -> bool {
        self.partition
            .checked_restored_offset
            .load(Ordering::Relaxed)
            == offset
    }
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
        let (state, truncate_to) = FollowerState::on_become_follower(leader_epoch, &*self.log);
        if let Some(offset) = truncate_to {
            self.log.set_aside_from(offset, clock::now_ms())?;
        }
        Ok(state)
    }

    /// Appends what was `received` for the fetch at `sent`, if nothing else is needed. Any other step is deferred, since it
    /// may wait for the disk or the leader.
    pub(crate) fn follow_at_once(
        &self,
        sent: FetchPosition,
        received: &Received,
    ) -> Result<Outcome, FollowError> {
        let decide = || self.decide(sent, received, Log::is_short_of_space);
        // Nothing is appended then, so the fetcher's other partitions need not wait for this one's lock.
        if !matches!(received.answer, LeaderAnswer::Records(_)) {
            return Ok(Outcome::Deferred(decide()));
        }
        let role = self.follow_in(sent.leader_epoch)?;
        match decide() {
            FollowerStep::Append(append) if append.changes.is_empty() && append.gaps.is_empty() => {
                self.append_as_follower(role, &append, received, &[])
            }
            step => Ok(Outcome::Deferred(step)),
        }
    }

    /// Carries out a step that was deferred. It decides anew, since the log or the ISR may have changed while the step
    /// waited for its thread. `starts_in_gaps` are the leader epochs that begin in the gaps of an append, in ascending
    /// order, if the leader was asked for them.
    ///
    /// # Errors
    /// [`FollowError`]; a part of the step may have been carried out then.
    pub(crate) fn follow(
        &self,
        sent: FetchPosition,
        received: &Received,
        starts_in_gaps: Option<&[(LeaderEpoch, i64)]>,
        is_short_of_space: impl Fn(&Log, u64) -> bool,
    ) -> Result<Outcome, FollowError> {
        let role = self.follow_in(sent.leader_epoch)?;
        match (
            self.decide(sent, received, is_short_of_space),
            starts_in_gaps,
        ) {
            (FollowerStep::Append(append), Some(starts)) => {
                self.append_as_follower(role, &append, received, starts)
            }
            (FollowerStep::DeleteOutdatedLog, _) => {
                // Unlinking a large log takes a while, and a change of the role must not wait for it.
                drop(role);
                self.log.delete_outdated_log()?;
                Ok(Outcome::Prepared)
            }
            (FollowerStep::Prepare(changes), _) => {
                self.change_log(&changes)?;
                Ok(Outcome::Prepared)
            }
            (FollowerStep::Reposition(changes), _) => {
                self.change_log(&changes)?;
                Ok(Outcome::Repositioned)
            }
            (step, _) => Ok(Outcome::Deferred(step)),
        }
    }

    /// Also takes over how far the leader lets removals go. An answer with records needs the role lock.
    fn decide(
        &self,
        sent: FetchPosition,
        received: &Received,
        is_short_of_space: impl Fn(&Log, u64) -> bool,
    ) -> FollowerStep {
        if let LeaderAnswer::Records(leader) = received.answer {
            (self.log).set_removal_limit(leader.removals.unwrap_or(LeaderRemovals::NONE).limit);
        }
        let replica = Following {
            partition: self,
            is_short_of_space,
        };
        next_step(
            sent,
            received.answer,
            &&received.records[..],
            &*self.log,
            &replica,
        )
    }

    /// Carries out `append`, releases the `role` lock, and wakes the consumers that wait. A flush that is owed is left
    /// to the caller.
    fn append_as_follower(
        &self,
        role: MutexGuard<'_, Role>,
        append: &Append,
        received: &Received,
        starts_in_gaps: &[(LeaderEpoch, i64)],
    ) -> Result<Outcome, FollowError> {
        let before = self.log.high_watermark();
        self.change_log(&append.changes)?;
        let call = self.log.begin_call();
        let follow_log_start = || {
            follower_log_start_offset(append.log_start_offset, self.offsets())
                .map(|offset| self.stored_log_start.raise(offset))
                .transpose()
        };
        // The log start moves before the append as well as after it: after an unclean election,
        // the records below the leader's log start may differ from those that the leader had.
        follow_log_start()?;
        // Both also move if the append fails: on a full disk, that is how space is freed.
        let written = self.append_records(append.up_to_epoch, received, starts_in_gaps);
        let high_watermark = follower_high_watermark(append.high_watermark, self.offsets());
        if high_watermark != self.log.high_watermark() {
            self.log.set_high_watermark(high_watermark);
        }
        follow_log_start()?;
        let appended = written.map(|size_bytes| FollowerAppend {
            log_end_offset: self.log.log_end_offset(),
            last_epoch: (size_bytes > 0).then(|| self.log.latest_epoch()).flatten(),
            size_bytes,
            leader_high_watermark: append.high_watermark,
        });
        drop((call, role));
        if high_watermark > before {
            self.high_watermark_watch.advance(high_watermark);
        }
        let appended = appended?;
        let bytes_in = &self.context.metrics().replication_bytes_in;
        bytes_in.add(appended.size_bytes as u64);
        if self.is_follower_throttled() {
            let throttle = self.context.follower_throttle();
            throttle.record(appended.size_bytes as u64, self.context.now_ms());
        }
        if appended.log_end_offset < append.high_watermark {
            self.on_backlog_copied(appended.size_bytes);
        }
        Ok(Outcome::Appended(appended))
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

    /// Writes the `fetched` records, maybe none, to the log, notes the flush that they need, and returns their size.
    /// Batches of epochs after `leader_epoch` are left out. Needs the role lock.
    fn append_records(
        &self,
        leader_epoch: LeaderEpoch,
        fetched: &Received,
        starts_in_gaps: &[(LeaderEpoch, i64)],
    ) -> Result<usize, FollowError> {
        debug_assert!(self.role.is_locked(), "the role lock is held");
        let (log, records) = (&self.log, &fetched.records);
        if records.is_empty() {
            return Ok(0);
        }
        let is_covered = fetched.covers_acks_all && log.config().highwater_flush_acks_all;
        if !is_covered {
            log.void_evidence()?;
        }
        let appended =
            log.append_as_follower(records, starts_in_gaps, leader_epoch, clock::now_ms());
        // An append that fails may have written some of the records.
        if let Some(offset) = fetched.flush_offset {
            log.owe_flush_for_acks_all(offset);
        }
        if is_covered && !log.covers_acks_all() {
            log.cover_all();
        }
        Ok(appended?.size_bytes)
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
