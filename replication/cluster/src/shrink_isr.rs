//! Taking a follower out of the ISR without waiting for its leader to propose that.

use highwater_types::BrokerId;

use super::election_context::ElectionContext;
use super::image::ClusterImage;
use super::partition_change::PartitionChangeBuilder;
use super::records::MetadataRecord;
use super::topic_rules::ReplicationDefaults;

/// The record that takes `follower` out of the ISR of a partition. `None` if it is not in it, or leads.
pub fn without_follower(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    (topic, index): (&str, i32),
    follower: BrokerId,
) -> Option<MetadataRecord> {
    let topic = image.topic(topic)?;
    let partition = topic.partition(index)?;
    partition.leader.filter(|leader| *leader != follower)?;
    let context = ElectionContext::without_reports(image, defaults);
    let rules = context.rules(topic);
    let mut isr = partition.isr.clone();
    isr.retain(|id| *id != follower);
    let change = PartitionChangeBuilder::new(context, &rules, index, partition);
    change.target_isr(isr).build().map(MetadataRecord::from)
}
