//! A member of a Streams group (KIP-1071). The fields are public, so that a test can make them wrong.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use kafka_protocol::messages::OffsetCommitRequest;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};

use super::code;
use super::connection::Connection;
use super::messages::streams::{
    Assignment, DescribeRequest, DescribedGroup, Endpoint, HeartbeatRequest, HeartbeatResponse,
    KeyValue, Subtopology, TopicInfo, Topology,
};
use super::requests::{group_id, s, topic_name};
use crate::process::poll;

const LIMIT: Duration = Duration::from_secs(60);

/// What Kafka Streams sends for a count by a new key: subtopology `0` reads `source` and writes
/// `GROUP-counts-repartition`, which `1` reads, with its store in `GROUP-counts-changelog`.
#[must_use]
pub fn counting_topology(group: &str, source: &str) -> Topology {
    let internal = |kind: &str, policy: &str| TopicInfo {
        name: format!("{group}-counts-{kind}"),
        topic_configs: vec![KeyValue {
            key: "cleanup.policy".to_owned(),
            value: policy.to_owned(),
        }],
        ..TopicInfo::default()
    };
    let repartition = internal("repartition", "delete");
    let subtopologies = vec![
        Subtopology {
            subtopology_id: "0".to_owned(),
            source_topics: vec![source.to_owned()],
            repartition_sink_topics: vec![repartition.name.clone()],
            ..Subtopology::default()
        },
        Subtopology {
            subtopology_id: "1".to_owned(),
            repartition_source_topics: vec![repartition],
            state_changelog_topics: vec![internal("changelog", "compact")],
            ..Subtopology::default()
        },
    ];
    Topology {
        epoch: 0,
        subtopologies,
    }
}

/// What a stream thread tells its group coordinator.
#[derive(Debug, Clone)]
pub struct StreamsMember {
    /// The group's id.
    pub group: String,
    /// The member id.
    pub id: String,
    /// The member epoch to send: 0 joins.
    pub epoch: i32,
    /// Its process; at first `process-of-ID`.
    pub process: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    /// Where it answers interactive queries.
    pub endpoint: Option<Endpoint>,
    /// What it joins with.
    pub topology: Topology,
    /// The last assignment, which each heartbeat acknowledges.
    pub tasks: Assignment,
}

impl StreamsMember {
    /// One that has not joined.
    #[must_use]
    pub fn new(group: &str, id: &str, topology: Topology) -> Self {
        Self {
            group: group.to_owned(),
            id: id.to_owned(),
            epoch: 0,
            process: format!("process-of-{id}"),
            instance: None,
            endpoint: None,
            topology,
            tasks: Assignment::default(),
        }
    }

    /// The next heartbeat.
    #[must_use]
    pub fn request(&self) -> HeartbeatRequest {
        let joins = self.epoch == 0;
        let owned = |tasks: &Vec<_>| Some(if joins { Vec::new() } else { tasks.clone() });
        HeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            instance_id: self.instance.clone(),
            rebalance_timeout_ms: if joins { 300_000 } else { -1 },
            topology: joins.then(|| self.topology.clone()),
            active_tasks: owned(&self.tasks.active_tasks),
            standby_tasks: owned(&self.tasks.standby_tasks),
            warmup_tasks: owned(&self.tasks.warmup_tasks),
            process_id: joins.then(|| self.process.clone()),
            user_endpoint: self.endpoint.clone().filter(|_| joins),
            client_tags: joins.then(Vec::new),
            ..HeartbeatRequest::default()
        }
    }

    /// Sends a heartbeat, and keeps the epoch and the tasks. A member that is fenced or unknown joins with its next.
    pub fn heartbeat(&mut self, coordinator: &mut Connection) -> Result<HeartbeatResponse> {
        let reply = coordinator.call(1, &self.request())?;
        match reply.error_code {
            code::NONE => self.epoch = reply.member_epoch,
            code::UNKNOWN_MEMBER_ID | code::FENCED_MEMBER_EPOCH => self.epoch = 0,
            _ => {}
        }
        if let Some(active_tasks) = reply.active_tasks.clone() {
            self.tasks = Assignment {
                active_tasks,
                standby_tasks: reply.standby_tasks.clone().context("no standby tasks")?,
                warmup_tasks: reply.warmup_tasks.clone().context("no warm-up tasks")?,
            };
        }
        Ok(reply)
    }

    /// Lets the members send heartbeats in turn until their group is stable: its internal topics are there, and each
    /// member has its tasks. Waits for a coordinator that is loading, and gives the group's description.
    pub fn settle(
        coordinator: &mut Connection,
        members: &mut [&mut Self],
    ) -> Result<DescribedGroup> {
        let group = members.first().context("no member")?.group.clone();
        let mut last = Vec::new();
        let mut round = || {
            last.clear();
            for member in members.iter_mut() {
                let reply = member.heartbeat(coordinator)?;
                match reply.error_code {
                    code::NONE
                    | code::UNKNOWN_MEMBER_ID
                    | code::COORDINATOR_LOAD_IN_PROGRESS..=code::NOT_COORDINATOR => {
                        last.push(reply)
                    }
                    _ => bail!("{} is refused: {reply:?}", member.id),
                }
            }
            let is_quiet = |reply: &HeartbeatResponse| {
                reply.error_code == code::NONE && reply.active_tasks.is_none()
            };
            let described = Self::describe(coordinator, &group)?;
            let is_settled = described.group_state == "Stable" && last.iter().all(is_quiet);
            Ok(is_settled.then_some(described))
        };
        let settled = poll(LIMIT, || round().transpose());
        settled.with_context(|| format!("{group} does not become stable: {last:?}"))?
    }

    /// Joins, and sends heartbeats until the group is stable. Members that it has already must be in [`settle`](Self::settle) too.
    pub fn join(&mut self, coordinator: &mut Connection) -> Result<DescribedGroup> {
        Self::settle(coordinator, &mut [self])
    }

    /// Commits an offset, and gives the error code.
    pub fn commit(
        &self,
        coordinator: &mut Connection,
        topic: &str,
        partition: i32,
        offset: i64,
    ) -> Result<i16> {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(&self.group))
            .with_member_id(s(&self.id))
            .with_generation_id_or_member_epoch(self.epoch)
            .with_group_instance_id(self.instance.as_deref().map(s))
            .with_topics(vec![topic]);
        let topics = coordinator.call(9, &request)?.topics;
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        Ok(partitions.next().context("no partition")?.error_code)
    }

    /// Leaves for good.
    pub fn leave(&mut self, coordinator: &mut Connection) -> Result<()> {
        let request = HeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            member_epoch: -1,
            instance_id: self.instance.clone(),
            ..HeartbeatRequest::default()
        };
        let reply = coordinator.call(1, &request)?;
        ensure!(reply.error_code == code::NONE, "{reply:?}");
        (self.epoch, self.tasks) = (0, Assignment::default());
        Ok(())
    }

    /// StreamsGroupDescribe of one group.
    pub fn describe(coordinator: &mut Connection, group: &str) -> Result<DescribedGroup> {
        let request = DescribeRequest {
            group_ids: vec![group.to_owned()],
            ..DescribeRequest::default()
        };
        let groups = coordinator.call(1, &request)?.groups;
        groups.into_iter().next().context("no group")
    }
}
