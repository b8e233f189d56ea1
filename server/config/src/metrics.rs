//! The keys that choose what `/metrics` shows.

use crate::BrokerConfig;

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

impl BrokerConfig {
    /// The `metrics.*` keys.
    pub fn metrics(&self) -> MetricsConfig {
        MetricsConfig {
            has_confluent_names: self.metrics_confluent_names_enable,
            is_per_partition: self.metrics_per_partition_enable,
            max_group_offsets: usize::try_from(self.metrics_max_group_offsets).unwrap_or(0),
        }
    }
}
