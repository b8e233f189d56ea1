//! A Streams group as StreamsGroupDescribe shows it.

use std::sync::Arc;

use super::live::ReportedOffsets;
use super::topics::ConfiguredTopology;
use crate::ids::{GroupType, MemberId};
use crate::records::consumer::Subscription;
use crate::records::streams::{StreamThread, TasksByRole};
use crate::state::{GroupShard, Refusal};
use crate::topology::{TopicInfo, Topology};

/// The committed state of a Streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupDescription {
    /// Kafka's name of the group's state.
    pub state: &'static str,
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub assignment_epoch: i32,
    /// The topology, sorted by subtopology id and topic name. Once its topics are ready, internal topics show their
    /// partition counts.
    pub topology: Option<Topology>,
    /// The members, in the order of their ids.
    pub members: Vec<StreamsMemberDescription>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsMemberDescription {
    pub member_id: MemberId,
    pub epoch: i32,
    /// The member's instance id, rack and client.
    pub client: Arc<Subscription>,
    /// The member's process, endpoint and tags.
    pub thread: Arc<StreamThread>,
    /// The task offsets that the member has reported to this coordinator.
    pub offsets: ReportedOffsets,
    /// The tasks currently assigned to the member.
    pub assignment: TasksByRole,
    /// The member's target assignment.
    pub target: TasksByRole,
}

impl GroupShard {
    pub(crate) fn describe_streams_group(
        &self,
        group_id: &str,
    ) -> Result<StreamsGroupDescription, Refusal> {
        let stored = self.committed.get(group_id);
        let Some(stored) = stored.filter(|stored| stored.is_streams()) else {
            return Err(self.no_such_group(GroupType::Streams, group_id));
        };
        let (parts, appended) = (stored.streams(), self.consumers.get(group_id));
        let members = stored.members.iter().map(|(member_id, client)| {
            let offsets = appended.and_then(|group| group.live.offsets_of(member_id));
            StreamsMemberDescription {
                member_id: member_id.clone(),
                epoch: stored.current(member_id).epoch,
                client: client.clone(),
                thread: parts.thread(member_id).clone(),
                offsets: offsets.cloned().unwrap_or_default(),
                assignment: parts.current(member_id).assigned.clone(),
                target: TasksByRole::clone(parts.target(member_id)),
            }
        });
        let image = &self.cluster.load().image;
        Ok(StreamsGroupDescription {
            state: stored.streams_state(),
            epoch: stored.epoch(),
            assignment_epoch: stored.assignment_epoch(),
            topology: parts
                .topology
                .as_ref()
                .map(|sent| described(sent, &self.configure(sent, image))),
            members: members.collect(),
        })
    }
}

fn described(topology: &Topology, configured: &ConfiguredTopology) -> Topology {
    let complete = |topics: &mut Vec<TopicInfo>| {
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        for topic in topics.iter_mut().filter(|_| configured.problem.is_none()) {
            let count = configured.internal_partitions.get(&topic.name);
            topic.partitions = count.copied().unwrap_or(topic.partitions);
        }
    };
    let mut topology = topology.clone();
    topology.subtopologies.sort_by(|a, b| a.id.cmp(&b.id));
    for part in &mut topology.subtopologies {
        part.source_topics.sort();
        part.repartition_sink_topics.sort();
        complete(&mut part.repartition_source_topics);
        complete(&mut part.state_changelog_topics);
        // Co-partition groups refer to topics by index, and sorting has invalidated the indexes.
        part.copartition_groups.clear();
    }
    topology
}
