//! The steps of the consumer protocol (KIP-848).

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};
use kafka_protocol::messages::consumer_group_describe_response::{Assignment, DescribedGroup};
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest};

use super::step::{Partitions, Step};
use super::{GroupScript, LONG_MS, Member, text};
use crate::raw::{code, s, topic_name};

/// More rounds of heartbeats than any group needs to become stable.
pub(super) const MOST_ROUNDS: usize = 10;

impl GroupScript {
    /// `beat` sends only who the member is, `ack` also what it was last assigned, and `full` its time-out and topics too.
    /// Fields: `id`, `epoch`, `instance`, `rack`, `timeout`, `topics`, `regex`, `assignor`, `owned`.
    pub(super) fn beat(
        &mut self,
        member: &mut Member,
        verb: &str,
        step: &mut Step,
    ) -> Result<String> {
        step.assume("id", member.id.as_ref().unwrap_or(&member.name));
        match verb {
            "join" => {
                step.assume("epoch", 0);
                step.assume("owned", "");
            }
            "leave" => step.assume("epoch", -1),
            "ack" | "full" => step.assume("owned", text::partitions(&member.assigned)),
            _ => {}
        }
        if matches!(verb, "join" | "full") {
            step.assume("timeout", LONG_MS);
            step.assume("topics", member.topics.join(","));
        }
        let (id, epoch, instance) = member.identity(step)?;
        let topics = step.list("topics");
        let owned = step.partitions("owned")?.map(|owned| {
            let topics = owned.into_iter().map(|(topic, partitions)| {
                TopicPartitions::default()
                    .with_topic_id(self.topic_id(&topic))
                    .with_partitions(partitions)
            });
            topics.collect()
        });
        let names = |topics: &Vec<String>| topics.iter().map(|name| topic_name(name)).collect();
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(self.group_id(step))
            .with_member_id(s(&id))
            .with_member_epoch(epoch)
            .with_instance_id(instance.as_deref().map(s))
            .with_rack_id(step.text("rack").as_deref().map(s))
            .with_rebalance_timeout_ms(step.number("timeout", -1)?)
            .with_subscribed_topic_names(topics.as_ref().map(names))
            .with_subscribed_topic_regex(step.text("regex").as_deref().map(s))
            .with_server_assignor(step.text("assignor").as_deref().map(s))
            .with_topic_partitions(owned);
        let reply = member.call(step.number("v", 1)?, &request)?;
        let assigned = reply.assignment.map(|assignment| {
            let topics = assignment.topic_partitions.into_iter();
            text::sorted(topics.map(|topic| (self.topic_of(topic.topic_id), topic.partitions)))
        });
        let answer = format!(
            "{} id={} epoch={} interval={} assigned={}",
            text::error_with(reply.error_code, reply.error_message.as_ref()),
            text::nullable(reply.member_id.as_ref()),
            reply.member_epoch,
            reply.heartbeat_interval_ms,
            assigned.as_ref().map_or("null".to_owned(), text::bracketed),
        );
        if reply.error_code == code::NONE {
            self.learn_id(member, &id, reply.member_id.as_deref().unwrap_or_default());
            member.epoch = reply.member_epoch;
            member.sends_heartbeats = epoch >= 0;
            member.instance = instance.or(member.instance.take());
            if let Some(topics) = topics {
                member.topics = topics;
            }
            if let Some(assigned) = assigned {
                member.assigned = assigned;
            }
        }
        Ok(answer)
    }

    /// ConsumerGroupDescribe. Field: `groups`; word: `operations`.
    pub(super) fn describe(&mut self, step: &mut Step) -> Result<String> {
        let groups = self.described(step)?;
        Ok(Vec::from_iter(groups.iter().map(|group| self.description(group))).join("\n"))
    }

    fn described(&mut self, step: &mut Step) -> Result<Vec<DescribedGroup>> {
        let request = ConsumerGroupDescribeRequest::default()
            .with_group_ids(self.group_ids(step))
            .with_include_authorized_operations(step.flag("operations"));
        Ok(self.connection.call(step.number("v", 1)?, &request)?.groups)
    }

    fn description(&self, group: &DescribedGroup) -> String {
        let partitions = |assignment: &Assignment| {
            let topics = assignment.topic_partitions.iter().map(|topic| {
                let (by_id, name) = (self.topic_of(topic.topic_id), topic.topic_name.as_str());
                let name = if by_id == name {
                    by_id
                } else {
                    format!("{by_id} named {name}")
                };
                (name, topic.partitions.clone())
            });
            text::bracketed(&text::sorted(topics))
        };
        let members = group.members.iter().map(|member| {
            format!(
                "{} epoch={} assigned={} target={} type={} topics={} regex={} instance={} rack={} client={}{}",
                member.member_id,
                member.member_epoch,
                partitions(&member.assignment),
                partitions(&member.target_assignment),
                member.member_type,
                text::names(member.subscribed_topic_names.iter().map(|name| name.as_str())),
                text::nullable(member.subscribed_topic_regex.as_ref()),
                text::nullable(member.instance_id.as_ref()),
                text::nullable(member.rack_id.as_ref()),
                member.client_id,
                member.client_host,
            )
        });
        format!(
            "{} group={} state={} epoch={} assignment-epoch={} members={} assignor={} operations={:#x}{}",
            text::error_with(group.error_code, group.error_message.as_ref()),
            group.group_id.as_str(),
            group.group_state,
            group.group_epoch,
            group.assignment_epoch,
            group.members.len(),
            group.assignor_name,
            group.authorized_operations,
            self.indented(members),
        )
    }

    /// All members acknowledge in turn until the group is stable, and no partition may have two owners meanwhile.
    /// The answer names no partition, since those of `uniform` depend on random ids: it has the sizes of the assignments,
    /// and how many partitions members of the last `settle` have given up. With the word `named`, sizes are by member.
    pub(super) fn settle(&mut self, step: &mut Step) -> Result<String> {
        let names = Vec::from_iter(self.heartbeating().map(|member| member.name.clone()));
        for _ in 0..MOST_ROUNDS {
            for name in &names {
                self.ask(&format!("{name} ack => ok id="))?;
                let mut owned = BTreeSet::new();
                for partition in self
                    .heartbeating()
                    .flat_map(|member| each(&member.assigned))
                {
                    ensure!(owned.insert(partition), "{partition:?} has two owners");
                }
            }
            let groups = self.described(&mut Step::default())?;
            if let Some(group) = groups
                .iter()
                .find(|group| group.group_state.as_str() == "Stable")
            {
                // As clients do with what they have gained last.
                for name in &names {
                    self.ask(&format!("{name} ack => ok id="))?;
                }
                let sizes = self.sizes(step.flag("named"));
                let (epoch, moved) = (group.group_epoch, self.count_moves());
                return Ok(format!("epoch={epoch} sizes={sizes} given-up={moved}"));
            }
        }
        bail!("it does not become stable: {}", self.ask("describe")?)
    }

    pub(super) fn heartbeating(&self) -> impl Iterator<Item = &Member> {
        let members = self.members.iter();
        members
            .filter(|((group, _), member)| *group == self.group && member.sends_heartbeats)
            .map(|(_, member)| member)
    }

    pub(super) fn sizes(&self, named: bool) -> String {
        let sizes = Vec::from_iter(self.heartbeating().map(|member| {
            let size = each(&member.assigned).count();
            if named {
                format!("{}:{size}", member.name)
            } else {
                size.to_string()
            }
        }));
        text::names(sizes.iter().map(String::as_str))
    }

    pub(super) fn count_moves(&mut self) -> usize {
        let now = self
            .heartbeating()
            .map(|member| (member.name.clone(), member.assigned.clone()));
        let mut moved = 0;
        for (name, assigned) in Vec::from_iter(now) {
            let before = self
                .settled
                .insert((self.group.clone(), name), assigned.clone());
            let kept = BTreeSet::from_iter(each(&assigned));
            moved += before
                .iter()
                .flat_map(each)
                .filter(|old| !kept.contains(old))
                .count();
        }
        moved
    }
}

pub(super) fn each(partitions: &Partitions) -> impl Iterator<Item = (&str, i32)> {
    let topics = partitions.iter();
    topics.flat_map(|(topic, numbers)| numbers.iter().map(|number| (topic.as_str(), *number)))
}
