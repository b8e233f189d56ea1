//! The steps about the members and offsets of share groups. An answer has the names of errors, not their messages.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use kafka_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use kafka_protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::share_group_describe_response::Member as DescribedMember;
use kafka_protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequest, ShareGroupDescribeRequest, ShareGroupHeartbeatRequest,
    TopicName,
};
use uuid::Uuid;

use super::step::Step;
use super::{GroupScript, Member, text, until};
use crate::raw::{ShareMember, code, s, topic_name};

impl GroupScript {
    /// `queue COUNT` makes the group's own topic, and waits until its partitions have state, by a member that comes and
    /// goes. Each field is a setting of the group, which begins at the earliest offset unless one says otherwise.
    pub(super) fn queue(&mut self, step: &mut Step) -> Result<String> {
        let (group, count) = (self.group.clone(), step.word()?.parse::<usize>()?);
        self.ask(&format!("topic {group} {count}"))?;
        step.assume("share.auto.offset.reset", "earliest");
        let set = self.set(step)?;
        ensure!(set.starts_with("ok"), "{set}");
        let mut member = ShareMember::new(&group, "first", &[&group]);
        until("the partitions have state", || {
            let reply = member.heartbeat(&mut self.connection)?;
            ensure!(reply.error_code == code::NONE, "{reply:?}");
            Ok(member.assigned.len() == count)
        })?;
        member.epoch = -1;
        member.heartbeat(&mut self.connection)?;
        Ok(String::new())
    }

    /// ShareGroupHeartbeat. Fields: `id`, `epoch`, `rack`, `topics`.
    pub(super) fn share_beat(
        &mut self,
        member: &mut Member,
        verb: &str,
        step: &mut Step,
    ) -> Result<String> {
        match verb {
            "share-join" => {
                step.assume("epoch", 0);
                step.assume("topics", &self.group);
            }
            "share-leave" => step.assume("epoch", -1),
            _ => {}
        }
        let epoch = step.number("epoch", member.epoch)?;
        let topics = step.list("topics");
        let names = topics.map(|names| names.iter().map(|name| topic_name(name)).collect());
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(self.group_id(step))
            .with_member_id(s(&step.text("id").unwrap_or(member.name.clone())))
            .with_member_epoch(epoch)
            .with_rack_id(step.text("rack").as_deref().map(s))
            .with_subscribed_topic_names(names);
        let reply = member.call(1, &request)?;
        let assigned = reply.assignment.map(|assignment| {
            let topics = assignment.topic_partitions.into_iter();
            text::sorted(topics.map(|topic| (self.topic_of(topic.topic_id), topic.partitions)))
        });
        let answer = format!(
            "{} id={} epoch={} interval={} assigned={}",
            text::error(reply.error_code),
            text::nullable(reply.member_id.as_ref()),
            reply.member_epoch,
            reply.heartbeat_interval_ms,
            assigned.as_ref().map_or("null".to_owned(), text::bracketed),
        );
        if reply.error_code == code::NONE {
            member.epoch = reply.member_epoch;
            member.sends_heartbeats = epoch >= 0;
            if let Some(assigned) = assigned {
                member.assigned = assigned;
            }
        }
        Ok(answer)
    }

    /// Each member sends a heartbeat. Who gets what is the assignor's choice, so the answer has the sizes of the
    /// assignments, and for each topic how many members its partitions have.
    pub(super) fn share_settle(&mut self) -> Result<String> {
        for name in Vec::from_iter(self.heartbeating().map(|member| member.name.clone())) {
            self.ask(&format!("{name} share-beat => ok id="))?;
        }
        let mut members = BTreeMap::<_, i32>::new();
        for (topic, numbers) in self.heartbeating().flat_map(|member| &member.assigned) {
            for number in numbers {
                *members.entry((topic, number)).or_default() += 1;
            }
        }
        let members = members.iter();
        let members =
            text::sorted(members.map(|((topic, _), count)| ((*topic).clone(), vec![*count])));
        let (sizes, members) = (self.sizes(false), text::partitions(&members));
        Ok(format!("sizes={sizes} members={members}"))
    }

    /// ShareGroupDescribe. Field: `groups`; word: `operations`.
    pub(super) fn share_describe(&mut self, step: &mut Step) -> Result<String> {
        let request = ShareGroupDescribeRequest::default()
            .with_group_ids(self.group_ids(step))
            .with_include_authorized_operations(step.flag("operations"));
        let groups = self.connection.call(1, &request)?.groups;
        let groups = groups.iter().map(|group| {
            format!(
                "{} group={} state={} epoch={} assignment-epoch={} assignor={} operations={:#x}{}",
                text::error(group.error_code),
                group.group_id.as_str(),
                group.group_state,
                group.group_epoch,
                group.assignment_epoch,
                group.assignor_name,
                group.authorized_operations,
                self.indented(
                    group
                        .members
                        .iter()
                        .map(|member| self.described_member(member))
                ),
            )
        });
        Ok(text::lines(groups))
    }

    fn described_member(&self, member: &DescribedMember) -> String {
        let topics = member.assignment.topic_partitions.iter();
        let assigned = topics.map(|topic| {
            let name = self.named(topic.topic_id, &topic.topic_name);
            (name, topic.partitions.clone())
        });
        format!(
            "{} epoch={} assigned={} topics={} rack={} client={}{}",
            member.member_id,
            member.member_epoch,
            text::bracketed(&text::sorted(assigned)),
            text::names(
                member
                    .subscribed_topic_names
                    .iter()
                    .map(|name| name.as_str())
            ),
            text::nullable(member.rack_id.as_ref()),
            member.client_id,
            member.client_host,
        )
    }

    /// The name, and the id too unless it is that topic's.
    fn named(&self, id: Uuid, name: &TopicName) -> String {
        match (self.topic_of(id), name.as_str()) {
            (by_id, name) if by_id == name => by_id,
            (_, name) if id.is_nil() => format!("{name} without id"),
            (by_id, name) => format!("{by_id} named {name}"),
        }
    }

    /// DescribeShareGroupOffsets, for all partitions unless the field `of` names some. Field: `groups`. With the word
    /// `lags` the start offsets are left out.
    pub(super) fn share_offsets(&mut self, step: &mut Step) -> Result<String> {
        let topics = step.partitions("of")?.map(|partitions| {
            Vec::from_iter(partitions.into_iter().map(|(topic, numbers)| {
                DescribeShareGroupOffsetsRequestTopic::default()
                    .with_topic_name(topic_name(&topic))
                    .with_partitions(numbers)
            }))
        });
        let groups = self.group_ids(step).into_iter().map(|group| {
            DescribeShareGroupOffsetsRequestGroup::default()
                .with_group_id(group)
                .with_topics(topics.clone())
        });
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(groups.collect());
        let version = step.number("v", 1)?;
        let reply = self.connection.call(version, &request)?;
        let only_lags = step.flag("lags");
        let groups = reply.groups.iter().map(|group| {
            let mut lines = Vec::new();
            for topic in &group.topics {
                for found in &topic.partitions {
                    let name = self.named(topic.topic_id, &topic.topic_name);
                    let (number, error) = (found.partition_index, text::error(found.error_code));
                    let mut line = format!("{name}:{number} {error}");
                    if !only_lags {
                        line += &format!(" start={}", found.start_offset);
                    }
                    line.extend((version >= 1).then(|| format!(" lag={}", found.lag)));
                    lines.push(format!("{line} leader-epoch={}", found.leader_epoch));
                }
            }
            let (error, id) = (text::error(group.error_code), group.group_id.as_str());
            format!("{error} group={id}{}", self.indented(lines))
        });
        Ok(text::lines(groups))
    }

    /// AlterShareGroupOffsets: `share-alter OFFSET`. Fields: `of`, `group`.
    pub(super) fn share_alter(&mut self, step: &mut Step) -> Result<String> {
        let offset = step.word()?.parse().context("no offset")?;
        let topics = self.partitions_or_own(step, "of")?.into_iter();
        let topics = topics.map(|(topic, numbers)| {
            let partitions = numbers.into_iter().map(|number| {
                AlterShareGroupOffsetsRequestPartition::default()
                    .with_partition_index(number)
                    .with_start_offset(offset)
            });
            AlterShareGroupOffsetsRequestTopic::default()
                .with_topic_name(topic_name(&topic))
                .with_partitions(partitions.collect())
        });
        let topics = topics.collect();
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(self.group_id(step))
            .with_topics(topics);
        let reply = self.connection.call(0, &request)?;
        let lines = reply.responses.iter().flat_map(|topic| {
            let name = self.named(topic.topic_id, &topic.topic_name);
            topic.partitions.iter().map(move |found| {
                format!(
                    "{name}:{} {}",
                    found.partition_index,
                    text::error(found.error_code)
                )
            })
        });
        Ok(text::error(reply.error_code) + &self.indented(lines))
    }

    /// DeleteShareGroupOffsets. Fields: `topics`, `group`.
    pub(super) fn share_delete(&mut self, step: &mut Step) -> Result<String> {
        let topics = step.list("topics").unwrap_or(vec![self.group.clone()]);
        let topics = topics.iter().map(|topic| {
            DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic_name(topic))
        });
        let request = DeleteShareGroupOffsetsRequest::default()
            .with_group_id(self.group_id(step))
            .with_topics(topics.collect());
        let reply = self.connection.call(0, &request)?;
        let lines = reply.responses.iter().map(|topic| {
            let name = self.named(topic.topic_id, &topic.topic_name);
            format!("{name} {}", text::error(topic.error_code))
        });
        Ok(text::error(reply.error_code) + &self.indented(lines))
    }
}
