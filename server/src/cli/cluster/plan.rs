//! Which nodes a cluster on one machine has, and the settings of each.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::path::{Path, PathBuf};

use highwater_config::parse_properties;

/// Every client listener is this many ports after the one before it; the controller listener lies between.
const PORTS_PER_NODE: u16 = 2;
pub(super) const MAX_BROKERS: u16 = 99;
/// More controllers than this make a quorum slower, not safer.
pub(super) const MAX_CONTROLLERS: u16 = 5;
/// The id of the first dedicated controller, above that of any broker.
pub(super) const FIRST_DEDICATED_ID: u16 = 101;
/// Copies that a topic has unless it asks for another number.
const REPLICATION_FACTOR: u16 = 3;

/// Which nodes are the controllers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Controllers {
    /// The first 1, 3 or 5 brokers.
    Combined,
    /// So many nodes that are not brokers.
    Dedicated(u16),
}

/// What a cluster is made from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ClusterPlan {
    pub(super) brokers: u16,
    pub(super) controllers: Controllers,
    /// Client port of the first broker.
    pub(super) first_port: u16,
    /// With `--console`, the HTTP port of the first broker.
    pub(super) first_console_port: Option<u16>,
    /// With `--schema-registry`, the registry's port on the first broker.
    pub(super) first_registry_port: Option<u16>,
    /// Where the data folders and the properties files lie.
    pub(super) data_dir: PathBuf,
    /// `key=value` settings of every node; they win.
    pub(super) overrides: Vec<String>,
    /// The internal topics that a run with fewer brokers has left with too few replicas.
    pub(super) short_topics: Vec<&'static str>,
    /// The brokers that have data in the folder, but are not started.
    pub(super) absent: Vec<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NodePlan {
    /// `node.id`, from 1.
    pub(super) id: u16,
    /// Name of its folder and prefix of its log lines.
    pub(super) name: String,
    pub(super) is_broker: bool,
    pub(super) is_controller: bool,
    /// What clients connect to, or the only listener of a dedicated controller.
    pub(super) address: SocketAddr,
    /// Its data folder.
    pub(super) log_dir: PathBuf,
    pub(super) properties_file: PathBuf,
    /// What the file holds.
    pub(super) properties: String,
}

impl ClusterPlan {
    /// The nodes by ascending id.
    ///
    /// # Errors
    /// A sentence, when the ports do not fit below 65536 or an override is no `key=value`.
    pub(super) fn nodes(&self) -> Result<Vec<NodePlan>, String> {
        let voters = self.voters();
        let ports_after_first =
            PORTS_PER_NODE.checked_mul(self.brokers.max(voters.end - voters.start));
        ports_after_first
            .and_then(|ports| self.first_port.checked_add(ports))
            .ok_or_else(|| {
                format!(
                    "{} brokers starting at port {} would need ports above 65535",
                    self.brokers, self.first_port
                )
            })?;
        if let Some(text) = self.overrides.iter().find(|text| !text.contains('=')) {
            return Err(highwater_config::ConfigError::malformed_override(text).to_string());
        }
        let dedicated = voters.filter(|id| !self.is_broker(*id));
        Ok((1..=self.brokers)
            .chain(dedicated)
            .map(|id| self.node(id))
            .collect())
    }

    /// Addresses of all brokers, as `bootstrap.servers` wants them.
    pub(super) fn bootstrap_servers(&self) -> String {
        let addresses = (1..=self.brokers).map(|id| format!("127.0.0.1:{}", self.client_port(id)));
        addresses.collect::<Vec<_>>().join(",")
    }

    /// The ports of all listeners.
    pub(super) fn ports(&self) -> impl Iterator<Item = u16> {
        let of_brokers = (1..=self.brokers).map(|id| self.client_port(id));
        of_brokers.chain(self.voters().map(|id| self.controller_port(id)))
    }

    /// The HTTP port of a broker, with `--console`.
    pub(super) fn console_port(&self, id: u16) -> Option<u16> {
        self.first_console_port
            .filter(|_| self.is_broker(id))?
            .checked_add(id - 1)
    }

    pub(super) fn registry_port(&self, id: u16) -> Option<u16> {
        self.first_registry_port
            .filter(|_| self.is_broker(id))?
            .checked_add(id - 1)
    }

    fn client_port(&self, id: u16) -> u16 {
        self.first_port + PORTS_PER_NODE * (id - 1)
    }

    fn controller_port(&self, id: u16) -> u16 {
        self.first_port + PORTS_PER_NODE * (id - self.voters().start) + 1
    }

    fn is_broker(&self, id: u16) -> bool {
        id <= self.brokers
    }

    /// The ids of the controllers.
    fn voters(&self) -> Range<u16> {
        let (first, count) = match self.controllers {
            Controllers::Combined => (1, combined_voters(self.brokers)),
            Controllers::Dedicated(count) => (FIRST_DEDICATED_ID, count),
        };
        first..first + count
    }

    fn node(&self, id: u16) -> NodePlan {
        let name = node_name(id);
        let log_dir = self.data_dir.join(&name);
        let port = if self.is_broker(id) {
            self.client_port(id)
        } else {
            self.controller_port(id)
        };
        NodePlan {
            id,
            is_broker: self.is_broker(id),
            is_controller: self.voters().contains(&id),
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
            properties_file: self.data_dir.join(format!("{name}.properties")),
            properties: self.properties(id, &log_dir),
            log_dir,
            name,
        }
    }

    fn properties(&self, id: u16, log_dir: &Path) -> String {
        let voters: Vec<String> = self
            .voters()
            .map(|voter| format!("{voter}@127.0.0.1:{}", self.controller_port(voter)))
            .collect();
        let (mut roles, mut listeners) = (Vec::new(), Vec::new());
        if self.is_broker(id) {
            roles.push("broker");
            listeners.push(format!("PLAINTEXT://127.0.0.1:{}", self.client_port(id)));
        }
        if self.voters().contains(&id) {
            roles.push("controller");
            listeners.push(format!(
                "CONTROLLER://127.0.0.1:{}",
                self.controller_port(id)
            ));
        }
        let factor = replication_factor(self.brokers).to_string();
        // Two copies before an answer where a third may be down.
        let state_min_isr = self.brokers.min(2).to_string();
        let settings = [
            ("process.roles", roles.join(",")),
            ("node.id", id.to_string()),
            ("controller.quorum.voters", voters.join(",")),
            ("listeners", listeners.join(",")),
            ("advertised.listeners", listeners[0].clone()),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned(),
            ),
            ("log.dirs", escape(&log_dir.display().to_string())),
            ("default.replication.factor", factor.clone()),
            ("offsets.topic.replication.factor", factor.clone()),
            (
                "share.coordinator.state.topic.replication.factor",
                factor.clone(),
            ),
            (
                "share.coordinator.state.topic.min.isr",
                state_min_isr.clone(),
            ),
            ("transaction.state.log.replication.factor", factor),
            ("transaction.state.log.min.isr", state_min_isr),
        ];
        let mut text = String::from(
            "# Written by `highwater cluster` at each start: use --override to change settings.\n",
        );
        for (key, value) in settings.iter().filter(|(key, _)| !self.is_left_out(key)) {
            let _ = writeln!(text, "{key}={value}");
        }
        if let Some(port) = self.console_port(id) {
            let _ = writeln!(
                text,
                "http.listeners=127.0.0.1:{port}\nhttp.console.access=write"
            );
        }
        if let Some(port) = self.registry_port(id) {
            let _ = writeln!(text, "schema.registry.listeners=127.0.0.1:{port}");
        }
        // The last line of a key counts.
        for setting in &self.overrides {
            let _ = writeln!(text, "{setting}");
        }
        text
    }

    /// Two brokers choose the factors of the internal topics themselves, so that one of them can be drained. A cluster
    /// that has just been enlarged sets them, which ends the growth that an earlier release may have planned.
    fn is_left_out(&self, key: &str) -> bool {
        let is_factor = key.ends_with(".replication.factor") && key != "default.replication.factor";
        is_factor && self.brokers == 2 && self.short_topics.is_empty()
    }
}

impl NodePlan {
    /// The value that the node's file gives a key, with the overrides.
    pub(super) fn setting(&self, key: &str) -> Option<String> {
        setting(&self.properties, key)
    }

    /// Its name in a sentence, such as "broker 2".
    pub(super) fn title(&self) -> String {
        self.name.replace('-', " ")
    }
}

/// The value of a key in a properties file, whose last line counts. `None` also if the node will refuse the file.
pub(super) fn setting(properties: &str, key: &str) -> Option<String> {
    let entries = parse_properties(properties.as_bytes()).ok()?;
    let (_, value) = entries.into_iter().rfind(|(name, _)| name == key)?;
    Some(value.trim().to_owned())
}

/// How many of so many `brokers` are controllers too, if none is dedicated: an odd number, so that each one counts.
pub(super) fn combined_voters(brokers: u16) -> u16 {
    let most = brokers.min(MAX_CONTROLLERS);
    most - u16::from(most.is_multiple_of(2))
}

/// The replicas of a topic that asks for no number, in a cluster of so many `brokers`.
pub(super) fn replication_factor(brokers: u16) -> u16 {
    brokers.min(REPLICATION_FACTOR)
}

pub(super) fn node_name(id: u16) -> String {
    if id < FIRST_DEDICATED_ID {
        format!("broker-{id}")
    } else {
        format!("controller-{id}")
    }
}

/// A backslash begins an escape in a properties file.
fn escape(value: &str) -> String {
    value.replace('\\', "\\\\")
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn plan(brokers: u16) -> ClusterPlan {
        ClusterPlan {
            brokers,
            controllers: Controllers::Combined,
            first_port: 9092,
            first_console_port: None,
            first_registry_port: None,
            data_dir: PathBuf::from("/data"),
            overrides: vec!["min.insync.replicas=2".to_owned()],
            short_topics: Vec::new(),
            absent: Vec::new(),
        }
    }

    fn setting<'a>(node: &'a NodePlan, key: &str) -> Option<&'a str> {
        let mut lines = node.properties.lines();
        lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
    }

    #[test]
    fn three_brokers_are_three_controllers_on_ports_of_their_own() {
        let nodes = plan(3).nodes().expect("a cluster");
        let addresses: Vec<_> = nodes.iter().map(|node| node.address.to_string()).collect();
        assert_eq!(
            addresses,
            ["127.0.0.1:9092", "127.0.0.1:9094", "127.0.0.1:9096"]
        );
        assert_eq!(plan(3).bootstrap_servers(), addresses.join(","));
        let mut ports: Vec<u16> = plan(3).ports().collect();
        ports.sort_unstable();
        assert!(ports.into_iter().eq(9092..9098));
        assert_eq!(plan(4).ports().count(), 4 + 3);
        for node in &nodes {
            assert_eq!(setting(node, "process.roles"), Some("broker,controller"));
            assert_eq!(
                setting(node, "controller.quorum.voters"),
                Some("1@127.0.0.1:9093,2@127.0.0.1:9095,3@127.0.0.1:9097")
            );
            assert_eq!(setting(node, "offsets.topic.replication.factor"), Some("3"));
            assert_eq!(setting(node, "min.insync.replicas"), Some("2"));
        }
        assert_eq!(
            setting(&nodes[1], "listeners"),
            Some("PLAINTEXT://127.0.0.1:9094,CONTROLLER://127.0.0.1:9095")
        );
        assert_eq!(setting(&nodes[1], "log.dirs"), Some("/data/broker-2"));
    }

    #[test]
    fn an_even_number_of_brokers_has_an_odd_number_of_controllers() {
        for (brokers, controllers) in [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (8, 5)] {
            let nodes = plan(brokers).nodes().expect("a cluster");
            let roles = nodes.iter().map(|node| setting(node, "process.roles"));
            let both = roles
                .filter(|roles| *roles == Some("broker,controller"))
                .count();
            assert_eq!(both, controllers, "{brokers} brokers");
        }
        let nodes = plan(4).nodes().expect("a cluster");
        assert_eq!(
            setting(&nodes[3], "listeners"),
            Some("PLAINTEXT://127.0.0.1:9098")
        );
    }

    #[test]
    fn only_two_brokers_leave_their_internal_topics_free_to_shrink() {
        for (brokers, size, factor) in [(1, "1", Some("1")), (2, "2", None)] {
            let node = &plan(brokers).nodes().expect("a cluster")[0];
            assert_eq!(setting(node, "default.replication.factor"), Some(size));
            assert_eq!(setting(node, "offsets.topic.replication.factor"), factor);
            assert_eq!(setting(node, "transaction.state.log.min.isr"), Some(size));
        }
    }

    #[test]
    fn ports_and_overrides_are_checked() {
        let beyond = ClusterPlan {
            first_port: 65_530,
            ..plan(3)
        };
        assert!(
            beyond
                .nodes()
                .expect_err("too high")
                .contains("above 65535")
        );
        let wrong = ClusterPlan {
            overrides: vec!["a".to_owned()],
            ..plan(3)
        };
        assert!(wrong.nodes().expect_err("no value").contains("key=value"));
    }
}
