//! The topology of a Kafka Streams application as its members send it and the log stores it, and its tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub type SubtopologyId = Arc<str>;

/// A task: a subtopology and a partition of its sources.
pub type TaskId = (SubtopologyId, i32);

/// Tasks in the order of subtopology and partition.
pub type Tasks = BTreeSet<TaskId>;

/// For each task, the sum of the offsets of its changelogs.
pub type TaskOffsets = BTreeMap<TaskId, i64>;

/// What an application reads and writes. Every list keeps the order in which it was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Topology {
    /// The topology epoch, which the application chooses.
    pub epoch: i32,
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology that runs as one task for each partition of its sources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Subtopology {
    /// Its id, unique in the topology.
    pub id: SubtopologyId,
    /// The user topics that the subtopology reads.
    pub source_topics: Vec<Arc<str>>,
    /// Patterns for further source topics, which no broker supports yet.
    pub source_topic_regex: Vec<Arc<str>>,
    /// The changelogs of its stores.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// The repartition topics that it writes.
    pub repartition_sink_topics: Vec<Arc<str>>,
    /// The repartition topics that it reads.
    pub repartition_source_topics: Vec<TopicInfo>,
    /// Sources that must have the same number of partitions.
    pub copartition_groups: Vec<CopartitionGroup>,
}

/// An internal topic of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TopicInfo {
    pub name: Arc<str>,
    /// The partition count; 0 lets the coordinator derive it.
    pub partitions: i32,
    /// Its replication factor; 0 for the default.
    pub replication_factor: i16,
    /// The topic's configuration, as keys and values.
    pub topic_configs: Vec<(Arc<str>, Arc<str>)>,
}

/// Sources that are joined, as indexes into the lists of their subtopology.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CopartitionGroup {
    /// Indexes into [`Subtopology::source_topics`].
    pub source_topics: Vec<i16>,
    /// Indexes into [`Subtopology::source_topic_regex`].
    pub source_topic_regex: Vec<i16>,
    /// Indexes into [`Subtopology::repartition_source_topics`].
    pub repartition_source_topics: Vec<i16>,
}

/// Groups the partitions of `tasks` by subtopology. The input must be sorted by subtopology.
pub fn by_subtopology<'a>(
    tasks: impl IntoIterator<Item = &'a TaskId>,
) -> Vec<(SubtopologyId, Vec<i32>)> {
    let mut subtopologies: Vec<(SubtopologyId, Vec<i32>)> = Vec::new();
    for (id, partition) in tasks {
        match subtopologies.last_mut() {
            Some((last, partitions)) if last == id => partitions.push(*partition),
            _ => subtopologies.push((Arc::clone(id), vec![*partition])),
        }
    }
    subtopologies
}
