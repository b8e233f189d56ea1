//! The settings that decide what a broker keeps. One that kept more than its default stays in force when a later start
//! leaves it out, and a misspelt one must not ask for more than is in force.

mod dead_keys;

use std::collections::BTreeMap;

use highwater_types::log_config::{TOPIC_CONFIG_KEYS, TopicConfigKey};

pub(crate) use self::dead_keys::check_dead_keys;
use crate::broker_config::BrokerConfig;
use crate::keys;
use crate::layers::Entries;
use crate::schema_registry::LEVEL;

const RETENTION_MS: &str = "log.retention.ms";
const OFFSETS_RETENTION: &str = "offsets.retention.minutes";
/// The registry's levels, from the one that refuses the fewest changes.
const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "BACKWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];

/// A setting, under the strongest of its names.
#[derive(Clone, Copy)]
struct Setting {
    key: &'static str,
    /// Orders its values: a higher rank keeps more. `None` for a text that is no value.
    rank: fn(&str) -> Option<u64>,
}

const SETTINGS: [Setting; 7] = [
    Setting::limit(RETENTION_MS),
    Setting::limit("log.retention.bytes"),
    Setting::limit("log.cleaner.delete.retention.ms"),
    Setting::limit("log.cleaner.min.compaction.lag.ms"),
    Setting::limit(OFFSETS_RETENTION),
    Setting {
        key: "log.cleanup.policy",
        rank: rank_of_policy,
    },
    Setting {
        key: LEVEL,
        rank: rank_of_level,
    },
];

/// A negative limit is none.
fn rank_of_limit(text: &str) -> Option<u64> {
    let limit: i64 = text.trim().parse().ok()?;
    Some(limit.try_into().unwrap_or(u64::MAX))
}

fn rank_of_policy(text: &str) -> Option<u64> {
    match text.trim() {
        "" => Some(2),
        "compact" => Some(1),
        text => text.contains("delete").then_some(0),
    }
}

fn rank_of_level(text: &str) -> Option<u64> {
    let ranks = (0..).zip(LEVELS);
    let mut named = ranks.filter(|(_, level)| level.eq_ignore_ascii_case(text.trim()));
    named.next().map(|(rank, _)| rank)
}

impl Setting {
    const fn limit(key: &'static str) -> Self {
        Self {
            key,
            rank: rank_of_limit,
        }
    }

    /// The key of topics whose default this is.
    fn of_topics(self) -> Option<&'static TopicConfigKey> {
        let mut keys = TOPIC_CONFIG_KEYS.iter();
        keys.find(|it| it.synonyms.first().is_some_and(|it| it.name == self.key))
    }

    fn is_written(self, entries: &Entries) -> bool {
        let synonyms = self.of_topics().into_iter().flat_map(|key| key.synonyms);
        let mut names = synonyms.map(|synonym| synonym.name).chain([self.key]);
        names.any(|name| entries.contains_key(name))
    }

    fn default(self) -> &'static str {
        let of_topics = self.of_topics().and_then(|key| key.default);
        let default = of_topics.or_else(|| keys::find(self.key)?.default);
        default.unwrap_or_default()
    }

    /// Its value in `config`, in the unit of [`key`](Self::key).
    fn value(self, config: &BrokerConfig) -> String {
        let set = match (self.of_topics(), self.key) {
            (Some(key), _) => (config.topic_defaults.get(key.name))
                .and_then(|text| key.stored(text))
                .map(|value| value.to_string()),
            (None, OFFSETS_RETENTION) => Some(config.offsets_retention_minutes.to_string()),
            (None, _) => config.schema_registry.compatibility_level.clone(),
        };
        set.unwrap_or_else(|| self.default().to_owned())
    }

    fn keeps_more(self, value: &str, other: &str) -> bool {
        (self.rank)(value) > (self.rank)(other)
    }
}

/// The settings that `entries` have under any of their names, each with its value in `config` if that keeps more than
/// the default.
pub(crate) fn written(
    entries: &Entries,
    config: &BrokerConfig,
) -> Vec<(&'static str, Option<String>)> {
    let written = SETTINGS.into_iter().filter(|it| it.is_written(entries));
    let stated = |setting: Setting| {
        let value = Some(setting.value(config));
        (
            setting.key,
            value.filter(|value| setting.keeps_more(value, setting.default())),
        )
    };
    written.map(stated).collect()
}

/// Those of the `remembered` keys and values that stay in force, because `entries` leave their settings out.
pub(crate) fn left_out(entries: &Entries, remembered: &BTreeMap<&str, &str>) -> Entries {
    let omitted = SETTINGS.into_iter().filter(|it| !it.is_written(entries));
    let in_force = |setting: Setting| {
        let value = *remembered.get(setting.key)?;
        (setting.keeps_more(value, setting.default()))
            .then(|| (setting.key.to_owned(), value.to_owned()))
    };
    omitted.filter_map(in_force).collect()
}

#[cfg(test)]
mod tests;
