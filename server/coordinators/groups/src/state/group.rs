//! A classic group: its members, and the counters that are updated when they change.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::consumer::{PROTOCOL_TYPE, subscribed_topics};
use super::effects::{Effects, Step};
use super::member::{Member, MemberProtocol};
use super::replies::{JoinReply, ReplyToken, SyncReply};
use super::timers::{JoinTimer, TimerKey, TimerQueue};
use crate::ids::{GroupId, MemberId};
use crate::records::{GroupMetadataValue, GroupRecord, MemberMetadata};

/// The state of a group of the classic protocol. A group that does not exist is called "Dead".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum GroupState {
    /// No members; offsets may be there.
    Empty,
    /// Waiting for members to join.
    PreparingRebalance,
    /// Waiting for the leader's assignment.
    CompletingRebalance,
    /// Every member has its assignment.
    Stable,
}

impl GroupState {
    /// Kafka's name of the state.
    pub fn as_str(self) -> &'static str {
        match self {
            GroupState::Empty => "Empty",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::Stable => "Stable",
        }
    }
}

/// A group's committed offsets by topic and partition.
pub type TopicOffsets = BTreeMap<Arc<str>, BTreeMap<i32, CommittedOffset>>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    pub offset: i64,
    /// The leader epoch of the last consumed record, -1 if not known.
    pub leader_epoch: i32,
    /// The metadata string that the client committed with the offset.
    pub metadata: Arc<str>,
    pub commit_timestamp_ms: i64,
    /// When the offset expires, if the client specified a retention time.
    pub expire_timestamp_ms: Option<i64>,
    /// The topic's id, nil if not known.
    pub topic_id: Uuid,
    /// The offset of this commit's record in `__consumer_offsets`. Of two commits, the later record wins.
    pub record_offset: i64,
}

/// A group of the classic protocol and its committed offsets.
#[derive(Clone, Debug)]
pub struct Group {
    pub(super) id: GroupId,
    pub(super) state: GroupState,
    pub(super) previous_state: Option<GroupState>,
    pub(super) state_timestamp_ms: Option<i64>,
    pub(super) protocol_type: Option<Arc<str>>,
    pub(super) protocol_name: Option<Arc<str>>,
    pub(super) generation: i32,
    pub(super) leader: Option<MemberId>,
    pub(super) members: BTreeMap<MemberId, Member>,
    /// Member ids by `group.instance.id`.
    pub(super) static_members: HashMap<Arc<str>, MemberId>,
    /// Ids that were handed out with MEMBER_ID_REQUIRED and have not joined yet, with their deadline.
    pub(super) pending_joins: BTreeMap<MemberId, i64>,
    /// Members that have not asked for the assignment of this generation yet.
    pub(super) pending_syncs: BTreeSet<MemberId>,
    /// The assignment of this generation is appended, and not committed yet.
    pub(super) is_storing_assignment: bool,
    /// How many members support each protocol.
    pub(super) supported_protocols: HashMap<Arc<str>, usize>,
    /// How many members have a JoinGroup parked.
    pub(super) awaiting_join: usize,
    /// The sorted hashes of the topics of all members of a consumer group; `None` when it is not one or cannot be
    /// determined. The names would take ten times the memory of the subscriptions.
    pub(super) subscribed_topics: Option<Vec<u64>>,
    /// A member was added since the delay of the first rebalance began.
    pub(super) new_member_added: bool,
    /// A test has asked to [recall](super::control) the partitions in the next assignment.
    pub(super) is_recalling: bool,
    pub(super) join_timer: Option<JoinTimer>,
    pub(super) sync_deadline_ms: Option<i64>,
    pub(super) offsets: TopicOffsets,
    /// When the consumer or Streams group that owns the offsets last got a new epoch, as it does when a member leaves.
    pub(super) epoch_at_ms: Option<i64>,
}

impl Group {
    /// An empty group; one without protocol type is a simple group, known by its offsets alone.
    pub(super) fn new(id: GroupId, wall_ms: i64) -> Self {
        Group {
            id,
            state: GroupState::Empty,
            previous_state: None,
            state_timestamp_ms: Some(wall_ms),
            protocol_type: None,
            protocol_name: None,
            generation: 0,
            leader: None,
            members: BTreeMap::new(),
            static_members: HashMap::new(),
            pending_joins: BTreeMap::new(),
            pending_syncs: BTreeSet::new(),
            is_storing_assignment: false,
            supported_protocols: HashMap::new(),
            awaiting_join: 0,
            subscribed_topics: None,
            new_member_added: false,
            is_recalling: false,
            join_timer: None,
            sync_deadline_ms: None,
            offsets: TopicOffsets::new(),
            epoch_at_ms: None,
        }
    }

    pub fn id(&self) -> &GroupId {
        &self.id
    }

    pub fn state(&self) -> GroupState {
        self.state
    }

    pub fn offsets(&self) -> &TopicOffsets {
        &self.offsets
    }

    pub fn members(&self) -> &BTreeMap<MemberId, Member> {
        &self.members
    }

    pub(super) fn transition_to(&mut self, state: GroupState, wall_ms: i64) {
        self.previous_state = Some(self.state);
        self.state = state;
        self.is_storing_assignment = false;
        self.state_timestamp_ms = Some(wall_ms);
    }

    pub(super) fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    pub(super) fn uses_consumer_protocol(&self) -> bool {
        self.protocol_type.as_deref() == Some(PROTOCOL_TYPE)
    }

    /// Whether a topic is consumed; if that cannot be determined, a consumer group is taken to consume every topic.
    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed_topics {
            Some(topics) => topics.binary_search(&hash_of(topic)).is_ok(),
            None => self.uses_consumer_protocol(),
        }
    }

    pub(super) fn add(&mut self, member: Member) {
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), member.id.clone());
        }
        if self.leader.is_none() {
            self.leader = Some(member.id.clone());
        }
        self.count_protocols(&member.protocols, 1);
        self.awaiting_join += usize::from(member.awaiting_join.is_some());
        self.members.insert(member.id.clone(), member);
    }

    /// Removes a member and cancels its timer. If it was the leader, the first remaining member becomes leader. The
    /// caller must answer the returned member's parked requests.
    pub(super) fn remove(&mut self, timers: &mut TimerQueue, member_id: &str) -> Option<Member> {
        let member = self.members.remove(member_id)?;
        if let Some(at_ms) = member.timer_at_ms {
            timers.cancel(at_ms, self.heartbeat_key(&member.id));
        }
        self.count_protocols(&member.protocols, -1);
        if self.members.is_empty() {
            // Emptied maps keep their memory, and an empty group may stay for days.
            self.members = BTreeMap::new();
            self.supported_protocols = HashMap::new();
        }
        self.awaiting_join -= usize::from(member.awaiting_join.is_some());
        if let Some(instance_id) = &member.instance_id {
            self.static_members.remove(instance_id);
        }
        if self.is_leader(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
        self.pending_syncs.remove(member_id);
        Some(member)
    }

    pub(super) fn remove_pending(&mut self, timers: &mut TimerQueue, member_id: &str) -> bool {
        let Some((member_id, deadline_ms)) = self.pending_joins.remove_entry(member_id) else {
            return false;
        };
        timers.cancel(deadline_ms, self.heartbeat_key(&member_id));
        true
    }

    fn count_protocols(&mut self, protocols: &[MemberProtocol], change: isize) {
        for protocol in protocols {
            let count = self
                .supported_protocols
                .entry(protocol.name.clone())
                .or_insert(0);
            *count = count.saturating_add_signed(change);
            if *count == 0 {
                self.supported_protocols.remove(&protocol.name);
            }
        }
    }

    pub(super) fn set_protocols(&mut self, member_id: &str, protocols: Vec<MemberProtocol>) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        let old = std::mem::replace(&mut member.protocols, protocols.clone());
        self.count_protocols(&old, -1);
        self.count_protocols(&protocols, 1);
    }

    /// Parks a JoinGroup. If the member already has one parked, that came from an abandoned connection. It gets
    /// REBALANCE_IN_PROGRESS, so that no request stays unanswered.
    pub(super) fn park_join(&mut self, step: &mut Step<'_>, member_id: &str, token: ReplyToken) {
        if let Some(member) = self.members.get_mut(member_id) {
            match member.awaiting_join.replace(token) {
                None => self.awaiting_join += 1,
                Some(old) => {
                    let error = ResponseError::RebalanceInProgress;
                    step.effects.join(old, JoinReply::error(error, &member.id));
                }
            }
        }
    }

    /// Answers a member's parked JoinGroup, if there is one.
    pub(super) fn answer_join(
        &mut self,
        effects: &mut Effects,
        member_id: &str,
        reply: impl FnOnce(&Self) -> JoinReply,
    ) -> bool {
        let parked = self
            .members
            .get_mut(member_id)
            .and_then(|m| m.awaiting_join.take());
        let Some(token) = parked else {
            return false;
        };
        self.awaiting_join -= 1;
        effects.join(token, reply(self));
        true
    }

    /// Answers every parked request of the group with an error.
    pub(super) fn answer_all(&mut self, effects: &mut Effects, error: ResponseError) {
        for member in self.members.values_mut() {
            if let Some(token) = member.awaiting_join.take() {
                effects.join(token, JoinReply::error(error, &member.id));
            }
            if let Some(token) = member.awaiting_sync.take() {
                effects.sync(token, SyncReply::error(error));
            }
        }
        self.awaiting_join = 0;
    }

    /// Whether a member with these protocols can be in the group.
    pub(super) fn supports_protocols(
        &self,
        protocol_type: &str,
        protocols: &[MemberProtocol],
    ) -> bool {
        if self.state == GroupState::Empty {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        self.protocol_type.as_deref() == Some(protocol_type)
            && protocols.iter().any(|protocol| {
                let supporters = self.supported_protocols.get(&protocol.name);
                supporters.copied().unwrap_or(0) == self.members.len()
            })
    }

    /// Selects the protocol that most members prefer among those that all support. A tie goes to the first by name.
    pub(super) fn select_protocol(&self) -> Option<Arc<str>> {
        let mut votes: BTreeMap<&str, usize> = self
            .supported_protocols
            .iter()
            .filter(|(_, supporters)| **supporters == self.members.len())
            .map(|(name, _)| (&**name, 0))
            .collect();
        for member in self.members.values() {
            if let Some(name) = member.vote(&votes) {
                votes.entry(name).and_modify(|count| *count += 1);
            }
        }
        let most = votes.values().max().copied()?;
        let (winner, _) = votes.iter().find(|(_, count)| **count == most)?;
        Some(Arc::from(*winner))
    }

    /// Checks that the member id and instance id of a request belong to a current member.
    pub(super) fn validate_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<(), ResponseError> {
        if let Some(instance_id) = instance_id {
            match self.static_members.get(instance_id) {
                None => return Err(ResponseError::UnknownMemberId),
                Some(current) if &**current != member_id => {
                    return Err(ResponseError::FencedInstanceId);
                }
                Some(_) => {}
            }
        }
        if !self.members.contains_key(member_id) {
            return Err(ResponseError::UnknownMemberId);
        }
        Ok(())
    }

    /// The longest time any member may take to join again.
    pub(super) fn rebalance_timeout_ms(&self) -> i64 {
        let longest = self
            .members
            .values()
            .map(|member| member.rebalance_timeout_ms);
        i64::from(longest.max().unwrap_or(0).max(0))
    }

    pub(super) fn has_all_members_joined(&self) -> bool {
        self.members.len() == self.awaiting_join && self.pending_joins.is_empty()
    }

    /// Everything that the group has in the shard's timer queue.
    pub(super) fn timers(&self) -> Vec<(i64, TimerKey)> {
        let members = self.members.values();
        let sessions = members.filter_map(|member| Some((&member.id, member.timer_at_ms?)));
        let pending = self.pending_joins.iter().map(|(id, at_ms)| (id, *at_ms));
        let heartbeats = sessions.chain(pending);
        let mut timers =
            Vec::from_iter(heartbeats.map(|(id, at_ms)| (at_ms, self.heartbeat_key(id))));
        let group = || self.id.clone();
        let join_ms = self.join_timer.map(|timer| timer.deadline_ms);
        timers.extend(join_ms.map(|at_ms| (at_ms, TimerKey::Join { group: group() })));
        let sync_ms = self.sync_deadline_ms;
        timers.extend(sync_ms.map(|at_ms| (at_ms, TimerKey::Sync { group: group() })));
        timers
    }

    pub(super) fn heartbeat_key(&self, member_id: &MemberId) -> TimerKey {
        TimerKey::Heartbeat {
            group: self.id.clone(),
            member: member_id.clone(),
        }
    }

    /// Renews a member's session. The timer is rescheduled only if it would fire after the new deadline.
    pub(super) fn reschedule_heartbeat(
        &mut self,
        step: &mut Step<'_>,
        member_id: &str,
        timeout_ms: i64,
    ) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        let deadline_ms = step.now.monotonic_ms + timeout_ms;
        member.heartbeat_deadline_ms = deadline_ms;
        let key = TimerKey::Heartbeat {
            group: self.id.clone(),
            member: member.id.clone(),
        };
        match member.timer_at_ms {
            Some(at_ms) if at_ms <= deadline_ms => return,
            Some(at_ms) => step.timers.cancel(at_ms, key.clone()),
            None => {}
        }
        member.timer_at_ms = Some(deadline_ms);
        step.timers.schedule(deadline_ms, key);
    }

    /// Renews a member's session with its own session timeout.
    pub(super) fn touch(&mut self, step: &mut Step<'_>, member_id: &str) {
        if let Some(member) = self.members.get(member_id) {
            let timeout_ms = i64::from(member.session_timeout_ms);
            self.reschedule_heartbeat(step, member_id, timeout_ms);
        }
    }

    /// The topics that consumers subscribe to, read from their metadata for the chosen protocol.
    pub(super) fn compute_subscribed_topics(&self) -> Option<Vec<u64>> {
        if !self.uses_consumer_protocol() {
            return None;
        }
        if self.members.is_empty() {
            return Some(Vec::new());
        }
        let mut topics = BTreeSet::new();
        let protocol = self.protocol_name.as_deref()?;
        for member in self.members.values() {
            match subscribed_topics(&member.metadata(Some(protocol))) {
                Ok(subscribed) => topics.extend(subscribed.iter().map(|name| hash_of(name))),
                Err(_) => {
                    tracing::warn!(
                        group = &*self.id,
                        protocol,
                        "subscription cannot be read; offsets of this group are kept while it has members"
                    );
                    return None;
                }
            }
        }
        Some(Vec::from_iter(topics))
    }

    /// The group as a record, with these assignments.
    pub(super) fn metadata_record(&self, assignment_of: impl Fn(&Member) -> Bytes) -> GroupRecord {
        let owned = |text: &Arc<str>| text.to_string();
        let members = self.members.values().map(|member| MemberMetadata {
            member_id: member.id.to_string(),
            group_instance_id: member.instance_id.as_ref().map(owned),
            client_id: member.client_id.to_string(),
            client_host: member.client_host.to_string(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: member.session_timeout_ms,
            subscription: member.metadata(self.protocol_name.as_deref()),
            assignment: assignment_of(member),
        });
        GroupRecord::GroupMetadata {
            group: self.id.to_string(),
            value: Some(GroupMetadataValue {
                protocol_type: self.protocol_type.as_ref().map(owned).unwrap_or_default(),
                generation: self.generation,
                protocol: self.protocol_name.as_ref().map(owned),
                leader: self.leader.as_ref().map(owned),
                current_state_timestamp_ms: self.state_timestamp_ms.unwrap_or(-1),
                members: members.collect(),
            }),
        }
    }
}

fn hash_of(topic: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(topic)
}
