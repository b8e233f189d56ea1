//! What a leader does for producers: it appends their batches, and tells when those are committed.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use highwater_host::{aside, clock, task};
use highwater_storage::record_batch::{Effort, RecordBatchBuilder, ValidatedBatch};
use highwater_storage::{AppendError, AppendInfo, AppendOrigin, LeaderEpoch, TxnCheck};

use super::role::Partition;
use super::view::RoleView;
use crate::runtime::commit_wait::CommitWait;
use crate::runtime::error::PartitionError;
use crate::state::commit::{Acks, CommitStatus, commit_status};
use crate::state::conditional::Condition;
use crate::state::fencing::check_leader_epoch;
use crate::state::leadership::Moment;

/// Sending up to so many bytes to a follower takes less time than waking another thread for it.
const SMALL_APPEND_BYTES: usize = 32 << 10;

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
    /// This is the only replica, and its high watermark waits for a flush, possibly that of an
    /// earlier batch.
    is_held_back_alone: bool,
}

impl Partition {
    /// Appends `records` as the leader, and advances the high watermark if no follower has to be
    /// waited for.
    ///
    /// A flush that `flush.messages` asks for is part of the commit with `acks=all`, and is made in
    /// this call otherwise.
    ///
    /// # Errors
    /// Not the leader; too few in-sync replicas for `acks=all`; whatever the log refuses. Nothing
    /// is written then. If the flush fails, the records are in the log, as in Kafka, and whether
    /// they survive a crash is unknown.
    pub fn append_as_leader(
        self: &Arc<Self>,
        records: &Bytes,
        acks: Acks,
        origin: AppendOrigin,
        now_ms: i64,
    ) -> Result<Appended, PartitionError> {
        self.append_transactional(None, records, acks, origin, TxnCheck::None, now_ms)
    }

    /// Like [`append_as_leader`](Self::append_as_leader), but only in `leader_epoch`: for a
    /// coordinator, whose state was loaded in that epoch.
    ///
    /// # Errors
    /// Those of [`append_as_leader`](Self::append_as_leader), and [`PartitionError::Fenced`] in
    /// another leader epoch.
    pub fn append_as_leader_in(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        records: &Bytes,
        acks: Acks,
        origin: AppendOrigin,
        now_ms: i64,
    ) -> Result<Appended, PartitionError> {
        self.append_transactional(
            Some(leader_epoch),
            records,
            acks,
            origin,
            TxnCheck::None,
            now_ms,
        )
    }

    /// Like [`append_as_leader`](Self::append_as_leader), for a batch whose transaction has to pass
    /// `check`.
    ///
    /// # Errors
    /// Those of [`append_as_leader`](Self::append_as_leader), and [`PartitionError::Fenced`] when
    /// `leader_epoch` is given and is not the current one.
    pub fn append_transactional(
        self: &Arc<Self>,
        leader_epoch: Option<LeaderEpoch>,
        records: &Bytes,
        acks: Acks,
        origin: AppendOrigin,
        check: TxnCheck,
        now_ms: i64,
    ) -> Result<Appended, PartitionError> {
        self.check_leader(leader_epoch)?;
        // A coordinator has its own time limit, and would take the refusal for the end of its epoch.
        if origin == AppendOrigin::Client {
            self.check_not_cut_off()?;
        }
        // Before the role lock is taken, since it may wait for the disk.
        self.log.look_up_producer_of(records, now_ms)?;
        let append = |epoch| {
            if origin == AppendOrigin::Client {
                self.check_room_on_followers()?;
            }
            let batch = (self.log).validate(records, origin, now_ms, Effort::Unlimited)?;
            let infos =
                (self.log).append_validated(batch.as_slice(), epoch, origin, check, now_ms)?;
            Ok([infos[0].clone()])
        };
        let ([info], progress) = self.append_with(leader_epoch, acks, records.len(), append)?;
        self.count_appended(std::slice::from_ref(&info));
        let status = || self.commit_status(progress.led_since, info.last_offset + 1);
        if acks != Acks::All || info.is_flush_due && matches!(status(), Ok(CommitStatus::Committed))
        {
            if info.is_flush_due {
                self.flush_now()?;
            }
            return Ok(Appended { info, commit: None });
        }
        Ok(self.appended(info, acks, progress))
    }

    /// Appends a client's batches that were validated beforehand, so that the role lock is not held
    /// while they are decompressed.
    ///
    /// It appends the first batch and as many more as the log writes together with it, and calls
    /// `on_appended` for each. Even with `acks=1` that result may have a flush to wait for.
    ///
    /// # Errors
    /// Those of [`append_as_leader`](Self::append_as_leader), for the first batch. A validation
    /// error in `batches` is returned only if the partition would take a valid batch, so that
    /// errors such as "not the leader" come first.
    #[doc(hidden)]
    pub fn append_validated(
        self: &Arc<Self>,
        batches: Result<&[ValidatedBatch], AppendError>,
        acks: Acks,
        check: TxnCheck,
        now_ms: i64,
        on_appended: &mut dyn FnMut(Appended),
    ) -> Result<(), PartitionError> {
        self.check_not_cut_off()?;
        let all = batches.as_deref().unwrap_or_default();
        let bytes = all.iter().map(ValidatedBatch::size_in_bytes).sum();
        let (infos, progress) = self.append_with(None, acks, bytes, |epoch| {
            let batches = batches?;
            self.check_room_on_followers()?;
            self.log
                .append_validated(batches, epoch, AppendOrigin::Client, check, now_ms)
        })?;
        self.count_appended(&infos);
        for info in infos {
            on_appended(self.appended(info, acks, progress));
        }
        Ok(())
    }

    /// Appends one validated batch with `acks=all` if `condition` holds, and otherwise returns `None`.
    ///
    /// # Errors
    /// Those of [`append_as_leader_in`](Self::append_as_leader_in).
    #[doc(hidden)]
    pub fn append_if(
        self: &Arc<Self>,
        condition: &Condition,
        batch: &ValidatedBatch,
        check: TxnCheck,
        now_ms: i64,
    ) -> Result<Option<Appended>, PartitionError> {
        self.check_not_cut_off()?;
        let append = |epoch| {
            self.check_room_on_followers()?;
            let (log, batches) = (&self.log, std::slice::from_ref(batch));
            let is_admitted =
                self.turns
                    .lock()
                    .admit(condition, log.log_end_offset(), self.context.now_ms());
            if !is_admitted {
                return Ok(Default::default());
            }
            log.append_validated(batches, epoch, AppendOrigin::Client, check, now_ms)
        };
        let (epoch, bytes) = (Some(condition.leader_epoch), batch.size_in_bytes());
        let (infos, progress) = self.append_with(epoch, Acks::All, bytes, append)?;
        self.count_appended(&infos);
        Ok(infos
            .into_iter()
            .next()
            .map(|info| self.appended(info, Acks::All, progress)))
    }

    /// Whether the role lock is held for more than a moment, as during a slow segment roll. An
    /// append would then block its network thread, so the caller awaits
    /// [`until_free`](Self::until_free) first.
    #[doc(hidden)]
    pub fn is_held_up(&self) -> bool {
        aside::is_held_up(&self.role)
    }

    /// Waits, without blocking the calling thread, until the role lock has been released. All
    /// waiters of a partition share one blocking thread.
    #[doc(hidden)]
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
        let append = |epoch| {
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
    /// and the size of the ISR, calls `append` with the current leader epoch, and advances the high
    /// watermark. Then it wakes parked fetches, which will send about `bytes`. Returns the result
    /// of `append`, and what tells whether the producer still has to wait.
    fn append_with<T>(
        self: &Arc<Self>,
        leader_epoch: Option<LeaderEpoch>,
        acks: Acks,
        bytes: usize,
        append: impl FnOnce(LeaderEpoch) -> Result<T, AppendError>,
    ) -> Result<(T, Progress), PartitionError> {
        // Checked before taking the lock too, because a follower may hold it for long while it
        // truncates.
        self.check_leader(leader_epoch)?;
        let _call = self.log.begin_call();
        let role = aside::lock(&self.role);
        let leader = self.leader_of(&role)?;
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
        let appended = append(leader.leader_epoch())?;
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
        }
        let progress = Progress {
            led_since: leader.led_since(),
            high_watermark: self.log.high_watermark(),
            is_held_back_alone: is_flush_owed && leader.followers().is_empty(),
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

    fn count_appended(&self, infos: &[AppendInfo]) {
        self.traffic.on_appended(infos);
        if self.leads_followers() {
            self.update_backlog(infos.iter().map(|info| info.size_bytes).sum());
        }
    }

    /// Builds the result of an append, with what its producer still has to wait for: the commit,
    /// the leader's flush, or nothing.
    fn appended(self: &Arc<Self>, info: AppendInfo, acks: Acks, progress: Progress) -> Appended {
        let (led_since, required_offset) = (progress.led_since, info.last_offset + 1);
        let is_flush_awaited = info.is_flush_due || progress.is_held_back_alone;
        let commit = if acks == Acks::All && progress.high_watermark < required_offset {
            Some(CommitWait::new(
                Arc::clone(self),
                led_since,
                required_offset,
            ))
        } else if is_flush_awaited && acks != Acks::None {
            Some(CommitWait::for_flush(
                Arc::clone(self),
                led_since,
                required_offset,
            ))
        } else {
            None
        };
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
