//! Online upgrade of a classic group to a consumer group, and the downgrade back. Each is written as one batch.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use highwater_replication::cluster::ClusterImage;

use super::PROTOCOL_TYPE;
use super::embedded::{ClassicAssignment, ClassicSubscription, encode_assignment};
use super::request::Refusal;
use crate::ids::{MemberId, Partitions};
use crate::records::ConsumerRecord;
use crate::records::consumer::{
    ClassicMember, CurrentAssignment, GroupEpoch, MemberState, Subscription, TargetEpoch,
};
use crate::state::change::Change;
use crate::state::{Group, GroupState, Member, MemberProtocol};

const MALFORMED: &str = "the embedded consumer protocol is malformed.";
const CUSTOM_ASSIGNOR: &str = "an unsupported custom assignor is in use. Please refer to the documentation or switch \
                               to a default assignor before re-attempting the upgrade.";

/// A member of a classic group as a consumer group will have it.
struct Upgraded {
    id: MemberId,
    subscription: Subscription,
    partitions: Partitions,
}

impl ClassicMember {
    pub(super) fn new(session_timeout_ms: i32, protocols: &[MemberProtocol]) -> Self {
        let pair = |protocol: &MemberProtocol| (protocol.name.clone(), protocol.metadata.clone());
        ClassicMember {
            session_timeout_ms,
            protocols: protocols.iter().map(pair).collect(),
        }
    }
}

impl Change<'_> {
    /// Replaces the classic group of this id, if any, with a consumer group. Its members keep their assignments.
    pub(super) fn upgrade(&mut self) -> Result<(), Refusal> {
        let Some(classic) = self.shard.groups.get(&self.id) else {
            return Ok(());
        };
        if classic.members.is_empty() {
            self.remove_classic_group();
            return Ok(());
        }
        let (generation, is_stable) = (classic.generation, classic.state == GroupState::Stable);
        let members = self.upgraded_members(classic).map_err(|reason| {
            let id = &self.id;
            Refusal::no_group(format!(
                "Cannot upgrade classic group {id} to consumer group because {reason}"
            ))
        })?;
        self.note(format!(
            "classic group becomes a consumer group in epoch {generation}"
        ));
        self.remove_classic_group();
        self.put_upgraded(&members, generation);
        if !is_stable {
            // The classic group was rebalancing, so its assignment is incomplete. A new one is needed even if the
            // joining member only replaces an existing one.
            self.raise_epoch();
        }
        self.start_sessions();
        Ok(())
    }

    fn upgraded_members(&self, classic: &Group) -> Result<Vec<Upgraded>, &'static str> {
        let config = &self.cluster.config;
        if !config.migration_policy.allows_upgrade() {
            Err("online upgrade is disabled.")
        } else if !classic.uses_consumer_protocol() {
            Err("the group does not use the consumer embedded protocol.")
        } else if classic.members.len() > config.max_size {
            Err("the group size exceeds the consumer group maximum size.")
        } else {
            read_members(classic, &self.cluster.image)
        }
    }

    fn put_upgraded(&mut self, members: &[Upgraded], epoch: i32) {
        for member in members {
            let subscription = Some(Arc::new(member.subscription.clone()));
            self.put(ConsumerRecord::Member(member.id.clone(), subscription));
        }
        let metadata_hash = self.metadata_hash();
        self.put(ConsumerRecord::Group(Some(GroupEpoch {
            epoch,
            metadata_hash,
        })));
        for member in members {
            let target = Some(Arc::new(member.partitions.clone()));
            self.put(ConsumerRecord::Target(member.id.clone(), target));
        }
        self.put(ConsumerRecord::TargetMetadata(Some(TargetEpoch {
            epoch,
            timestamp_ms: 0,
        })));
        for member in members {
            let partitions = member.partitions.iter();
            let current = CurrentAssignment {
                epoch,
                previous_epoch: epoch,
                state: MemberState::Stable,
                assigned: partitions.map(|partition| (*partition, epoch)).collect(),
                pending_revocation: Default::default(),
            };
            self.put_current(&member.id, current);
        }
    }

    /// Whether the group can be downgraded to a classic group once the members in `leaving` are removed.
    pub(super) fn may_downgrade_without(&self, leaving: &[MemberId]) -> bool {
        let members = self.group.stored.members.len();
        let staying = members - leaving.len();
        let classic_leaving = leaving.iter().filter(|id| self.is_classic_member(id));
        self.group.index.classic_members - classic_leaving.count() == staying
            && (1..=self.shard.config.max_size).contains(&staying)
            && self.cluster.config.migration_policy.allows_downgrade()
            && (self.group.too_large_to_downgrade).is_none_or(|too_many| members < too_many)
    }

    /// Replaces the group with a classic group of the remaining members, and returns the protocol selected for them.
    pub(super) fn downgrade(&mut self, leaving: &[MemberId], rebalances: bool) -> Option<Arc<str>> {
        let (stored, image) = (&self.group.stored, &self.cluster.image);
        let mut group = Group::new(self.id.clone(), self.now.wall_ms);
        group.state = GroupState::Stable;
        group.protocol_type = Some(PROTOCOL_TYPE.into());
        group.generation = stored.epoch();
        let leaving = BTreeSet::from_iter(leaving);
        let staying = stored
            .members
            .iter()
            .filter(|(id, _)| !leaving.contains(id));
        for member in staying.filter_map(|(id, member)| classic_member(id, member)) {
            group.add(member);
        }
        group.protocol_name = group.select_protocol();
        group.subscribed_topics = group.compute_subscribed_topics();
        for member in group.members.values_mut() {
            // Use the current assignment, because another member may still own part of the target.
            let assigned = stored.current(&member.id).assigned.keys();
            let metadata = member.metadata(group.protocol_name.as_deref());
            member.assignment =
                encode_assignment(assigned, &metadata, image).unwrap_or_else(|error| {
                    tracing::warn!(
                        group = &*self.id, %error,
                        "cannot encode a member's assignment for the classic protocol"
                    );
                    Bytes::new()
                });
        }
        if rebalances {
            group.mark_as_unbalanced();
        }
        let generation = group.generation;
        self.note(format!(
            "consumer group becomes a classic group in generation {generation}"
        ));
        let protocol_name = group.protocol_name.clone();
        self.delete_consumer_group();
        self.create_classic_group(group);
        protocol_name
    }
}

/// Converts the members of a classic group. Each keeps its assigned partitions. A cooperative member keeps consuming
/// during a rebalance and briefly after it, so it also keeps the partitions that it reported as owned, unless another
/// member has them.
fn read_members(classic: &Group, image: &ClusterImage) -> Result<Vec<Upgraded>, &'static str> {
    let (mut members, mut claims) = (Vec::new(), Vec::new());
    let mut taken = Partitions::new();
    for member in classic.members.values() {
        let assignment = ClassicAssignment::read(&member.assignment, image).or(Err(MALFORMED))?;
        if assignment.has_user_data {
            return Err(CUSTOM_ASSIGNOR);
        }
        let is_chosen =
            |protocol: &&MemberProtocol| Some(&protocol.name) == classic.protocol_name.as_ref();
        let protocol = member.protocols.iter().find(is_chosen);
        let protocol = protocol.or(member.protocols.first()).ok_or(MALFORMED)?;
        let said = ClassicSubscription::read(&protocol.metadata, image).or(Err(MALFORMED))?;
        claims.push((Reverse(said.generation), members.len(), said.owned));
        let partitions = assignment.partitions.into_iter();
        members.push(Upgraded {
            id: member.id.clone(),
            subscription: Subscription {
                instance_id: member.instance_id.clone(),
                rack_id: said.rack_id,
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                topics: Arc::new(said.topics),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                classic: Some(ClassicMember::new(
                    member.session_timeout_ms,
                    &member.protocols,
                )),
                ..Subscription::default()
            },
            partitions: partitions
                .filter(|partition| taken.insert(*partition))
                .collect(),
        });
    }
    claims.sort();
    for (_, place, owned) in claims {
        let unclaimed = owned
            .into_iter()
            .filter(|partition| taken.insert(*partition));
        members[place].partitions.extend(unclaimed);
    }
    Ok(members)
}

fn classic_member(id: &MemberId, member: &Subscription) -> Option<Member> {
    let classic = member.classic.as_ref()?;
    let protocols = classic.protocols.iter().cloned();
    Some(Member {
        id: id.clone(),
        instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        session_timeout_ms: classic.session_timeout_ms,
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        protocols: protocols
            .map(|(name, metadata)| MemberProtocol { name, metadata })
            .collect(),
        assignment: Bytes::new(),
        awaiting_join: None,
        awaiting_sync: None,
        is_new: false,
        heartbeat_deadline_ms: 0,
        timer_at_ms: None,
    })
}
