//! The machines of a seed, the network between them, and those who watch them.

use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::Duration;

use fastrand::Rng;
use simulation_machine::network::Network;
use simulation_machine::now_ms;

use crate::exposure::Exposure;
use crate::invariants::Observer;
use crate::node::Node;
use crate::plan::{Plan, one_of};
use crate::quorum::Quorum;
use crate::{settings, story};

/// After the last fault, the cluster must be whole within this time.
const HEALING_TIMEOUT_MS: u64 = 60_000;
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct Cluster {
    pub(crate) plan: Plan,
    pub(crate) nodes: Vec<Arc<Node>>,
    pub(crate) quorum: Arc<Quorum>,
    pub(crate) network: Network,
    pub(crate) observer: Observer,
    pub(crate) exposure: Exposure,
}

impl Cluster {
    /// No node runs yet.
    pub(crate) fn new(plan: Plan, rng: &mut Rng) -> Self {
        let exposure = Exposure::default();
        let observer = Observer::new(&plan, exposure.clone());
        let network = Network::start(one_of(rng, &[1, 4, 25]));
        let common = match plan.event {
            Some(event) => settings::shipped_with(event.settings()),
            None => settings::draw_common(plan.seed, rng),
        };
        let text: Vec<_> = common
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        tracing::info!("{}", text.join(" "));
        let new = |&plan| {
            let node = Arc::new(Node::new(
                plan,
                common.clone(),
                network.clone(),
                observer.clone(),
                exposure.clone(),
            ));
            node.set_wall_clock_offset(rng.i64(-500..500));
            node
        };
        let nodes = Vec::from_iter(plan.nodes.iter().map(new));
        Self {
            quorum: Quorum::start(nodes.clone(), network.clone(), observer.clone()),
            nodes,
            plan,
            network,
            observer,
            exposure,
        }
    }

    /// The first start of all nodes together.
    pub(crate) fn start(&self, rng: &mut Rng) {
        let voters = self.plan.controllers().collect();
        self.quorum.found(voters, self.plan.voters_by, rng);
        self.nodes.iter().for_each(Node::start);
    }

    pub(crate) fn node(&self, id: i32) -> &Arc<Node> {
        let node = self.nodes.iter().find(|node| node.plan.id == id);
        node.expect("a node of the plan")
    }

    /// The controllers that vote; during a change, the old and the new ones.
    pub(crate) fn voters(&self) -> Vec<i32> {
        self.quorum.voters().into_iter().collect()
    }

    /// Whether the quorum has a majority without these nodes.
    pub(crate) fn can_spare(&self, ids: &[i32]) -> bool {
        let voters = self.voters();
        2 * ids.iter().filter(|id| voters.contains(id)).count() < voters.len()
    }

    /// Why the cluster is not whole; `None` when it is.
    pub(crate) fn unhealthy(&self) -> Option<String> {
        self.observer
            .unhealthy()
            .or_else(|| self.quorum.unsettled())
    }

    /// Waits until all nodes serve, the wanted voters vote, and every partition has a leader and a full ISR, or fails
    /// the seed.
    pub(crate) fn wait_until_whole(&self) {
        let deadline = now_ms() + HEALING_TIMEOUT_MS;
        while let Some(reason) = self.unhealthy() {
            if now_ms() >= deadline {
                story::fail(
                    "available again",
                    format_args!("{HEALING_TIMEOUT_MS} ms after the last fault: {reason}"),
                );
            }
            sleep(HEALTH_CHECK_INTERVAL);
        }
        tracing::info!("the cluster is whole");
        self.exposure.on_healed(now_ms());
    }

    /// Stops all nodes in order, the controllers last.
    pub(crate) fn stop(&self) {
        for is_controller in [false, true] {
            thread::scope(|scope| {
                for node in self
                    .nodes
                    .iter()
                    .filter(|node| node.roles().is_controller == is_controller)
                {
                    scope.spawn(|| node.stop());
                }
            });
        }
    }
}
