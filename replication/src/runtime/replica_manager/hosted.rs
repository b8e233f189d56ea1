//! The table of this broker's replicas, by topic name and by topic id.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_storage::TopicId;
use rpds::HashTrieMapSync;

use crate::runtime::error::PartitionError;
use crate::runtime::partition::Partition;

/// All topics of which this broker has heard. The table is immutable, so that a look-up takes no
/// lock; a change makes a copy that shares all other topics.
#[derive(Debug, Clone, Default)]
pub(super) struct Hosted {
    pub(super) by_name: HashTrieMapSync<Arc<str>, Arc<HostedTopic>>,
    pub(super) by_id: HashTrieMapSync<TopicId, Arc<HostedTopic>>,
}

/// The replicas of one topic, by partition number.
#[derive(Debug, Clone)]
pub(super) struct HostedTopic {
    pub(super) name: Arc<str>,
    pub(super) id: TopicId,
    pub(super) replicas: Vec<Replica>,
}

/// The replicas of this broker at one moment, for a request that names many. Its look-ups borrow
/// the partitions, and find a topic once for all of them.
#[derive(Debug)]
pub struct HostedReplicas(pub(super) Arc<Hosted>);

impl HostedReplicas {
    pub fn of_topic(&self, name: &str) -> TopicReplicas<'_> {
        TopicReplicas::of(self.0.by_name.get(name))
    }

    pub fn of_topic_id(&self, id: TopicId) -> TopicReplicas<'_> {
        TopicReplicas::of(self.0.by_id.get(&id))
    }
}

/// This broker's replicas of one topic; none if the topic is unknown.
#[derive(Debug, Clone, Copy, Default)]
pub struct TopicReplicas<'a>(&'a [Replica]);

impl<'a> TopicReplicas<'a> {
    fn of(topic: Option<&'a Arc<HostedTopic>>) -> Self {
        Self(topic.map_or(&[], |topic| &topic.replicas))
    }

    /// The replica of `partition`, unless it is elsewhere or offline.
    #[inline]
    pub fn usable(self, partition: i32) -> Option<&'a Arc<Partition>> {
        match self.0.get(usize::try_from(partition).ok()?)? {
            Replica::Online(partition) if partition.log().failure().is_none() => Some(partition),
            _ => None,
        }
    }
}

/// What this broker has of one partition.
#[derive(Debug, Clone)]
pub(super) enum Replica {
    /// The partition has no replica here, or its log waits in the backlog.
    Elsewhere,
    /// A replica with an open log, which may have failed since.
    Online(Arc<Partition>),
    /// A replica whose log could not be opened.
    Offline {
        reason: Arc<str>,
        /// Space, file descriptors or memory were short, so another attempt may succeed.
        may_open_later: bool,
    },
}

impl Hosted {
    /// A copy of the table in which `topic` is added or replaced.
    pub(super) fn with(&self, topic: &Arc<HostedTopic>) -> Self {
        Self {
            by_name: (self.by_name).insert(Arc::clone(&topic.name), Arc::clone(topic)),
            by_id: self.by_id.insert(topic.id, Arc::clone(topic)),
        }
    }

    /// A copy of the table without the topic `id`. The entry for `name` stays if a newer topic has
    /// taken that name.
    pub(super) fn without(&self, name: &str, id: TopicId) -> Self {
        let mut rest = self.clone();
        if rest.by_name.get(name).is_some_and(|named| named.id == id) {
            rest.by_name.remove_mut(name);
        }
        rest.by_id.remove_mut(&id);
        rest
    }

    /// How many replicas have a log that has failed or could not be opened.
    pub(super) fn offline_count(&self) -> usize {
        let replicas = self.by_name.values().flat_map(|topic| &topic.replicas);
        replicas
            .filter(|replica| match replica {
                Replica::Online(partition) => partition.log().failure().is_some(),
                Replica::Offline { .. } => true,
                Replica::Elsewhere => false,
            })
            .count()
    }
}

impl HostedTopic {
    /// The usable replica of `partition`, or the error for a request to it: not hosted, or offline.
    pub(super) fn replica(&self, partition: i32) -> Result<Arc<Partition>, PartitionError> {
        let index = usize::try_from(partition).map_err(|_| PartitionError::NotHosted)?;
        match self.replicas.get(index) {
            Some(Replica::Online(partition)) => match partition.log().failure() {
                None => Ok(Arc::clone(partition)),
                Some(failure) => Err(PartitionError::Offline(failure.to_string())),
            },
            Some(Replica::Offline { reason, .. }) => {
                Err(PartitionError::Offline(reason.to_string()))
            }
            Some(Replica::Elsewhere) | None => Err(PartitionError::NotHosted),
        }
    }

    /// This broker's replica of `partition` if its log was opened, even if the log has failed
    /// since. `None` if the replica is on other brokers or could not be opened.
    pub(super) fn hosted(&self, partition: i32) -> Option<Arc<Partition>> {
        let index = usize::try_from(partition).ok()?;
        match self.replicas.get(index)? {
            Replica::Online(partition) => Some(Arc::clone(partition)),
            Replica::Elsewhere | Replica::Offline { .. } => None,
        }
    }

    /// The indexes of the offline partitions whose logs could not be opened for a reason that may
    /// pass, such as a full disk.
    pub(super) fn waiting_to_open(&self) -> BTreeSet<i32> {
        let waits = |replica: &Replica| {
            matches!(
                replica,
                Replica::Offline {
                    may_open_later: true,
                    ..
                }
            )
        };
        let waiting = (0..)
            .zip(&self.replicas)
            .filter(|(_, replica)| waits(replica));
        waiting.map(|(partition, _)| partition).collect()
    }

    /// The replicas with an open log, including those whose log has failed since.
    pub(super) fn online(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.replicas.iter().filter_map(|replica| match replica {
            Replica::Online(partition) => Some(partition),
            Replica::Elsewhere | Replica::Offline { .. } => None,
        })
    }
}
