//! Sends a consumer's requests one at a time and without retries, so that a lesson can show each answer.

use std::fmt;

use highwater_storage::record_batch::Batches;
use highwater_wire::client::requests::{self, FETCH_BY_NAME};
use highwater_wire::kafka_names::error_label;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{BrokerId, FetchRequest, OffsetForLeaderEpochRequest, TopicName};

use crate::plan::{self, Plan};
use crate::producer;

/// How long a fetch waits for its first record.
const MAX_WAIT_MS: i32 = 6000;
const MAX_BYTES: i32 = 1 << 20;
/// The replica id of a client that is no broker.
const CONSUMER: BrokerId = BrokerId(-1);
const EMPTY: &str = "the broker's response is empty";

/// What a broker has answered to a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    /// `end_offset` is the offset after the last record.
    Records { broker: i32, end_offset: i64 },
    /// The request has named an older leader epoch than the broker's.
    Fenced { broker: i32 },
    /// `end_offset` is the first offset of a later epoch than `leader_epoch`.
    EndOfEpoch {
        broker: i32,
        leader_epoch: i32,
        end_offset: i64,
    },
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Records { broker, end_offset } => {
                write!(f, "broker {broker} serves it, up to offset {end_offset}")
            }
            Self::Fenced { broker } => write!(f, "broker {broker} answers FENCED_LEADER_EPOCH"),
            Self::EndOfEpoch {
                broker,
                leader_epoch,
                end_offset,
            } => write!(
                f,
                "broker {broker} answers that epoch {leader_epoch} ends at offset {end_offset}"
            ),
        }
    }
}

/// Reads partition 0 starting at `offset`, as a consumer in the same rack as broker `beside`: from the leader, and then
/// from the preferred read replica that the leader names.
pub(crate) async fn consume(
    plan: &Plan,
    leader: i32,
    topic: &str,
    beside: i32,
    offset: i64,
) -> Result<Answer, String> {
    let request = fetch_request(topic, offset).with_rack_id(plan::rack(beside).into());
    let mut broker = leader;
    let mut partition = fetch(plan.client_port(broker), request.clone()).await?;
    if partition.preferred_read_replica.0 >= 0 {
        broker = partition.preferred_read_replica.0;
        partition = fetch(plan.client_port(broker), request).await?;
    }
    answer_to_fetch(broker, offset, partition)
}

/// Reads partition 0 starting at `offset`, as a consumer that believes `leader_epoch` to be the current one.
pub(crate) async fn fetch_in_epoch(
    plan: &Plan,
    broker: i32,
    topic: &str,
    offset: i64,
    leader_epoch: i32,
) -> Result<Answer, String> {
    let mut request = fetch_request(topic, offset);
    for partition in request
        .topics
        .iter_mut()
        .flat_map(|topic| &mut topic.partitions)
    {
        partition.current_leader_epoch = leader_epoch;
    }
    let partition = fetch(plan.client_port(broker), request).await?;
    answer_to_fetch(broker, offset, partition)
}

/// Asks the leader of the epoch `current` where the epoch `asked` ends in its log of partition 0.
pub(crate) async fn end_of_epoch(
    plan: &Plan,
    broker: i32,
    topic: &str,
    asked: i32,
    current: i32,
) -> Result<Answer, String> {
    let partition = OffsetForLeaderPartition::default()
        .with_current_leader_epoch(current)
        .with_leader_epoch(asked);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(TopicName(topic.to_owned().into()))
        .with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default()
        .with_replica_id(CONSUMER)
        .with_topics(vec![topic]);
    let client = producer::client(plan.client_port(broker));
    let response = client
        .call(&request)
        .await
        .map_err(|error| error.to_string())?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let end = partitions.next().ok_or(EMPTY)?;
    match end.error_code {
        0 => Ok(Answer::EndOfEpoch {
            broker,
            leader_epoch: end.leader_epoch,
            end_offset: end.end_offset,
        }),
        code => refusal(broker, code),
    }
}

fn fetch_request(topic: &str, offset: i64) -> FetchRequest {
    requests::fetch([(topic, 0, offset)], MAX_BYTES)
        .with_max_wait_ms(MAX_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(MAX_BYTES)
}

/// Sends a fetch on a new connection, because a waiting fetch would block later requests on a shared one.
async fn fetch(port: u16, request: FetchRequest) -> Result<PartitionData, String> {
    let client = producer::client(port);
    let answer = client.call_within(FETCH_BY_NAME..=FETCH_BY_NAME, |_| request);
    let (_, response) = answer.await.map_err(|error| error.to_string())?;
    let topics = response.responses.into_iter();
    let partition = topics.flat_map(|topic| topic.partitions).next();
    Ok(partition.ok_or(EMPTY)?)
}

fn answer_to_fetch(broker: i32, offset: i64, partition: PartitionData) -> Result<Answer, String> {
    if partition.error_code != 0 {
        return refusal(broker, partition.error_code);
    }
    let records = partition.records.unwrap_or_default();
    let last = Batches::new(&records).last().transpose();
    let last = last.map_err(|error| error.to_string())?;
    let end_offset = last.map_or(offset, |(header, _)| header.next_offset());
    Ok(Answer::Records { broker, end_offset })
}

/// Fencing is an answer that a lesson waits for. Any other error fails the step.
fn refusal(broker: i32, code: i16) -> Result<Answer, String> {
    if code == ResponseError::FencedLeaderEpoch.code() {
        Ok(Answer::Fenced { broker })
    } else {
        Err(error_label(code))
    }
}
