//! Reads a run's output and committed offsets from its cluster.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use highwater_cluster_client::admin::TopicPartition;
use serde_json::Value;

use crate::arguments::DrillArguments;
use crate::cluster::{Cluster, Group};
use crate::identity::identity;
use crate::input::Record;
use crate::requests::Log;
use crate::verdict::{Delivery, Item, words};

/// The offset after the last record of each partition.
pub(crate) type Ends = BTreeMap<TopicPartition, i64>;

#[derive(Default)]
pub(crate) struct Observer {
    pub(crate) groups: Vec<Group>,
    pub(crate) is_committed: bool,
    /// The records of each output topic and partition, decoded by their schemas.
    records: BTreeMap<TopicPartition, Vec<(Record, Delivery)>>,
}

impl Observer {
    /// The offsets are read first, so that the output includes all that the application wrote before it committed them.
    pub(crate) async fn look(
        &mut self,
        cluster: &Cluster,
        arguments: &DrillArguments,
        log: &Log,
        input: &Ends,
    ) -> Result<()> {
        self.groups = cluster.groups().await?;
        self.is_committed = !input.is_empty()
            && is_committed(&self.groups, log, input, input)
            && is_committed(
                &self.groups,
                log,
                input,
                &with_own_topics(cluster, log, input).await?,
            );
        for topic in BTreeSet::from_iter(&arguments.output) {
            self.read(cluster, arguments, topic).await?;
        }
        Ok(())
    }

    async fn read(
        &mut self,
        cluster: &Cluster,
        arguments: &DrillArguments,
        topic: &str,
    ) -> Result<()> {
        let place = |record: &Record| TopicPartition::new(topic, record.partition);
        let mut records = cluster.records(topic).await?;
        records.retain(|record| {
            let last = self.records.get(&place(record)).and_then(|it| it.last());
            last.is_none_or(|(last, _)| last.offset < record.offset)
        });
        let mut decoded = BTreeMap::new();
        if arguments.has_registry() && !records.is_empty() {
            let command = ["consume", topic, "-e", "--isolation-level=read_committed"];
            for line in cluster.tool(&command).await? {
                decoded.insert((line["partition"].as_i64(), line["offset"].as_i64()), line);
            }
        }
        for mut record in records {
            let key = record.key.to_string();
            if let Some(line) =
                decoded.get_mut(&(Some(record.partition.into()), Some(record.offset)))
            {
                for (name, field) in [("key", &mut record.key), ("value", &mut record.value)] {
                    if let Some(json) = line.get_mut(name).map(Value::take) {
                        *field = json;
                    }
                }
            }
            let delivery = Delivery {
                item: Item {
                    topic: topic.to_owned(),
                    id: identity(&record, &arguments.id),
                },
                partition: record.partition,
                key,
                words: words(&record.value),
                has_id: arguments.id.iter().all(|field| field.of(&record).is_some()),
            };
            let known = self.records.entry(place(&record)).or_default();
            known.push((record, delivery));
        }
        Ok(())
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &Record> {
        self.records.values().flatten().map(|(record, _)| record)
    }

    pub(crate) fn output(&self) -> Vec<Delivery> {
        let all = self.records.values().flatten();
        all.map(|(_, delivery)| delivery.clone()).collect()
    }

    pub(crate) fn distinct(&self) -> usize {
        BTreeSet::from_iter(self.records.values().flatten().map(|(_, it)| &it.item)).len()
    }

    /// The sum of the committed offsets of the group that has come furthest in the input.
    pub(crate) fn committed(&self, input: &Ends) -> i64 {
        let sum = |group| input.keys().map(|it| offset(group, it)).sum();
        self.groups.iter().map(sum).max().unwrap_or_default()
    }
}

fn offset(group: &Group, partition: &TopicPartition) -> i64 {
    let mut offsets = group.offsets.iter();
    let found = offsets.find(|it| (&*it.topic, it.partition) == partition.parts());
    found.and_then(|it| it.offset).unwrap_or_default()
}

/// Adds the topics that the application both writes and consumes, such as the repartition topics of Kafka Streams.
async fn with_own_topics(cluster: &Cluster, log: &Log, input: &Ends) -> Result<Ends> {
    let mut ends = input.clone();
    let consumed = BTreeSet::from_iter(log.groups.values().flatten());
    for topic in consumed
        .into_iter()
        .filter(|it| log.habits.written.contains_key(*it))
    {
        for record in cluster.records(topic).await? {
            let partition = TopicPartition::new(topic, record.partition);
            ends.insert(partition, record.offset + 1);
        }
    }
    Ok(ends)
}

/// Whether each partition of `input` has a group, and every group has committed the `ends` of its topics.
fn is_committed(groups: &[Group], log: &Log, input: &Ends, ends: &Ends) -> bool {
    // Some clients demand a group id from a consumer that never uses it.
    let is_used =
        |group: &&Group| log.habits.joined.contains(&group.group) || !group.offsets.is_empty();
    let mut readers = Vec::new();
    for group in groups.iter().filter(is_used) {
        readers.extend(log.groups.get(&group.group).map(|topics| (group, topics)));
    }
    ends.iter()
        .filter(|(_, end)| **end > 0)
        .all(|(partition, end)| {
            let of_topic = readers
                .iter()
                .filter(|(_, topics)| topics.contains(&partition.topic));
            match of_topic.map(|(group, _)| offset(group, partition)).min() {
                Some(committed) => committed >= *end,
                None => !input.contains_key(partition),
            }
        })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each group is its name, its number of members, and its offset in the only partition, which ends at 5.
    fn is_done(groups: &[(&str, usize, Option<i64>)]) -> bool {
        let mut log = Log::default();
        let groups = Vec::from_iter(groups.iter().map(|&(name, members, offset)| {
            if name != "earlier" {
                log.groups.insert(name.to_owned(), ["in".to_owned()].into());
            }
            log.habits
                .joined
                .extend((members > 0).then(|| name.to_owned()));
            let offsets = offset.map(|it| json!({"topic": "in", "partition": 0, "offset": it}));
            let (members, offsets) = (vec![0; members], Vec::from_iter(offsets));
            let group =
                json!({"group": name, "stable": true, "members": members, "offsets": offsets});
            serde_json::from_value(group).unwrap()
        }));
        let ends = Ends::from([(TopicPartition::new("in", 0), 5)]);
        is_committed(&groups, &log, &ends, &ends)
    }

    #[test]
    fn the_input_is_committed_when_every_group_in_use_is_at_its_end() {
        assert!(is_done(&[("a", 1, Some(5))]));
        assert!(is_done(&[
            ("a", 0, Some(5)),
            ("unused", 0, None),
            ("earlier", 0, Some(2))
        ]));
        assert!(!is_done(&[]));
        assert!(!is_done(&[("a", 1, Some(4))]));
        assert!(!is_done(&[("a", 1, Some(5)), ("slow", 1, None)]));
        assert!(!is_done(&[("a", 1, None), ("earlier", 0, Some(5))]));
    }
}
