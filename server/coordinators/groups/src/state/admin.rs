//! Listing, describing and deleting groups.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::ResponseError;

use super::consumer::{ConsumerGroupDescription, PROTOCOL_TYPE, Refusal, StoredGroup};
use super::effects::{Changed, Effects};
use super::group::{Group, GroupState};
use super::offsets::tombstone;
use super::pending::partitions_of;
use super::replies::{GroupReply, ReplyToken};
use super::shard::GroupShard;
use super::share;
use super::timers::Now;
use crate::ids::{GroupId, GroupType, MemberId};
use crate::records::GroupRecord;

/// A group as ListGroups shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    pub group_id: GroupId,
    /// The protocol that the group uses.
    pub group_type: GroupType,
    /// The protocol type, empty for a simple group.
    pub protocol_type: Arc<str>,
    /// Kafka's name of the group's state.
    pub state: &'static str,
}

/// A group as DescribeGroups shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    pub state: GroupState,
    /// The protocol type, empty for a simple group.
    pub protocol_type: Arc<str>,
    /// The chosen protocol while the group is stable, else empty.
    pub protocol: Arc<str>,
    /// The members; their metadata only while the group is stable.
    pub members: Vec<MemberDescription>,
}

/// A member as DescribeGroups shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberDescription {
    pub member_id: MemberId,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    /// The client's host as Java prints it.
    pub client_host: Arc<str>,
    /// The member's metadata for the chosen protocol.
    pub metadata: Bytes,
    /// What the leader assigned to the member.
    pub assignment: Bytes,
}

impl Group {
    pub fn describe(&self) -> GroupDescription {
        let is_stable = self.state == GroupState::Stable;
        let protocol = self.protocol_name.clone().filter(|_| is_stable);
        let members = self.members.values().map(|member| MemberDescription {
            member_id: member.id.clone(),
            instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            metadata: member.metadata(protocol.as_deref()),
            assignment: member.assignment.clone(),
        });
        GroupDescription {
            state: self.state,
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            members: members.collect(),
            protocol: protocol.unwrap_or_default(),
        }
    }
}

/// A group as readers see it: without changes that are not committed.
enum Shown<'a> {
    Classic(&'a Group),
    Consumer(&'a StoredGroup),
    Share(&'a StoredGroup),
    Streams(&'a StoredGroup),
}

impl GroupShard {
    fn shown(&self, group_id: &str) -> Option<Shown<'_>> {
        if let Some(group) = self.committed.get(group_id) {
            return Some(match group.group_type() {
                GroupType::Streams => Shown::Streams(group),
                _ => Shown::Consumer(group),
            });
        }
        if let Some(group) = self.shares.committed.get(group_id) {
            return Some(Shown::Share(group));
        }
        let outgoing = self.outgoing.get(group_id).and_then(VecDeque::front);
        outgoing.or(self.groups.get(group_id)).map(Shown::Classic)
    }

    /// The type of a group, if there is one of this id.
    pub(crate) fn group_type(&self, group_id: &str) -> Option<GroupType> {
        Some(match self.shown(group_id)? {
            Shown::Classic(_) => GroupType::Classic,
            Shown::Consumer(_) => GroupType::Consumer,
            Shown::Share(_) => GroupType::Share,
            Shown::Streams(_) => GroupType::Streams,
        })
    }

    /// DescribeGroups; `None` if there is no classic group of this id.
    pub(crate) fn describe(&self, group_id: &str) -> Option<GroupDescription> {
        match self.shown(group_id)? {
            Shown::Classic(group) => Some(group.describe()),
            Shown::Consumer(_) | Shown::Share(_) | Shown::Streams(_) => None,
        }
    }

    pub(crate) fn describe_consumer_group(
        &self,
        group_id: &str,
    ) -> Result<ConsumerGroupDescription, Refusal> {
        match self.shown(group_id) {
            Some(Shown::Consumer(group)) => Ok(group.describe(&self.cluster.load())),
            _ => Err(self.no_such_group(GroupType::Consumer, group_id)),
        }
    }

    pub(crate) fn describe_share_group(
        &self,
        group_id: &str,
    ) -> Result<ConsumerGroupDescription, Refusal> {
        match self.shares.committed.get(group_id) {
            Some(group) => Ok(ConsumerGroupDescription {
                state: share::state(group),
                assignor: share::ASSIGNOR,
                ..group.describe(&self.cluster.load())
            }),
            None => Err(self.no_such_group(GroupType::Share, group_id)),
        }
    }

    pub(super) fn no_such_group(&self, wanted: GroupType, group_id: &str) -> Refusal {
        Refusal::no_group(match self.group_type(group_id) {
            Some(_) => format!("Group {group_id} is not a {} group.", wanted.as_str()),
            None => format!("Group {group_id} not found."),
        })
    }

    /// ListGroups, in the order of the ids.
    pub(crate) fn list(&self) -> impl Iterator<Item = ListedGroup> {
        let classic = self.groups.keys().chain(self.outgoing.keys());
        let others = self.committed.keys().chain(self.shares.committed.keys());
        let group_ids = BTreeSet::from_iter(classic.chain(others));
        group_ids.into_iter().filter_map(|group_id| {
            let (group_type, protocol_type, state) = match self.shown(group_id)? {
                Shown::Classic(group) => (
                    GroupType::Classic,
                    group.protocol_type.clone().unwrap_or_default(),
                    group.state.as_str(),
                ),
                Shown::Consumer(group) => (
                    GroupType::Consumer,
                    PROTOCOL_TYPE.into(),
                    group.state().as_str(),
                ),
                Shown::Share(group) => (
                    GroupType::Share,
                    GroupType::Share.as_str().into(),
                    share::state(group).as_str(),
                ),
                Shown::Streams(group) => (
                    GroupType::Streams,
                    GroupType::Streams.as_str().into(),
                    group.streams_state(),
                ),
            };
            Some(ListedGroup {
                group_id: group_id.clone(),
                group_type,
                protocol_type,
                state,
            })
        })
    }

    pub(crate) fn member_count(&self, group_id: &str) -> usize {
        match self.shown(group_id) {
            Some(Shown::Classic(group)) => group.members.len(),
            Some(Shown::Consumer(group) | Shown::Share(group) | Shown::Streams(group)) => {
                group.members.len()
            }
            None => 0,
        }
    }

    /// Whether a group has members, and none of them subscribes to `topic`.
    pub(crate) fn has_left(&self, group_id: &str, topic: &str) -> bool {
        if let Some(group) = (self.consumers.get(group_id)).or(self.shares.appended.get(group_id)) {
            return !group.is_empty() && !group.is_subscribed_to(topic);
        }
        // Until a rebalance ends, a classic group has the subscription of its last generation.
        self.groups.get(group_id).is_some_and(|group| {
            group.state == GroupState::Stable
                && group.uses_consumer_protocol()
                && !group.is_subscribed_to(topic)
        })
    }

    /// Deletes groups without members. An `Ok` result is final only once the reply to `token` reports success.
    pub(crate) fn delete_groups(
        &mut self,
        group_ids: &[GroupId],
        token: ReplyToken,
    ) -> (Vec<Result<(), ResponseError>>, Effects) {
        let mut effects = Effects::default();
        let (mut changes, mut deleted) = (Vec::new(), BTreeSet::new());
        let delete = |group_id: &GroupId| {
            if deleted.contains(group_id) {
                return Ok(());
            }
            let is_empty = match self.consumers.get(group_id) {
                Some(group) => Some(group.is_empty()),
                None => self
                    .groups
                    .get(group_id)
                    .map(|group| group.state == GroupState::Empty),
            };
            if !is_empty.ok_or(ResponseError::GroupIdNotFound)? {
                return Err(ResponseError::NonEmptyGroup);
            }
            let offsets = partitions_of(self.stored_offsets(group_id)).into_iter();
            let offsets = offsets.map(|(topic, partition)| tombstone(group_id, topic, partition));
            let offsets = offsets.collect();
            changes.push(self.delete_group(group_id, offsets, &mut effects));
            deleted.insert(group_id.clone());
            Ok(())
        };
        let results = group_ids.iter().map(delete).collect();
        let reply = (token, GroupReply::Written(Ok(())));
        if changes.is_empty() {
            effects.replies.push(reply);
        } else {
            effects.append_changes(changes, Some(reply));
        }
        (results, effects)
    }

    /// Deletes a group without members, after the tombstones of its offsets.
    pub(super) fn delete_group(
        &mut self,
        group_id: &GroupId,
        offsets: Vec<GroupRecord>,
        effects: &mut Effects,
    ) -> Changed {
        // Any time will do, because a deletion sets no deadline and stores no timestamp.
        let any_time = Now {
            wall_ms: 0,
            monotonic_ms: 0,
        };
        let mut change = self.change(group_id, any_time, effects);
        change.put_offset_tombstones(offsets);
        if change.group.stored.exists() {
            change.delete_consumer_group();
        } else {
            change.remove_classic_group();
        }
        change.end()
    }
}
