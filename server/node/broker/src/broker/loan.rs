//! The memory that the coordinators may borrow beyond their budget.

use std::sync::Arc;

use highwater_host::loan::Loan;
use highwater_metadata::MetadataPublisher;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::topic_name::COORDINATOR_TOPICS;

/// A loan that gives nothing once a topic of the coordinators is replicated. This broker then has to load the state of
/// other brokers when they stop, and only the coordinators' own budget leaves room for the state of three.
pub(super) struct UnlessReplicated(pub(super) Box<dyn Loan>, pub(super) Arc<MetadataPublisher>);

/// `bytes`, or 0 if the state is replicated. A replica that a reassignment is still adding does not count.
fn allowed(bytes: usize, image: &ClusterImage) -> usize {
    let topics = COORDINATOR_TOPICS
        .iter()
        .filter_map(|name| image.topic(name));
    let mut partitions = topics.flat_map(|topic| &topic.partitions);
    let is_replicated = partitions.any(|it| it.replicas.len() > 1 + it.adding_replicas.len());
    if is_replicated { 0 } else { bytes }
}

impl std::fmt::Debug for UnlessReplicated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl Loan for UnlessReplicated {
    fn most(&self) -> usize {
        // A Streams group's limit follows this, and must not fall below the tasks that it has.
        self.0.most()
    }

    fn draw(&self, bytes: usize) -> usize {
        allowed(self.0.draw(bytes), &self.1.image())
    }
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::records::{PartitionRecord, TopicRecord};
    use highwater_replication::cluster::topic_name::{
        GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC,
    };

    use super::*;

    #[test]
    fn only_replicas_of_the_coordinators_topics_end_the_loan() {
        let with = |name: &str, replicas: &[i32]| {
            let (name, topic_id) = (name.to_owned(), uuid::Uuid::from_u128(7));
            let partition = PartitionRecord {
                topic_id,
                partition_id: 0,
                replicas: replicas.to_vec(),
                isr: replicas.to_vec(),
                ..PartitionRecord::default()
            };
            let records = [TopicRecord { name, topic_id }.into(), partition.into()];
            allowed(
                9,
                &ClusterImage::empty("c").apply(&records, 1, 1).unwrap().0,
            )
        };
        assert_eq!(
            [with("t", &[1, 2]), with(GROUP_METADATA_TOPIC, &[1])],
            [9; 2]
        );
        assert_eq!(with(TRANSACTION_STATE_TOPIC, &[1, 2]), 0);
    }
}
