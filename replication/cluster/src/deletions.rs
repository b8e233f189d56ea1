//! The DeleteRecords that a replica has missed. The metadata keeps them, so that the replica deletes the records before
//! it serves anything, even if it never meets the other replicas again.
//!
//! Kafka has no request or record for this. A leader sends them in a tagged field of AlterPartition, and they are stored
//! as settings of broker -2, which cannot exist. Earlier releases and Apache Kafka keep such settings and ignore them.
//! A partition has at most one setting, which goes with its topic.
//!
//! # Example
//!
//! The value `5:100` deletes the records below offset 100 that have a leader epoch up to 5. An unclean election then
//! makes a log that ends at 40 the leader's. Its new records from 40 on have epoch 6, and stay. A deletion up to 60 gives
//! `5:100,6:60`, and one up to 120 gives `6:120`.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_types::primitives::{ReadError, Reader};
use highwater_types::{BrokerId, LeaderEpoch, TopicId};
use uuid::Uuid;

use super::configs::config_record;
use super::delta::ClusterDelta;
use super::image::{ClusterImage, ConfigResource};
use super::records::MetadataRecord;

/// The most deletions that one request carries.
pub const MAX_DELETIONS: usize = 2000;

const KEY_PREFIX: &str = "deleted.records.";

/// A topic id and a partition's index.
pub type PartitionKey = (TopicId, i32);

/// The records below `offset` are deleted, unless they were written after `leader_epoch`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deletion {
    pub leader_epoch: LeaderEpoch,
    pub offset: i64,
}

impl Deletion {
    /// Whether this deletes all that `other` does.
    pub fn covers(self, other: Self) -> bool {
        self.leader_epoch >= other.leader_epoch && self.offset >= other.offset
    }

    fn parse(text: &str) -> Option<Self> {
        let (epoch, offset) = text.split_once(':')?;
        Some(Self {
            leader_epoch: LeaderEpoch(epoch.parse().ok()?),
            offset: offset.parse().ok()?,
        })
    }
}

fn resource() -> ConfigResource {
    ConfigResource::broker(BrokerId(-2))
}

fn topic_prefix(topic: TopicId) -> String {
    format!("{KEY_PREFIX}{}.", topic.0)
}

fn setting((topic, index): PartitionKey) -> String {
    format!("{}{index}", topic_prefix(topic))
}

fn partition_of(setting: &str) -> Option<PartitionKey> {
    let (topic, index) = setting.strip_prefix(KEY_PREFIX)?.split_once('.')?;
    Some((TopicId(topic.parse().ok()?), index.parse().ok()?))
}

/// The deletions that `image` has for a partition.
pub fn recorded(image: &ClusterImage, partition: PartitionKey) -> Vec<Deletion> {
    let value = (image.configs(&resource())).and_then(|all| all.get(&setting(partition)));
    let entries = value.into_iter().flat_map(|value| value.split(','));
    entries.filter_map(Deletion::parse).collect()
}

/// The partitions for which `after` has a deletion that `before` lacks.
pub fn newly_recorded(before: &ClusterImage, after: &ClusterImage) -> Vec<PartitionKey> {
    let (old, new) = (before.configs(&resource()), after.configs(&resource()));
    let new = new.filter(|new| old.is_none_or(|old| !Arc::ptr_eq(old, new)));
    (new.into_iter().flat_map(|new| new.iter()))
        .filter(|(key, value)| old.and_then(|old| old.get(*key)) != Some(*value))
        .filter_map(|(key, _)| partition_of(key))
        .collect()
}

/// Decides on the deletions that `sender` wants recorded. Returns the records, and for each deletion whether it is
/// accepted. It is refused if another broker may have led since, which could still serve the records.
pub fn record_deletions(
    image: &ClusterImage,
    sender: BrokerId,
    deletions: &[(PartitionKey, Deletion)],
) -> (Vec<MetadataRecord>, Vec<bool>) {
    let (mut records, mut accepted, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for &(key, deletion) in deletions {
        let partition = image.topic_by_id(key.0).and_then(|it| it.partition(key.1));
        let still_leads = partition.is_some_and(|it| {
            let elections = it.leader_epoch.0.checked_sub(deletion.leader_epoch.0);
            it.leader == Some(sender) && matches!(elections, Some(0 | 1))
        });
        // A second record for the partition would overwrite the first.
        let is_accepted = still_leads && seen.insert(key);
        accepted.push(is_accepted);
        if is_accepted {
            records.extend(deletion_record(image, key, deletion));
        }
    }
    (records, accepted)
}

/// The record that adds `deletion` to those of the partition `key`; `None` if one of them covers it.
pub(super) fn deletion_record(
    image: &ClusterImage,
    key: PartitionKey,
    deletion: Deletion,
) -> Option<MetadataRecord> {
    let mut known = recorded(image, key);
    if known.iter().any(|it| it.covers(deletion)) {
        return None;
    }
    known.retain(|it| !deletion.covers(*it));
    known.push(deletion);
    let text = |it: &Deletion| format!("{}:{}", it.leader_epoch.0, it.offset);
    let value = Vec::from_iter(known.iter().map(text)).join(",");
    Some(config_record(&resource(), &setting(key), Some(value)))
}

impl ClusterImage {
    /// Drops the deletions of a topic that is being removed.
    pub(super) fn forget_deletions(&mut self, topic: TopicId, delta: &mut ClusterDelta) {
        let (resource, prefix) = (resource(), topic_prefix(topic));
        let Some(all) = self.configs.get_mut(&resource) else {
            return;
        };
        let keys = all.range(prefix.clone()..).map(|(key, _)| key);
        for key in Vec::from_iter(keys.take_while(|key| key.starts_with(&prefix)).cloned()) {
            Arc::make_mut(all).remove(&key);
            delta.changed_configs.insert(resource.clone());
        }
        if all.is_empty() {
            self.configs.remove_mut(&resource);
        }
    }
}

/// Encodes the value of `DELETIONS_TAG` in a request.
pub fn encode_deletions(deletions: &[(PartitionKey, Deletion)]) -> Vec<u8> {
    let mut out = Vec::new();
    for ((topic, index), deletion) in deletions {
        out.extend(topic.0.as_bytes());
        out.extend(index.to_be_bytes());
        out.extend(deletion.leader_epoch.0.to_be_bytes());
        out.extend(deletion.offset.to_be_bytes());
    }
    out
}

/// Reads the value of `DELETIONS_TAG` in a request, up to [`MAX_DELETIONS`].
pub fn decode_deletions(bytes: &[u8]) -> Result<Vec<(PartitionKey, Deletion)>, ReadError> {
    let mut reader = Reader::new(bytes);
    let mut deletions = Vec::new();
    while !reader.remaining().is_empty() && deletions.len() < MAX_DELETIONS {
        let partition = (TopicId(Uuid::from_bytes(reader.array()?)), reader.int32()?);
        let deletion = Deletion {
            leader_epoch: LeaderEpoch(reader.int32()?),
            offset: reader.int64()?,
        };
        deletions.push((partition, deletion));
    }
    Ok(deletions)
}
