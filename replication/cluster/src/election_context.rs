//! What the controller knows when it chooses leaders: the metadata, its own settings, and what brokers report in their
//! heartbeats.
//!
//! The metadata alone says who *may* lead. The reports only order those, so they never leave a partition without a
//! leader and never make an election unclean.

use highwater_types::{BrokerId, DiskState, Room};
use uuid::Uuid;

use super::image::{ClusterImage, PartitionImage, TopicImage};
use super::liveness::BrokerLiveness;
use super::records::{MetadataRecord, PartitionChangeRecord};
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// The input of every rule that can change a partition's leader.
#[derive(Debug, Clone, Copy)]
pub struct ElectionContext<'a> {
    pub image: &'a ClusterImage,
    defaults: &'a ReplicationDefaults,
    liveness: Option<&'a BrokerLiveness>,
}

/// How well a replica would serve as the leader. The greater is the better. A broker that has reported nothing counts as
/// fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fitness {
    pub(super) is_heard: bool,
    /// A stalled broker never learns that it leads, which is worse than refusing producers.
    pub(super) applies_metadata: bool,
    pub(super) room: Room,
    /// A slow disk delays producers, which is better than refusing them.
    pub(super) is_fast: bool,
}

impl<'a> ElectionContext<'a> {
    pub fn new(
        image: &'a ClusterImage,
        defaults: &'a ReplicationDefaults,
        liveness: &'a BrokerLiveness,
    ) -> Self {
        Self {
            image,
            defaults,
            liveness: Some(liveness),
        }
    }

    /// A context in which all replicas are equally fit, so that their order decides.
    pub fn without_reports(image: &'a ClusterImage, defaults: &'a ReplicationDefaults) -> Self {
        Self {
            image,
            defaults,
            liveness: None,
        }
    }

    pub(super) fn rules(self, topic: &TopicImage) -> TopicRules {
        TopicRules::of(self.image, topic, self.defaults)
    }

    /// The records that `change` gives for the partitions that `is_affected` selects, by topic name and partition.
    pub(super) fn changes(
        self,
        is_affected: impl Fn(&PartitionImage) -> bool + Copy,
        change: impl Fn(&TopicRules, i32, &PartitionImage) -> Option<PartitionChangeRecord> + Copy,
    ) -> impl Iterator<Item = MetadataRecord> {
        self.image.topics().flat_map(move |topic| {
            // The rules are read lazily, because most topics are not affected.
            let mut rules = None;
            let partitions = (0..).zip(&topic.partitions);
            let affected = partitions.filter(move |(_, partition)| is_affected(partition));
            affected.filter_map(move |(index, partition)| {
                let rules = rules.get_or_insert_with(|| self.rules(topic));
                change(rules, index, partition).map(MetadataRecord::from)
            })
        })
    }

    /// The fitness of a replica in `directory` of broker `id`.
    pub(super) fn fitness(self, id: BrokerId, directory: Uuid) -> Fitness {
        let disk = self.disk(id, directory);
        let known = self.liveness.zip(self.image.broker(id));
        Fitness {
            is_heard: !known.is_some_and(|(liveness, it)| liveness.is_silent(id, it.epoch)),
            applies_metadata: !self.is_stalled(id),
            room: disk.room,
            is_fast: !disk.is_slow(),
        }
    }

    /// The disk of a replica in `directory` of broker `id`, and since when that broker has reported the same room. `None`
    /// before its first heartbeat to this controller, and for a broker of Apache Kafka.
    pub(super) fn reported_disk(self, id: BrokerId, directory: Uuid) -> Option<(DiskState, i64)> {
        let (disks, since_ms) = self.liveness?.disks(id, self.image.broker(id)?.epoch)?;
        Some((disks.of(directory), since_ms))
    }

    /// The same disk, which counts as sound until it is reported.
    pub(super) fn disk(self, id: BrokerId, directory: Uuid) -> DiskState {
        let (disk, _) = self.reported_disk(id, directory).unwrap_or_default();
        disk
    }

    /// Whether broker `id` has sent a heartbeat at `since_ms` or later.
    pub(super) fn is_heard_since(self, id: BrokerId, since_ms: i64) -> bool {
        let known = self.liveness.zip(self.image.broker(id));
        known.and_then(|(liveness, it)| liveness.last_contact_ms(id, it.epoch)) >= Some(since_ms)
    }

    /// The metadata offset that broker `id` has last reported as applied.
    pub(super) fn metadata_offset(self, id: BrokerId) -> Option<i64> {
        let epoch = self.image.broker(id)?.epoch;
        self.liveness?.metadata_offset(id, epoch)
    }

    /// Whether broker `id` is *stalled*: it is unfenced and sends heartbeats but applies no metadata, as when the disk
    /// of its metadata log is full.
    pub(super) fn is_stalled(self, id: BrokerId) -> bool {
        let known = self.liveness.zip(self.image.broker(id));
        known.is_some_and(|(liveness, it)| !it.fenced && liveness.is_stalled(id, it.epoch))
    }

    /// The brokers that have stopped applying the metadata.
    pub fn stalled_brokers(self) -> Vec<BrokerId> {
        let ids = self.image.brokers().values().map(|broker| broker.id);
        ids.filter(|id| self.is_stalled(*id)).collect()
    }
}
