//! DescribeProducers: the idempotent and transactional producers that a replica knows (KIP-664).

use highwater_controller::authorizer::{Resource, denial_text};
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_network::{Draft, RequestContext};
use highwater_wire::{Repeats, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use kafka_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse, ProducerId};
use kafka_protocol::protocol::StrBytes;

use super::partitions;
use crate::part::RecordsPart;

pub fn handle(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: DescribeProducersRequest,
) -> Reply {
    let (mut repeats, draft) = (Repeats::default(), Draft::whole(ctx));
    let topics = request.topics.into_iter().map(|topic| {
        let allowed = part.authorizer.check(ctx, Resource::Topic(&topic.name));
        let partitions = topic.partition_indexes.iter().map(|index| {
            let answer = PartitionResponse::default().with_partition_index(*index);
            let allowed = allowed.and_then(|()| repeats.admit((topic.name.0.clone(), *index)));
            match allowed.and_then(|()| producers(part, draft.begin_entry(), &topic.name, *index)) {
                Ok(producers) => answer.with_active_producers(producers),
                Err(error) => {
                    ctx.refuse(error, About::topic(&topic.name), "");
                    let unknown = error == ResponseError::UnknownTopicOrPartition;
                    let text = unknown.then(|| no_such_partition(&topic.name, *index));
                    answer
                        .with_error_code(error.code())
                        .with_error_message(text.or(denial_text(error)))
                }
            }
        });
        TopicResponse::default()
            .with_partitions(partitions.collect())
            .with_name(topic.name)
    });
    let response = DescribeProducersResponse::default().with_topics(topics.collect());
    Reply::Ready(ctx.encode(&response))
}

fn no_such_partition(topic: &str, index: i32) -> StrBytes {
    // The name is cut to the longest valid one, because a request's longest string would not fit into the message.
    StrBytes::from_string(format!("topic {topic:.249} has no partition {index}"))
}

/// The active producers of a partition that this broker hosts, as leader or follower. Fails if they exceed the memory
/// that `draft` allows the response.
fn producers(
    part: &RecordsPart,
    draft: &Draft,
    topic: &str,
    index: i32,
) -> Result<Vec<ProducerState>, ResponseError> {
    let partition = partitions::by_name(part, topic, index)?;
    partition
        .check_served(None, false)
        .map_err(|error| error.error_code())?;
    let states = partition.log().active_producers();
    let described = states.into_iter().map(|state| {
        ProducerState::default()
            .with_producer_id(ProducerId(state.producer_id))
            .with_producer_epoch(state.producer_epoch.into())
            .with_last_sequence(state.last_sequence)
            .with_last_timestamp(state.last_timestamp)
            .with_coordinator_epoch(state.coordinator_epoch)
            .with_current_txn_start_offset(state.current_txn_start_offset.unwrap_or(-1))
    });
    draft.collect(described)
}
