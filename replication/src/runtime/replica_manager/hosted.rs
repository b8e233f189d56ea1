//! What a broker hosts, by the name and by the id of the topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_storage::TopicId;
use rpds::HashTrieMapSync;

use crate::runtime::error::PartitionError;
use crate::runtime::partition::Partition;

/// All topics of which this broker has heard. A change makes a copy, which shares all other topics, so that a look-up
/// takes no lock.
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

#[derive(Debug, Clone)]
pub(super) enum Replica {
    /// Another broker's, or one whose log waits in the backlog.
    Elsewhere,
    /// Ours, with an open log, which may have failed since.
    Online(Arc<Partition>),
    /// Ours, but its log could not be opened.
    Offline {
        reason: Arc<str>,
        /// Space, descriptors or memory were short, which may pass.
        may_open_later: bool,
    },
}

impl Hosted {
    pub(super) fn with(&self, topic: &Arc<HostedTopic>) -> Self {
        Self {
            by_name: (self.by_name).insert(Arc::clone(&topic.name), Arc::clone(topic)),
            by_id: self.by_id.insert(topic.id, Arc::clone(topic)),
        }
    }

    /// The name of the topic may be another one's by now.
    pub(super) fn without(&self, name: &str, id: TopicId) -> Self {
        let mut rest = self.clone();
        if rest.by_name.get(name).is_some_and(|named| named.id == id) {
            rest.by_name.remove_mut(name);
        }
        rest.by_id.remove_mut(&id);
        rest
    }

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

    /// The replica with an open log, also when the log has failed since.
    pub(super) fn hosted(&self, partition: i32) -> Option<Arc<Partition>> {
        let index = usize::try_from(partition).ok()?;
        match self.replicas.get(index)? {
            Replica::Online(partition) => Some(Arc::clone(partition)),
            Replica::Elsewhere | Replica::Offline { .. } => None,
        }
    }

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

    pub(super) fn online(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.replicas.iter().filter_map(|replica| match replica {
            Replica::Online(partition) => Some(partition),
            Replica::Elsewhere | Replica::Offline { .. } => None,
        })
    }
}
