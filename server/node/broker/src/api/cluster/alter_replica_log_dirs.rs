//! AlterReplicaLogDirs: moves replicas between the log directories of this broker.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use highwater_diagnosis::text::quoted;
use highwater_host::task;
use highwater_network::{Author, RequestContext};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::TopicPartition;
use highwater_storage::log_manager::MoveError;
use highwater_wire::{CloseReason, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use kafka_protocol::messages::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName,
};

/// Answers once the moves have begun; DescribeLogDirs shows their progress.
pub(super) async fn handle(
    replicas: &Arc<ReplicaManager>,
    ctx: RequestContext,
    request: AlterReplicaLogDirsRequest,
) -> Reply {
    let (replicas, author) = (Arc::clone(replicas), Author::of(&ctx));
    match task::spawn_blocking(move || start_all(&replicas, &author, &request)).await {
        Ok(response) => ctx.encode(&response).into(),
        Err(error) => {
            tracing::error!(%error, "failed to start moving replicas between log directories");
            Reply::Close(CloseReason::Internal)
        }
    }
}

pub(super) fn refused(
    request: &AlterReplicaLogDirsRequest,
    error: ResponseError,
    _version: i16,
) -> AlterReplicaLogDirsResponse {
    let topics = request.dirs.iter().flat_map(|dir| &dir.topics);
    let topics = topics.map(|topic| {
        let partitions = topic.partitions.iter().map(|index| {
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(*index)
                .with_error_code(error.code())
        });
        AlterReplicaLogDirTopicResult::default()
            .with_topic_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    AlterReplicaLogDirsResponse::default().with_results(topics.collect())
}

fn start_all(
    replicas: &ReplicaManager,
    author: &Author,
    request: &AlterReplicaLogDirsRequest,
) -> AlterReplicaLogDirsResponse {
    // Of a partition that is named twice, the last directory counts.
    let mut wanted: BTreeMap<&TopicName, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &request.dirs {
        for topic in dir
            .topics
            .iter()
            .filter(|topic| !topic.partitions.is_empty())
        {
            let moves = topic
                .partitions
                .iter()
                .map(|index| (*index, dir.path.as_str()));
            wanted.entry(&topic.name).or_default().extend(moves);
        }
    }
    let topics = wanted.into_iter().map(|(name, moves)| {
        let topic: Arc<str> = name.as_str().into();
        let partitions = moves.into_iter().map(|(index, log_dir)| {
            let started = start(
                replicas,
                &TopicPartition::new(Arc::clone(&topic), index),
                log_dir,
            );
            if started.is_ok() {
                author.log(&format!(
                    "moves the replica of {topic}-{index} to {}",
                    quoted(log_dir)
                ));
            }
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(index)
                .with_error_code(started.err().map_or(0, |error| error.code()))
        });
        AlterReplicaLogDirTopicResult::default()
            .with_topic_name(name.clone())
            .with_partitions(partitions.collect())
    });
    AlterReplicaLogDirsResponse::default().with_results(topics.collect())
}

fn start(
    replicas: &ReplicaManager,
    topic_partition: &TopicPartition,
    log_dir: &str,
) -> Result<(), ResponseError> {
    let exists = || {
        let image = replicas.context().image();
        let topic = image.topic(&topic_partition.topic);
        topic.is_some_and(|topic| topic.partition(topic_partition.partition).is_some())
    };
    if replicas.logs().is_cordoned(Path::new(log_dir)) {
        // The response has no room for the reason.
        tracing::info!(%topic_partition, log_dir, "refused to move a replica, because the target log directory is \
             cordoned");
        return Err(ResponseError::InvalidReplicaAssignment);
    }
    let started = replicas.move_replica(topic_partition, Path::new(log_dir));
    started.map_err(|error| match error {
        MoveError::NameTooLong => ResponseError::InvalidTopicException,
        MoveError::UnknownLogDir => ResponseError::LogDirNotFound,
        MoveError::NoLog if exists() => ResponseError::ReplicaNotAvailable,
        MoveError::NoLog => ResponseError::UnknownTopicOrPartition,
        MoveError::UnusableLogDir(_) | MoveError::Storage(_) => {
            // The response has no room for the reason.
            tracing::warn!(%topic_partition, log_dir, %error, "cannot move the replica to the requested log directory");
            ResponseError::KafkaStorageError
        }
    })
}
