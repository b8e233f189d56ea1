//! The input: read once by a test cluster, and then written to each run's cluster in parts.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use highwater_cluster_client::admin::TopicPartition;
use highwater_storage::record_batch::RecordBatchBuilder;
use serde::Deserialize;
use serde_json::Value;

use crate::arguments::DrillArguments;
use crate::cluster::Cluster;

/// One part before the fault, one that meets it, one that arrives meanwhile, and one after it.
pub(crate) const PARTS: usize = 4;
/// A batch is closed before its records exceed this size, so that a topic with a small limit takes it.
const BATCH_BYTES: usize = 16 << 10;

/// A record of the control API. Bytes are a string, `{"base64": "…"}` or null.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Record {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) key: Value,
    pub(crate) value: Value,
    pub(crate) headers: Vec<(String, Value)>,
}

fn bytes(payload: &Value) -> Result<Option<Cow<'_, [u8]>>> {
    Ok(match payload {
        Value::Null => None,
        Value::String(text) => Some(text.as_bytes().into()),
        other => {
            let encoded = other["base64"].as_str().context("bytes are expected")?;
            Some(STANDARD.decode(encoded)?.into())
        }
    })
}

/// The records as batches, each with its number of records.
pub(crate) fn batches(records: &[&Record]) -> Result<Vec<(RecordBatchBuilder, i64)>> {
    let (mut batches, mut room) = (Vec::new(), 0);
    for record in records {
        let (key, value) = (bytes(&record.key)?, bytes(&record.value)?);
        let values = record.headers.iter().map(|(_, value)| bytes(value));
        let values = values.collect::<Result<Vec<_>>>()?;
        let fields = values.iter().chain([&key, &value]).flatten();
        let size = 32 + fields.map(|it| it.len()).sum::<usize>();
        if size > room {
            batches.push((RecordBatchBuilder::new(), 0));
            room = BATCH_BYTES;
        }
        room = room.saturating_sub(size);
        let names = record.headers.iter().map(|(name, _)| name.as_bytes());
        let headers = Vec::from_iter(names.zip(values.iter().map(Option::as_deref)));
        if let Some((batch, count)) = batches.last_mut() {
            batch.append_with_headers(record.timestamp, key.as_deref(), value.as_deref(), &headers);
            *count += 1;
        }
    }
    Ok(batches)
}

pub(crate) struct InputTopic {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    /// The partitions take turns, so that every part has records of each.
    pub(crate) records: Vec<Record>,
}

pub(crate) struct Input(pub(crate) Vec<InputTopic>);

impl Input {
    /// Lets a test cluster load the files, so that their format, schemas and partitioning are exactly the cluster's.
    pub(crate) async fn read(arguments: &DrillArguments) -> Result<Self> {
        let cluster = Cluster::start(arguments, &arguments.input).await?;
        for note in cluster.notes_on_files()? {
            writeln!(std::io::stderr(), "{note}")?;
        }
        let mut counts = BTreeMap::new();
        for partition in cluster.partitions().await? {
            *counts.entry(partition.topic).or_insert(0) += 1;
        }
        counts.retain(|name, _| !name.starts_with("__") && name != "_schemas");
        let mut topics = Vec::new();
        for (name, partitions) in counts {
            let mut records = cluster.records(&name).await?;
            records.sort_by_key(|it| it.offset);
            if !records.is_empty() {
                ensure!(
                    !arguments.output.contains(&name),
                    "the topic {name} is both an --input and an --output"
                );
                topics.push(InputTopic {
                    name,
                    partitions,
                    records,
                });
            }
        }
        ensure!(!topics.is_empty(), "--input has no records");
        Ok(Self(topics))
    }

    pub(crate) fn count(&self) -> usize {
        self.0.iter().map(|topic| topic.records.len()).sum()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has(&self, topic: &str) -> bool {
        self.0.iter().any(|it| it.name == topic)
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = TopicPartition> {
        self.0.iter().flat_map(|topic| {
            (0..topic.partitions).map(|index| TopicPartition::new(&*topic.name, index))
        })
    }

    /// The keys whose records are all in one partition, and so have an order. `None` if one partition has all records.
    pub(crate) fn ordered_keys(&self) -> Option<BTreeSet<String>> {
        let mut places = BTreeMap::<String, BTreeSet<_>>::new();
        for topic in &self.0 {
            for record in &topic.records {
                let place = (&topic.name, record.partition);
                let key = record.key.to_string();
                places.entry(key).or_default().insert(place);
            }
        }
        let all = BTreeSet::from_iter(places.values().flatten()).len();
        places.retain(|_, places| places.len() == 1);
        (all > 1).then(|| places.into_keys().collect())
    }
}

/// Which of `count` records belong to `parts`. If they are few, the part that meets the fault is filled first.
pub(crate) fn share(count: usize, parts: Range<usize>) -> Range<usize> {
    let start = |part: usize| match part {
        2 => count.div_ceil(2),
        3 => (count * 3 / 4).max(count.div_ceil(2)),
        _ => count * part / PARTS,
    };
    start(parts.start)..start(parts.end)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_parts_cover_each_record_once_and_the_fault_always_meets_one() {
        for count in 1..50 {
            let parts = (0..PARTS).flat_map(|part| share(count, part..part + 1));
            assert_eq!(Vec::from_iter(parts), Vec::from_iter(0..count));
            assert!(!share(count, 1..2).is_empty());
        }
    }

    #[test]
    fn a_large_record_has_a_batch_of_its_own() {
        let record = |size| Record {
            value: "x".repeat(size).into(),
            key: json!({"base64": "/w=="}),
            ..Record::default()
        };
        let (small, large) = (record(1), record(BATCH_BYTES));
        let batches = batches(&[&small, &small, &large, &small]).unwrap();
        assert_eq!(Vec::from_iter(batches.iter().map(|it| it.1)), [2, 1, 1]);
    }

    #[test]
    fn a_key_in_two_partitions_has_no_order() {
        let keys = |records: &[(&str, i32)]| {
            let records = records.iter().map(|&(key, partition)| Record {
                key: key.into(),
                partition,
                ..Record::default()
            });
            let topic = InputTopic {
                name: "in".to_owned(),
                partitions: 2,
                records: records.collect(),
            };
            Input(vec![topic]).ordered_keys()
        };
        assert_eq!(keys(&[("a", 0), ("b", 0)]), None);
        let only_b = BTreeSet::from([r#""b""#.to_owned()]);
        assert_eq!(keys(&[("a", 0), ("a", 1), ("b", 1)]), Some(only_b));
    }
}
