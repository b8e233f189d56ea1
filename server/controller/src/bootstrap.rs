//! The records that a controller writes first when it becomes active.

use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_replication::cluster::records::ConfigRecord;
use highwater_replication::cluster::{
    ClusterImage, ConfigResource, MetadataRecord, automatic_factor, automatic_min_isr, statements,
};

use super::features;
use super::initial_credentials::InitialCredentials;
use super::initial_features::InitialFeatures;

/// The setting that partition leaders and the controller must agree on (KIP-966).
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// The records that a controller writes when it becomes active: feature levels, the initial SCRAM credentials and the
/// cluster-wide `min.insync.replicas`, each only as far as `image` needs it. Usually there are none. `min_isr` is the
/// value in this controller's own settings.
pub(super) fn first_records(
    image: &ClusterImage,
    min_isr: Option<i32>,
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
    records.extend(is_new.then(automatic_factor::of_new_cluster));
    if is_set {
        records.extend(statements::on_activation(image, min_isr));
    } else if is_new && min_isr.is_none() {
        records.extend(automatic_min_isr::of_new_cluster());
    } else {
        let record = ConfigRecord {
            resource_type: default_broker.resource_type.id(),
            resource_name: default_broker.name.to_string(),
            name: MIN_INSYNC_REPLICAS.to_owned(),
            value: Some(min_isr.unwrap_or(1).to_string()),
        };
        records.push(record.into());
    }
    records
}
