//! The entries of a node as they were written, and errors in those terms.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use highwater_host::java::SystemProperties;

use crate::bitnami_variables;
use crate::environment::environment_properties;
use crate::error::ConfigError;
use crate::java_options::java_defaults;
use crate::keys;
use crate::properties::read_properties_file;
use crate::property::{NOT_EXPANDED, Property, drop_overridden, has_variable};
use crate::protection::opens_a_login;
use crate::providers::{Variables, resolve_references};
use crate::stray_keys::{LooseLines, loose_lines};
use crate::text::{Place, TextError};

/// How a node is started, which decides what its variables mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// As a plain process: environment variables set keys.
    Process,
    /// Variables set keys, and what suits a container lies under all entries.
    Container,
    /// As by Kafka's scripts: variables serve only config providers and have the options for Java.
    Script,
}

/// The entries of the file, the environment over it, and the overrides over both. They are read once, since the file
/// may be a pipe, and more can be set over them.
pub struct Sources {
    pub(crate) origin: Origin,
    pub(crate) file: Option<PathBuf>,
    pub(crate) environment: BTreeMap<String, String>,
    java: SystemProperties,
    properties: Vec<Property>,
}

impl Sources {
    /// Reads the entries.
    ///
    /// # Errors
    /// When a file cannot be read, the command of a variable fails, or an override has no equals sign.
    pub fn read(
        origin: Origin,
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        let mut environment = BTreeMap::from_iter(environment);
        if origin != Origin::Script {
            bitnami_variables::read_files(&mut environment)?;
        }
        if origin == Origin::Container {
            bitnami_variables::run_commands(&mut environment)?;
        }
        let java = SystemProperties::of_server(|name| environment.get(name).cloned());
        let property = |(key, value): (String, String)| Property::new(key, value);
        let mut properties =
            Vec::from_iter(java_defaults(&java, "server").into_iter().map(property));
        if let Some(file) = file {
            properties.extend(read_properties_file(file, &[])?);
        }
        if origin != Origin::Script {
            properties.extend(
                environment_properties(environment.clone())
                    .into_iter()
                    .map(property),
            );
        }
        for text in overrides {
            let (key, value) = text
                .split_once('=')
                .filter(|(key, _)| !key.trim().is_empty())
                .ok_or_else(|| ConfigError::malformed_override(text))?;
            properties.push(Property::new(key.trim(), value));
        }
        let file = file.map(Path::to_owned);
        Ok(Sources {
            origin,
            file,
            environment,
            java,
            properties,
        })
    }

    /// A variable that is not empty, also if a file or a command gave it. Kafka's scripts have none.
    pub fn variable(&self, name: &str) -> Option<String> {
        let value = self.environment.get(name);
        value
            .filter(|it| !it.is_empty() && self.origin != Origin::Script)
            .cloned()
    }

    pub fn has(&self, key: &str) -> bool {
        self.properties.iter().any(|property| property.key == key)
    }

    /// Sets a key over all entries.
    pub fn set(&mut self, key: &str, value: &str) {
        self.properties.push(Property::new(key, value));
    }

    /// Adds a line to the value that a key has so far.
    pub fn add_line(&mut self, key: &str, line: &str) {
        let last = self.properties.iter().rfind(|property| property.key == key);
        let before = last.map_or("", |property| &property.written);
        self.set(key, &format!("{before}\n{line}"));
    }

    /// All entries as they were written. The last one of a key counts.
    pub fn written(&self) -> Vec<(String, String)> {
        let entries = self.properties.iter();
        entries
            .map(|it| (it.key.clone(), it.written.clone()))
            .collect()
    }

    pub(crate) fn resolve(&self) -> Result<Given, ConfigError> {
        let variable = |name: &str| self.environment.get(name).cloned();
        Given::new(self.properties.clone(), self.java.clone(), &variable)
    }
}

/// The entry that counts for each key, with its references resolved.
#[derive(Debug, Clone, Default)]
pub(crate) struct Given(Vec<Property>, SystemProperties);

impl Given {
    pub(crate) fn new(
        mut properties: Vec<Property>,
        java: SystemProperties,
        variables: Variables<'_>,
    ) -> Result<Self, ConfigError> {
        drop_overridden(&mut properties);
        let mut given = Given(properties, java);
        resolve_references(&mut given.0, variables).map_err(|error| given.explain(error))?;
        Ok(given)
    }

    pub(crate) fn entries(&self) -> BTreeMap<String, String> {
        let entry = |property: &Property| (property.key.clone(), property.value().to_owned());
        self.0.iter().map(entry).collect()
    }

    pub(crate) fn system_properties(&self) -> &SystemProperties {
        &self.1
    }

    /// The refusals of secrets and data directories in which a variable or a reference was not replaced.
    pub(crate) fn unexpanded(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|property| {
            let is_dir = ["log.dirs", "log.dir", "metadata.log.dir"].contains(&&*property.key);
            let used_as = if is_dir && (property.is_unexpanded() || has_variable(&property.written)) {
                "directory"
            } else if opens_a_login(&property.key) && property.is_unexpanded() {
                "secret"
            } else {
                return None;
            };
            let reason = property.unresolved.as_deref().unwrap_or(NOT_EXPANDED);
            let place = property.place.as_ref().map(|place| format!("{place}: "));
            let (place, key) = (place.unwrap_or_default(), &property.key);
            Some(format!(
                "{place}{key}: {reason}; the literal text of the unresolved reference would be used as the {used_as}"
            ))
        })
    }

    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let loose = self.loose_lines();
        let own = self
            .0
            .iter()
            .filter(move |property| !loose.keys.contains(property.key.as_str()));
        own.filter_map(Property::warning).chain(loose.warnings)
    }

    pub(crate) fn loose_lines(&self) -> LooseLines<'_> {
        loose_lines(&self.0)
    }

    /// `text` without what a config provider gave for `key`.
    pub(crate) fn hide_resolved(&self, key: &str, text: &str) -> String {
        let property = self.0.iter().find(|property| property.key == key);
        property.map_or_else(|| text.to_owned(), |property| property.hide_resolved(text))
    }

    /// Adds file, line and likely cause to an error, and takes out what a config provider gave.
    pub(crate) fn explain(&self, mut error: ConfigError) -> ConfigError {
        let is_invalid = matches!(error, ConfigError::InvalidValue { .. });
        let (ConfigError::InvalidValue {
            key,
            value,
            allowed: reason,
        }
        | ConfigError::NotSupported { key, value, reason }) = &mut error
        else {
            return error;
        };
        let blamed = self.0.iter().find(|property| property.key == *key);
        if let Some(property) = blamed {
            let known = keys::find_with_any_prefix(key);
            if property.resolved.is_some() {
                let written = property.written.trim();
                *value = known.map_or(written, |key| key.redact(written)).to_owned();
            }
            if known.is_none_or(|key| key.expectation() != *reason) {
                *reason = property.hide_resolved(reason);
            }
            match property.mistake() {
                Some(mistake) if is_invalid => *reason = mistake,
                Some(mistake) => *reason = format!("{reason}; {mistake}"),
                None => {}
            }
        }
        // The cause may be in another entry: a list of listeners that ends early makes their names wrong.
        let loose = self.loose_lines().keys;
        let others = (self.0.iter())
            .filter(|property| property.key != *key && !loose.contains(property.key.as_str()));
        for warning in others.filter_map(Property::warning) {
            reason.extend(["\n  also: ", &warning]);
        }
        // The value is a default, which the user would look for in vain.
        if blamed.is_none() && key == "listener.security.protocol.map" {
            return ConfigError::Conflict(format!("{key} is not set: {reason}"));
        }
        match blamed.and_then(|property| property.place.clone()) {
            Some(place) => TextError::Malformed(place, error.to_string()).into(),
            None => error,
        }
    }
}

impl From<TextError> for ConfigError {
    fn from(error: TextError) -> Self {
        match error {
            TextError::Unreadable(path, reason) => ConfigError::UnreadableFile { path, reason },
            TextError::Malformed(Place { path, line }, reason) => {
                ConfigError::MalformedFile { path, line, reason }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{DynamicConfig, StaticConfig, keys};

    const ENV: &str = "config.providers=env\n\
        config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n";

    /// The rack followed by the notices, or the error; the file is called F.
    fn load(
        text: &str,
        variables: &[(&str, &str)],
        overrides: &[String],
    ) -> Result<Vec<String>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let short = |text: String| text.replace(file.path().to_str().unwrap(), "F");
        let variables = variables
            .iter()
            .map(|(name, value)| (name.to_string(), value.to_string()));
        let loaded =
            StaticConfig::load(Some(file.path()), variables, overrides).and_then(|config| {
                let notices = config
                    .notices()
                    .into_iter()
                    .map(|notice| short(notice.to_string()));
                let rack = DynamicConfig::new(config)?.current().broker_rack.clone();
                Ok(rack.into_iter().chain(notices).collect())
            });
        loaded.map_err(|error| short(error.to_string()))
    }

    #[test]
    fn a_refusal_names_file_line_and_cause() {
        for (value, cause) in [
            ("3  # default", "a comment needs its own line"),
            ("\"3\"", "quotes are part of the value"),
            ("${N}", "variables such as ${VAR} are not expanded"),
            ("${env:N}", "a config provider reference is left unresolved"),
            ("\\ \n  3", "the space after the backslash keeps line 2"),
            ("x", "a whole number"),
        ] {
            let error = load(&format!("#\r\nnum.partitions={value}"), &[], &[]).unwrap_err();
            assert!(error.starts_with("F, line 2: invalid value"), "{error}");
            assert!(
                error.contains(&format!("for num.partitions: {cause}")),
                "{error}"
            );
        }
        let text = "listeners=\\\nPLAINTEXT://a:1,\\ \nC://a:2\ncontroller.listener.names=C";
        let error = load(text, &[], &[]).unwrap_err();
        assert!(error.starts_with("F, line 4: "), "{error}");
        assert!(error.contains("keeps line 2 from continuing"), "{error}");
    }

    #[test]
    fn text_keeps_its_comment_with_a_warning_unless_it_is_overridden() {
        let text = "broker.rack=a  # the rack";
        let warning =
            "F, line 1: broker.rack: a comment needs its own line, here it is part of the value";
        assert_eq!(load(text, &[], &[]).unwrap(), ["a  # the rack", warning]);
        assert_eq!(
            load(text, &[("KAFKA_BROKER_RACK", "b")], &[]).unwrap(),
            ["b"]
        );
    }

    #[test]
    fn references_and_providers_come_from_any_source() {
        let (entry, rack) = ("broker.rack=${env:R}", ("R", "r"));
        let declared: Vec<String> = ENV.lines().map(str::to_owned).collect();
        assert_eq!(load(entry, &[rack], &declared).unwrap(), ["r"]);
        assert_eq!(load(ENV, &[rack], &[entry.to_owned()]).unwrap(), ["r"]);
        assert_eq!(
            load(ENV, &[rack, ("KAFKA_BROKER_RACK", "${env:R}")], &[]).unwrap(),
            ["r"]
        );
    }

    #[test]
    fn no_message_about_any_key_shows_what_a_provider_gave() {
        let names = keys::all()
            .map(|key| key.name)
            .chain(["listener.name.a.max.connections", "unknown"]);
        for name in names.filter(|name| *name != "broker.rack") {
            let said = load(
                &format!("{ENV}{name}=${{env:S}}"),
                &[("S", "s3cret,x s3cret")],
                &[],
            );
            let said = format!("{said:?}").to_lowercase();
            assert!(!said.contains("s3cret"), "{said}");
        }
    }
}
