//! Groups as their coordinators describe them.

mod group;
mod readers;
mod streams;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use highwater_cluster::image::STREAMS_VERSION_FEATURE;
use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_controller::authorizer::Resource;
use highwater_peer::offsets::TopicPartitions;
use highwater_storage::BrokerId;
use highwater_web::PARTITIONS_PER_PAGE;
use highwater_web::rows::Rows;
use highwater_wire::client::requests::{EARLIEST, LATEST};
use highwater_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use highwater_wire::messages::{DescribeShareGroupOffsetsRequest, StreamsGroupDescribeRequest};
use highwater_wire::strings::text;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{
    ApiKey, ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest,
    OffsetFetchRequest, ShareGroupDescribeRequest,
};
use kafka_protocol::protocol::Request as _;
use serde_json::{Value, json};

pub(crate) use self::group::Group;
use self::group::{CLASSIC, CONSUMER, SHARE, STREAMS, partitions_to_query};
pub(crate) use self::readers::{LastReaders, readers};
use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Failure, Result, check, only};
use crate::metadata::{page_of, paged};
use crate::offsets;

/// For how many partitions of all groups one call asks for the log's start and end.
const MAX_ENDS: usize = 20_000;

/// The rows of the overview: the first groups by name.
pub(crate) async fn first_rows(caller: &Caller<'_>) -> Rows {
    let (groups, ..) = find(caller, &Named::default()).await;
    groups
        .iter()
        .map(|group| (format!("group/{}", group.group_id), group.to_row()))
        .collect()
}

/// The groups whose name contains a text.
pub(crate) async fn list(caller: &Caller<'_>, asked: Named) -> Value {
    let (groups, matching, problems) = find(caller, &asked).await;
    let mut page = page_of(
        groups.iter().map(Group::to_row).collect(),
        asked.skip,
        matching,
    );
    page["problems"] = problems.into();
    page
}

/// A group with a page of its partitions.
pub(crate) async fn group(caller: &Caller<'_>, asked: Named) -> Result {
    let mut groups = [named(caller, &asked.name).await?];
    add_ends(caller, &mut groups).await;
    let [group] = groups;
    let mut row = group.to_row();
    let partitions = group.shown_partitions();
    row["topics"] = json!(BTreeSet::from_iter(
        partitions.iter().map(|(topic, _)| &**topic)
    ));
    row["page"] = paged(&partitions, asked.skip, |partition| {
        group.partition_row(partition)
    });
    row["problems"] = json!(group.problem.as_slice());
    Ok(row)
}

/// A page of a group's members.
pub(crate) async fn members(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit(ApiKey::DescribeGroups, Resource::Group(&asked.name))?;
    // Asked in the principal's name, this broker would describe a group with a forbidden topic as one without members.
    let group = named(&Caller::of_node(caller.console), &asked.name).await?;
    let api_with_topics = match group.type_ {
        CONSUMER => Some(ApiKey::ConsumerGroupDescribe),
        SHARE => Some(ApiKey::ShareGroupDescribe),
        _ => None,
    };
    if let Some(api) = api_with_topics {
        let partitions = group
            .members
            .iter()
            .flat_map(|member| member.assigned.iter().chain(member.target.iter().flatten()));
        for topic in BTreeSet::from_iter(partitions.map(|(topic, _)| &**topic)) {
            caller.permit(api, Resource::Topic(topic))?;
        }
    }
    permit_topology(caller, &group)?;
    let by_topic = |partitions: &TopicPartitions| {
        let mut topics: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        for (topic, number) in partitions {
            topics.entry(topic).or_default().insert(*number);
        }
        json!(topics)
    };
    Ok(paged(&group.members, asked.skip, |member| {
        json!({
            "id": member.id,
            "instance_id": member.instance_id,
            "client_id": member.client_id,
            "host": member.host.trim_start_matches('/'),
            "assigned": by_topic(&member.assigned),
            "target": member.target.as_ref().map(by_topic),
            "thread": member.thread,
        })
    }))
}

/// A page of the subtopologies of a Streams group.
pub(crate) async fn topology(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit_key(
        StreamsGroupDescribeRequest::KEY,
        Resource::Group(&asked.name),
    )?;
    let group = named(&Caller::of_node(caller.console), &asked.name).await?;
    permit_topology(caller, &group)?;
    let partitions_of = |name: &str| Some(caller.image.topic(name)?.partitions.len());
    Ok(paged(&group.subtopologies, asked.skip, |part| {
        streams::subtopology_row(part, partitions_of)
    }))
}

fn permit_topology(caller: &Caller<'_>, group: &Group) -> Result<()> {
    let topics = BTreeSet::from_iter(group.subtopologies.iter().flat_map(streams::topics));
    let permit = |name| caller.permit_key(StreamsGroupDescribeRequest::KEY, Resource::Topic(name));
    topics.into_iter().try_for_each(permit)
}

/// One group, without the ends of its partitions.
pub(crate) async fn named(caller: &Caller<'_>, name: &str) -> Result<Group> {
    let missing = || Failure::missing(format!("group {name}"));
    let coordinator = caller
        .coordinator(GROUP_METADATA_TOPIC, name)?
        .ok_or_else(missing)?;
    let mut listed = listed(caller, coordinator).await?;
    listed.retain(|group| group.group_id.as_str() == name);
    if listed.is_empty() {
        return Err(missing());
    }
    only(describe(caller, coordinator, listed).await?)
}

/// A page of groups, how many match, and why some may be missing.
async fn find(caller: &Caller<'_>, asked: &Named) -> (Vec<Group>, usize, Vec<String>) {
    let list = |broker| listed(caller, broker);
    let name: fn(&ListedGroup) -> &str = |group| &group.group_id;
    let (all, mut problems) = caller.list_everywhere(list, name, &asked.name).await;
    let matching = all.len();
    let mut by_coordinator: BTreeMap<BrokerId, Vec<ListedGroup>> = BTreeMap::new();
    for (broker, group) in all.into_iter().skip(asked.skip).take(PARTITIONS_PER_PAGE) {
        by_coordinator.entry(broker).or_default().push(group);
    }
    let described = by_coordinator
        .into_iter()
        .map(|(broker, listed)| describe(caller, broker, listed));
    let described = join_all(described).await.into_iter();
    let described =
        described.filter_map(|groups| groups.map_err(|failure| problems.push(failure.text)).ok());
    let mut groups: Vec<Group> = described.flatten().collect();
    groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
    problems.extend(BTreeSet::from_iter(
        groups.iter().filter_map(|group| group.problem.clone()),
    ));
    add_ends(caller, &mut groups).await;
    (groups, matching, problems)
}

async fn listed(caller: &Caller<'_>, broker: BrokerId) -> Result<Vec<ListedGroup>> {
    let mut response = caller.call(broker, ListGroupsRequest::default()).await?;
    check(response.error_code, None)?;
    response.groups.retain(|group| match type_of(group) {
        SHARE => caller.image.share_version() > 0,
        STREAMS => caller.image.feature_level(STREAMS_VERSION_FEATURE) > 0,
        other => matches!(other, CLASSIC | CONSUMER),
    });
    Ok(response.groups)
}

fn type_of(group: &ListedGroup) -> &str {
    match group.group_type.as_str() {
        "" => CLASSIC,
        other => other,
    }
}

async fn describe(
    caller: &Caller<'_>,
    broker: BrokerId,
    listed: Vec<ListedGroup>,
) -> Result<Vec<Group>> {
    let [classic, consumer, share, streams] = [CLASSIC, CONSUMER, SHARE, STREAMS].map(|wanted| {
        let groups = listed.iter().filter(|group| type_of(group) == wanted);
        Vec::from_iter(groups.map(|group| group.group_id.clone()))
    });
    let mut groups = Vec::new();
    if !classic.is_empty() {
        let request = DescribeGroupsRequest::default().with_groups(classic);
        let described = caller.call(broker, request).await?.groups;
        groups.extend(described.iter().map(Group::of_classic));
    }
    if !consumer.is_empty() {
        let request = ConsumerGroupDescribeRequest::default().with_group_ids(consumer);
        let described = caller.call(broker, request).await?.groups;
        groups.extend(described.iter().map(Group::of_consumer));
    }
    if !streams.is_empty() {
        let request = StreamsGroupDescribeRequest {
            group_ids: streams.into_iter().map(|id| id.0).collect(),
            ..Default::default()
        };
        let described = caller.call(broker, request).await?.groups.into_iter();
        groups.extend(described.map(|group| Group::of_streams(group, &caller.image)));
    }
    if !groups.is_empty() {
        add_committed(caller, broker, &mut groups).await?;
    }
    if !share.is_empty() {
        groups.extend(describe_share_groups(caller, broker, share).await?);
    }
    for group in &mut groups {
        group.coordinator = broker.0;
        group.members.sort_by(|one, other| one.id.cmp(&other.id));
    }
    Ok(groups)
}

async fn add_committed(caller: &Caller<'_>, broker: BrokerId, groups: &mut [Group]) -> Result<()> {
    let asked = groups.iter().map(|group| {
        OffsetFetchRequestGroup::default()
            .with_group_id(text(&group.group_id).into())
            .with_topics(None)
    });
    let request = OffsetFetchRequest::default().with_groups(asked.collect());
    let fetched = caller.call(broker, request).await?.groups;
    for group in groups {
        let offsets = only(
            fetched
                .iter()
                .find(|it| it.group_id.as_str() == group.group_id),
        )?;
        check(offsets.error_code, None)?;
        group.set_committed(offsets);
    }
    Ok(())
}

/// Describes share groups with their offsets, for which the coordinator has to ask other brokers. If one of those does
/// not answer, the groups are shown without offsets.
async fn describe_share_groups(
    caller: &Caller<'_>,
    broker: BrokerId,
    ids: Vec<GroupId>,
) -> Result<Vec<Group>> {
    let asked = ids.iter().map(|id| DescribeShareGroupOffsetsRequestGroup {
        group_id: id.0.clone(),
        topics: None,
    });
    let for_offsets = DescribeShareGroupOffsetsRequest {
        groups: asked.collect(),
    };
    let request = ShareGroupDescribeRequest::default().with_group_ids(ids);
    let described = caller.call(broker, request).await?.groups;
    let caller = Caller::for_share_offsets(caller.console);
    let fetched = caller.call(broker, for_offsets).await;
    let add_offsets = |group: &mut Group| {
        let all = &fetched.as_ref().map_err(Failure::clone)?.groups;
        let offsets = only(all.iter().find(|it| it.group_id.as_str() == group.group_id))?;
        check(offsets.error_code, offsets.error_message.as_ref())?;
        group.set_share_offsets(offsets);
        Ok::<_, Failure>(())
    };
    let mut groups = Vec::from_iter(described.iter().map(Group::of_share));
    for group in &mut groups {
        if let Err(failure) = add_offsets(group) {
            group.problem = Some(format!(
                "The offsets of share groups could not be fetched: {}",
                failure.text
            ));
        }
    }
    Ok(groups)
}

async fn add_ends(caller: &Caller<'_>, groups: &mut [Group]) {
    for group in &mut *groups {
        group.add_whole_topics(|name| caller.image.topic(name).map_or(0, |it| it.partitions.len()));
    }
    let partitions = partitions_to_query(groups, MAX_ENDS);
    let (starts, ends) = tokio::join!(
        offsets::at(caller, &partitions, EARLIEST),
        offsets::at(caller, &partitions, LATEST)
    );
    let ends = Arc::new(ends);
    for group in groups {
        group.set_ends(&ends);
        group.leave_out_expired(&starts);
    }
}
