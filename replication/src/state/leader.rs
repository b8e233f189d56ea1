//! The state machine of a partition's leader: it tracks the followers, advances the high watermark,
//! and proposes changes of the ISR.
//!
//! [`LeaderState`] does no I/O. Each `on_*` method takes an event, with the log's offsets and a
//! [`Moment`] (the time and the brokers' registrations), and returns the [`LeaderEffects`] that the
//! caller has to carry out.
//!
//! # Invariants
//!
//! - The high watermark waits for the whole [maximal ISR](super::isr).
//! - A follower is proposed for the ISR only when it has reached both the high watermark and the
//!   start of this leader epoch. A new leader's high watermark may be behind what its predecessor
//!   committed; the start of its epoch is not.
//! - A follower's progress counts only while this broker has led without a break. Under another
//!   leader the follower may have truncated.
//! - The leader never proposes its own removal, and has at most one proposal pending.
//!
//! # Example
//!
//! Broker 2 is elected in epoch 6, with the ISR {2, 3}. Its log ends at 110. Its high watermark is
//! 100, because the old leader crashed before it could pass on a later one.
//!
//! | event | effects |
//! |---|---|
//! | broker 2 becomes leader | epoch 6 starts at offset 110 |
//! | broker 1 fetches at 105 | none: 105 is past the high watermark, but 105 to 109 may be committed |
//! | broker 3 fetches at 110 | the high watermark moves to 110 |
//! | broker 1 fetches at 110 | the ISR {2, 3, 1} is proposed |
//! | the controller accepts | the ISR is {2, 3, 1} |
//! | offsets 110 to 119 are appended, and only broker 1 fetches them | none |
//! | lag check, with broker 3 behind for over `replica.lag.time.max.ms` | the ISR {2, 1} is proposed |
//! | the metadata shows that ISR | the high watermark moves to 120 |

mod isr_changes;
mod types;

use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch};
pub use types::{FollowerFetchRefusal, LeaderConfig, LeaderEffects, ProposalOutcome};

use super::commit::{self, Acks, CommitStatus};
use super::high_watermark::{HighWatermarkInput, next_high_watermark};
use super::isr::IsrState;
use super::leadership::{Leadership, LogOffsets, Moment};
use super::replica_progress::{FollowerFetch, ReplicaProgress};

/// What the leader of one partition knows: its epochs, the ISR, and the progress of each follower.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderState {
    local_broker: BrokerId,
    led_since: LeaderEpoch,
    leader_epoch: LeaderEpoch,
    partition_epoch: PartitionEpoch,
    epoch_start_offset: i64,
    isr: IsrState,
    /// All assigned replicas but this one, in the order of the assignment.
    followers: Vec<(BrokerId, ReplicaProgress)>,
    /// The replicas that do not raise the effective minimum ISR, because they are being added.
    uncounted: Vec<BrokerId>,
    /// The log start offset that each caught-up follower must report to join the ISR, and the broker epoch of its fetch.
    join_log_starts: Vec<((BrokerId, Option<BrokerEpoch>), i64)>,
    config: LeaderConfig,
    last_proposal: u64,
}

impl LeaderState {
    /// Creates the state for a broker that has just been elected and did not lead the partition
    /// before. The effects start the new leader epoch at the log end offset.
    pub fn on_become_leader(
        local_broker: BrokerId,
        leadership: &Leadership,
        config: LeaderConfig,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> (Self, LeaderEffects) {
        let mut state = Self {
            local_broker,
            led_since: leadership.leader_epoch,
            leader_epoch: leadership.leader_epoch,
            partition_epoch: leadership.partition_epoch,
            epoch_start_offset: log.log_end_offset,
            isr: IsrState::committed_as(leadership.isr.clone()),
            followers: Vec::new(),
            uncounted: Vec::new(),
            join_log_starts: Vec::new(),
            config,
            last_proposal: 0,
        };
        state.assign(leadership);
        state.begin_epoch(false, log, moment);
        let effects = LeaderEffects {
            epoch_start: Some((state.leader_epoch, state.epoch_start_offset)),
            high_watermark: state.next_high_watermark(log, moment),
            proposal: None,
            isr_changed: true,
        };
        (state, effects)
    }

    /// Applies new metadata of a partition that this broker still leads, in the same leader epoch
    /// or a later one. Metadata that is older or already known changes nothing, and a pending
    /// proposal stays pending, since its outcome is still unknown.
    ///
    /// If a leader epoch was skipped, the followers' progress is forgotten as on a new leader:
    /// another broker may have led, and the followers may have truncated what they acknowledged to
    /// this one.
    pub fn on_leadership(
        &mut self,
        leadership: &Leadership,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> LeaderEffects {
        let is_new_epoch = leadership.leader_epoch > self.leader_epoch;
        if leadership.partition_epoch < self.partition_epoch
            || (leadership.partition_epoch == self.partition_epoch && !is_new_epoch)
        {
            return LeaderEffects::default();
        }
        self.partition_epoch = leadership.partition_epoch;
        for (broker, progress) in &mut self.followers {
            if self.isr.is_maximal_member(*broker) && !leadership.isr.contains(broker) {
                progress.forget_times();
            }
        }
        // A pending proposal is dropped. It names an older partition epoch, so it is either part of
        // this ISR or can never be applied.
        self.isr = IsrState::committed_as(leadership.isr.clone());
        self.assign(leadership);
        let mut epoch_start = None;
        if is_new_epoch {
            let was_leader = leadership.continues(self.local_broker, self.leader_epoch);
            if !was_leader {
                self.led_since = leadership.leader_epoch;
            }
            self.leader_epoch = leadership.leader_epoch;
            self.epoch_start_offset = log.log_end_offset;
            self.begin_epoch(was_leader, log, moment);
            epoch_start = Some((self.leader_epoch, self.epoch_start_offset));
        }
        LeaderEffects {
            epoch_start,
            high_watermark: self.next_high_watermark(log, moment),
            proposal: None,
            isr_changed: true,
        }
    }

    /// Notes the replicas that do not raise the minimum, by the metadata of `partition_epoch`. They
    /// hold only together with the ISR of that epoch, so newer metadata resets them. Returns
    /// effects if the minimum has changed.
    pub(super) fn on_uncounted_replicas(
        &mut self,
        partition_epoch: PartitionEpoch,
        uncounted: &[BrokerId],
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> Option<LeaderEffects> {
        if partition_epoch != self.partition_epoch {
            return None;
        }
        let before = self.effective_min_isr();
        self.uncounted = uncounted.to_vec();
        (self.effective_min_isr() != before).then(|| LeaderEffects {
            high_watermark: self.next_high_watermark(log, moment),
            isr_changed: true,
            ..LeaderEffects::default()
        })
    }

    /// The next high watermark after an append, if it advances, as it does when the leader waits
    /// for no follower.
    #[must_use = "the next high watermark, if it moves"]
    pub fn on_append(&self, log: LogOffsets, moment: &Moment<'_>) -> Option<i64> {
        self.next_high_watermark(log, moment)
    }

    /// Records a follower's fetch as an acknowledgement of everything below its fetch offset. That
    /// may advance the high watermark, or propose the follower for the ISR.
    ///
    /// `checked_in` is the leader epoch in which the fetch passed the check for divergence.
    /// `read_log_end_offset` is the leader's log end offset, sampled before the read for this
    /// fetch.
    ///
    /// # Errors
    /// When the leader epoch has changed since that check, when the fetcher is not a replica, or
    /// when its broker epoch is stale. Nothing has changed then.
    pub fn on_follower_fetch(
        &mut self,
        fetch: &FollowerFetch,
        checked_in: LeaderEpoch,
        read_log_end_offset: i64,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> Result<LeaderEffects, FollowerFetchRefusal> {
        self.on_fetch(fetch, true, checked_in, read_log_end_offset, log, moment)
    }

    /// Like [`on_follower_fetch`](Self::on_follower_fetch), but proposes the follower for the ISR
    /// only if it `may_join`. One that [is blocked](Self::on_blocked_follower) would have to leave
    /// again at once.
    pub(crate) fn on_fetch(
        &mut self,
        fetch: &FollowerFetch,
        may_join: bool,
        checked_in: LeaderEpoch,
        read_log_end_offset: i64,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> Result<LeaderEffects, FollowerFetchRefusal> {
        if checked_in != self.leader_epoch {
            return Err(FollowerFetchRefusal::AnotherLeaderEpoch {
                checked: checked_in,
                current: self.leader_epoch,
            });
        }
        let registration = moment.brokers.standing(fetch.replica);
        let is_member = self.isr.is_maximal_member(fetch.replica);
        let known = self
            .follower_mut(fetch.replica)
            .ok_or(FollowerFetchRefusal::NotAReplica(fetch.replica))?;
        // Outside the ISR, neither an earlier run of the broker counts as caught up, nor one that is fenced or stopping.
        let forget_if_ineligible = |progress: &mut ReplicaProgress| {
            if !is_member && !progress.is_isr_eligible(registration) {
                progress.forget_times();
            }
        };
        let mut progress = *known;
        forget_if_ineligible(&mut progress);
        let moved = progress.on_fetch(fetch, read_log_end_offset, moment.now_ms, registration)?;
        forget_if_ineligible(&mut progress);
        *known = progress;
        let proposal = may_join
            .then(|| self.maybe_expand_isr(fetch.replica, log, moment))
            .flatten();
        let isr_changed = proposal.is_some();
        let high_watermark = if moved || isr_changed {
            self.next_high_watermark(log, moment)
        } else {
            None
        };
        Ok(LeaderEffects {
            high_watermark,
            proposal,
            isr_changed,
            ..LeaderEffects::default()
        })
    }

    /// Counts an ISR member as caught up at `fetched_ms`, when it sent an incremental fetch that
    /// left this partition out because it had all records. Without this, a follower of an idle
    /// partition would look as if it had stopped fetching.
    pub(crate) fn on_idle_fetch(&mut self, follower: BrokerId, fetched_ms: i64) {
        if self.isr.committed().contains(&follower)
            && let Some(progress) = self.follower_mut(follower)
        {
            progress.last_fetch_ms = progress.last_fetch_ms.max(Some(fetched_ms));
            progress.last_caught_up_ms = progress.last_caught_up_ms.max(Some(fetched_ms));
        }
    }

    /// Forgets how far a follower outside the ISR has come, as a new leader epoch does, so that the high watermark no
    /// longer waits for it to rejoin. Returns false, and forgets nothing, while it is a member or proposed as one.
    pub(crate) fn forget_follower(&mut self, follower: BrokerId) -> bool {
        let is_out = !self.isr.is_maximal_member(follower);
        for (_, progress) in self
            .followers
            .iter_mut()
            .filter(|(id, _)| is_out && *id == follower)
        {
            *progress = ReplicaProgress::UNKNOWN;
        }
        is_out
    }

    /// Stores the partition's new settings. The effects carry a new high watermark if a lower
    /// `min.insync.replicas` lets it advance.
    pub fn on_config(
        &mut self,
        config: LeaderConfig,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> LeaderEffects {
        self.config = config;
        LeaderEffects {
            high_watermark: self.next_high_watermark(log, moment),
            ..LeaderEffects::default()
        }
    }

    /// Whether the ISR is large enough to append a produce with these `acks`; if not, the produce
    /// fails with `NOT_ENOUGH_REPLICAS`. A replica that is only proposed does not count.
    #[must_use]
    pub fn admits_append(&self, acks: Acks) -> bool {
        commit::admit_append(acks, self.isr.committed().len(), self.effective_min_isr())
    }

    /// Whether an appended `acks=all` produce is committed. `required_offset` is its last offset
    /// plus one.
    #[must_use]
    pub fn commit_status(&self, high_watermark: i64, required_offset: i64) -> CommitStatus {
        commit::commit_status(
            high_watermark,
            required_offset,
            self.isr.maximal_len(),
            self.effective_min_isr(),
        )
    }

    /// The ISR size that `acks=all` writes need: `min.insync.replicas`, capped by the number of
    /// replicas. Observers do not count, since they never join the ISR, and neither do replicas
    /// that a reassignment is still adding.
    #[must_use]
    pub fn effective_min_isr(&self) -> usize {
        let uncounted = self.uncounted.iter().filter(|id| !self.is_observer(**id));
        let counted = self.potential_isr().saturating_sub(uncounted.count());
        commit::effective_min_isr(self.config.min_insync_replicas, counted)
    }

    /// The replicas that do not raise the effective minimum ISR, because they are being added.
    #[doc(hidden)]
    #[must_use]
    pub fn uncounted_replicas(&self) -> &[BrokerId] {
        &self.uncounted
    }

    /// The largest size that the ISR can have: the number of replicas, this leader included,
    /// without the observers, which copy the log but never join the ISR.
    #[must_use]
    pub fn potential_isr(&self) -> usize {
        let observers = self.followers.iter();
        let observers = observers.filter(|(broker, _)| self.is_observer(*broker));
        1 + self.followers.len() - observers.count()
    }

    /// The smallest log start offset of the leader and its live followers, which DeleteRecords
    /// waits for. It is -1 while a live follower has not fetched yet.
    #[must_use]
    pub fn low_watermark(&self, log_start_offset: i64, is_alive: impl Fn(BrokerId) -> bool) -> i64 {
        let alive = self
            .followers
            .iter()
            .filter(|(broker, _)| is_alive(*broker));
        alive.fold(log_start_offset, |low, (_, progress)| {
            low.min(progress.log_start_offset)
        })
    }

    /// The epoch in which this broker leads.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The leader epoch since which this broker has led without a break. While it stays the same,
    /// the log has not been truncated, so an append is still at its offsets.
    #[must_use]
    pub fn led_since(&self) -> LeaderEpoch {
        self.led_since
    }

    /// The version of the partition's metadata.
    #[must_use]
    pub fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    /// The log end offset when this leader epoch began. Below it lies everything that an earlier
    /// leader may have committed.
    #[must_use]
    pub fn epoch_start_offset(&self) -> i64 {
        self.epoch_start_offset
    }

    /// The ISR that the controller has committed, and the change that this leader has proposed, if
    /// any.
    #[must_use]
    pub fn isr(&self) -> &IsrState {
        &self.isr
    }

    /// All assigned replicas but this leader, each with its offsets and fetch times as the leader
    /// last saw them.
    #[must_use]
    pub fn followers(&self) -> &[(BrokerId, ReplicaProgress)] {
        &self.followers
    }

    /// The offsets and fetch times of the follower on `broker`; `None` when that broker has no
    /// follower of this partition.
    #[must_use]
    pub fn follower(&self, broker: BrokerId) -> Option<&ReplicaProgress> {
        let mut followers = self.followers.iter();
        let found = followers.find(|(follower, _)| *follower == broker)?;
        Some(&found.1)
    }

    /// Whether a replica is an observer: it follows and serves reads, but never joins the ISR.
    #[must_use]
    pub fn is_observer(&self, broker: BrokerId) -> bool {
        self.config.observers.contains(&broker)
    }

    fn follower_mut(&mut self, broker: BrokerId) -> Option<&mut ReplicaProgress> {
        let mut followers = self.followers.iter_mut();
        let found = followers.find(|(follower, _)| *follower == broker)?;
        Some(&mut found.1)
    }

    /// Updates the list of followers to the assigned replicas. Followers that stay keep their
    /// progress.
    fn assign(&mut self, leadership: &Leadership) {
        self.uncounted.clear();
        self.join_log_starts.clear();
        let followers = leadership.replicas.iter().copied();
        self.followers = followers
            .filter(|broker| *broker != self.local_broker)
            .map(|broker| {
                let known = self.follower(broker).copied();
                (broker, known.unwrap_or(ReplicaProgress::UNKNOWN))
            })
            .collect();
    }

    /// Resets every follower's progress for a new leader epoch. `was_leader` says that this broker
    /// led the previous epoch too.
    fn begin_epoch(&mut self, was_leader: bool, log: LogOffsets, moment: &Moment<'_>) {
        for (broker, progress) in &mut self.followers {
            let in_isr = self.isr.committed().contains(broker);
            progress.on_new_leader_epoch(was_leader, in_isr, log.log_end_offset, moment.now_ms);
        }
    }

    /// Whether a follower meets the conditions for the ISR other than being caught up: it is not an
    /// observer (a replica that is assigned never to join), and its broker is neither fenced nor
    /// shutting down, and has not restarted since its last fetch.
    fn is_isr_eligible(
        &self,
        broker: BrokerId,
        progress: &ReplicaProgress,
        moment: &Moment<'_>,
    ) -> bool {
        !self.is_observer(broker) && progress.is_isr_eligible(moment.brokers.standing(broker))
    }

    /// The next high watermark, if it advances. It waits for the maximal ISR, and also for
    /// caught-up followers that may join the ISR: under steady writes those would otherwise never
    /// reach it.
    fn next_high_watermark(&self, log: LogOffsets, moment: &Moment<'_>) -> Option<i64> {
        let input = HighWatermarkInput {
            high_watermark: log.high_watermark,
            log_end_offset: log.log_end_offset,
            committed_isr: self.isr.committed().len(),
            effective_min_isr: self.effective_min_isr(),
        };
        let followers = self.followers.iter().map(|(broker, progress)| {
            let is_waited_for = || {
                self.isr.is_maximal_member(*broker)
                    || (progress.is_caught_up(log.log_end_offset, moment)
                        && self.is_isr_eligible(*broker, progress, moment))
            };
            (progress.log_end_offset, is_waited_for)
        });
        next_high_watermark(input, followers)
    }
}

#[cfg(test)]
mod tests;
