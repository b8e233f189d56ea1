//! The keys that choose what `/metrics` shows.

use crate::layers::Layers;
use crate::{ConfigError, StaticConfig};

const CONFLUENT_NAMES: &str = "metrics.confluent.names.enable";
const PER_PARTITION: &str = "metrics.per.partition.enable";
const MAX_GROUP_OFFSETS: &str = "metrics.max.group.offsets";

#[cfg(test)]
pub(crate) const KEYS: [&str; 3] = [CONFLUENT_NAMES, PER_PARTITION, MAX_GROUP_OFFSETS];

/// What a scrape shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MetricsConfig {
    /// Whether metrics also have the names that Confluent's rules for the JMX exporter give them.
    pub has_confluent_names: bool,
    /// Whether there are series with the label `partition`.
    pub is_per_partition: bool,
    /// The most committed offsets whose lag a broker shows.
    pub max_group_offsets: usize,
}

impl StaticConfig {
    /// The `metrics.*` keys.
    ///
    /// # Errors
    /// When a value is not allowed.
    #[doc(hidden)]
    pub fn metrics(&self) -> Result<MetricsConfig, ConfigError> {
        let layers = Layers(vec![self.entries()]);
        Ok(MetricsConfig {
            has_confluent_names: layers.get(CONFLUENT_NAMES)?,
            is_per_partition: layers.get(PER_PARTITION)?,
            max_group_offsets: layers.get(MAX_GROUP_OFFSETS)?,
        })
    }
}
