//! Committed offsets on their way to the coordinator and back.

use std::collections::BTreeMap;

use kafka_protocol::ResponseError::{
    FencedInstanceId, IllegalGeneration, RebalanceInProgress, StaleMemberEpoch, UnknownMemberId,
};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{OffsetCommitRequest, OffsetFetchResponse};
use simulation_machine::now_ms;

use super::client::{Failure, Outcome, check};
use super::consumer::Consumer;
use super::context::Context;
use super::topics::Partition;
use crate::history::{Answer, Commit};

/// Adds the consumer's positions to a request that names the member, and sends it once.
pub(super) async fn send(
    consumer: &Consumer,
    coordinator: i32,
    mut request: OffsetCommitRequest,
    partitions: &[Partition],
) -> Outcome<()> {
    let context = &consumer.client.context;
    let mut commits = BTreeMap::new();
    for partition in partitions {
        let commit = Commit {
            offset: consumer.position(partition).offset,
            metadata: format!("c{}", context.unique()),
        };
        let entry = OffsetCommitRequestPartition::default()
            .with_partition_index(partition.index)
            .with_committed_offset(commit.offset)
            .with_committed_metadata(Some(commit.metadata.clone().into()));
        request.topics.push(
            OffsetCommitRequestTopic::default()
                .with_name(partition.topic.wire_name())
                .with_partitions(vec![entry]),
        );
        context
            .group
            .lock()
            .on_commit_sent(&partition.to_string(), commit.clone(), now_ms());
        commits.insert((partition.topic.name, partition.index), commit);
    }
    let response = consumer.client.call(coordinator, &request).await;
    let mut result = Ok(());
    for ((name, index), commit) in commits {
        let outcome = response
            .as_ref()
            .map_err(Failure::clone)
            .and_then(|(response, answer)| {
                let topics = response
                    .topics
                    .iter()
                    .filter(|topic| topic.name.as_str() == name);
                let entry = topics
                    .flat_map(|topic| &topic.partitions)
                    .find(|entry| entry.partition_index == index);
                check(
                    entry
                        .expect("a commit response has every partition of the request")
                        .error_code,
                )
                .map(|()| *answer)
            });
        let partition = format!("{name}-{index}");
        consumer.client.report(
            "commit offset",
            format_args!("{partition} {} {}", commit.offset, commit.metadata),
            &outcome,
        );
        match outcome {
            Ok(answer) => context
                .group
                .lock()
                .on_committed(&partition, &commit, answer),
            Err(Failure::Error(
                IllegalGeneration | RebalanceInProgress | UnknownMemberId | StaleMemberEpoch
                | FencedInstanceId,
            )) => {
                context.group.lock().on_commit_refused(&partition, &commit);
            }
            Err(_) => {}
        }
        result = result.and(outcome.map(drop));
    }
    result
}

/// Returns where to go on in each partition.
pub(super) fn judge_fetched(
    context: &Context,
    partitions: Vec<Partition>,
    response: &OffsetFetchResponse,
    answer: Answer,
) -> Outcome<Vec<(Partition, i64)>> {
    let offsets = partitions.into_iter().map(|partition| {
        let topics = response.groups[0]
            .topics
            .iter()
            .filter(|topic| topic.name.as_str() == partition.topic.name);
        let entry = topics
            .flat_map(|topic| &topic.partitions)
            .find(|entry| entry.partition_index == partition.index);
        check(entry.map_or(0, |entry| entry.error_code))?;
        let found = entry.map(|entry| Commit {
            offset: entry.committed_offset,
            metadata: entry.metadata.as_deref().unwrap_or_default().to_owned(),
        });
        context.judge_group(|group, lost| {
            group.on_offset_fetched(&partition.to_string(), found.as_ref(), answer, lost)
        });
        Ok((partition, found.map_or(0, |commit| commit.offset)))
    });
    offsets.collect()
}
