//! The partitions of a fetch without a session in which the consumer has all committed records.
//!
//! Such a fetch names all of the consumer's partitions, and its response reports on each, although most have nothing
//! new. Every pass checks their leader, epochs and offsets, but does not read them, and keeps only the offsets.

use std::ops::Range;
use std::sync::Arc;

use highwater_replication::runtime::partition::{Partition, ReportedOffsets};
use highwater_replication::runtime::replica_manager::{HostedReplicas, TopicReplicas};
use highwater_replication::state::replica_selector::ReplicaSelector;
use highwater_storage::TopicId;

use super::Fetch;
use crate::api::partitions::leader_epoch;
use crate::fetch_session::{FetchContext, FetchTarget, TopicRef};

/// Reading so few partitions costs less than keeping those at their ends apart.
const MAX_ALWAYS_READ: usize = 8;

#[derive(Debug, Clone, Copy)]
pub(super) struct PartitionAtEnd {
    pub index: i32,
    /// The high watermark among them is also the consumer's fetch offset.
    pub offsets: ReportedOffsets,
}

/// Partitions of one topic that are at their ends, and follow each other in the request.
pub(super) struct Stretch<'a> {
    pub topic: &'a TopicRef,
    /// How many of the partitions that were read come before them.
    pub entries_before: usize,
    pub partitions: &'a [PartitionAtEnd],
}

/// The partitions that one pass has found at their ends, in the order of the request.
#[derive(Debug, Default)]
pub(super) struct AtEnd {
    partitions: Vec<PartitionAtEnd>,
    /// The fields of each [`Stretch`], with a range of `partitions`.
    stretches: Vec<(TopicRef, usize, Range<usize>)>,
}

impl AtEnd {
    /// Adds `target` if it is at the end of `partition`, and returns whether it is. The pass has read `entries_before`
    /// partitions so far, and has `targets_left` to go.
    #[inline]
    pub(super) fn try_add(
        &mut self,
        target: &FetchTarget,
        partition: &Partition,
        entries_before: usize,
        targets_left: usize,
    ) -> bool {
        let Some(offsets) = partition.offsets_if_at_end(
            target.fetch_offset,
            leader_epoch(target.current_leader_epoch),
            leader_epoch(target.last_fetched_epoch),
        ) else {
            return false;
        };
        let (at, index) = (self.partitions.len(), target.key.partition);
        self.partitions.reserve_exact(targets_left);
        self.partitions.push(PartitionAtEnd { index, offsets });
        match self.stretches.last_mut() {
            Some((topic, before, range))
                if *before == entries_before && *topic == target.key.topic =>
            {
                range.end += 1;
            }
            _ => (self.stretches).push((target.key.topic.clone(), entries_before, at..at + 1)),
        }
        true
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    pub(super) fn stretches(&self) -> impl Iterator<Item = Stretch<'_>> {
        (self.stretches.iter()).map(|(topic, entries_before, range)| Stretch {
            topic,
            entries_before: *entries_before,
            partitions: &self.partitions[range.clone()],
        })
    }
}

impl Fetch {
    /// Whether a partition's offsets are all that this fetch needs of it at its end. They are not for a session, which
    /// has [its own way](super::idle) to skip partitions, for a follower, whose fetch is an acknowledgement, or for a
    /// consumer that may be sent to another broker.
    pub(super) fn may_skip_at_end(&self, context: &FetchContext) -> bool {
        let replicas = self.part.replicas.context();
        matches!(context, FetchContext::Sessionless(targets) if targets.len() > MAX_ALWAYS_READ)
            && self.reader.follower.is_none()
            && (self.reader.rack.is_empty()
                || replicas.settings().replica_selector == ReplicaSelector::Leader)
            && !replicas.is_session_expired()
    }
}

pub(super) fn replicas_of<'a>(hosted: &'a HostedReplicas, topic: &TopicRef) -> TopicReplicas<'a> {
    match topic {
        TopicRef::Name(name) => hosted.of_topic(name),
        TopicRef::Id(id) => hosted.of_topic_id(TopicId(*id)),
    }
}

/// The usable replica for each of `targets`.
///
/// An idle partition is seldom in the processor's caches. In a loop as short as this one, the processor loads many of
/// them at once, which it would not if each were also examined before the next is looked up.
pub(super) fn partitions_of<'a>(
    hosted: &'a HostedReplicas,
    targets: &[FetchTarget],
) -> Vec<Option<&'a Arc<Partition>>> {
    let mut partitions = Vec::with_capacity(targets.len());
    for of_topic in targets.chunk_by(|one, next| one.key.topic == next.key.topic) {
        let replicas = replicas_of(hosted, &of_topic[0].key.topic);
        partitions.extend(
            of_topic
                .iter()
                .map(|target| replicas.usable(target.key.partition)),
        );
    }
    partitions
}
