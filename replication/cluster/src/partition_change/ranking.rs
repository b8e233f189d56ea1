//! Who should lead a partition. Every election goes by this one ranking.
//!
//! The candidates are the replicas that may lead and have every committed record. The first of these wins:
//!
//! 1. One that the kind of [`Election`] wants in place of the leader.
//! 2. The current leader.
//! 3. The fittest: one whose broker is heard before one that is silent, then one that applies the metadata before one that
//!    is stalled, then the one with more room, and then one whose disk is not slow.
//! 4. The first in the list of replicas.
//!
//! Only without a candidate does the [`LastResort`] count. Fitness has no say in that: a full disk loses no record, and a
//! shorter log does.
//!
//! For example, broker 1 leads the ISR [1, 2, 3] and is fenced. Broker 2 takes over, unless its disk has less room than
//! that of broker 3. If both are full, broker 2 takes over too, and serves reads.

use std::cmp::Reverse;
use std::sync::Arc;

use highwater_types::{BrokerId, Room};

use super::{PartitionChangeBuilder, Transition};
use crate::directories::LOST_DIRECTORY;
use crate::disks::MEASURE_INTERVAL_MS;
use crate::election_context::ElectionContext;
use crate::image::{BrokerRegistration, PartitionImage};

/// A report unseats a leader only after it has stood this long. Disks tend to fill and to get room together, and by
/// then the other brokers have reported theirs.
const SETTLE_MS: i64 = MEASURE_INTERVAL_MS + 200;

/// The kind of election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Election {
    /// A leader that can lead stays.
    Online,
    /// The preferred leader takes over. Not held while that [is less fit](is_less_fit_than_leader).
    Preferred,
    /// A replica that [relieves a full leader](relieves_full_leader) takes over.
    AwayFromFullDisk { now_ms: i64 },
    /// The replica that the leader has [named](crate::handovers) takes over, if it can serve producers.
    Handover(BrokerId),
    /// As [`Election::Online`], and failing that a live replica, although records may be lost.
    Unclean,
}

/// Who leads if no replica can without loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LastResort {
    /// The [default](PartitionChangeBuilder::default_unclean_leader), if there are no logs to compare.
    Uncontested,
    /// This replica, which the caller has chosen by the logs.
    Chosen(BrokerId),
    /// This replica, which a [witness](crate::witnesses) shows to have every `acks=all` record.
    Vouched(BrokerId),
    /// This replica, which gets a usable directory since all have lost theirs. It leads with whatever its broker finds
    /// there, usually an empty log.
    BeginsAnew(BrokerId),
}

impl LastResort {
    /// The replica that it names.
    pub(super) fn broker(self) -> Option<BrokerId> {
        match self {
            Self::Uncontested => None,
            Self::Chosen(broker) | Self::Vouched(broker) | Self::BeginsAnew(broker) => Some(broker),
        }
    }
}

/// The outcome of an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Elected {
    Nobody,
    /// A replica that has every committed record.
    Clean(BrokerId),
    /// A replica that has every record that was acknowledged with `acks=all`.
    Vouched(BrokerId),
    /// A replica that may lack some.
    Unclean(BrokerId),
}

/// Whether the replica on `id` would in some way serve worse than the current leader.
pub(crate) fn is_less_fit_than_leader(
    context: ElectionContext<'_>,
    partition: &PartitionImage,
    id: BrokerId,
) -> bool {
    partition.leader.is_some_and(|leader| {
        let syncs = |id| context.disk(id, partition.directory_of(id)).syncs;
        let is_slower = syncs(id).is_slower_than(syncs(leader));
        let [other, leader] =
            [id, leader].map(|id| context.fitness(id, partition.directory_of(id)));
        other.room < leader.room
            || (is_slower && leader.room != Room::Full)
            || (leader.is_heard && !other.is_heard)
            || (leader.applies_metadata && !other.applies_metadata)
    })
}

/// Whether the leader's disk is full and the replica on `id` has ample room, by reports that have settled, and its broker
/// would learn of an election.
pub(crate) fn relieves_full_leader(
    context: ElectionContext<'_>,
    partition: &PartitionImage,
    id: BrokerId,
    now_ms: i64,
) -> bool {
    let settled = |id: BrokerId| {
        let (disk, since_ms) = context.reported_disk(id, partition.directory_of(id))?;
        (now_ms - since_ms >= SETTLE_MS).then_some(disk.room)
    };
    partition.leader.and_then(settled) == Some(Room::Full)
        && settled(id) == Some(Room::Ample)
        && !is_less_fit_than_leader(context, partition, id)
        && !context.is_stalled(id)
}

impl PartitionChangeBuilder<'_> {
    /// Chooses the next leader.
    pub(super) fn elected(&self, last_resort: LastResort) -> Elected {
        if let LastResort::BeginsAnew(leader) = last_resort {
            return Elected::Unclean(leader);
        }
        if let Some(leader) = self.best_candidate() {
            return Elected::Clean(leader);
        }
        if let LastResort::Vouched(leader) = last_resort {
            return Elected::Vouched(leader);
        }
        let uncontested = || {
            self.default_unclean_leader()
                .filter(|_| self.contenders().is_empty())
        };
        let leader = last_resort.broker().or_else(uncontested);
        leader.map_or(Elected::Nobody, Elected::Unclean)
    }

    /// The replicas that may lead and have every committed record, in their order.
    fn candidates(&self) -> impl Iterator<Item = BrokerId> {
        let replicas = self.next.replicas.iter().copied();
        replicas.filter(|id| self.has_all_records(*id) && self.is_acceptable(*id))
    }

    /// Whether this kind of election wants one of the candidates in place of the leader.
    pub(crate) fn has_challenger(&self) -> bool {
        self.candidates().any(|id| self.takes_over(id))
    }

    /// The first by the ranking at the top of this module.
    fn best_candidate(&self) -> Option<BrokerId> {
        // Of equals, `min_by_key` takes the first.
        self.candidates().min_by_key(|&id| {
            let is_leader = self.partition.leader == Some(id);
            let fitness = self.context.fitness(id, self.target_directory_of(id));
            Reverse((self.takes_over(id), is_leader, fitness))
        })
    }

    /// Whether this kind of election wants the replica on `id` even in place of a leader that can lead.
    fn takes_over(&self, id: BrokerId) -> bool {
        match self.election {
            Election::Online | Election::Unclean => false,
            Election::Preferred => self.rules.preferred_leader(&self.next.replicas) == Some(id),
            Election::AwayFromFullDisk { now_ms } => {
                relieves_full_leader(self.context, self.partition, id, now_ms)
            }
            Election::Handover(successor) => {
                let fitness = self.context.fitness(id, self.partition.directory_of(id));
                id == successor
                    && fitness.is_heard
                    && fitness.applies_metadata
                    && fitness.room != Room::Full
            }
        }
    }

    /// The last resort of an unclean election in which every replica has lost its log directory.
    pub(crate) fn beginning_anew(&self) -> Option<LastResort> {
        let partition = self.partition;
        let is_electable = |id: &&BrokerId| !self.rules.is_observer(**id);
        let electable = || partition.replicas.iter().filter(is_electable);
        if self.election != Election::Unclean
            || electable().any(|id| self.has_online_directory(*id))
        {
            return None;
        }
        let mut candidates = partition.last_known_elr.iter().chain(electable()).copied();
        let broker = candidates.find(|id| self.may_serve(*id));
        broker.map(LastResort::BeginsAnew)
    }

    /// The replica that Kafka would elect uncleanly, knowing nothing of the logs: the last known
    /// leader, or, if unclean elections are allowed, the first replica that may lead.
    pub(crate) fn default_unclean_leader(&self) -> Option<BrokerId> {
        self.last_known_leader().or_else(|| {
            let mut replicas = self.next.replicas.iter().copied();
            replicas.find(|id| self.election == Election::Unclean && self.is_acceptable(*id))
        })
    }

    /// The replicas whose logs may have to be compared before an unclean election. Empty when there
    /// is neither a choice nor a possible witness, or when one of the brokers does not report its logs. Fenced brokers are
    /// included, because the image cannot tell a dead one from one that is opening its logs.
    pub(crate) fn contenders(&self) -> Vec<BrokerId> {
        let contends = |broker: &&Arc<BrokerRegistration>| {
            let is_never_awaited = self.election == Election::Unclean
                && !broker.reports_log_ends()
                && !self.is_acceptable(broker.id);
            !self.rules.is_observer(broker.id) && !is_never_awaited
        };
        let replicas = self.next.replicas.iter();
        let registered = replicas.filter_map(|id| self.context.image.broker(*id));
        let brokers: Vec<_> = registered.filter(contends).collect();
        let is_open = brokers.len() > 1 || !self.next.crashed_elr.is_empty();
        if is_open && brokers.iter().all(|broker| broker.reports_log_ends()) {
            brokers.iter().map(|broker| broker.id).collect()
        } else {
            Vec::new()
        }
    }

    /// Whether a replica has every committed record: the ISR does; when it is empty, the eligible leader replicas do.
    fn has_all_records(&self, broker: BrokerId) -> bool {
        self.next.isr.contains(&broker)
            || (self.next.isr.is_empty() && self.next.eligible_leader_replicas.contains(&broker))
    }

    /// The last leader, if the ISR and the eligible leader replicas are empty and it may lead again
    /// (KIP-966, KAFKA-19522). Metadata that `recover-metadata` has rebuilt names every replica
    /// that may have led last.
    fn last_known_leader(&self) -> Option<BrokerId> {
        if !self.next.isr.is_empty() || !self.next.eligible_leader_replicas.is_empty() {
            return None;
        }
        let mut last_known = self.partition.last_known_elr.iter().copied();
        last_known.find(|id| self.next.replicas.contains(id) && self.is_acceptable(*id))
    }

    /// Whether a broker may lead: active, its log directory online, and no observer.
    pub(crate) fn is_acceptable(&self, broker: BrokerId) -> bool {
        self.may_serve(broker) && self.has_online_directory(broker)
    }

    /// Whether `broker` is registered, active and no observer, counting the fencing or unfencing
    /// that this change is part of. Its log directory is not looked at.
    fn may_serve(&self, broker: BrokerId) -> bool {
        let is_leaving = self.transition.and_then(Transition::leaving) == Some(broker);
        let is_arriving = self.transition == Some(Transition::Arrives(broker));
        let is_active = self
            .context
            .image
            .broker(broker)
            .is_some_and(|registration| {
                !registration.in_controlled_shutdown && (!registration.fenced || is_arriving)
            });
        is_active && !is_leaving && !self.rules.is_observer(broker)
    }

    /// Whether the replica on `broker` is in a usable log directory.
    ///
    /// For a lost replica, the directory that this change reports counts at once, since it holds
    /// the same log. So it does for a partition's only replica, which its broker never creates anew
    /// unasked. For any other, the current directory counts: a replica that turns up in a new one
    /// may be empty.
    pub(super) fn has_online_directory(&self, broker: BrokerId) -> bool {
        let directory = match self.partition.directory_of(broker) {
            LOST_DIRECTORY => self.target_directory_of(broker),
            _ if self.partition.replicas == [broker] => self.target_directory_of(broker),
            directory => directory,
        };
        self.context.image.is_directory_online(broker, directory)
    }
}
