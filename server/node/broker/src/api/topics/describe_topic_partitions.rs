//! DescribeTopicPartitions: topics page by page, with eligible leader replicas (KIP-966).

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use highwater_controller::authorizer::{Authorizer, Purpose, Resource};
use highwater_diagnosis::About;
use highwater_network::RequestContext;
use highwater_replication::cluster::{ClusterImage, PartitionImage, TopicImage, topic_name};
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use kafka_protocol::messages::{
    BrokerId, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
};

use crate::api::cluster_nodes::{broker_ids, offline_replicas, reachable};
use crate::api::coordinator_answer::text;
use crate::api::leaders::Leaders;
use crate::node::ClusterPart;

pub(super) fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: DescribeTopicPartitionsRequest,
) -> Reply {
    let all_topics = request.topics.is_empty();
    let (cursor_topic, cursor_partition) = match &request.cursor {
        Some(cursor) => (cursor.topic_name.as_str(), cursor.partition_index),
        None => ("", 0),
    };
    let asked: BTreeSet<&str> = request
        .topics
        .iter()
        .map(|topic| topic.name.as_str())
        .collect();
    let cursor_is_asked = request.cursor.is_none() || all_topics || asked.contains(cursor_topic);
    if !cursor_is_asked || cursor_partition < 0 {
        return refuse(ctx, &request);
    }
    let limit = part.config.current().max_request_partition_size_limit;
    let leaders = Leaders::new(&part.controller, &part.replicas);
    let image = &leaders.image;
    let mut page = Page {
        ctx,
        authorizer: &part.authorizer,
        reachable: reachable(&leaders.nodes(ctx)),
        leaders: &leaders,
        remaining: request.response_partition_limit.min(limit).max(1) as usize,
        topics: Vec::new(),
        next_cursor: None,
    };
    let first_partition = |name: &str| {
        if name == cursor_topic {
            cursor_partition as usize
        } else {
            0
        }
    };
    if all_topics {
        let is_seen = |name| {
            part.authorizer
                .permits(ctx, Purpose::Entry, Resource::Topic(name))
        };
        for topic in image
            .topics_from(cursor_topic)
            .filter(|topic| is_seen(&topic.name))
        {
            if !page.add(&topic.name, Some(topic), first_partition(&topic.name)) {
                break;
            }
        }
    } else {
        // As in Kafka, each page has all refusals from its cursor on.
        let (mut denied, mut has_room) = (Vec::new(), true);
        for name in asked.range(cursor_topic..) {
            match part.authorizer.check(ctx, Resource::Topic(name)) {
                Ok(()) => {
                    has_room = has_room && page.add(name, image.topic(name), first_partition(name))
                }
                Err(error) => denied.push(refused_topic(ctx, name, error)),
            }
        }
        page.topics.append(&mut denied);
    }
    let response = DescribeTopicPartitionsResponse::default()
        .with_topics(page.topics)
        .with_next_cursor(page.next_cursor);
    ctx.encode(&response).into()
}

/// Answers every topic of the request with INVALID_REQUEST.
fn refuse(ctx: &RequestContext, request: &DescribeTopicPartitionsRequest) -> Reply {
    let error = ResponseError::InvalidRequest;
    let topics = request
        .topics
        .iter()
        .map(|topic| refused_topic(ctx, &topic.name, error));
    let response = DescribeTopicPartitionsResponse::default().with_topics(topics.collect());
    ctx.encode(&response).into()
}

fn refused_topic(
    ctx: &RequestContext,
    name: &str,
    error: ResponseError,
) -> DescribeTopicPartitionsResponseTopic {
    ctx.refuse(error, About::topic(name), "");
    DescribeTopicPartitionsResponseTopic::default()
        .with_error_code(error.code())
        .with_name(Some(text(name).into()))
}

/// A response that fills up.
struct Page<'a> {
    ctx: &'a RequestContext,
    authorizer: &'a Authorizer,
    leaders: &'a Leaders<'a>,
    /// Brokers that this client can reach.
    reachable: HashSet<highwater_storage::BrokerId>,
    /// Partitions that still fit.
    remaining: usize,
    topics: Vec<DescribeTopicPartitionsResponseTopic>,
    next_cursor: Option<Cursor>,
}

impl Page<'_> {
    /// Adds a topic from a partition on; false when the page is full, then the cursor is set.
    fn add(&mut self, name: &str, topic: Option<&Arc<TopicImage>>, first_partition: usize) -> bool {
        if self.remaining == 0 {
            self.next_cursor = Some(cursor(name, 0));
            return false;
        }
        let response = DescribeTopicPartitionsResponseTopic::default()
            .with_name(Some(text(name).into()))
            .with_is_internal(topic_name::is_internal(name))
            .with_topic_authorized_operations(
                self.authorizer.operations(self.ctx, Resource::Topic(name)),
            );
        let Some(topic) = topic else {
            let error = match topic_name::validate(name) {
                Ok(()) => ResponseError::UnknownTopicOrPartition,
                Err(_) => ResponseError::InvalidTopicException,
            };
            self.ctx.refuse(error, About::topic(name), "");
            self.topics.push(response.with_error_code(error.code()));
            return true;
        };
        let indexes = (first_partition as i32..=i32::MAX).take(self.remaining);
        let partitions = Vec::from_iter(indexes.map_while(|index| {
            let (partition, image) = self.leaders.partition(topic, index)?;
            Some(self.partition(index, partition, image))
        }));
        let end = first_partition + partitions.len();
        self.remaining -= partitions.len();
        self.topics.push(
            response
                .with_topic_id(topic.id.0)
                .with_partitions(partitions),
        );
        if end < topic.partitions.len() {
            self.next_cursor = Some(cursor(name, end as i32));
            return false;
        }
        true
    }

    fn partition(
        &self,
        index: i32,
        partition: &PartitionImage,
        image: &ClusterImage,
    ) -> DescribeTopicPartitionsResponsePartition {
        let leader = partition
            .leader
            .filter(|leader| self.reachable.contains(leader));
        let error = match (partition.leader, leader) {
            (_, Some(_)) => 0,
            (Some(_), None) => ResponseError::ListenerNotFound.code(),
            (None, None) => ResponseError::LeaderNotAvailable.code(),
        };
        DescribeTopicPartitionsResponsePartition::default()
            .with_error_code(error)
            .with_partition_index(index)
            .with_leader_id(BrokerId(leader.map_or(-1, |leader| leader.0)))
            .with_leader_epoch(partition.leader_epoch.0)
            .with_replica_nodes(broker_ids(&partition.replicas))
            .with_isr_nodes(broker_ids(&partition.isr))
            .with_eligible_leader_replicas(Some(broker_ids(&partition.eligible_leader_replicas)))
            .with_last_known_elr(Some(broker_ids(&partition.last_known_elr)))
            .with_offline_replicas(offline_replicas(image, partition))
    }
}

fn cursor(topic: &str, partition_index: i32) -> Cursor {
    Cursor::default()
        .with_topic_name(text(topic).into())
        .with_partition_index(partition_index)
}
