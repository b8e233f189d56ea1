//! The name of a partition.

use std::collections::BTreeMap;
use std::fmt;

use super::error::KafkaError;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    pub topic: String,
    pub partition: i32,
}

impl TopicPartition {
    pub fn new(topic: impl Into<String>, partition: i32) -> Self {
        TopicPartition {
            topic: topic.into(),
            partition,
        }
    }

    /// The form in which [`highwater_wire::client::requests`] takes a partition.
    pub fn parts(&self) -> (&str, i32) {
        (&self.topic, self.partition)
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// A value or an error for each partition.
pub type Results<T> = BTreeMap<TopicPartition, Result<T, KafkaError>>;

/// Converts per-partition offsets to the form that [`highwater_wire::client::requests`] expects.
pub fn offset_parts(
    offsets: &BTreeMap<TopicPartition, i64>,
) -> impl Iterator<Item = (&str, i32, i64)> {
    offsets
        .iter()
        .map(|(name, offset)| (name.topic.as_str(), name.partition, *offset))
}

/// The reverse of [`by_topic`]: each partition of these topics.
pub fn flatten<'a>(topics: impl Iterator<Item = (&'a str, &'a Vec<i32>)>) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for (topic, indexes) in topics {
        partitions.extend(
            indexes
                .iter()
                .map(|index| TopicPartition::new(topic, *index)),
        );
    }
    partitions
}

/// Groups partitions by topic, in order.
pub fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
) -> BTreeMap<&'a str, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        let indexes = topics.entry(&partition.topic).or_default();
        indexes.push(partition.partition);
    }
    topics
}
