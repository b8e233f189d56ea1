//! The offsets of the groups that this broker coordinates.
//!
//! A share group commits nothing. Its offset here is its start offset plus the records above that which are done.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_coordinator::share::{Persister, SharePartitionKey, StateSummary};
use highwater_groups::state::{CommittedOffset, TopicOffsets};
use highwater_groups::{GroupId, Partitions, by_topic};
use highwater_peer::share::LatestOffsets;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use tokio::time::timeout;

use super::SCRAPE_TIMEOUT;
use crate::node::Broker;

/// The longest id of a group that is shown. An id may have 32 KiB, and each of the group's series repeats it.
const MAX_ID_BYTES: usize = 255;

/// The offset of a share group in a partition that it has not begun to read.
const NOT_BEGUN: Option<i64> = Some(-1);

/// A topic, and its partitions with their offsets. That of a share group is `None` until its share coordinator has told it.
pub(super) type Commits = (Arc<str>, Vec<(i32, Option<i64>)>);

pub(super) struct Group {
    pub(super) id: GroupId,
    pub(super) members: usize,
    pub(super) topics: Vec<Commits>,
    /// Those of `topics` to which none of its members subscribes any more.
    left: BTreeSet<Arc<str>>,
}

impl Group {
    pub(super) fn reads(&self, topic: &str) -> bool {
        !self.left.contains(topic)
    }

    pub(super) fn read_topics(&self) -> impl Iterator<Item = &Commits> {
        self.topics.iter().filter(|(topic, _)| self.reads(topic))
    }
}

pub(super) struct GroupOffsets {
    pub(super) groups: Vec<Group>,
    /// How many groups are beyond the limit, or have an id that is too long.
    pub(super) left_out: usize,
}

impl GroupOffsets {
    /// Reads the groups, up to `metrics.max.group.offsets` offsets. It takes the coordinator's locks.
    pub(super) fn read(broker: &Broker, image: &ClusterImage) -> Self {
        let (mut groups, mut left_out) = (Vec::new(), 0);
        let mut all = broker.groups.member_counts();
        // Groups with members first, so that abandoned groups do not use up the limit.
        all.sort_by(|(a, in_a), (b, in_b)| (*in_a == 0, a).cmp(&(*in_b == 0, b)));
        let mut room = broker.metrics_config.max_group_offsets;
        for (id, members) in all {
            // A group without offsets still has a series.
            let mut fits = |count: usize| room.checked_sub(count.max(1)).map(|left| room = left);
            let read = (id.len() <= MAX_ID_BYTES).then(|| {
                let shared = broker.groups.initialized_share_partitions(&id);
                if let Some(shared) = shared.ok().filter(|shared| !shared.is_empty()) {
                    return Ok(fits(shared.len()).map(|()| without_offsets(image, &shared)));
                }
                broker.groups.with_offsets(&id, |offsets| {
                    let topics = offsets.iter().flat_map(|it| it.values());
                    fits(topics.map(BTreeMap::len).sum())?;
                    Some(offsets.map_or_else(Vec::new, |offsets| current(image, offsets)))
                })
            });
            match read {
                Some(Ok(Some(topics))) => groups.push(Group {
                    left: (broker.groups).left_topics(&id, topics.iter().map(|(name, _)| name)),
                    id,
                    members,
                    topics,
                }),
                // It has moved to another coordinator, which shows it.
                Some(Err(_)) => {}
                Some(Ok(None)) | None => left_out += 1,
            }
        }
        GroupOffsets { groups, left_out }
    }

    /// Asks for the offsets of share groups, and leaves out the partitions that a group has not begun to read.
    pub(super) async fn ask_share_offsets(
        &mut self,
        image: &ClusterImage,
        persister: &dyn Persister,
        latest: &LatestOffsets,
    ) {
        let calls = FuturesUnordered::new();
        for Group { id, topics, .. } in &mut self.groups {
            for (name, offsets) in topics {
                for (index, offset) in offsets.iter_mut().filter(|(_, it)| it.is_none()) {
                    let Some(topic) = image.topic(name) else {
                        continue;
                    };
                    let key = SharePartitionKey {
                        group_id: Arc::clone(id),
                        topic_id: topic.id.0,
                        partition: *index,
                    };
                    calls.push(async move {
                        let Ok(stored) = persister.summary(&key, None).await else {
                            return;
                        };
                        // This stays if the partition's leader does not answer.
                        *offset = share_offset(&stored);
                        let current = Box::pin(latest.current_summary(persister, &key, stored));
                        if let Ok(current) = current.await {
                            *offset = share_offset(&current);
                        }
                    });
                }
            }
        }
        if timeout(SCRAPE_TIMEOUT, calls.count()).await.is_err() {
            tracing::debug!(
                "some share coordinators did not respond to the query for the consumer lag metrics"
            );
        }
        for group in &mut self.groups {
            group.topics.retain_mut(|(_, offsets)| {
                offsets.retain(|(_, offset)| *offset != NOT_BEGUN);
                !offsets.is_empty()
            });
        }
    }
}

fn share_offset(state: &StateSummary) -> Option<i64> {
    match state.start_offset {
        ..0 => NOT_BEGUN,
        start => Some(start.saturating_add(state.delivery_complete_count.max(0).into())),
    }
}

/// The offsets that were committed for topics which exist. Those of a deleted topic stay for a moment.
fn current(image: &ClusterImage, offsets: &TopicOffsets) -> Vec<Commits> {
    let of_topic = |(name, partitions): (&Arc<str>, &BTreeMap<_, CommittedOffset>)| {
        let id = image.topic(name)?.id.0;
        let current = partitions
            .iter()
            .filter(|(_, it)| it.offset >= 0 && (it.topic_id.is_nil() || it.topic_id == id));
        let current = Vec::from_iter(current.map(|(index, it)| (*index, Some(it.offset))));
        (!current.is_empty()).then(|| (Arc::clone(name), current))
    };
    offsets.iter().filter_map(of_topic).collect()
}

/// The partitions of a share group, whose offsets are not known yet.
fn without_offsets(image: &ClusterImage, partitions: &Partitions) -> Vec<Commits> {
    let of_topic = |(id, indexes): (_, Vec<i32>)| {
        let name = Arc::clone(&image.topic_by_id(TopicId(id))?.name);
        Some((
            name,
            indexes.into_iter().map(|index| (index, None)).collect(),
        ))
    };
    by_topic(partitions)
        .into_iter()
        .filter_map(of_topic)
        .collect()
}
