//! After the faults: one consumer accepts all that is left, and the logs show whether anything was skipped.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_storage::TopicId;
use highwater_storage::record_batch::{Batches, Record};
use highwater_wire::messages::DescribeShareGroupOffsetsRequest;
use highwater_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::ResponseError::LeaderNotAvailable;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{FetchRequest, ListOffsetsRequest, TopicName};

use super::consumer::ShareConsumer;
use super::crowd;
use super::group::{DEAD_LETTER_TOPIC, GROUP, ShareGroup};
use super::records;
use crate::history::{FinalLog, StableRecord};
use crate::load::client::{Client, Failure, Outcome, check, max_wall_ms};
use crate::load::deadline::{AVAILABLE, Deadline};
use crate::load::offsets::{self, CONSUMER, Query};
use crate::load::topics::{Partition, PartitionId};
use crate::load::transactions::{READ_COMMITTED, decode};

const DRAINS: &str = "a share group gets through its backlog";
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

pub(in crate::load) async fn finish(group: &Arc<ShareGroup>) {
    let mut consumer = ShareConsumer::new(group, "last-share-consumer");
    let mut partitions = drain_all(group, &mut consumer).await;
    if group.has_crowd {
        Box::pin(crowd::play(group, &partitions)).await;
        partitions = drain_all(group, &mut consumer).await;
    }
    let deadline = Deadline::start();
    for (partition, end) in partitions {
        let id = partition.id();
        while let Err(failure) = Box::pin(judge(group, &mut consumer.client, id, end)).await {
            consumer.client.mark_stale();
            deadline
                .back_off(AVAILABLE, format!("{partition} cannot be read: {failure}"))
                .await;
        }
    }
}

/// Returns what [`Progress::Done`] has.
async fn drain_all(group: &ShareGroup, consumer: &mut ShareConsumer) -> Vec<(Partition, i64)> {
    let mut deadline = Deadline::start();
    loop {
        match Box::pin(drain(group, consumer)).await {
            Ok(Progress::Done(partitions)) => return partitions,
            Ok(Progress::Acquired) => deadline = Deadline::start(),
            Ok(Progress::Waiting(problem)) => deadline.back_off(DRAINS, problem).await,
            Err(failure) => deadline.back_off(DRAINS, failure).await,
        }
    }
}

enum Progress {
    Acquired,
    Waiting(String),
    /// Each with the group's start offset, behind which it has nothing to deliver.
    Done(Vec<(Partition, i64)>),
}

/// After a loss of its marker or of its coordinator's record, a transaction may stay open.
fn may_wait_for_ever(group: &ShareGroup, partition: &Partition) -> bool {
    let context = &group.context;
    group.rules.is_read_committed
        && partition.topic.is_transactional
        && (context.may_have_lost(partition, 0) || context.may_have_lost_transactions())
}

async fn drain(group: &ShareGroup, consumer: &mut ShareConsumer) -> Outcome<Progress> {
    let partitions = consumer.client.partitions().await;
    if partitions.is_empty() {
        return Err(Failure::Error(LeaderNotAvailable));
    }
    if consumer.accept_and_fetch(&partitions, 100).await? > 0 {
        return Ok(Progress::Acquired);
    }
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![DescribeShareGroupOffsetsRequestGroup {
            group_id: GROUP.into(),
            topics: None,
        }],
    };
    let coordinator = consumer.coordinator().await?;
    let (response, _) = consumer.client.call(coordinator, &request).await?;
    check(response.groups[0].error_code)?;
    let mut done = Vec::new();
    for partition in partitions {
        let topics = response.groups[0].topics.iter();
        let found = topics
            .filter(|topic| topic.topic_id == partition.topic_id)
            .flat_map(|topic| &topic.partitions)
            .find(|found| found.partition_index == partition.index);
        // The lag alone would not do: it also takes off what the group has finished beyond the end of a shortened log.
        let name = (partition.topic.wire_name(), partition.index);
        let isolation = if group.rules.is_read_committed {
            READ_COMMITTED
        } else {
            0
        };
        let end = list(&consumer.client, partition.leader, name, LATEST, isolation).await?;
        let may_lag = may_wait_for_ever(group, &partition);
        match found.filter(|found| found.start_offset >= end && (found.lag == 0 || may_lag)) {
            Some(found) => done.push((partition, found.start_offset)),
            None => {
                let problem = format!("{partition} ends at {end} and has {found:?}");
                return Ok(Progress::Waiting(problem));
            }
        }
    }
    Ok(Progress::Done(done))
}

async fn list(
    client: &Client,
    leader: i32,
    (name, index): (TopicName, i32),
    timestamp: i64,
    isolation_level: i8,
) -> Outcome<i64> {
    let partition = ListOffsetsPartition::default()
        .with_partition_index(index)
        .with_timestamp(timestamp);
    let topic = ListOffsetsTopic::default()
        .with_name(name)
        .with_partitions(vec![partition]);
    let request = ListOffsetsRequest::default()
        .with_replica_id(CONSUMER)
        .with_isolation_level(isolation_level)
        .with_topics(vec![topic]);
    let (response, _) = client.call(leader, &request).await?;
    let found = &response.topics[0].partitions[0];
    check(found.error_code).map(|()| found.offset)
}

/// See [`FinalLog::hidden_below`].
fn hidden_below(group: &ShareGroup, partition: &Partition) -> i64 {
    let (topic, exposure) = (&partition.topic, &group.context.exposure);
    let logs = exposure.abandoned_logs(TopicId(partition.topic_id), partition.index);
    if logs.has_gap {
        logs.end_offset
    } else if topic.cleanup.is_compacted()
        || (topic.is_transactional && group.rules.is_read_committed)
    {
        logs.last_fork
    } else {
        0
    }
}

/// The offsets of the last leader's `log` that an earlier leader may have compacted away.
fn compactable(group: &ShareGroup, partition: &Partition, log: &[StableRecord]) -> BTreeSet<i64> {
    if partition.leader_epoch == 0 || !partition.topic.cleanup.is_compacted() {
        return BTreeSet::new();
    }
    let lost = |since_ms| group.context.may_have_lost(partition, since_ms);
    let mut later_keys = BTreeSet::new();
    let mut offsets = BTreeSet::new();
    group.context.history(partition, |history| {
        for record in log.iter().rev() {
            // A partition's history lacks transactional records, and those with `acks=1` that no consumer has read.
            let is_outdated = record.is_aborted
                || !later_keys.insert(record.key)
                || history.is_compactable(record.offset, max_wall_ms(), &lost);
            offsets.extend(is_outdated.then_some(record.offset));
        }
    });
    offsets
}

async fn judge(group: &ShareGroup, client: &mut Client, id: PartitionId, end: i64) -> Outcome<()> {
    let unled = Failure::Error(LeaderNotAvailable);
    let partition = client
        .any_partition(|it| it.id() == id && it.leader >= 0)
        .await;
    let partition = partition.ok_or(unled.clone())?;
    let start = offsets::list(client, &partition, Query::Earliest)
        .await
        .ok_or(unled)?;
    let mut log = Vec::<StableRecord>::new();
    for (offset, data) in read(client, partition.leader, id, start).await? {
        let fetch = decode(offset, &data).expect("the last consumer has read these batches");
        log.extend(
            fetch
                .records
                .into_iter()
                .filter(|record| record.offset >= offset),
        );
    }
    let highest_start = group
        .context
        .exposure
        .highest_log_start(TopicId(id.0), id.1);
    let compactable = compactable(group, &partition, &log);
    log.retain(|record| (highest_start..end).contains(&record.offset));
    group.judge(&partition, |history, losses| {
        let log = FinalLog {
            records: &log,
            compactable: &compactable,
            hidden_below: hidden_below(group, &partition),
        };
        history.check_end(&log, group.start_in(&partition), losses)
    });
    // A letter names its topic, and so not the incarnation.
    if group.has_dead_letters && !partition.topic.is_transient {
        let letters = dead_letters(client, &partition).await?;
        let exposure = &group.context.exposure;
        let lost = |since_ms| exposure.may_have_lost_in(DEAD_LETTER_TOPIC, |_| true, since_ms);
        group.judge(&partition, |history, losses| {
            history.check_dead_letters(&log, &letters, &lost, losses)
        });
    }
    Ok(())
}

/// The offsets of `source` that have a dead letter.
async fn dead_letters(client: &mut Client, source: &Partition) -> Outcome<BTreeSet<i64>> {
    let topics = client.refresh().await.map(|metadata| metadata.topics);
    let topic = topics.iter().flatten().find(|topic| {
        topic
            .name
            .as_ref()
            .is_some_and(|name| name.as_str() == DEAD_LETTER_TOPIC)
            && topic.partitions.iter().any(|it| it.leader_id.0 >= 0)
    });
    let topic = topic.ok_or(Failure::Error(LeaderNotAvailable))?;
    let leader = topic.partitions[0].leader_id.0;
    let name = (TopicName(DEAD_LETTER_TOPIC.into()), 0);
    let start = list(client, leader, name, EARLIEST, 0).await?;
    let mut offsets = BTreeSet::new();
    for (_, data) in read(client, leader, (topic.topic_id, 0), start).await? {
        let letters = records::decode(&data.records.unwrap_or_default());
        for letter in letters.expect("the observer has checked these batches") {
            if header(&letter, "topic") == source.topic.name
                && header(&letter, "partition") == source.index.to_string()
            {
                offsets.insert(
                    header(&letter, "offset")
                        .parse()
                        .expect("a letter has an offset"),
                );
            }
        }
    }
    Ok(offsets)
}

fn header(letter: &Record, name: &str) -> String {
    let key = format!("__dlq.errors.{name}");
    let found = letter.headers.iter().find(|header| header.key == key);
    let value = found.and_then(|header| header.value.as_ref());
    String::from_utf8_lossy(value.expect("a letter has all its headers")).into_owned()
}

/// Fetches up to the last stable offset. Returns each answer with the offset that it was asked for.
async fn read(
    client: &Client,
    leader: i32,
    (topic_id, index): PartitionId,
    mut offset: i64,
) -> Outcome<Vec<(i64, PartitionData)>> {
    let mut answers = Vec::new();
    loop {
        let wanted = FetchPartition::default()
            .with_partition(index)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic_id(topic_id)
            .with_partitions(vec![wanted]);
        let request = FetchRequest::default()
            .with_topics(vec![topic])
            .with_isolation_level(READ_COMMITTED);
        let (mut response, _) = client.call(leader, &request).await?;
        check(response.error_code)?;
        let data = response.responses.remove(0).partitions.remove(0);
        check(data.error_code)?;
        let bytes = data.records.clone().unwrap_or_default();
        let Some((last, _)) = Batches::new(&bytes).map_while(Result::ok).last() else {
            return Ok(answers);
        };
        answers.push((offset, data));
        offset = last.next_offset();
    }
}
