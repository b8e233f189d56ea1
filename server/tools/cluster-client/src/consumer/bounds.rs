//! Reading between offsets that the caller has chosen.

use std::collections::{BTreeMap, BTreeSet};

use super::client::Consumer;
use super::subscription::Subscription;
use crate::admin::{KafkaError, TopicPartition};
use crate::warnings::warn;

type Offsets = BTreeMap<TopicPartition, i64>;

#[doc(hidden)]
impl Consumer {
    /// The offset at a timestamp of each partition of the subscription, at this consumer's isolation level; -1 where
    /// no record is so late. No topic is created.
    ///
    /// # Errors
    /// When a topic or partition does not exist, or a leader does not answer.
    pub async fn offsets_at(&self, timestamp: i64) -> Result<Offsets, KafkaError> {
        let (topics, only) = match &self.subscription {
            Subscription::Topics(topics) => (topics.as_slice(), None),
            Subscription::Partition(it, _) => (std::slice::from_ref(&it.topic), Some(it)),
            Subscription::Pattern(_) => (&[][..], None),
        };
        let mut partitions = Vec::new();
        for topic in topics {
            let found = self.cluster.partitions_of(&[topic]).await;
            partitions.extend(found.map_err(|error| error.about_topic(topic))?);
        }
        if let Some(only) = only {
            if !partitions.contains(only) {
                let message = format!("The partition {only} does not exist.");
                return Err(KafkaError::of_client(
                    "UnknownTopicOrPartitionException",
                    message,
                ));
            }
            partitions = vec![only.clone()];
        } else if topics.is_empty() {
            partitions = self.partitions().await?;
        }
        let partitions = BTreeSet::from_iter(partitions);
        for partition in self.cluster.without_leader(&partitions).await? {
            warn(&format!(
                "The partition {partition} has no leader; waiting for one."
            ));
        }
        let level = i8::from(self.config.is_read_committed);
        let listed = self.cluster.list_offsets(partitions, timestamp, level);
        let listed = listed.await?.into_iter();
        listed.map(|(it, offset)| Ok((it, offset?))).collect()
    }

    /// Goes on from these offsets. For a consumer without a group.
    pub fn seek(&mut self, offsets: &Offsets) {
        self.received.clear();
        for (partition, offset) in offsets {
            let position = self.positions.entry(partition.clone()).or_default();
            position.begin_at(*offset);
        }
    }

    /// Reads each partition only up to its offset in `ends`. [`next`](Self::next) then returns `None` at the end, and
    /// fails if a topic is deleted.
    pub fn stop_at(&mut self, ends: Offsets) {
        self.ends = Some(ends);
    }

    /// Whether all records before those ends have been handed out, of the partitions that are assigned. The last offsets
    /// may be those of markers, so the records alone do not show that.
    pub fn is_at_end(&self) -> bool {
        let Some(ends) = self.ends.as_ref().filter(|_| self.received.is_empty()) else {
            return false;
        };
        let mut positions = self.positions.iter();
        let is_read = positions.all(|(it, position)| {
            position
                .fetch
                .is_some_and(|offset| self.is_beyond_end(it, offset))
        });
        is_read && (ends.is_empty() || !self.positions.is_empty())
    }

    pub(super) fn is_beyond_end(&self, partition: &TopicPartition, offset: i64) -> bool {
        (self.ends.as_ref())
            .is_some_and(|ends| ends.get(partition).is_none_or(|end| offset >= *end))
    }
}
