//! Members of the classic protocol inside a consumer group, during a migration.
//!
//! There is no join phase to wait for and no group leader. JoinGroup reconciles the member with its target assignment
//! and returns the member epoch as the generation. SyncGroup returns the member's partitions. Heartbeat tells the
//! member when to rejoin.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_config::settings::MigrationPolicy;
use kafka_protocol::ResponseError;

use super::PROTOCOL_TYPE;
use super::embedded::{ClassicSubscription, encode_assignment};
use super::stored::ConsumerGroupState;
use crate::ids::MemberId;
use crate::records::consumer::{ClassicMember, MemberState, Subscription};
use crate::state::change::Change;
use crate::state::{JoinReply, JoinRequest, SyncReply, SyncRequest};

impl Change<'_> {
    /// Handles JoinGroup for a consumer group that has members.
    pub(in crate::state) fn classic_join(
        &mut self,
        request: &JoinRequest,
    ) -> Result<JoinReply, ResponseError> {
        let is_new = request.member_id.is_empty();
        let member_id = if is_new {
            &request.new_member_id
        } else {
            &request.member_id
        };
        let instance_id = request.instance_id.as_deref();
        if self.cluster.config.migration_policy == MigrationPolicy::Disabled {
            return Err(ResponseError::InconsistentGroupProtocol);
        }
        self.require_room(member_id, instance_id)
            .map_err(|refusal| refusal.error)?;
        let first = request.protocols.first();
        let first = first
            .filter(|_| self.shares_protocol(request))
            .ok_or(ResponseError::InconsistentGroupProtocol)?;
        if is_new && instance_id.is_none() && request.requires_known_member_id {
            return Ok(JoinReply::error(ResponseError::MemberIdRequired, member_id));
        }
        let said = ClassicSubscription::read(&first.metadata, &self.cluster.image);
        let said = said.map_err(|error| {
            tracing::warn!(group = &*self.id, %error, "a member's subscription cannot be read");
            ResponseError::InconsistentGroupProtocol
        })?;
        let replaced = self.static_member(instance_id);
        if !is_new && instance_id.is_some() {
            self.find_member(member_id, instance_id)
                .map_err(|refusal| refusal.error)?;
        } else if let Some(old_id) = &replaced {
            self.replace_static_member(old_id, member_id);
        }
        let known = self.group.stored.members.get(member_id);
        let subscription = subscription(known.map(|known| &**known), request, &said);
        let is_new_subscription = self.subscribe(member_id, subscription);
        let downgrades = replaced.is_some() && self.may_downgrade_without(&[]);
        if !downgrades {
            self.update_target(&self.cluster.timing(&self.id));
        }
        self.reconcile(member_id, is_new_subscription, Some(&said.owned))
            .map_err(|refusal| refusal.error)?;

        let mut reply = JoinReply {
            generation: self.group.stored.current(member_id).epoch,
            protocol_type: Some(PROTOCOL_TYPE.into()),
            protocol_name: Some(first.name.clone()),
            member_id: member_id.clone(),
            ..JoinReply::default()
        };
        if downgrades {
            let is_settled = self.group.stored.state() == ConsumerGroupState::Stable;
            reply.protocol_name = self.downgrade(&[], !is_settled);
        } else {
            let to_sync_ms = i64::from(request.rebalance_timeout_ms);
            self.keep_alive(member_id, request.session_timeout_ms, |_, now_ms| {
                Some(now_ms + to_sync_ms)
            });
        }
        Ok(reply)
    }

    /// Whether the member has an assignor that all classic members have, as it must if the group becomes classic.
    fn shares_protocol(&self, request: &JoinRequest) -> bool {
        let mut shared = BTreeSet::from_iter(request.protocols.iter().map(|offer| &offer.name));
        let members = self.group.stored.members.values();
        for classic in members.filter_map(|member| member.classic.as_ref()) {
            let theirs = classic.protocols.iter().map(|(name, _)| name);
            shared = theirs.filter(|name| shared.contains(name)).collect();
        }
        &*request.protocol_type == PROTOCOL_TYPE && !shared.is_empty()
    }

    pub(in crate::state) fn classic_sync(
        &mut self,
        request: &SyncRequest,
    ) -> Result<SyncReply, ResponseError> {
        let instance_id = request.instance_id.as_deref();
        let (member_id, member, classic) =
            self.classic_member(&request.member_id, instance_id, request.generation)?;
        let differs = |claimed: &Option<Arc<str>>, actual: &str| {
            claimed.as_deref().is_some_and(|claimed| claimed != actual)
        };
        let first = classic.protocols.first().filter(|(name, _)| {
            !differs(&request.protocol_type, PROTOCOL_TYPE)
                && !differs(&request.protocol_name, name)
        });
        let (_, metadata) = first.ok_or(ResponseError::InconsistentGroupProtocol)?;
        let current = self.group.stored.current(&member_id);
        if current.epoch < self.group.stored.assignment_epoch()
            && current.state != MemberState::UnrevokedPartitions
        {
            self.expect_join(&member_id, &member, &classic);
            return Err(ResponseError::RebalanceInProgress);
        }
        let assignment = encode_assignment(current.assigned.keys(), metadata, &self.cluster.image);
        let assignment = assignment.map_err(|error| {
            tracing::warn!(group = &*self.id, %error, "cannot encode a member's assignment for the classic protocol");
            ResponseError::UnknownServerError
        })?;
        self.keep_alive(&member_id, classic.session_timeout_ms, |_, _| None);
        Ok(SyncReply {
            error: None,
            protocol_type: request.protocol_type.clone(),
            protocol_name: request.protocol_name.clone(),
            assignment,
        })
    }

    /// Handles a classic member's Heartbeat. This writes no record.
    pub(in crate::state) fn classic_heartbeat(
        &mut self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(), ResponseError> {
        let (member_id, member, classic) =
            self.classic_member(member_id, instance_id, generation)?;
        if self.can_step(&member_id) || self.has_nobody_to_assign() {
            self.expect_join(&member_id, &member, &classic);
            return Err(ResponseError::RebalanceInProgress);
        }
        self.keep_alive(&member_id, classic.session_timeout_ms, |running, _| running);
        Ok(())
    }

    fn classic_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(MemberId, Arc<Subscription>, ClassicMember), ResponseError> {
        let member_id = self.find_member(member_id, instance_id);
        let member_id = member_id.map_err(|refusal| refusal.error)?;
        let member = self.group.stored.members.get(&member_id);
        let (member, classic) = member
            .and_then(|member| Some((member.clone(), member.classic.clone()?)))
            .ok_or(ResponseError::UnknownMemberId)?;
        if generation != self.group.stored.current(&member_id).epoch {
            return Err(ResponseError::IllegalGeneration);
        }
        Ok((member_id, member, classic))
    }

    fn expect_join(
        &mut self,
        member_id: &MemberId,
        member: &Subscription,
        classic: &ClassicMember,
    ) {
        let to_join_ms = i64::from(member.rebalance_timeout_ms);
        self.keep_alive(member_id, classic.session_timeout_ms, |running, now_ms| {
            running.or(Some(now_ms + to_join_ms))
        });
    }

    /// Whether rejoining would move the member closer to its target assignment.
    fn can_step(&self, member_id: &str) -> bool {
        let (stored, owners) = (&self.group.stored, &self.group.index.owners);
        let current = stored.current(member_id);
        let is_with_another =
            |partition| !current.assigned.contains_key(partition) && owners.contains_key(partition);
        current.epoch < stored.assignment_epoch()
            || match current.state {
                MemberState::Stable => false,
                MemberState::UnreleasedPartitions => {
                    !stored.target(member_id).iter().any(is_with_another)
                }
                MemberState::UnrevokedPartitions | MemberState::Unknown(_) => true,
            }
    }

    /// Whether a classic member must rejoin so that a new target assignment is computed. Only ConsumerGroupHeartbeat
    /// and JoinGroup compute one, and a group with only classic members gets no ConsumerGroupHeartbeat.
    fn has_nobody_to_assign(&mut self) -> bool {
        self.group.has_only_classic_members()
            && match self.assignment_due_in_ms(&self.cluster.timing(&self.id)) {
                Some(due_in_ms) => due_in_ms == 0,
                None => self.has_new_metadata(),
            }
    }
}

fn subscription(
    known: Option<&Subscription>,
    request: &JoinRequest,
    said: &ClassicSubscription,
) -> Subscription {
    let known = known.cloned().unwrap_or_default();
    Subscription {
        instance_id: request.instance_id.clone().or(known.instance_id),
        rack_id: said.rack_id.clone().or(known.rack_id),
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        topics: Arc::new(said.topics.clone()),
        regex: Arc::default(),
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        assignor: known.assignor,
        classic: Some(ClassicMember::new(
            request.session_timeout_ms,
            &request.protocols,
        )),
    }
}
