//! Estimates a shard's memory and what each request adds, and checks that against the
//! [budget](highwater_coordinator::Charge).

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};
use std::sync::Arc;

use highwater_coordinator::{Count, Growth, NO_ROOM, shrink, weigh};
use kafka_protocol::ResponseError;

use super::change::{Change, TOO_LARGE};
use super::consumer::{ConsumerHeartbeat, JOIN, Refusal};
use super::group::GroupState;
use super::join::JoinRequest;
use super::member::MemberProtocol;
use super::offsets::{CommitRequest, OffsetToCommit};
use super::shard::GroupShard;
use super::sync::SyncRequest;
use super::timers::TimerKey;
use crate::records::ConsumerRecord;

/// What [`weigh`] misses: a group's own struct, and the first nodes of the trees that its members bring.
const GROUP_BYTES: usize = 1024;
const MEMBERS_BYTES: usize = 3072;
/// An entry in a classic group's table of protocols.
const PROTOCOL_BYTES: usize = size_of::<(Arc<str>, usize)>();
/// The session timer of a classic member, or of an id that was handed out. Deadlines mostly arrive in ascending order,
/// which leaves the nodes of their tree half full.
const TIMER_BYTES: usize = 2 * size_of::<(i64, TimerKey)>();
/// The size of one B-tree node of a topic's offsets. A node holds eleven entries, or six when partitions are inserted
/// in ascending order.
const NODE_BYTES: usize = 1024;
/// A [`Change`] that adds less is not refused, unless it adds a member.
const SMALL_BYTES: usize = 1024;
/// The copies of the group id to reserve per offset. Each tombstone repeats the id, and the tombstones of a whole shard
/// may be built at once.
const ID_COPIES: usize = 2;
/// The copies of each group's id and protocol type to reserve for listing all groups.
const LIST_COPIES: usize = 3;
/// How many refused heartbeats a shard remembers.
const MAX_REFUSED: usize = 1024;

/// Heartbeats whose changes were refused, keyed by a hash of the inputs of those changes. Clients retry such
/// heartbeats, and without this cache each retry would compute a whole assignment and then undo it. The value is the
/// memory that the change lacked, or `None` if it was too large for the log.
pub(super) type Refused = HashMap<u64, Option<(usize, Growth)>>;

/// What the first member of a group costs beyond its own bytes.
fn first_member_bytes(group_id: &str) -> usize {
    GROUP_BYTES + MEMBERS_BYTES + (1 + LIST_COPIES) * group_id.len()
}

/// The maximum size of a classic member in the leader's JoinGroup response.
fn listed_bytes(protocols: &[MemberProtocol], texts: [&str; 2]) -> usize {
    let largest = protocols.iter().map(|it| it.metadata.len()).max();
    largest.unwrap_or(0) + texts[0].len() + texts[1].len()
}

impl GroupShard {
    pub(crate) fn count(&self) -> Count {
        let mut count = Count::new(self.commit_samples.bytes(), 0);
        let committed = self.groups.iter().map(|(id, group)| (id, &group.offsets));
        for (id, offsets) in committed.chain(self.pending.in_transactions()) {
            count.held += GROUP_BYTES + id.len();
            for (topic, all) in offsets {
                let nodes = if all.len() > 11 { all.len() / 6 + 1 } else { 1 };
                let texts = all.values().map(|it| 16 + it.metadata.len());
                count.held += weigh(topic) + nodes * NODE_BYTES + texts.sum::<usize>();
                count.copies += ID_COPIES * id.len() * all.len();
            }
        }
        for group in self.groups.values() {
            let members = weigh((&group.members, &group.pending_joins, &group.protocol_type));
            count.held += members + weigh(&group.subscribed_topics);
            count.held += MEMBERS_BYTES * usize::from(!group.members.is_empty());
            count.held += PROTOCOL_BYTES * group.supported_protocols.capacity();
            count.held += TIMER_BYTES * (group.members.len() + group.pending_joins.len());
            count.copies +=
                LIST_COPIES * (group.id.len() + group.protocol_type.as_deref().map_or(0, str::len));
            // Reserve memory for hashing the subscribed topics at the end of the rebalance, which cannot be refused.
            count.copies +=
                2 * members * usize::from(group.state == GroupState::PreparingRebalance);
        }
        for (id, group) in self.consumers.iter().chain(&self.shares.appended) {
            // Half as much again for the group's index.
            count.held += GROUP_BYTES + weigh((id, &group.stored)) / 2 * 3 + group.live.bytes();
            count.held += MEMBERS_BYTES * usize::from(!group.is_empty());
            count.copies += LIST_COPIES * id.len();
        }
        count
    }

    /// Returns `known` if the group exists, and `Growth::New` otherwise. A group that has only offsets counts as
    /// existing.
    fn growth_of_group(&self, id: &str, known: Growth) -> Growth {
        let exists = self.groups.contains_key(id) || self.consumers.contains_key(id);
        if exists { known } else { Growth::New }
    }
}

impl Change<'_> {
    fn growth(&self) -> (usize, Growth) {
        use ConsumerRecord::{Member, Target};
        let grown = self.added_bytes.saturating_sub(self.removed_bytes);
        let replaced = || self.replaced().iter().map(|part| &part.record);
        if self.is_new && self.group.stored.exists() {
            let bytes = grown + first_member_bytes(&self.id);
            (bytes, self.shard.growth_of_group(&self.id, Growth::Member))
        } else if grown < SMALL_BYTES && !replaced().any(|it| matches!(it, Member(_, None))) {
            (0, Growth::Change)
        } else if replaced().any(|it| matches!(it, Member(..) | Target(_, None))) {
            // A new member, a larger subscription, or the group's first assignment.
            (grown, Growth::Member)
        } else {
            (grown, Growth::Change)
        }
    }

    /// Checks once that the budget has room for what this change adds.
    pub(super) fn admit_growth(&mut self, api: &str) -> Result<(), Refusal> {
        if !self.is_admitted {
            let (bytes, growth) = self.growth();
            (self.shard.charge.admit(api, bytes, growth)).map_err(no_room)?;
            self.is_admitted = true;
        }
        Ok(())
    }

    /// A hash of the group as it is now, and of the metadata.
    pub(super) fn state_key(&self) -> u64 {
        let stored = &self.group.stored;
        let epochs = (stored.epoch(), stored.assignment_epoch());
        (self.shard.refused.hasher()).hash_one((&self.id, epochs, self.cluster.image.offset()))
    }

    /// Does the `work` of a heartbeat, unless the same one has been refused and nothing has changed since. `rest` is
    /// what the request has besides `request`.
    pub(super) fn beat<T>(
        &mut self,
        api: &str,
        (request, rest): (&ConsumerHeartbeat, impl Hash),
        work: impl FnOnce(&mut Self) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        let state = self.state_key();
        let wish = (&request.topics, &request.regex, &request.assignor, rest);
        let all = (state, &request.member_id, request.epoch, wish);
        let key = |refused: &Refused| refused.hasher().hash_one(&all);
        if !self.shard.refused.is_empty() {
            let key = key(&self.shard.refused);
            // The key `state` stands for an assignment that a timer made and that was refused. The heartbeat of any
            // current member would make the same one.
            let of_timer = self.shard.refused.get(&state).filter(|_| {
                request.epoch > JOIN && self.group.stored.members.contains_key(&*request.member_id)
            });
            match of_timer.or(self.shard.refused.get(&key)) {
                Some(None) => return Err(self.refuse_again(request, too_large())),
                Some(&Some((bytes, growth))) => {
                    let admitted = self.shard.charge.admit(api, bytes, growth);
                    admitted.map_err(|text| self.refuse_again(request, no_room(text)))?;
                    self.shard.refused.remove(&key);
                    // Skip the second check after `work`: measured memory would then include the change and count it
                    // twice.
                    self.is_admitted = true;
                }
                None => {}
            }
        }
        // A member can always leave.
        self.is_admitted |= request.epoch < JOIN;
        let reply = work(self)?;
        let may_be_refused = self.has_records() && request.epoch >= JOIN;
        self.heartbeat = may_be_refused.then(|| key(&self.shard.refused));
        self.admit_growth(api).inspect_err(|_| {
            let lacked = self.growth();
            self.shard.remember_refused(self.heartbeat, Some(lacked));
        })?;
        Ok(reply)
    }

    /// Repeats a remembered refusal. It renews the session, because the member has shown that it is alive.
    fn refuse_again(&mut self, request: &ConsumerHeartbeat, refusal: Refusal) -> Refusal {
        let member = self.group.stored.members.get_key_value(&*request.member_id);
        if let Some(member_id) = member.map(|(id, _)| id.clone()) {
            self.keep_alive(&member_id, self.timing().session_timeout_ms, |old, _| old);
        }
        refusal
    }
}

fn no_room(message: String) -> Refusal {
    Refusal::new(NO_ROOM, message)
}

/// The refusal for a change that is too large for the log. Kafka has no error code for that, so the message explains
/// it.
pub(crate) fn too_large() -> Refusal {
    let cause = "The group could not be stored. A subscription, a topology or the assignment of one member may be larger \
                 than max.message.bytes of __consumer_offsets.";
    Refusal::new(TOO_LARGE, cause)
}

impl GroupShard {
    pub(super) fn remember_refused(
        &mut self,
        heartbeat: Option<u64>,
        lacked: Option<(usize, Growth)>,
    ) {
        if self.refused.len() >= MAX_REFUSED {
            self.refused.clear();
        }
        self.refused.extend(heartbeat.map(|key| (key, lacked)));
    }

    /// Checks that the budget has room for a JoinGroup, and that the leader's response would not grow too large.
    pub(super) fn admit_join(&mut self, request: &JoinRequest) -> Result<(), ResponseError> {
        let group = self.groups.get(&request.group_id);
        let texts = [&*request.client_id, &request.new_member_id];
        let known_type = group.and_then(|group| group.protocol_type.as_deref());
        let longer = (request.protocol_type.len()).saturating_sub(known_type.map_or(0, str::len));
        let member = group.map(|group| group.members.get(&request.member_id));
        let protocols = weigh(&request.protocols);
        let (bytes, growth) = match member {
            Some(Some(it)) => (
                protocols.saturating_sub(weigh(&it.protocols)),
                Growth::Change,
            ),
            Some(None) => (protocols + weigh(texts), Growth::Member),
            None => (protocols + weigh(texts), Growth::New),
        };
        if let Some((group, budget)) = group.zip(self.charge.budget()) {
            // Describing the group or writing its record needs three times the size of the subscriptions.
            let most = budget.max_weight / 3 * 2;
            let others = (group.members.values()).filter(|it| it.id != request.member_id);
            let others = others.map(|it| listed_bytes(&it.protocols, [&it.client_id, &it.id]));
            let own = listed_bytes(&request.protocols, texts);
            if own
                > member
                    .flatten()
                    .map_or(0, |it| listed_bytes(&it.protocols, texts))
                && self.charge.estimate() > most.saturating_sub(own)
                && own + others.sum::<usize>() > most
            {
                tracing::warn!(
                    group = &*group.id,
                    "JoinGroup is refused: the subscriptions of a classic group may have {most} bytes, and \
                     queued.max.request.bytes raises that limit"
                );
                return Err(ResponseError::GroupMaxSizeReached);
            }
        }
        let mut bytes = 3 * (bytes + longer);
        if group.is_none_or(|group| group.members.is_empty()) {
            bytes += first_member_bytes(&request.group_id);
        }
        self.charge
            .admit("JoinGroup", bytes, growth)
            .or(Err(NO_ROOM))
    }

    /// Checks that the budget has room for the assignments that the leader of a classic group brings in SyncGroup.
    pub(super) fn admit_sync(&mut self, request: &SyncRequest) -> Result<(), ResponseError> {
        let members = self.groups.get(&request.group_id).map(|it| &it.members);
        let known = (request.assignments.iter())
            .filter_map(|(id, new)| Some((&members?.get(id)?.assignment, new)));
        let grown: isize = known
            .map(|(old, new)| new.len() as isize - old.len() as isize)
            .sum();
        let bytes = grown.max(0).cast_unsigned();
        (self.charge.admit("SyncGroup", bytes, Growth::Change)).or(Err(NO_ROOM))
    }

    /// Checks that the budget has room for a commit. An offset that replaces another needs none, unless it is
    /// transactional: then both are kept until the transaction ends.
    pub(super) fn admit_commit(
        &mut self,
        request: &CommitRequest,
        is_transactional: bool,
    ) -> Result<(), ResponseError> {
        let (id, group) = (&request.group_id, self.groups.get(&request.group_id));
        let mut topics = request.offsets.chunk_by(|a, b| a.topic == b.topic);
        let only_replaces = topics.all(|offsets| {
            let known = group.and_then(|group| group.offsets.get(&offsets[0].topic));
            offsets.iter().all(|new| {
                let old = known.and_then(|known| known.get(&new.partition));
                old.is_some_and(|old| is_transactional || old.metadata.len() >= new.metadata.len())
            })
        });
        let (api, growth) = match (only_replaces, is_transactional) {
            (true, false) if group.is_some() => return Ok(()),
            (true, true) if group.is_some() => ("TxnOffsetCommit", Growth::Change),
            (_, true) => (
                "TxnOffsetCommit",
                self.growth_of_group(id, Growth::Addition),
            ),
            (_, false) => ("OffsetCommit", self.growth_of_group(id, Growth::Addition)),
        };
        let each = |it: &OffsetToCommit| ID_COPIES * weigh((id, &it.metadata, &it.topic));
        let of_group = GROUP_BYTES + NODE_BYTES + (1 + LIST_COPIES) * id.len();
        let bytes = of_group + request.offsets.iter().map(each).sum::<usize>();
        self.charge.admit(api, bytes, growth).or(Err(NO_ROOM))
    }

    /// Shrinks the hash tables that have lost most of their entries.
    pub(super) fn shrink(&mut self) {
        shrink(&mut self.groups);
        shrink(&mut self.outgoing);
        shrink(&mut self.consumers);
        shrink(&mut self.committed);
        shrink(&mut self.shares.appended);
        shrink(&mut self.shares.committed);
        shrink(&mut self.groups_by_topic);
        self.pending.shrink();
    }
}
