//! The wrong rules of a firewall, and what each leaves healthy. Nothing here looks at the metadata.

use std::net::SocketAddr;

use fastrand::Rng;
use simulation_machine::network::Route;

use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, CONTROLLER_PORT, ip, one_of};
use crate::settings::Timing;

/// The longest pause of a client whose leader or coordinator has to be replaced, beyond the broker's session: for the
/// election of a controller, and for retries.
const MARGIN_MS: u64 = 15_000;
/// The longest pause of a client that the fault does not touch.
const NO_PAUSE_MS: u64 = 3000;

/// Brokers also fetch from each other at the port of the clients, whom no rule blocks.
const BOTH_PORTS: &[u16] = &[CLIENT_PORT, CONTROLLER_PORT];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    /// No node can connect to a controller.
    NoQuorum,
    /// No node can connect to this voter's controller.
    DeafController(i32),
    /// No node can connect to this broker, which still reaches the controller.
    DeafBroker(i32),
    /// This node can connect to no controller.
    MuteToControllers(i32),
    /// This broker can connect to no other broker.
    MuteToBrokers(i32),
    /// These nodes, which may be one, reach only each other.
    Isolated([i32; 2]),
}

/// What the clients of a partition may expect while a rule lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Promise {
    /// They never pause for longer.
    ServedWithin(u64),
    /// The leader stays, and in the end refuses `acks=all` with NOT_ENOUGH_REPLICAS.
    NotEnoughReplicas,
    /// Too few of its replicas are healthy.
    Nothing,
}

impl Rule {
    /// The kinds take turns by the seed. `None` if the cluster has no node that it can spare for this one.
    pub(super) fn draw(cluster: &Cluster, rng: &mut Rng) -> Option<Self> {
        let (voters, active) = (cluster.voters(), cluster.observer.active_controller()?);
        let brokers = Vec::from_iter(cluster.plan.brokers());
        let [broker, other] = [(); 2].map(|()| one_of(rng, &brokers));
        let node = one_of(rng, &[active, broker]);
        let rule = match cluster.plan.seed % 8 {
            // A sole voter stays active, and its own broker takes over from the others.
            0 if voters.len() == 1 && brokers.contains(&active) => return None,
            0 => Self::NoQuorum,
            1 => Self::DeafController(active),
            2 => Self::Isolated([broker; 2]),
            3 => Self::DeafBroker(broker),
            4 => Self::MuteToControllers(node),
            5 => Self::MuteToBrokers(broker),
            6 => Self::Isolated([node, one_of(rng, &[node, other])]),
            _ => Self::DeafController(one_of(rng, &voters)),
        };
        let spares_quorum = matches!(rule, Self::DeafBroker(_) | Self::MuteToBrokers(_));
        (spares_quorum || cluster.can_spare(&rule.struck())).then_some(rule)
    }

    /// The nodes that are not healthy.
    pub(super) fn struck(self) -> Vec<i32> {
        match self {
            Self::NoQuorum => Vec::new(),
            Self::DeafController(id)
            | Self::DeafBroker(id)
            | Self::MuteToControllers(id)
            | Self::MuteToBrokers(id) => vec![id],
            Self::Isolated([one, other]) if one == other => vec![one],
            Self::Isolated(ids) => ids.to_vec(),
        }
    }

    /// The ports of the node `to` that the node `from` cannot connect to.
    fn blocked_ports(self, from: i32, to: i32) -> &'static [u16] {
        match self {
            Self::NoQuorum => &[CONTROLLER_PORT],
            Self::DeafController(id) if to == id => &[CONTROLLER_PORT],
            Self::DeafBroker(id) if to == id => &[CLIENT_PORT],
            Self::MuteToControllers(id) if from == id => &[CONTROLLER_PORT],
            Self::MuteToBrokers(id) if from == id => &[CLIENT_PORT],
            Self::Isolated(ids) if ids.contains(&from) != ids.contains(&to) => BOTH_PORTS,
            _ => &[],
        }
    }

    pub(super) fn routes(self, cluster: &Cluster) -> Vec<Route> {
        let ids = Vec::from_iter(cluster.nodes.iter().map(|node| node.plan.id));
        let mut routes = Vec::new();
        for &from in &ids {
            for &to in ids.iter().filter(|to| **to != from) {
                let ports = self.blocked_ports(from, to).iter();
                routes.extend(ports.map(|port| (ip(from), SocketAddr::new(ip(to), *port))));
            }
        }
        routes
    }

    /// The longest pause that the rule may cause.
    pub(super) fn max_pause_ms(self) -> u64 {
        let timing = Timing::of_seed();
        match self {
            Self::NoQuorum => NO_PAUSE_MS,
            // A follower that lives but cannot fetch leaves the ISR by its lag.
            Self::DeafBroker(_) | Self::MuteToBrokers(_) => {
                timing.replica_lag_ms * 3 / 2 + MARGIN_MS
            }
            // A new controller gives the struck broker a whole session, and only then do its followers leave it.
            _ => 2 * timing.session_ms + MARGIN_MS,
        }
    }

    /// For a partition whose `replicas` were all in sync under `leader` when the rule came.
    pub(super) fn promise(self, replicas: &[i32], leader: i32, min_isr: usize) -> Promise {
        let struck = self.struck();
        let healthy = replicas.iter().filter(|id| !struck.contains(id)).count();
        if self == Self::DeafBroker(leader) && min_isr > 1 {
            Promise::NotEnoughReplicas
        } else if healthy < min_isr {
            Promise::Nothing
        } else if healthy == replicas.len() {
            Promise::ServedWithin(NO_PAUSE_MS)
        } else {
            Promise::ServedWithin(self.max_pause_ms())
        }
    }
}
