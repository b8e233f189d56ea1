//! The steps of the classic protocol, with subscriptions and assignments as consumers encode them.

use anyhow::{Context, Result};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, DescribeGroupsRequest,
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
    consumer_protocol_assignment, consumer_protocol_subscription,
};
use kafka_protocol::protocol::{Decodable, Encodable};

use super::step::{self, Partitions, Step};
use super::{GroupScript, LONG_MS, Member, text};
use crate::raw::{code, s, topic_name};

const JOIN_GROUP: i16 = 9;
/// Of subscriptions and assignments.
const NEWEST_FORMAT: i16 = 3;

impl GroupScript {
    /// A member that is told to take an id joins again with it. With the word `parked` the answer is left for `joined`.
    /// Fields: `id`, `instance`, `session`, `timeout`, `type`, `protocols`, and `metadata` or those of a subscription:
    /// `topics`, `owned`, `rack`, `format`.
    pub(super) fn join_group(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let (id, generation, instance) = member.identity(step)?;
        if let Some(topics) = step.list("topics") {
            member.topics = topics;
        }
        let metadata = match step.text("metadata") {
            Some(metadata) => metadata.into(),
            None => subscription(member, generation, step)?,
        };
        step.assume("protocols", "range");
        let protocols = step.list("protocols").into_iter().flatten().map(|name| {
            JoinGroupRequestProtocol::default()
                .with_name(s(&name))
                .with_metadata(metadata.clone())
        });
        let mut request = JoinGroupRequest::default()
            .with_protocols(protocols.collect())
            .with_group_id(self.group_id(step))
            .with_member_id(s(&id))
            .with_group_instance_id(instance.as_deref().map(s))
            .with_session_timeout_ms(step.number("session", LONG_MS)?)
            .with_rebalance_timeout_ms(step.number("timeout", LONG_MS)?)
            .with_protocol_type(s(step.text("type").as_deref().unwrap_or("consumer")));
        let version = step.number("v", JOIN_GROUP)?;
        let mut answers = Vec::new();
        if id.is_empty() && instance.is_none() && version >= 4 {
            let reply = member.call(version, &request)?;
            answers.push(self.take_join(member, "", &reply));
            if reply.error_code != code::MEMBER_ID_REQUIRED {
                return Ok(answers.concat());
            }
            request.member_id = reply.member_id;
        }
        member.instance = instance;
        member.connection()?.send(version, &request)?;
        if !step.flag("parked") {
            let reply = member.connection()?.receive::<JoinGroupRequest>(version)?;
            answers.push(self.take_join(member, &request.member_id, &reply));
        }
        Ok(answers.join("\n"))
    }

    pub(super) fn joined(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let version = step.number("v", JOIN_GROUP)?;
        let reply = member.connection()?.receive::<JoinGroupRequest>(version)?;
        let sent = member.id.clone().unwrap_or_default();
        Ok(self.take_join(member, &sent, &reply))
    }

    fn take_join(&mut self, member: &mut Member, sent: &str, reply: &JoinGroupResponse) -> String {
        if [code::NONE, code::MEMBER_ID_REQUIRED].contains(&reply.error_code) {
            self.learn_id(member, sent, &reply.member_id);
            member.epoch = reply.generation_id;
        }
        let members = reply.members.iter().map(|member| {
            format!(
                "{} instance={} subscription=({})",
                member.member_id,
                text::nullable(member.group_instance_id.as_ref()),
                subscription_text(&member.metadata)
            )
        });
        format!(
            "{} id={} generation={} type={} protocol={} leader={} skip-assignment={}{}",
            text::error(reply.error_code),
            reply.member_id,
            reply.generation_id,
            text::nullable(reply.protocol_type.as_ref()),
            text::nullable(reply.protocol_name.as_ref()),
            reply.leader,
            reply.skip_assignment,
            self.indented(members),
        )
    }

    /// A leader's words are assignments, `name@t:0,1`. Fields: `id`, `epoch`, `instance`, `type`, `protocol`, `user-data`.
    pub(super) fn sync_group(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let (id, generation, instance) = member.identity(step)?;
        let user_data = step.text("user-data").map(Bytes::from);
        let assignments = step.other_words().into_iter().map(|word| {
            let (name, partitions) = word.split_once('@').context("an assignment lacks its @")?;
            let to = if name == member.name {
                id.clone()
            } else {
                self.id_of(name)
            };
            Ok(SyncGroupRequestAssignment::default()
                .with_member_id(s(&to))
                .with_assignment(assignment(
                    step::partitions(partitions)?,
                    user_data.clone(),
                )?))
        });
        let request = SyncGroupRequest::default()
            .with_assignments(assignments.collect::<Result<_>>()?)
            .with_group_id(self.group_id(step))
            .with_member_id(s(&id))
            .with_generation_id(generation)
            .with_group_instance_id(instance.as_deref().map(s))
            .with_protocol_type(Some(s(step.text("type").as_deref().unwrap_or("consumer"))))
            .with_protocol_name(Some(s(step.text("protocol").as_deref().unwrap_or("range"))));
        let reply = member.call(step.number("v", 5)?, &request)?;
        if let Some((_, assignment)) = decoded(&reply.assignment) {
            member.assigned = assigned(&assignment);
        }
        Ok(format!(
            "{} type={} protocol={} assignment=({})",
            text::error(reply.error_code),
            text::nullable(reply.protocol_type.as_ref()),
            text::nullable(reply.protocol_name.as_ref()),
            assignment_text(&reply.assignment),
        ))
    }

    /// Fields: `id`, `epoch`, `instance`.
    pub(super) fn heartbeat(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let (id, generation, instance) = member.identity(step)?;
        let request = HeartbeatRequest::default()
            .with_group_id(self.group_id(step))
            .with_member_id(s(&id))
            .with_generation_id(generation)
            .with_group_instance_id(instance.as_deref().map(s));
        Ok(text::error(
            member.call(step.number("v", 4)?, &request)?.error_code,
        ))
    }

    /// Each word is a member: `name`, `name/instance` or `/instance`.
    pub(super) fn leave_group(&mut self, step: &mut Step) -> Result<String> {
        let mut members = Vec::from_iter(step.other_words().iter().map(|word| {
            let (name, instance) = match word.split_once('/') {
                Some((name, instance)) => (name, Some(s(instance))),
                None => (word.as_str(), None),
            };
            MemberIdentity::default()
                .with_member_id(s(&self.id_of(name)))
                .with_group_instance_id(instance)
        }));
        let mut request = LeaveGroupRequest::default().with_group_id(self.group_id(step));
        let version = step.number("v", 5)?;
        match version {
            ..3 => request.member_id = members.pop().context("no member")?.member_id,
            _ => request.members = members,
        }
        let reply = self.connection.call(version, &request)?;
        let members = reply.members.iter().map(|member| {
            let instance = text::nullable(member.group_instance_id.as_ref());
            let error = text::error(member.error_code);
            format!("\n  {}/{instance} {error}", member.member_id)
        });
        Ok(text::error(reply.error_code) + &String::from_iter(members))
    }

    /// Field: `groups`.
    pub(super) fn describe_groups(&mut self, step: &mut Step) -> Result<String> {
        let request = DescribeGroupsRequest::default().with_groups(self.group_ids(step));
        let reply = self.connection.call(step.number("v", 6)?, &request)?;
        let groups = reply.groups.iter().map(|group| {
            let members = group.members.iter().map(|member| {
                format!(
                    "{} instance={} client={}{} subscription=({}) assignment=({})",
                    member.member_id,
                    text::nullable(member.group_instance_id.as_ref()),
                    member.client_id,
                    member.client_host,
                    subscription_text(&member.member_metadata),
                    assignment_text(&member.member_assignment),
                )
            });
            format!(
                "{} group={} state={} members={} type={} protocol={}{}",
                text::error_with(group.error_code, group.error_message.as_ref()),
                group.group_id.as_str(),
                group.group_state,
                group.members.len(),
                group.protocol_type,
                group.protocol_data,
                self.indented(members),
            )
        });
        Ok(Vec::from_iter(groups).join("\n"))
    }
}

fn subscription(member: &Member, generation: i32, step: &mut Step) -> Result<Bytes> {
    step.assume("owned", text::partitions(&member.assigned));
    let owned = step.partitions("owned")?.into_iter().flatten();
    let owned = owned.map(|(topic, partitions)| {
        consumer_protocol_subscription::TopicPartition::default()
            .with_topic(topic_name(&topic))
            .with_partitions(partitions)
    });
    let subscription = ConsumerProtocolSubscription::default()
        .with_topics(member.topics.iter().map(|topic| s(topic)).collect())
        .with_owned_partitions(owned.collect())
        .with_generation_id(generation)
        .with_rack_id(step.text("rack").as_deref().map(s));
    encoded(&subscription, step.number("format", NEWEST_FORMAT)?)
}

fn assignment(partitions: Partitions, user_data: Option<Bytes>) -> Result<Bytes> {
    let topics = partitions.into_iter().map(|(topic, partitions)| {
        consumer_protocol_assignment::TopicPartition::default()
            .with_topic(topic_name(&topic))
            .with_partitions(partitions)
    });
    let assignment = ConsumerProtocolAssignment::default()
        .with_assigned_partitions(topics.collect())
        .with_user_data(user_data);
    encoded(&assignment, NEWEST_FORMAT)
}

fn encoded(message: &impl Encodable, format: i16) -> Result<Bytes> {
    let mut bytes = BytesMut::new();
    bytes.put_i16(format);
    message.encode(&mut bytes, format)?;
    Ok(bytes.freeze())
}

fn decoded<M: Decodable>(bytes: &Bytes) -> Option<(i16, M)> {
    let mut bytes = bytes.clone();
    let format = bytes.try_get_i16().ok()?;
    let message = M::decode(&mut bytes, format).ok()?;
    bytes.is_empty().then_some((format, message))
}

fn assigned(assignment: &ConsumerProtocolAssignment) -> Partitions {
    let topics = assignment.assigned_partitions.iter();
    text::sorted(topics.map(|topic| (topic.topic.to_string(), topic.partitions.clone())))
}

fn assignment_text(bytes: &Bytes) -> String {
    let Some((format, assignment)) = decoded(bytes) else {
        return bytes.escape_ascii().to_string();
    };
    let partitions = text::partitions(&assigned(&assignment));
    format!(
        "[{partitions}] format={format} user-data={:?}",
        assignment.user_data
    )
}

fn subscription_text(bytes: &Bytes) -> String {
    let Some((format, subscription)) = decoded::<ConsumerProtocolSubscription>(bytes) else {
        return bytes.escape_ascii().to_string();
    };
    let owned = subscription.owned_partitions.into_iter();
    let owned = text::sorted(owned.map(|topic| (topic.topic.to_string(), topic.partitions)));
    format!(
        "{} owned=[{}] generation={} rack={} format={format}",
        text::names(subscription.topics.iter().map(|topic| topic.as_str())),
        text::partitions(&owned),
        subscription.generation_id,
        text::nullable(subscription.rack_id.as_ref()),
    )
}
