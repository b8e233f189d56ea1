//! A topic's configuration: the typed [`LogConfig`], and the one table of keys it is made from.
//!
//! `table` holds the table (name, type, default, broker synonyms, meaning, limits); it feeds the parser, the
//! validation behind CreateTopics and AlterConfigs, DescribeConfigs and the generated documentation.

mod field;
mod keys;
mod stored;
mod table;
mod types;
mod value;

use std::collections::BTreeMap;

pub use keys::{BrokerSynonym, TopicConfigKey};
pub use table::{LogConfig, TOPIC_CONFIG_KEYS, topic_config_key};
pub use types::{
    CleanupPolicy, CompressionType, ConfigError, MessageTimestampType, ThrottledReplicas, Unused,
};
pub use value::{ConfigType, ConfigValue};

impl LogConfig {
    /// A topic's settings: Kafka's defaults, then the broker's (`defaults`, by topic key), then the topic's own.
    ///
    /// Checks run in Kafka's order: unknown names, each value, then values against each other. `defaults` must
    /// have passed this check already.
    pub fn from_overrides<'a>(
        defaults: &BTreeMap<&'static str, String>,
        overrides: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, ConfigError> {
        let config = Self::parse_each(defaults, overrides)?;
        config.check_conflicts()?;
        Ok(config)
    }

    /// Whether `flush.messages` is set, so that a write may wait for the disk whatever its `acks`.
    pub fn has_flush_messages(&self) -> bool {
        self.flush_messages != i64::MAX
    }

    /// As [`LogConfig::from_overrides`], without checking keys against each other.
    fn parse_each<'a>(
        defaults: &BTreeMap<&'static str, String>,
        overrides: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, ConfigError> {
        let mut given = BTreeMap::new();
        for (name, value) in overrides {
            let key =
                topic_config_key(name).ok_or_else(|| ConfigError::UnknownKey(name.to_owned()))?;
            given.insert(key.name, value);
        }
        let mut config = Self::default();
        for key in TOPIC_CONFIG_KEYS {
            let text = given
                .get(key.name)
                .copied()
                .or_else(|| defaults.get(key.name).map(String::as_str));
            if let Some(text) = text {
                let value = key.parse(text)?;
                key.apply(&mut config, &value);
            }
        }
        Ok(config.with_arrival_rule(|key| given.contains_key(key)))
    }

    /// Sets [`ages_from_arrival`](Self::ages_from_arrival). `is_own` says whether the topic sets a key itself.
    fn with_arrival_rule(self, is_own: impl FnOnce(&str) -> bool) -> Self {
        let is_default = self.retention_ms == Self::default().retention_ms;
        Self {
            ages_from_arrival: is_default && !is_own("retention.ms"),
            ..self
        }
    }

    /// The topic defaults that a broker's own properties give, by topic key: `log.retention.hours=1` becomes
    /// `retention.ms=3600000`. The first synonym that is set wins, as in Kafka. The values are not judged.
    pub fn defaults_from_broker<'a>(
        broker_property: impl Fn(&str) -> Option<&'a str>,
    ) -> Result<BTreeMap<&'static str, String>, ConfigError> {
        let mut defaults = BTreeMap::new();
        for key in TOPIC_CONFIG_KEYS {
            for synonym in key.synonyms {
                if let Some(text) = broker_property(synonym.name) {
                    defaults.insert(key.name, synonym.convert(text)?);
                    break;
                }
            }
        }
        Ok(defaults)
    }

    /// Refuses settings that contradict each other: a minimum compaction lag above the maximum.
    pub fn check_conflicts(&self) -> Result<(), ConfigError> {
        if self.min_compaction_lag_ms > self.max_compaction_lag_ms {
            return Err(ConfigError::Conflict(format!(
                "conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
                self.min_compaction_lag_ms, self.max_compaction_lag_ms
            )));
        }
        Ok(())
    }

    /// Whether retention or compaction could remove records under these settings that they keep under the `other` ones.
    pub fn removes_more_than(&self, other: &Self) -> bool {
        let limits = |config: &Self| {
            let (deletes, compacts) = (config.cleanup_policy.delete, config.cleanup_policy.compact);
            [
                (deletes, config.retention_ms),
                (deletes, config.retention_bytes),
                (compacts, config.min_compaction_lag_ms),
                (compacts, config.delete_retention_ms),
            ]
            .map(|(applies, limit)| {
                u64::try_from(limit)
                    .ok()
                    .filter(|_| applies)
                    .unwrap_or(u64::MAX)
            })
        };
        let mut pairs = limits(self).into_iter().zip(limits(other));
        pairs.any(|(own, other)| own < other)
    }

    /// The age from which a segment is rolled: compaction must get at records after `max.compaction.lag.ms`, and
    /// never looks into the active segment.
    pub fn max_segment_ms(&self) -> i64 {
        if self.cleanup_policy.compact {
            self.segment_ms.min(self.max_compaction_lag_ms)
        } else {
            self.segment_ms
        }
    }

    /// The most that may be taken off `segment.ms` for one segment.
    pub fn max_jitter_ms(&self) -> i64 {
        self.segment_jitter_ms.min(self.max_segment_ms())
    }
}

#[cfg(test)]
mod tests;
