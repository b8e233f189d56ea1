//! A fetch from one leader.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use highwater_contents::fetched::aborted;
use highwater_wire::client::{Client, requests};
use highwater_wire::strings::topic_name;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{FetchRequest, FetchResponse};
use uuid::Uuid;

use super::config::ConsumerConfig;
use super::records;
use super::records::Records;
use crate::admin::{KafkaError, TopicPartition};

const OLDEST_VERSION: i16 = 4;
/// The first Fetch version that identifies topics by id (KIP-516).
const FETCH_BY_ID: i16 = requests::FETCH_BY_NAME + 1;

/// The id of each topic, by name.
pub(super) type TopicIds = BTreeMap<String, Uuid>;

/// The offsets from which partitions are fetched, in the order of the request.
pub(super) type Wanted = Vec<(TopicPartition, i64)>;

/// The result of a fetch from one leader.
pub(super) struct Answer {
    pub(super) leader: i32,
    pub(super) partitions: Vec<Found>,
}

/// The fetch result for one partition: its records and the offset to fetch next.
pub(super) struct Found {
    pub(super) partition: TopicPartition,
    /// The offset that was asked for.
    pub(super) offset: i64,
    pub(super) result: Result<(Records, i64), KafkaError>,
}

/// Fetches the `wanted` partitions from `leader`. A failed request becomes an error for each partition.
///
/// With the `ids` of all wanted topics, a broker that supports them never answers with records of a recreated topic.
pub(super) async fn fetch(
    client: Option<Arc<Client>>,
    leader: i32,
    wanted: Wanted,
    ids: Option<TopicIds>,
    config: ConsumerConfig,
) -> Answer {
    let response = match client {
        Some(client) => call(&client, request(&wanted, &config), ids).await,
        // This error makes the consumer look up the leader again.
        None => Err(ResponseError::NotLeaderOrFollower.into()),
    };
    let response = response
        .and_then(|response| KafkaError::check(response.error_code, None).map(|()| response));
    let partitions = match response {
        Ok(response) => found(response, wanted, config.is_read_committed),
        Err(error) => {
            let wanted = wanted.into_iter();
            wanted
                .map(|(partition, offset)| Found {
                    partition,
                    offset,
                    result: Err(error.clone()),
                })
                .collect()
        }
    };
    Answer { leader, partitions }
}

/// Sends `request`, by topic id if possible. Either way, the topics of the response have their names.
async fn call(
    client: &Client,
    mut request: FetchRequest,
    ids: Option<TopicIds>,
) -> Result<FetchResponse, KafkaError> {
    let newest = if ids.is_some() {
        FETCH_BY_ID
    } else {
        requests::FETCH_BY_NAME
    };
    let ids = ids.unwrap_or_default();
    for topic in &mut request.topics {
        topic.topic_id = ids.get(topic.topic.as_str()).copied().unwrap_or_default();
    }
    let (_, mut response) = client
        .call_within(OLDEST_VERSION..=newest, |_| request)
        .await?;
    client.on_throttle(response.throttle_time_ms);
    let names = BTreeMap::from_iter(ids.iter().map(|(name, id)| (id, name)));
    for topic in &mut response.responses {
        if let Some(name) = names.get(&topic.topic_id) {
            topic.topic = topic_name(name);
        }
    }
    Ok(response)
}

fn request(wanted: &Wanted, config: &ConsumerConfig) -> FetchRequest {
    let offsets = (wanted.iter()).map(|(it, offset)| (it.topic.as_str(), it.partition, *offset));
    requests::fetch(offsets, config.max_partition_fetch_bytes)
        .with_max_wait_ms(i32::try_from(config.fetch_max_wait.as_millis()).unwrap_or(i32::MAX))
        .with_min_bytes(config.fetch_min_bytes)
        .with_max_bytes(config.fetch_max_bytes)
        .with_isolation_level(i8::from(config.is_read_committed))
}

fn found(response: FetchResponse, wanted: Wanted, is_read_committed: bool) -> Vec<Found> {
    let wanted: BTreeMap<_, _> = wanted.into_iter().collect();
    let mut partitions = Vec::new();
    for topic in response.responses {
        for data in topic.partitions {
            let partition = TopicPartition::new(topic.topic.0.as_str(), data.partition_index);
            let Some(offset) = wanted.get(&partition) else {
                continue;
            };
            let aborted = Vec::from_iter(aborted(&data).filter(|_| is_read_committed));
            let result = KafkaError::check(data.error_code, None).and_then(|()| {
                let bytes: Bytes = data.records.unwrap_or_default();
                records::read(&bytes, *offset, &aborted)
                    .map_err(|error| records::corrupt(&partition, &error))
            });
            partitions.push(Found {
                partition,
                offset: *offset,
                result,
            });
        }
    }
    partitions
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

    use super::*;
    use crate::admin::ClientProperties;

    #[test]
    fn a_request_keeps_the_order_and_joins_neighbours_of_one_topic() {
        let config = ConsumerConfig::of(&ClientProperties::default()).expect("sound");
        let wanted = [("a", 0), ("a", 1), ("b", 0), ("a", 2)]
            .map(|(topic, index)| (TopicPartition::new(topic, index), i64::from(index) + 5));
        let request = request(&wanted.into(), &config);
        assert_eq!(request.topics.len(), 3);
        let offsets: Vec<_> = request.topics[0]
            .partitions
            .iter()
            .map(|partition| (partition.partition, partition.fetch_offset))
            .collect();
        assert_eq!(offsets, [(0, 5), (1, 6)]);
    }

    #[test]
    fn an_error_stays_with_its_partition() {
        let data = |index, code| {
            PartitionData::default()
                .with_partition_index(index)
                .with_error_code(code)
        };
        let topic = FetchableTopicResponse::default()
            .with_topic(topic_name("a"))
            .with_partitions(vec![data(0, 0), data(1, 1)]);
        let response = FetchResponse::default().with_responses(vec![topic]);
        let wanted = [0, 1].map(|index| (TopicPartition::new("a", index), 3));
        let found = found(response, wanted.into(), false);
        assert!(matches!(&found[0].result, Ok((records, 3)) if records.first_unread().is_none()));
        assert!(matches!(&found[1].result, Err(error) if error.code == 1));
    }
}
