//! Raw requests about a group of the consumer protocol (KIP-848).

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, DescribeConfigsRequest,
    FindCoordinatorRequest, IncrementalAlterConfigsRequest, OffsetCommitRequest,
    OffsetFetchRequest,
};

use super::Partition;
use crate::process::poll;
use crate::raw::{Connection, code, group_id, s, topic_name};

/// The version of ConsumerGroupHeartbeat in which members choose their ids.
pub const HEARTBEAT_VERSION: i16 = 1;
/// The first version of OffsetCommit that takes a member epoch.
pub const COMMIT_VERSION: i16 = 9;
const GROUP_RESOURCE: i8 = 32;

/// A connection to the broker that `via` takes for the group's coordinator.
///
/// # Errors
/// When it knows none, or one of the two does not answer.
pub fn connect(via: SocketAddr, group: &str) -> Result<Connection> {
    let request = FindCoordinatorRequest::default().with_key(s(group));
    let found = Connection::open(via)?.call(3, &request)?;
    ensure!(found.error_code == code::NONE, "{found:?}");
    Connection::open(SocketAddr::new(via.ip(), u16::try_from(found.port)?))
}

/// A heartbeat that tells nothing new.
#[must_use]
pub fn heartbeat(group: &str, member: &str, epoch: i32) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(s(member))
        .with_member_epoch(epoch)
}

/// A member's first heartbeat.
#[must_use]
pub fn join(group: &str, member: &str, topic: &str) -> ConsumerGroupHeartbeatRequest {
    heartbeat(group, member, 0)
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(Some(vec![topic_name(topic)]))
        .with_topic_partitions(Some(Vec::new()))
}

/// A commit of the same offset for some partitions, by the member that would send `heartbeat`.
#[must_use]
pub fn commit(
    heartbeat: &ConsumerGroupHeartbeatRequest,
    topic: &str,
    partitions: &[i32],
    offset: i64,
) -> OffsetCommitRequest {
    let partitions = partitions.iter().map(|&index| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_offset(offset)
    });
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(partitions.collect());
    OffsetCommitRequest::default()
        .with_group_id(heartbeat.group_id.clone())
        .with_member_id(heartbeat.member_id.clone())
        .with_generation_id_or_member_epoch(heartbeat.member_epoch)
        .with_topics(vec![topic])
}

/// Who asks for committed offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    /// Sets `require_stable`.
    Consumer,
    /// Does not; Apache Kafka then answers from what is below its high watermark.
    Tool,
}

/// All offsets that the group has committed.
///
/// # Errors
/// When the broker does not answer, or with an error.
pub fn committed(
    coordinator: &mut Connection,
    group: &str,
    asker: Asker,
) -> Result<BTreeMap<Partition, i64>> {
    let request = OffsetFetchRequest::default()
        .with_group_id(group_id(group))
        .with_require_stable(asker == Asker::Consumer)
        .with_topics(None);
    let reply = coordinator.call(7, &request)?;
    ensure!(reply.error_code == code::NONE, "{reply:?}");
    let mut offsets = BTreeMap::new();
    for topic in &reply.topics {
        for partition in &topic.partitions {
            ensure!(partition.error_code == code::NONE, "{reply:?}");
            let key = (topic.name.to_string(), partition.partition_index);
            offsets.insert(key, partition.committed_offset);
        }
    }
    Ok(offsets)
}

/// What ConsumerGroupDescribe says.
///
/// # Errors
/// When the broker does not answer, or with an error, as for a classic group.
pub fn describe(coordinator: &mut Connection, group: &str) -> Result<DescribedGroup> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
    let described = coordinator.call(1, &request)?.groups.pop();
    let described = described.context("no group in the answer")?;
    ensure!(described.error_code == code::NONE, "{described:?}");
    Ok(described)
}

/// Sets the group's `consumer.heartbeat.interval.ms`, and waits until this broker knows it.
///
/// # Errors
/// When the broker does not answer, or with an error.
pub fn set_heartbeat_interval(broker: SocketAddr, group: &str, interval_ms: i32) -> Result<()> {
    let config = AlterableConfig::default()
        .with_name(s("consumer.heartbeat.interval.ms"))
        .with_value(Some(s(&interval_ms.to_string())));
    let wanted = DescribeConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(s(group))
        .with_configuration_keys(Some(vec![config.name.clone()]));
    let resource = AlterConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(s(group))
        .with_configs(vec![config.clone()]);
    let mut connection = Connection::open(broker)?;
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    for altered in connection.call(1, &request)?.responses {
        ensure!(altered.error_code == code::NONE, "{altered:?}");
    }
    let request = DescribeConfigsRequest::default().with_resources(vec![wanted]);
    let mut is_known = || {
        const DYNAMIC_GROUP_CONFIG: i8 = 8;
        let results = connection.call(4, &request)?.results;
        let mut configs = results.iter().flat_map(|result| &result.configs);
        Ok(configs.any(|c| c.config_source == DYNAMIC_GROUP_CONFIG && c.value == config.value))
    };
    let known = poll(Duration::from_secs(60), || {
        is_known().map(|yes| yes.then_some(())).transpose()
    });
    known.context("the broker does not describe the new interval")?
}
