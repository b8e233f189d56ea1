//! Spreads the new partitions of a topic over brokers.
//!
//! In this order of importance, a partition spans as many racks as it can, avoids fenced brokers,
//! keeps its topic even, and goes to the brokers with the fewest leaders and replicas of all
//! topics. Ties are broken by a seeded random generator.
//!
//! One attempt, a *draw*, first chooses all leaders. Then it chooses the followers, and varies the
//! first follower among the partitions of a leader, so that many brokers share those partitions
//! when the leader fails. Last, it exchanges replicas one by one for as long as that makes the
//! counts more even.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fastrand::Rng;
use highwater_types::BrokerId;

use super::load::{Load, Loads};

/// A small topic leaves few exchanges to even it out, so it gets the best of up to this many draws.
const MAX_DRAWS: usize = 8;
/// A topic gets a further draw only while all its draws together have at most this many partitions.
const PARTITIONS_OF_ALL_DRAWS: usize = 256;

/// A broker that can take replicas.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate<'a> {
    pub(super) id: BrokerId,
    /// Brokers without a rack are one rack.
    pub(super) rack: Option<&'a str>,
    pub(super) is_fenced: bool,
    /// The broker's leaders and replicas of this topic.
    pub(super) topic: Load,
    /// The broker's leaders and replicas of all topics.
    pub(super) total: Load,
}

/// The brokers of each new partition. The first, which leads, is not fenced. There must be an unfenced candidate, and
/// as many candidates as replicas.
pub(super) fn spread(
    candidates: &[Candidate<'_>],
    partitions: usize,
    replicas: usize,
    random: &mut Rng,
) -> Vec<Vec<BrokerId>> {
    let draws = match partitions {
        0 | 1 => 1,
        _ => (PARTITIONS_OF_ALL_DRAWS / partitions).clamp(1, MAX_DRAWS),
    };
    let draws = (0..draws).map(|_| {
        let mut draw = Draw {
            brokers: candidates.to_vec(),
            random: random.fork(),
        };
        let placed = draw.place(partitions, replicas);
        (draw.unevenness(), placed)
    });
    let best = draws.min_by_key(|(unevenness, _)| *unevenness);
    let ids = |placed: Vec<usize>| placed.into_iter().map(|it| candidates[it].id).collect();
    best.map_or_else(Vec::new, |(_, all)| all.into_iter().map(ids).collect())
}

/// One randomized attempt at a placement. A broker is named by its index in `brokers`.
struct Draw<'a> {
    brokers: Vec<Candidate<'a>>,
    random: Rng,
}

impl Draw<'_> {
    /// Chooses the brokers of each partition, the leader first: leaders, then followers, then
    /// exchanges until none improves the balance.
    fn place(&mut self, partitions: usize, replicas: usize) -> Vec<Vec<usize>> {
        let mut placed = Vec::from_iter((0..partitions).map_while(|_| self.choose_leader()));
        let mut successions = BTreeMap::new();
        for partition in &mut placed {
            self.choose_followers(partition, replicas, &mut successions);
        }
        // This ends, because each exchange lowers the sum of the squared counts, or keeps it and
        // raises the sum of `leaders * replicas`.
        let mut has_changed = true;
        while has_changed {
            has_changed = false;
            for partition in &mut placed {
                has_changed |= self.exchange_followers(partition);
                has_changed |= self.exchange_leader(partition);
            }
        }
        for partition in &mut placed {
            partition.sort_by_key(|broker| self.brokers[*broker].is_fenced);
        }
        placed
    }

    /// Starts a new partition on the unfenced broker that leads the fewest. Returns its replica
    /// list, with only that leader.
    fn choose_leader(&mut self) -> Option<Vec<usize>> {
        let leader = self.best(&[], |_, it| {
            let Candidate { topic, total, .. } = it;
            (it.is_fenced, topic.leaders, total.leaders, total.replicas)
        })?;
        self.count(leader, |load| load.leaders += 1);
        self.count(leader, |load| load.replicas += 1);
        Some(vec![leader])
    }

    /// Adds followers to `partition` until it has `replicas` brokers, preferring new racks and
    /// unfenced brokers. `successions` counts how often each broker is the first follower of each
    /// leader, and the one with the lowest count is taken.
    fn choose_followers(
        &mut self,
        partition: &mut Vec<usize>,
        replicas: usize,
        successions: &mut BTreeMap<(usize, usize), usize>,
    ) {
        let leader = partition[0];
        while partition.len() < replicas {
            let is_next = partition.len() == 1;
            let racks = Vec::from_iter(partition.iter().map(|it| self.brokers[*it].rack));
            let Some(follower) = self.best(partition, |index, it| {
                let turns = successions.get(&(leader, index)).filter(|_| is_next);
                (in_rack(&racks, it), it.is_fenced, turns.copied())
            }) else {
                return;
            };
            if is_next {
                *successions.entry((leader, follower)).or_default() += 1;
            }
            self.count(follower, |load| load.replicas += 1);
            partition.push(follower);
        }
    }

    /// Replaces each follower of `partition` for which a less loaded broker exists. Returns whether
    /// any was replaced.
    ///
    /// Among equals the broker with more leaderships follows: the others are next to become
    /// leaders, and need room for those replicas.
    fn exchange_followers(&mut self, partition: &mut Vec<usize>) -> bool {
        let mut has_changed = false;
        for position in 1..partition.len() {
            let old = partition.remove(position);
            self.count(old, |load| load.replicas -= 1);
            let racks = Vec::from_iter(partition.iter().map(|it| self.brokers[*it].rack));
            let new = self.best(partition, |index, it| {
                let Candidate { topic, total, .. } = it;
                let counts = (topic.replicas, total.replicas, Reverse(total.leaders));
                (in_rack(&racks, it), it.is_fenced, counts, index != old)
            });
            let new = new.unwrap_or(old);
            self.count(new, |load| load.replicas += 1);
            partition.insert(position, new);
            has_changed |= new != old;
        }
        has_changed
    }

    /// Swaps the leader of `partition` with a follower that leads fewer partitions, or as many and
    /// has more replicas. Returns whether it did.
    fn exchange_leader(&mut self, partition: &mut [usize]) -> bool {
        self.count(partition[0], |load| load.leaders -= 1);
        let position = (0..partition.len()).min_by_key(|position| {
            let it = &self.brokers[partition[*position]];
            let counts = (it.topic.leaders, it.total.leaders);
            (it.is_fenced, counts, Reverse(it.total.replicas))
        });
        let position = position.unwrap_or(0);
        partition.swap(0, position);
        self.count(partition[0], |load| load.leaders += 1);
        position != 0
    }

    /// The broker with the lowest `key` among those not `taken`; ties are broken at random.
    fn best<K: Ord>(
        &mut self,
        taken: &[usize],
        key: impl Fn(usize, &Candidate<'_>) -> K,
    ) -> Option<usize> {
        let free = (0..self.brokers.len()).filter(|index| !taken.contains(index));
        free.min_by_key(|index| (key(*index, &self.brokers[*index]), self.random.u32(..)))
    }

    /// Applies `change` to both loads of `broker`: of this topic and of all topics.
    fn count(&mut self, broker: usize, change: impl Fn(&mut Load)) {
        change(&mut self.brokers[broker].topic);
        change(&mut self.brokers[broker].total);
    }

    /// A score of how unevenly this draw spreads the replicas; the lowest wins. Leaders are equally
    /// even in every draw.
    fn unevenness(&self) -> (usize, usize, Reverse<usize>) {
        let sum = |of: fn(&Candidate<'_>) -> usize| self.brokers.iter().map(of).sum::<usize>();
        (
            sum(|it| it.topic.replicas.pow(2)),
            sum(|it| it.total.replicas.pow(2)),
            Reverse(sum(|it| it.total.leaders * it.total.replicas)),
        )
    }
}

/// How many of a partition's replicas, which are in `racks`, share the rack of `broker`.
fn in_rack(racks: &[Option<&str>], broker: &Candidate<'_>) -> usize {
    racks.iter().filter(|rack| **rack == broker.rack).count()
}

/// Places `topics` (partitions, replicas) on `brokers` (rack, id) as the controller would: one replica list for each
/// partition, spread over brokers and racks. The partitions of each topic follow those of the one before, and the topics
/// are also spread evenly together. There must be at least as many brokers as replicas. `seed` decides between equally
/// good brokers.
pub fn spread_topics(
    brokers: &[(Option<&str>, BrokerId)],
    topics: &[(usize, usize)],
    seed: u64,
) -> Vec<Vec<BrokerId>> {
    let mut random = Rng::with_seed(seed);
    let mut loads = Loads::default();
    let mut placed = Vec::new();
    for &(partitions, replicas) in topics {
        let candidates = Vec::from_iter(brokers.iter().map(|&(rack, id)| Candidate {
            id,
            rack,
            is_fenced: false,
            topic: Load::default(),
            total: loads.of(id),
        }));
        for partition in spread(&candidates, partitions, replicas, &mut random) {
            loads.add(partition.iter().copied());
            placed.push(partition);
        }
    }
    placed
}
