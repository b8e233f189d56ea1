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

mod fetches;
mod isr_changes;
mod types;

use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch};
pub use types::{FetchRead, FollowerFetchRefusal, LeaderConfig, LeaderEffects, ProposalOutcome};

use super::commit::{self, Acks, CommitStatus};
use super::conditional::Turns;
use super::high_watermark::{HighWatermarkInput, next_high_watermark};
use super::isr::IsrState;
use super::leadership::{Leadership, LogOffsets, Moment};
use super::removals::{Outsider, RemovalWait, WaitInput};
use super::replica_progress::ReplicaProgress;
use super::room::Backlog;

/// What the leader of one partition knows: its epochs, the ISR, and the progress of each follower.
/// All of it ends with the leadership.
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
    pub(crate) backlog: Backlog,
    pub(crate) turns: Turns,
    removal_wait: RemovalWait,
}

impl LeaderState {
    /// Creates the state for a broker that has just been elected and did not lead the partition
    /// before. The effects start the new leader epoch at the log end offset.
    pub(crate) fn on_become_leader(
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
            backlog: Backlog::default(),
            turns: Turns::default(),
            removal_wait: RemovalWait::default(),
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
    /// If a leader epoch was skipped, a new leadership begins: another broker may have led, and the
    /// followers may have truncated what they acknowledged to this one.
    pub fn on_leadership(
        &mut self,
        leadership: &Leadership,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> LeaderEffects {
        if leadership.partition_epoch < self.partition_epoch {
            return LeaderEffects::default();
        }
        let is_new_epoch = leadership.leader_epoch > self.leader_epoch;
        if is_new_epoch && !leadership.continues(self.local_broker, self.leader_epoch) {
            let config = self.config.clone();
            let (state, effects) =
                Self::on_become_leader(self.local_broker, leadership, config, log, moment);
            *self = state;
            return effects;
        }
        if leadership.partition_epoch == self.partition_epoch && !is_new_epoch {
            // An AlterPartition reply may have brought this partition epoch, but only with its ISR.
            let before = self.effective_min_isr();
            self.uncounted.clone_from(&leadership.uncounted);
            if self.effective_min_isr() == before {
                return LeaderEffects::default();
            }
        } else {
            self.partition_epoch = leadership.partition_epoch;
            for (broker, progress) in &mut self.followers {
                if self.isr.is_maximal_member(*broker) && !leadership.isr.contains(broker) {
                    progress.forget_times();
                }
            }
            // A pending proposal is dropped. It names an older partition epoch, so it is either part
            // of this ISR or can never be applied.
            self.isr = IsrState::committed_as(leadership.isr.clone());
            self.assign(leadership);
        }
        if is_new_epoch {
            self.leader_epoch = leadership.leader_epoch;
            self.epoch_start_offset = log.log_end_offset;
            self.begin_epoch(true, log, moment);
        }
        LeaderEffects {
            epoch_start: is_new_epoch.then_some((self.leader_epoch, self.epoch_start_offset)),
            high_watermark: self.next_high_watermark(log, moment),
            proposal: None,
            isr_changed: true,
        }
    }

    /// The next high watermark after an append, if it advances, as it does when the leader waits
    /// for no follower.
    #[must_use = "the next high watermark, if it moves"]
    pub fn on_append(&self, log: LogOffsets, moment: &Moment<'_>) -> Option<i64> {
        self.next_high_watermark(log, moment)
    }

    /// Brings the backlog up to date after `appended` more bytes, a move of the high watermark, or a change of the ISR.
    pub fn update_backlog(&mut self, appended: usize, log: LogOffsets) {
        let members = self.isr.committed().len();
        // Below the minimum, the high watermark stands still whatever the followers copy.
        let commits = members >= self.effective_min_isr();
        let followers = if commits {
            members.saturating_sub(1)
        } else {
            0
        };
        self.backlog.update(appended, log, followers);
    }

    /// The offset from which compaction is to remove no tombstone or marker, since a follower outside the ISR needs it.
    pub(crate) fn removal_limit(&mut self, input: WaitInput) -> i64 {
        let outsiders = (self.followers.iter())
            .filter(|(broker, _)| !self.isr.committed().contains(broker))
            .map(|(broker, progress)| Outsider {
                broker: *broker,
                end_offset: progress.log_end_offset,
            });
        self.removal_wait.limit(outsiders, input)
    }

    /// Forgets how far a follower outside the ISR has come, as a new leader epoch does, so that the high watermark no
    /// longer waits for it to rejoin. Returns false, and forgets nothing, while it is a member or proposed as one.
    pub(crate) fn forget_follower(&mut self, follower: BrokerId) -> bool {
        let is_out = !self.isr.is_maximal_member(follower);
        if is_out && let Some(progress) = self.follower_mut(follower) {
            *progress = ReplicaProgress {
                last_blocked_ms: progress.last_blocked_ms,
                ..ReplicaProgress::UNKNOWN
            };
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
        self.uncounted.clone_from(&leadership.uncounted);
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
    /// shutting down, and has not restarted since its last fetch. Nor is it kept out for its disk.
    fn is_isr_eligible(
        &self,
        broker: BrokerId,
        progress: &ReplicaProgress,
        moment: &Moment<'_>,
    ) -> bool {
        !self.is_observer(broker)
            && progress.is_isr_eligible(moment.brokers.standing(broker))
            && !progress.is_kept_out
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
            (progress.acknowledged_offset, is_waited_for)
        });
        next_high_watermark(input, followers)
    }
}

#[cfg(test)]
mod tests;
