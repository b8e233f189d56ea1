//! After the faults: one consumer accepts all that is left, and the logs show whether anything was skipped.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_storage::TopicId;
use highwater_storage::record_batch::{Batches, Record};
use highwater_wire::messages::DescribeShareGroupOffsetsRequest;
use highwater_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::ResponseError::LeaderNotAvailable;
use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;

use super::consumer::ShareConsumer;
use super::group::{DEAD_LETTER_TOPIC, GROUP, ShareGroup};
use super::records;
use crate::history::StableRecord;
use crate::load::client::{Client, Failure, Outcome, check, max_wall_ms};
use crate::load::deadline::{AVAILABLE, Deadline};
use crate::load::offsets::{self, Query};
use crate::load::topics::{Partition, PartitionId};
use crate::load::transactions::{READ_COMMITTED, decode};

const DRAINS: &str = "a share group gets through its backlog";

pub(in crate::load) async fn finish(group: &Arc<ShareGroup>) {
    let mut consumer = ShareConsumer::new(group, "last-share-consumer");
    let mut deadline = Deadline::start();
    let partitions = loop {
        match Box::pin(drain(group, &mut consumer)).await {
            Ok(Progress::Done(partitions)) => break partitions,
            Ok(Progress::Acquired) => deadline = Deadline::start(),
            Ok(Progress::Waiting(problem)) => deadline.back_off(DRAINS, problem).await,
            Err(failure) => deadline.back_off(DRAINS, failure).await,
        }
    };
    let deadline = Deadline::start();
    for partition in partitions {
        while let Err(failure) = Box::pin(judge(group, &mut consumer.client, partition.id())).await
        {
            consumer.client.mark_stale();
            deadline
                .back_off(AVAILABLE, format!("{partition} cannot be read: {failure}"))
                .await;
        }
    }
}

enum Progress {
    Acquired,
    Waiting(String),
    /// These have no lag.
    Done(Vec<Partition>),
}

/// After a loss, the state may be gone or speak of offsets that now have other records, and a transaction may hang.
fn is_excused(group: &ShareGroup, partition: &Partition) -> bool {
    let context = &group.context;
    group.may_have_lost_state(partition.id(), 0)
        || context.may_have_lost(partition, 0)
        || (partition.topic.is_transactional && context.may_have_lost_transactions())
}

async fn drain(group: &ShareGroup, consumer: &mut ShareConsumer) -> Outcome<Progress> {
    let mut partitions = consumer.client.partitions().await;
    if partitions.is_empty() {
        return Err(Failure::Error(LeaderNotAvailable));
    }
    partitions.retain(|partition| !is_excused(group, partition));
    if consumer.accept_and_fetch(&partitions, 100).await? > 0 {
        return Ok(Progress::Acquired);
    }
    if partitions.is_empty() {
        return Ok(Progress::Done(partitions));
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
    for partition in &partitions {
        let topics = response.groups[0].topics.iter();
        let found = topics
            .filter(|topic| topic.topic_id == partition.topic_id)
            .flat_map(|topic| &topic.partitions)
            .find(|found| found.partition_index == partition.index);
        if found.is_none_or(|found| found.lag != 0) {
            return Ok(Progress::Waiting(format!("{partition} has {found:?}")));
        }
    }
    Ok(Progress::Done(partitions))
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
            // A partition's history has no transactional records.
            let is_outdated = match partition.topic.is_transactional {
                true => record.is_aborted || !later_keys.insert(record.key),
                false => history.is_compactable(record.offset, max_wall_ms(), &lost),
            };
            offsets.extend(is_outdated.then_some(record.offset));
        }
    });
    offsets
}

async fn judge(group: &ShareGroup, client: &mut Client, id: PartitionId) -> Outcome<()> {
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
    log.retain(|record| record.offset >= highest_start);
    let began_at_start = group.began_at_start(&partition);
    let compactable = compactable(group, &partition, &log);
    group.judge(&partition, |history, _| {
        history.check_end(&log, &compactable, began_at_start)
    });
    // A letter names its topic, and so not the incarnation.
    if group.has_dead_letters
        && !partition.topic.is_transient
        && let Some(letters) = dead_letters(client, &partition).await?
    {
        group.judge(&partition, |history, _| {
            history.check_dead_letters(&log, &letters)
        });
    }
    Ok(())
}

/// The offsets of `source` that have a dead letter; `None` if letters may have been lost.
async fn dead_letters(client: &mut Client, source: &Partition) -> Outcome<Option<BTreeSet<i64>>> {
    let topics = client.refresh().await.map(|metadata| metadata.topics);
    let topic = topics.iter().flatten().find(|topic| {
        topic
            .name
            .as_ref()
            .is_some_and(|name| name.as_str() == DEAD_LETTER_TOPIC)
            && topic.partitions.iter().any(|it| it.leader_id.0 >= 0)
    });
    let topic = topic.ok_or(Failure::Error(LeaderNotAvailable))?;
    if client
        .context
        .exposure
        .may_have_lost(TopicId(topic.topic_id), 0, 0)
    {
        return Ok(None);
    }
    let mut offsets = BTreeSet::new();
    for (_, data) in read(
        client,
        topic.partitions[0].leader_id.0,
        (topic.topic_id, 0),
        0,
    )
    .await?
    {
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
    Ok(Some(offsets))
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
