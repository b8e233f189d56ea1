//! Lists and validates the topics of a topology.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_replication::cluster::topic_name;

use crate::topology::{CopartitionGroup, Subtopology, TopicInfo, Topology};

/// The longest id of a subtopology. Kafka Streams numbers them, and tasks are compared by them.
pub const MAX_SUBTOPOLOGY_ID_BYTES: usize = 255;

impl Topology {
    /// The source, repartition and changelog topics: those whose metadata the group follows. A name may repeat.
    pub(crate) fn required_topics(&self) -> impl Iterator<Item = &Arc<str>> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let changelogs = subtopology.state_changelog_topics.iter();
            subtopology
                .sources()
                .chain(changelogs.map(|topic| &topic.name))
        })
    }

    /// All topics of the topology. A member needs the Describe permission on each.
    pub fn all_topics(&self) -> BTreeSet<&Arc<str>> {
        let subtopologies = self.subtopologies.iter();
        let sinks = subtopologies.flat_map(|subtopology| &subtopology.repartition_sink_topics);
        self.required_topics().chain(sinks).collect()
    }

    /// Whether the topologies are equal, ignoring the order of their subtopologies.
    pub(crate) fn is_same_as(&self, other: &Topology) -> bool {
        fn by_id(topology: &Topology) -> BTreeMap<&str, &Subtopology> {
            let subtopologies = topology.subtopologies.iter();
            subtopologies.map(|part| (&*part.id, part)).collect()
        }
        self.epoch == other.epoch && by_id(self) == by_id(other)
    }

    /// Checks all that does not depend on the cluster, apart from patterns for source topics.
    ///
    /// # Errors
    /// A sentence for the client; the code is STREAMS_INVALID_TOPOLOGY.
    pub fn validate(&self) -> Result<(), String> {
        self.check_names()?;
        if self.epoch < 0 {
            return Err("Topology epoch must be non-negative.".to_owned());
        }
        let mut ids = BTreeSet::new();
        for subtopology in &self.subtopologies {
            if subtopology.id.len() > MAX_SUBTOPOLOGY_ID_BYTES {
                return Err(format!(
                    "The id of a subtopology is longer than {MAX_SUBTOPOLOGY_ID_BYTES} bytes."
                ));
            }
            if !ids.insert(&subtopology.id) {
                return Err(format!(
                    "Subtopology {} appears twice in the topology.",
                    subtopology.id
                ));
            }
            subtopology.check()?;
        }
        super::topics::check_repartition_topics(self)
    }

    fn check_names(&self) -> Result<(), String> {
        let topics = self.all_topics();
        let list = |is_bad: fn(&str) -> bool| {
            let bad = topics.iter().filter(|name| is_bad(name)).take(10);
            let bad: Vec<String> = bad.map(|name| name.chars().take(300).collect()).collect();
            (!bad.is_empty()).then(|| bad.join(","))
        };
        if let Some(names) = list(topic_name::is_internal) {
            return Err(format!(
                "Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."
            ));
        }
        match list(|name| topic_name::validate(name).is_err()) {
            Some(names) => Err(format!("Topic names {names} are not valid topic names.")),
            None => Ok(()),
        }
    }
}

impl Subtopology {
    /// The source topics and the repartition topics that it reads.
    pub fn sources(&self) -> impl Iterator<Item = &Arc<str>> {
        let repartitioned = self.repartition_source_topics.iter();
        let repartitioned = repartitioned.map(|topic| &topic.name);
        self.source_topics.iter().chain(repartitioned)
    }

    /// The repartition topics that it reads, and its changelogs.
    pub fn internal_topics(&self) -> impl Iterator<Item = &TopicInfo> {
        let repartitioned = self.repartition_source_topics.iter();
        repartitioned.chain(&self.state_changelog_topics)
    }

    /// The topics of a co-partition group, and `None` for an index that is out of range.
    pub(super) fn copartitioned<'a>(
        &'a self,
        group: &'a CopartitionGroup,
    ) -> impl Iterator<Item = Option<&'a Arc<str>>> {
        fn at<T>(list: &[T], index: i16) -> Option<&T> {
            list.get(usize::try_from(index).ok()?)
        }
        let external = group.source_topics.iter();
        let repartitioned = group.repartition_source_topics.iter();
        let repartitioned =
            repartitioned.map(|index| Some(&at(&self.repartition_source_topics, *index)?.name));
        external
            .map(|index| at(&self.source_topics, *index))
            .chain(repartitioned)
    }

    fn check(&self) -> Result<(), String> {
        let id = &self.id;
        let mut changelogs = self.state_changelog_topics.iter();
        if let Some(topic) = changelogs.find(|topic| topic.partitions != 0) {
            return Err(format!(
                "Changelog topic {} must have an undefined partition count, but it is set to {}.",
                topic.name, topic.partitions
            ));
        }
        if let Some(topic) = self.internal_topics().find(|topic| topic.partitions < 0) {
            return Err(format!(
                "Repartition topic {} has a negative partition count, {}.",
                topic.name, topic.partitions
            ));
        }
        // A pattern is a source too, and is refused with another code.
        if self.sources().next().is_none() && self.source_topic_regex.is_empty() {
            return Err(format!("No source topics found for subtopology {id}"));
        }
        let groups = self.copartition_groups.iter();
        let mut topics = groups.flat_map(|group| self.copartitioned(group));
        if topics.any(|topic| topic.is_none()) {
            return Err(format!(
                "A copartition group of subtopology {id} has an index that does not refer to a source topic."
            ));
        }
        Ok(())
    }
}
