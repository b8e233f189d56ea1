//! Where logs begin and end, as their brokers say themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_diagnosis::lag::{Waiting, decode_numbers, encode_numbers};
use highwater_diagnosis::transport::unobserved;
use highwater_wire::client::requests::{self, LATEST};
use highwater_wire::kafka_names::error_label;
use highwater_wire::messages::{ListOffsetsRequest, ListOffsetsResponse, Opaque};
use kafka_protocol::messages::{FetchRequest, FetchResponse};

/// Partitions, each as its topic's name and its index.
pub type TopicPartitions = Vec<(Arc<str>, i32)>;
/// A topic's name, the index of a partition, and an offset there.
pub type Place = (Arc<str>, i32, i64);
/// Offsets, by the topic's name and the index of their partition.
pub type Places = BTreeMap<(Arc<str>, i32), BTreeSet<i64>>;
/// What a broker says of each replica: its offsets, or the name of an error.
pub type Answer = BTreeMap<(Arc<str>, i32), Result<ReplicaOffsets, String>>;

/// The replica id of a consumer to whom each replica answers for itself, with its log end offset.
const DEBUGGING_CONSUMER: i32 = -2;

/// Where one replica's log ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaOffsets {
    /// The offset after its last record.
    pub log_end_offset: i64,
    /// The replica's high watermark; `None` when the broker did not report one.
    pub high_watermark: Option<i64>,
}

/// Asks a broker for the offsets of its replicas of these partitions. `list` and `fetch` send it a request each, the
/// latter in a version that names topics.
///
/// # Errors
/// When the broker cannot be reached or does not answer.
pub async fn of_replicas<E, Listed, Fetched>(
    partitions: &TopicPartitions,
    list: impl FnOnce(ListOffsetsRequest) -> Listed,
    fetch: impl FnOnce(FetchRequest) -> Fetched,
) -> Result<Answer, E>
where
    Listed: Future<Output = Result<ListOffsetsResponse, E>>,
    Fetched: Future<Output = Result<FetchResponse, E>>,
{
    let mut answer = log_ends(&list(list_log_ends(partitions)).await?);
    let fetched = fetch(fetch_at_ends(&answer)).await?;
    add_high_watermarks(&mut answer, &fetched);
    Ok(answer)
}

/// A consumer's request for the first offset of each partition at or after `timestamp`.
pub fn list_offsets(partitions: &TopicPartitions, timestamp: i64) -> ListOffsetsRequest {
    let partitions = partitions.iter().map(|(topic, index)| (&**topic, *index));
    requests::list_offsets(partitions, timestamp)
}

/// Asks a leader what waits for consumers at `places`.
pub fn list_waiting(places: &Places) -> ListOffsetsRequest {
    let partitions = places.keys().map(|(topic, index)| (&**topic, *index));
    let mut request = requests::list_offsets(partitions, LATEST);
    for topic in &mut request.topics {
        let name: Arc<str> = topic.name.as_str().into();
        for partition in &mut topic.partitions {
            let offsets = places.get(&(Arc::clone(&name), partition.partition_index));
            partition.waiting = offsets.map(|it| Opaque(encode_numbers(it.iter().copied()).into()));
        }
    }
    request
}

/// What the response to [`list_waiting`] says. Apache Kafka says nothing.
pub fn waiting_in(response: &ListOffsetsResponse, places: &Places) -> Vec<(Place, Waiting)> {
    let mut all = Vec::new();
    for topic in &response.topics {
        let name: Arc<str> = topic.name.as_str().into();
        for partition in &topic.partitions {
            let index = partition.partition_index;
            let offsets = places.get(&(Arc::clone(&name), index));
            if let Some((offsets, Opaque(field))) = offsets.zip(partition.waiting.as_ref()) {
                let places = offsets.iter().map(|it| (Arc::clone(&name), index, *it));
                all.extend(places.zip(decode_numbers(field).map(Waiting::of_number)));
            }
        }
    }
    all
}

fn list_log_ends(partitions: &TopicPartitions) -> ListOffsetsRequest {
    ListOffsetsRequest {
        replica_id: DEBUGGING_CONSUMER,
        ..list_offsets(partitions, LATEST)
    }
}

/// The offsets in a response, each as the end of a log.
pub fn log_ends(response: &ListOffsetsResponse) -> Answer {
    let mut answer = Answer::new();
    for topic in &response.topics {
        let name: Arc<str> = topic.name.as_str().into();
        for partition in &topic.partitions {
            let offsets = match partition.error_code {
                0 => Ok(ReplicaOffsets {
                    log_end_offset: partition.offset,
                    high_watermark: None,
                }),
                code => Err(error_label(code)),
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

#[cfg(test)]
mod tests {
    use highwater_wire::messages::list_offsets_response::{
        ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
    };
    use highwater_wire::strings::topic_name;
    use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

    use super::*;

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
