//! How often `recover-metadata` has rebuilt the cluster's metadata. Whatever hands out ids can tell by it that it may
//! have forgotten some, as after a restore from a backup.
//!
//! The count is stored as a setting of a broker that cannot exist. So no request shows or changes it, and Apache Kafka
//! and earlier releases keep it without reading it.

use super::configs::config_record;
use super::image::{ClusterImage, ConfigResource};
use super::records::MetadataRecord;

/// A rebuild skips at least this many producer ids, because metadata that no copy has may have given them out. The
/// transaction coordinator recognises restored ids by this gap, also by one that an earlier release has left.
pub const PRODUCER_ID_GAP: i64 = 1_000_000;

const KEY: &str = "rebuilds";
/// The count at the last allocation of producer ids.
const PRODUCER_IDS_KEY: &str = "rebuilds-at-producer-ids";

fn resource() -> ConfigResource {
    ConfigResource {
        name: "recover-metadata".into(),
        ..ConfigResource::default_broker()
    }
}

/// The number of rebuilds that `image` has been through.
pub fn count(image: &ClusterImage) -> u32 {
    stored(image, KEY)
}

fn stored(image: &ClusterImage, key: &str) -> u32 {
    let stored = image.configs(&resource()).and_then(|it| it.get(key));
    stored.and_then(|count| count.parse().ok()).unwrap_or(0)
}

/// The record that counts one more rebuild than `image` has.
pub fn next_record(image: &ClusterImage) -> MetadataRecord {
    let next = count(image).saturating_add(1);
    config_record(&resource(), KEY, Some(next.to_string()))
}

/// If no producer ids have been allocated since the last rebuild, the record that notes such an allocation.
pub(crate) fn first_producer_ids_record(image: &ClusterImage) -> Option<MetadataRecord> {
    let count = count(image);
    (stored(image, PRODUCER_IDS_KEY) != count)
        .then(|| config_record(&resource(), PRODUCER_IDS_KEY, Some(count.to_string())))
}
