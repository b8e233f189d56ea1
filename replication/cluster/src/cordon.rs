//! Log directories that take no new replicas (KIP-1066), as brokers report them in their heartbeats.

use highwater_types::BrokerId;
use uuid::Uuid;

use super::image::{BrokerRegistration, ClusterImage};
use super::records::{BrokerRegistrationChangeRecord, MetadataRecord};

/// Whether all log directories of the broker are cordoned, so that it takes no new replicas.
pub fn is_cordoned(broker: &BrokerRegistration) -> bool {
    let cordoned = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
    !broker.log_dirs.is_empty() && broker.log_dirs.iter().all(|id| cordoned.contains(id))
}

/// The record that notes which directories broker `id` has cordoned; `None` if the metadata says so
/// already. Directories that the broker has not registered are ignored.
pub fn cordon_record(
    image: &ClusterImage,
    id: BrokerId,
    reported: &[Uuid],
) -> Option<MetadataRecord> {
    let broker = image.broker(id)?;
    let among = |ids: &[Uuid]| {
        let dirs = broker.log_dirs.iter().copied();
        Vec::from_iter(dirs.filter(|dir| ids.contains(dir)))
    };
    let known = among(broker.cordoned_log_dirs.as_deref().unwrap_or_default());
    let cordoned = among(reported);
    (cordoned != known).then(|| {
        BrokerRegistrationChangeRecord {
            broker_id: id.0,
            broker_epoch: broker.epoch.0,
            cordoned_log_dirs: Some(cordoned),
            ..BrokerRegistrationChangeRecord::default()
        }
        .into()
    })
}
