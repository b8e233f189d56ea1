//! Settings that are already stored, as opposed to those of a request.
//!
//! A request can be refused, but stored settings have to be used somehow, and Apache Kafka or another release may have
//! written them. So each is judged by itself, and one that cannot be used never takes the others with it.

use std::collections::BTreeMap;

use super::keys::{Limits, TopicConfigKey};
use super::table::{LogConfig, TOPIC_CONFIG_KEYS};
use super::types::ConfigError;
use super::value::{ConfigType, ConfigValue};

const FOREVER: &str = "9223372036854775807";

/// The value that deletes nothing and promises most, for each key that decides what is deleted or how safe a write
/// is. It stands in for a value that cannot be read, where the default might delete what the topic's owner wants kept.
///
/// It is also what earlier versions of Kafka meant by `flush.messages=0` and by a retention below -1.
fn safest(key: &str) -> Option<&'static str> {
    Some(match key {
        "cleanup.policy" => "",
        "retention.ms" | "retention.bytes" => "-1",
        "delete.retention.ms" | "min.compaction.lag.ms" | "max.compaction.lag.ms" => FOREVER,
        // Capped by the number of replicas, so it asks for all of them.
        "min.insync.replicas" => "2147483647",
        "unclean.leader.election.enable" => "false",
        "highwater.flush.acks.all" => "true",
        "flush.messages" => "1",
        "flush.ms" => "0",
        _ => return None,
    })
}

impl TopicConfigKey {
    /// The value in effect when `text` is stored for this key; `None` if it counts as not set.
    pub fn stored(&self, text: &str) -> Option<ConfigValue> {
        (self.parse(text).ok())
            .or_else(|| self.parse(safest(self.name)?).ok())
            .or_else(|| self.as_earlier_kafka(text))
    }

    /// Reads what a request may not set here, but Kafka has accepted.
    fn as_earlier_kafka(&self, text: &str) -> Option<ConfigValue> {
        match self.kind {
            // Before Kafka 4.0, a segment could be as small as one record of the oldest format.
            ConfigType::Int if self.name == "segment.bytes" => {
                let value = ConfigValue::parse(self.kind, text).ok()?;
                Limits::AtLeast(14).check(self.name, &value).ok()?;
                Some(value)
            }
            // Java reads `0.5d` as a number.
            ConfigType::Double => self
                .parse(text.trim().strip_suffix(['d', 'D', 'f', 'F'])?)
                .ok(),
            // A list of replicas could have empty items.
            ConfigType::List => {
                let items = text.split(',').filter(|item| !item.trim().is_empty());
                let readable = Vec::from_iter(items.filter(|item| self.parse(item).is_ok()));
                self.parse(&readable.join(",")).ok()
            }
            _ => None,
        }
    }
}

impl LogConfig {
    /// The settings in effect for a topic that has `own` stored, on a broker with these `defaults`.
    ///
    /// Unknown keys are ignored, and keys are not checked against each other. If the minimum compaction lag is above
    /// the maximum, the minimum holds.
    pub fn from_stored(
        defaults: &BTreeMap<&'static str, String>,
        own: &BTreeMap<String, String>,
    ) -> Self {
        let mut config = Self::default();
        for key in TOPIC_CONFIG_KEYS {
            let mut texts = [own.get(key.name), defaults.get(key.name)].into_iter();
            if let Some(value) = texts.find_map(|text| key.stored(text?)) {
                key.apply(&mut config, &value);
            }
        }
        config.with_arrival_rule(|key| own.contains_key(key))
    }

    /// Judges a request that changes a topic's own settings from `before` to `after`. Only what it changes can be
    /// refused, so that no stored value keeps other keys from being altered.
    pub fn check_change(
        defaults: &BTreeMap<&'static str, String>,
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), ConfigError> {
        let changed = after
            .iter()
            .filter(|(key, text)| before.get(*key) != Some(text));
        let changed = changed.map(|(key, text)| (key.as_str(), text.as_str()));
        Self::parse_each(&BTreeMap::new(), changed)?;
        let [before, after] = [before, after].map(|own| Self::from_stored(defaults, own));
        let conflict = after.check_conflicts();
        if conflict == before.check_conflicts() {
            return Ok(());
        }
        conflict
    }
}
