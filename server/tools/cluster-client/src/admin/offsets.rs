//! Offsets of logs, and the offsets that groups have committed.

use std::collections::BTreeMap;

use highwater_wire::client::{Client, requests};
use highwater_wire::messages::ListOffsetsRequest;
use highwater_wire::strings::{group_id, text, topic_name};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{OffsetCommitRequest, OffsetFetchRequest, OffsetFetchResponse};
use kafka_protocol::protocol::Message as _;

use super::cluster::Cluster;
use super::error::KafkaError;
use super::topic_partition::{Results, TopicPartition, by_topic, offset_parts};

/// An offset that a group has committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record to be read.
    pub offset: i64,
    /// The leader epoch of the last consumed record, if it was reported.
    pub leader_epoch: Option<i32>,
}

/// The group and the member on whose behalf offsets are committed.
#[derive(Debug, Clone)]
pub struct Committer {
    pub group: String,
    /// Empty for a commit from outside the group.
    pub member_id: String,
    /// The generation or member epoch; -1 for a commit from outside the group.
    pub generation: i32,
}

/// The first version of ListOffsets that accepts `timestamp`. Kafka added the special timestamps below -2 in later
/// versions.
fn first_version_with(timestamp: i64) -> i16 {
    match timestamp {
        -6 => 11,
        -5 => 9,
        -4 => 8,
        -3 => 7,
        _ => ListOffsetsRequest::VERSIONS.min,
    }
}

impl Cluster {
    /// Looks up each partition's offset for a timestamp, or for [`LATEST`](super::LATEST) or
    /// [`EARLIEST`](super::EARLIEST). The offset is -1 if there is no match.
    ///
    /// # Errors
    /// When no node answers at all.
    pub async fn list_offsets(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        timestamp: i64,
        isolation_level: i8,
    ) -> Result<Results<i64>, KafkaError> {
        self.ask_leaders("listOffsets", partitions, async |leader, partitions| {
            let client = self.client(leader).await?;
            offsets_of(&client, partitions, timestamp, isolation_level).await
        })
        .await
    }

    /// Like [`list_offsets`](Self::list_offsets), but fails if any partition fails.
    ///
    /// # Errors
    /// When no node responds, or the error of the first partition that failed.
    pub async fn all_offsets(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        timestamp: i64,
    ) -> Result<BTreeMap<TopicPartition, i64>, KafkaError> {
        let results = self.list_offsets(partitions, timestamp, 0).await?;
        results
            .into_iter()
            .map(|(partition, offset)| Ok((partition, offset?)))
            .collect()
    }

    /// All offsets that a group has committed.
    ///
    /// # Errors
    /// When the coordinator does not respond, or rejects the request.
    pub async fn committed(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, Committed>, KafkaError> {
        self.fetch_offsets(group, None).await
    }

    /// A group's committed offsets for these partitions. Waits until no transaction has pending offsets for them
    /// (KIP-447).
    pub(crate) async fn stable_offsets<'a>(
        &self,
        group: &str,
        partitions: impl IntoIterator<Item = &'a TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Committed>, KafkaError> {
        let topics = by_topic(partitions).into_iter().map(|(topic, indexes)| {
            OffsetFetchRequestTopic::default()
                .with_name(topic_name(topic))
                .with_partition_indexes(indexes)
        });
        self.fetch_offsets(group, Some(topics.collect())).await
    }

    /// Fetches a group's stable offsets for `topics`. If `topics` is `None`, fetches the offsets of all topics without
    /// waiting for pending transactions.
    async fn fetch_offsets(
        &self,
        group: &str,
        topics: Option<Vec<OffsetFetchRequestTopic>>,
    ) -> Result<BTreeMap<TopicPartition, Committed>, KafkaError> {
        let is_stable = topics.is_some();
        let request = OffsetFetchRequest::default()
            .with_group_id(group_id(group))
            .with_topics(topics);
        self.ask_coordinator("listConsumerGroupOffsets", group, async |coordinator| {
            let client = self.client(coordinator).await?;
            let request = |version| {
                request
                    .clone()
                    .with_require_stable(is_stable && version >= 7)
            };
            // Later versions only add batching of groups, member ids and topic ids.
            committed(&client.call_within(2..=7, request).await?.1)
        })
        .await
    }

    /// Commits offsets.
    ///
    /// # Errors
    /// When the coordinator does not respond, or the error of the first partition whose commit was rejected.
    pub async fn commit(
        &self,
        committer: &Committer,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), KafkaError> {
        let group = &committer.group;
        self.ask_coordinator("alterConsumerGroupOffsets", group, async |coordinator| {
            let client = self.client(coordinator).await?;
            let request = |_| commit_request(committer, offsets);
            let (_, response) = client.call_within(2..=9, request).await?;
            let topics = response.topics.iter();
            let mut codes = topics.flat_map(|topic| topic.partitions.iter());
            codes.try_for_each(|partition| KafkaError::check(partition.error_code, None))
        })
        .await
    }
}

/// Like [`Cluster::list_offsets`], for partitions whose leader is the node of `client`. Does not retry.
///
/// # Errors
/// When the node cannot be reached or does not answer, which is retriable.
pub(crate) async fn offsets_of(
    client: &Client,
    partitions: &[TopicPartition],
    timestamp: i64,
    isolation_level: i8,
) -> Result<Results<i64>, KafkaError> {
    let request = list_request(partitions, timestamp, isolation_level);
    let versions = first_version_with(timestamp)..=ListOffsetsRequest::VERSIONS.max;
    let response = match client.call_within(versions, |_| request).await {
        Ok((_, response)) => response,
        Err(error) => {
            let error = KafkaError::from(error);
            if error.is_retriable {
                return Err(error);
            }
            // This broker is too old for the timestamp. Only its partitions fail, since other leaders may be newer.
            let partitions = partitions.iter().cloned();
            return Ok(partitions
                .map(|partition| (partition, Err(error.clone())))
                .collect());
        }
    };
    let topics = response.topics.into_iter();
    let results = topics.flat_map(|topic| {
        let name = topic.name.to_string();
        topic.partitions.into_iter().map(move |found| {
            let partition = TopicPartition::new(name.as_str(), found.partition_index);
            let result = KafkaError::check(found.error_code, None);
            (partition, result.map(|()| found.offset))
        })
    });
    Ok(results.collect())
}

fn list_request(
    partitions: &[TopicPartition],
    timestamp: i64,
    isolation_level: i8,
) -> ListOffsetsRequest {
    let mut partitions = Vec::from_iter(partitions.iter().map(TopicPartition::parts));
    partitions.sort_unstable();
    ListOffsetsRequest {
        isolation_level,
        ..requests::list_offsets(partitions, timestamp)
    }
}

/// The committed offsets in a response, without the partitions that have none.
fn committed(
    response: &OffsetFetchResponse,
) -> Result<BTreeMap<TopicPartition, Committed>, KafkaError> {
    KafkaError::check(response.error_code, None)?;
    let mut committed = BTreeMap::new();
    for topic in &response.topics {
        for found in &topic.partitions {
            KafkaError::check(found.error_code, None)?;
            let offset = found.committed_offset;
            let leader_epoch = Some(found.committed_leader_epoch).filter(|epoch| *epoch >= 0);
            if offset >= 0 {
                let partition = TopicPartition::new(topic.name.as_str(), found.partition_index);
                committed.insert(
                    partition,
                    Committed {
                        offset,
                        leader_epoch,
                    },
                );
            }
        }
    }
    Ok(committed)
}

fn commit_request(
    committer: &Committer,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> OffsetCommitRequest {
    requests::commit_offsets(&committer.group, offset_parts(offsets))
        .with_generation_id_or_member_epoch(committer.generation)
        .with_member_id(text(&committer.member_id))
}

#[cfg(test)]
mod tests {
    use highwater_wire::client::requests::EARLIEST;

    use kafka_protocol::messages::offset_fetch_response::{
        OffsetFetchResponsePartition, OffsetFetchResponseTopic,
    };

    use super::*;

    #[test]
    fn offsets_are_asked_for_topic_by_topic() {
        let partitions = [("a", 0), ("b", 1), ("a", 2)].map(|(t, p)| TopicPartition::new(t, p));
        let request = list_request(&partitions, EARLIEST, 1);
        assert_eq!(request.isolation_level, 1);
        let asked: Vec<_> = request
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|p| (&topic.name[..], p)))
            .map(|(topic, p)| (topic.to_owned(), p.partition_index, p.timestamp))
            .collect();
        let expected = [("a", 0), ("a", 2), ("b", 1)];
        assert_eq!(asked, expected.map(|(t, p)| (t.to_owned(), p, EARLIEST)));
    }

    #[test]
    fn committed_offsets_are_read() {
        let partition = |index, offset, epoch| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(index)
                .with_committed_offset(offset)
                .with_committed_leader_epoch(epoch)
        };
        let response = OffsetFetchResponse::default().with_topics(vec![
            OffsetFetchResponseTopic::default()
                .with_name(topic_name("t"))
                .with_partitions(vec![
                    partition(0, 5, 2),
                    partition(1, 6, -1),
                    partition(2, -1, -1),
                ]),
        ]);
        let found = |index, offset, leader_epoch| {
            let found = Committed {
                offset,
                leader_epoch,
            };
            (TopicPartition::new("t", index), found)
        };
        let expected = BTreeMap::from([found(0, 5, Some(2)), found(1, 6, None)]);
        assert_eq!(committed(&response), Ok(expected));
        let refused = committed(&response.with_error_code(16));
        assert_eq!(refused.map_err(|error| error.code), Err(16));
    }

    #[test]
    fn a_commit_names_member_and_generation() {
        let committer = Committer {
            group: "g".to_owned(),
            member_id: "m".to_owned(),
            generation: 3,
        };
        let offsets = BTreeMap::from([(TopicPartition::new("t", 1), 9)]);
        let request = commit_request(&committer, &offsets);
        assert_eq!(request.generation_id_or_member_epoch, 3);
        assert_eq!(request.topics[0].partitions[0].committed_offset, 9);
    }
}
