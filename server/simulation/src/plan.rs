//! The shape of a seed's cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use fastrand::Rng;
use parking_lot::Mutex;

use crate::acts::everyday::Event;
use crate::settings::runs_defaults;

pub(crate) const CLIENT_PORT: u16 = 9092;
pub(crate) const CONTROLLER_PORT: u16 = 9093;
/// The machine of the clients, where a node's id is expected.
pub(crate) const CLIENTS: i32 = 100;
/// Relative to the root of a disk.
pub(crate) const METADATA_LOG: &str = "data0/__cluster_metadata-0";

/// The machines that are at their second address. A process runs one seed.
static MOVED: Mutex<BTreeSet<i32>> = Mutex::new(BTreeSet::new());

/// The two addresses that a machine can have in the simulated network.
pub(crate) fn ips(id: i32) -> [IpAddr; 2] {
    [[192, 0, 2, id as u8], [198, 51, 100, id as u8]].map(IpAddr::from)
}

/// The present address of a machine.
pub(crate) fn ip(id: i32) -> IpAddr {
    ips(id)[usize::from(MOVED.lock().contains(&id))]
}

/// Gives a machine that does not run its other address.
pub(crate) fn change_ip(id: i32) {
    let mut moved = MOVED.lock();
    if !moved.remove(&id) {
        moved.insert(id);
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct NodePlan {
    pub(crate) id: i32,
    /// The same as the id, except for a second machine with that `node.id`.
    pub(crate) machine: i32,
    pub(crate) is_broker: bool,
    /// When the load begins; `Node::roles` has the present.
    pub(crate) is_controller: bool,
    pub(crate) log_dirs: usize,
}

/// How the voters are named and changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VotersBy {
    /// `controller.quorum.voters`.
    List,
    /// `storage format`, `add-controller` and `remove-controller` (KIP-853).
    Requests,
}

#[derive(Debug, Clone)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) nodes: Vec<NodePlan>,
    pub(crate) voters_by: VotersBy,
    /// Node 1 runs alone at first.
    pub(crate) grows: bool,
    /// Takes the place of the load and the faults.
    pub(crate) event: Option<Event>,
}

impl NodePlan {
    /// Relative to the working directory.
    pub(crate) fn disk_root(self) -> PathBuf {
        format!("node{}", self.machine).into()
    }

    pub(crate) fn log_dir(self, index: usize) -> PathBuf {
        self.disk_root().join(format!("data{index}"))
    }
}

impl Plan {
    /// At least three brokers, and one, two, three or five controllers.
    pub(crate) fn draw(seed: u64, rng: &mut Rng, nodes: Option<i32>, event: Option<Event>) -> Self {
        let count = nodes.unwrap_or(one_of(rng, &[3, 3, 3, 4, 4, 5]));
        let controllers = one_of(rng, &[1, 2, 3, 3, 3, 5, 5]);
        // An event may take any node away, and has to leave a majority.
        let fewest = if event.is_some() { 3 } else { 1 };
        let fits = (fewest..=count).contains(&controllers);
        let controllers = if fits { controllers } else { 3 };
        let without_broker = rng.i32(0..=controllers.min(count - 3));
        let node = |id| NodePlan {
            id,
            machine: id,
            is_broker: id > without_broker,
            is_controller: id <= controllers,
            log_dirs: if id > without_broker {
                rng.usize(1..=2)
            } else {
                1
            },
        };
        let nodes = (1..=count).map(node).collect();
        Self {
            seed,
            nodes,
            voters_by: one_of(rng, &[VotersBy::List, VotersBy::Requests]),
            grows: event.is_none() && controllers > 1 && without_broker == 0 && rng.u8(..5) == 0,
            event,
        }
    }

    pub(crate) fn has_transactions(&self) -> bool {
        self.seed.is_multiple_of(3)
    }

    pub(crate) fn has_consumer_protocol(&self) -> bool {
        self.seed % 3 == 1
    }

    /// A third of the seeds that have neither of the two above.
    pub(crate) fn has_streams_group(&self) -> bool {
        self.seed % 9 == 2
    }

    pub(crate) fn has_share_group(&self) -> bool {
        has_share_group(self.seed)
    }

    /// Half of the seeds with a share group.
    pub(crate) fn has_share_crowd(&self) -> bool {
        self.seed % 5 == 4
    }

    /// Two thirds of the seeds with short times, in which retention and compaction run every few seconds.
    pub(crate) fn has_tuner(&self) -> bool {
        self.seed % 7 < 2
    }

    pub(crate) fn has_deletion_act(&self) -> bool {
        self.seed % 4 == 1 && !self.grows
    }

    pub(crate) fn has_diverging_logs(&self) -> bool {
        self.seed % 4 == 2 && !self.grows
    }

    pub(crate) fn has_damaged_files(&self) -> bool {
        self.seed % 4 == 3 && !self.grows
    }

    pub(crate) fn has_tight_fetches(&self) -> bool {
        has_tight_fetches(self.seed)
    }

    pub(crate) fn has_missed_removals(&self) -> bool {
        has_missed_removals(self.seed)
    }

    pub(crate) fn has_slow_copies(&self) -> bool {
        has_slow_copies(self.seed)
    }

    pub(crate) fn has_large_offsets(&self) -> bool {
        self.seed % 11 < 2
    }

    pub(crate) fn has_few_descriptors(&self) -> bool {
        self.seed % 13 == 4 && !self.grows
    }

    pub(crate) fn aims_at_quorum(&self) -> bool {
        self.seed % 4 == 3
    }

    /// Each way from one node to another, and between the nodes and the clients.
    pub(crate) fn links(&self) -> Vec<(IpAddr, IpAddr)> {
        let nodes = self.nodes.iter().map(|node| node.id);
        let machines = Vec::from_iter(nodes.chain([CLIENTS]).map(ip));
        let from = |&from| machines.iter().map(move |&to| (from, to));
        let pairs = machines.iter().flat_map(from);
        pairs.filter(|(from, to)| from != to).collect()
    }

    pub(crate) fn brokers(&self) -> impl Iterator<Item = i32> {
        self.nodes
            .iter()
            .filter(|node| node.is_broker)
            .map(|node| node.id)
    }

    pub(crate) fn controllers(&self) -> impl Iterator<Item = i32> {
        self.nodes
            .iter()
            .filter(|node| node.is_controller)
            .map(|node| node.id)
    }
}

/// Two of five seeds do, whatever their other clients and their settings.
pub(crate) fn has_share_group(seed: u64) -> bool {
    seed % 5 >= 3
}

/// The seeds with short times that have no tuner.
pub(crate) fn has_tight_fetches(seed: u64) -> bool {
    seed % 7 == 2
}

/// A quarter of the seeds with short times. With the default settings, compaction runs too seldom.
pub(crate) fn has_missed_removals(seed: u64) -> bool {
    seed % 28 < 3
}

/// Half of the seeds with short times.
pub(crate) fn has_slow_copies(seed: u64) -> bool {
    seed % 28 >= 14 && !runs_defaults(seed)
}

pub(crate) fn one_of<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

/// How often each of some choices comes up in this seed.
#[derive(Debug, Clone)]
pub(crate) struct Weights<T>(Vec<(T, u32)>);

impl<T: Clone> Weights<T> {
    /// Varies the usual weights. Some seeds keep nearly all choices and some only one, so that rare combinations
    /// come up.
    pub(crate) fn draw(rng: &mut Rng, usual: &[(T, u32)]) -> Self {
        assert!(usual.iter().any(|(_, weight)| *weight > 0), "no choice");
        let kept_percent = one_of(rng, &[15, 40, 70, 100]);
        let mut weights = Vec::new();
        while weights.is_empty() {
            for (choice, weight) in usual {
                if *weight > 0 && rng.u8(..100) < kept_percent {
                    weights.push((choice.clone(), weight << rng.u8(..3)));
                }
            }
        }
        Self(weights)
    }

    pub(crate) fn of(weights: &[(T, u32)]) -> Self {
        Self(weights.to_vec())
    }

    pub(crate) fn pick(&self, rng: &mut Rng) -> T {
        let mut point = rng.u32(..self.0.iter().map(|(_, weight)| weight).sum::<u32>());
        for (choice, weight) in &self.0 {
            match point.checked_sub(*weight) {
                Some(rest) => point = rest,
                None => return choice.clone(),
            }
        }
        unreachable!("the point is below the sum")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plan_has_three_brokers_and_no_idle_node() {
        for seed in 0..500 {
            let plan = Plan::draw(seed, &mut Rng::with_seed(seed), None, None);
            assert!(plan.brokers().count() >= 3, "{plan:?}");
            assert!(plan.nodes.iter().all(|n| n.is_broker || n.is_controller));
        }
    }

    #[test]
    fn every_size_of_the_quorum_comes_up_with_both_ways_to_change_it() {
        let shape = |seed| {
            let plan = Plan::draw(seed, &mut Rng::with_seed(seed), None, None);
            (plan.controllers().count(), plan.voters_by == VotersBy::List)
        };
        let wanted = [1, 2, 3, 5]
            .map(|size| [(size, false), (size, true)])
            .concat();
        assert_eq!(
            BTreeSet::from_iter((0..250).map(shape)),
            BTreeSet::from_iter(wanted)
        );
    }

    #[test]
    fn every_combination_of_choices_comes_up_in_some_seed() {
        let picked = |seed| -> BTreeSet<char> {
            let rng = &mut Rng::with_seed(seed);
            let weights = Weights::draw(rng, &[('a', 1), ('b', 2), ('c', 3), ('x', 0)]);
            (0..300).map(|_| weights.pick(rng)).collect()
        };
        assert_eq!((0..200).map(picked).collect::<BTreeSet<_>>().len(), 7);
    }
}
