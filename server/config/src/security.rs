//! What the keys about TLS and SASL say of each listener. No file is read here.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use highwater_security::sasl::Mechanism;

use crate::error::ConfigError;
use crate::keys;
use crate::layers::{Entries, Layers};
use crate::listeners::{Listeners, SecurityProtocol};

/// The key with which a node starts without a protection that it last had.
pub const SECURITY_DOWNGRADE: &str = "security.downgrade.enable";
pub(crate) const JWKS: &str = "sasl.oauthbearer.jwks.endpoint.url";
pub(crate) const JAAS_CONFIG: &str = "sasl.jaas.config";
pub(crate) const JAAS_FILE: &str = "java.security.auth.login.config";
pub(crate) const CLIENT_AUTH: &str = "ssl.client.auth";
pub(crate) const MECHANISMS: &str = "sasl.enabled.mechanisms";

/// Keys without their prefixes, and their values, which `Debug` leaves out.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecuritySettings(pub BTreeMap<String, String>);

impl fmt::Debug for SecuritySettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MechanismConfig {
    pub mechanism: Mechanism,
    /// Its `sasl.*` and `ssl.*` keys.
    pub settings: SecuritySettings,
    /// `connections.max.reauth.ms`.
    pub max_lifetime_ms: Option<i64>,
}

/// A listener that is not PLAINTEXT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerSecurityConfig {
    pub protocol: SecurityProtocol,
    /// The `ssl.*` keys, if it has TLS.
    pub tls: Option<SecuritySettings>,
    /// `sasl.enabled.mechanisms`; empty without SASL.
    pub mechanisms: Vec<MechanismConfig>,
    /// `sasl.server.max.receive.size`.
    pub max_login_frame_bytes: usize,
}

impl ListenerSecurityConfig {
    /// What must stay while the listener is open: all but its key store and its trust store.
    pub fn without_stores(&self) -> Self {
        let mut listener = self.clone();
        let mechanisms = listener.mechanisms.iter_mut();
        let settings = mechanisms.map(|mechanism| &mut mechanism.settings);
        for settings in settings.chain(&mut listener.tls) {
            settings.0.retain(|key, _| !is_of_store(key));
        }
        listener
    }
}

/// How this node connects to a listener of others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutgoingSecurityConfig {
    pub listener: String,
    /// The `ssl.*` keys, if it has TLS.
    pub tls: Option<SecuritySettings>,
    /// What this node logs in with, if it has SASL.
    pub mechanism: Option<MechanismConfig>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecurityConfig {
    /// The listeners that are not PLAINTEXT, by name.
    pub listeners: BTreeMap<String, ListenerSecurityConfig>,
    /// To other brokers, unless that is PLAINTEXT.
    pub inter_broker: Option<OutgoingSecurityConfig>,
    /// To controllers, unless that is PLAINTEXT.
    pub controller: Option<OutgoingSecurityConfig>,
    /// `java.security.auth.login.config`.
    pub jaas_file: Option<PathBuf>,
    /// `ssl.reload.interval.ms`.
    pub reload_interval: Option<Duration>,
}

impl SecurityConfig {
    /// `is_alone` says that this node is the only controller, and so connects to none.
    pub(crate) fn from_layers(
        layers: &Layers<'_>,
        listeners: &Listeners,
        is_alone: bool,
    ) -> Result<Self, ConfigError> {
        let mut config = SecurityConfig::default();
        for listener in listeners.broker.iter().chain(&listeners.controller) {
            let Some(keys) = ListenerKeys::of(layers, &listener.name, listener.protocol) else {
                continue;
            };
            let served = keys.served()?;
            if listener.name == listeners.inter_broker_name {
                let key = "sasl.mechanism.inter.broker.protocol";
                config.inter_broker = Some(keys.outgoing(key, Some(&served))?);
            }
            config.listeners.insert(listener.name.clone(), served);
        }
        if let Some((name, protocol)) = &listeners.to_controllers
            && let Some(keys) = ListenerKeys::of(layers, name, *protocol)
            && !is_alone
        {
            let key = "sasl.mechanism.controller.protocol";
            config.controller = Some(keys.outgoing(key, config.listeners.get(name))?);
        }
        let jaas_file = layers.get::<Option<String>>(JAAS_FILE)?;
        // As in Kafka, the file need not be there if every mechanism has an entry of its own.
        let has_own_entry = |it: &MechanismConfig| {
            (it.settings.0.get(JAAS_CONFIG)).is_some_and(|entry| !entry.is_empty())
        };
        let is_unused =
            config.mechanisms().next().is_some() && config.mechanisms().all(has_own_entry);
        config.jaas_file = jaas_file
            .filter(|path| !path.is_empty() && !is_unused)
            .map(Into::into);
        let interval_ms = layers.get::<i64>("ssl.reload.interval.ms")?.unsigned_abs();
        config.reload_interval = (interval_ms > 0).then(|| Duration::from_millis(interval_ms));
        Ok(config)
    }

    /// Whether a client of this listener has to prove who it is, by SASL or by its certificate. Anybody can write an
    /// unsigned token.
    pub fn needs_login(&self, listener: &str) -> bool {
        let is_proof = |it: &MechanismConfig| {
            let has_keys = it.settings.0.get(JWKS).is_some_and(|url| !url.is_empty());
            it.mechanism != Mechanism::OAuthBearer || has_keys
        };
        self.listeners.get(listener).is_some_and(|it| {
            let client_auth = it.tls.as_ref().and_then(|tls| tls.0.get(CLIENT_AUTH));
            it.protocol.has_sasl() && it.mechanisms.iter().all(is_proof)
                || client_auth.is_some_and(|it| it.eq_ignore_ascii_case("required"))
        })
    }

    /// Whether every listener for clients needs a login. Beside others, the inter-broker listener is not for clients,
    /// unless it has Kafka's default name. A node that is only a controller has just the controllers' listeners.
    pub(crate) fn clients_need_login(&self, listeners: &Listeners) -> bool {
        let is_for_clients = |name: &str| {
            name != listeners.inter_broker_name
                || name == "PLAINTEXT"
                || listeners.broker.len() == 1
        };
        let served = if listeners.broker.is_empty() {
            &listeners.controller
        } else {
            &listeners.broker
        };
        served
            .iter()
            .all(|it| self.needs_login(&it.name) || !is_for_clients(&it.name))
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.listeners.values().any(|it| it.protocol.has_tls())
    }

    /// Every mechanism that the node serves or logs in with.
    pub(crate) fn mechanisms(&self) -> impl Iterator<Item = &MechanismConfig> {
        let served = self.listeners.values().flat_map(|it| &it.mechanisms);
        served.chain(self.controller.iter().flat_map(|it| &it.mechanism))
    }

    /// Refuses to become `changed` at run time unless the listeners that stay differ in their stores alone.
    pub(crate) fn check_change(&self, changed: &Self) -> Result<(), ConfigError> {
        let differs = |(name, listener): &(&String, &ListenerSecurityConfig)| {
            let other = changed.listeners.get(*name);
            other.is_some_and(|other| other.without_stores() != listener.without_stores())
        };
        match self.listeners.iter().find(differs) {
            Some((name, _)) => Err(ConfigError::Conflict(format!(
                "Configs cannot be updated dynamically for existing listener {name}, apart from its key store and trust store"
            ))),
            None => Ok(()),
        }
    }
}

fn is_of_store(key: &str) -> bool {
    ["ssl.keystore.", "ssl.truststore.", "ssl.key.password"]
        .iter()
        .any(|prefix| key.starts_with(prefix))
}

/// What the keys of one listener begin with.
pub(crate) fn listener_prefix(name: &str) -> String {
    format!("listener.name.{}.", name.to_ascii_lowercase())
}

/// The keys as one listener sees them.
struct ListenerKeys<'a> {
    layers: &'a Layers<'a>,
    name: &'a str,
    protocol: SecurityProtocol,
    prefix: String,
}

impl<'a> ListenerKeys<'a> {
    fn of(layers: &'a Layers<'a>, name: &'a str, protocol: SecurityProtocol) -> Option<Self> {
        (protocol != SecurityProtocol::Plaintext).then(|| ListenerKeys {
            layers,
            name,
            protocol,
            prefix: listener_prefix(name),
        })
    }

    /// What is set of the keys that `wanted` accepts, each by the first of `prefixes` that it is set with.
    fn entries(&self, prefixes: &[&str], wanted: impl Fn(&str) -> bool) -> Entries {
        let names = keys::all().map(|key| key.name).filter(|name| wanted(name));
        let entry = |name: &str| {
            let mut texts = prefixes.iter();
            let text = texts.find_map(|prefix| self.layers.text(&format!("{prefix}{name}")))?;
            Some((name.to_owned(), text.trim().to_owned()))
        };
        names.filter_map(entry).collect()
    }

    fn tls(&self) -> Option<SecuritySettings> {
        let mut entries = self.entries(&[&self.prefix, ""], |name| name.starts_with("ssl."));
        // Beside SASL, certificates are asked for only where that is said of the listener itself.
        if self.protocol.has_sasl() {
            entries.remove(CLIENT_AUTH);
            entries.extend(self.entries(&[&self.prefix], |name| name == CLIENT_AUTH));
        }
        self.protocol.has_tls().then_some(SecuritySettings(entries))
    }

    fn mechanism(&self, key: &str, name: &str) -> Result<MechanismConfig, ConfigError> {
        let mechanism = Mechanism::parse(name).map_err(|error| {
            let reason = format!(
                "the listener {} is {}, and {error}",
                self.name, self.protocol
            );
            ConfigError::invalid(key, name, reason)
        })?;
        let own = format!("{}{}.", self.prefix, mechanism.name().to_ascii_lowercase());
        let mut entries = self.entries(&[&own, &self.prefix, ""], keys::is_of_security);
        entries.remove(JAAS_CONFIG);
        entries.extend(self.entries(&[&own], |name| name == JAAS_CONFIG));
        let max_lifetime_ms = Layers(vec![&entries]).get::<i64>("connections.max.reauth.ms")?;
        Ok(MechanismConfig {
            mechanism,
            settings: SecuritySettings(entries),
            max_lifetime_ms: Some(max_lifetime_ms).filter(|ms| *ms > 0),
        })
    }

    fn served(&self) -> Result<ListenerSecurityConfig, ConfigError> {
        let entries = self.entries(&[&self.prefix, ""], keys::is_of_mechanism);
        let own = Layers(vec![&entries]);
        let mut mechanisms = Vec::new();
        if self.protocol.has_sasl() {
            for name in own.get::<Vec<String>>(MECHANISMS)? {
                mechanisms.push(self.mechanism(MECHANISMS, &name)?);
            }
            if mechanisms.is_empty() {
                let reason = format!("the listener {} needs a SASL mechanism", self.name);
                return Err(ConfigError::invalid(MECHANISMS, "", reason));
            }
        }
        let max_bytes = own.get::<i32>("sasl.server.max.receive.size")?;
        Ok(ListenerSecurityConfig {
            protocol: self.protocol,
            tls: self.tls(),
            mechanisms,
            max_login_frame_bytes: usize::try_from(max_bytes).unwrap_or(usize::MAX),
        })
    }

    /// `key` names the mechanism, which must be among those of `served`, this node's own listener of the name.
    fn outgoing(
        &self,
        key: &'static str,
        served: Option<&ListenerSecurityConfig>,
    ) -> Result<OutgoingSecurityConfig, ConfigError> {
        let mut mechanism = None;
        if self.protocol.has_sasl() {
            let entries = self.entries(&[&self.prefix, ""], |name| name == key);
            let name = Layers(vec![&entries]).get::<String>(key)?;
            let own = self.mechanism(key, &name)?;
            if served.is_some_and(|served| !served.mechanisms.contains(&own)) {
                let reason = format!(
                    "a mechanism that is listed in {MECHANISMS} for the listener {} is expected",
                    self.name
                );
                return Err(ConfigError::invalid(key, &name, reason));
            }
            mechanism = Some(own);
        }
        Ok(OutgoingSecurityConfig {
            listener: self.name.to_owned(),
            tls: self.tls(),
            mechanism,
        })
    }
}

#[cfg(test)]
mod tests;
