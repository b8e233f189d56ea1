//! What a leader does for its followers: it serves their fetches, and maintains the ISR.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::aside;
use highwater_storage::{BrokerId, LeaderEpoch, TopicId};

use super::role::{Partition, Role};
use super::view::PartitionView;
use crate::runtime::alter_partition::Proposer;
use crate::runtime::error::PartitionError;
use crate::runtime::read::{PartitionRead, PartitionReadRequest, ReadIsolation};
use crate::state::alter_partition::{AlterPartitionError, AlteredPartition};
use crate::state::fencing::check_leader_epoch;
use crate::state::isr::IsrProposal;
use crate::state::leader::{
    FetchRead, FollowerFetchRefusal, LeaderEffects, LeaderState, ProposalOutcome,
};
use crate::state::removals::LeaderRemovals;
use crate::state::replica_progress::FollowerFetch;
use crate::state::replica_progress::ReplicaProgress;
use crate::state::throttle_queue::ThrottledReplica;

/// A follower that has no room for records still appends the markers of transactions.
const MAX_MARKER_BYTES: usize = 128;

/// The follower's side of a call to [`Partition::read_for_follower`].
#[derive(Debug, Clone, Copy)]
pub struct FollowerRead {
    /// The follower's id, broker epoch and offsets.
    pub fetch: FollowerFetch,
    /// Whether this is the first read for the fetch. Only the first counts as an acknowledgement.
    pub is_first_look: bool,
    /// When the previous fetch on the follower's connection was answered.
    pub answered_ms: Option<i64>,
}

impl Partition {
    /// Serves a follower's fetch, up to the log end, and [tells the leader's state](LeaderState::on_fetch)
    /// of it. That may advance the high watermark or change the ISR.
    ///
    /// # Errors
    /// Those of [`read`](Self::read); also when the fetcher is not a replica, or has restarted
    /// since it sent the fetch. The fetch acknowledges nothing then.
    pub fn read_for_follower(
        self: &Arc<Self>,
        request: PartitionReadRequest,
        follower: FollowerRead,
    ) -> Result<PartitionRead, PartitionError> {
        let request = PartitionReadRequest {
            isolation: ReadIsolation::LogEnd,
            leader_only: true,
            ..request
        };
        let view = self.check_readable(request.current_leader_epoch, true)?;
        let replica = follower.fetch.replica;
        if !view.replicas.contains(&replica) {
            return Err(PartitionError::NotAReplica {
                replica,
                names_leader_epoch: request.current_leader_epoch.is_some(),
            });
        }
        let fetch = &follower.fetch;
        let log_end_offset = self.log.log_end_offset();
        let is_throttled = self.is_leader_throttled.load(Ordering::Relaxed);
        let request = if is_throttled && self.is_held_back_by_throttle(&view, fetch) {
            PartitionReadRequest {
                max_bytes: 0,
                at_least_one_batch: false,
                ..request
            }
        } else if !fetch.can_append && self.has_no_room_on(replica) {
            PartitionReadRequest {
                max_bytes: MAX_MARKER_BYTES,
                at_least_one_batch: false,
                ..request
            }
        } else {
            request
        };
        let (read, removals) = self.with_removals(|| self.read_log(request));
        let mut read = read?;
        let found = FetchRead {
            checked_in: view.leader_epoch,
            log_end_offset,
            is_diverging: read.diverging_epoch.is_some(),
            is_first_look: follower.is_first_look,
            is_short_of_room: !view.isr.contains(&replica) && self.is_short_of_room(replica),
            is_slow: self.is_too_slow(replica),
        };
        if found.acknowledges() || found.is_blocked(fetch) {
            self.on_fetch(fetch, found, request)?;
        } else {
            // The read took no lock, so its result is valid only if the leader epoch has lasted.
            self.check_same_leadership(found.checked_in, request.current_leader_epoch)?;
        }
        if follower.is_first_look {
            self.note_follower(replica, found.checked_in, follower.answered_ms);
        }
        read.removals = LeaderRemovals::with_restored(removals, self.log.restored_offset());
        // Sampled after the read, so that they cover each batch that was read.
        read.covers_acks_all = read.records_bytes() > 0 && self.log.covers_acks_all();
        let owed = self.log.flush_owed_offset();
        read.flush_offset = (read.records.is_some() && fetch.fetch_offset < owed).then_some(owed);
        // Sampled after the acknowledgement, which may have moved the high watermark. They may lie
        // beyond the records read: the follower limits them to its own log end.
        read.log_start_offset = self.log.log_start_offset();
        read.high_watermark = self.log.high_watermark();
        Ok(read)
    }

    /// Whether the leader's throttle holds back the records for `fetch` now. A member of the ISR is
    /// never held back.
    fn is_held_back_by_throttle(&self, view: &PartitionView, fetch: &FollowerFetch) -> bool {
        let (throttle, now_ms) = (self.context.leader_throttle(), self.context.now_ms());
        let replica = self.throttled_with(fetch.replica);
        let is_in_isr = view.isr.contains(&fetch.replica);
        if is_in_isr || fetch.fetch_offset >= self.log.log_end_offset() {
            throttle.leave(&replica);
            return !is_in_isr && throttle.is_exceeded(now_ms);
        }
        throttle.is_exceeded(now_ms) && throttle.holds_back(replica, fetch.fetch_offset, now_ms)
    }

    /// How a throttle's queue names the replication of this partition to or from `peer`.
    pub(super) fn throttled_with(&self, peer: BrokerId) -> ThrottledReplica {
        ThrottledReplica {
            peer,
            topic_id: self.topic_id(),
            partition: self.topic_partition().partition,
        }
    }

    /// Counts the records of `read`, which are sent to a follower, in the metrics and against the
    /// leader's throttle.
    pub fn on_sent_to_follower(&self, read: &PartitionRead) {
        let bytes = read.records_bytes() as u64;
        self.context.metrics().replication_bytes_out.add(bytes);
        if self.is_leader_throttled.load(Ordering::Relaxed) {
            let throttle = self.context.leader_throttle();
            throttle.record(bytes, self.context.now_ms());
        }
    }

    /// Checks that this broker still leads in `checked_in`, the leader epoch in which a read
    /// without the lock began.
    fn check_same_leadership(
        &self,
        checked_in: LeaderEpoch,
        requested_epoch: Option<LeaderEpoch>,
    ) -> Result<(), PartitionError> {
        let view = self.check_readable(requested_epoch, true)?;
        if view.leader_epoch == checked_in {
            Ok(())
        } else {
            Err(view.not_leader())
        }
    }

    /// Passes a follower's fetch to the leader's state machine under the role lock, and carries out
    /// the effects.
    fn on_fetch(
        self: &Arc<Self>,
        fetch: &FollowerFetch,
        read: FetchRead,
        request: PartitionReadRequest,
    ) -> Result<(), PartitionError> {
        let (deferred, low_watermark) = {
            let mut role = aside::lock(&self.role);
            let offsets = self.offsets();
            let leader = self.leader_of_mut(&mut role)?;
            let effects = self
                .context
                .at_this_moment(|moment| leader.on_fetch(fetch, read, offsets, moment));
            let effects = effects.map_err(|refusal| match refusal {
                FollowerFetchRefusal::AnotherLeaderEpoch { current, .. } => {
                    match check_leader_epoch(current, request.current_leader_epoch) {
                        Err(fenced) => PartitionError::Fenced(fenced),
                        Ok(()) => self.view.load().not_leader(),
                    }
                }
                FollowerFetchRefusal::NotAReplica(replica) => PartitionError::NotAReplica {
                    replica,
                    names_leader_epoch: request.current_leader_epoch.is_some(),
                },
                FollowerFetchRefusal::StaleBrokerEpoch(stale) => {
                    PartitionError::StaleBrokerEpoch(stale)
                }
            })?;
            self.limit_removals(leader);
            let low_watermark = (self.low_watermark_watch.waiting() > 0)
                .then(|| self.low_watermark_of(leader, offsets.log_start_offset));
            self.log_proposal(leader, &effects);
            let deferred = self.carry_out(&mut role, effects);
            if deferred.wake_all {
                self.publish(&mut role);
            }
            (deferred, low_watermark)
        };
        if let Some(low_watermark) = low_watermark {
            self.low_watermark_watch.advance(low_watermark);
        }
        // For the appends that wait until they are copied.
        if self.flush_watch.waiting() > 0 {
            self.flush_watch.wake_all();
        }
        self.finish(deferred);
        Ok(())
    }

    /// The periodic lag check: proposes to remove members from the ISR that have lagged for too
    /// long, and moves the high watermark past replicas that it no longer waits for.
    pub fn on_lag_check(self: &Arc<Self>) {
        if !self.leads_followers() {
            return;
        }
        self.maybe_append_behind_hole();
        self.lead(|leader, partition| {
            partition.count_idle_fetches(leader);
            partition.limit_removals(leader);
            let offsets = partition.offsets();
            partition
                .context
                .at_this_moment(|moment| leader.on_lag_check(offsets, moment))
        });
    }

    /// Stops the high watermark from waiting for a follower that was taken out of the ISR while it
    /// was caught up. Returns false if this replica does not lead, or still counts the follower as
    /// a member.
    pub fn forget_follower(self: &Arc<Self>, follower: BrokerId) -> bool {
        let mut is_forgotten = false;
        self.lead(|leader, _| {
            is_forgotten = leader.forget_follower(follower);
            LeaderEffects::default()
        });
        self.move_high_watermark();
        is_forgotten
    }

    /// Recomputes the high and the low watermark after brokers' registrations have changed: neither
    /// waits for a fenced broker outside the ISR.
    pub(crate) fn on_brokers_changed(self: &Arc<Self>) {
        if self.leads_followers() {
            self.move_high_watermark();
            self.low_watermark_watch.wake_all();
        }
    }

    /// Recomputes the high watermark if this replica leads, and wakes the waiting requests if it
    /// advances.
    pub(super) fn move_high_watermark(self: &Arc<Self>) {
        self.lead(|leader, partition| {
            let offsets = partition.offsets();
            let high_watermark = partition
                .context
                .at_this_moment(|moment| leader.on_append(offsets, moment));
            LeaderEffects {
                high_watermark,
                ..LeaderEffects::default()
            }
        });
    }

    /// Passes the controller's reply to `proposal` to the leader's state machine, and logs the
    /// outcome. Returns the proposal if it is to be sent again.
    pub fn on_alter_partition_reply(
        self: &Arc<Self>,
        proposal: &IsrProposal,
        reply: Result<AlteredPartition, AlterPartitionError>,
    ) -> Option<IsrProposal> {
        let error = reply.as_ref().err().copied();
        let mut again = None;
        self.lead(|leader, partition| {
            let offsets = partition.offsets();
            let (outcome, mut effects) = partition.context.at_this_moment(|moment| {
                leader.on_alter_partition_reply(proposal, reply, offsets, moment)
            });
            let metrics = partition.context.metrics();
            let topic_partition = &partition.topic_partition;
            let (partition_epoch, isr) = (leader.partition_epoch(), leader.isr().committed());
            match (outcome, error) {
                (ProposalOutcome::Committed, _) => {
                    tracing::debug!(%topic_partition, %partition_epoch, ?isr, "in-sync replicas changed");
                }
                (ProposalOutcome::Ignored, _) => {
                    tracing::debug!(%topic_partition, ?proposal, ?error, "ignoring a late response to an ISR change");
                }
                (outcome, Some(error)) if error.is_overtaken() => {
                    metrics.failed_isr_updates.add(1);
                    tracing::debug!(
                        %topic_partition, %error, ?outcome, ?proposal,
                        "an ISR change was superseded by another change of the partition"
                    );
                }
                (_, Some(error)) => {
                    metrics.failed_isr_updates.add(1);
                    tracing::warn!(%topic_partition, %error, leader_epoch = %proposal.leader_epoch, partition_epoch = %proposal.partition_epoch, ?isr, "the controller refuses a change of in-sync replicas");
                }
                (outcome, None) => {
                    tracing::debug!(
                        %topic_partition, ?proposal, ?outcome,
                        "the controller accepted the ISR change; waiting for the metadata update"
                    );
                }
            }
            again = effects.proposal.take();
            effects
        });
        again
    }

    /// The smallest log start offset of the live replicas.
    ///
    /// # Errors
    /// When this broker does not lead the partition.
    pub fn low_watermark(&self) -> Result<i64, PartitionError> {
        let role = aside::lock(&self.role);
        let leader = self.leader_of(&role)?;
        Ok(self.low_watermark_of(leader, self.log.log_start_offset()))
    }

    /// Runs `event` on the leader's state machine under the role lock, and carries out its effects.
    /// Does nothing when this broker does not lead.
    pub(super) fn lead(
        self: &Arc<Self>,
        event: impl FnOnce(&mut LeaderState, &Self) -> LeaderEffects,
    ) {
        let deferred = {
            let mut role = aside::lock(&self.role);
            let Some(leader) = role.replica.as_leader_mut() else {
                return;
            };
            let effects = event(leader, self);
            self.log_proposal(leader, &effects);
            let deferred = self.carry_out(&mut role, effects);
            if deferred.wake_all {
                self.publish(&mut role);
            }
            deferred
        };
        self.finish(deferred);
    }

    /// Whether this broker leads the partition, and the partition has other replicas.
    pub(in crate::runtime) fn leads_followers(&self) -> bool {
        self.view.load().leads_followers()
    }

    /// The leader's state in `role`, or [`PartitionError::NotLeader`].
    pub(super) fn leader_of<'a>(&self, role: &'a Role) -> Result<&'a LeaderState, PartitionError> {
        let leader = role.replica.as_leader();
        leader.ok_or_else(|| self.view.load().not_leader())
    }

    pub(super) fn leader_of_mut<'a>(
        &self,
        role: &'a mut Role,
    ) -> Result<&'a mut LeaderState, PartitionError> {
        let leader = role.replica.as_leader_mut();
        leader.ok_or_else(|| self.view.load().not_leader())
    }

    /// The smallest log start offset of this leader and its followers on unfenced brokers.
    fn low_watermark_of(&self, leader: &LeaderState, log_start_offset: i64) -> i64 {
        let image = self.context.image();
        let is_alive = |broker| image.broker(broker).is_some_and(|broker| !broker.fenced);
        leader.low_watermark(log_start_offset, is_alive)
    }

    /// Logs the ISR expansion or shrink that `effects` propose, if any.
    fn log_proposal(&self, leader: &LeaderState, effects: &LeaderEffects) {
        if effects.proposal.is_none() {
            return;
        }
        let topic_partition = &self.topic_partition;
        let isr = leader.isr();
        let log_end_offset = self.log.log_end_offset();
        let high_watermark = self.log.high_watermark();
        let (leader_epoch, partition_epoch) = (leader.leader_epoch(), leader.partition_epoch());
        match isr.candidate() {
            Some(candidate) => {
                tracing::debug!(%topic_partition, %candidate, isr = ?isr.committed(), %leader_epoch, %partition_epoch, high_watermark, "expanding the in-sync replicas");
            }
            None => {
                let followers = describe_followers(leader.followers());
                tracing::info!(%topic_partition, leaving = ?isr.leaving(), isr = ?isr.committed(), %leader_epoch, %partition_epoch, high_watermark, log_end_offset, followers, "shrinking the in-sync replicas");
            }
        }
    }
}

impl Proposer for Partition {
    fn key(&self) -> (TopicId, i32) {
        (self.topic_id(), self.topic_partition().partition)
    }

    fn on_reply(
        self: Arc<Self>,
        proposal: &IsrProposal,
        reply: Result<AlteredPartition, AlterPartitionError>,
    ) -> Option<IsrProposal> {
        self.on_alter_partition_reply(proposal, reply)
    }
}

/// How far each follower is, for a log line.
fn describe_followers(followers: &[(BrokerId, ReplicaProgress)]) -> String {
    let describe = |(id, progress): &(BrokerId, ReplicaProgress)| {
        let time = |ms: Option<i64>| ms.map_or("never".to_owned(), |ms| format!("at {ms} ms"));
        format!(
            "{id} ends at {}, fetched {}, caught up {}",
            progress.log_end_offset,
            time(progress.last_fetch_ms),
            time(progress.last_caught_up_ms)
        )
    };
    Vec::from_iter(followers.iter().map(describe)).join("; ")
}
