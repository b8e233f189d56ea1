//! Where the replicas are while a plan is being made, and which steps are allowed.
//!
//! Brokers and partitions are named by their indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context as _, Result};
use fastrand::Rng;

use super::{Broker, BrokerState, Partition};

/// What a broker can pass on to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A replica, together with the preferred leadership if the replica has it.
    Replica,
    /// The preferred leadership alone, to another replica.
    Leader,
}

impl Role {
    /// The entries of a partition's `voters` that have this role.
    pub(super) fn among(self, voters: &[usize]) -> &[usize] {
        match self {
            Role::Replica => voters,
            Role::Leader => &voters[..voters.len().min(1)],
        }
    }
}

/// What may be done to a partition for the sake of balance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Freedom {
    Full,
    /// Choosing its leader, where its new replicas go, and which of its in-sync replicas it keeps.
    NoFurtherCopy,
    None,
}

/// The totals of what is placed on one broker.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Totals {
    pub(super) replicas: i64,
    pub(super) leaders: i64,
    pub(super) bytes: i64,
}

impl Totals {
    pub(super) fn of(self, role: Role) -> i64 {
        match role {
            Role::Replica => self.replicas,
            Role::Leader => self.leaders,
        }
    }
}

/// A partition and its placement in the plan so far.
#[derive(Debug)]
pub(super) struct Placed<'a> {
    pub(super) found: &'a Partition,
    /// The index of `found` among the partitions that were given.
    position: usize,
    pub(super) topic: usize,
    /// The replicas that are not observers, with the preferred leader first.
    pub(super) voters: Vec<usize>,
    /// The voters before the round.
    original: Vec<usize>,
    /// Whether the round has spread the voters better over the racks.
    is_wider: bool,
    /// The replicas that observe, without those on drained brokers.
    pub(super) observers: Vec<usize>,
    /// Whether the plan must leave this partition unchanged.
    pub(super) is_fixed: bool,
    pub(super) freedom: Freedom,
}

/// The placement of all partitions in the plan so far.
#[derive(Debug)]
pub(super) struct Layout<'a> {
    pub(super) brokers: &'a [Broker],
    /// For each broker, the first broker of its rack.
    racks: Vec<usize>,
    /// The partitions, grouped by topic and otherwise shuffled, so that adjacent entries are a fair sample.
    pub(super) partitions: Vec<Placed<'a>>,
    /// For each topic, its range in `partitions`.
    pub(super) topics: Vec<Range<usize>>,
    /// For each broker, the partitions of which it is a voter.
    pub(super) held: Vec<BTreeSet<usize>>,
    /// The totals of each broker.
    pub(super) totals: Vec<Totals>,
    /// The totals indexed by topic, then by broker.
    pub(super) topic_totals: Vec<Vec<Totals>>,
    /// The seed is fixed, so that `--execute` computes the same plan that was printed before.
    pub(super) random: Rng,
}

impl<'a> Layout<'a> {
    /// Builds the layout of the cluster's current assignment.
    ///
    /// # Errors
    /// When a replica is on none of `brokers`.
    pub(super) fn new(brokers: &'a [Broker], partitions: &'a [Partition]) -> Result<Self> {
        let indexes = BTreeMap::from_iter(brokers.iter().map(|it| it.id).zip(0..));
        let mut topics = BTreeMap::new();
        let mut all = Vec::with_capacity(partitions.len());
        for (position, found) in partitions.iter().enumerate() {
            let (mut voters, mut observers) = (Vec::new(), Vec::new());
            let mut is_fixed = found.is_offline;
            for id in &found.replicas {
                let broker: usize = *indexes.get(id).with_context(|| {
                    format!("Broker {id} has replicas but is not running. Start it, or move its replicas with --drain {id}.")
                })?;
                is_fixed |= brokers[broker].state == BrokerState::Cordoned;
                if !found.observers.contains(id) {
                    voters.push(broker);
                } else if brokers[broker].state != BrokerState::Drained {
                    observers.push(broker);
                }
            }
            let next_topic = topics.len();
            all.push(Placed {
                found,
                position,
                topic: *topics.entry(&found.name.topic).or_insert(next_topic),
                original: voters.clone(),
                is_wider: false,
                voters,
                observers,
                is_fixed,
                freedom: Freedom::Full,
            });
        }
        let mut random = Rng::with_seed(0);
        random.shuffle(&mut all);
        let mut numbers = Vec::from_iter(0..topics.len());
        random.shuffle(&mut numbers);
        for placed in &mut all {
            placed.topic = numbers[placed.topic];
        }
        all.sort_by_key(|placed| placed.topic);
        let start = |topic| all.partition_point(|placed| placed.topic < topic);
        let ranges = (0..topics.len()).map(|topic| start(topic)..start(topic + 1));
        let first_of_rack = |of: &Broker| brokers.iter().position(|it| it.rack == of.rack);
        let mut layout = Layout {
            brokers,
            racks: brokers.iter().filter_map(first_of_rack).collect(),
            topics: ranges.collect(),
            partitions: all,
            held: vec![BTreeSet::new(); brokers.len()],
            totals: vec![Totals::default(); brokers.len()],
            topic_totals: vec![vec![Totals::default(); brokers.len()]; topics.len()],
            random,
        };
        for partition in 0..partitions.len() {
            layout.count(partition, 1);
            for voter in &layout.partitions[partition].voters {
                layout.held[*voter].insert(partition);
            }
        }
        Ok(layout)
    }

    /// Makes the current placement the baseline against which the next round counts its moves.
    pub(super) fn start_round(&mut self) {
        self.random = Rng::with_seed(0);
        for placed in &mut self.partitions {
            placed.original.clone_from(&placed.voters);
            placed.is_wider = false;
        }
    }

    /// The measures that a plan minimises, most important first: the replicas on drained brokers, and then sums of
    /// squares, which are lowest when the brokers are balanced.
    pub(super) fn unevenness(&self) -> [i128; 6] {
        let brokers = self.brokers.iter().zip(&self.totals);
        let drained = brokers.filter(|(broker, _)| broker.state == BrokerState::Drained);
        let squares = |all: &[Totals], of: fn(&Totals) -> i64| -> i128 {
            all.iter().map(|it| i128::from(of(it)).pow(2)).sum()
        };
        let in_topics = |of| self.topic_totals.iter().map(|it| squares(it, of)).sum();
        [
            drained.map(|(_, it)| i128::from(it.replicas)).sum(),
            squares(&self.totals, |it| it.replicas),
            squares(&self.totals, |it| it.leaders),
            in_topics(|it| it.replicas),
            in_topics(|it| it.leaders),
            squares(&self.totals, |it| it.bytes),
        ]
    }

    /// The brokers to balance: those that are neither cordoned nor drained.
    pub(super) fn open(&self) -> impl Iterator<Item = usize> + Clone + use<'a> {
        let brokers = self.brokers;
        (0..brokers.len()).filter(move |broker| brokers[*broker].state == BrokerState::Open)
    }

    /// The size of one replica.
    pub(super) fn bytes(&self, partition: usize) -> i64 {
        self.partitions[partition].found.bytes as i64
    }

    /// The broker's totals for the partition's topic.
    pub(super) fn of_topic(&self, partition: usize, broker: usize) -> Totals {
        self.topic_totals[self.partitions[partition].topic][broker]
    }

    pub(super) fn leads(&self, broker: usize, partition: usize) -> bool {
        self.partitions[partition].voters.first() == Some(&broker)
    }

    /// Whether the broker could become another voter of the partition.
    pub(super) fn may_take(&self, partition: usize, broker: usize) -> bool {
        let placed = &self.partitions[partition];
        let id = self.brokers[broker].id;
        !placed.voters.contains(&broker) && !placed.found.observers.contains(&id)
    }

    /// How many voters other than `leaving` are in the rack of `broker`.
    pub(super) fn rack_mates(&self, partition: usize, leaving: usize, broker: usize) -> usize {
        let voters = self.partitions[partition].voters.iter();
        let is_mate =
            |voter: &&usize| **voter != leaving && self.racks[**voter] == self.racks[broker];
        voters.filter(is_mate).count()
    }

    /// For each of the voters, how many before it are in its rack; sorted.
    fn crowding(&self, voters: impl Iterator<Item = usize>) -> Vec<usize> {
        let racks = Vec::from_iter(voters.map(|voter| self.racks[voter]));
        let mates = |(index, rack)| racks[..index].iter().filter(|it| *it == rack).count();
        let mut crowding = Vec::from_iter(racks.iter().enumerate().map(mates));
        crowding.sort_unstable();
        crowding
    }

    /// Whether replacing `from` by `to` spreads the partition over the racks as well as now, or as before the round.
    fn keeps_racks(&self, partition: usize, from: usize, to: usize) -> bool {
        let placed = &self.partitions[partition];
        let is_as_before = || {
            let voters = placed.voters.iter().copied();
            let after = self.crowding(voters.map(|it| if it == from { to } else { it }));
            let before = self.crowding(placed.original.iter().copied());
            after.iter().zip(&before).all(|(new, old)| new <= old)
        };
        self.rack_mates(partition, from, to) <= self.rack_mates(partition, from, from)
            || placed.is_wider && is_as_before()
    }

    /// Whether the partition's [`Freedom`] lets `from` pass its role to `to`.
    fn is_free(&self, role: Role, partition: usize, from: usize, to: usize) -> bool {
        let Placed { found, freedom, .. } = &self.partitions[partition];
        let [from, to] = [from, to].map(|broker| &self.brokers[broker].id);
        match (freedom, role) {
            (Freedom::Full, _) | (Freedom::NoFurtherCopy, Role::Leader) => true,
            (Freedom::NoFurtherCopy, Role::Replica) => {
                let has_records = found.replicas.contains(to) && !found.out_of_sync.contains(to);
                has_records || !found.replicas.contains(from)
            }
            (Freedom::None, _) => false,
        }
    }

    /// How the round's number of moves changes if `from` passes its role to the open broker `to`: 1 for a new move, 0
    /// for a redirected move, -1 for an undone move. `None` if the step is not allowed.
    pub(super) fn price(&self, role: Role, partition: usize, from: usize, to: usize) -> Option<i8> {
        let placed = &self.partitions[partition];
        let is_allowed = match role {
            Role::Leader => self.leads(from, partition) && placed.voters[1..].contains(&to),
            Role::Replica => self.may_take(partition, to) && self.keeps_racks(partition, from, to),
        };
        let is_new = |broker| i8::from(!role.among(&placed.original).contains(&broker));
        (is_allowed && !placed.is_fixed && self.is_free(role, partition, from, to))
            .then(|| is_new(to) - is_new(from))
    }

    /// Passes the role from broker `from` to broker `to`. Passing it back restores the layout.
    pub(super) fn pass(&mut self, role: Role, partition: usize, from: usize, to: usize) {
        self.count(partition, -1);
        for voter in &mut self.partitions[partition].voters {
            if *voter == from {
                *voter = to;
            } else if *voter == to {
                *voter = from;
            }
        }
        if role == Role::Replica {
            self.held[from].remove(&partition);
            self.held[to].insert(partition);
            let placed = &self.partitions[partition];
            let [now, before] =
                [&placed.voters, &placed.original].map(|it| self.crowding(it.iter().copied()));
            self.partitions[partition].is_wider = now < before;
        }
        self.count(partition, 1);
    }

    pub(super) fn add_voter(&mut self, partition: usize, broker: usize) {
        self.count(partition, -1);
        self.partitions[partition].voters.push(broker);
        self.held[broker].insert(partition);
        self.count(partition, 1);
    }

    pub(super) fn remove_voter(&mut self, partition: usize, broker: usize) {
        self.count(partition, -1);
        let voters = &mut self.partitions[partition].voters;
        voters.retain(|voter| *voter != broker);
        self.held[broker].remove(&partition);
        self.count(partition, 1);
    }

    /// Adds the partition to its brokers' totals, multiplied by `times`. A negative factor removes it.
    fn count(&mut self, partition: usize, times: i64) {
        let bytes = self.bytes(partition);
        let placed = &self.partitions[partition];
        for (position, &broker) in placed.voters.iter().chain(&placed.observers).enumerate() {
            let of_topic = &mut self.topic_totals[placed.topic][broker];
            for totals in [&mut self.totals[broker], of_topic] {
                totals.replicas += times;
                totals.leaders += times * i64::from(position == 0);
                totals.bytes += times * bytes;
            }
        }
    }

    /// The replicas of each partition, in the order in which the partitions were given.
    pub(super) fn targets(&self) -> Vec<Vec<i32>> {
        let mut targets = vec![Vec::new(); self.partitions.len()];
        for placed in &self.partitions {
            let replicas = placed.voters.iter().chain(&placed.observers);
            let replicas = Vec::from_iter(replicas.map(|broker| self.brokers[*broker].id));
            let found = &placed.found.replicas;
            // A change in the order of the followers alone is not worth a reassignment.
            let leader = found.iter().find(|id| !placed.found.observers.contains(id));
            let is_same = leader.is_none_or(|id| replicas.first() == Some(id))
                && found.len() == replicas.len()
                && found.iter().all(|id| replicas.contains(id));
            targets[placed.position] = if is_same { found.clone() } else { replicas };
        }
        targets
    }
}
