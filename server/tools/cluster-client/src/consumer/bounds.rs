//! Reading between offsets that the caller has chosen.

use std::collections::{BTreeMap, BTreeSet};

use highwater_contents::fetched::replay::READ_COMMITTED;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use tokio::time::{Instant, sleep};

use super::client::Consumer;
use super::fetch::{TopicIds, Wanted};
use super::protocol::Protocol;
use super::subscription::Subscription;
use crate::admin::{
    Cluster, EARLIEST, KafkaError, LATEST, TopicPartition, UNKNOWN_TOPIC_TIMEOUT, by_topic,
    offsets_of, partitions_of,
};
use crate::warnings::warn;

const READ_UNCOMMITTED: i8 = 0;

/// One offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, i64>;

/// The range of offsets to read in each partition. The end offsets are exclusive.
#[derive(Debug, Default)]
pub struct Bounds {
    pub starts: Offsets,
    pub ends: Offsets,
    /// The ends that a `read_uncommitted` consumer would have.
    pub high_watermarks: Offsets,
}

impl Bounds {
    /// Ends each partition at its offset in `limits`, unless it ends earlier.
    pub fn limit(&mut self, limits: &Offsets) {
        for (partition, end) in self.ends.iter_mut().chain(&mut self.high_watermarks) {
            *end = *limits.get(partition).unwrap_or(end).min(end);
        }
    }

    /// The ends at which an open transaction begins, and so hides the later records.
    pub fn open_transactions(&self) -> impl Iterator<Item = (&TopicPartition, &i64)> {
        let ends = self.ends.iter().zip(self.high_watermarks.values());
        ends.filter_map(|(end, high_watermark)| (end.1 < high_watermark).then_some(end))
    }
}

/// What a consumer tracks in order to decide whether it can still reach its end offsets.
#[derive(Default)]
pub(super) struct BoundedRead {
    /// The first id that the brokers reported for each topic.
    topic_ids: TopicIds,
    /// The error for an unknown topic or partition, while the Metadata request is being retried.
    unknown: Option<KafkaError>,
    /// The partitions whose start offset equals their end offset.
    empty: BTreeSet<TopicPartition>,
    has_announced_wait: bool,
    /// Whether the group's committed offsets reached the end offsets while this member had no partition.
    is_read_by_group: bool,
}

impl BoundedRead {
    /// Fails if a topic has a new id, or an error other than being unknown. Old brokers report only nil ids.
    fn check_topics(&mut self, metadata: &MetadataResponse) -> Result<(), KafkaError> {
        for topic in &metadata.topics {
            if topic.error_code == ResponseError::UnknownTopicOrPartition.code() {
                continue;
            }
            let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
            KafkaError::check(topic.error_code, None).map_err(|error| error.about_topic(name))?;
            let id = topic.topic_id;
            if !id.is_nil() && *self.topic_ids.entry(name.to_owned()).or_insert(id) != id {
                let message =
                    format!("The topic {name} was deleted and recreated while it was being read.");
                return Err(KafkaError::of_client("UnknownTopicIdException", message));
            }
        }
        Ok(())
    }
}

impl Consumer {
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Looks up the end offset of each subscribed partition, at this consumer's isolation level, and its offset at the
    /// timestamp `since`. Without `since`, or if all records are older, the start is the high watermark, which may
    /// lie beyond the end. For a group member, `since` defaults to the start of the log. No topic is created.
    ///
    /// # Errors
    /// When a topic or partition does not exist, or a leader does not answer.
    pub async fn bounds(&mut self, since: Option<i64>) -> Result<Bounds, KafkaError> {
        let since = since.or(self.membership.is_some().then_some(EARLIEST));
        let partitions = Box::pin(self.subscribed_partitions()).await?;
        for partition in self.cluster.without_leader(&partitions).await? {
            warn(&format!(
                "The partition {partition} has no leader; waiting for one."
            ));
        }
        let (cluster, is_read_committed) = (&self.cluster, self.config.is_read_committed);
        let listed =
            cluster.ask_leaders::<[i64; 3]>("listOffsets", partitions, async |leader, led| {
                let client = cluster.client(leader).await?;
                // Asked first, so that only an open transaction, and no new record, puts it beyond the end.
                let high_watermarks = offsets_of(&client, led, LATEST, READ_UNCOMMITTED).await?;
                let mut ends = if is_read_committed {
                    offsets_of(&client, led, LATEST, READ_COMMITTED).await?
                } else {
                    BTreeMap::new()
                };
                let mut starts = match since {
                    Some(timestamp) => {
                        offsets_of(&client, led, timestamp, READ_UNCOMMITTED).await?
                    }
                    None => BTreeMap::new(),
                };
                let mut ranges = BTreeMap::new();
                for (partition, high_watermark) in high_watermarks {
                    let range = high_watermark.and_then(|high_watermark| {
                        let end = ends.remove(&partition).unwrap_or(Ok(high_watermark))?;
                        let start = starts.remove(&partition).transpose()?.filter(|it| *it >= 0);
                        Ok([
                            start.unwrap_or(high_watermark.max(end)),
                            end,
                            high_watermark,
                        ])
                    });
                    ranges.insert(partition, range);
                }
                Ok(ranges)
            });
        let ranges = listed.await?;
        let mut bounds = Bounds::default();
        for (partition, range) in ranges {
            let [start, end, high_watermark] = range?;
            if start >= end {
                self.bounded.empty.insert(partition.clone());
            }
            bounds.starts.insert(partition.clone(), start);
            bounds.ends.insert(partition.clone(), end);
            bounds.high_watermarks.insert(partition, high_watermark);
        }
        Ok(bounds)
    }

    /// The partitions of the subscription. Fails if a topic or partition that the subscription names does not exist.
    async fn subscribed_partitions(&mut self) -> Result<BTreeSet<TopicPartition>, KafkaError> {
        let partitions = match &self.subscription {
            Subscription::Topics(topics) => {
                let topics = BTreeSet::from_iter(topics.iter().cloned());
                let topics = Vec::from_iter(topics.iter().map(String::as_str));
                return self.existing_partitions(&topics, &[]).await;
            }
            Subscription::Partition(only, _) => vec![only.clone()],
            Subscription::Pattern(_) => self.partitions().await?,
        };
        self.require(&partitions).await?;
        Ok(BTreeSet::from_iter(partitions))
    }

    /// Lists the partitions of `topics` with one Metadata request, which is repeated only while a topic or a `required`
    /// partition is unknown. Fails if that lasts for `UNKNOWN_TOPIC_TIMEOUT`, or if a topic was recreated.
    async fn existing_partitions(
        &mut self,
        topics: &[&str],
        required: &[TopicPartition],
    ) -> Result<BTreeSet<TopicPartition>, KafkaError> {
        let deadline = Instant::now() + UNKNOWN_TOPIC_TIMEOUT;
        loop {
            let metadata = self.cluster.metadata(Some(topics)).await?;
            self.bounded.unknown = None;
            self.bounded.check_topics(&metadata)?;
            let missing = match partitions_of(topics, &metadata) {
                Ok(found) => match required.iter().find(|it| !found.contains(*it)) {
                    Some(partition) => format!("partition {partition}"),
                    None => return Ok(found),
                },
                Err(error) => {
                    let unknown = metadata.topics.iter().find(|it| it.error_code != 0);
                    let name = unknown.and_then(|it| it.name.as_ref()).ok_or(error)?;
                    format!("topic {}", name.0)
                }
            };
            let message = format!("The {missing} does not exist.");
            let error = KafkaError::of_client("UnknownTopicOrPartitionException", message);
            if Instant::now() >= deadline {
                return Err(error);
            }
            self.bounded.unknown = Some(error);
            sleep(self.config.retry_backoff).await;
        }
    }

    /// Fails if one of `partitions` does not exist, or its topic was recreated.
    async fn require(&mut self, partitions: &[TopicPartition]) -> Result<(), KafkaError> {
        if !partitions.is_empty() {
            let topics = Vec::from_iter(by_topic(partitions).into_keys());
            Box::pin(self.existing_partitions(&topics, partitions)).await?;
        }
        Ok(())
    }

    /// Fails if one of `partitions` has been deleted, because its [end offset](Self::stop_at) can never be reached.
    /// Without end offsets this does nothing, and the consumer waits for the topic to be created again.
    pub(super) async fn check_not_deleted(
        &mut self,
        partitions: impl IntoIterator<Item = &TopicPartition>,
    ) -> Result<(), KafkaError> {
        if self.ends.is_none() {
            return Ok(());
        }
        self.require(&Vec::from_iter(partitions.into_iter().cloned()))
            .await
    }

    /// For a member with end offsets but no partition, checks whether the group has committed those offsets. An empty
    /// assignment alone proves nothing, because the partitions may still belong to a member that has crashed.
    pub(super) async fn watch_group_if_unassigned(&mut self) -> Result<(), KafkaError> {
        let (Some(ends), Some(membership), true) =
            (&self.ends, &self.membership, self.positions.is_empty())
        else {
            return Ok(());
        };
        let member = membership.committer();
        // The coordinator has not accepted this member yet.
        if member.generation <= 0 {
            return Ok(());
        }
        let committed = Box::pin(self.cluster.committed(&member.group)).await?;
        let mut unread = ends.clone();
        unread.retain(|partition, end| {
            !self.bounded.empty.contains(partition)
                && committed.get(partition).is_none_or(|it| it.offset < *end)
        });
        self.check_not_deleted(unread.keys()).await?;
        self.bounded.is_read_by_group = unread.is_empty();
        if !unread.is_empty() && !self.bounded.has_announced_wait {
            self.bounded.has_announced_wait = true;
            warn(
                "The group has assigned no partition to this consumer; waiting for an assignment.",
            );
        }
        Ok(())
    }

    /// The error to report when the caller's timeout expires, if the consumer was waiting for something other than a
    /// broker's response.
    pub fn timeout_cause(&self) -> Option<KafkaError> {
        let is_joining = matches!(&self.membership, Some(Protocol::Classic(it)) if it.is_joining());
        let is_waiting =
            is_joining || (self.bounded.has_announced_wait && self.positions.is_empty());
        let message = "Timed out before the group assigned a partition to this consumer.";
        let unassigned = is_waiting.then(|| KafkaError::of_client("TimeoutException", message));
        self.bounded.unknown.clone().or(unassigned)
    }

    /// The partitions that have an [end offset](Self::stop_at).
    pub(super) fn bounded_partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.ends.iter().flat_map(BTreeMap::keys)
    }

    /// Sets the fetch positions to `offsets`. Other partitions keep their buffered records, which a commit must not pass.
    pub fn seek(&mut self, offsets: &Offsets) {
        self.received
            .retain(|it| !offsets.contains_key(&*it.partition));
        for (partition, offset) in offsets {
            let position = self.positions.entry(partition.clone()).or_default();
            position.begin_at(*offset);
        }
    }

    /// Reads each partition only up to its offset in `ends`. [`next`](Self::next) then returns `None` at the end, and
    /// fails if a topic is deleted.
    pub fn stop_at(&mut self, ends: Offsets) {
        for buffered in &mut self.received {
            buffered.end = ends.get(&*buffered.partition).copied().unwrap_or(i64::MIN);
        }
        self.ends = Some(ends);
    }

    /// Whether end offsets were set with [`stop_at`](Self::stop_at).
    pub fn has_ends(&self) -> bool {
        self.ends.is_some()
    }

    /// Whether all records before the end offsets of the assigned partitions have been returned.
    pub fn is_at_end(&self) -> bool {
        self.received.iter().all(|it| it.first_unread().is_none()) && self.has_fetched_all()
    }

    /// The ids of the `wanted` topics, if all are known. A consumer without end offsets gets `None`, because it follows
    /// a topic that is recreated.
    pub(super) fn topic_ids(&self, wanted: &Wanted) -> Option<TopicIds> {
        self.ends.as_ref()?;
        let ids = &self.bounded.topic_ids;
        let topics = wanted.iter().map(|(partition, _)| &partition.topic);
        topics
            .map(|topic| Some((topic.clone(), *ids.get(topic)?)))
            .collect()
    }

    /// After the last fetch, warns if the group has assigned only some of the partitions to this member.
    pub(super) fn warn_of_partial_read(&self) {
        let (read, all) = (self.positions.len(), self.bounded_partitions().count());
        if self.membership.is_some() && (1..all).contains(&read) && self.has_fetched_all() {
            warn(&format!(
                "The group has assigned {read} of {all} partitions to this consumer; it does not read the others."
            ));
        }
    }

    /// Compares fetch positions with the end offsets, because the last offsets may be transaction markers, which are
    /// never returned.
    fn has_fetched_all(&self) -> bool {
        let Some(ends) = &self.ends else {
            return false;
        };
        let mut positions = self.positions.iter();
        let is_read = positions.all(|(it, position)| {
            position
                .fetch
                .is_some_and(|offset| self.is_beyond_end(it, offset))
        });
        is_read && (ends.is_empty() || self.bounded.is_read_by_group || !self.positions.is_empty())
    }

    pub(super) fn is_beyond_end(&self, partition: &TopicPartition, offset: i64) -> bool {
        offset >= self.end_of(partition)
    }

    /// The offset at which reading stops. With end offsets, nothing is read of a partition that has none.
    pub(super) fn end_of(&self, partition: &TopicPartition) -> i64 {
        let end = |ends: &Offsets| ends.get(partition).copied().unwrap_or(i64::MIN);
        self.ends.as_ref().map_or(i64::MAX, end)
    }
}
