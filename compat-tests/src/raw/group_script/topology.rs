//! The steps that make the topology with which members of Streams groups join from then on.

use anyhow::{Context, Result, ensure};

use super::GroupScript;
use super::step::Step;
use crate::raw::counting_topology;
use crate::raw::messages::streams::{CopartitionGroup, KeyValue, Subtopology, TopicInfo, Topology};

impl GroupScript {
    /// `application COUNT` makes the group's own topic and `GROUP-changelog`, and a topology whose subtopology `0` has
    /// both. Each field is a setting of the group.
    pub(super) fn application(&mut self, step: &mut Step) -> Result<String> {
        let (group, count) = (self.group.clone(), step.word()?);
        let set = self.set(step)?;
        ensure!(set.starts_with("ok"), "{set}");
        self.run(&format!(
            "topic {group} {count}
             topic {group}-changelog {count}
             topology
             subtopology 0 sources={group} changelogs={group}-changelog"
        ))?;
        Ok(String::new())
    }

    /// Begins an empty topology, or with the word `counting` the [`counting_topology`] of the group's own topic.
    pub(super) fn topology(&mut self, step: &mut Step) -> String {
        self.topology = if step.flag("counting") {
            counting_topology(&self.group, &self.group)
        } else {
            Topology::default()
        };
        String::new()
    }

    /// `subtopology ID` adds one. Fields with names: `sources`, `patterns`, `sinks`. With internal topics, each
    /// `NAME[:PARTITIONS[:FACTOR[:KEY:VALUE]]]`: `repartitions`, `changelogs`. With the indexes of its one co-partition
    /// group: `joined-sources`, `joined-repartitions`.
    pub(super) fn subtopology(&mut self, step: &mut Step) -> Result<String> {
        let subtopology_id = step.word()?;
        let mut list = |key| step.list(key).unwrap_or_default();
        let internal = |topics: Vec<String>| -> Result<_> {
            topics.iter().map(|topic| internal_topic(topic)).collect()
        };
        let indexes = |indexes: Vec<String>| -> Result<_, _> {
            indexes.iter().map(|index| index.parse()).collect()
        };
        let joined = CopartitionGroup {
            source_topics: indexes(list("joined-sources"))?,
            source_topic_regex: Vec::new(),
            repartition_source_topics: indexes(list("joined-repartitions"))?,
        };
        let is_given = joined != CopartitionGroup::default();
        self.topology.subtopologies.push(Subtopology {
            subtopology_id,
            source_topics: list("sources"),
            source_topic_regex: list("patterns"),
            state_changelog_topics: internal(list("changelogs"))?,
            repartition_sink_topics: list("sinks"),
            repartition_source_topics: internal(list("repartitions"))?,
            copartition_groups: Vec::from_iter(is_given.then_some(joined)),
        });
        Ok(String::new())
    }
}

fn internal_topic(text: &str) -> Result<TopicInfo> {
    let mut parts = text.splitn(4, ':');
    Ok(TopicInfo {
        name: parts.next().unwrap_or_default().to_owned(),
        partitions: parts.next().map_or(Ok(0), str::parse)?,
        replication_factor: parts.next().map_or(Ok(0), str::parse)?,
        topic_configs: parts.map(key_value).collect::<Result<_>>()?,
    })
}

/// Reads `key:value`.
pub(super) fn key_value(text: &str) -> Result<KeyValue> {
    let (key, value) = text.split_once(':').context("a colon is missing")?;
    Ok(KeyValue {
        key: key.to_owned(),
        value: value.to_owned(),
    })
}
