//! ConsumerGroupHeartbeat: a member joins, reports its subscription and owned partitions, and receives its assignment.

use highwater_config::settings::GroupTiming;
use kafka_protocol::ResponseError;

use super::reconcile::Progress;
use super::request::{ConsumerHeartbeat, HeartbeatReply, JOIN, LEAVE_FOR_A_WHILE, Refusal};
use super::stored::StoredGroup;
use crate::ids::{GroupId, GroupType, MemberId, by_topic};
use crate::records::consumer::Subscription;
use crate::state::change::Change;
use crate::state::{Effects, GroupReply, GroupShard, Now, ReplyToken};

/// For how many heartbeat intervals a revocation waits for the member to acknowledge its last assignment.
const INTERVALS_TO_ACKNOWLEDGE: i64 = 2;

impl GroupShard {
    /// Handles a heartbeat that has passed [`ConsumerHeartbeat::validate`], and replies to `token`. An error is sent
    /// immediately. Any other reply waits until the records that it depends on are committed.
    pub(crate) fn consumer_heartbeat(
        &mut self,
        request: &ConsumerHeartbeat,
        token: ReplyToken,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        let change = self.change(&request.group_id, now, &mut effects);
        change.serve_heartbeat("ConsumerGroupHeartbeat", request, token, Change::heartbeat);
        effects
    }
}

impl Change<'_> {
    /// Does the `work` of a consumer's or a share consumer's heartbeat. Appends its changes and replies under `token` when
    /// they are committed, or undoes them and refuses at once.
    pub(in crate::state) fn serve_heartbeat(
        mut self,
        api: &str,
        request: &ConsumerHeartbeat,
        token: ReplyToken,
        work: fn(&mut Self, &ConsumerHeartbeat) -> Result<HeartbeatReply, Refusal>,
    ) {
        match self.beat(api, (request, ()), |change| work(change, request)) {
            Ok(reply) => self.append(Some((token, GroupReply::Heartbeat(Ok(reply))))),
            Err(refusal) => {
                self.refuse(token, GroupReply::Heartbeat(Err(refusal)));
            }
        }
    }

    fn heartbeat(&mut self, request: &ConsumerHeartbeat) -> Result<HeartbeatReply, Refusal> {
        self.require_consumer_group(request.epoch)?;
        if request.epoch < JOIN {
            return self.leave_by_heartbeat(request);
        }
        let owned = request.owned.as_ref();
        let member_id = self.admit(request, |stored, member_id| {
            let assigned = &stored.current(member_id).assigned;
            owned.is_some_and(|owned| owned.iter().all(|each| assigned.contains_key(each)))
        })?;
        let known = self.group.stored.members.get(&member_id);
        let subscription = merged(known.map(|known| &**known), request);
        if let Some(reason) = &request.regex_error
            && !self.group.index.regexes.contains_key(&subscription.regex)
        {
            let regex = &subscription.regex;
            return Err(Refusal::new(
                ResponseError::InvalidRegularExpression,
                format!(
                    "SubscribedTopicRegex `{regex}` is not a valid regular expression: {reason}."
                ),
            ));
        }
        let is_new_subscription = self.subscribe(&member_id, subscription);
        let timing = self.cluster.timing(&self.id);
        let assignment_due_in_ms = self.update_target(&timing);
        let key = (self.id.clone(), member_id.clone());
        let progress = if !is_new_subscription && self.revocation_waits(&key, request, &timing) {
            Progress::default()
        } else {
            self.reconcile(&member_id, is_new_subscription, owned)?
        };
        self.search_regexes_if_due(&request.visible_topics);
        self.keep_alive_after(&member_id, timing.session_timeout_ms, progress);

        let current = self.group.stored.current(&member_id);
        let has_listed = owned.is_some_and(|owned| owned.iter().eq(current.assigned.keys()));
        let is_owed = self.shard.sessions.owes_assignment(
            &key,
            request.epoch,
            progress.has_new_partitions,
            has_listed,
        );
        let tells_assignment = request.is_full() || is_owed || self.is_revoking(&member_id);
        // A member acknowledges new partitions immediately, so it gets the full interval. A heartbeat sent before that
        // acknowledgement could omit the new partitions, and so release them while the member is taking them over.
        let is_taking_up = tells_assignment && !current.assigned.is_empty() && !has_listed;
        Ok(HeartbeatReply {
            epoch: current.epoch,
            heartbeat_interval_ms: if is_taking_up {
                timing.heartbeat_interval_ms
            } else {
                self.heartbeat_interval_ms(&timing, assignment_due_in_ms)
            },
            assignment: tells_assignment.then(|| by_topic(current.assigned.keys())),
            member_id,
        })
    }

    /// Whether the member is to give up partitions, but first has to show that it got its last assignment.
    fn revocation_waits(
        &mut self,
        key: &(GroupId, MemberId),
        request: &ConsumerHeartbeat,
        timing: &GroupTiming,
    ) -> bool {
        let (stored, member_id) = (&self.group.stored, &key.1);
        let patience_ms = INTERVALS_TO_ACKNOWLEDGE * i64::from(timing.heartbeat_interval_ms);
        let (now_ms, sessions) = (self.now.monotonic_ms, &mut self.shard.sessions);
        let is_revoked = |partition| !stored.target(member_id).contains(partition);
        request.owned.is_none()
            && !stored.is_reconciled(member_id)
            && stored.current(member_id).assigned.keys().any(is_revoked)
            && sessions.delays_revocation(key, request.epoch, now_ms, patience_ms)
    }

    /// Checks that the id belongs to a consumer group. Only a joining member may create one or upgrade a classic group.
    fn require_consumer_group(&mut self, member_epoch: i32) -> Result<(), Refusal> {
        let is_streams = self.group.stored.is_streams();
        if self.group.stored.exists() && !is_streams {
            return Ok(());
        }
        let id = &self.id;
        let is_taken = is_streams || self.shard.is_share_group(id);
        if member_epoch == JOIN && !is_taken {
            return self.upgrade();
        }
        Err(Refusal::no_group(
            if is_taken || self.shard.groups.contains_key(id) {
                format!("Group {id} is not a consumer group.")
            } else if member_epoch < JOIN {
                format!("Group {id} not found.")
            } else {
                format!("Consumer group {id} not found.")
            },
        ))
    }

    /// Checks that the sender is a member or may become one, and lets a static member take its place again.
    /// `owns_nothing_else` tells whether the request names only what is assigned to the member.
    pub(in crate::state) fn admit(
        &mut self,
        request: &ConsumerHeartbeat,
        owns_nothing_else: impl FnOnce(&StoredGroup, &str) -> bool,
    ) -> Result<MemberId, Refusal> {
        let (member_id, instance_id) = (&request.member_id, request.instance_id.as_deref());
        let is_streams = self.group_type == GroupType::Streams;
        if request.epoch == JOIN || !is_streams {
            self.require_room(member_id, instance_id)?;
        }
        if request.epoch != JOIN {
            let known = self.find_member(member_id, instance_id)?;
            self.check_epoch(&known, request.epoch, owns_nothing_else)?;
            return Ok(known);
        }
        if let (Some(instance_id), Some(old_id)) = (instance_id, self.static_member(instance_id)) {
            let has_left = self.group.stored.current(&old_id).epoch == LEAVE_FOR_A_WHILE;
            // Kafka Streams rejoins with the same member id when it is fenced, or when the answer to its join is lost.
            if is_streams && !has_left && old_id == *member_id {
                return Ok(old_id);
            }
            if !has_left && !self.is_classic_member(&old_id) {
                return Err(Refusal::new(
                    ResponseError::UnreleasedInstanceId,
                    format!(
                        "Static member {member_id} with instance id {instance_id} cannot join the group because the \
                         instance id is owned by {old_id} member."
                    ),
                ));
            }
            self.replace_static_member(&old_id, member_id);
        }
        Ok(member_id.clone())
    }

    /// Checks the member epoch of a heartbeat. The previous epoch is also accepted if the member owns only what is
    /// assigned to it, because the response with the new epoch may have been lost.
    fn check_epoch(
        &self,
        member_id: &str,
        received: i32,
        owns_nothing_else: impl FnOnce(&StoredGroup, &str) -> bool,
    ) -> Result<(), Refusal> {
        let stored = &self.group.stored;
        let current = stored.current(member_id);
        let (known, is_previous) = (current.epoch, received == current.previous_epoch);
        if received == known
            || (received < known && is_previous && owns_nothing_else(stored, member_id))
        {
            return Ok(());
        }
        let kind = self.group_type.as_str();
        let relation = if received > known {
            "greater"
        } else {
            "smaller"
        };
        Err(Refusal::new(
            ResponseError::FencedMemberEpoch,
            format!(
                "The {kind} group member has a {relation} member epoch ({received}) than the one known by the group \
                 coordinator ({known}). The member must abandon all its partitions and rejoin."
            ),
        ))
    }
}

/// Returns the member's stored subscription, updated with the fields that `request` sets.
pub(in crate::state) fn merged(
    known: Option<&Subscription>,
    request: &ConsumerHeartbeat,
) -> Subscription {
    let known = known.cloned().unwrap_or_default();
    Subscription {
        instance_id: request.instance_id.clone().or(known.instance_id),
        rack_id: request.rack_id.clone().or(known.rack_id),
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        topics: request.topics.clone().unwrap_or(known.topics),
        regex: request.regex.clone().unwrap_or(known.regex),
        rebalance_timeout_ms: request
            .rebalance_timeout_ms
            .unwrap_or(known.rebalance_timeout_ms),
        assignor: request.assignor.clone().or(known.assignor),
        classic: None,
    }
}
