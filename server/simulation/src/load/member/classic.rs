//! JoinGroup, SyncGroup, Heartbeat and LeaveGroup.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, Bytes};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::consumer_protocol_assignment::TopicPartition;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, HeartbeatRequest, JoinGroupRequest,
    JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};
use simulation_machine::now_ms;

use super::{Member, Protocol, group_id};
use crate::load::client::{Failure, Outcome, TIMEOUT_MS, usual_or_odd};
use crate::load::topics::Partition;
use crate::story;

/// Its assignments are text: a number that is unique to the proposal, and the names of partitions.
const OPAQUE_PROTOCOL: &str = "simulation";
const SESSION_TIMEOUT_MS: i32 = 4000;
const EMBEDDED_VERSION: i16 = 1;

impl Member {
    pub(super) async fn keep_classic_membership(&mut self) -> Outcome<()> {
        if self.is_active {
            match self.heartbeat().await {
                Err(Failure::Error(ResponseError::RebalanceInProgress)) => self.stop_reading(),
                outcome => return outcome,
            }
        }
        let joined = self.join().await?;
        self.sync(&joined).await?;
        self.is_active = true;
        Ok(())
    }

    /// The protocol type, which is also the name of its only protocol.
    fn protocol_name(&self) -> StrBytes {
        match self.protocol {
            Protocol::Opaque => OPAQUE_PROTOCOL.into(),
            _ => "consumer".into(),
        }
    }

    fn subscription(&self) -> Bytes {
        if self.protocol == Protocol::Opaque {
            return Bytes::new();
        }
        let topics = self
            .context
            .topics
            .iter()
            .filter(|topic| !topic.is_transient);
        let topics = topics.map(|topic| topic.name.into());
        embed(&ConsumerProtocolSubscription::default().with_topics(topics.collect()))
    }

    async fn join(&mut self) -> Outcome<JoinGroupResponse> {
        loop {
            let protocol = JoinGroupRequestProtocol::default()
                .with_name(self.protocol_name())
                .with_metadata(self.subscription());
            let rebalance_timeout_ms = usual_or_odd(&mut self.consumer.client.rng, TIMEOUT_MS);
            let request = JoinGroupRequest::default()
                .with_group_id(group_id())
                .with_member_id(self.id.clone())
                .with_group_instance_id(self.instance_id.clone())
                .with_session_timeout_ms(SESSION_TIMEOUT_MS)
                .with_rebalance_timeout_ms(rebalance_timeout_ms)
                .with_protocol_type(self.protocol_name())
                .with_protocols(vec![protocol]);
            let mut id = StrBytes::default();
            let outcome = self.call("join group", &request, |response| {
                id = response.member_id.clone();
                response.error_code
            });
            let outcome = outcome.await;
            self.note_unanswered(&outcome);
            match outcome {
                Err(Failure::Error(ResponseError::MemberIdRequired)) if self.id != id => {
                    self.id = id
                }
                Err(failure) => return Err(failure),
                Ok((response, _)) => {
                    (self.id, self.generation) = (id, response.generation_id);
                    return Ok(response);
                }
            }
        }
    }

    async fn sync(&mut self, joined: &JoinGroupResponse) -> Outcome<()> {
        let mut request = SyncGroupRequest::default()
            .with_group_id(group_id())
            .with_member_id(self.id.clone())
            .with_group_instance_id(self.instance_id.clone())
            .with_generation_id(self.generation)
            .with_protocol_type(Some(self.protocol_name()))
            .with_protocol_name(Some(self.protocol_name()));
        let mut partitions = self.subscribed().await;
        self.known_at_sync = partitions.len();
        if joined.leader == self.id {
            request.assignments = self.assign(joined, &mut partitions);
        }
        let (response, answer) = self
            .call("sync group", &request, |response| response.error_code)
            .await?;
        let names = if self.protocol == Protocol::Opaque {
            let assignment = String::from_utf8_lossy(&response.assignment);
            self.context.judge_group(|group, lost| {
                group.on_assigned(self.generation, &self.id, &assignment, answer, lost)
            });
            assignment.split(' ').map(str::to_owned).collect()
        } else {
            assigned_names(response.assignment)
        };
        partitions.retain(|partition| names.contains(&partition.to_string()));
        self.take_up(partitions.iter().map(Partition::id).collect(), answer);
        Ok(())
    }

    fn assign(
        &mut self,
        joined: &JoinGroupResponse,
        partitions: &mut [Partition],
    ) -> Vec<SyncGroupRequestAssignment> {
        self.consumer.client.rng.shuffle(partitions);
        let proposal = self.context.unique();
        let mut texts = BTreeMap::new();
        let assignments = joined.members.iter().enumerate().map(|(index, member)| {
            let own = partitions.iter().skip(index).step_by(joined.members.len());
            let assignment = if self.protocol == Protocol::Opaque {
                let names = Vec::from_iter(own.map(Partition::to_string));
                let text = format!("#{proposal} {}", names.join(" "));
                texts.insert(member.member_id.to_string(), text.clone());
                text.into()
            } else {
                let topics = own.map(|partition| {
                    TopicPartition::default()
                        .with_topic(partition.topic.wire_name())
                        .with_partitions(vec![partition.index])
                });
                embed(
                    &ConsumerProtocolAssignment::default()
                        .with_assigned_partitions(topics.collect()),
                )
            };
            SyncGroupRequestAssignment::default()
                .with_member_id(member.member_id.clone())
                .with_assignment(assignment)
        });
        let assignments = assignments.collect();
        let mut group = self.context.group.lock();
        group.on_proposed(self.generation, texts, now_ms());
        assignments
    }

    async fn heartbeat(&mut self) -> Outcome<()> {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id())
            .with_member_id(self.id.clone())
            .with_group_instance_id(self.instance_id.clone())
            .with_generation_id(self.generation);
        let asked_ms = now_ms();
        let outcome = self
            .call("heartbeat", &request, |response| response.error_code)
            .await;
        // Who is asked to join again is still a member, and keeps its partitions until it does.
        if let Ok(_) | Err(Failure::Error(ResponseError::RebalanceInProgress)) = outcome
            && let Some(coordinator) = self.coordinator
        {
            self.judge_confirmed(self.consumer.client.answer(coordinator, asked_ms));
        }
        outcome.map(drop)
    }

    pub(super) async fn leave_group(&mut self) -> Outcome<()> {
        let member = MemberIdentity::default().with_member_id(self.id.clone());
        let request = LeaveGroupRequest::default()
            .with_group_id(group_id())
            .with_members(vec![member]);
        self.call("leave group", &request, |response| response.error_code)
            .await
            .map(drop)
    }
}

fn embed(message: &impl Encodable) -> Bytes {
    let mut bytes = EMBEDDED_VERSION.to_be_bytes().to_vec();
    message
        .encode(&mut bytes, EMBEDDED_VERSION)
        .expect("the version has every field that is set");
    bytes.into()
}

/// A member that the leader has left out gets no bytes.
fn assigned_names(mut bytes: Bytes) -> BTreeSet<String> {
    let Ok(version) = bytes.try_get_i16() else {
        return BTreeSet::new();
    };
    let assignment = ConsumerProtocolAssignment::decode(&mut bytes, version)
        .unwrap_or_else(|error| story::fail("brokers keep to the protocol", error));
    let topics = assignment.assigned_partitions.iter();
    let names = topics.flat_map(|topic| {
        let indexes = topic.partitions.iter();
        indexes.map(|index| format!("{}-{index}", topic.topic.as_str()))
    });
    names.collect()
}
