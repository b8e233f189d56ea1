//! Elections and eligible leader replicas: builds the record of one change of a partition's leader,
//! ISR or assignment.
//!
//! The caller states what it wants, such as "broker 2 is leaving".
//! [`PartitionChangeBuilder::build`] adds what follows from that, in the order of Kafka's
//! controller: it completes a reassignment, updates the eligible leader replicas (ELR, KIP-966),
//! and elects a leader if one is needed.
//!
//! # Invariants
//!
//! - Every member of the ISR and of the ELR has every committed record. A replica enters the ELR
//!   when it leaves an ISR that is then below `min.insync.replicas`, for the leader commits nothing
//!   from then on. It leaves the ELR when it restarts after a crash, which may have cost it records
//!   that were not flushed.
//! - A clean election takes a member of the ISR, or of the ELR if the ISR is empty. Any other
//!   election is unclean, and marks the partition as recovering.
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
//! Only broker 2 is certain to have everything, so the partition waits for it.

mod completion;

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_types::BrokerId;
use uuid::Uuid;

use super::directories::LOST_DIRECTORY;
use super::image::{BrokerRegistration, ClusterImage, PartitionImage};
use super::merge::raw_ids;
use super::placement::default_directory;
use super::records::{NO_LEADER, NO_LEADER_CHANGE, PartitionChangeRecord};
use super::topic_rules::TopicRules;

/// The kind of election, which says in what order replicas are considered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Election {
    /// The preferred leader if it can lead, otherwise as [`Election::Online`].
    Preferred,
    /// The current leader if it can lead, otherwise the first replica that can lead without losing
    /// committed records.
    Online,
    /// As [`Election::Online`], and failing that a live replica, although records may be lost.
    Unclean,
}

/// Builds the record of one change of one partition. The `target_*` fields begin as the partition's
/// current state, and end as the state after the change.
#[derive(Debug)]
pub(super) struct PartitionChangeBuilder<'a> {
    image: &'a ClusterImage,
    rules: &'a TopicRules,
    partition_id: i32,
    partition: &'a PartitionImage,
    election: Election,
    departing: Option<BrokerId>,
    arriving: Option<BrokerId>,
    unclean_shutdown: Option<BrokerId>,
    begins_anew: Option<BrokerId>,
    unclean_leader: Option<BrokerId>,
    successor: Option<BrokerId>,
    target_isr: Vec<BrokerId>,
    target_replicas: Vec<BrokerId>,
    target_removing: Vec<BrokerId>,
    target_adding: Vec<BrokerId>,
    target_elr: Vec<BrokerId>,
    target_recovering: bool,
    target_directory: Option<(BrokerId, Uuid)>,
}

/// The outcome of an election: the leader, if there is one, and whether it may lack committed
/// records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Elected {
    leader: Option<BrokerId>,
    unclean: bool,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// A builder that so far asks for no change. Building it still completes a reassignment that is
    /// ready, and replaces a leader that cannot lead.
    pub(super) fn new(
        image: &'a ClusterImage,
        rules: &'a TopicRules,
        partition_id: i32,
        partition: &'a PartitionImage,
    ) -> Self {
        Self {
            image,
            rules,
            partition_id,
            partition,
            election: Election::Online,
            departing: None,
            arriving: None,
            unclean_shutdown: None,
            begins_anew: None,
            unclean_leader: None,
            successor: None,
            target_isr: partition.isr.clone(),
            target_replicas: partition.replicas.clone(),
            target_removing: partition.removing_replicas.clone(),
            target_adding: partition.adding_replicas.clone(),
            target_elr: partition.eligible_leader_replicas.clone(),
            target_recovering: partition.recovering,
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

    /// Names the replica to elect if none can lead without loss. Without it, a partition with
    /// several [contenders](Self::contenders) stays leaderless until their logs have been compared.
    pub(super) fn unclean_leader(mut self, leader: Option<BrokerId>) -> Self {
        self.unclean_leader = leader;
        self
    }

    /// Has `broker` replace the current leader, if it can lead without losing committed records.
    pub(super) fn successor(mut self, broker: BrokerId) -> Self {
        self.successor = Some(broker);
        self
    }

    /// Takes a broker out of the ISR; it cannot be elected, although the image still shows it as active.
    pub(super) fn departing(mut self, broker: BrokerId) -> Self {
        self.departing = Some(broker);
        self.target_isr.retain(|id| *id != broker);
        self
    }

    /// Lets a broker be elected, although the image still shows it as fenced.
    pub(super) fn arriving(mut self, broker: BrokerId) -> Self {
        self.arriving = Some(broker);
        self
    }

    /// Takes a broker that may have lost records out of the ISR and of the eligible leader replicas; it cannot be
    /// elected.
    pub(super) fn unclean_shutdown(mut self, broker: BrokerId) -> Self {
        self.unclean_shutdown = Some(broker);
        self.target_isr.retain(|id| *id != broker);
        self
    }

    pub(super) fn target_isr(mut self, isr: Vec<BrokerId>) -> Self {
        self.target_isr = isr;
        self
    }

    pub(super) fn target_replicas(mut self, replicas: Vec<BrokerId>) -> Self {
        self.target_replicas = replicas;
        self
    }

    pub(super) fn target_removing(mut self, removing: Vec<BrokerId>) -> Self {
        self.target_removing = removing;
        self
    }

    pub(super) fn target_adding(mut self, adding: Vec<BrokerId>) -> Self {
        self.target_adding = adding;
        self
    }

    /// Sets whether the leader is still recovering from an unclean election.
    pub(super) fn target_recovering(mut self, recovering: bool) -> Self {
        self.target_recovering = recovering;
        self
    }

    /// Sets the log directory of the replica on `broker`.
    pub(super) fn target_directory(mut self, broker: BrokerId, directory: Uuid) -> Self {
        self.target_directory = Some((broker, directory));
        self
    }

    /// Like [`build`](Self::build), but if every replica has lost its log directory, an unclean
    /// election gives one of them a usable directory and elects it. It leads with whatever its
    /// broker finds there, usually an empty log.
    pub(super) fn build_or_begin_anew(mut self) -> Option<PartitionChangeRecord> {
        let partition = self.partition;
        let is_electable = |id: &&BrokerId| !self.rules.is_observer(**id);
        let electable = || partition.replicas.iter().filter(is_electable);
        if self.election == Election::Unclean
            && electable().all(|id| !self.has_online_directory(*id))
        {
            let mut candidates = partition.last_known_elr.iter().chain(electable()).copied();
            self.begins_anew = candidates.find(|id| self.may_serve(*id));
        }
        if let Some(broker) = self.begins_anew {
            self.target_directory = Some((broker, default_directory(self.image, broker)));
        }
        self.build()
    }

    /// Completes a reassignment if it can, updates the eligible leader replicas, elects a leader if
    /// one is needed, and returns the record of all that; `None` when nothing changes.
    pub(super) fn build(mut self) -> Option<PartitionChangeRecord> {
        let unchanged = PartitionChangeRecord {
            partition_id: self.partition_id,
            topic_id: self.rules.topic_id.0,
            ..PartitionChangeRecord::default()
        };
        let mut record = unchanged.clone();
        self.complete_reassignment();
        self.keep_eligible_leader_replicas();
        self.elect(&mut record);
        self.raise_leader_epoch_when_a_replica_goes(&mut record);
        self.set_elr(&mut record);
        self.set_isr(&mut record);
        self.set_last_known_leader(&mut record);
        self.set_assignment(&mut record);
        if self.target_recovering != self.partition.recovering {
            record.leader_recovery_state = i8::from(self.target_recovering);
        }
        (record != unchanged).then_some(record)
    }

    /// Computes the new eligible leader replicas. While the new ISR is below `min.insync.replicas`,
    /// they are the previous ones plus the replicas that leave the ISR, without a broker that has
    /// crashed. Otherwise there are none.
    fn keep_eligible_leader_replicas(&mut self) {
        if !self.rules.is_elr_enabled {
            return;
        }
        let (replicas, adding) = (&self.target_replicas, &self.target_adding);
        if self.target_isr.len() >= self.rules.min_isr_without(replicas, adding) {
            self.target_elr.clear();
            return;
        }
        let candidates: BTreeSet<BrokerId> = self
            .target_elr
            .iter()
            .chain(&self.partition.isr)
            .copied()
            .collect();
        let is_eligible = |id: &BrokerId| {
            !self.target_isr.contains(id)
                && self.unclean_shutdown != Some(*id)
                && self.target_replicas.contains(id)
                && !self.rules.is_observer(*id)
        };
        self.target_elr = candidates.into_iter().filter(is_eligible).collect();
    }

    /// Runs the election and writes a change of leader into `record`. A winner that is unclean, or
    /// comes from the eligible leader replicas, becomes the only member of the ISR.
    fn elect(&mut self, record: &mut PartitionChangeRecord) {
        let elected = self.elected();
        if elected.leader == self.partition.leader && self.begins_anew.is_none() {
            return;
        }
        record.leader = elected.leader.map_or(NO_LEADER, |leader| leader.0);
        let Some(leader) = elected.leader else {
            return;
        };
        if elected.unclean {
            // The new leader's log is the truth from now on, and no other replica is known to match
            // it.
            record.isr = Some(vec![leader.0]);
            self.target_recovering = self.partition.recovering;
            if !self.partition.recovering {
                record.leader_recovery_state = 1;
            }
        } else if self.target_elr.contains(&leader) {
            self.target_isr = vec![leader];
            self.target_elr.retain(|id| *id != leader);
        }
        debug_assert!(
            elected.unclean || self.target_isr.contains(&leader),
            "a cleanly elected leader is in the ISR"
        );
    }

    /// Chooses the leader. It tries the preferred replica (in a preferred election) or the
    /// successor, the current leader, and the replicas in their order, and takes the first that has all committed records
    /// and may lead. Failing that, it takes an unclean leader if there is one.
    fn elected(&self) -> Elected {
        let clean = |leader: BrokerId| Elected {
            leader: Some(leader),
            unclean: false,
        };
        let unclean = |leader: BrokerId| Elected {
            leader: Some(leader),
            unclean: true,
        };
        if let Some(leader) = self.begins_anew {
            return unclean(leader);
        }
        let preferred = match self.election {
            Election::Preferred => self.rules.preferred_leader(&self.target_replicas),
            Election::Online | Election::Unclean => self.successor,
        };
        let without_loss = preferred
            .into_iter()
            .chain(self.partition.leader)
            .chain(self.target_replicas.iter().copied())
            .find(|id| self.has_all_records(*id) && self.is_acceptable(*id));
        if let Some(leader) = without_loss {
            return clean(leader);
        }
        let uncontested = || {
            self.default_unclean_leader()
                .filter(|_| self.contenders().is_empty())
        };
        let leader = self.unclean_leader.or_else(uncontested);
        Elected {
            leader,
            unclean: leader.is_some(),
        }
    }

    /// The replica that Kafka would elect uncleanly, knowing nothing of the logs: the last known
    /// leader, or, if unclean elections are allowed, the first replica that may lead.
    pub(super) fn default_unclean_leader(&self) -> Option<BrokerId> {
        self.last_known_leader().or_else(|| {
            let mut replicas = self.target_replicas.iter().copied();
            replicas.find(|id| self.election == Election::Unclean && self.is_acceptable(*id))
        })
    }

    /// The replicas whose logs may have to be compared before an unclean election. Empty when there
    /// is no choice, or when one of the brokers does not report its logs. Fenced brokers are
    /// included, because the image cannot tell a dead one from one that is opening its logs.
    pub(super) fn contenders(&self) -> Vec<BrokerId> {
        let contends = |broker: &&Arc<BrokerRegistration>| {
            let is_never_awaited = self.election == Election::Unclean
                && !broker.reports_log_ends()
                && !self.is_acceptable(broker.id);
            !self.rules.is_observer(broker.id) && !is_never_awaited
        };
        let replicas = self.target_replicas.iter();
        let registered = replicas.filter_map(|id| self.image.broker(*id));
        let brokers: Vec<_> = registered.filter(contends).collect();
        if brokers.len() > 1 && brokers.iter().all(|broker| broker.reports_log_ends()) {
            brokers.iter().map(|broker| broker.id).collect()
        } else {
            Vec::new()
        }
    }

    /// Whether a replica has every committed record: the ISR does; when it is empty, the eligible leader replicas do.
    fn has_all_records(&self, broker: BrokerId) -> bool {
        self.target_isr.contains(&broker)
            || (self.target_isr.is_empty() && self.target_elr.contains(&broker))
    }

    /// The last leader, if the ISR and the eligible leader replicas are empty and it may lead again
    /// (KIP-966, KAFKA-19522). Metadata that `recover-metadata` has rebuilt names every replica
    /// that may have led last.
    fn last_known_leader(&self) -> Option<BrokerId> {
        if !self.target_isr.is_empty() || !self.target_elr.is_empty() {
            return None;
        }
        let mut last_known = self.partition.last_known_elr.iter().copied();
        last_known.find(|id| self.target_replicas.contains(id) && self.is_acceptable(*id))
    }

    /// Whether a broker may lead: active, its log directory online, and no observer.
    pub(super) fn is_acceptable(&self, broker: BrokerId) -> bool {
        self.may_serve(broker) && self.has_online_directory(broker)
    }

    /// Whether `broker` is registered, active and no observer, counting the fencing or unfencing
    /// that this change is part of. Its log directory is not looked at.
    fn may_serve(&self, broker: BrokerId) -> bool {
        if Some(broker) == self.departing
            || Some(broker) == self.unclean_shutdown
            || self.rules.is_observer(broker)
        {
            return false;
        }
        let is_fenced = |registration: &BrokerRegistration| {
            registration.fenced && Some(broker) != self.arriving
        };
        let registration = self.image.broker(broker);
        registration.is_some_and(|registration| {
            !registration.in_controlled_shutdown && !is_fenced(registration)
        })
    }

    /// Whether the replica on `broker` is in a usable log directory.
    ///
    /// For a lost replica, the directory that this change reports counts at once, since it holds
    /// the same log. So it does for a partition's only replica, which its broker never creates anew
    /// unasked. For any other, the current directory counts: a replica that turns up in a new one
    /// may be empty.
    fn has_online_directory(&self, broker: BrokerId) -> bool {
        let directory = match self.partition.directory_of(broker) {
            LOST_DIRECTORY => self.target_directory_of(broker),
            _ if self.partition.replicas == [broker] => self.target_directory_of(broker),
            directory => directory,
        };
        self.image.is_directory_online(broker, directory)
    }

    /// Raises the leader epoch, by naming the same leader again, if the change removes a replica.
    /// That fences the replica's old fetches: if it is added again with an empty log, they must not
    /// make it look in sync.
    fn raise_leader_epoch_when_a_replica_goes(&self, record: &mut PartitionChangeRecord) {
        let all_stay = self
            .partition
            .replicas
            .iter()
            .all(|id| self.target_replicas.contains(id));
        if record.leader == NO_LEADER_CHANGE && !all_stay {
            record.leader = self.partition.leader.map_or(NO_LEADER, |leader| leader.0);
        }
    }

    /// Writes the eligible leader replicas into `record` if they have changed. An unclean election
    /// clears them.
    fn set_elr(&mut self, record: &mut PartitionChangeRecord) {
        let is_unclean = record.isr.is_some();
        if is_unclean || !self.rules.is_elr_enabled {
            self.target_elr.clear();
        }
        debug_assert!(
            !self
                .target_elr
                .iter()
                .any(|id| self.target_isr.contains(id)),
            "no replica is both in the ISR and in the ELR"
        );
        if self.target_elr != self.partition.eligible_leader_replicas {
            record.eligible_leader_replicas = Some(raw_ids(&self.target_elr));
        }
    }

    /// Writes the ISR into `record` if it has changed. Without eligible leader replicas an empty
    /// ISR is not written: the last member stays listed, as the one replica known to have all
    /// records.
    fn set_isr(&self, record: &mut PartitionChangeRecord) {
        let may_be_empty = self.rules.is_elr_enabled;
        if record.isr.is_none()
            && (may_be_empty || !self.target_isr.is_empty())
            && self.target_isr != self.partition.isr
        {
            record.isr = Some(raw_ids(&self.target_isr));
        }
    }

    /// Maintains `last_known_elr` in `record`: it names the last leader when the ISR becomes empty,
    /// and is cleared when the partition has a leader again.
    fn set_last_known_leader(&self, record: &mut PartitionChangeRecord) {
        let current = &self.partition.last_known_elr;
        if !self.rules.is_elr_enabled && current.is_empty() {
            return;
        }
        let isr_becomes_empty = record.isr.as_ref().is_some_and(Vec::is_empty);
        // An ISR can outlast its leader. Then a member is named, or the partition would never get a
        // leader again.
        let last_complete = self
            .partition
            .leader
            .or(self.partition.isr.first().copied());
        if isr_becomes_empty
            && let Some(leader) = last_complete
            && self.target_replicas.contains(&leader)
            && current.as_slice() != [leader]
        {
            record.last_known_elr = Some(vec![leader.0]);
            return;
        }
        let will_have_leader = match record.leader {
            NO_LEADER_CHANGE => self.partition.leader.is_some(),
            leader => leader != NO_LEADER,
        };
        let is_gone = !current.iter().all(|id| self.target_replicas.contains(id));
        if (will_have_leader || is_gone) && !current.is_empty() {
            record.last_known_elr = Some(Vec::new());
        }
        // A cancelled reassignment may have removed the last leader. The last eligible replica
        // takes its place.
        let is_nobody_left =
            self.target_isr.is_empty() && self.target_elr.is_empty() && current.is_empty();
        let mut were_eligible = self.partition.eligible_leader_replicas.iter();
        if is_nobody_left
            && !will_have_leader
            && let Some(last) = were_eligible.find(|id| self.target_replicas.contains(id))
        {
            record.last_known_elr = Some(vec![last.0]);
        }
    }

    /// Writes into `record` those of the replicas, their directories, and the adding and removing
    /// replicas that have changed.
    fn set_assignment(&self, record: &mut PartitionChangeRecord) {
        if !self.target_replicas.is_empty() {
            let directories: Vec<Uuid> = self
                .target_replicas
                .iter()
                .map(|id| self.target_directory_of(*id))
                .collect();
            // Partitions of Kafka 3.6 and earlier have no directories, which equals unassigned ones.
            let replicas = self.partition.replicas.iter();
            let current = replicas.map(|id| self.partition.directory_of(*id));
            if !current.eq(directories.iter().copied()) {
                record.directories = Some(directories);
            }
            if self.target_replicas != self.partition.replicas {
                record.replicas = Some(raw_ids(&self.target_replicas));
            }
        }
        if self.target_removing != self.partition.removing_replicas {
            record.removing_replicas = Some(raw_ids(&self.target_removing));
        }
        if self.target_adding != self.partition.adding_replicas {
            record.adding_replicas = Some(raw_ids(&self.target_adding));
        }
    }

    /// The log directory of the replica on `broker` after this change. A new replica gets its
    /// broker's default.
    fn target_directory_of(&self, broker: BrokerId) -> Uuid {
        match self.target_directory {
            Some((changed, directory)) if changed == broker => directory,
            _ if self.partition.replicas.contains(&broker) => self.partition.directory_of(broker),
            _ => default_directory(self.image, broker),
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
