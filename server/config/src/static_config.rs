//! The entries that a node starts with: those of the properties file, the environment and the command line, each checked
//! against the table of keys.

use std::collections::BTreeMap;
use std::path::Path;

use highwater_host::java::SystemProperties;

use crate::container::{bitnami, in_container};
use crate::error::{ConfigError, Findings};
use crate::given::{Given, Origin, Sources};
use crate::initial_topics::InitialTopics;
use crate::key::Support;
use crate::keys;
use crate::property::Property;
use crate::protection::judge_empty_variables;

/// The entries that are fixed until the next start.
#[derive(Clone, Default)]
pub struct StaticConfig {
    entries: BTreeMap<String, String>,
    /// Where and how the entries were written, for messages.
    pub(crate) given: Given,
    /// What is wrong with the variables of other images.
    pub(crate) of_variables: Findings,
    pub(crate) initial_topics: InitialTopics,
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

    /// A configuration of these entries, checked as [`StaticConfig::load`] does.
    ///
    /// # Errors
    /// Those of [`StaticConfig::load`].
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

    /// Checks `entries`. `given` tells where they were written.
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

    /// The number that is written for `key`, under this very name.
    pub fn number<T: std::str::FromStr>(&self, key: &str) -> Option<T> {
        self.entries.get(key)?.trim().parse().ok()
    }

    /// Checks each value against the table of keys, and reads `create.topics`.
    fn check(&mut self) -> Result<(), ConfigError> {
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
                    "remove this setting",
                ));
            }
        }
        self.initial_topics = InitialTopics::read(self)?;
        Ok(())
    }
}

impl Sources {
    /// The configuration that these entries give.
    ///
    /// # Errors
    /// Those of [`StaticConfig::load`].
    pub fn config(&self) -> Result<StaticConfig, ConfigError> {
        let given = self.resolve()?;
        let mut entries = match self.origin {
            Origin::Script => return StaticConfig::checked(given.entries(), given),
            Origin::Container => in_container(given.entries())?,
            Origin::Process => given.entries(),
        };
        let (environment, file) = (&self.environment, self.file.as_deref());
        let mut of_variables = bitnami::apply(&mut entries, environment, file)?;
        judge_empty_variables(environment, file, &entries, &mut of_variables)?;
        crate::schema_registry::variables::apply(&mut entries, environment, &mut of_variables);
        Ok(StaticConfig {
            of_variables,
            ..StaticConfig::checked(entries, given)?
        })
    }

    /// The data directories that these entries name, even if other entries are invalid; none if that cannot be told.
    #[must_use]
    pub fn data_dirs(&self) -> Vec<std::path::PathBuf> {
        let entries = self.resolve().and_then(|given| match self.origin {
            Origin::Container => in_container(given.entries()),
            Origin::Script | Origin::Process => Ok(given.entries()),
        });
        let entries = entries.unwrap_or_default();
        let log_dirs = entries.get("log.dirs").or(entries.get("log.dir"));
        let log_dirs = log_dirs.into_iter().flat_map(|list| list.split(','));
        let dirs = log_dirs.chain(entries.get("metadata.log.dir").map(String::as_str));
        dirs.map(|dir| dir.trim().into()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn what_would_be_dangerous_to_overlook_stops_the_start() {
        let error =
            StaticConfig::from_entries([("create.topic.policy.class.name", "org.example.Policy")])
                .expect_err("refused");
        assert_eq!(
            error.to_string(),
            "create.topic.policy.class.name=org.example.Policy is not supported yet: remove this setting"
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
