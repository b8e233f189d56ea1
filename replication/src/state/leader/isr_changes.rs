//! How a leader proposes to shrink or expand the ISR, and applies the controller's reply.

use highwater_storage::{BrokerEpoch, BrokerId};

use super::{LeaderEffects, LeaderState, ProposalOutcome};
use crate::state::alter_partition::{AlterPartitionError, AlteredPartition, ErrorAction};
use crate::state::isr::{IsrMember, IsrProposal, IsrProposalId, IsrState};
use crate::state::leadership::{LogOffsets, Moment};
use crate::state::replica_progress::{ReplicaProgress, UNSPECIFIED_BROKER_EPOCH};

impl LeaderState {
    /// The periodic lag check, due every half of `replica.lag.time.max.ms`. Proposes to remove from
    /// the ISR the members that lack records and have not caught up for too long, and those that
    /// have become observers.
    pub fn on_lag_check(&mut self, log: LogOffsets, moment: &Moment<'_>) -> LeaderEffects {
        let is_due = |state: &Self, broker: BrokerId| {
            let progress = state.follower(broker).unwrap_or(&ReplicaProgress::UNKNOWN);
            state.is_observer(broker) || !progress.is_caught_up(log.log_end_offset, moment)
        };
        self.shrink_isr(is_due, log, moment)
    }

    /// Proposes to remove from the ISR the followers for which `is_due` holds, unless a proposal is
    /// pending.
    pub(super) fn shrink_isr(
        &mut self,
        is_due: impl Fn(&Self, BrokerId) -> bool,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> LeaderEffects {
        // The high watermark also waits for caught-up followers outside the ISR, and one of those
        // may have fallen behind by now.
        let high_watermark = self.next_high_watermark(log, moment);
        let mut effects = LeaderEffects {
            high_watermark,
            ..LeaderEffects::default()
        };
        if self.isr.pending().is_some() {
            return effects;
        }
        let members = self.isr.committed().iter().copied();
        let (leaving, staying): (Vec<_>, Vec<_>) =
            members.partition(|broker| *broker != self.local_broker && is_due(self, *broker));
        if leaving.is_empty() {
            return effects;
        }
        let proposal = self.propose(staying, moment);
        self.isr.shrink(leaving, proposal.clone());
        effects.proposal = Some(proposal);
        effects.isr_changed = true;
        effects
    }

    /// Proposes to add `candidate` to the ISR if no change is pending, it has everything that may
    /// be committed and nothing that is deleted, and its broker is eligible.
    ///
    /// Reaching the high watermark is not enough, because a new leader's may be behind what its
    /// predecessor committed. The candidate must also have reached the start of this leader epoch.
    pub(super) fn maybe_expand_isr(
        &mut self,
        candidate: BrokerId,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> Option<IsrProposal> {
        if self.isr.pending().is_some() || self.isr.committed().contains(&candidate) {
            return None;
        }
        let progress = self.follower(candidate)?;
        let has_all = progress.acknowledged_offset >= log.high_watermark
            && progress.acknowledged_offset >= self.epoch_start_offset;
        if !has_all || !self.is_isr_eligible(candidate, progress, moment) {
            return None;
        }
        if !self.has_log_start_to_join(candidate, *progress, log) {
            return None;
        }
        let mut isr = self.isr.committed().to_vec();
        isr.push(candidate);
        let proposal = self.propose(isr, moment);
        self.isr.expand(candidate, proposal.clone());
        Some(proposal)
    }

    /// Whether a follower has stored the log start that the leader had when the follower caught up. It might never reach
    /// the current one, which can move in every round trip. A later DeleteRecords covers this follower by itself.
    fn has_log_start_to_join(
        &mut self,
        follower: BrokerId,
        progress: ReplicaProgress,
        log: LogOffsets,
    ) -> bool {
        let run = (follower, progress.broker_epoch);
        let known = self.join_log_starts.iter().find(|(of, _)| *of == run);
        let required = known.map_or(log.log_start_offset, |(_, offset)| *offset);
        self.join_log_starts.retain(|((id, _), _)| *id != follower);
        // A follower that names no log start sends -1.
        let is_behind = (0..required).contains(&progress.log_start_offset);
        if is_behind {
            self.join_log_starts.push((run, required));
        }
        !is_behind
    }

    /// Builds the next proposal, for the members `isr`. Each follower is named with the broker
    /// epoch of its last fetch, so that the controller can refuse one that has restarted since
    /// (KIP-903).
    fn propose(&mut self, isr: Vec<BrokerId>, moment: &Moment<'_>) -> IsrProposal {
        assert!(
            self.isr.pending().is_none(),
            "two changes of the ISR are under way"
        );
        self.last_proposal += 1;
        let broker_epoch = |broker: BrokerId| -> Option<BrokerEpoch> {
            if broker == self.local_broker {
                Some(moment.brokers.standing(broker)?.broker_epoch)
            } else {
                self.follower(broker)?.broker_epoch
            }
        };
        let members = isr.into_iter().map(|broker| IsrMember {
            broker,
            broker_epoch: broker_epoch(broker).unwrap_or(UNSPECIFIED_BROKER_EPOCH),
        });
        IsrProposal {
            id: IsrProposalId(self.last_proposal),
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            isr: members.collect(),
        }
    }

    /// Applies the controller's reply to `proposal`: adopts the new ISR, rolls back, retries, or
    /// keeps the proposal pending until new metadata arrives.
    ///
    /// An accepted *shrink* takes effect only with the metadata, which the reply may overtake. The
    /// controller may already know a higher `min.insync.replicas`, and so keep the removed members
    /// as eligible leader replicas (KIP-966). This leader, still with the lower value, would commit
    /// records that those replicas lack.
    pub fn on_alter_partition_reply(
        &mut self,
        proposal: &IsrProposal,
        reply: Result<AlteredPartition, AlterPartitionError>,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> (ProposalOutcome, LeaderEffects) {
        let Some(pending) = self.isr.pending().filter(|pending| *pending == proposal) else {
            return (ProposalOutcome::Ignored, LeaderEffects::default());
        };
        debug_assert_eq!(
            (pending.leader_epoch, pending.partition_epoch),
            (self.leader_epoch, self.partition_epoch),
            "a proposal is pending only in the epochs in which it was made"
        );
        let outcome = match reply {
            Ok(altered) => {
                if altered.leader_epoch != self.leader_epoch
                    || altered.partition_epoch < self.partition_epoch
                {
                    return (ProposalOutcome::Ignored, LeaderEffects::default());
                }
                if !self.isr.leaving().is_empty() && altered.partition_epoch > self.partition_epoch
                {
                    return (ProposalOutcome::AwaitingMetadata, LeaderEffects::default());
                }
                self.isr = IsrState::committed_as(altered.isr);
                self.partition_epoch = altered.partition_epoch;
                ProposalOutcome::Committed
            }
            Err(error) => match error.action() {
                ErrorAction::RollBack => {
                    self.isr.roll_back();
                    ProposalOutcome::RolledBack
                }
                ErrorAction::AwaitMetadata => {
                    return (ProposalOutcome::AwaitingMetadata, LeaderEffects::default());
                }
                ErrorAction::Retry => {
                    let effects = LeaderEffects {
                        proposal: Some(pending.clone()),
                        ..LeaderEffects::default()
                    };
                    return (ProposalOutcome::Retry, effects);
                }
            },
        };
        let effects = LeaderEffects {
            high_watermark: self.next_high_watermark(log, moment),
            isr_changed: true,
            ..LeaderEffects::default()
        };
        (outcome, effects)
    }
}
