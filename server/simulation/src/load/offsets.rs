//! ListOffsets and DeleteRecords.

use std::sync::Arc;

use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{BrokerId, DeleteRecordsRequest, ListOffsetsRequest};

use super::client::{Client, Failure, TIMEOUT_MS, check, expect_retriable};
use super::context::Context;
use super::topics::Partition;
use crate::plan::Weights;

pub(super) const CONSUMER: BrokerId = BrokerId(-1);

#[derive(Debug, Clone, Copy)]
enum Operation {
    Earliest,
    Latest,
    ByTime,
    DeleteRecords,
}

const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::Earliest, 2),
    (Operation::Latest, 8),
    (Operation::ByTime, 8),
    (Operation::DeleteRecords, 2),
];

#[derive(Debug, Clone, Copy)]
pub(super) enum Query {
    Earliest,
    Latest,
    Time(i64),
}

pub(super) async fn run(context: Arc<Context>) {
    let mut client = Client::new(&context, "offsets");
    let operations = Weights::draw(&mut client.rng, OPERATIONS);
    loop {
        client.idle(1800).await;
        let Some(partition) = client
            .any_partition(|partition| partition.leader >= 0 && !partition.topic.is_transient)
            .await
        else {
            continue;
        };
        let query = match operations.pick(&mut client.rng) {
            Operation::Earliest => Query::Earliest,
            Operation::Latest => Query::Latest,
            Operation::ByTime => any_time(&mut client, &partition),
            Operation::DeleteRecords => {
                delete_records(&mut client, &partition).await;
                Query::Earliest
            }
        };
        list(&mut client, &partition, query).await;
    }
}

/// A time at or just beside that of a known record.
pub(super) fn any_time(client: &mut Client, partition: &Partition) -> Query {
    let rng = &mut client.rng;
    let known = client.context.history(partition, |history| {
        history.timestamp_from(rng.i64(0..=history.end_offset()))
    });
    Query::Time(known.unwrap_or_else(highwater_host::clock::now_ms) + rng.i64(-1..=1))
}

pub(super) async fn list(client: &mut Client, partition: &Partition, query: Query) -> Option<i64> {
    let asked = ListOffsetsPartition::default()
        .with_partition_index(partition.index)
        .with_current_leader_epoch(partition.leader_epoch)
        .with_timestamp(match query {
            Query::Earliest => -2,
            Query::Latest => -1,
            Query::Time(time) => time,
        });
    let topic = ListOffsetsTopic::default()
        .with_name(partition.topic.wire_name())
        .with_partitions(vec![asked]);
    let request = ListOffsetsRequest::default()
        .with_replica_id(CONSUMER)
        .with_topics(vec![topic]);
    let outcome = client
        .call(partition.leader, &request)
        .await
        .and_then(|(response, answer)| {
            let found = &response.topics[0].partitions[0];
            check(found.error_code).map(|()| {
                (
                    found.offset,
                    found.timestamp,
                    answer.in_epoch(partition.leader_epoch),
                )
            })
        });
    let details = format!(
        "{partition} {query:?} at {} in epoch {}",
        partition.leader, partition.leader_epoch
    );
    client.report(
        "list offsets",
        &details,
        &outcome.clone().map(|(offset, ..)| offset),
    );
    if let Err(failure) = &outcome {
        expect_retriable(failure, format_args!("list offsets {details}"));
        client.mark_stale();
    }
    let (offset, timestamp, answer) = outcome.ok()?;
    if !partition.topic.is_transient && !partition.topic.is_transactional {
        client
            .context
            .judge(partition, |history, lost| match query {
                Query::Earliest => history.on_log_start(offset, answer, lost),
                Query::Latest => history.on_latest(offset, answer, lost),
                Query::Time(time) => history.on_offset_by_time(
                    time,
                    (offset >= 0).then_some((offset, timestamp)),
                    answer,
                    lost,
                ),
            });
    }
    Some(offset)
}

async fn delete_records(client: &mut Client, partition: &Partition) {
    if !partition.topic.allows_deletion() {
        return;
    }
    let offset = client.context.history(partition, |history| {
        // Seldom everything: what is deleted can no longer show a loss.
        let end = history.end_offset();
        let offset = if client.rng.u32(..5) == 0 {
            end
        } else {
            client.rng.i64(0..=end - end / 3)
        };
        history.on_deletion_sent(offset);
        offset
    });
    let exposure = &client.context.exposure;
    exposure.on_deletion_sent(TopicId(partition.topic_id), partition.index, offset);
    let asked = DeleteRecordsPartition::default()
        .with_partition_index(partition.index)
        .with_offset(offset);
    let topic = DeleteRecordsTopic::default()
        .with_name(partition.topic.wire_name())
        .with_partitions(vec![asked]);
    let request = DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS);
    let outcome = client.call(partition.leader, &request).await;
    let outcome = outcome.and_then(|(response, answer)| {
        check(response.topics[0].partitions[0].error_code).map(|()| answer)
    });
    client.report(
        "delete records",
        format_args!("{partition} before {offset}"),
        &outcome,
    );
    match outcome {
        Ok(mut answer) => {
            // The request names no epoch. The one that the broker has now is at least that of the deletion.
            let (context, topic) = (&client.context, TopicId(partition.topic_id));
            answer.leader_epoch =
                context
                    .exposure
                    .leader_epoch(answer.broker, topic, partition.index);
            context.history(partition, |history| history.on_deleted(offset, answer));
        }
        // A new leader's high watermark may be behind.
        Err(Failure::Error(ResponseError::OffsetOutOfRange)) => {}
        Err(failure) => expect_retriable(&failure, format_args!("delete records of {partition}")),
    }
}
