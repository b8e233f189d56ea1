//! ShareGroupHeartbeat: a member joins, reports its subscription, and learns which partitions to fetch from.
//!
//! The request has some of the fields of a [`ConsumerHeartbeat`], and is passed as one whose other fields are not set.

use std::collections::BTreeSet;

use kafka_protocol::ResponseError;

use crate::ids::{GroupType, MemberId, by_topic};
use crate::records::consumer::CurrentAssignment;
use crate::records::share;
use crate::state::change::Change;
use crate::state::consumer::{JOIN, LEAVE, merged};
use crate::state::{
    ConsumerHeartbeat, Effects, GroupShard, HeartbeatReply, Now, Refusal, ReplyToken,
};

/// The length of a UUID as text.
const MAX_MEMBER_ID_CHARS: usize = 36;

impl ConsumerHeartbeat {
    /// Runs Kafka's checks of a ShareGroupHeartbeat that do not depend on the group's state, in Kafka's order.
    pub(crate) fn validate_for_share_group(&self) -> Result<(), Refusal> {
        let id_chars = self.member_id.encode_utf16().count();
        let flaw = if !(1..=MAX_MEMBER_ID_CHARS).contains(&id_chars) {
            "Invalid member id in the request."
        } else if let Some(flaw) = self.blank_id_flaw() {
            flaw
        } else if self.epoch == JOIN && self.topics.as_deref().is_none_or(BTreeSet::is_empty) {
            "SubscribedTopicNames must be set in first request."
        } else if self.epoch < LEAVE {
            "MemberEpoch is invalid."
        } else {
            return Ok(());
        };
        Err(Refusal::new(ResponseError::InvalidRequest, flaw))
    }
}

impl GroupShard {
    /// Handles a validated heartbeat and replies to `token`. An error is sent immediately. Any other reply waits until
    /// the records that it depends on are committed. Afterwards a [round may be due](Self::is_round_due).
    pub(crate) fn share_heartbeat(
        &mut self,
        request: &ConsumerHeartbeat,
        token: ReplyToken,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        let change = self.change_of(GroupType::Share, &request.group_id, now, &mut effects);
        change.serve_heartbeat(
            "ShareGroupHeartbeat",
            request,
            token,
            Change::share_heartbeat,
        );
        effects
    }
}

impl Change<'_> {
    fn share_heartbeat(&mut self, request: &ConsumerHeartbeat) -> Result<HeartbeatReply, Refusal> {
        let member_id = &request.member_id;
        self.require_share_group(request.epoch == JOIN)
            .map_err(|mut refusal| {
                if request.epoch > JOIN && self.shard.group_type(&self.id).is_none() {
                    refusal.message = Some(format!("Share group {} not found.", self.id));
                }
                refusal
            })?;
        if request.epoch == LEAVE {
            return self.leave_by_heartbeat(request);
        }
        self.require_room(member_id, None)?;
        if request.epoch != JOIN {
            self.find_member(member_id, None)?;
            check_epoch(self.group.stored.current(member_id), request.epoch)?;
        }
        let known = self.group.stored.members.get(member_id);
        let subscription = merged(known.map(|known| &**known), request);
        let is_new_subscription = self.subscribe(member_id, subscription);
        let timing = self.timing();
        let assignment_due_in_ms = self.update_target(&timing);
        let has_missed_answer = request.epoch != self.group.stored.current(member_id).epoch;
        let has_new_partitions = self.take_target(member_id, is_new_subscription);
        self.keep_alive(member_id, timing.session_timeout_ms, |_, _| None);

        let current = self.group.stored.current(member_id);
        // A client names its topics when it joins and when it has lost its coordinator, but not always after a time-out.
        let tells_assignment = request.topics.is_some() || has_new_partitions || has_missed_answer;
        Ok(HeartbeatReply {
            member_id: member_id.clone(),
            epoch: current.epoch,
            heartbeat_interval_ms: self.heartbeat_interval_ms(&timing, assignment_due_in_ms),
            assignment: tells_assignment.then(|| by_topic(current.assigned.keys())),
        })
    }

    /// Assigns the member its target, except for topics that it no longer subscribes to. Returns whether its partitions
    /// changed.
    fn take_target(&mut self, member_id: &MemberId, is_new_subscription: bool) -> bool {
        let stored = &self.group.stored;
        let (old, epoch) = (stored.current(member_id), stored.assignment_epoch());
        if old.epoch == epoch && !is_new_subscription {
            return false;
        }
        let names = stored.members.get(member_id).into_iter();
        let topics = self.existing_topics(names.flat_map(|member| member.topics.iter()));
        let target = stored.target(member_id).iter().copied();
        let assigned = target.filter(|(topic_id, _)| topics.contains_key(topic_id));
        let previous_epoch = old.previous_epoch_of_next(old.epoch == epoch);
        let new = share::current(epoch, previous_epoch, assigned);
        let has_new_partitions = new.assigned != old.assigned;
        if new != *old {
            self.put_current(member_id, new);
        }
        has_new_partitions
    }
}

/// Checks the member epoch. The previous epoch is also accepted, because the response with the new one may have been
/// lost.
fn check_epoch(current: &CurrentAssignment, received: i32) -> Result<(), Refusal> {
    let (known, previous) = (current.epoch, current.previous_epoch);
    let (relation, besides) = if received > known {
        ("greater", String::new())
    } else if received < known && received != previous {
        let besides = format!(", and it does not match the previous member epoch ({previous})");
        ("smaller", besides)
    } else {
        return Ok(());
    };
    Err(Refusal::new(
        ResponseError::FencedMemberEpoch,
        format!(
            "The share group member has a {relation} member epoch ({received}) than the one known by the group \
             coordinator ({known}){besides}. The member must abandon all its partitions and rejoin."
        ),
    ))
}
