//! Reading between offsets that the caller has chosen.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use kafka_protocol::ResponseError;
use tokio::time::{Instant, sleep};

use super::client::Consumer;
use super::subscription::Subscription;
use crate::admin::{KafkaError, LATEST, TopicPartition, by_topic, offsets_of};
use crate::warnings::warn;

/// How long brokers must report a topic as unknown before it counts as missing. A broker's metadata may lag behind.
const UNKNOWN_TOPIC_TIMEOUT: Duration = Duration::from_secs(3);

/// One offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, i64>;

/// The range of offsets to read in each partition. The end offsets are exclusive.
#[derive(Debug, Default)]
pub struct Bounds {
    pub starts: Offsets,
    pub ends: Offsets,
}

#[doc(hidden)]
impl Consumer {
    /// Looks up the end offset of each subscribed partition, at this consumer's isolation level, and its offset at the
    /// timestamp `since`. Without `since`, or if all records are older, the start equals the end. No topic is created.
    ///
    /// # Errors
    /// When a topic or partition does not exist, or a leader does not answer.
    pub async fn bounds(&self, since: Option<i64>) -> Result<Bounds, KafkaError> {
        let partitions = Box::pin(self.subscribed_partitions()).await?;
        for partition in self.cluster.without_leader(&partitions).await? {
            warn(&format!(
                "The partition {partition} has no leader; waiting for one."
            ));
        }
        let level = i8::from(self.config.is_read_committed);
        let cluster = &self.cluster;
        let listed =
            cluster.ask_leaders::<Range<i64>>("listOffsets", partitions, async |leader, led| {
                let client = cluster.client(leader).await?;
                let ends = offsets_of(&client, led, LATEST, level).await?;
                let mut starts = match since {
                    Some(timestamp) => offsets_of(&client, led, timestamp, level).await?,
                    None => BTreeMap::new(),
                };
                let mut ranges = BTreeMap::new();
                for (partition, end) in ends {
                    let range = match (starts.remove(&partition), end) {
                        (_, Err(error)) | (Some(Err(error)), _) => Err(error),
                        (Some(Ok(start @ 0..)), Ok(end)) => Ok(start..end),
                        (_, Ok(end)) => Ok(end..end),
                    };
                    ranges.insert(partition, range);
                }
                Ok(ranges)
            });
        let mut bounds = Bounds::default();
        for (partition, range) in listed.await? {
            let range = range?;
            bounds.starts.insert(partition.clone(), range.start);
            bounds.ends.insert(partition, range.end);
        }
        Ok(bounds)
    }

    /// The partitions of the subscription. Fails if a topic or partition that the subscription names does not exist.
    async fn subscribed_partitions(&self) -> Result<BTreeSet<TopicPartition>, KafkaError> {
        let mut partitions = BTreeSet::new();
        match &self.subscription {
            Subscription::Topics(topics) => {
                for topic in topics {
                    partitions.extend(self.existing_partitions(topic, &[]).await?);
                }
            }
            Subscription::Partition(only, _) => {
                self.existing_partitions(&only.topic, &[only.partition])
                    .await?;
                partitions.insert(only.clone());
            }
            Subscription::Pattern(_) => partitions.extend(self.partitions().await?),
        }
        Ok(partitions)
    }

    /// The partitions of `topic`. Fails if the topic or one of the `required` partitions stays unknown for
    /// [`UNKNOWN_TOPIC_TIMEOUT`].
    async fn existing_partitions(
        &self,
        topic: &str,
        required: &[i32],
    ) -> Result<BTreeSet<TopicPartition>, KafkaError> {
        let deadline = Instant::now() + UNKNOWN_TOPIC_TIMEOUT;
        loop {
            let error = match self.cluster.partitions_of(&[topic]).await {
                Ok(found) => {
                    let mut required = required.iter().map(|it| TopicPartition::new(topic, *it));
                    let Some(missing) = required.find(|it| !found.contains(it)) else {
                        return Ok(found);
                    };
                    let message = format!("The partition {missing} does not exist.");
                    KafkaError::of_client("UnknownTopicOrPartitionException", message)
                }
                Err(error) if error.is(ResponseError::UnknownTopicOrPartition) => error,
                Err(error) => return Err(error.about_topic(topic)),
            };
            if Instant::now() >= deadline {
                return Err(error);
            }
            sleep(self.config.retry_backoff).await;
        }
    }

    /// Fails if a partition with an [end offset](Self::stop_at) has been deleted, because that end can never be reached.
    /// Without end offsets this does nothing, and the consumer waits for the topic to be created again.
    pub(super) async fn check_not_deleted(&self) -> Result<(), KafkaError> {
        for (topic, indexes) in by_topic(self.bounded_partitions()) {
            Box::pin(self.existing_partitions(topic, &indexes)).await?;
        }
        Ok(())
    }

    /// The partitions that have an [end offset](Self::stop_at).
    pub(super) fn bounded_partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.ends.iter().flat_map(BTreeMap::keys)
    }

    /// Sets the fetch positions to `offsets`. Only for a consumer without a group.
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

    /// Whether end offsets were set with [`stop_at`](Self::stop_at).
    pub fn has_ends(&self) -> bool {
        self.ends.is_some()
    }

    /// Whether all records before the end offsets of the assigned partitions have been returned. This compares fetch
    /// positions, because the last offsets may be transaction markers, which are never returned.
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
        is_read && (ends.is_empty() || self.is_unassigned || !self.positions.is_empty())
    }

    pub(super) fn is_beyond_end(&self, partition: &TopicPartition, offset: i64) -> bool {
        (self.ends.as_ref())
            .is_some_and(|ends| ends.get(partition).is_none_or(|end| offset >= *end))
    }
}
