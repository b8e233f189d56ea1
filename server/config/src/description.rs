//! What DescribeConfigs says of a broker's key.

use crate::key::{ConfigKey, Support, UpdateMode};
use crate::keys;
use crate::layers::Entries;
use crate::value::{ConfigType, ConfigValue};

/// Where a value comes from, as DescribeConfigs numbers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigSource {
    /// Set at run time for one broker.
    DynamicBroker,
    /// Set at run time for all brokers.
    DynamicDefaultBroker,
    /// From the file, the environment or the command line.
    StaticBroker,
    Default,
}

impl ConfigSource {
    /// The code in a DescribeConfigs response.
    pub fn code(self) -> i8 {
        match self {
            ConfigSource::DynamicBroker => 2,
            ConfigSource::DynamicDefaultBroker => 3,
            ConfigSource::StaticBroker => 4,
            ConfigSource::Default => 5,
        }
    }
}

/// A key that sets the value, directly or when nothing stronger does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigSynonym {
    pub name: String,
    /// Its value; `None` when it is null or sensitive.
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// One entry of DescribeConfigs for a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerConfigEntry {
    pub name: String,
    /// The value in effect; `None` when it is null or sensitive.
    pub value: Option<String>,
    pub source: ConfigSource,
    pub read_only: bool,
    /// Whether the value is hidden.
    pub sensitive: bool,
    /// Type of the value; `None` for a key that is not in the table.
    pub config_type: Option<ConfigType>,
    /// What the key does; empty for a key that is not in the table.
    pub documentation: &'static str,
    /// The keys and sources that set the value, the strongest first.
    pub synonyms: Vec<ConfigSynonym>,
}

type Sources<'a> = [(ConfigSource, &'a Entries)];

/// The names under which a broker key may be given, the strongest first: `log.retention.ms` also as minutes and hours,
/// and a listener's own key also without its prefix.
fn names_of(name: &str) -> Vec<&str> {
    let families: [&[&str]; 4] = [
        &[
            "log.retention.ms",
            "log.retention.minutes",
            "log.retention.hours",
        ],
        &["log.roll.ms", "log.roll.hours"],
        &["log.roll.jitter.ms", "log.roll.jitter.hours"],
        &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    ];
    if let Some(family) = families.into_iter().find(|family| family[0] == name) {
        return family.to_vec();
    }
    match keys::find_for_listener(name) {
        Some((_, key)) => vec![name, key.name],
        None => vec![name],
    }
}

/// All values that there are for these names: first by source, then by name.
pub(crate) fn synonyms(names: &[&str], sources: &Sources<'_>) -> Vec<ConfigSynonym> {
    let mut list = Vec::new();
    for (source, entries) in sources {
        for name in names {
            let Some(text) = entries.get(*name) else {
                continue;
            };
            let value = match keys::find_with_any_prefix(name) {
                Some(key) if key.is_sensitive() => None,
                Some(key) => key
                    .parse(text)
                    .map_or_else(|_| Some(text.clone()), |value| value.to_text()),
                None => None,
            };
            list.push(ConfigSynonym {
                name: (*name).to_owned(),
                value,
                source: *source,
            });
        }
    }
    for name in names {
        if let Some(key) = keys::find(name)
            && key.default.is_some()
        {
            let value = key
                .default_value()
                .to_text()
                .filter(|_| !key.is_sensitive());
            list.push(ConfigSynonym {
                name: (*name).to_owned(),
                value,
                source: ConfigSource::Default,
            });
        }
    }
    list
}

pub(crate) fn describe_key(name: &str, sources: &Sources<'_>) -> BrokerConfigEntry {
    let key = keys::find_with_any_prefix(name);
    let sensitive = key.is_none_or(ConfigKey::is_sensitive);
    let own = sources
        .iter()
        .find_map(|(source, entries)| Some((*source, entries.get(name)?)));
    let value = match (key, own) {
        (Some(key), Some((_, text))) => key.parse(text).unwrap_or(ConfigValue::Text(text.clone())),
        (Some(key), None) => key.default_value(),
        (None, _) => ConfigValue::Null,
    };
    let mut synonyms = synonyms(&names_of(name), sources);
    if value == ConfigValue::Null && !sensitive {
        synonyms.clear();
    }
    BrokerConfigEntry {
        name: name.to_owned(),
        value: value.to_text().filter(|_| !sensitive),
        source: own.map_or(ConfigSource::Default, |(source, _)| source),
        read_only: key.is_none_or(|key| {
            key.update_mode == UpdateMode::ReadOnly
                || matches!(key.support, Support::NotYet | Support::Refused)
        }),
        sensitive,
        config_type: key.map(|key| key.config_type),
        documentation: key.map_or("", |key| key.doc),
        synonyms,
    }
}
