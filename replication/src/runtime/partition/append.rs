//! What a leader does for producers: it appends their batches, and tells when those are committed.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use highwater_host::{aside, clock, task};
use highwater_storage::record_batch::{Effort, RecordBatchBuilder, ValidatedBatch};
use highwater_storage::{AppendError, AppendInfo, AppendOrigin, Durability, LeaderEpoch, TxnCheck};

use super::role::Partition;
use super::view::RoleView;
use crate::runtime::commit_wait::{CommitWait, Until};
use crate::runtime::error::PartitionError;
use crate::state::commit::{Acks, CommitStatus, commit_status};
use crate::state::conditional::Condition;
use crate::state::fencing::check_leader_epoch;
use crate::state::leader::LeaderState;
use crate::state::leadership::Moment;

/// Sending up to so many bytes to a follower takes less time than waking another thread for it.
const SMALL_APPEND_BYTES: usize = 32 << 10;

/// Who appends, and on what terms.
#[derive(Debug, Clone, Copy)]
pub struct AppendOptions {
    pub acks: Acks,
    pub origin: AppendOrigin,
    /// What the batch's transaction has to pass.
    pub check: TxnCheck,
    pub place: AppendPlace,
}

/// Where a batch may enter the log.
#[derive(Debug, Clone, Copy)]
pub enum AppendPlace {
    Anywhere,
    /// Only in the leader epoch in which a coordinator has read the log.
    InEpoch(LeaderEpoch),
    /// Only at the offset, and in the leader epoch, of a conditional append.
    At(Condition),
}

impl AppendPlace {
    fn leader_epoch(self) -> Option<LeaderEpoch> {
        match self {
            Self::Anywhere => None,
            Self::InEpoch(epoch) => Some(epoch),
            Self::At(condition) => Some(condition.leader_epoch),
        }
    }
}

impl AppendOptions {
    /// For a client's batch, without further terms.
    #[must_use]
    pub fn new(acks: Acks) -> Self {
        Self {
            acks,
            origin: AppendOrigin::Client,
            check: TxnCheck::None,
            place: AppendPlace::Anywhere,
        }
    }
}

#[derive(Debug)]
pub struct Appended {
    /// Offsets and times, as the log gave them.
    pub info: AppendInfo,
    /// For `acks=all` that is not committed yet: completes when it is, or fails.
    pub commit: Option<CommitWait>,
}

/// The leader's state right after an append, read under the role lock. Read later, it could be that
/// of another leadership, with other records at the same offsets.
#[derive(Clone, Copy)]
struct Progress {
    led_since: LeaderEpoch,
    high_watermark: i64,
    /// This is the only replica, and its high watermark waits for a flush under `flush.messages`,
    /// possibly that of an earlier batch.
    is_held_back_alone: bool,
}

impl Partition {
    /// Validates one batch, and [appends](Self::append_validated) it.
    ///
    /// # Errors
    /// Those of [`append_validated`](Self::append_validated).
    pub fn append_as_leader(
        self: &Arc<Self>,
        records: &Bytes,
        options: AppendOptions,
        now_ms: i64,
    ) -> Result<Appended, PartitionError> {
        // Validation may wait for the disk.
        self.check_leader(options.place.leader_epoch())?;
        let validated = (self.log).validate(records, options.origin, now_ms, Effort::Unlimited);
        let batch = validated.map(|it| [it.expect("an unlimited effort waits for its turn")]);
        let mut appended = self.append_validated(batch, options, now_ms)?;
        Ok((appended.next()).expect("the first batch is appended or refused"))
    }

    /// Appends batches as the leader, and advances the high watermark if no follower has to be
    /// waited for. They were validated beforehand, so that the role lock is not held while they are
    /// decompressed.
    ///
    /// It appends the first batch and as many more as the log writes together with it, and returns
    /// a result for each. Under `flush.messages`, even `acks=1` may have a flush to wait for.
    ///
    /// # Errors
    /// Not the leader, or not in the epoch of the `options`; too few in-sync replicas for
    /// `acks=all`; a condition that does not hold; whatever the log refuses of the first batch.
    /// Nothing is written then. A validation error in `batches` is returned only if the partition
    /// would take a valid batch, so that errors such as "not the leader" come first.
    pub fn append_validated(
        self: &Arc<Self>,
        batches: Result<impl AsRef<[ValidatedBatch]>, AppendError>,
        options: AppendOptions,
        now_ms: i64,
    ) -> Result<impl Iterator<Item = Appended>, PartitionError> {
        let AppendOptions {
            acks,
            origin,
            check,
            place,
        } = options;
        // A coordinator has its own time limit, and would take the refusal for the end of its epoch.
        if origin == AppendOrigin::Client {
            self.check_not_cut_off()?;
        }
        let wanted = match acks {
            Acks::All => Durability::Synced,
            Acks::Leader | Acks::None => Durability::Cached,
        };
        let all = batches.as_ref().map_or(&[][..], AsRef::as_ref);
        let bytes = all.iter().map(ValidatedBatch::size_in_bytes).sum();
        let (infos, progress) = self.append_with(place.leader_epoch(), acks, bytes, |leader| {
            let (log, batches) = (&self.log, batches?);
            if origin == AppendOrigin::Client {
                self.check_room_on_followers()?;
            }
            if let AppendPlace::At(condition) = &place
                && !(leader.turns).admit(condition, log.log_end_offset(), self.context.now_ms())
            {
                return Err(PartitionError::ConditionNotMet);
            }
            let infos = log.append_validated(
                batches.as_ref(),
                leader.leader_epoch(),
                origin,
                check,
                wanted,
                now_ms,
            )?;
            if !leader.followers().is_empty() {
                self.update_backlog(Some(leader), infos.iter().map(|it| it.size_bytes).sum());
            }
            Ok(infos)
        })?;
        self.traffic.on_appended(&infos);
        Ok((infos.into_iter()).map(move |info| self.appended(info, acks, progress)))
    }

    /// Whether the role lock is held for more than a moment, as during a slow segment roll. An
    /// append would then block its network thread, so the caller awaits
    /// [`until_free`](Self::until_free) first.
    pub fn is_held_up(&self) -> bool {
        aside::is_held_up(&self.role)
    }

    /// Waits, without blocking the calling thread, until the role lock has been released. All
    /// waiters of a partition share one blocking thread.
    pub async fn until_free(self: &Arc<Self>) {
        let _only_waiter = self.role_waiters.lock().await;
        if self.role.is_locked() {
            // Only a leader's wait is shown to the disk watchdog: a follower may hold the lock for
            // long while it truncates.
            let _call = self.view.load().is_leader().then(|| self.log.begin_call());
            let this = Arc::clone(self);
            // The join fails only when the runtime shuts down.
            let _ = task::spawn_blocking(move || drop(this.role.lock())).await;
        }
    }

    /// If this replica leads and its log ends in a hole (offsets lost on disk), appends an empty
    /// batch behind the hole.
    ///
    /// Only a batch can take a follower to the leader's log end, and no `acks=all` write may bring
    /// one while that follower is missing from the ISR. After a failure, as on a full disk, the lag
    /// check tries again.
    pub(super) fn maybe_append_behind_hole(self: &Arc<Self>) {
        if !self.may_end_in_hole.load(Ordering::Relaxed) {
            return;
        }
        let view = self.view();
        if !view.is_leader() {
            return;
        }
        match aside::run(|| self.append_behind_hole(view.leader_epoch)) {
            Ok(()) => self.may_end_in_hole.store(false, Ordering::Relaxed),
            Err(error) => {
                tracing::warn!(
                    topic_partition = %self.topic_partition, %error,
                    "cannot yet append the empty batch that lets followers skip a hole (missing offsets) at the end \
                     of the log"
                );
            }
        }
    }

    /// Appends one empty batch in leader epoch `epoch`, unless the log is empty or has a batch at
    /// its last offset.
    fn append_behind_hole(self: &Arc<Self>, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let (log, end) = (&self.log, self.log.log_end_offset());
        if log.log_start_offset() >= end || !log.read(end - 1, 1, end, true)?.records.is_empty() {
            // If the epoch has changed, the log may have been truncated since it was read.
            return self.check_leader(Some(epoch));
        }
        // The batch takes a new offset, since a follower may have a record at each of the hole's.
        let batch = RecordBatchBuilder::new()
            .base_offset(end)
            .last_offset_delta(0)
            .leader_epoch(epoch.0)
            .build()
            .expect("a header alone is within every limit");
        let append = |_: &mut LeaderState| {
            // If the log has grown, a producer's batch already lies behind the hole.
            if log.log_end_offset() == end {
                log.append_as_follower(&batch, &[], epoch, clock::now_ms())?;
            }
            Ok(())
        };
        self.append_with(Some(epoch), Acks::Leader, batch.len(), append)
            .map(drop)
    }

    /// The part that all leader appends share. Under the role lock it checks the role, the epoch
    /// and the size of the ISR, calls `append` with the leader's state, and advances the high
    /// watermark. Then it wakes parked fetches, which will send about `bytes`. Returns the result
    /// of `append`, and what tells whether the producer still has to wait.
    fn append_with<T>(
        self: &Arc<Self>,
        leader_epoch: Option<LeaderEpoch>,
        acks: Acks,
        bytes: usize,
        append: impl FnOnce(&mut LeaderState) -> Result<T, PartitionError>,
    ) -> Result<(T, Progress), PartitionError> {
        // Checked before taking the lock too, because a follower may hold it for long while it
        // truncates.
        self.check_leader(leader_epoch)?;
        let _call = self.log.begin_call();
        let mut role = aside::lock(&self.role);
        let leader = self.leader_of_mut(&mut role)?;
        // With an expired session another broker may lead by now. `acks=all` is still safe, since
        // the followers of a new leader will not acknowledge this append. With other `acks` this
        // broker would confirm a write that is then lost.
        if acks != Acks::All {
            self.check_confirmed(&self.view.load())?;
        }
        check_leader_epoch(leader.leader_epoch(), leader_epoch)?;
        if !leader.admits_append(acks) {
            return Err(PartitionError::NotEnoughReplicas {
                isr: leader.isr().committed().len(),
                min_isr: leader.effective_min_isr(),
            });
        }
        let appended = append(leader)?;
        // Read before `committable` holds the high watermark back. The periodic flush may sync the
        // log at any time, and only `flush_soon` below gets the high watermark moving again.
        let is_flush_owed = self.log.is_flush_owed();
        let offsets = self.offsets();
        let next = if leader.followers().is_empty() {
            leader.on_append(offsets, &Moment::IRRELEVANT)
        } else {
            self.context
                .at_this_moment(|moment| leader.on_append(offsets, moment))
        };
        let next = next.and_then(|next| self.committable(next));
        if let Some(next) = next {
            self.log.set_high_watermark(next);
            if !leader.followers().is_empty() {
                self.update_backlog(Some(leader), 0);
            }
        }
        let progress = Progress {
            led_since: leader.led_since(),
            high_watermark: self.log.high_watermark(),
            is_held_back_alone: is_flush_owed
                && leader.followers().is_empty()
                && self.log.config().has_flush_messages(),
        };
        drop(role);
        if let Some(high_watermark) = next {
            self.high_watermark_watch.advance(high_watermark);
        }
        // Followers fetch the batch, and sync it, while the leader's own sync runs.
        if bytes <= SMALL_APPEND_BYTES {
            self.log_end_watch.advance_in_turn(offsets.log_end_offset);
        } else {
            self.log_end_watch.advance(offsets.log_end_offset);
        }
        if is_flush_owed {
            self.flush_soon();
        }
        Ok((appended, progress))
    }

    /// Builds the result of an append, with what its producer still has to wait for: the commit,
    /// the leader's flush, the followers' copies, or nothing.
    fn appended(self: &Arc<Self>, info: AppendInfo, acks: Acks, progress: Progress) -> Appended {
        let (led_since, required_offset) = (progress.led_since, info.last_offset + 1);
        let is_flushed = info.is_flush_due || progress.is_held_back_alone;
        let is_copied = acks == Acks::Leader && self.may_be_replaced();
        let until = if acks == Acks::All && progress.high_watermark < required_offset {
            Some(Until::Committed)
        } else {
            let waits = acks != Acks::None && (is_flushed || is_copied);
            waits.then_some(Until::Kept {
                is_flushed,
                is_copied,
            })
        };
        let commit =
            until.map(|it| CommitWait::register(Arc::clone(self), led_since, required_offset, it));
        Appended { info, commit }
    }

    /// Whether an `acks=all` append is committed. `required_offset` is its last offset plus one,
    /// and `led_since` is the epoch since which this broker had led when it appended.
    ///
    /// # Errors
    /// [`PartitionError::NotLeader`] when that leadership has ended: the records may have been
    /// truncated.
    pub fn commit_status(
        &self,
        led_since: LeaderEpoch,
        required_offset: i64,
    ) -> Result<CommitStatus, PartitionError> {
        // Read before the view: if the leadership still lasts in the view, this high watermark was
        // of the same leadership.
        let high_watermark = self.log.high_watermark();
        let view = self.view.load();
        match view.role {
            RoleView::Leader {
                led_since: since,
                maximal_isr,
                effective_min_isr,
                ..
            } if since == led_since => Ok(commit_status(
                high_watermark,
                required_offset,
                maximal_isr,
                effective_min_isr,
            )),
            _ => Err(view.not_leader()),
        }
    }
}
