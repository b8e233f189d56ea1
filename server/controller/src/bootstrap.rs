//! The records that a controller writes first when it becomes active.

use highwater_replication::cluster::records::ConfigRecord;
use highwater_replication::cluster::{ClusterImage, ConfigResource, MetadataRecord};

use super::features;
use super::initial_credentials::InitialCredentials;
use super::initial_features::InitialFeatures;

/// The setting that partition leaders and the controller must agree on (KIP-966).
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// The records that a controller writes when it becomes active: feature levels, the initial SCRAM credentials and the
/// cluster-wide `min.insync.replicas`, each only as far as `image` needs it. Usually there are none.
pub(super) fn first_records(
    image: &ClusterImage,
    min_insync_replicas: i32,
    initial: &InitialFeatures,
    credentials: &InitialCredentials,
) -> Vec<MetadataRecord> {
    let mut records = features::feature_records(image, initial);
    records.extend(credentials.pending(image).iter().cloned().map(Into::into));
    let default_broker = ConfigResource::default_broker();
    let is_set = image
        .configs(&default_broker)
        .is_some_and(|configs| configs.contains_key(MIN_INSYNC_REPLICAS));
    if !is_set {
        let record = ConfigRecord {
            resource_type: default_broker.resource_type.id(),
            resource_name: default_broker.name.to_string(),
            name: MIN_INSYNC_REPLICAS.to_owned(),
            value: Some(min_insync_replicas.to_string()),
        };
        records.push(record.into());
    }
    records
}
