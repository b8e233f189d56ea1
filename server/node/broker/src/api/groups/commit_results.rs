//! The results of OffsetCommit, TxnOffsetCommit and OffsetDelete, partition by partition.

use std::collections::HashMap;

use highwater_controller::authorizer::{Authorizer, Resource};
use highwater_groups::state::{CommitOutcome, OffsetToCommit};
use highwater_network::RequestContext;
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
    /// The place of the topic that got the last result.
    latest: usize,
}

pub(super) struct TopicResults {
    pub(super) name: TopicName,
    pub(super) topic_id: Uuid,
    pub(super) partitions: Vec<(i32, Option<ResponseError>)>,
}

/// Finds the topics that a request commits offsets of.
pub(super) struct Topics<'a> {
    pub(super) image: &'a ClusterImage,
    pub(super) authorizer: &'a Authorizer,
    pub(super) ctx: &'a RequestContext,
    /// Whether the client has the rights for the request as a whole.
    pub(super) allowed: Result<(), ResponseError>,
}

/// A topic of a request: as the client named it, and what is known by that.
pub(super) struct Found<'a> {
    name: &'a str,
    topic_id: Uuid,
    topic: Result<&'a TopicImage, ResponseError>,
}

impl<'a> Topics<'a> {
    /// By id if the request has one. Without the right a name is refused whether or not it exists.
    pub(super) fn find(&self, name: &'a str, topic_id: Option<Uuid>) -> Found<'a> {
        let check = |name| self.authorizer.check(self.ctx, Resource::Topic(name));
        let topic = self.allowed.and_then(|()| match topic_id {
            Some(id) => {
                let topic = self.image.topic_by_id(TopicId(id));
                let topic = topic.ok_or(ResponseError::UnknownTopicId)?;
                check(&topic.name).map(|()| &**topic)
            }
            None => {
                check(name)?;
                let topic = self.image.topic(name).map(|topic| &**topic);
                topic.ok_or(ResponseError::UnknownTopicOrPartition)
            }
        });
        Found {
            name,
            topic_id: topic_id.unwrap_or_default(),
            topic,
        }
    }
}

impl Results {
    /// The topic of a partition that can be committed. Any other partition gets its error.
    pub(super) fn admit<'a>(
        &mut self,
        found: &Found<'a>,
        partition: i32,
    ) -> Option<&'a TopicImage> {
        match found.topic {
            Err(error) => self.push(found.name, found.topic_id, partition, Some(error)),
            Ok(known) if known.partition(partition).is_none() => {
                let unknown = Some(ResponseError::UnknownTopicOrPartition);
                self.push(&known.name, known.id.0, partition, unknown);
            }
            Ok(known) => return Some(known),
        }
        None
    }

    pub(super) fn push(
        &mut self,
        name: &str,
        topic_id: Uuid,
        partition: i32,
        error: Option<ResponseError>,
    ) {
        // A topic's partitions mostly come together, so the map is asked once for all of them.
        let is_latest = |topic: &TopicResults| topic.topic_id == topic_id && **topic.name == *name;
        if !self.topics.get(self.latest).is_some_and(is_latest) {
            let name = TopicName(text(name));
            let place = self.places.entry((name.clone(), topic_id));
            self.latest = *place.or_insert(self.topics.len());
            if self.latest == self.topics.len() {
                self.topics.push(TopicResults {
                    name,
                    topic_id,
                    partitions: Vec::new(),
                });
            }
        }
        self.topics[self.latest].partitions.push((partition, error));
    }

    pub(super) fn add_outcome(&mut self, offsets: &[OffsetToCommit], outcome: CommitOutcome) {
        let results = outcome.unwrap_or_else(|error| vec![Err(error); offsets.len()]);
        for (offset, result) in offsets.iter().zip(results) {
            self.push(
                &offset.topic,
                offset.topic_id,
                offset.partition,
                result.err(),
            );
        }
    }
}

/// The error of a commit for a group that does not exist. Only newer request versions know GROUP_ID_NOT_FOUND.
pub(super) fn unknown_group_error(knows_not_found: bool) -> ResponseError {
    if knows_not_found {
        ResponseError::GroupIdNotFound
    } else {
        ResponseError::IllegalGeneration
    }
}
