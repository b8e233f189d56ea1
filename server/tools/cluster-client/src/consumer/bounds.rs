//! Reading between offsets that the caller has chosen.

use std::collections::BTreeMap;

use tokio::time::Instant;

use super::client::Consumer;
use super::subscription::{Received, Subscription};
use crate::admin::{KafkaError, TopicPartition};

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

    /// Whether all records before `ends` have been handed out, of the partitions that are assigned.
    pub fn has_reached(&self, ends: &Offsets) -> bool {
        let mut positions = self.positions.iter();
        let is_read = positions.all(|(it, position)| position.fetch >= ends.get(it).copied());
        self.received.is_empty() && is_read && (ends.is_empty() || !self.positions.is_empty())
    }

    /// As [`next`](Self::next), but also `None` once it [has reached](Self::has_reached) `ends`. The last offsets may be
    /// those of markers, so the records alone do not show that.
    ///
    /// # Errors
    /// When nothing can be read any more.
    pub async fn next_before(
        &mut self,
        ends: &Offsets,
        deadline: Option<Instant>,
    ) -> Result<Option<Received>, KafkaError> {
        self.next_unless(deadline, |it| it.has_reached(ends)).await
    }
}
