//! What faults that overlap must agree on: who has which node, and how much data may be lost.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use parking_lot::Mutex;
use simulation_machine::disk::Backup;
use simulation_machine::now_ms;

use crate::cluster::Cluster;
use crate::exposure::Loss;
use crate::node::Node;
use crate::plan::{NodePlan, one_of};
use crate::settings::Timing;
pub(super) use crate::story::announce;

pub(super) fn wait(ms: u64) {
    std::thread::sleep(Duration::from_millis(ms));
}

/// How long a fault lasts: a moment, less than a broker's session, or more.
pub(super) fn duration_ms(rng: &mut Rng) -> u64 {
    let session = Timing::of_seed().session_ms;
    let (least, most) = one_of(
        rng,
        &[
            (1, 200),
            (200, 3000),
            (session, session + 2000),
            (3000, session + 6000),
        ],
    );
    rng.u64(least..most)
}

#[derive(Default)]
struct State {
    running_faults: usize,
    /// The running fault admits no other.
    is_exclusive: bool,
    claimed: BTreeSet<i32>,
    backups: BTreeMap<i32, Arc<Backup>>,
}

pub(super) struct Stage<'a> {
    pub(super) cluster: &'a Cluster,
    max_claimed_nodes: usize,
    max_damaged_nodes: usize,
    state: Mutex<State>,
}

/// The right to stop and start a node. It must run again when this is dropped.
pub(super) struct Claim<'a> {
    node: &'a Arc<Node>,
    state: &'a Mutex<State>,
}

impl Deref for Claim<'_> {
    type Target = Arc<Node>;

    fn deref(&self) -> &Arc<Node> {
        self.node
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.state.lock().claimed.remove(&self.node.plan.id);
    }
}

impl<'a> Stage<'a> {
    pub(super) fn new(cluster: &'a Cluster, rng: &mut Rng) -> Self {
        Self {
            cluster,
            max_claimed_nodes: one_of(rng, &[1, 2, 2, usize::MAX]),
            // With one, no topic with min.insync.replicas=2 has an excuse.
            max_damaged_nodes: one_of(rng, &[1, 1, usize::MAX]),
            state: Mutex::default(),
        }
    }

    pub(super) fn run(&self, fault: impl FnOnce() -> Option<()>) {
        let mut state = self.state.lock();
        if !state.is_exclusive {
            state.running_faults += 1;
            parking_lot::MutexGuard::unlocked(&mut state, fault);
            state.running_faults -= 1;
            state.is_exclusive = false;
        }
    }

    /// Keeps other faults out until the calling one ends, if the cluster is whole and no other runs.
    pub(super) fn make_exclusive(&self) -> Option<()> {
        let mut state = self.state.lock();
        let is_calm = state.running_faults == 1 && self.cluster.unhealthy().is_none();
        is_calm.then(|| {
            state.is_exclusive = true;
            self.cluster.network.spare_connections();
        })
    }

    /// Notices that losses have healed, and now and then has a node backed up or its page cache written out.
    pub(super) fn between_faults(&self, rng: &mut Rng) {
        if self.state.lock().claimed.is_empty() && self.cluster.observer.unhealthy().is_none() {
            self.cluster.exposure.on_healed(now_ms());
        }
        let node = self.any_node(rng);
        let id = node.plan.id;
        if self.state.lock().claimed.contains(&id) {
            return;
        }
        if self.backup(id).is_none() {
            tracing::info!("a backup of node {id} is taken");
            let backup = Arc::new(node.disk.backup());
            self.state.lock().backups.insert(id, backup);
        } else if rng.u8(..4) == 0 {
            tracing::info!("the kernel of node {id} writes out its page cache");
            node.disk.sync_everything();
        }
    }

    pub(super) fn backup(&self, id: i32) -> Option<Arc<Backup>> {
        self.state.lock().backups.get(&id).cloned()
    }

    /// The active controller somewhat more often than the others.
    pub(super) fn any_node(&self, rng: &mut Rng) -> &'a Arc<Node> {
        let nodes = &self.cluster.nodes;
        let active = self.cluster.observer.active_controller();
        let favoured = nodes.iter().find(|node| Some(node.plan.id) == active);
        favoured
            .filter(|_| rng.u8(..8) == 0)
            .unwrap_or_else(|| &nodes[rng.usize(..nodes.len())])
    }

    /// One of the free nodes that `fits`.
    pub(super) fn claim(
        &self,
        rng: &mut Rng,
        fits: impl Fn(NodePlan) -> bool,
    ) -> Option<Claim<'_>> {
        if self.state.lock().claimed.len() >= self.max_claimed_nodes {
            return None;
        }
        let candidates = (0..16).map(|_| self.any_node(rng));
        candidates
            .filter(|node| fits(node.roles()))
            .find_map(|node| self.try_claim(node))
    }

    /// All free nodes.
    pub(super) fn claim_all(&self) -> Vec<Claim<'_>> {
        self.cluster
            .nodes
            .iter()
            .filter_map(|node| self.try_claim(node))
            .collect()
    }

    /// This very node, if it is free, however many others are claimed.
    pub(super) fn claim_node(&self, id: i32) -> Option<Claim<'_>> {
        self.try_claim(self.cluster.node(id))
    }

    fn try_claim(&self, node: &'a Arc<Node>) -> Option<Claim<'_>> {
        let state = &self.state;
        let is_free = state.lock().claimed.insert(node.plan.id);
        is_free.then(|| Claim { node, state })
    }

    /// Whether this round lets the node lose records now.
    pub(super) fn may_damage(&self, node: NodePlan) -> bool {
        let damaged = self.cluster.exposure.damaged_nodes();
        !node.is_broker || damaged.contains(&node.id) || damaged.len() < self.max_damaged_nodes
    }

    /// Notes that the node is about to lose records.
    pub(super) fn damage(&self, node: NodePlan, loss: Loss) {
        if node.is_broker {
            self.cluster.exposure.on_loss(node.id, loss);
        }
    }
}
