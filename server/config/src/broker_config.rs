//! The configuration in effect, typed.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::path::PathBuf;

use highwater_types::log_config::{ConfigError as TopicConfigError, LogConfig, TOPIC_CONFIG_KEYS};

use crate::authorizer::{AuthorizerConfig, authorizer_config};
use crate::console::{self, ConsoleAccess};
use crate::consumer_groups::consumer_group_config;
use crate::cordon::{self, CORDONED_LOG_DIRS};
use crate::error::ConfigError;
use crate::http::{HTTP_LISTENERS, HttpAddress, HttpSecurityConfig, http_addresses};
use crate::keys;
use crate::layers::Layers;
use crate::listeners::{ListenerConfig, ListenerKeys, Listeners};
use crate::node::check_node_id;
use crate::roles::QuorumConfig;
use crate::schema_registry::SchemaRegistryConfig;
use crate::secret::Secret;
use crate::security::{SecurityConfig, listener_prefix};
use crate::settings::{ClientSecurity, ConsumerGroupConfig, ListenerLimits};
use crate::share::ShareConfig;
use crate::static_config::StaticConfig;
use crate::streams::StreamsConfig;

/// The type of the field for a key of this type, with or without a default.
macro_rules! field_type {
    ([Boolean $default:literal]) => { bool };
    ([Short $default:literal]) => { i16 };
    ([Int $default:literal]) => { i32 };
    ([Long $default:literal]) => { i64 };
    ([Double $default:literal]) => { f64 };
    ([Text $default:literal]) => { String };
    ([Password $default:literal]) => { Secret };
    ([$type:ident]) => { Option<field_type!([$type ""])> };
}

/// Defines [`BrokerConfig`], with a field for each row of the table of keys that names one.
macro_rules! broker_config {
    ($([$($field:ident)?] $key:literal $type:tt $doc:literal)*) => {
        /// The values in effect of the keys that act, each under its own name with underscores for dots.
        #[derive(Debug, Clone, PartialEq)]
        pub struct BrokerConfig {
            $($(
                #[doc = concat!("`", $key, "`: ", $doc)]
                pub $field: field_type!($type),
            )?)*
            /// `process.roles`, and the controllers of the cluster.
            pub quorum: QuorumConfig,
            /// `listeners`, `advertised.listeners` and their protocols, without the controller's.
            pub listeners: Vec<ListenerConfig>,
            /// The listeners that `controller.listener.names` names, in the order of that key.
            pub controller_listeners: Vec<ListenerConfig>,
            /// Name of the listener that brokers reach each other by: `inter.broker.listener.name`, or the one that
            /// is called as `security.inter.broker.protocol`, or the first; empty on a node that is no broker.
            pub inter_broker_listener_name: String,
            /// `log.dirs`, or `log.dir` when that is absent.
            pub log_dirs: Vec<PathBuf>,
            /// Those of `log_dirs` that `cordoned.log.dirs` names.
            pub cordoned_log_dirs: Vec<PathBuf>,
            /// `max.connections.per.ip.overrides`: connections that single addresses may hold open; names
            /// are resolved.
            pub max_connections_per_ip_overrides: BTreeMap<IpAddr, i32>,
            /// `http.listeners`: where the HTTP port listens.
            pub http_listeners: Vec<HttpAddress>,
            /// `http.console.access`.
            pub http_console_access: ConsoleAccess,
            /// `http.console.principal`.
            pub http_console_principal: Option<String>,
            /// The other `http.*` keys.
            pub http_security: HttpSecurityConfig,
            /// `schema.registry.*`.
            pub schema_registry: SchemaRegistryConfig,
            /// Defaults of topic configurations that the broker's own keys set, by the topic's key; for
            /// [`LogConfig::from_overrides`].
            pub topic_defaults: BTreeMap<&'static str, String>,
            /// `group.consumer.*` and `group.coordinator.rebalance.protocols`.
            pub consumer_groups: ConsumerGroupConfig,
            /// The keys of share groups and their coordinator.
            pub share: ShareConfig,
            /// `group.streams.*`.
            pub streams: StreamsConfig,
            /// `ssl.*` and `sasl.*`, for each listener.
            pub security: SecurityConfig,
            /// `max.connections` and `max.connection.creation.rate` of single listeners, by name.
            pub listener_limits: BTreeMap<String, ListenerLimits>,
            /// `None` without `authorizer.class.name`.
            pub authorizer: Option<AuthorizerConfig>,
            /// How this node connects to brokers. Plain until its stores are read; the same through every dynamic change.
            pub inter_broker_security: ClientSecurity,
            /// How this node connects to controllers; otherwise like `inter_broker_security`.
            pub controller_security: ClientSecurity,
        }

        /// The keys that have a field of their own, and its name.
        #[cfg(test)]
        const FIELDS: &[(&str, &str)] = &[$($(($key, stringify!($field)),)?)*];

        impl BrokerConfig {
            /// The configuration that `layers` give, and the objections to it.
            pub(super) fn read(layers: &Layers<'_>) -> Result<(Self, Vec<Objection>), ConfigError> {
                let mut objections = Vec::new();
                check_node_id(layers)?;
                let quorum = QuorumConfig::from_layers(layers)?;
                check_requirements(layers)?;
                let log_dirs = log_dirs(layers)?;
                let listeners = listeners(layers, &quorum)?;
                let is_alone = quorum.is_quorum_of_one();
                let security = SecurityConfig::from_layers(layers, &listeners, is_alone)?;
                let config = BrokerConfig {
                    max_connections_per_ip_overrides: connection_overrides(layers, &mut objections)?,
                    http_listeners: http_addresses(layers, HTTP_LISTENERS)?,
                    topic_defaults: topic_defaults(layers, &mut objections)?,
                    $($($field: layers.get($key)?,)?)*
                    http_security: HttpSecurityConfig::from_layers(layers, security.has_tls(), security.clients_need_login(&listeners))?,
                    security,
                    listener_limits: listener_limits(layers, &listeners),
                    quorum,
                    listeners: listeners.broker,
                    controller_listeners: listeners.controller,
                    inter_broker_listener_name: listeners.inter_broker_name,
                    cordoned_log_dirs: cordon::cordoned(layers.text(CORDONED_LOG_DIRS), &log_dirs),
                    log_dirs,
                    consumer_groups: consumer_group_config(layers)?,
                    authorizer: authorizer_config(layers)?,
                    http_console_access: console::access(layers),
                    http_console_principal: console::principal(layers),
                    schema_registry: SchemaRegistryConfig::from_layers(layers)?,
                    share: ShareConfig::from_layers(layers)?,
                    streams: StreamsConfig::from_layers(layers)?,
                    inter_broker_security: ClientSecurity::default(),
                    controller_security: ClientSecurity::default(),
                };
                config.check(layers, &mut objections)?;
                Ok((config, objections))
            }
        }
    };
}

keys::with_rows!();

/// A reason to refuse a start, or a request that changes one of `keys`. The configuration can be used all the same, so
/// stored entries stay in effect: dropping them could delete records or lift a limit.
#[derive(Debug)]
pub(super) struct Objection {
    pub(super) keys: Vec<&'static str>,
    pub(super) error: ConfigError,
}

const PER_IP: &str = "max.connections.per.ip";
const PER_IP_OVERRIDES: &str = "max.connections.per.ip.overrides";

impl BrokerConfig {
    /// The configuration that `layers` give, unless there is an objection to it.
    pub(super) fn from_layers(layers: &Layers<'_>) -> Result<Self, ConfigError> {
        let (config, objections) = Self::read(layers)?;
        let first = objections.into_iter().next();
        first.map_or(Ok(config), |objection| Err(objection.error))
    }

    /// The configuration of these static entries alone.
    ///
    /// # Errors
    /// When a value is not allowed, or two keys contradict each other.
    pub fn from_static(config: &StaticConfig) -> Result<Self, ConfigError> {
        Self::from_layers(&Layers(vec![config.entries()])).map_err(|error| config.explain(error))
    }

    /// The secret of delegation tokens, if there are any: an empty one turns them off.
    pub fn delegation_token_secret(&self) -> Option<&Secret> {
        let secret = self.delegation_token_secret_key.as_ref();
        secret.filter(|secret| !secret.expose().is_empty())
    }

    /// What one key must be in view of another.
    fn check(
        &self,
        layers: &Layers<'_>,
        objections: &mut Vec<Objection>,
    ) -> Result<(), ConfigError> {
        let invalid = |key: &'static str, expected: &str| {
            let text = layers
                .value(key)
                .map(|value| value.to_string())
                .unwrap_or_default();
            ConfigError::invalid(key, &text, expected)
        };
        if self.max_connections_per_ip == 0 && self.max_connections_per_ip_overrides.is_empty() {
            let error = invalid(
                PER_IP,
                "at least 1 is expected unless max.connections.per.ip.overrides allows some hosts to connect",
            );
            // Nobody could connect to delete the key. But an allow-list whose names are not found now stays in force.
            if layers.get::<String>(PER_IP_OVERRIDES)?.is_empty() {
                return Err(error);
            }
            let keys = vec![PER_IP, PER_IP_OVERRIDES];
            objections.push(Objection { keys, error });
        }
        if i64::from(self.replica_fetch_wait_max_ms) > self.replica_lag_time_max_ms {
            return Err(invalid(
                "replica.fetch.wait.max.ms",
                "a value no greater than replica.lag.time.max.ms is expected",
            ));
        }
        Ok(())
    }
}

fn check_requirements(layers: &Layers<'_>) -> Result<(), ConfigError> {
    for (key, is_accepted, expected) in keys::REQUIREMENTS {
        if let Some(number) = layers.get::<Option<i64>>(key)?
            && !is_accepted(number)
        {
            return Err(ConfigError::invalid(key, &number.to_string(), *expected));
        }
    }
    Ok(())
}

fn listeners(layers: &Layers<'_>, quorum: &QuorumConfig) -> Result<Listeners, ConfigError> {
    ListenerKeys {
        roles: quorum.roles,
        is_quorum_of_one: quorum.is_quorum_of_one(),
        listeners: &layers.get::<Vec<String>>("listeners")?,
        advertised_listeners: layers
            .get::<Option<Vec<String>>>("advertised.listeners")?
            .as_deref(),
        protocol_map: &layers.get::<String>("listener.security.protocol.map")?,
        controller_listener_names: &layers.get::<Vec<String>>("controller.listener.names")?,
        inter_broker_listener_name: layers
            .get::<Option<String>>("inter.broker.listener.name")?
            .as_deref(),
        inter_broker_protocol: &layers.get::<String>("security.inter.broker.protocol")?,
    }
    .resolve(|| {
        rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .into_owned()
    })
}

fn listener_limits(layers: &Layers<'_>, listeners: &Listeners) -> BTreeMap<String, ListenerLimits> {
    let limits = |listener: &ListenerConfig| {
        let prefix = listener_prefix(&listener.name);
        // Every layer has been checked against the table of keys.
        let number = |key: &str| layers.text(&format!("{prefix}{key}"))?.trim().parse().ok();
        let limits = ListenerLimits {
            max_connections: number("max.connections"),
            max_connection_creation_rate: number("max.connection.creation.rate"),
        };
        (listener.name.clone(), limits)
    };
    let all = listeners.broker.iter().chain(&listeners.controller);
    all.map(limits).collect()
}

fn log_dirs(layers: &Layers<'_>) -> Result<Vec<PathBuf>, ConfigError> {
    let dirs = match layers.get::<Option<Vec<String>>>("log.dirs")? {
        Some(dirs) => dirs,
        None => layers.get("log.dir")?,
    };
    if dirs.is_empty() {
        let key = if layers.text("log.dirs").is_some() {
            "log.dirs"
        } else {
            "log.dir"
        };
        return Err(ConfigError::invalid(
            key,
            "",
            "at least one directory is expected",
        ));
    }
    Ok(dirs.into_iter().map(PathBuf::from).collect())
}

/// The limits of single addresses. An entry that cannot be read, or whose name is not found now, is left out.
fn connection_overrides(
    layers: &Layers<'_>,
    objections: &mut Vec<Objection>,
) -> Result<BTreeMap<IpAddr, i32>, ConfigError> {
    let text = layers.get::<String>(PER_IP_OVERRIDES)?;
    let mut overrides = BTreeMap::new();
    let entries = text.split(',').map(str::trim);
    for entry in entries.filter(|entry| !entry.is_empty()) {
        match connection_override(entry) {
            Ok((addresses, count)) => overrides.extend(addresses.iter().map(|it| (*it, count))),
            Err(expected) => objections.push(Objection {
                keys: vec![PER_IP_OVERRIDES],
                error: ConfigError::invalid(
                    PER_IP_OVERRIDES,
                    &text,
                    format!("{expected} is expected in place of '{entry}'"),
                ),
            }),
        }
    }
    Ok(overrides)
}

/// The addresses and the limit of one `host:count`. The error says what is expected.
fn connection_override(entry: &str) -> Result<(Vec<IpAddr>, i32), &'static str> {
    let (host, count) = entry
        .rsplit_once(':')
        .and_then(|(host, count)| Some((host.trim(), count.trim().parse::<i32>().ok()?)))
        .filter(|(host, count)| !host.is_empty() && *count >= 0)
        .ok_or("host:count")?;
    if let Ok(address) = host.trim_start_matches('[').trim_end_matches(']').parse() {
        return Ok((vec![address], count));
    }
    let addresses = (host, 0)
        .to_socket_addrs()
        .map_err(|_| "a host name that can be resolved")?;
    Ok((addresses.map(|address| address.ip()).collect(), count))
}

/// What the broker's keys say about topics, judged by the table of topic keys.
fn topic_defaults(
    layers: &Layers<'_>,
    objections: &mut Vec<Objection>,
) -> Result<BTreeMap<&'static str, String>, ConfigError> {
    let own_error = |error| match error {
        TopicConfigError::InvalidValue { key, value, reason } => {
            ConfigError::invalid(key, &value, reason)
        }
        TopicConfigError::NotSupported { key, value, reason } => {
            ConfigError::not_supported(key, &value, reason)
        }
        other => ConfigError::Conflict(other.to_string()),
    };
    let defaults = LogConfig::defaults_from_broker(|key| layers.text(key)).map_err(own_error)?;
    for key in TOPIC_CONFIG_KEYS {
        if let Some(Err(error)) = defaults.get(key.name).map(|text| key.parse(text)) {
            objections.push(Objection {
                keys: key.synonyms.iter().map(|synonym| synonym.name).collect(),
                error: own_error(error),
            });
        }
    }
    if let Err(error) = LogConfig::from_stored(&defaults, &BTreeMap::new()).check_conflicts() {
        objections.push(Objection {
            keys: vec![
                "log.cleaner.min.compaction.lag.ms",
                "log.cleaner.max.compaction.lag.ms",
            ],
            error: own_error(error),
        });
    }
    Ok(defaults)
}

#[cfg(test)]
mod tests;
