//! The requests that the tools, the console, the playground and the test cluster have in common.
//!
//! Each function turns plain names and numbers into Kafka's nested message. Where the request goes, how often, and how
//! its errors are worded is left to the caller, who also sets any field that only it needs.
//!
//! Partitions are given as a topic's name and an index. Those of one topic must follow each other, as they do in a sorted
//! map: a topic that comes up again later is named twice in the request.

mod configs;
mod groups;
mod records;
mod topics;

pub use configs::{alter_configs, altered_resource, describe_configs};
pub use groups::{alter_share_offsets, commit_offsets};
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{ApiVersionsRequest, DescribeQuorumRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
pub use records::{EARLIEST, FETCH_BY_NAME, LATEST, fetch, list_offsets, produce};
pub use topics::{
    ElectionType, NewTopic, create_partitions, create_topic, delete_topic_by_id, delete_topics,
    elect_leaders, metadata, reassign,
};

use crate::strings::topic_name;

/// ApiVersions with the name and version of this software, which nodes require from version 3 on.
pub fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("highwater"))
        .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")))
}

/// DescribeQuorum of the metadata log, which is the only partition of `topic`.
pub fn describe_quorum(topic: &str) -> DescribeQuorumRequest {
    let topic = TopicData::default()
        .with_topic_name(topic_name(topic))
        .with_partitions(vec![PartitionData::default()]);
    DescribeQuorumRequest::default().with_topics(vec![topic])
}

/// Calls `topic` for each run of partitions that belong to the same topic.
fn per_topic<'a, P, T>(
    partitions: impl Iterator<Item = (&'a str, P)>,
    topic: impl Fn(TopicName, Vec<P>) -> T,
) -> Vec<T> {
    let mut runs: Vec<(&str, Vec<P>)> = Vec::new();
    for (name, partition) in partitions {
        match runs.last_mut() {
            Some((last, run)) if *last == name => run.push(partition),
            _ => runs.push((name, vec![partition])),
        }
    }
    let runs = runs.into_iter();
    runs.map(|(name, run)| topic(topic_name(name), run))
        .collect()
}
