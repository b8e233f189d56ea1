//! What the properties file, the environment and the command line say.

use std::collections::BTreeMap;
use std::path::Path;

use highwater_host::java::SystemProperties;
use highwater_sasl::Mechanism;

use crate::authorizer::authorizer_warnings;
use crate::broker_config::BrokerConfig;
use crate::consumer_groups::assignor_warnings;
use crate::container::{bitnami, in_container};
use crate::error::ConfigError;
use crate::given::{Given, Origin, Sources};
use crate::java_options::{check_java_options, java_defaults};
use crate::key::Support;
use crate::keys;
use crate::layers::Layers;
use crate::property::Property;
use crate::protection::{Protection, judge_empty_variables};
use crate::providers::is_provider_key;
use crate::secret::Secret;
use crate::security::{JAAS_CONFIG, JAAS_FILE};
use crate::stray_keys::listener_warnings;
use crate::streams;

/// The entries that are fixed until the next start, and what is to be said about them.
#[derive(Clone, Default)]
pub struct StaticConfig {
    entries: BTreeMap<String, String>,
    given: Given,
    of_image: bitnami::Outcome,
}

/// The keys alone: values may be secrets.
impl std::fmt::Debug for StaticConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.entries.keys()).finish()
    }
}

/// Where the entries were written makes no difference.
impl PartialEq for StaticConfig {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries
    }
}

impl Eq for StaticConfig {}

/// Something about an entry that the operator should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigNotice {
    /// No such key exists; the name of one that is close may be there.
    Unknown {
        /// The key as given.
        key: String,
        /// A key of nearly the same name.
        similar: Option<&'static str>,
    },
    /// What the key governs does not exist yet.
    NotSupportedYet {
        /// The key as given.
        key: String,
    },
    /// The key tunes a part of Apache Kafka that this broker does not have.
    NoCounterpart {
        /// The key as given.
        key: String,
        /// Why it does nothing here.
        reason: &'static str,
    },
    /// The value is taken as it is written, but was probably meant differently; the whole message.
    Suspicious(String),
}

impl StaticConfig {
    /// Reads the file, then the environment over it, then the overrides (`key=value`) over both.
    ///
    /// # Errors
    /// When the file cannot be read, an override has no equals sign, a value is not what its key allows, or a key is
    /// set whose absence here would be dangerous to overlook.
    pub fn load(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        Sources::read(Origin::Process, file, environment, overrides)?.config()
    }

    /// As [`StaticConfig::load`], and under all of them what suits a container
    /// ([`container_defaults`](super::container_defaults)).
    ///
    /// # Errors
    /// As [`StaticConfig::load`].
    pub fn load_in_container(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        Sources::read(Origin::Container, file, environment, overrides)?.config()
    }

    /// As [`StaticConfig::load`], but variables set no keys: only config providers see them.
    ///
    /// # Errors
    /// As [`StaticConfig::load`].
    pub fn load_file(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        Sources::read(Origin::Script, file, environment, overrides)?.config()
    }

    /// A configuration of these entries, checked as [`StaticConfig::load`] does.
    ///
    /// # Errors
    /// As [`StaticConfig::load`].
    pub fn from_entries<K: Into<String>, V: Into<String>>(
        entries: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Self, ConfigError> {
        let properties = entries
            .into_iter()
            .map(|(key, value)| Property::new(key, value));
        let given = Given::new(properties.collect(), SystemProperties::default(), &|name| {
            std::env::var(name).ok()
        })?;
        Self::checked(given.entries(), given)
    }

    /// The SCRAM users that the variables give a new cluster: mechanism, name and password.
    #[doc(hidden)]
    pub fn initial_users(&self) -> &[(Mechanism, String, Secret)] {
        &self.of_image.users
    }

    /// Judges whether `config`, which is made of these entries, has all the protection that they, the variables and the
    /// options for Java ask for. Returns the warnings.
    ///
    /// # Errors
    /// With the name of each thing that is asked for in vain.
    #[doc(hidden)]
    pub fn check_protection(&self, config: &BrokerConfig) -> Result<Vec<String>, ConfigError> {
        let mut findings = self.of_image.findings.clone();
        let protection = Protection {
            entries: &self.entries,
            config,
        };
        protection.judge(&mut findings);
        self.judge_console(config, &mut findings);
        self.judge_memory(config, &mut findings);
        findings.refusals.extend(self.given.unresolved_secrets());
        findings
            .refusals
            .extend(self.check_java_options(config).err());
        let java = self.given.system_properties();
        for (name, value, variable) in java.given() {
            let is_key = keys::find_with_any_prefix(name).is_some() && name != JAAS_FILE;
            if is_key && self.entries.get(name).is_none_or(|own| own.trim() != value) {
                let text = format!(
                    "{variable}: -D{name} has no effect, as in Apache Kafka: set it as a key"
                );
                if protection.lacks(name, value) {
                    findings.refusals.push(text);
                } else {
                    findings.warnings.push(text);
                }
            }
        }
        for (key, value) in java_defaults(java, "server") {
            let own = self.entries.get(&key).map(Path::new);
            if key == JAAS_FILE && own.map(Path::file_name) != Some(Path::new(&value).file_name()) {
                (findings.warnings)
                    .push(format!("-D{key} has no effect beside the key of that name"));
            }
        }
        if findings.refusals.is_empty() {
            Ok(findings.warnings)
        } else {
            Err(ConfigError::Conflict(findings.refusals.join("\n  also: ")))
        }
    }

    /// See [`check_java_options`].
    pub(crate) fn check_java_options(&self, config: &BrokerConfig) -> Result<(), String> {
        let (served, own) = (&config.security.listeners, &config.security.controller);
        let has_tls =
            served.values().any(|it| it.tls.is_some()) || own.iter().any(|it| it.tls.is_some());
        let mechanisms = config.security.mechanisms();
        let logins = Vec::from_iter(mechanisms.map(|it| (it.mechanism, &it.settings.0)));
        check_java_options(
            self.given.system_properties(),
            &self.entries,
            has_tls,
            &logins,
        )
    }

    /// `given` tells where the entries were written.
    fn checked(entries: BTreeMap<String, String>, given: Given) -> Result<Self, ConfigError> {
        let mut config = StaticConfig {
            entries,
            given,
            ..Self::default()
        };
        config.check().map_err(|error| config.explain(error))?;
        config.complete_node_id();
        Ok(config)
    }

    /// See [`Given::explain`].
    pub(crate) fn explain(&self, error: ConfigError) -> ConfigError {
        self.given.explain(error)
    }

    /// `text` without what a config provider gave for `key`.
    pub(crate) fn hide_resolved(&self, key: &str, text: &str) -> String {
        self.given.hide_resolved(key, text)
    }

    /// Of `node.id` and `broker.id`, the one that is not given is the other, as in Kafka.
    fn complete_node_id(&mut self) {
        for (given, absent) in [("node.id", "broker.id"), ("broker.id", "node.id")] {
            if let Some(id) = self.entries.get(given).cloned()
                && !self.entries.contains_key(absent)
                && id.trim() != "-1"
            {
                self.entries.insert(absent.to_owned(), id);
            }
        }
    }

    /// The entries, with references to config providers resolved.
    pub fn entries(&self) -> &BTreeMap<String, String> {
        &self.entries
    }

    fn check(&self) -> Result<(), ConfigError> {
        for (name, text) in &self.entries {
            let Some(key) = keys::find_with_any_prefix(name) else {
                continue;
            };
            let value = key
                .parse(text)
                .map_err(|_| ConfigError::invalid(name, text.trim(), key.expectation()))?;
            if key.support == Support::Refused && !key.is_default(&value) {
                return Err(ConfigError::not_supported(
                    name,
                    text.trim(),
                    "leave it out",
                ));
            }
        }
        self.initial_topics().map(drop)
    }

    /// What should be said about these entries at start: about keys, sorted, then about values.
    pub fn notices(&self) -> Vec<ConfigNotice> {
        let loose = self.given.loose_lines().keys;
        self.entries
            .iter()
            .filter(|(name, _)| !loose.contains(name.as_str()))
            .filter_map(|(name, text)| notice(name, text))
            .chain(
                listener_warnings(&self.entries)
                    .into_iter()
                    .map(ConfigNotice::Suspicious),
            )
            .chain(self.initial_topic_warnings().map(ConfigNotice::Suspicious))
            .chain(self.given.warnings().map(ConfigNotice::Suspicious))
            .chain(authorizer_warnings(&self.entries).map(ConfigNotice::Suspicious))
            .chain(assignor_warnings(&self.entries).map(ConfigNotice::Suspicious))
            .chain(streams::assignor_warnings(&self.entries).map(ConfigNotice::Suspicious))
            .collect()
    }
}

impl Sources {
    /// The configuration that these entries give.
    ///
    /// # Errors
    /// As [`StaticConfig::load`].
    pub fn config(&self) -> Result<StaticConfig, ConfigError> {
        let given = self.resolve()?;
        let mut entries = match self.origin {
            Origin::Script => return StaticConfig::checked(given.entries(), given),
            Origin::Container => in_container(given.entries())?,
            Origin::Process => given.entries(),
        };
        let (environment, file) = (&self.environment, self.file.as_deref());
        let mut of_image = bitnami::apply(&mut entries, environment, file)?;
        judge_empty_variables(environment, file, &entries, &mut of_image.findings)?;
        Ok(StaticConfig {
            of_image,
            ..StaticConfig::checked(entries, given)?
        })
    }
}

impl BrokerConfig {
    /// The configuration of these static entries alone.
    ///
    /// # Errors
    /// When a value is not allowed, or two keys contradict each other.
    pub fn from_static(config: &StaticConfig) -> Result<Self, ConfigError> {
        Self::from_layers(&Layers(vec![config.entries()])).map_err(|error| config.explain(error))
    }
}

fn notice(name: &str, text: &str) -> Option<ConfigNotice> {
    let (key, of_listener) = match (keys::find(name), keys::find_for_listener(name)) {
        (Some(key), _) => (key, false),
        (None, Some((_, key))) => (key, true),
        (None, None) if is_provider_key(name) => return None,
        (None, None) => {
            return Some(ConfigNotice::Unknown {
                key: match keys::without_value(name) {
                    key if key == name => name.to_owned(),
                    key => format!("{key}…"),
                },
                similar: similar(name),
            });
        }
    };
    if key.name == JAAS_CONFIG && name.matches('.').count() < 6 {
        return Some(ConfigNotice::Suspicious(format!(
            "{name} has no effect: a broker reads listener.name.<listener>.<mechanism>.{JAAS_CONFIG}"
        )));
    }
    let is_default = key.parse(text).is_ok_and(|value| key.is_default(&value));
    match key.support {
        _ if is_default && !of_listener => None,
        Support::NoCounterpart(reason) => Some(ConfigNotice::NoCounterpart {
            key: name.to_owned(),
            reason,
        }),
        Support::Active if !of_listener || keys::is_of_listener(key.name) => None,
        _ => Some(ConfigNotice::NotSupportedYet {
            key: name.to_owned(),
        }),
    }
}

/// The key whose name is at most two changes away, if there is one.
fn similar(name: &str) -> Option<&'static str> {
    keys::all()
        .filter(|key| !key.internal && key.name.len().abs_diff(name.len()) <= 2)
        .map(|key| (strsim::levenshtein(key.name, name), key.name))
        .min()
        .filter(|(distance, _)| *distance <= 2)
        .map(|(_, name)| name)
}

impl std::fmt::Display for ConfigNotice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ConfigNotice::Unknown {
                key,
                similar: Some(similar),
            } => {
                write!(
                    f,
                    "unknown configuration key {key}, did you mean {similar}?"
                )
            }
            ConfigNotice::Unknown { key, similar: None } => {
                write!(f, "unknown configuration key {key}")
            }
            ConfigNotice::Suspicious(text) => f.write_str(text),
            ConfigNotice::NotSupportedYet { key } => {
                write!(f, "{key} is not supported yet and has no effect")
            }
            ConfigNotice::NoCounterpart { key, reason } => {
                write!(f, "{key} has no effect here: {reason}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notices(entries: &[(&str, &str)]) -> Vec<String> {
        let config =
            StaticConfig::from_entries(entries.iter().copied()).expect("acceptable entries");
        config.notices().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_command_line_wins_over_the_environment_and_that_over_the_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("server.properties");
        std::fs::write(&path, "num.partitions=2\nnode.id=2\nbroker.rack=file\n").expect("written");
        let environment = [("KAFKA_NODE_ID", "3"), ("KAFKA_BROKER_RACK", "environment")];
        let config = StaticConfig::load(
            Some(&path),
            environment.map(|(name, value)| (name.to_owned(), value.to_owned())),
            &["broker.rack=command=line".to_owned()],
        )
        .expect("a configuration");
        let expected = [
            ("broker.rack", "command=line"),
            ("node.id", "3"),
            ("num.partitions", "2"),
        ];
        assert_eq!(
            config,
            StaticConfig::from_entries(expected).expect("the same")
        );
    }

    #[test]
    fn a_file_that_is_not_there_and_a_malformed_override_are_refused() {
        let error =
            StaticConfig::load(Some(Path::new("/no/such/file")), [], &[]).expect_err("no file");
        assert!(
            error
                .to_string()
                .starts_with("cannot read the configuration file /no/such/file: "),
            "{error}"
        );
        let error =
            StaticConfig::load(None, [], &["node.id".to_owned()]).expect_err("no equals sign");
        assert_eq!(
            error.to_string(),
            "--override node.id: key=value is expected"
        );
    }

    #[test]
    fn unknown_and_unsupported_keys_are_named_and_defaults_are_not() {
        assert_eq!(
            notices(&[("num.partition", "3")]),
            ["unknown configuration key num.partition, did you mean num.partitions?"]
        );
        assert_eq!(
            notices(&[("zookeeper.connect", "x:2181")]),
            ["unknown configuration key zookeeper.connect"]
        );
        assert_eq!(
            notices(&[("telemetry.max.bytes", "9")]),
            ["telemetry.max.bytes is not supported yet and has no effect"]
        );
        assert_eq!(
            notices(&[
                ("num.io.threads", "8"),
                ("authorizer.class.name", ""),
                ("quota.window.num", "11")
            ]),
            [] as [&str; 0]
        );
        assert_eq!(
            notices(&[("num.io.threads", "16")]),
            [
                "num.io.threads has no effect here: one worker a core does both network and request work"
            ]
        );
        assert_eq!(
            notices(&[
                ("listeners", "A://:1"),
                ("listener.name.a.max.connections", "5"),
                ("listener.name.a.plain.sasl.jaas.config", "x"),
                ("listener.name.a.sasl.jaas.config", "x"),
                ("listener.name.a.socket.request.max.bytes", "5"),
            ]),
            [
                "listener.name.a.sasl.jaas.config has no effect: a broker reads \
                 listener.name.<listener>.<mechanism>.sasl.jaas.config",
                "listener.name.a.socket.request.max.bytes is not supported yet and has no effect"
            ]
        );
    }

    #[test]
    fn what_would_be_dangerous_to_overlook_stops_the_start() {
        let error =
            StaticConfig::from_entries([("create.topic.policy.class.name", "org.example.Policy")])
                .expect_err("refused");
        assert_eq!(
            error.to_string(),
            "create.topic.policy.class.name=org.example.Policy is not supported yet: leave it out"
        );
        assert!(
            StaticConfig::from_entries([("remote.log.storage.system.enable", "true")]).is_err()
        );
    }

    #[test]
    fn no_secret_is_shown_for_debugging() {
        let config = StaticConfig::from_entries([("delegation.token.secret.key", "s3cret")]);
        let config = config.expect("accepted");
        let shown = format!(
            "{:?} {:?}",
            config.given,
            crate::DynamicConfig::new(config.clone())
        );
        assert!(!shown.contains("s3cret"), "{shown}");
    }
}
