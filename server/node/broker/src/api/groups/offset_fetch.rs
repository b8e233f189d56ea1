//! OffsetFetch (key 9): how far groups have come.

use std::collections::BTreeSet;

use highwater_controller::authorizer::{Authorizer, Purpose, Resource};
use highwater_diagnosis::groups::GroupEvent;
use highwater_diagnosis::{About, What};
use highwater_groups::state::{CommittedOffset, TopicOffsets};
use highwater_network::{Draft, RequestContext};
use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use highwater_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use highwater_wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use highwater_wire::messages::{OffsetFetchRequest, OffsetFetchResponse};
use highwater_wire::{CloseReason, Repeats, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::StrBytes;

use super::sender::group_code;
use crate::api::coordinator_answer::{code, text};
use crate::node::GroupsPart;

/// From this version on a request asks for any number of groups (KIP-709).
const BATCH: i16 = 8;
/// From this version on topics are named by id.
const TOPIC_IDS: i16 = 10;
/// From this version on a request may ask for all topics, and has an error of its own.
const ALL_TOPICS: i16 = 2;
/// What is reported of a partition without a committed offset.
const NO_OFFSET: i64 = -1;

/// What a partition takes in a response besides its metadata.
const PARTITION_BYTES: usize = 20;
/// How many topics of a request go into the diagnosis.
const MAX_NOTED_TOPICS: usize = 8;

#[derive(Clone, Copy)]
struct Offsets<'a> {
    group_id: &'a str,
    committed: Option<&'a TopicOffsets>,
    /// Partitions with an offset in an open transaction, if the client wants to wait for these (KIP-447).
    unstable: Option<&'a BTreeSet<(&'a str, i32)>>,
    draft: &'a Draft,
}

impl Offsets<'_> {
    fn response(
        self,
        ctx: &RequestContext,
        topic: &str,
        partition: i32,
        committed: Option<&CommittedOffset>,
    ) -> OffsetFetchResponsePartitions {
        if self
            .unstable
            .is_some_and(|unstable| unstable.contains(&(topic, partition)))
        {
            let error = code(ctx, Some(ResponseError::UnstableOffsetCommit));
            return partition_response(partition, None).with_error_code(error);
        }
        partition_response(partition, committed)
    }

    fn refused(
        self,
        ctx: &RequestContext,
        topic: Option<&str>,
        partition: i32,
        error: ResponseError,
    ) -> OffsetFetchResponsePartitions {
        let mut about = About::group(self.group_id);
        if let Some(topic) = topic {
            about = about.and_topic(topic);
        }
        ctx.refuse(error, about, "");
        partition_response(partition, None).with_error_code(error.code())
    }

    fn topic(
        self,
        partitions: impl Iterator<Item = OffsetFetchResponsePartitions>,
    ) -> Result<OffsetFetchResponseTopics, ResponseError> {
        let partitions = self.draft.collect_by(partitions, |partition| {
            PARTITION_BYTES + partition.metadata.as_ref().map_or(0, |text| text.len())
        });
        Ok(OffsetFetchResponseTopics::default().with_partitions(partitions?))
    }
}

/// Looks up committed offsets: of the partitions asked for, or of all that there are.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: OffsetFetchRequest,
) -> Reply {
    let (image, draft) = (part.controller.image(), Draft::new(ctx));
    if ctx.api_version >= BATCH {
        let groups = request.groups.into_iter();
        let mut repeats = Repeats::default();
        let groups = groups.map(|group| match repeats.admit(group.group_id.clone()) {
            Ok(()) => fetch(part, ctx, &image, &draft, group, request.require_stable),
            Err(error) => refused_group(ctx, group, error),
        });
        let response = OffsetFetchResponse::default().with_groups(groups.collect());
        return ctx.encode(&response).into();
    }
    if request.topics.is_none() && ctx.api_version < ALL_TOPICS {
        return Reply::Close(CloseReason::MalformedRequest);
    }
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..Default::default()
        });
        topics.collect::<Vec<_>>()
    });
    let asked = topics.clone().unwrap_or_default();
    let group = OffsetFetchRequestGroup {
        group_id: request.group_id,
        topics,
        ..Default::default()
    };
    let group = fetch(part, ctx, &image, &draft, group, request.require_stable);
    ctx.encode(&single_group(ctx, group, &asked)).into()
}

/// The response of versions that ask for one group.
fn single_group(
    ctx: &RequestContext,
    group: OffsetFetchResponseGroup,
    asked: &[OffsetFetchRequestTopics],
) -> OffsetFetchResponse {
    let topics = group.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|partition| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(partition.partition_index)
                .with_committed_offset(partition.committed_offset)
                .with_committed_leader_epoch(partition.committed_leader_epoch)
                .with_metadata(partition.metadata)
                .with_error_code(partition.error_code)
        });
        OffsetFetchResponseTopic::default()
            .with_name(topic.name)
            .with_partitions(partitions.collect())
    });
    let response = OffsetFetchResponse::default().with_topics(topics.collect());
    if ctx.api_version >= ALL_TOPICS {
        return response.with_error_code(group.error_code);
    }
    if group.error_code == 0 {
        return response;
    }
    // Version 1 says it for each partition.
    let topics = asked.iter().map(|topic| {
        let partitions = topic.partition_indexes.iter().map(|partition| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(*partition)
                .with_committed_offset(NO_OFFSET)
                .with_metadata(Some(StrBytes::default()))
                .with_error_code(group.error_code)
        });
        OffsetFetchResponseTopic::default()
            .with_name(topic.name.clone().into())
            .with_partitions(partitions.collect())
    });
    response.with_topics(topics.collect())
}

fn refused_group(
    ctx: &RequestContext,
    group: OffsetFetchRequestGroup,
    error: ResponseError,
) -> OffsetFetchResponseGroup {
    OffsetFetchResponseGroup::default()
        .with_error_code(group_code(ctx, &group.group_id, Some(error)))
        .with_group_id(group.group_id.into())
}

fn fetch(
    part: &GroupsPart,
    ctx: &RequestContext,
    image: &ClusterImage,
    draft: &Draft,
    group: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let authorizer = &part.authorizer;
    if let Err(error) = authorizer.check(ctx, Resource::Group(&group.group_id)) {
        return refused_group(ctx, group, error);
    }
    let look = |offsets: Offsets<'_>| match group.topics {
        Some(topics) => asked_partitions(authorizer, ctx, image, offsets, topics),
        None => all_partitions(authorizer, ctx, image, offsets),
    };
    let (group_id, member_id) = (group.group_id, group.member_id.as_deref());
    let looked_up = part.groups.fetch_offsets(
        &group_id,
        member_id,
        group.member_epoch,
        |committed, unstable| {
            let unstable = require_stable.then_some(unstable);
            look(Offsets {
                group_id: &group_id,
                committed,
                unstable,
                draft: draft.begin_entry(),
            })
        },
    );
    let response = OffsetFetchResponseGroup::default().with_group_id(group_id.clone().into());
    match looked_up.flatten() {
        Ok(topics) => {
            note_missing(ctx, image, &group_id, &topics);
            response.with_topics(topics)
        }
        Err(error) => response.with_error_code(group_code(ctx, &group_id, Some(error))),
    }
}

/// Records the topics in which a consumer gets no offset to go on from.
fn note_missing(
    ctx: &RequestContext,
    image: &ClusterImage,
    group_id: &str,
    topics: &[OffsetFetchResponseTopics],
) {
    let missing = topics.iter().filter_map(|topic| {
        let has = |code| {
            (topic.partitions.iter())
                .any(|it| it.committed_offset == NO_OFFSET && it.error_code == code)
        };
        let event = if has(ResponseError::UnstableOffsetCommit.code()) {
            GroupEvent::UnstableOffset
        } else {
            has(0).then_some(GroupEvent::NoOffset)?
        };
        let known = image
            .topic(&topic.name)
            .or_else(|| image.topic_by_id(TopicId(topic.topic_id)))?;
        Some((About::group(group_id).and_topic(&known.name), event))
    });
    for (about, event) in missing.take(MAX_NOTED_TOPICS) {
        ctx.record(about, What::Group(event), "");
    }
}

/// The partitions asked for: refused topics last, as Kafka lists them.
fn asked_partitions(
    authorizer: &Authorizer,
    ctx: &RequestContext,
    image: &ClusterImage,
    offsets: Offsets<'_>,
    topics: Vec<OffsetFetchRequestTopics>,
) -> Result<Vec<OffsetFetchResponseTopics>, ResponseError> {
    let (mut served, mut refused) = (Vec::with_capacity(topics.len()), Vec::new());
    let mut repeats = Repeats::default();
    for topic in topics {
        let indexes = &topic.partition_indexes;
        let name = if ctx.api_version >= TOPIC_IDS {
            image
                .topic_by_id(TopicId(topic.topic_id))
                .map(|found| &*found.name)
        } else {
            Some(topic.name.as_str())
        };
        let allowed = name
            .ok_or(ResponseError::UnknownTopicId)
            .and_then(|name| authorizer.check(ctx, Resource::Topic(name)).map(|()| name));
        let (list, response) = match allowed {
            Ok(name) => (
                &mut served,
                some_partitions(ctx, image, offsets, name, indexes, &mut repeats)?,
            ),
            Err(error) => {
                let partitions = indexes
                    .iter()
                    .map(|partition| offsets.refused(ctx, name, *partition, error));
                let response = OffsetFetchResponseTopics::default();
                (&mut refused, response.with_partitions(partitions.collect()))
            }
        };
        list.push(
            response
                .with_name(topic.name.into())
                .with_topic_id(topic.topic_id),
        );
    }
    served.append(&mut refused);
    Ok(served)
}

fn some_partitions<'a>(
    ctx: &RequestContext,
    image: &ClusterImage,
    offsets: Offsets<'a>,
    topic: &str,
    indexes: &[i32],
    repeats: &mut Repeats<(&'a str, i32)>,
) -> Result<OffsetFetchResponseTopics, ResponseError> {
    let stored = offsets.committed.and_then(|all| all.get_key_value(topic));
    let partitions = indexes.iter().map(|partition| {
        if let Some((topic, _)) = stored
            && let Err(error) = repeats.admit((topic, *partition))
        {
            return offsets.refused(ctx, Some(topic), *partition, error);
        }
        let committed = stored.and_then(|(_, partitions)| partitions.get(partition));
        let committed = committed.filter(|committed| is_current(image, topic, committed));
        offsets.response(ctx, topic, *partition, committed)
    });
    offsets.topic(partitions)
}

/// Every partition with an offset that the client may know of; by topic id only those of topics that exist.
fn all_partitions(
    authorizer: &Authorizer,
    ctx: &RequestContext,
    image: &ClusterImage,
    offsets: Offsets<'_>,
) -> Result<Vec<OffsetFetchResponseTopics>, ResponseError> {
    let by_id = ctx.api_version >= TOPIC_IDS;
    let topics = offsets
        .committed
        .into_iter()
        .flatten()
        .filter(|(name, _)| authorizer.permits(ctx, Purpose::Entry, Resource::Topic(name)))
        .filter_map(|(name, partitions)| {
            let current = partitions
                .iter()
                .filter(|(_, committed)| is_current(image, name, committed))
                .map(|(partition, committed)| {
                    offsets.response(ctx, name, *partition, Some(committed))
                });
            Some(if by_id {
                let id = image.topic(name)?.id.0;
                offsets.topic(current).map(|topic| topic.with_topic_id(id))
            } else {
                (offsets.topic(current)).map(|topic| topic.with_name(TopicName(text(name))))
            })
        });
    topics
        .filter(|topic| !topic.as_ref().is_ok_and(|it| it.partitions.is_empty()))
        .collect()
}

/// Whether an offset was committed for the topic that has the name now. Offsets of deleted topics are dropped, but that
/// takes a moment, and a crash may come between.
fn is_current(image: &ClusterImage, topic: &str, committed: &CommittedOffset) -> bool {
    let topic = image.topic(topic);
    committed.topic_id.is_nil() || topic.is_none_or(|topic| topic.id.0 == committed.topic_id)
}

fn partition_response(
    partition: i32,
    committed: Option<&CommittedOffset>,
) -> OffsetFetchResponsePartitions {
    let response = OffsetFetchResponsePartitions::default().with_partition_index(partition);
    match committed {
        Some(committed) => response
            .with_committed_offset(committed.offset)
            .with_committed_leader_epoch(committed.leader_epoch)
            .with_metadata(Some(text(&committed.metadata))),
        None => response
            .with_committed_offset(NO_OFFSET)
            .with_committed_leader_epoch(-1)
            .with_metadata(Some(StrBytes::default())),
    }
}
