//! Elections and eligible leader replicas: builds the record of one change of a partition's leader,
//! ISR or assignment.
//!
//! The caller states what it wants, such as "broker 2 is leaving".
//! [`PartitionChangeBuilder::build`] adds what follows from that, in the order of Kafka's
//! controller: it completes a reassignment, updates the eligible leader replicas (ELR, KIP-966),
//! and elects a leader if one is needed, by the [`ranking`]. That gives the partition's next state, and the record is
//! its [`difference`] from the current one.
//!
//! # Invariants
//!
//! - Every member of the ISR and of the ELR has every committed record. A replica enters the ELR
//!   when it leaves an ISR that is then below `min.insync.replicas`, for the leader commits nothing
//!   from then on. It leaves the ELR when it restarts after a crash, which may have cost it records
//!   that were not flushed. It is then listed in `crashed_elr` for as long as it would have stayed eligible.
//! - A clean election takes a member of the ISR, or of the ELR if the ISR is empty, or a log that a
//!   [witness](crate::witnesses) vouches for. Any other election is unclean, and marks the partition as recovering.
//! - Only an active broker with a usable log directory is elected (KIP-841, KIP-858), and never an
//!   observer.
//! - Without ELR the ISR never becomes empty: its last member stays listed.
//!
//! # Example
//!
//! The replicas are [1, 2, 3], with `min.insync.replicas=2`.
//!
//! | event | leader | leader epoch | ISR | ELR |
//! |---|---|---|---|---|
//! | at first | 1 | 5 | 1, 2, 3 | |
//! | broker 3 is fenced | 1 | 5 | 1, 2 | |
//! | broker 2 is fenced | 1 | 5 | 1 | 2 |
//! | broker 1 loses power and is fenced | none | 6 | | 1, 2 |
//! | broker 1 registers after its crash | none | 6 | | 2 |
//! | brokers 1 and 3 are unfenced | none | 6 | | 2 |
//! | broker 2, which was only cut off, is unfenced | 2 | 7 | 2 | |
//!
//! Broker 3 misses what was committed after it left, and broker 1 may have lost its page cache.
//! Only broker 2 is certain to have everything, so the partition waits for it, or until broker 1 proves to be a witness.

mod completion;
mod difference;
mod ranking;

use std::collections::BTreeSet;

use highwater_types::{BrokerId, LeaderEpoch};
use uuid::Uuid;

use super::election_context::ElectionContext;
use super::image::PartitionImage;
use super::placement::default_directory;
use super::records::PartitionChangeRecord;
use super::topic_rules::TopicRules;
use ranking::Elected;
pub(super) use ranking::{Election, LastResort, is_less_fit_than_leader, relieves_full_leader};

/// A change of a broker's state that the image does not show yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transition {
    /// The broker leaves the ISR and cannot lead.
    Departs(BrokerId),
    /// The broker is unfenced, and can lead again.
    Arrives(BrokerId),
    /// The broker may have lost records: it leaves the ISR and the eligible leader replicas, and cannot lead.
    UncleanShutdown(BrokerId),
    /// As [`Self::UncleanShutdown`], but its logs will tell whether they are [witnesses](crate::witnesses).
    Crash(BrokerId),
}

impl Transition {
    /// The broker that leaves the ISR.
    fn leaving(self) -> Option<BrokerId> {
        match self {
            Self::Departs(broker) | Self::UncleanShutdown(broker) | Self::Crash(broker) => {
                Some(broker)
            }
            Self::Arrives(_) => None,
        }
    }
}

/// Builds the record of one change of one partition.
#[derive(Debug)]
pub(super) struct PartitionChangeBuilder<'a> {
    context: ElectionContext<'a>,
    rules: &'a TopicRules,
    partition_id: i32,
    partition: &'a PartitionImage,
    /// Begins as `partition`, and ends as the state after the change. Its directories are filled in last.
    next: PartitionImage,
    election: Election,
    transition: Option<Transition>,
    target_directory: Option<(BrokerId, Uuid)>,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// A builder that so far asks for no change. Building it still completes a reassignment that is
    /// ready, and replaces a leader that cannot lead.
    pub(super) fn new(
        context: ElectionContext<'a>,
        rules: &'a TopicRules,
        partition_id: i32,
        partition: &'a PartitionImage,
    ) -> Self {
        Self {
            context,
            rules,
            partition_id,
            partition,
            next: partition.clone(),
            election: Election::Online,
            transition: None,
            target_directory: None,
        }
    }

    /// Sets the kind of election; the default is [`Election::Online`].
    pub(super) fn election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// Allows an unclean election if the topic's `unclean.leader.election.enable` does.
    pub(super) fn election_of_topic(self) -> Self {
        if self.rules.unclean_leader_election {
            self.election(Election::Unclean)
        } else {
            self.election(Election::Online)
        }
    }

    /// Makes the change part of a broker's `transition`.
    pub(super) fn transition(mut self, transition: Transition) -> Self {
        self.transition = Some(transition);
        self.next.isr.retain(|id| Some(*id) != transition.leaving());
        self
    }

    pub(super) fn target_isr(mut self, isr: Vec<BrokerId>) -> Self {
        self.next.isr = isr;
        self
    }

    pub(super) fn target_replicas(mut self, replicas: Vec<BrokerId>) -> Self {
        self.next.replicas = replicas;
        self
    }

    pub(super) fn target_removing(mut self, removing: Vec<BrokerId>) -> Self {
        self.next.removing_replicas = removing;
        self
    }

    pub(super) fn target_adding(mut self, adding: Vec<BrokerId>) -> Self {
        self.next.adding_replicas = adding;
        self
    }

    /// Sets whether the leader is still recovering from an unclean election.
    pub(super) fn target_recovering(mut self, recovering: bool) -> Self {
        self.next.recovering = recovering;
        self
    }

    /// Sets the log directory of the replica on `broker`.
    pub(super) fn target_directory(mut self, broker: BrokerId, directory: Uuid) -> Self {
        self.target_directory = Some((broker, directory));
        self
    }

    /// Completes a reassignment if it can, updates the eligible leader replicas, elects a leader if
    /// one is needed, and returns the record of all that; `None` when nothing changes.
    ///
    /// If no replica can lead without loss, a partition with several [contenders](Self::contenders) stays leaderless
    /// until their logs have been compared.
    pub(super) fn build(self) -> Option<PartitionChangeRecord> {
        self.build_with(LastResort::Uncontested)
    }

    /// Builds the record, with `last_resort` for the case that no replica can lead without loss.
    pub(super) fn build_with(mut self, last_resort: LastResort) -> Option<PartitionChangeRecord> {
        if let LastResort::BeginsAnew(broker) = last_resort {
            self.target_directory = Some((broker, default_directory(self.context.image, broker)));
        }
        self.complete_reassignment(last_resort);
        self.keep_eligible_leader_replicas();
        let elected = self.elected(last_resort);
        self.install(elected);
        self.keep_crashed_elr(elected);
        if !self.rules.is_elr_enabled {
            self.next.eligible_leader_replicas.clear();
            // The last member stays listed, as the one replica known to have all records.
            if self.next.isr.is_empty() {
                self.next.isr.clone_from(&self.partition.isr);
            }
        }
        self.keep_last_known_leader();
        if self.needs_leader_epoch(last_resort) {
            self.next.leader_epoch = LeaderEpoch(self.partition.leader_epoch.0 + 1);
        }
        let replicas = self.next.replicas.iter();
        self.next.directories = replicas.map(|id| self.target_directory_of(*id)).collect();
        self.difference()
    }

    /// Computes the new eligible leader replicas. While the new ISR is below `min.insync.replicas`,
    /// they are the previous ones plus the replicas that leave the ISR, without a broker that has
    /// crashed. Otherwise there are none.
    fn keep_eligible_leader_replicas(&mut self) {
        if !self.rules.is_elr_enabled {
            return;
        }
        if self.may_commit() {
            self.next.eligible_leader_replicas.clear();
            return;
        }
        let candidates: BTreeSet<BrokerId> = self
            .next
            .eligible_leader_replicas
            .iter()
            .chain(&self.partition.isr)
            .copied()
            .collect();
        let is_eligible = |id: &BrokerId| {
            !self.next.isr.contains(id)
                && !self.has_crashed(*id)
                && self.next.replicas.contains(id)
                && !self.rules.is_observer(*id)
        };
        self.next.eligible_leader_replicas = candidates.into_iter().filter(is_eligible).collect();
    }

    /// Whether the new ISR is large enough for its leader to commit.
    fn may_commit(&self) -> bool {
        let (replicas, adding) = (&self.next.replicas, &self.next.adding_replicas);
        self.next.isr.len() >= self.rules.min_isr_without(replicas, adding)
    }

    /// Computes the replicas that would be eligible after this change, had they not crashed.
    fn keep_crashed_elr(&mut self, elected: Elected) {
        let mut crashed = std::mem::take(&mut self.next.crashed_elr);
        if !self.rules.is_elr_enabled || self.may_commit() || matches!(elected, Elected::Unclean(_))
        {
            return;
        }
        let (before, next) = (self.partition, &self.next);
        match self.transition {
            Some(Transition::Crash(id))
                if before.isr.contains(&id) || before.eligible_leader_replicas.contains(&id) =>
            {
                crashed.push(id);
            }
            Some(Transition::UncleanShutdown(id)) => crashed.retain(|other| *other != id),
            _ => {}
        }
        crashed.retain(|id| {
            !next.isr.contains(id) && next.replicas.contains(id) && !self.rules.is_observer(*id)
        });
        self.next.crashed_elr = crashed;
    }

    /// Whether this change is part of the registration of `broker` after a crash.
    fn has_crashed(&self, broker: BrokerId) -> bool {
        matches!(
            self.transition,
            Some(Transition::UncleanShutdown(id) | Transition::Crash(id)) if id == broker
        )
    }

    /// Makes the outcome of the election the next leader. One that was not in the ISR becomes its only member.
    fn install(&mut self, elected: Elected) {
        let next = &mut self.next;
        match elected {
            Elected::Nobody => next.leader = None,
            Elected::Clean(leader) => {
                next.leader = Some(leader);
                if next.eligible_leader_replicas.contains(&leader) {
                    next.isr = vec![leader];
                    next.eligible_leader_replicas.retain(|id| *id != leader);
                }
                debug_assert!(
                    next.isr.contains(&leader),
                    "a cleanly elected leader is in the ISR"
                );
            }
            Elected::Vouched(leader) => {
                next.leader = Some(leader);
                next.isr = vec![leader];
                next.recovering = false;
                self.keep_eligible_leader_replicas();
            }
            // The new leader's log is the truth from now on, and no other replica is known to match it.
            Elected::Unclean(leader) => {
                next.leader = Some(leader);
                next.isr = vec![leader];
                next.eligible_leader_replicas.clear();
                next.recovering = true;
            }
        }
    }

    /// Maintains `last_known_elr`: it names the last leader when the ISR becomes empty, and is
    /// cleared when the partition has a leader again.
    fn keep_last_known_leader(&mut self) {
        let (partition, next) = (self.partition, &mut self.next);
        let current = &partition.last_known_elr;
        let stays = |id: &BrokerId| next.replicas.contains(id);
        let isr_becomes_empty = next.isr.is_empty() && !partition.isr.is_empty();
        // An ISR can outlast its leader. Then a member is named, or the partition would never get a
        // leader again.
        let last_complete = partition.leader.or(partition.isr.first().copied());
        let is_nobody_left = self.rules.is_elr_enabled
            && next.isr.is_empty()
            && next.eligible_leader_replicas.is_empty()
            && current.is_empty();
        if isr_becomes_empty && let Some(last) = last_complete.filter(stays) {
            next.last_known_elr = vec![last];
        } else if next.leader.is_some() || !current.iter().all(stays) {
            next.last_known_elr.clear();
        } else if is_nobody_left {
            // A cancelled reassignment may have removed the last leader. The last eligible replica
            // takes its place.
            let mut were_eligible = partition.eligible_leader_replicas.iter().copied();
            next.last_known_elr = Vec::from_iter(were_eligible.find(stays));
        }
    }

    /// Whether the change raises the leader epoch: for another leader, for one that begins anew, and when a replica is
    /// removed. That fences the replica's old fetches: if it is added again with an empty log, they must not make it
    /// look in sync.
    fn needs_leader_epoch(&self, last_resort: LastResort) -> bool {
        let mut replicas = self.partition.replicas.iter();
        self.next.leader != self.partition.leader
            || matches!(last_resort, LastResort::BeginsAnew(_))
            || replicas.any(|id| !self.next.replicas.contains(id))
    }

    /// The log directory of the replica on `broker` after this change. A new replica gets its
    /// broker's default.
    fn target_directory_of(&self, broker: BrokerId) -> Uuid {
        match self.target_directory {
            Some((changed, directory)) if changed == broker => directory,
            _ if self.partition.replicas.contains(&broker) => self.partition.directory_of(broker),
            _ => default_directory(self.context.image, broker),
        }
    }
}

/// Whether a reassignment has been cancelled and waits for its original replicas: it removes
/// exactly what it was adding.
pub(super) fn is_cancelled(adding: &[BrokerId], removing: &[BrokerId]) -> bool {
    !adding.is_empty()
        && adding.len() == removing.len()
        && adding.iter().all(|id| removing.contains(id))
}
