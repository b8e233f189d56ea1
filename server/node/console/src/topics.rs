//! The list of topics, with how much each holds and who reads it.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use highwater_cluster::TopicImage;
use highwater_diagnosis::lag;
use highwater_peer::offsets::TopicPartitions;
use highwater_storage::BrokerId;
use highwater_web::PARTITIONS_PER_PAGE;
use highwater_wire::client::requests::{EARLIEST, LATEST};
use highwater_wire::strings::topic_name;
use kafka_protocol::messages::DescribeLogDirsRequest;
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::groups;
use crate::health::Health;
use crate::metadata::{matching, page_of, topic_row};
use crate::offsets;

/// Partitions that are asked for at once.
const PARTITIONS_PER_ROUND: usize = 10_000;

/// A page of the topics whose name contains a text.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Wanted {
    name: String,
    skip: usize,
    internal: bool,
    sort: Column,
    descending: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Column {
    #[default]
    Name,
    Partitions,
    Records,
    Bytes,
    Readers,
}

/// What the leaders of a topic hold. A sum is unknown if one of them has not answered.
#[derive(Clone, Copy)]
struct Figures {
    /// The offsets between the log start and the high watermark.
    records: Option<i64>,
    /// The size of the topic, counting one replica of each partition.
    bytes: Option<i64>,
}

/// Only the topics of the page are measured, unless they are sorted by what is measured.
pub(crate) async fn list(caller: &Caller<'_>, wanted: Wanted) -> Value {
    let mut topics = Vec::from_iter(matching(&caller.image, &wanted.name, wanted.internal));
    let (health, readers) = tokio::join!(Health::of(caller), groups::readers(caller));
    let readers_of = |topic: &TopicImage| readers.by_topic.get(&topic.name);
    let needs_all = matches!(wanted.sort, Column::Records | Column::Bytes);
    let mut figures = measure(caller, if needs_all { &topics } else { &[] }).await;
    let key = |topic: &TopicImage| match wanted.sort {
        Column::Name => Some(0),
        Column::Partitions => Some(topic.partitions.len() as i64),
        Column::Records => figures[&topic.name].records,
        Column::Bytes => figures[&topic.name].bytes,
        Column::Readers => Some(readers_of(topic).map_or(0, |readers| readers.count)),
    };
    let directed = |order: Ordering| {
        if wanted.descending {
            order.reverse()
        } else {
            order
        }
    };
    topics.sort_by(|one, other| match (key(one), key(other)) {
        _ if wanted.sort == Column::Name => directed(one.name.cmp(&other.name)),
        (Some(one), Some(other)) => directed(one.cmp(&other)),
        // What is unknown comes last either way.
        (one, other) => other.cmp(&one),
    });
    let shown = Vec::from_iter(
        topics
            .iter()
            .copied()
            .skip(wanted.skip)
            .take(PARTITIONS_PER_PAGE),
    );
    if !needs_all {
        figures = measure(caller, &shown).await;
    }
    let rows = shown.iter().map(|topic| {
        let mut row = topic_row(&caller.image, topic, &health);
        row["records"] = figures[&topic.name].records.into();
        row["bytes"] = figures[&topic.name].bytes.into();
        row["readers"] = json!(readers_of(topic).map_or(&[][..], |readers| &readers.first));
        // If a coordinator has not answered, a topic without known readers may still have some, so its count is
        // unknown.
        let none = readers.problems.is_empty().then_some(0);
        row["reader_count"] = readers_of(topic)
            .map(|readers| readers.count)
            .or(none)
            .into();
        row
    });
    let mut page = page_of(rows.collect(), wanted.skip, topics.len());
    page["problems"] = json!(readers.problems);
    page
}

async fn measure(caller: &Caller<'_>, topics: &[&Arc<TopicImage>]) -> BTreeMap<Arc<str>, Figures> {
    let (mut figures, mut partitions) = (BTreeMap::new(), TopicPartitions::new());
    for topic in topics {
        figures.insert(
            Arc::clone(&topic.name),
            Figures {
                records: Some(0),
                bytes: Some(0),
            },
        );
        let numbers = (0..).take(topic.partitions.len());
        partitions.extend(numbers.map(|number| (Arc::clone(&topic.name), number)));
    }
    for round in partitions.chunks(PARTITIONS_PER_ROUND) {
        let (starts, ends, sizes) = tokio::join!(
            offsets::at(caller, round, EARLIEST),
            offsets::at(caller, round, LATEST),
            sizes(caller, round)
        );
        for partition in round {
            let log = offsets::known(&starts, partition).zip(offsets::known(&ends, partition));
            let records = log.map(|(start, end)| lag::between(start, end));
            figures.entry(Arc::clone(&partition.0)).and_modify(|sums| {
                sums.records = lag::sum([sums.records, records]);
                sums.bytes = lag::sum([sums.bytes, sizes.get(partition).copied()]);
            });
        }
    }
    figures
}

/// The sizes of the logs whose leaders answer.
async fn sizes(
    caller: &Caller<'_>,
    partitions: &[(Arc<str>, i32)],
) -> BTreeMap<(Arc<str>, i32), i64> {
    let mut led: BTreeMap<BrokerId, Vec<DescribableLogDirTopic>> = BTreeMap::new();
    for (topic, number) in partitions {
        let Ok(leader) = caller.leader(topic, *number) else {
            continue;
        };
        let topics = led.entry(leader).or_default();
        match topics.last_mut() {
            Some(last) if *last.topic.0 == **topic => last.partitions.push(*number),
            _ => topics.push(
                DescribableLogDirTopic::default()
                    .with_topic(topic_name(topic))
                    .with_partitions(vec![*number]),
            ),
        }
    }
    let asked = led.into_iter().map(|(leader, topics)| {
        caller.call(
            leader,
            DescribeLogDirsRequest::default().with_topics(Some(topics)),
        )
    });
    let dirs = join_all(asked)
        .await
        .into_iter()
        .flatten()
        .flat_map(|response| response.results);
    let mut sizes = BTreeMap::new();
    for topic in dirs.flat_map(|dir| dir.topics) {
        let name: Arc<str> = topic.name.0.as_str().into();
        for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
            sizes.insert((Arc::clone(&name), log.partition_index), log.partition_size);
        }
    }
    sizes
}
