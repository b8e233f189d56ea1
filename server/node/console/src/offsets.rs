//! Where logs begin and end, as their brokers say themselves.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use futures_util::future::join_all;
use highwater_authorizer::Resource;
use highwater_client::requests::{self, EARLIEST, FETCH_BY_NAME, LATEST};
use highwater_client::{Client, ClientError};
use highwater_diagnosis::transport::unobserved;
use highwater_storage::BrokerId;
use highwater_wire::kafka_names;
use highwater_wire::messages::{ListOffsetsRequest, ListOffsetsResponse};
use kafka_protocol::messages::{ApiKey, FetchRequest, FetchResponse};

use crate::caller::Caller;
use crate::failure::{self, Failure};

/// Partitions, each as its topic's name and its index.
pub type TopicPartitions = Vec<(Arc<str>, i32)>;
/// What a broker says of each replica: its offsets, or the name of an error.
pub type Answer = BTreeMap<(Arc<str>, i32), Result<ReplicaOffsets, String>>;

/// The replica id of a consumer to whom each replica answers for itself, with its log end offset.
const DEBUGGING_CONSUMER: i32 = -2;

/// An offset for each partition, or why its leader gave none.
pub(crate) type Offsets = BTreeMap<(Arc<str>, i32), failure::Result<i64>>;

/// Where one replica's log ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaOffsets {
    /// The offset after its last record.
    pub log_end_offset: i64,
    /// The replica's high watermark; `None` when the broker did not report one.
    pub high_watermark: Option<i64>,
}

/// Asks a broker for the offsets of its replicas of these partitions.
///
/// # Errors
/// When the broker cannot be reached or does not answer.
pub async fn of_replicas(
    client: &Client,
    partitions: &TopicPartitions,
) -> Result<Answer, ClientError> {
    let ends = client.call(&list_log_ends(partitions)).await?;
    let mut answer = log_ends(&ends);
    let (_, fetched) = client
        .call_within(FETCH_BY_NAME..=FETCH_BY_NAME, |_| fetch_at_ends(&answer))
        .await?;
    add_high_watermarks(&mut answer, &fetched);
    Ok(answer)
}

/// Asks a leader up to where consumers may read these partitions.
///
/// # Errors
/// When the leader cannot be reached or does not answer.
pub async fn for_consumers(
    client: &Client,
    partitions: &TopicPartitions,
) -> Result<BTreeMap<(Arc<str>, i32), i64>, ClientError> {
    of_leader(client, partitions, LATEST).await
}

/// Asks a leader from where to where consumers may read these partitions.
///
/// # Errors
/// When the leader cannot be reached or does not answer.
#[doc(hidden)]
pub async fn readable(
    client: &Client,
    partitions: &TopicPartitions,
) -> Result<BTreeMap<(Arc<str>, i32), Range<i64>>, ClientError> {
    let (starts, ends) = tokio::try_join!(
        of_leader(client, partitions, EARLIEST),
        for_consumers(client, partitions)
    )?;
    let both = |(partition, start)| ends.get(&partition).map(|end| (partition, start..*end));
    Ok(starts.into_iter().filter_map(both).collect())
}

async fn of_leader(
    client: &Client,
    partitions: &TopicPartitions,
    timestamp: i64,
) -> Result<BTreeMap<(Arc<str>, i32), i64>, ClientError> {
    let offsets = client.call(&list_offsets(partitions, timestamp)).await?;
    let answer = log_ends(&offsets).into_iter();
    Ok(answer
        .filter_map(|(partition, offsets)| Some((partition, offsets.ok()?.log_end_offset)))
        .collect())
}

/// As [`of_replicas`], but through the [`Caller`], which also reaches this node.
pub(crate) async fn of_broker(
    caller: &Caller<'_>,
    broker: BrokerId,
    partitions: &TopicPartitions,
) -> failure::Result<Answer> {
    let ends = list_log_ends(partitions);
    let mut answer = log_ends(&caller.call(broker, ends).await?);
    let fetched = caller.call(broker, fetch_at_ends(&answer)).await?;
    add_high_watermarks(&mut answer, &fetched);
    Ok(answer)
}

/// Asks the leaders for the first offset at or after a time, which is -1 if there is none.
pub(crate) async fn at(
    caller: &Caller<'_>,
    partitions: &[(Arc<str>, i32)],
    timestamp: i64,
) -> Offsets {
    let mut offsets = Offsets::new();
    let mut led: BTreeMap<BrokerId, TopicPartitions> = BTreeMap::new();
    for partition in partitions {
        match caller.leader(&partition.0, partition.1) {
            Ok(leader) => led.entry(leader).or_default().push(partition.clone()),
            Err(failure) => drop(offsets.insert(partition.clone(), Err(failure))),
        }
    }
    let asked = led.into_iter().map(async |(leader, partitions)| {
        let response = caller
            .call(leader, list_offsets(&partitions, timestamp))
            .await;
        (partitions, response.map(|response| log_ends(&response)))
    });
    for (partitions, answer) in join_all(asked).await {
        for partition in partitions {
            let offset = answer.as_ref().map_err(Failure::clone).and_then(|answer| {
                let said = failure::only(answer.get(&partition))?.as_ref();
                Ok(said.map_err(Failure::unavailable)?.log_end_offset)
            });
            offsets.insert(partition, offset);
        }
    }
    offsets
}

/// The offset of a partition, if its leader gave one.
pub(crate) fn known(offsets: &Offsets, partition: &(Arc<str>, i32)) -> Option<i64> {
    offsets.get(partition)?.as_ref().ok().copied()
}

/// A place in each partition of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Position {
    Earliest,
    Latest,
    Offset(i64),
    /// The first record at or after this time, in milliseconds since 1970.
    Time(u64),
}

/// What consumers can read of a partition, and where a [`Position`] lies in that.
pub(crate) struct Located {
    pub(crate) readable: Range<i64>,
    pub(crate) offset: i64,
}

/// Finds a position in one partition of a topic, or in all. One that lies outside of a log is moved to its nearer end.
pub(crate) async fn locate(
    caller: &Caller<'_>,
    topic: &str,
    partition: Option<i32>,
    position: Position,
) -> failure::Result<Vec<(i32, failure::Result<Located>)>> {
    locate_from(caller, topic, partition, position, &BTreeMap::new()).await
}

/// As [`locate`], but a partition that has a cursor is at that offset, and is not searched.
pub(crate) async fn locate_from(
    caller: &Caller<'_>,
    topic: &str,
    partition: Option<i32>,
    position: Position,
    cursors: &BTreeMap<i32, i64>,
) -> failure::Result<Vec<(i32, failure::Result<Located>)>> {
    caller.permit(ApiKey::ListOffsets, Resource::Topic(topic))?;
    // The node's own caller has the shorter timeout. Only a search by time may have to wait for a disk, and needs the
    // longer one.
    let quick = &Caller::of_node(caller.console);
    let topic = caller.topic(topic)?;
    let numbers = (0..)
        .take(topic.partitions.len())
        .filter(|number| partition.is_none_or(|one| one == *number));
    let partitions = Vec::from_iter(numbers.map(|number| (Arc::clone(&topic.name), number)));
    if partitions.is_empty() {
        return Err(Failure::missing(format!(
            "such partition of {}",
            topic.name
        )));
    }
    let (times, starts) = tokio::join!(
        async {
            match position {
                Position::Time(time) => {
                    let mut searched = partitions.clone();
                    searched.retain(|(_, number)| !cursors.contains_key(number));
                    at(caller, &searched, time.try_into().unwrap_or(i64::MAX)).await
                }
                _ => Offsets::new(),
            }
        },
        at(quick, &partitions, EARLIEST)
    );
    // The ends are asked for last, so that a record that the search by time has found lies before the end.
    let answered = Vec::from_iter(
        partitions
            .iter()
            .filter(|it| known(&starts, it).is_some())
            .cloned(),
    );
    let ends = at(quick, &answered, LATEST).await;
    let located = |partition: &(Arc<str>, i32)| {
        let of = |offsets: &Offsets| failure::only(offsets.get(partition))?.clone();
        let start = of(&starts)?;
        let end = of(&ends)?.max(start);
        let cursor = cursors.get(&partition.1).copied();
        let offset = match cursor.map_or(position, Position::Offset) {
            Position::Earliest => start,
            Position::Latest => end,
            Position::Offset(offset) => offset,
            Position::Time(_) => Some(of(&times)?).filter(|found| *found >= 0).unwrap_or(end),
        };
        Ok(Located {
            readable: start..end,
            offset: offset.clamp(start, end),
        })
    };
    Ok(partitions
        .iter()
        .map(|partition| (partition.1, located(partition)))
        .collect())
}

fn list_offsets(partitions: &TopicPartitions, timestamp: i64) -> ListOffsetsRequest {
    let partitions = partitions.iter().map(|(topic, index)| (&**topic, *index));
    requests::list_offsets(partitions, timestamp)
}

fn list_log_ends(partitions: &TopicPartitions) -> ListOffsetsRequest {
    ListOffsetsRequest {
        replica_id: DEBUGGING_CONSUMER,
        ..list_offsets(partitions, LATEST)
    }
}

fn log_ends(response: &ListOffsetsResponse) -> Answer {
    let mut answer = Answer::new();
    for topic in &response.topics {
        let name: Arc<str> = topic.name.as_str().into();
        for partition in &topic.partitions {
            let offsets = match partition.error_code {
                0 => Ok(ReplicaOffsets {
                    log_end_offset: partition.offset,
                    high_watermark: None,
                }),
                code => Err(error_name(code)),
            };
            answer.insert((Arc::clone(&name), partition.partition_index), offsets);
        }
    }
    answer
}

/// A fetch that waits for nothing and gets nothing but the high watermarks: it begins where the logs end.
fn fetch_at_ends(answer: &Answer) -> FetchRequest {
    let ends = answer.iter().filter_map(|((topic, index), offsets)| {
        Some((&**topic, *index, offsets.as_ref().ok()?.log_end_offset))
    });
    unobserved(requests::fetch(ends, 1).with_max_bytes(1))
}

fn add_high_watermarks(answer: &mut Answer, response: &FetchResponse) {
    for topic in &response.responses {
        let name: Arc<str> = topic.topic.0.as_str().into();
        for partition in &topic.partitions {
            let known = answer.get_mut(&(Arc::clone(&name), partition.partition_index));
            if let Some(Ok(offsets)) = known {
                let said = partition.error_code == 0 && partition.high_watermark >= 0;
                offsets.high_watermark = said.then_some(partition.high_watermark);
            }
        }
    }
}

/// Kafka's name of an error code: `NOT_LEADER_OR_FOLLOWER` for 6, `NONE` for 0, and `error -99` for an unknown one.
pub fn error_name(code: i16) -> String {
    match code {
        0 => "NONE".to_owned(),
        code => kafka_names::error_name(code).unwrap_or_else(|| format!("error {code}")),
    }
}

#[cfg(test)]
mod tests {
    use highwater_wire::strings::topic_name;

    use highwater_wire::messages::list_offsets_response::{
        ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
    };
    use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

    use super::*;

    #[test]
    fn errors_have_kafkas_names() {
        assert_eq!(error_name(6), "NOT_LEADER_OR_FOLLOWER");
        assert_eq!(error_name(19), "NOT_ENOUGH_REPLICAS");
        assert_eq!(error_name(0), "NONE");
        assert_eq!(error_name(-99), "error -99");
    }

    #[test]
    fn each_topic_is_named_once_and_refusals_are_not_fetched() {
        let orders: Arc<str> = "orders".into();
        let partitions = vec![
            (Arc::clone(&orders), 0),
            (Arc::clone(&orders), 1),
            ("t".into(), 0),
        ];
        let asked = list_log_ends(&partitions);
        assert_eq!(asked.topics.len(), 2);
        assert_eq!(asked.topics[0].partitions.len(), 2);
        let partition = |partition_index, error_code, offset| ListOffsetsPartitionResponse {
            partition_index,
            error_code,
            offset,
            ..Default::default()
        };
        let topic = ListOffsetsTopicResponse {
            name: "orders".into(),
            partitions: vec![partition(0, 0, 7), partition(1, 6, -1)],
        };
        let mut answer = log_ends(&ListOffsetsResponse {
            throttle_time_ms: 0,
            topics: vec![topic],
        });
        let fetch = fetch_at_ends(&answer);
        assert_eq!(fetch.topics[0].partitions.len(), 1);
        assert_eq!(fetch.topics[0].partitions[0].fetch_offset, 7);
        let fetched = FetchableTopicResponse::default()
            .with_topic(topic_name("orders"))
            .with_partitions(vec![PartitionData::default().with_high_watermark(5)]);
        add_high_watermarks(
            &mut answer,
            &FetchResponse::default().with_responses(vec![fetched]),
        );
        let offsets = ReplicaOffsets {
            log_end_offset: 7,
            high_watermark: Some(5),
        };
        assert_eq!(answer[&(Arc::clone(&orders), 0)], Ok(offsets));
        assert_eq!(
            answer[&(orders, 1)],
            Err("NOT_LEADER_OR_FOLLOWER".to_owned())
        );
    }
}
