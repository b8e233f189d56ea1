//! What the coordinators may borrow.

use std::sync::Arc;

use highwater_host::loan::Loan;
use highwater_metadata::MetadataPublisher;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};

/// Gives nothing once a topic of the coordinators is replicated. When other brokers stop, this one then has to load their
/// state too, and only its own budget leaves room for that of three.
pub(super) struct UnlessReplicated(pub(super) Box<dyn Loan>, pub(super) Arc<MetadataPublisher>);

/// `bytes`, or none if the state is replicated.
fn allowed(bytes: usize, image: &ClusterImage) -> usize {
    let names = [
        GROUP_METADATA_TOPIC,
        TRANSACTION_STATE_TOPIC,
        SHARE_GROUP_STATE_TOPIC,
    ];
    let mut topics = names.into_iter().filter_map(|name| image.topic(name));
    if topics.any(|topic| {
        topic
            .partitions
            .iter()
            .any(|it| it.replicas.len() > 1 + it.adding_replicas.len())
    }) {
        0
    } else {
        bytes
    }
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
