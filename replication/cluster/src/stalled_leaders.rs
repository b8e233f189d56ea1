//! Moves leaderships away from a *stalled* broker: one that sends heartbeats but applies no
//! metadata, as when the disk of its metadata log is full. It never learns of the partitions that
//! it is elected for.
//!
//! It is not fenced, because disks tend to fill at the same time, and the partitions that only this
//! broker has can still be read.

use highwater_types::BrokerId;

use super::image::ClusterImage;
use super::liveness::BrokerLiveness;
use super::partition_change::PartitionChangeBuilder;
use super::records::MetadataRecord;
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// The unfenced brokers that have stopped applying the metadata.
pub fn stalled_brokers(image: &ClusterImage, liveness: &BrokerLiveness) -> Vec<BrokerId> {
    let in_service = image.brokers().values().filter(|broker| !broker.fenced);
    let stalled = in_service.filter(|broker| liveness.is_stalled(broker.id, broker.epoch));
    stalled.map(|broker| broker.id).collect()
}

/// The records that move up to `max` partitions away from stalled leaders, by taking the stalled
/// brokers out of their ISRs. A partition moves only if `min.insync.replicas` other members have
/// applied more metadata than its leader, so a large change that keeps all brokers busy moves
/// nothing.
pub fn replace_stalled_leaders(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    liveness: &BrokerLiveness,
    max: usize,
) -> Vec<MetadataRecord> {
    let stalled = stalled_brokers(image, liveness);
    let offset = |id: BrokerId| liveness.metadata_offset(id, image.broker(id)?.epoch);
    let mut records = Vec::new();
    for topic in image.topics() {
        let rules = TopicRules::of(image, topic, defaults);
        for (index, partition) in (0..).zip(&topic.partitions) {
            let Some(leader) = partition.leader.filter(|id| stalled.contains(id)) else {
                continue;
            };
            let mut isr = partition.isr.clone();
            isr.retain(|id| !stalled.contains(id));
            let ahead = isr.iter().filter(|id| offset(**id) > offset(leader));
            if ahead.count() < rules.min_isr_of(partition) {
                continue;
            }
            if records.len() >= max {
                return records;
            }
            let change = PartitionChangeBuilder::new(image, &rules, index, partition);
            records.extend(change.target_isr(isr).build().map(MetadataRecord::from));
        }
    }
    records
}
