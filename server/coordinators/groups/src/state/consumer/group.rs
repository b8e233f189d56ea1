//! A consumer group including its uncommitted changes, with indexes so that a heartbeat need not scan all members.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use highwater_config::settings::{ConsumerGroupConfig, ServerAssignor};

use super::search::RegexSearches;
use super::stored::StoredGroup;
use crate::ids::{MemberId, TopicIdPartition};
use crate::records::consumer::{CurrentAssignment, Subscription};
use crate::records::streams::{CurrentTasks, Role, StreamsFields};
use crate::records::{ConsumerRecord, GroupRecord, Part};
use crate::state::share::Rounds;
use crate::state::streams::{Live, TaskId};

/// A count per key. A key is removed when its count reaches zero.
pub(super) type Counts<K> = BTreeMap<K, usize>;

#[derive(Debug, Default)]
pub(in crate::state) struct ConsumerGroup {
    pub(in crate::state) stored: StoredGroup,
    pub(in crate::state) index: Index,
    /// The offset of the metadata that the stored hash was last compared with.
    pub(super) hashed_at: Option<i64>,
    /// When a record was last put, on the monotonic clock.
    pub(in crate::state) changed_at_ms: Option<i64>,
    pub(super) searches: RegexSearches,
    /// The member count at which the downgrade to a classic group last failed to fit into a batch.
    pub(super) too_large_to_downgrade: Option<usize>,
    /// The members whose partitions a test has asked to [recall](crate::state::control) at their next heartbeat.
    pub(in crate::state) recalled: BTreeSet<MemberId>,
    /// Used only by a share group.
    pub(in crate::state) rounds: Rounds,
    /// Used only by a Streams group.
    pub(in crate::state) live: Live,
}

/// Look-up tables that can be rebuilt from the stored group alone.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::state) struct Index {
    /// Member ids by `group.instance.id`.
    pub(super) static_members: HashMap<Arc<str>, MemberId>,
    /// How many members subscribe to each topic by name.
    pub(in crate::state) topics: Counts<Arc<str>>,
    pub(super) regexes: Counts<Arc<str>>,
    pub(in crate::state) assignors: Counts<Arc<str>>,
    pub(super) classic_members: usize,
    /// How many members have each partition assigned or pending revocation. It is one unless the loaded log had more.
    pub(in crate::state) owners: Counts<TopicIdPartition>,
    /// The members of a Streams group that have a task assigned or pending, and in which role.
    pub(in crate::state) holders: Counts<(TaskId, MemberId, Role)>,
}

impl ConsumerGroup {
    pub(in crate::state) fn new(stored: StoredGroup) -> Self {
        let mut index = Index::default();
        for (member_id, member) in &stored.members {
            index.count_member(member_id, member, 1);
        }
        for current in stored.currents.values() {
            index.count_owner(current, 1);
        }
        for (member_id, tasks) in &stored.streams().currents {
            index.count_holder(member_id, tasks, 1);
        }
        ConsumerGroup {
            stored,
            index,
            ..ConsumerGroup::default()
        }
    }

    /// Applies a record, and returns the record that undoes it.
    pub(in crate::state) fn apply(&mut self, part: Part) -> Part {
        if part.streams.is_some() {
            self.live.follow(self.stored.streams(), &part);
        }
        let replaced = self.stored.apply_part(part.clone());
        self.index.count(&replaced, -1);
        self.index.count(&part, 1);
        replaced
    }

    /// Applies the undo records from [`apply`](Self::apply) in reverse order, and invalidates the cached lookups that
    /// depended on the undone records.
    pub(in crate::state) fn take_back(&mut self, undo: Vec<Part>) {
        for part in undo.into_iter().rev() {
            if matches!(part.record, ConsumerRecord::Regex(..)) {
                self.searches.outdate();
            }
            self.apply(part);
            self.hashed_at = None;
            self.rounds.look_again();
        }
    }

    /// Notes that `records` were undone because they were too large for the log, so that the coordinator does not retry
    /// the same downgrade or regular expression result.
    pub(in crate::state) fn on_too_large(&mut self, records: &[GroupRecord]) {
        for record in records {
            match record {
                GroupRecord::GroupMetadata { value: Some(_), .. } => {
                    self.too_large_to_downgrade = Some(self.stored.members.len());
                }
                GroupRecord::Consumer {
                    record: ConsumerRecord::Regex(regex, Some(resolved)),
                    ..
                } => self.searches.give_up(regex, resolved.metadata_offset),
                _ => {}
            }
        }
    }

    pub(in crate::state) fn is_empty(&self) -> bool {
        self.stored.members.is_empty()
    }

    /// The names of all topics that a member subscribes to or the topology needs. Names may repeat.
    pub(in crate::state) fn topics(&self) -> impl Iterator<Item = &Arc<str>> {
        let matched = self.stored.regexes.values();
        let by_name = self.index.topics.keys();
        let topology = self.stored.streams().topology.iter();
        by_name
            .chain(matched.flat_map(|resolved| &resolved.topics))
            .chain(topology.flat_map(|topology| topology.required_topics()))
    }

    pub(in crate::state) fn is_subscribed_to(&self, topic: &str) -> bool {
        let mut matched = self.stored.regexes.values();
        self.index.topics.contains_key(topic)
            || matched.any(|resolved| resolved.topics.contains(topic))
            || (!self.is_empty() && self.stored.streams().reads(topic))
    }

    pub(super) fn has_only_classic_members(&self) -> bool {
        self.index.classic_members == self.stored.members.len()
    }
}

impl Index {
    fn count(&mut self, part: &Part, change: isize) {
        match (&part.record, &part.streams) {
            (ConsumerRecord::Member(id, Some(member)), _) => self.count_member(id, member, change),
            (ConsumerRecord::Current(id, _), Some(StreamsFields::Current(tasks))) => {
                self.count_holder(id, tasks, change)
            }
            (ConsumerRecord::Current(_, Some(current)), _) => self.count_owner(current, change),
            _ => {}
        }
    }

    fn count_member(&mut self, member_id: &MemberId, member: &Subscription, change: isize) {
        if let Some(instance_id) = &member.instance_id {
            if change > 0 {
                self.static_members
                    .insert(instance_id.clone(), member_id.clone());
            } else if self.static_members.get(instance_id) == Some(member_id) {
                self.static_members.remove(instance_id);
            }
        }
        for topic in member.topics.iter() {
            count(&mut self.topics, topic, change);
        }
        if !member.regex.is_empty() {
            count(&mut self.regexes, &member.regex, change);
        }
        if let Some(assignor) = &member.assignor {
            count(&mut self.assignors, assignor, change);
        }
        if member.classic.is_some() {
            self.classic_members = self.classic_members.saturating_add_signed(change);
        }
    }

    fn count_holder(&mut self, member_id: &MemberId, tasks: &CurrentTasks, change: isize) {
        for (task, role) in tasks.held() {
            let holder = (task.clone(), member_id.clone(), role);
            count(&mut self.holders, &holder, change);
        }
    }

    fn count_owner(&mut self, current: &CurrentAssignment, change: isize) {
        let pending = current.pending_revocation.keys();
        for partition in current.assigned.keys().chain(pending) {
            count(&mut self.owners, partition, change);
        }
    }
}

pub(super) fn count<K: Ord + Clone>(counts: &mut Counts<K>, key: &K, change: isize) {
    let mut count = match counts.entry(key.clone()) {
        Entry::Occupied(count) => count,
        Entry::Vacant(count) => count.insert_entry(0),
    };
    *count.get_mut() = count.get().saturating_add_signed(change);
    if *count.get() == 0 {
        count.remove();
    }
}

/// The configured assignor that most members ask for. A tie goes to the one that is configured first.
pub(in crate::state) fn preferred_assignor(
    votes: &Counts<Arc<str>>,
    config: &ConsumerGroupConfig,
) -> ServerAssignor {
    let offered = config.assignors.iter().rev().copied();
    offered
        .max_by_key(|assignor| votes.get(assignor.name()))
        .unwrap_or(ServerAssignor::Uniform)
}
