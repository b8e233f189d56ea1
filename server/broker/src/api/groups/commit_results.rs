//! The results of OffsetCommit and TxnOffsetCommit, partition by partition.

use std::collections::HashMap;

use highwater_groups::state::{CommitOutcome, OffsetToCommit};
use highwater_replication::cluster::{ClusterImage, TopicImage};
use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::TopicName;
use uuid::Uuid;

use crate::api::coordinator_answer::text;

/// Results by topic, in the order in which they became known, as Kafka lists them.
#[derive(Default)]
pub(super) struct Results {
    pub(super) topics: Vec<TopicResults>,
    /// Where each topic is; of an unknown one only its name or its id is known.
    places: HashMap<(TopicName, Uuid), usize>,
}

pub(super) struct TopicResults {
    pub(super) name: TopicName,
    pub(super) topic_id: Uuid,
    pub(super) partitions: Vec<(i32, Option<ResponseError>)>,
}

impl Results {
    /// The topic of a partition that exists, by id if the request has one. Any other partition gets its error.
    pub(super) fn find<'a>(
        &mut self,
        image: &'a ClusterImage,
        name: &TopicName,
        topic_id: Option<Uuid>,
        partition: i32,
    ) -> Option<&'a TopicImage> {
        let (known, unknown) = match topic_id {
            Some(id) => (
                image.topic_by_id(TopicId(id)),
                ResponseError::UnknownTopicId,
            ),
            None => (image.topic(name), ResponseError::UnknownTopicOrPartition),
        };
        match known {
            None => self.push(name, topic_id.unwrap_or_default(), partition, Some(unknown)),
            Some(known) if known.partition(partition).is_none() => {
                let unknown = Some(ResponseError::UnknownTopicOrPartition);
                self.push(
                    &TopicName(text(&known.name)),
                    known.id.0,
                    partition,
                    unknown,
                );
            }
            Some(known) => return Some(known),
        }
        None
    }

    fn push(
        &mut self,
        name: &TopicName,
        topic_id: Uuid,
        partition: i32,
        error: Option<ResponseError>,
    ) {
        let topics = &mut self.topics;
        let place = self
            .places
            .entry((name.clone(), topic_id))
            .or_insert_with(|| {
                topics.push(TopicResults {
                    name: name.clone(),
                    topic_id,
                    partitions: Vec::new(),
                });
                topics.len() - 1
            });
        topics[*place].partitions.push((partition, error));
    }

    pub(super) fn add_outcome(&mut self, offsets: &[OffsetToCommit], outcome: CommitOutcome) {
        let results = outcome.unwrap_or_else(|error| vec![Err(error); offsets.len()]);
        for (offset, result) in offsets.iter().zip(results) {
            let name = TopicName(text(&offset.topic));
            self.push(&name, offset.topic_id, offset.partition, result.err());
        }
    }
}
