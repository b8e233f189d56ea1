//! The records that a controller writes first when it becomes active.

use highwater_config::BrokerConfig;
use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_replication::cluster::records::ConfigRecord;
use highwater_replication::cluster::{
    ClusterImage, ConfigResource, MetadataRecord, automatic_min_isr,
};

use super::config_rules::replication_defaults;
use super::features;
use super::initial_credentials::InitialCredentials;
use super::initial_features::InitialFeatures;

/// The setting that partition leaders and the controller must agree on (KIP-966).
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// The `min.insync.replicas` that a controller stores for all brokers if the metadata has none. Leaders and the
/// controller must agree on it (KIP-966).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InitialMinIsr {
    /// The value of the static configuration.
    pub configured: i32,
    /// Whether a new cluster gets the [`automatic_min_isr`] instead.
    pub is_automatic: bool,
}

impl InitialMinIsr {
    /// Automatic if `config` sets no minimum, and gives a topic enough replicas to have two in sync while one is down.
    pub fn of(config: &BrokerConfig) -> Self {
        Self {
            configured: replication_defaults(config).min_insync_replicas,
            is_automatic: config.default_replication_factor >= 3
                && !config.topic_defaults.contains_key(MIN_INSYNC_REPLICAS),
        }
    }
}

/// The records that a controller writes when it becomes active: feature levels, the initial SCRAM credentials and the
/// cluster-wide `min.insync.replicas`, each only as far as `image` needs it. Usually there are none.
pub(super) fn first_records(
    image: &ClusterImage,
    min_isr: InitialMinIsr,
    initial: &InitialFeatures,
    credentials: &InitialCredentials,
) -> Vec<MetadataRecord> {
    let mut records = features::feature_records(image, initial);
    records.extend(credentials.pending(image).iter().cloned().map(Into::into));
    let default_broker = ConfigResource::default_broker();
    let is_set = image
        .configs(&default_broker)
        .is_some_and(|configs| configs.contains_key(MIN_INSYNC_REPLICAS));
    let is_new = image.feature_level(METADATA_VERSION_FEATURE) == 0 && image.topic_count() == 0;
    if !is_set && is_new && min_isr.is_automatic {
        records.extend(automatic_min_isr::of_new_cluster());
    } else if !is_set {
        let record = ConfigRecord {
            resource_type: default_broker.resource_type.id(),
            resource_name: default_broker.name.to_string(),
            name: MIN_INSYNC_REPLICAS.to_owned(),
            value: Some(min_isr.configured.to_string()),
        };
        records.push(record.into());
    }
    records
}
