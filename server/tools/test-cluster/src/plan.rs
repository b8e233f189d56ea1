//! What a cluster consists of, and the settings of each node.

use std::fmt::Display;
use std::path::PathBuf;

use anyhow::ensure;
use highwater_config::{DynamicConfig, REGISTRY_LISTENERS, StaticConfig};

/// The controller's node id. The controller is a separate node, so that it stays available whatever happens to the
/// brokers.
pub const CONTROLLER: i32 = 3001;
pub const MAX_BROKERS: i32 = 5;
/// The name of a broker's client listener.
pub(crate) const FOR_CLIENTS: &str = "CLIENTS";
pub(crate) const FOR_BROKERS: &str = "BROKERS";

/// The principal of every connection to the inter-broker and controller listeners, however it has authenticated. Such
/// connections come from nodes or from a test's admin client. With an authorizer, this principal is a super user, which
/// the clients under test must not be.
pub(crate) const NODE_PRINCIPAL: &str = "User:highwater-node";
/// Turns on strict mode for every test cluster.
const STRICT_VARIABLE: &str = "HIGHWATER_STRICT";
/// Gives every test cluster Kafka's timing.
const KAFKA_TIMING_VARIABLE: &str = "HIGHWATER_KAFKA_TIMING";
const HEARTBEAT_INTERVAL: &str = "broker.heartbeat.interval.ms";

/// The test cluster's default settings. docs/test-cluster.md lists the ones that differ from a broker's defaults.
const DEFAULTS: [(&str, &str); 10] = [
    (
        "listener.security.protocol.map",
        "CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    // A test can stop all brokers but one, and go on writing.
    ("min.insync.replicas", "1"),
    // A test that logs in to the brokers needs no further login.
    ("http.anonymous.access", "console,registry"),
    // A leader stays where a test has put it.
    ("auto.leader.rebalance.enable", "false"),
    ("log.scrub.interval.ms", "0"),
    (HEARTBEAT_INTERVAL, "400"),
    ("replica.fetch.backoff.ms", "50"),
    ("replica.fetch.wait.max.ms", "200"),
];

/// Kafka's defaults for the waits that a test cluster, or any broker of ours, otherwise shortens.
const KAFKA_TIMING: [(&str, &str); 7] = [
    ("group.initial.rebalance.delay.ms", "3000"),
    // An interval that is set is not shortened during a rebalance.
    ("group.consumer.heartbeat.interval.ms", "5000"),
    ("group.share.heartbeat.interval.ms", "5000"),
    ("group.streams.heartbeat.interval.ms", "5000"),
    (HEARTBEAT_INTERVAL, "2000"),
    ("replica.fetch.backoff.ms", "1000"),
    ("replica.fetch.wait.max.ms", "500"),
];

/// Settings that a test may not set, because they would conflict with settings that the cluster chooses.
const RIVALS: [&str; 6] = [
    "advertised.listeners",
    "broker.id",
    "controller.quorum.bootstrap.servers",
    "log.dir",
    "metadata.log.dir",
    "security.inter.broker.protocol",
];

/// Settings under their Kafka names. If a key is repeated, the last value wins.
pub type Settings = Vec<(String, String)>;

/// The size, data folder, ports and settings of a cluster.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The number of brokers. Broker ids start at 1.
    pub brokers: i32,
    /// An empty folder for the nodes' data.
    pub data_dir: PathBuf,
    /// The first of `2 * brokers + 1` consecutive ports: each broker's client listener, then each broker's inter-broker
    /// listener, then the controller's listener. If `None`, free ports are chosen.
    pub first_port: Option<u16>,
    /// The settings that all nodes share.
    pub settings: Settings,
}

/// Options for strict mode, the timing, and the ports of clients and consoles.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether a mistake in the test, such as an unknown setting, is an error instead of a warning.
    pub is_strict: bool,
    /// Whether failovers and rebalances take as long as in Apache Kafka.
    pub has_kafka_timing: bool,
    /// If set, each broker serves a console, on consecutive ports starting at this one. 0 chooses free ports.
    pub first_console_port: Option<u16>,
    /// The first of the brokers' consecutive ports for clients, unless [`Plan::first_port`] is set. 0 chooses free ports.
    pub first_client_port: u16,
}

impl Options {
    /// Options without consoles. Strict mode is on if `is_strict` or `HIGHWATER_STRICT` asks for it, and Kafka's timing
    /// if `HIGHWATER_KAFKA_TIMING` does.
    ///
    /// # Errors
    /// When a variable is neither true nor false, so that a typo cannot silently disable its option.
    pub fn new(is_strict: bool) -> anyhow::Result<Self> {
        Ok(Options {
            is_strict: is_on(STRICT_VARIABLE)? || is_strict,
            has_kafka_timing: is_on(KAFKA_TIMING_VARIABLE)?,
            first_console_port: None,
            first_client_port: 0,
        })
    }

    /// Returns `mistake` as an error in strict mode. Otherwise logs it and returns it as a warning.
    pub(crate) fn on_mistake<E: Display>(self, mistake: E) -> Result<Option<String>, E> {
        if self.is_strict {
            return Err(mistake);
        }
        tracing::warn!("{mistake}");
        Ok(Some(mistake.to_string()))
    }
}

fn is_on(variable: &str) -> anyhow::Result<bool> {
    let value = std::env::var_os(variable).unwrap_or_default();
    match value.to_string_lossy().trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "1" => Ok(true),
        "false" | "no" | "0" | "" => Ok(false),
        _ => anyhow::bail!("{variable}: true or false is expected"),
    }
}

impl Plan {
    /// Adds [`KAFKA_TIMING`] where the test has set nothing else.
    pub(crate) fn add_kafka_timing(&mut self) {
        for (key, value) in KAFKA_TIMING {
            // A session or a lag time that the test has shortened may end between two of Kafka's requests.
            let limit = match key {
                HEARTBEAT_INTERVAL => "broker.session.timeout.ms",
                _ if key.starts_with("replica.") => "replica.lag.time.max.ms",
                _ => key,
            };
            if !self.settings.iter().any(|(it, _)| it == key || it == limit) {
                self.settings.push((key.to_owned(), value.to_owned()));
            }
        }
    }

    /// A warning for each `listener.name.*` setting that names a listener that the cluster does not have.
    pub(crate) fn keys_of_unknown_listeners(&self) -> Vec<String> {
        let names = [FOR_CLIENTS, FOR_BROKERS, "CONTROLLER"];
        let complaint = |(key, _): &(String, String)| {
            let (name, _) = key.strip_prefix("listener.name.")?.split_once('.')?;
            let is_known = names.iter().any(|known| known.eq_ignore_ascii_case(name));
            (!is_known).then(|| {
                format!(
                    "{key} has no effect: the listeners are {}",
                    names.join(", ")
                )
            })
        };
        self.settings.iter().filter_map(complaint).collect()
    }

    /// A broker's configuration with placeholder ports, for use before the real ports are reserved.
    ///
    /// # Errors
    /// When a setting is invalid.
    pub fn sample_config(&self) -> anyhow::Result<StaticConfig> {
        let ports = Vec::from_iter((1..).take(2 * self.brokers as usize + 1));
        Ok(StaticConfig::from_entries(self.entries(
            1,
            &ports,
            &Settings::new(),
        )?)?)
    }

    /// The URL scheme and the first port of the brokers' schema registries, if the settings ask for them.
    pub(crate) fn registry(&self) -> anyhow::Result<Option<(&'static str, u16)>> {
        let registry =
            highwater_config::BrokerConfig::from_static(&self.sample_config()?)?.schema_registry;
        let has_tls = !registry.https.is_empty();
        let scheme = if has_tls { "https" } else { "http" };
        match &registry.listeners[..] {
            [] => Ok(None),
            [one] if one.host == "127.0.0.1" && one.port <= 65_400 => Ok(Some((scheme, one.port))),
            _ => anyhow::bail!("{REGISTRY_LISTENERS} must be 127.0.0.1 with a port up to 65400"),
        }
    }

    /// The folder of a node's data.
    pub fn log_dir(&self, node: i32) -> PathBuf {
        self.data_dir.join(node_name(node))
    }

    /// The configuration of a node. `ports` has the ports of all listeners, followed by those of any consoles. `own`
    /// has the node's overrides of the plan's settings.
    pub(crate) fn config(
        &self,
        node: i32,
        ports: &[u16],
        own: &Settings,
    ) -> anyhow::Result<DynamicConfig> {
        let config =
            DynamicConfig::new(StaticConfig::from_entries(self.entries(node, ports, own)?)?)?;
        config.static_config().check_protection(&config.current())?;
        Ok(config)
    }

    fn entries(&self, node: i32, ports: &[u16], own: &Settings) -> anyhow::Result<Settings> {
        let address = |index: i32| format!("127.0.0.1:{}", ports[index as usize]);
        let controller = address(2 * self.brokers);
        let (role, listeners) = match node {
            CONTROLLER => ("controller", format!("CONTROLLER://{controller}")),
            _ => {
                let (outer, inner) = (address(node - 1), address(self.brokers + node - 1));
                (
                    "broker",
                    format!("{FOR_CLIENTS}://{outer},{FOR_BROKERS}://{inner}"),
                )
            }
        };
        let log_dir = self.log_dir(node).into_os_string().into_string();
        let log_dir = log_dir.ok().filter(|text| !text.contains(','));
        let Some(log_dir) = log_dir else {
            anyhow::bail!(
                "the data directory path {} must be UTF-8, without a comma",
                self.data_dir.display()
            );
        };
        let mut fixed = vec![
            ("process.roles", role.to_owned()),
            ("node.id", node.to_string()),
            ("listeners", listeners),
            ("inter.broker.listener.name", FOR_BROKERS.to_owned()),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            (
                "controller.quorum.voters",
                format!("{CONTROLLER}@{controller}"),
            ),
            ("log.dirs", log_dir),
            // Fetch sessions are disabled: an incremental Fetch omits unchanged partitions, so a request fault could
            // not match them.
            ("max.incremental.fetch.session.cache.slots", "0".to_owned()),
        ];
        let console = ports.get((2 * self.brokers + node) as usize);
        fixed.extend(console.map(|port| ("http.listeners", format!("127.0.0.1:{port}"))));
        for (key, _) in &self.settings {
            let is_fixed = RIVALS.contains(&&**key) || fixed.iter().any(|(it, _)| it == key);
            ensure!(
                !is_fixed,
                "{key} cannot be set: the test cluster chooses it"
            );
        }
        let replicas = self.brokers.min(3).to_string();
        let factors = ["default", "offsets.topic", "transaction.state.log"]
            .map(|prefix| (format!("{prefix}.replication.factor"), replicas.clone()));
        let mut entries = Settings::from(DEFAULTS.map(|(key, value)| (key.into(), value.into())));
        entries.extend(factors);
        let given = |key: &str| {
            let last = self.settings.iter().rfind(|(it, _)| it == key);
            last.map_or("", |(_, value)| value.trim())
        };
        if console.is_some() {
            entries.push(("http.console.access".into(), "write".into()));
        }
        if !given("authorizer.class.name").is_empty() {
            entries
                .extend(console.map(|_| ("http.console.principal".into(), NODE_PRINCIPAL.into())));
            if !given(REGISTRY_LISTENERS).is_empty() {
                entries.push(("schema.registry.principal".into(), NODE_PRINCIPAL.into()));
            }
            fixed.push((
                "super.users",
                format!("{NODE_PRINCIPAL};{}", given("super.users")),
            ));
        }
        entries.extend(self.settings.iter().chain(own).cloned());
        entries.extend(
            fixed
                .into_iter()
                .map(|(key, value)| (key.to_owned(), value)),
        );
        if node == CONTROLLER {
            entries.retain(|(key, _)| !key.starts_with("http.") && !key.starts_with("schema."));
        }
        Ok(entries)
    }
}

/// A node's name, which is used for its folder and in its log lines.
pub fn node_name(node: i32) -> String {
    match node {
        CONTROLLER => "controller".to_owned(),
        broker => format!("broker-{broker}"),
    }
}
