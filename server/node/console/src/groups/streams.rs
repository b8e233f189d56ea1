//! What only a Streams group has: a topology, and members that hold tasks.

use std::collections::{BTreeMap, BTreeSet};

use highwater_wire::messages::streams_group_describe_response::{
    Assignment, Member, Subtopology, TaskIds, TopicInfo,
};
use kafka_protocol::protocol::StrBytes;
use serde_json::{Value, json};

/// The source and repartition topics that a subtopology reads.
pub(super) fn sources(part: &Subtopology) -> impl Iterator<Item = &str> {
    let repartitioned = part.repartition_source_topics.iter();
    let names = part.source_topics.iter();
    names
        .chain(repartitioned.map(|topic| &topic.name))
        .map(StrBytes::as_str)
}

/// Every topic that a subtopology names.
pub(super) fn topics(part: &Subtopology) -> impl Iterator<Item = &str> {
    let changelogs = part.state_changelog_topics.iter().map(|topic| &topic.name);
    let written = changelogs.chain(&part.repartition_sink_topics);
    sources(part).chain(written.map(StrBytes::as_str))
}

/// `partitions_of` gives the number of partitions of a topic that exists.
pub(super) fn subtopology_row(
    part: &Subtopology,
    partitions_of: impl Fn(&str) -> Option<usize>,
) -> Value {
    let topic = |name: &str| json!({"topic": name, "partitions": partitions_of(name)});
    let changelog = |info: &TopicInfo| topic(&info.name);
    json!({
        "id": part.subtopology_id.as_str(),
        "reads": Vec::from_iter(sources(part).map(topic)),
        "writes": Vec::from_iter(part.repartition_sink_topics.iter().map(|name| topic(name))),
        "changelogs": Vec::from_iter(part.state_changelog_topics.iter().map(changelog)),
    })
}

/// The process, the endpoint and the tasks of a member.
pub(super) fn thread(member: &Member) -> Value {
    let endpoint = member.user_endpoint.as_ref();
    json!({
        "process": member.process_id.as_str(),
        "endpoint": endpoint.map(|it| format!("{}:{}", it.host, it.port)),
        "tasks": by_role(&member.assignment),
        "target": by_role(&member.target_assignment),
    })
}

fn by_role(assignment: &Assignment) -> Value {
    let by_subtopology = |tasks: &[TaskIds]| {
        let mut all: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        for each in tasks.iter().filter(|each| !each.partitions.is_empty()) {
            all.entry(&each.subtopology_id)
                .or_default()
                .extend(&each.partitions);
        }
        json!(all)
    };
    json!({
        "active": by_subtopology(&assignment.active_tasks),
        "standby": by_subtopology(&assignment.standby_tasks),
        "warm-up": by_subtopology(&assignment.warmup_tasks),
    })
}
