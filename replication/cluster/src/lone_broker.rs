//! The start of a single-node cluster, whose only broker and only controller are one process.
//!
//! No other broker can have led while it was down, and none has to be told first. So the broker is
//! registered and unfenced in one batch of records, and keeps its leaderships.

use highwater_types::BrokerEpoch;

use super::election_context::ElectionContext;
use super::error::ClusterError;
use super::image::{ClusterImage, PartitionImage};
use super::partition_change::PartitionChangeBuilder;
use super::records::{
    BrokerRegistrationChangeRecord, MetadataRecord, PartitionChangeRecord, UNFENCE,
};
use super::registration::{BrokerRegistrationRequest, check_registration, registration_record};
use super::statements::on_registration;
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// The records that register the only broker, unfence it and elect it where a partition has no
/// leader, and its new broker epoch.
///
/// `last_stop_was_clean` says whether the previous run closed every log directory cleanly. If not,
/// the partitions that the broker leads get a new leader epoch, so that new records cannot be
/// mistaken for lost ones at the same offsets.
pub fn register_lone_broker(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    request: BrokerRegistrationRequest,
    last_stop_was_clean: bool,
) -> Result<(Vec<MetadataRecord>, BrokerEpoch), ClusterError> {
    check_registration(image, &request)?;
    let id = request.id;
    let epoch = BrokerEpoch(image.offset() + 1);
    let directories_take_replicas = BrokerRegistrationChangeRecord {
        broker_id: id.0,
        broker_epoch: epoch.0,
        cordoned_log_dirs: Some(Vec::new()),
        ..BrokerRegistrationChangeRecord::default()
    };
    let unfenced = BrokerRegistrationChangeRecord {
        fenced: UNFENCE,
        cordoned_log_dirs: None,
        ..directories_take_replicas.clone()
    };
    let stated = on_registration(image, id, &request.features);
    let mut records = vec![
        registration_record(request, epoch, None).into(),
        unfenced.into(),
        directories_take_replicas.into(),
    ];
    records.extend(stated);
    let last_offset = image.offset() + records.len() as i64;
    let (image, _) = image
        .apply(&records, last_offset, image.epoch())
        .map_err(|error| ClusterError::UnknownServerError(error.to_string()))?;
    let context = ElectionContext::without_reports(&image, defaults);
    let is_affected = |partition: &PartitionImage| match partition.leader {
        None => true,
        Some(leader) => leader == id && !last_stop_was_clean,
    };
    let change = |rules: &TopicRules, index, partition: &PartitionImage| match partition.leader {
        None => PartitionChangeBuilder::new(context, rules, index, partition)
            .election_of_topic()
            .build(),
        Some(_) => Some(PartitionChangeRecord {
            partition_id: index,
            topic_id: rules.topic_id.0,
            leader: id.0,
            ..PartitionChangeRecord::default()
        }),
    };
    records.extend(context.changes(is_affected, change));
    Ok((records, epoch))
}
