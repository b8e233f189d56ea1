//! DescribeLogDirs: what is in each log directory and how large it is.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use highwater_network::RequestContext;
use highwater_replication::cluster::topic_name::CLUSTER_METADATA_TOPIC;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::log_manager::FutureReplica;
use highwater_storage::{Log, TopicPartition};
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, TopicName};
use kafka_protocol::protocol::StrBytes;

/// From this version on the response has an error of its own.
const ERROR_CODE_FROM: i16 = 3;
/// From this version on the size and the free space of the file system are reported.
const VOLUME_FROM: i16 = 4;

pub(super) fn refused(
    _: &DescribeLogDirsRequest,
    error: ResponseError,
    version: i16,
) -> DescribeLogDirsResponse {
    let mut response = DescribeLogDirsResponse::default();
    if version >= ERROR_CODE_FROM {
        response.error_code = error.code();
    }
    response
}

/// Handles a DescribeLogDirs request.
pub(super) fn handle(
    replicas: &ReplicaManager,
    ctx: &RequestContext,
    request: DescribeLogDirsRequest,
) -> Reply {
    let asked: Option<HashMap<&str, HashSet<i32>>> = request.topics.as_ref().map(|topics| {
        let mut asked: HashMap<&str, HashSet<i32>> = HashMap::new();
        for topic in topics {
            asked
                .entry(topic.topic.as_str())
                .or_default()
                .extend(&topic.partitions);
        }
        asked
    });
    let is_asked = |partition: &TopicPartition| {
        let in_request = |asked: &HashMap<&str, HashSet<i32>>| {
            asked
                .get(&*partition.topic)
                .is_some_and(|partitions| partitions.contains(&partition.partition))
        };
        *partition.topic != *CLUSTER_METADATA_TOPIC && asked.as_ref().is_none_or(in_request)
    };
    let manager = replicas.logs();
    // In this order and once, so that a move that ends meanwhile is seen as running or as done.
    let futures = manager.future_replicas();
    let logs = Vec::from_iter(manager.logs().into_iter().map(|log| (log.log_dir(), log)));
    let results = manager.log_dirs().into_iter().map(|dir| {
        let mut topics: BTreeMap<Arc<str>, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
        let here = || {
            logs.iter()
                .filter(|(log_dir, _)| *log_dir == dir.path)
                .map(|(_, log)| log)
        };
        for log in here().filter(|log| is_asked(log.topic_partition()) && log.failure().is_none()) {
            let partition = log.topic_partition();
            topics
                .entry(partition.topic.clone())
                .or_default()
                .push(partition_size(log));
        }
        for future in &futures {
            let partition = &future.topic_partition;
            if future.log_dir == dir.path && is_asked(partition) {
                topics
                    .entry(partition.topic.clone())
                    .or_default()
                    .push(future_size(future));
            }
        }
        let mut result = DescribeLogDirsResult::default()
            .with_log_dir(StrBytes::from_string(absolute(&dir.path)))
            .with_topics(topics.into_iter().map(topic).collect());
        // Kafka takes a directory out of use when one file in it fails; here the other logs in it go on, and are reported.
        if here().any(|log| log.failure().is_some()) {
            result.error_code = ResponseError::KafkaStorageError.code();
        }
        if ctx.api_version >= VOLUME_FROM {
            result.total_bytes = i64::try_from(dir.total_bytes).unwrap_or(i64::MAX);
            result.usable_bytes = i64::try_from(dir.usable_bytes).unwrap_or(i64::MAX);
        }
        result
    });
    let unusable = manager.unusable_dirs().iter().map(|dir| {
        DescribeLogDirsResult::default()
            .with_log_dir(StrBytes::from_string(absolute(&dir.path)))
            .with_error_code(ResponseError::KafkaStorageError.code())
    });
    let results = results.chain(unusable).collect();
    ctx.encode(&DescribeLogDirsResponse::default().with_results(results))
        .into()
}

/// Kafka reports absolute paths.
fn absolute(path: &std::path::Path) -> String {
    std::path::absolute(path)
        .unwrap_or_else(|_| path.to_owned())
        .display()
        .to_string()
}

fn partition_size(log: &Log) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition::default()
        .with_partition_index(log.topic_partition().partition)
        .with_partition_size(i64::try_from(log.size_in_bytes()).unwrap_or(i64::MAX))
        .with_offset_lag((log.high_watermark() - log.log_end_offset()).max(0))
}

fn future_size(future: &FutureReplica) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition::default()
        .with_partition_index(future.topic_partition.partition)
        .with_partition_size(i64::try_from(future.size_bytes).unwrap_or(i64::MAX))
        .with_offset_lag(future.offset_lag)
        .with_is_future_key(true)
}

fn topic(
    (name, mut partitions): (Arc<str>, Vec<DescribeLogDirsPartition>),
) -> DescribeLogDirsTopic {
    partitions.sort_by_key(|partition| partition.partition_index);
    // A copy that has just become the log.
    partitions.dedup_by_key(|partition| partition.partition_index);
    DescribeLogDirsTopic::default()
        .with_name(TopicName(StrBytes::from_string(name.to_string())))
        .with_partitions(partitions)
}
