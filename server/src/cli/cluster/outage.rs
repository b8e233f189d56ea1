//! Which nodes of the cluster are down, and what that means for its clients.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::time::Duration;

use super::children::print_line;
use super::plan::NodePlan;
use crate::cli::ready::program;
use crate::cli::secure::quoted;

/// How often the ports of the nodes that have ended are tried.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// Reports the nodes that end. One that the user starts again is no child of this process, so its port is watched.
pub(super) struct Outages<'a> {
    nodes: &'a [NodePlan],
    /// The nodes whose child processes have exited.
    exited: BTreeSet<u16>,
    /// Those of them that do not run now.
    down: BTreeSet<u16>,
}

impl<'a> Outages<'a> {
    pub(super) fn new(nodes: &'a [NodePlan]) -> Self {
        Self {
            nodes,
            exited: BTreeSet::new(),
            down: BTreeSet::new(),
        }
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &NodePlan> {
        (self.nodes.iter()).filter(|node| !self.down.contains(&node.id))
    }

    /// Whether there is any port to [`probe`](Self::probe).
    pub(super) fn is_watching(&self) -> bool {
        !self.exited.is_empty()
    }

    pub(super) fn on_exited(&mut self, id: u16, how: &str) {
        self.probe();
        self.exited.insert(id);
        self.down.insert(id);
        if let Some(node) = self.nodes.iter().find(|node| node.id == id) {
            self.report_end(node, how);
        }
    }

    /// Reports the nodes that the user has started or ended since the last call.
    pub(super) fn probe(&mut self) {
        for node in self.nodes {
            if !self.exited.contains(&node.id) {
                continue;
            }
            let is_listening = TcpStream::connect_timeout(&node.address, PROBE_INTERVAL).is_ok();
            if is_listening && self.down.remove(&node.id) {
                print_line(&node.name, "runs again; stop it where you started it");
            } else if !is_listening && self.down.insert(node.id) {
                self.report_end(node, "its port is closed");
            }
        }
    }

    fn report_end(&self, node: &NodePlan, how: &str) {
        print_line(&node.name, &format!("ended: {how}"));
        for line in consequences(self.nodes, &Vec::from_iter(self.running()), node) {
            print_line("cluster", &line);
        }
        let command = format!("{} start {}", program(), quoted(&node.properties_file));
        print_line(&node.name, &format!("start it again with: {command}"));
    }
}

/// What follows from the end of one of `all` nodes, as lines to print.
fn consequences(all: &[NodePlan], running: &[&NodePlan], ended: &NodePlan) -> Vec<String> {
    let count = |has_role: fn(&NodePlan) -> bool| {
        (
            running.iter().filter(|node| has_role(node)).count(),
            all.iter().filter(|node| has_role(node)).count(),
        )
    };
    let (brokers, all_brokers) = count(|node| node.is_broker);
    let (controllers, all_controllers) = count(|node| node.is_controller);
    let has_majority = controllers > all_controllers / 2;
    let effect = if !has_majority {
        "no majority of controllers: no leader can be elected and no ISR can change, so writes can time out"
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
    if ended.is_broker && brokers > 0 {
        if ended.is_controller && !has_majority {
            let advice = "to keep the controllers when brokers end, use --controllers 3 with a new --data-dir";
            lines.push(advice.to_owned());
        }
        let brokers = running.iter().filter(|node| node.is_broker);
        let addresses = Vec::from_iter(brokers.map(|node| node.address.to_string()));
        lines.push(format!("clients can connect to {}", addresses.join(",")));
    }
    lines
}
