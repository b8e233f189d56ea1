//! The roles and addresses of the nodes of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use highwater_host::held_port::HeldPort;

use super::process::reserve_port;

/// The ports of each kind of listener, by node id. They stay reserved while nodes restart.
pub(super) struct Layout {
    brokers: BTreeMap<usize, HeldPort>,
    logins: BTreeMap<usize, HeldPort>,
    controllers: BTreeMap<usize, HeldPort>,
}

fn reserve<'a>(ids: impl IntoIterator<Item = &'a usize>) -> BTreeMap<usize, HeldPort> {
    ids.into_iter().map(|id| (*id, reserve_port().0)).collect()
}

impl Layout {
    pub(super) fn new(brokers: &[usize], controllers: &[usize]) -> Self {
        Self {
            brokers: reserve(brokers),
            logins: BTreeMap::new(),
            controllers: reserve(controllers),
        }
    }

    /// Gives each broker a listener with SASL too.
    pub(super) fn with_logins(mut self) -> Self {
        self.logins = reserve(self.brokers.keys());
        self
    }

    pub(super) fn ids(&self) -> BTreeSet<usize> {
        let ids = self.brokers.keys().chain(self.controllers.keys());
        ids.copied().collect()
    }

    pub(super) fn broker(&self, id: usize) -> SocketAddr {
        self.brokers[&id].address()
    }

    pub(super) fn login(&self, id: usize) -> SocketAddr {
        self.logins[&id].address()
    }

    /// The value of `listeners`.
    pub(super) fn listeners(&self, id: usize) -> String {
        let kinds = [
            ("PLAINTEXT", &self.brokers),
            ("SASL_PLAINTEXT", &self.logins),
            ("CONTROLLER", &self.controllers),
        ];
        let listeners = kinds
            .iter()
            .filter_map(|(name, ports)| Some(format!("{name}://{}", ports.get(&id)?.address())));
        Vec::from_iter(listeners).join(",")
    }

    /// The value of `controller.quorum.voters`.
    pub(super) fn voters(&self) -> String {
        let ports = self.controllers.iter();
        Vec::from_iter(ports.map(|(id, port)| format!("{id}@{}", port.address()))).join(",")
    }

    /// The lines of a properties file that give a node its place in the cluster, without a line break at the end.
    pub(super) fn properties(&self, id: usize) -> String {
        let roles = [
            self.brokers.contains_key(&id).then_some("broker"),
            self.controllers.contains_key(&id).then_some("controller"),
        ];
        format!(
            "node.id={id}\nprocess.roles={}\nlisteners={}\ncontroller.quorum.voters={}\n\
             controller.listener.names=CONTROLLER",
            Vec::from_iter(roles.into_iter().flatten()).join(","),
            self.listeners(id),
            self.voters()
        )
    }
}
