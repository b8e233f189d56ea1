//! StreamsGroupDescribe (key 89): the topologies of Streams groups, and the tasks that their members have and shall have.

use std::sync::Arc;

use highwater_config::streams::STICKY_ASSIGNOR;
use highwater_controller::authorizer::Resource;
use highwater_groups::GroupType;
use highwater_groups::state::{
    self, Refusal, StreamsGroupDescription, StreamsMemberDescription, TaskOffsets, Tasks,
    TasksByRole, by_subtopology,
};
use highwater_network::{Draft, RequestContext};
use highwater_wire::java::sort_as_coordinator;
use highwater_wire::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TaskOffset,
    TopicInfo, Topology,
};
use highwater_wire::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, encoded_bytes,
};
use highwater_wire::{Repeats, Reply};

use super::access::{admit, require_topics};
use super::sender::group_code;
use crate::api::coordinator_answer::{error_message, text, text_option};
use crate::node::GroupsPart;

/// The status of a topology description that was asked for. Only a plugin of Apache Kafka stores one.
const DESCRIPTION_NOT_STORED: i8 = 1;

pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: StreamsGroupDescribeRequest,
) -> Reply {
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    let groups = request.group_ids.into_iter().map(|group_id| {
        let admitted = admit(part, ctx, GroupType::Streams, &group_id)
            .and_then(|()| repeats.admit(group_id.clone()));
        let found = (admitted.map_err(Refusal::from)).and_then(|()| find(part, ctx, &group_id));
        let described = found.and_then(|group| describe(ctx, draft.begin_entry(), &group));
        let mut described = match described {
            Ok(described) => described,
            Err(refusal) => {
                return DescribedGroup {
                    error_code: group_code(ctx, &group_id, Some(refusal.error)),
                    group_id,
                    error_message: refusal.message.map(error_message),
                    ..DescribedGroup::default()
                };
            }
        };
        if request.include_authorized_operations {
            let resource = Resource::Group(&group_id);
            described.authorized_operations = part.authorizer.operations(ctx, resource);
        }
        if request.include_topology_description {
            described.topology_description_status = DESCRIPTION_NOT_STORED;
        }
        described.group_id = group_id;
        described
    });
    let response = StreamsGroupDescribeResponse {
        groups: groups.collect(),
        ..StreamsGroupDescribeResponse::default()
    };
    ctx.encode(&response).into()
}

/// The group, if the client may know of every topic of its topology.
fn find(
    part: &GroupsPart,
    ctx: &RequestContext,
    group_id: &str,
) -> Result<StreamsGroupDescription, Refusal> {
    let group = part.groups.describe_streams_group(group_id)?;
    let topics = group.topology.iter().flat_map(|all| all.all_topics());
    let denial = "The described group uses topics that the client is not authorized to describe.";
    require_topics(part, ctx, topics.map(|name| &**name), Some(denial))?;
    Ok(group)
}

fn describe(
    ctx: &RequestContext,
    draft: &Draft,
    group: &StreamsGroupDescription,
) -> Result<DescribedGroup, Refusal> {
    let parts = group.topology.iter().flat_map(|all| &all.subtopologies);
    let parts = draft.collect_by(parts.map(subtopology), |it| {
        encoded_bytes(it, ctx.api_version)
    })?;
    let mut members = Vec::from_iter(&group.members);
    sort_as_coordinator(&mut members, |member| &member.member_id);
    let members = members.into_iter().map(member);
    Ok(DescribedGroup {
        group_state: text(group.state),
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        topology: group.topology.as_ref().map(|topology| Topology {
            epoch: topology.epoch,
            subtopologies: Some(parts),
        }),
        members: draft.collect_by(members, |it| encoded_bytes(it, ctx.api_version))?,
        assignor_name: Some(text(STICKY_ASSIGNOR)),
        ..DescribedGroup::default()
    })
}

fn subtopology(part: &state::Subtopology) -> Subtopology {
    let names = |names: &[Arc<str>]| names.iter().map(|name| text(name)).collect();
    let topic = |topic: &state::TopicInfo| TopicInfo {
        name: text(&topic.name),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        topic_configs: Vec::from_iter(topic.topic_configs.iter().map(|(k, v)| pair(k, v))),
    };
    Subtopology {
        subtopology_id: text(&part.id),
        source_topics: names(&part.source_topics),
        repartition_sink_topics: names(&part.repartition_sink_topics),
        state_changelog_topics: part.state_changelog_topics.iter().map(topic).collect(),
        repartition_source_topics: part.repartition_source_topics.iter().map(topic).collect(),
    }
}

fn pair(key: &str, value: &str) -> KeyValue {
    KeyValue {
        key: text(key),
        value: text(value),
    }
}

fn member(member: &StreamsMemberDescription) -> Member {
    let (client, thread) = (&member.client, &member.thread);
    Member {
        member_id: text(&member.member_id),
        member_epoch: member.epoch,
        instance_id: text_option(client.instance_id.as_ref()),
        rack_id: text_option(client.rack_id.as_ref()),
        client_id: text(&client.client_id),
        client_host: text(&client.client_host),
        topology_epoch: thread.topology_epoch,
        process_id: text(&thread.process_id),
        user_endpoint: thread.endpoint.as_ref().map(|endpoint| Endpoint {
            host: text(&endpoint.host),
            port: endpoint.port,
        }),
        client_tags: Vec::from_iter(thread.tags.iter().map(|(key, value)| pair(key, value))),
        task_offsets: task_offsets(&member.offsets.offsets),
        task_end_offsets: task_offsets(&member.offsets.end_offsets),
        assignment: assignment(&member.assignment),
        target_assignment: assignment(&member.target),
        is_classic: false,
    }
}

fn task_offsets(offsets: &TaskOffsets) -> Vec<TaskOffset> {
    let each = offsets.iter().map(|((id, partition), offset)| TaskOffset {
        subtopology_id: text(id),
        partition: *partition,
        offset: *offset,
    });
    each.collect()
}

fn assignment(tasks: &TasksByRole) -> Assignment {
    let ids = |tasks: &Tasks| {
        let each = by_subtopology(tasks).into_iter();
        Vec::from_iter(each.map(|(id, partitions)| TaskIds {
            subtopology_id: text(&id),
            partitions,
        }))
    };
    Assignment {
        active_tasks: ids(&tasks.active),
        standby_tasks: ids(&tasks.standby),
        warmup_tasks: ids(&tasks.warmup),
    }
}
