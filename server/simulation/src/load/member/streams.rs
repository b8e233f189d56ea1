//! StreamsGroupHeartbeat (KIP-1071).
//!
//! The application has a stateless subtopology for each lasting topic. All of them write to a repartition topic, which
//! a stateful one reads. No record is written to the internal topics.

use std::collections::BTreeSet;

use highwater_wire::messages::streams_group_heartbeat_request::{
    Subtopology, TaskIds, TopicInfo, Topology,
};
use highwater_wire::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::{GROUP, Member};
use crate::load::client::Outcome;
use crate::load::topics::{Partition, PartitionId};
use crate::story;

const REPARTITION_TOPIC: &str = "group-repartition";
const CHANGELOG_TOPIC: &str = "group-changelog";
pub(in crate::load) const INTERNAL_TOPICS: [&str; 2] = [REPARTITION_TOPIC, CHANGELOG_TOPIC];
/// Of each internal topic. The number is fixed, since the administrator adds partitions to the sources.
pub(in crate::load) const INTERNAL_PARTITIONS: i32 = 2;
pub(in crate::load) const INTERNAL_REPLICAS: i16 = 3;
/// The other subtopologies follow it, in the order of their topics.
const STATEFUL: u64 = 0;
/// In place of a process, which count from 1.
const WHOLE_GROUP: u64 = 0;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;

/// A subtopology and a partition.
type Task = (u64, i32);

/// A task is active once in the whole group, and a process has it once in any role. The history knows each of these
/// claims as a partition that must have one owner.
fn claim(scope: u64, (subtopology, index): Task) -> PartitionId {
    (Uuid::from_u64_pair(scope, subtopology), index)
}

fn claimed(claims: &BTreeSet<PartitionId>, scope: u64) -> BTreeSet<Task> {
    let all = claims.iter().map(|(id, index)| (id.as_u64_pair(), *index));
    all.filter_map(|((own, subtopology), index)| (own == scope).then_some((subtopology, index)))
        .collect()
}

/// The claims of the tasks that read the repartition topic.
pub(super) fn stateful_tasks() -> impl Iterator<Item = PartitionId> {
    (0..INTERNAL_PARTITIONS).map(|index| claim(WHOLE_GROUP, (STATEFUL, index)))
}

impl Member {
    fn sources(&self) -> impl Iterator<Item = (u64, &'static str)> {
        let topics = self.context.topics.iter();
        let lasting = topics.filter(|topic| !topic.is_transient);
        (STATEFUL + 1..).zip(lasting.map(|topic| topic.name))
    }

    /// The claim of the active task that reads the partition.
    pub(super) fn task_of(&self, partition: &Partition) -> PartitionId {
        let source = self
            .sources()
            .find(|(_, name)| *name == partition.topic.name);
        let (subtopology, _) = source.expect("members read only lasting topics");
        claim(WHOLE_GROUP, (subtopology, partition.index))
    }

    fn topology(&self) -> Topology {
        let internal = |name: &'static str, partitions| TopicInfo {
            name: name.into(),
            partitions,
            replication_factor: INTERNAL_REPLICAS,
            topic_configs: Vec::new(),
        };
        let stateful = Subtopology {
            subtopology_id: STATEFUL.to_string().into(),
            repartition_source_topics: vec![internal(REPARTITION_TOPIC, INTERNAL_PARTITIONS)],
            state_changelog_topics: vec![internal(CHANGELOG_TOPIC, 0)],
            ..Subtopology::default()
        };
        let stateless = self.sources().map(|(id, name)| Subtopology {
            subtopology_id: id.to_string().into(),
            source_topics: vec![name.into()],
            repartition_sink_topics: vec![REPARTITION_TOPIC.into()],
            ..Subtopology::default()
        });
        Topology {
            epoch: 0,
            subtopologies: stateless.chain([stateful]).collect(),
        }
    }

    pub(super) fn streams_request(&self, epoch: i32) -> StreamsGroupHeartbeatRequest {
        StreamsGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.clone(),
            instance_id: self.instance_id.clone(),
            member_epoch: epoch,
            ..StreamsGroupHeartbeatRequest::default()
        }
    }

    pub(super) async fn send_streams_heartbeat(&mut self, names_owned: bool) -> Outcome<()> {
        let mut request = self.streams_request(self.sent_epoch());
        if !self.is_active {
            request.rebalance_timeout_ms = self.any_rebalance_timeout_ms();
            request.topology = Some(self.topology());
            request.process_id = Some(format!("process-{}", self.process).into());
        }
        if names_owned {
            // The answer has tasks only if they differ from these, so one without tasks outdates all that came before.
            self.heartbeats.told = None;
            let active = claimed(&self.reads, WHOLE_GROUP);
            let standby = &claimed(&self.reads, self.process) - &active;
            request.active_tasks = Some(task_ids(&active));
            request.standby_tasks = Some(task_ids(&standby));
            request.warmup_tasks = Some(Vec::new());
        }
        let (response, answer) = self
            .call_heartbeat("streams heartbeat", &request, names_owned, |response| {
                (response.error_code, response.error_message.clone())
            })
            .await?;
        let mut statuses = response.status.iter().flatten();
        if let Some(fatal) = statuses.find(|it| it.status_code == INCORRECTLY_PARTITIONED_TOPICS) {
            story::fail(
                "faults cause only retriable errors",
                format_args!("{answer} ends the application: {fatal:?}"),
            );
        }
        let claims = self.told_claims(&response);
        self.on_heartbeat(response.member_epoch, claims, answer);
        Ok(())
    }

    fn told_claims(
        &self,
        response: &StreamsGroupHeartbeatResponse,
    ) -> Option<BTreeSet<PartitionId>> {
        let lists = [
            response.active_tasks.as_ref()?,
            response.standby_tasks.as_ref()?,
        ];
        let [active, standby] = lists.map(|list| {
            BTreeSet::<Task>::from_iter(list.iter().flat_map(|ids| {
                let subtopology = subtopology_number(&ids.subtopology_id);
                ids.partitions
                    .iter()
                    .map(move |index| (subtopology, *index))
            }))
        });
        let told = format!(
            "active {active:?}, standby {standby:?} in process {}",
            self.process
        );
        self.report("get tasks", &Ok(&told));
        if !active.is_disjoint(&standby) || standby.iter().any(|(id, _)| *id != STATEFUL) {
            story::fail("a standby is a second copy of a stateful task", told);
        }
        let in_group = active.iter().map(|task| claim(WHOLE_GROUP, *task));
        let in_process = active
            .union(&standby)
            .map(|task| claim(self.process, *task));
        Some(in_group.chain(in_process).collect())
    }
}

fn subtopology_number(id: &StrBytes) -> u64 {
    let number = id.as_str().parse();
    number.unwrap_or_else(|_| {
        story::fail(
            "brokers keep to the protocol",
            format_args!("subtopology {id:?}"),
        )
    })
}

fn task_ids(tasks: &BTreeSet<Task>) -> Vec<TaskIds> {
    let each = tasks.iter().map(|(subtopology, index)| TaskIds {
        subtopology_id: subtopology.to_string().into(),
        partitions: vec![*index],
    });
    each.collect()
}
