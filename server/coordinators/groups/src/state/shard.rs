//! [`GroupShard`]: routes timers and results of appends to the groups.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use highwater_config::settings::GroupConfig;
use highwater_coordinator::Charge;
use highwater_diagnosis::groups::History;
use kafka_protocol::ResponseError;

use super::cluster::SharedCluster;
use super::commit_samples::CommitSamples;
use super::consumer::{ConsumerGroup, Sessions, StoredGroup, TopicHashes};
use super::effects::{AfterAppend, Append, Effects, Step};
use super::group::Group;
use super::memory::Refused;
use super::pending::PendingOffsets;
use super::replies::{GroupReply, ReplyToken};
use super::share::ShareGroups;
use super::streams::StreamsCommon;
use super::timers::{Now, TimerKey, TimerQueue};
use crate::ids::GroupId;
use crate::records::GroupRecord;

/// All groups of one `__consumer_offsets` partition. See [`state`](super).
#[derive(Debug)]
pub(crate) struct GroupShard {
    pub(super) config: Arc<GroupConfig>,
    pub(super) cluster: SharedCluster,
    /// The classic groups. The offsets of all other groups are stored here too, as simple groups.
    pub(super) groups: HashMap<GroupId, Group>,
    /// Classic groups whose tombstone is not committed yet, oldest first: readers still see them.
    pub(super) outgoing: HashMap<GroupId, VecDeque<Group>>,
    /// Consumer and Streams groups, including uncommitted changes.
    pub(super) consumers: HashMap<GroupId, Box<ConsumerGroup>>,
    /// The committed state of consumer and Streams groups.
    pub(super) committed: HashMap<GroupId, StoredGroup>,
    pub(super) shares: ShareGroups,
    pub(super) streams: Arc<StreamsCommon>,
    /// The groups with a record in the log that could not be read. They may be in use, so their offsets do not expire.
    pub(super) in_doubt: HashSet<GroupId>,
    pub(super) sessions: Sessions,
    pub(super) topic_hashes: TopicHashes,
    pub(super) timers: TimerQueue,
    pub(super) pending: PendingOffsets,
    /// The groups that have committed offsets of each topic.
    pub(super) groups_by_topic: HashMap<Arc<str>, BTreeSet<GroupId>>,
    pub(crate) charge: Charge,
    pub(super) refused: Refused,
    pub(crate) history: History,
    pub(super) commit_samples: CommitSamples,
    /// When the history begins, on the monotonic clock.
    pub(super) loaded_at_ms: i64,
}

impl GroupShard {
    /// A shard without groups, to be filled by [`GroupShard::replay`]. `cluster` has the topics and settings that
    /// consumer groups need.
    pub(crate) fn new(config: Arc<GroupConfig>, cluster: SharedCluster) -> Self {
        GroupShard {
            config,
            cluster,
            groups: HashMap::new(),
            outgoing: HashMap::new(),
            consumers: HashMap::new(),
            committed: HashMap::new(),
            shares: ShareGroups::default(),
            streams: Arc::default(),
            in_doubt: HashSet::new(),
            sessions: Sessions::default(),
            topic_hashes: TopicHashes::default(),
            timers: TimerQueue::default(),
            pending: PendingOffsets::default(),
            groups_by_topic: HashMap::new(),
            charge: Charge::default(),
            refused: Refused::new(),
            history: History::default(),
            commit_samples: CommitSamples::default(),
            loaded_at_ms: 0,
        }
    }

    /// The classic groups, in no order. The offsets of a consumer group are a simple group among them.
    #[cfg(test)]
    pub(crate) fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.values()
    }

    /// One of [`groups`](Self::groups).
    pub(crate) fn group(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id)
    }

    /// Whether the id belongs to a consumer group, including uncommitted changes.
    pub(super) fn is_consumer_group(&self, group_id: &str) -> bool {
        let group = self.consumers.get(group_id);
        group.is_some_and(|group| !group.stored.is_streams())
    }

    /// When [`GroupShard::on_time`] is to be called next, on the monotonic clock.
    pub(crate) fn next_deadline_ms(&self) -> Option<i64> {
        self.timers.next_deadline_ms()
    }

    /// Runs a step on one group, if it exists.
    pub(super) fn with_group<R>(
        &mut self,
        group_id: &str,
        now: Now,
        effects: &mut Effects,
        step: impl FnOnce(&mut Group, &mut Step<'_>) -> R,
    ) -> Option<R> {
        let group = self.groups.get_mut(group_id)?;
        let mut context = Step {
            config: &self.config,
            cluster: &self.cluster,
            timers: &mut self.timers,
            history: &mut self.history,
            now,
            effects,
        };
        Some(step(group, &mut context))
    }

    /// Runs every timer that is due. A timer that is set during this call waits for the next call.
    pub(crate) fn on_time(&mut self, now: Now) -> Effects {
        let mut effects = Effects::default();
        let mut members = BTreeMap::<_, Vec<_>>::new();
        self.timers.begin_pass(now.monotonic_ms);
        while let Some(key) = self.timers.pop_due() {
            match key {
                TimerKey::Heartbeat { group, member } => {
                    self.with_group(&group, now, &mut effects, |group, step| {
                        group.on_heartbeat_timer(step, &member);
                    });
                }
                TimerKey::Join { group } => {
                    self.with_group(&group, now, &mut effects, Group::on_join_timer);
                }
                TimerKey::Sync { group } => {
                    self.with_group(&group, now, &mut effects, Group::on_sync_timer);
                }
                TimerKey::ExpireOffsets => self.expire_offsets(now, &mut effects),
                TimerKey::ConsumerMember { group, member } => {
                    members.entry(group).or_default().push(member);
                }
            }
        }
        self.on_member_timers(members, now, &mut effects);
        effects
    }

    /// Handles the result of an append: the base offset of the committed batch, or the error it failed with.
    pub(crate) fn on_appended(
        &mut self,
        Append { records, then }: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        match then {
            AfterAppend::Nothing => {
                if let Err(error) = result {
                    tracing::warn!(%error, "group metadata could not be appended");
                }
            }
            AfterAppend::Assign {
                group,
                generation,
                assignments,
            } => {
                self.with_group(&group, now, &mut effects, |group, step| {
                    group.on_assignment_appended(step, generation, assignments, result);
                });
            }
            AfterAppend::StaticRejoin(rejoin) => {
                let group = rejoin.group.clone();
                self.with_group(&group, now, &mut effects, |group, step| {
                    group.on_static_rejoin_appended(step, &rejoin, result);
                });
            }
            AfterAppend::Changes { changes, reply } => {
                for changed in changes {
                    match result {
                        Ok(_) => self.on_change_committed(changed, now, &mut effects),
                        Err(error) => self.undo(changed, error, now, &mut effects),
                    }
                }
                effects
                    .replies
                    .extend(reply.map(|(token, reply)| match result {
                        Ok(_) => (token, reply),
                        Err(error) => (token, reply.failed(error)),
                    }));
            }
            AfterAppend::Apply { token } => {
                if let Some(token) = token {
                    self.end_commit(&records, token);
                }
                let written =
                    result.map(|base_offset| self.apply_committed(base_offset, records, now));
                if let Some(token) = token {
                    effects.replies.push((token, GroupReply::Written(written)));
                }
            }
            AfterAppend::Transactional { token, batch } => {
                self.end_commit(&records, token);
                let written = result
                    .map(|base_offset| self.apply_transactional(base_offset, batch, records, now));
                effects.replies.push((token, GroupReply::Written(written)));
            }
        }
        self.shrink();
        effects
    }

    fn end_commit(&mut self, records: &[GroupRecord], token: ReplyToken) {
        if let Some(GroupRecord::OffsetCommit { group, .. }) = records.first() {
            self.pending.end_append(group, token);
        }
    }

    /// Answers every parked request with NOT_COORDINATOR: the partition is no longer led here.
    pub(crate) fn unload(mut self) -> Effects {
        let mut effects = Effects::default();
        for group in self.groups.values_mut() {
            group.answer_all(&mut effects, ResponseError::NotCoordinator);
        }
        effects
    }
}
