//! Which nodes of the cluster are down, and what that means for its clients.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::time::Duration;

use super::plan::NodePlan;

/// How often the ports of the nodes that have ended are tried.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) const NO_MAJORITY: &str = "no majority of controllers: no leader can be elected and no ISR can change, so writes can time out";

/// The nodes that have ended. One that the user starts by hand is no child of this process, so its port is watched.
pub(super) struct Outages<'a> {
    nodes: &'a [NodePlan],
    down: BTreeSet<u16>,
}

impl<'a> Outages<'a> {
    pub(super) fn new(nodes: &'a [NodePlan]) -> Self {
        Self {
            nodes,
            down: BTreeSet::new(),
        }
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &'a NodePlan> {
        (self.nodes.iter()).filter(|node| !self.is_down(node.id))
    }

    pub(super) fn is_down(&self, id: u16) -> bool {
        self.down.contains(&id)
    }

    pub(super) fn has_majority(&self) -> bool {
        let (running, all) = self.count(|node| node.is_controller);
        running > all / 2
    }

    pub(super) fn on_exited(&mut self, id: u16) {
        self.down.insert(id);
    }

    pub(super) fn on_started(&mut self, id: u16) {
        self.down.remove(&id);
    }

    /// Finds a node that the user has started or ended by hand since the last call.
    pub(super) fn probe(&mut self, is_child: impl Fn(u16) -> bool) -> Option<&'a NodePlan> {
        let mut exited = self.nodes.iter().filter(|node| !is_child(node.id));
        let changed = exited.find(|node| {
            let is_listening = TcpStream::connect_timeout(&node.address, PROBE_INTERVAL).is_ok();
            is_listening == self.is_down(node.id)
        })?;
        if !self.down.remove(&changed.id) {
            self.down.insert(changed.id);
        }
        Some(changed)
    }

    /// How many of the nodes with a role are running, and how many there are.
    fn count(&self, has_role: fn(&NodePlan) -> bool) -> (usize, usize) {
        (
            self.running().filter(|node| has_role(node)).count(),
            self.nodes.iter().filter(|node| has_role(node)).count(),
        )
    }

    /// What follows from the end of a node, as lines to print.
    pub(super) fn consequences(&self, ended: &NodePlan) -> Vec<String> {
        let (brokers, all_brokers) = self.count(|node| node.is_broker);
        let (controllers, all_controllers) = self.count(|node| node.is_controller);
        let effect = if !self.has_majority() {
            NO_MAJORITY
        } else if brokers == 0 {
            "all partitions are offline"
        } else if ended.is_broker {
            "in-sync replicas take over its partitions; where fewer than min.insync.replicas are left, acks=all gets \
             NOT_ENOUGH_REPLICAS"
        } else {
            "the other controllers are a majority, so the cluster keeps working"
        };
        let mut lines = vec![
            format!(
                "{brokers} of {all_brokers} brokers and {controllers} of {all_controllers} controllers are running"
            ),
            effect.to_owned(),
        ];
        lines.extend(self.advice_on_controllers(ended).map(str::to_owned));
        if ended.is_broker && brokers > 0 {
            let brokers = self.running().filter(|node| node.is_broker);
            let addresses = Vec::from_iter(brokers.map(|node| node.address.to_string()));
            lines.push(format!("clients can connect to {}", addresses.join(",")));
        }
        lines
    }

    /// If the end of a broker has cost the majority of the controllers, how to avoid that.
    pub(super) fn advice_on_controllers(&self, ended: &NodePlan) -> Option<&'static str> {
        let has_brokers = self.running().any(|node| node.is_broker);
        (ended.is_broker && ended.is_controller && has_brokers && !self.has_majority()).then_some(
            "to keep the controllers when brokers end, use --controllers 3 with a new --data-dir",
        )
    }
}
