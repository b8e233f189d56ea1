//! The steps about the members of Streams groups (KIP-1071). Tasks are written as partitions are, with subtopologies for
//! topics. An answer has the names of errors, not their messages.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail, ensure};

use super::consumer::{MOST_ROUNDS, each};
use super::step::{Partitions, Step};
use super::topology::key_value;
use super::{GroupScript, LONG_MS, Member, text};
use crate::raw::messages::streams::{
    Assignment, DescribeRequest, DescribedGroup, DescribedMember, DescribedSubtopology,
    DescriptionUpdateRequest, Endpoint, EndpointToPartitions, HeartbeatRequest, HeartbeatResponse,
    KeyValue, Status, TaskIds, TaskOffset, TopicInfo, TopicPartitions, Topology,
};
use crate::raw::{StreamsMember, code};

impl GroupScript {
    /// StreamsGroupHeartbeat. `streams-beat` sends only who the member is, `streams-ack` also the tasks that it was last
    /// assigned. Fields: `id`, `epoch`, `instance`, `rack`, `timeout`, `topology` (its epoch), `active`, `standby`,
    /// `warmup`, `process`, `endpoint=HOST:PORT`, `tags=KEY:VALUE`, `offsets=0:1:OFFSET`, `end-offsets`; word: `shutdown`.
    /// These words add to the answer: `details` of the status, `endpoints`, `settings`, and `lists` of tasks that
    /// are only repeated.
    pub(super) fn streams_beat(
        &mut self,
        member: &mut Member,
        verb: &str,
        step: &mut Step,
    ) -> Result<String> {
        step.assume("id", &member.name);
        match verb {
            "streams-join" => {
                step.assume("epoch", 0);
                step.assume("timeout", LONG_MS);
                step.assume("topology", 0);
                step.assume("process", &member.name);
                for list in ["active", "standby", "warmup", "tags"] {
                    step.assume(list, "");
                }
            }
            "streams-ack" => {
                step.assume("active", text::partitions(&member.assigned));
                step.assume("standby", text::partitions(&member.standby));
                step.assume("warmup", "");
            }
            "streams-leave" => step.assume("epoch", -1),
            _ => {}
        }
        let request = self.streams_request(member, step)?;
        let mut reply = member.call(step.number("v", 1)?, &request)?;
        if !step.flag("lists") && is_repeated(member, &request, &reply) {
            (reply.active_tasks, reply.standby_tasks, reply.warmup_tasks) = (None, None, None);
        }
        if reply.error_code == code::NONE {
            member.id = Some(request.member_id);
            member.epoch = reply.member_epoch;
            member.endpoint_epoch = reply.endpoint_information_epoch;
            member.sends_heartbeats = request.member_epoch >= 0;
            member.instance = request.instance_id.or(member.instance.take());
            member.process = request.process_id.or(member.process.take());
            if let (Some(active), Some(standby)) = (&reply.active_tasks, &reply.standby_tasks) {
                (member.assigned, member.standby) = (tasks(active), tasks(standby));
            }
        }
        Ok(self.streams_answer(&reply, step))
    }

    fn streams_request(&self, member: &Member, step: &mut Step) -> Result<HeartbeatRequest> {
        let (member_id, member_epoch, instance_id) = member.identity(step)?;
        let topology = |epoch| Topology {
            epoch,
            ..self.topology.clone()
        };
        let topology_epoch = step.text("topology").map(|epoch| epoch.parse());
        Ok(HeartbeatRequest {
            group_id: self.group_id(step).to_string(),
            member_id,
            member_epoch,
            endpoint_information_epoch: member.endpoint_epoch,
            instance_id,
            rack_id: step.text("rack"),
            rebalance_timeout_ms: step.number("timeout", -1)?,
            topology: topology_epoch.transpose()?.map(topology),
            active_tasks: step.partitions("active")?.map(task_ids),
            standby_tasks: step.partitions("standby")?.map(task_ids),
            warmup_tasks: step.partitions("warmup")?.map(task_ids),
            process_id: step.text("process"),
            user_endpoint: step.text("endpoint").as_deref().map(endpoint).transpose()?,
            client_tags: parsed(step.list("tags"), key_value)?,
            task_offsets: parsed(step.list("offsets"), task_offset)?,
            task_end_offsets: parsed(step.list("end-offsets"), task_offset)?,
            shutdown_application: step.flag("shutdown"),
        })
    }

    fn streams_answer(&self, reply: &HeartbeatResponse, step: &mut Step) -> String {
        let mut answer = format!(
            "{} epoch={}",
            text::error(reply.error_code),
            reply.member_epoch
        );
        let code = |status: &Status| status.status_code.to_string();
        let codes = |all: &Vec<_>| format!("[{}]", listed(all, code));
        answer += &format!(" status={}", or_null(reply.status.as_ref().map(codes)));
        for (role, tasks) in [
            ("active", &reply.active_tasks),
            ("standby", &reply.standby_tasks),
            ("warmup", &reply.warmup_tasks),
        ] {
            answer.extend(
                tasks
                    .iter()
                    .map(|tasks| format!(" {role}={}", shown_tasks(tasks))),
            );
        }
        if step.flag("settings") {
            answer += &format!(
                " id={} interval={} offset-interval={} lag={} legacy-lag={} describe-it={}",
                reply.member_id,
                reply.heartbeat_interval_ms,
                reply.task_offset_interval_ms,
                reply.acceptable_recovery_lag,
                reply.acceptable_recovery_lag_legacy,
                reply.topology_description_required,
            );
        }
        if step.flag("endpoints") {
            let all = reply.partitions_by_user_endpoint.as_ref();
            answer += &format!(" endpoints={}", or_null(all.map(Vec::len)));
            answer += &self.indented(all.into_iter().flatten().map(shown_endpoint));
        }
        if step.flag("details") {
            let all = reply.status.iter().flatten();
            answer += &self.indented(all.map(|status| status.status_detail.clone()));
        }
        answer
    }

    /// All members acknowledge in turn until the group is stable. Meanwhile no task may be active twice, or twice in
    /// one process. Who gets what is the assignor's choice, so the answer has how many active tasks the members have,
    /// how many standbys there are, and how many active tasks members of the last `streams-settle` have given up.
    pub(super) fn streams_settle(&mut self) -> Result<String> {
        let names = Vec::from_iter(self.heartbeating().map(|member| member.name.clone()));
        for _ in 0..MOST_ROUNDS {
            for name in &names {
                self.ask(&format!("{name} streams-ack => ok epoch="))?;
                let (mut active, mut held) = (BTreeSet::new(), BTreeSet::new());
                for member in self.heartbeating() {
                    for task in each(&member.assigned) {
                        ensure!(active.insert(task), "{task:?} is active twice");
                    }
                    for task in each(&member.assigned).chain(each(&member.standby)) {
                        let process = &member.process;
                        ensure!(
                            held.insert((process, task)),
                            "{process:?} has {task:?} twice"
                        );
                    }
                }
            }
            let group = StreamsMember::describe(&mut self.connection, &self.group)?;
            if group.group_state == "Stable" {
                let standbys = self.heartbeating().flat_map(|member| each(&member.standby));
                let (sizes, standbys) = (self.sizes(false), standbys.count());
                let (epoch, moved) = (group.group_epoch, self.count_moves());
                return Ok(format!(
                    "epoch={epoch} sizes={sizes} standbys={standbys} given-up={moved}"
                ));
            }
        }
        bail!(
            "it does not become stable: {}",
            self.ask("streams-describe")?
        )
    }

    /// StreamsGroupDescribe. Field: `groups`; words: `operations`, `description`. With the word `whole` the answer also
    /// has the topology, and all that the members have told.
    pub(super) fn streams_describe(&mut self, step: &mut Step) -> Result<String> {
        let request = DescribeRequest {
            group_ids: Vec::from_iter(self.group_ids(step).iter().map(|id| id.to_string())),
            include_authorized_operations: step.flag("operations"),
            include_topology_description: step.flag("description"),
        };
        let is_whole = step.flag("whole");
        let groups = self.connection.call(step.number("v", 1)?, &request)?.groups;
        Ok(text::lines(
            groups.iter().map(|group| self.shown_group(group, is_whole)),
        ))
    }

    fn shown_group(&self, group: &DescribedGroup, is_whole: bool) -> String {
        let mut shown = format!(
            "{} group={} state={} epoch={} assignment-epoch={} members={}",
            text::error(group.error_code),
            group.group_id,
            group.group_state,
            group.group_epoch,
            group.assignment_epoch,
            group.members.len(),
        );
        if is_whole {
            let topology = group.topology.as_ref();
            let parts = topology.and_then(|topology| topology.subtopologies.as_ref());
            shown += &format!(
                " assignor={} operations={:#x} description={:?}/{} topology={} subtopologies={}",
                or_null(group.assignor_name.as_ref()),
                group.authorized_operations,
                group.topology_description,
                group.topology_description_status,
                or_null(topology.map(|topology| topology.epoch)),
                or_null(parts.map(Vec::len)),
            );
            shown += &self.indented(parts.into_iter().flatten().map(shown_subtopology));
        }
        let members = group.members.iter();
        shown + &self.indented(members.map(|member| shown_member(member, is_whole)))
    }

    /// StreamsGroupTopologyDescriptionUpdate, with an empty description.
    pub(super) fn streams_description(
        &mut self,
        member: &mut Member,
        step: &mut Step,
    ) -> Result<String> {
        let request = DescriptionUpdateRequest {
            group_id: self.group_id(step).to_string(),
            member_id: member.name.clone(),
            ..DescriptionUpdateRequest::default()
        };
        Ok(text::error(member.call(0, &request)?.error_code))
    }
}

/// Highwater tells a member its tasks again if it says that it has others. Apache Kafka does not.
fn is_repeated(member: &Member, request: &HeartbeatRequest, reply: &HeartbeatResponse) -> bool {
    let both = |active: &Option<Vec<_>>, standby: &Option<Vec<_>>| {
        Some((tasks(active.as_ref()?), tasks(standby.as_ref()?)))
    };
    let known = Some((member.assigned.clone(), member.standby.clone()));
    let said = both(&request.active_tasks, &request.standby_tasks);
    request.member_epoch > 0
        && said.is_some()
        && said != known
        && both(&reply.active_tasks, &reply.standby_tasks) == known
}

fn parsed<T>(list: Option<Vec<String>>, parse: fn(&str) -> Result<T>) -> Result<Option<Vec<T>>> {
    let list = list.map(|list| list.iter().map(|each| parse(each)).collect());
    list.transpose()
}

fn endpoint(text: &str) -> Result<Endpoint> {
    let KeyValue { key: host, value } = key_value(text)?;
    let port = value.parse()?;
    Ok(Endpoint { host, port })
}

fn task_offset(text: &str) -> Result<TaskOffset> {
    let KeyValue { key, value } = key_value(text)?;
    let (partition, offset) = value.split_once(':').context("the offset is missing")?;
    Ok(TaskOffset {
        subtopology_id: key,
        partition: partition.parse()?,
        offset: offset.parse()?,
    })
}

fn task_ids(tasks: Partitions) -> Vec<TaskIds> {
    let of = |(subtopology_id, partitions)| TaskIds {
        subtopology_id,
        partitions,
    };
    tasks.into_iter().map(of).collect()
}

fn tasks(ids: &[TaskIds]) -> Partitions {
    let of = |ids: &TaskIds| (ids.subtopology_id.clone(), ids.partitions.clone());
    text::sorted(ids.iter().map(of))
}

fn or_null(value: Option<impl ToString>) -> String {
    value.map_or("null".to_owned(), |value| value.to_string())
}

/// In order, with commas.
fn listed<T>(all: &[T], show: impl Fn(&T) -> String) -> String {
    let all = Vec::from_iter(all.iter().map(show));
    text::names(all.iter().map(String::as_str))
}

fn shown_tasks(ids: &[TaskIds]) -> String {
    text::bracketed(&tasks(ids))
}

fn shown_pair(pair: &KeyValue) -> String {
    format!("{}:{}", pair.key, pair.value)
}

fn shown_address(endpoint: &Endpoint) -> String {
    format!("{}:{}", endpoint.host, endpoint.port)
}

fn shown_endpoint(entry: &EndpointToPartitions) -> String {
    let partitions = |topics: &[TopicPartitions]| {
        let of = |topic: &TopicPartitions| (topic.topic.clone(), topic.partitions.clone());
        text::bracketed(&text::sorted(topics.iter().map(of)))
    };
    format!(
        "{} active={} standby={}",
        shown_address(&entry.user_endpoint),
        partitions(&entry.active_partitions),
        partitions(&entry.standby_partitions),
    )
}

fn shown_subtopology(subtopology: &DescribedSubtopology) -> String {
    let internal = |topic: &TopicInfo| {
        let (name, configs) = (&topic.name, listed(&topic.topic_configs, shown_pair));
        format!(
            "{name}:{}:{}:{configs}",
            topic.partitions, topic.replication_factor
        )
    };
    format!(
        "subtopology {} sources={} sinks={} repartitions={} changelogs={}",
        subtopology.subtopology_id,
        listed(&subtopology.source_topics, String::clone),
        listed(&subtopology.repartition_sink_topics, String::clone),
        listed(&subtopology.repartition_source_topics, internal),
        listed(&subtopology.state_changelog_topics, internal),
    )
}

fn shown_member(member: &DescribedMember, is_whole: bool) -> String {
    let roles = |tasks: &Assignment| {
        let roles = [
            &tasks.active_tasks,
            &tasks.standby_tasks,
            &tasks.warmup_tasks,
        ];
        roles.map(|ids| shown_tasks(ids)).concat()
    };
    let shown = format!(
        "{} epoch={} assigned={} target={}",
        member.member_id,
        member.member_epoch,
        roles(&member.assignment),
        roles(&member.target_assignment),
    );
    if !is_whole {
        return shown;
    }
    let offset = |at: &TaskOffset| format!("{}:{}:{}", at.subtopology_id, at.partition, at.offset);
    format!(
        "{shown} instance={} rack={} client={}{} topology={} process={} endpoint={} tags={} offsets={} end-offsets={} classic={}",
        or_null(member.instance_id.as_ref()),
        or_null(member.rack_id.as_ref()),
        member.client_id,
        member.client_host,
        member.topology_epoch,
        member.process_id,
        or_null(member.user_endpoint.as_ref().map(shown_address)),
        listed(&member.client_tags, shown_pair),
        listed(&member.task_offsets, offset),
        listed(&member.task_end_offsets, offset),
        member.is_classic,
    )
}
