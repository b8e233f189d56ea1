//! Share groups (KIP-932): who is a member, and which partitions have state at the share coordinator.
//!
//! A share group is stored, changed and timed as a [consumer group](super::consumer) is. It differs in two ways. A
//! partition may have several members, so a member takes its target in one step. And a partition is assigned only once
//! it has state, which [`rounds`] initializes.

mod assignor;
mod heartbeat;
mod partitions;
mod rounds;

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::{ArcSwap, Guard};
use highwater_config::share::ShareGroupConfig;

pub(super) use self::rounds::Rounds;
pub(crate) use self::rounds::{Call, Intent, Outcome, Round};
use super::change::Change;
use super::consumer::{ConsumerGroup, ConsumerGroupState, Refusal, StoredGroup};
use super::replay::apply_part;
use super::{Effects, GroupShard, Now};
use crate::ids::{GroupId, GroupType};
use crate::records::ConsumerRecord;

/// The name of the only assignor.
pub(super) const ASSIGNOR: &str = "simple";

/// How many deleted groups a shard remembers.
const REMEMBERED_GROUPS: usize = 256;

/// What the share groups of all shards have in common.
#[derive(Debug, Default)]
pub(crate) struct ShareCommon {
    pub(crate) config: ArcSwap<ShareGroupConfig>,
    /// The number of new group epochs that were committed, for the metrics.
    pub(crate) rebalances: AtomicU64,
}

#[derive(Debug, Default)]
pub(super) struct ShareGroups {
    /// The groups after all appended records, committed or not.
    pub(super) appended: HashMap<GroupId, Box<ConsumerGroup>>,
    /// The groups after the committed records only.
    pub(super) committed: HashMap<GroupId, StoredGroup>,
    /// The last state epochs of deleted groups, oldest first. A new group of the same id continues with higher epochs,
    /// and so fences the calls and the partition leaders of the old one. An id may have 32 KB, so only its hash is kept.
    deleted: VecDeque<(u64, i32)>,
    common: Arc<ShareCommon>,
}

impl ShareGroups {
    pub(super) fn config(&self) -> Guard<Arc<ShareGroupConfig>> {
        self.common.config.load()
    }

    pub(super) fn on_committed(&mut self, group_id: &GroupId, record: ConsumerRecord) {
        if matches!(record, ConsumerRecord::Group(Some(_))) {
            self.common.rebalances.fetch_add(1, Ordering::Relaxed);
        }
        apply_part(&mut self.committed, group_id, record.into());
    }

    fn remember_deleted(&mut self, group_id: &GroupId, state_epoch: i32) {
        if self.deleted.len() == REMEMBERED_GROUPS {
            self.deleted.pop_front();
        }
        self.deleted.push_back((hash_of(group_id), state_epoch));
    }

    fn last_epoch_of_deleted(&self, group_id: &GroupId) -> i32 {
        let hash = hash_of(group_id);
        let deleted = self.deleted.iter().rfind(|(of, _)| *of == hash);
        deleted.map_or(0, |(_, state_epoch)| *state_epoch)
    }
}

fn hash_of(group_id: &GroupId) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(group_id)
}

/// Returns a share group's state. Members never wait for each other, so a group with members is always Stable.
pub(super) fn state(group: &StoredGroup) -> ConsumerGroupState {
    if group.members.is_empty() {
        ConsumerGroupState::Empty
    } else {
        ConsumerGroupState::Stable
    }
}

impl GroupShard {
    pub(crate) fn with_share_common(mut self, common: Arc<ShareCommon>) -> Self {
        self.shares.common = common;
        self
    }

    /// Whether the id belongs to a share group, including uncommitted changes.
    pub(crate) fn is_share_group(&self, group_id: &str) -> bool {
        self.shares.appended.contains_key(group_id)
    }

    /// Makes the share groups that were loaded ready for requests, and starts the sessions of their members.
    pub(super) fn resume_share_groups(&mut self, now: Now, effects: &mut Effects) {
        for (group_id, stored) in &mut self.shares.committed {
            stored.adopt_orphans();
            let mut group = Box::new(ConsumerGroup::new(stored.clone()));
            group.rounds = Rounds::after_load(stored.epoch(), now);
            self.shares.appended.insert(group_id.clone(), group);
        }
        for group_id in Vec::from_iter(self.shares.appended.keys().cloned()) {
            let mut change = self.change_of(GroupType::Share, &group_id, now, effects);
            change.start_sessions();
            if !change.partition_states().initializing.is_empty() {
                change.group.changed_at_ms = Some(now.monotonic_ms);
            }
            change.append(None);
        }
    }
}

impl Change<'_> {
    /// Checks that the share group exists or may be created. A group of another type is never converted, even if it is
    /// empty.
    fn require_share_group(&mut self, may_create: bool) -> Result<(), Refusal> {
        if self.group.stored.exists() {
            return Ok(());
        }
        let (id, shard) = (&self.id, &self.shard);
        let is_taken = shard.consumers.contains_key(id)
            || shard.groups.contains_key(id)
            || shard.pending.all(id).next().is_some();
        if is_taken {
            Err(Refusal::no_group(format!(
                "Group {id} is not a share group."
            )))
        } else if may_create {
            self.group.rounds = Rounds::after(shard.shares.last_epoch_of_deleted(id));
            Ok(())
        } else {
            Err(Refusal::no_group(format!("Group {id} not found.")))
        }
    }
}
