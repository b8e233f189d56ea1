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
use crate::{settings, story};

/// After the last fault, the cluster must be whole within this time.
const HEALING_TIMEOUT_MS: u64 = 60_000;
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct Cluster {
    pub(crate) plan: Plan,
    pub(crate) nodes: Vec<Arc<Node>>,
    pub(crate) network: Network,
    pub(crate) observer: Observer,
    pub(crate) exposure: Exposure,
}

impl Cluster {
    pub(crate) fn start(plan: Plan, rng: &mut Rng) -> Self {
        let exposure = Exposure::default();
        let observer = Observer::new(&plan, exposure.clone());
        let network = Network::start(one_of(rng, &[1, 4, 25]));
        let common = settings::draw_common(&plan, rng);
        let text: Vec<_> = common
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        tracing::info!("{}", text.join(" "));
        let start = |&plan| {
            let node = Arc::new(Node::new(
                plan,
                common.clone(),
                network.clone(),
                observer.clone(),
                exposure.clone(),
            ));
            node.set_wall_clock_offset(rng.i64(-500..500));
            node.start();
            node
        };
        Self {
            nodes: plan.nodes.iter().map(start).collect(),
            plan,
            network,
            observer,
            exposure,
        }
    }

    /// Waits until all nodes serve and every partition has a leader and a full ISR, or fails the seed.
    pub(crate) fn wait_until_whole(&self) {
        let deadline = now_ms() + HEALING_TIMEOUT_MS;
        while let Some(reason) = self.observer.unhealthy() {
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
                    .filter(|node| node.plan.is_controller == is_controller)
                {
                    scope.spawn(|| node.stop());
                }
            });
        }
    }
}
