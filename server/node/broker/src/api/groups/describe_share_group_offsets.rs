//! DescribeShareGroupOffsets (key 90): where share groups start in their partitions, and their lag (KIP-1226).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::{FutureExt, join_all};
use highwater_controller::authorizer::{Purpose, Resource};
use highwater_coordinator::share::{Persister, SharePartitionKey, StateSummary, UNKNOWN_OFFSET};
use highwater_groups::GroupType;
use highwater_groups::state::Refusal;
use highwater_groups::{Partitions, by_topic};
use highwater_network::{Draft, RequestContext};
use highwater_peer::share::LatestOffsets;
use highwater_storage::TopicId;
use highwater_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as AskedGroup;
use highwater_wire::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup as Group,
    DescribeShareGroupOffsetsResponsePartition as Partition,
    DescribeShareGroupOffsetsResponseTopic as Topic,
};
use highwater_wire::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use highwater_wire::{Repeats, Reply};
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::access::admit;
use super::share_results::{code_and_message, refusal};
use crate::api::coordinator_answer::{owned, text};
use crate::node::GroupsPart;

/// From this version on the lag is reported.
const LAG: i16 = 1;
const UNKNOWN_LAG: i64 = -1;
/// What a partition counts in the draft: its look-up takes far more than its part of the response.
const LOOK_UP_BYTES: usize = 256;

/// A partition that its group has not initialized has no start offset, and that is no error.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: DescribeShareGroupOffsetsRequest,
) -> Reply {
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    let mut keys = BTreeSet::new();
    let groups = request.groups.into_iter().map(|asked| {
        let initialized = admit(part, ctx, GroupType::Share, &asked.group_id)
            .and_then(|()| repeats.admit(asked.group_id.clone()))
            .and_then(|()| part.groups.initialized_share_partitions(&asked.group_id))
            .and_then(|known| {
                let unnamed = usize::from(asked.topics.is_none()) * known.len();
                draft
                    .begin_entry()
                    .add(unnamed * LOOK_UP_BYTES)
                    .map(|()| known)
            });
        let (error_code, error_message) = code_and_message(
            ctx,
            &asked.group_id,
            None,
            initialized.as_ref().err().map(|error| (*error).into()),
        );
        let topics = initialized.map(|known| topics(part, ctx, &asked, &known, &mut keys));
        Group {
            group_id: asked.group_id,
            topics: topics.unwrap_or_default(),
            error_code,
            error_message,
        }
    });
    let mut response = DescribeShareGroupOffsetsResponse {
        groups: groups.collect(),
        ..Default::default()
    };
    if keys.is_empty() {
        return ctx.encode(&response).into();
    }
    let (persister, latest) = (part.persister.clone(), part.latest_offsets.clone());
    let ctx = ctx.clone();
    let answer = async move {
        let _draft = draft;
        let found = look_up(&*persister, &latest, ctx.api_version >= LAG, keys).await;
        for group in &mut response.groups {
            let group_id = owned(&group.group_id);
            for topic in &mut group.topics {
                for partition in &mut topic.partitions {
                    let key = key(&group_id, topic.topic_id, partition.partition_index);
                    if let Some(found) = found.get(&key) {
                        fill(&ctx, &group_id, &topic.topic_name, partition, found);
                    }
                }
            }
        }
        ctx.encode(&response)
    };
    Reply::Parked(answer.boxed())
}

fn key(group_id: &Arc<str>, topic_id: Uuid, partition: i32) -> SharePartitionKey {
    SharePartitionKey {
        group_id: group_id.clone(),
        topic_id,
        partition,
    }
}

/// The topics of the answer, without offsets yet. Adds to `keys` what has to be looked up for them.
fn topics(
    part: &GroupsPart,
    ctx: &RequestContext,
    asked: &AskedGroup,
    initialized: &Partitions,
    keys: &mut BTreeSet<SharePartitionKey>,
) -> Vec<Topic> {
    let (image, group_id) = (part.controller.image(), owned(&asked.group_id));
    let mut topic = |name: &str, topic_id: Uuid, indexes: &[i32], error: Option<ResponseError>| {
        let partitions = indexes.iter().map(|index| {
            if initialized.contains(&(topic_id, *index)) {
                keys.insert(key(&group_id, topic_id, *index));
            }
            let (error_code, error_message) =
                code_and_message(ctx, &group_id, Some(name), error.map(Refusal::from));
            Partition {
                partition_index: *index,
                start_offset: UNKNOWN_OFFSET,
                leader_epoch: 0,
                lag: UNKNOWN_LAG,
                error_code,
                error_message,
            }
        });
        Topic {
            topic_name: text(name),
            topic_id,
            partitions: partitions.collect(),
        }
    };
    let Some(asked) = &asked.topics else {
        let all = by_topic(initialized)
            .into_iter()
            .filter_map(|(id, indexes)| {
                let name = &image.topic_by_id(TopicId(id))?.name;
                let is_seen = (part.authorizer).permits(ctx, Purpose::Entry, Resource::Topic(name));
                is_seen.then(|| topic(name, id, &indexes, None))
            });
        return all.collect();
    };
    let topics = asked.iter().map(|asked| {
        let name = &asked.topic_name;
        let error = part.authorizer.check(ctx, Resource::Topic(name)).err();
        let known = image.topic(name).filter(|_| error.is_none());
        let topic_id = known.map_or(Uuid::nil(), |known| known.id.0);
        topic(name, topic_id, &asked.partitions, error)
    });
    topics.collect()
}

/// A summary with its lag.
type Found = Result<(StateSummary, i64), Refusal>;

async fn look_up(
    persister: &dyn Persister,
    latest: &LatestOffsets,
    wants_lag: bool,
    keys: BTreeSet<SharePartitionKey>,
) -> BTreeMap<SharePartitionKey, Found> {
    let has_lag = |summary: &StateSummary| {
        summary.start_offset != UNKNOWN_OFFSET && summary.delivery_complete_count >= 0
    };
    let summaries = keys.iter().map(|key| async move {
        let stored = persister.summary(key, None).await.map_err(refusal)?;
        // Boxed, since few partitions need the room.
        match Box::pin(latest.current_summary(persister, key, stored)).await {
            Err(error) if wants_lag && has_lag(&stored) => Err(Refusal::from(error)),
            // Without a lag, Apache Kafka answers even for a partition that has no leader.
            current => Ok(current.unwrap_or(stored)),
        }
    });
    let summaries = join_all(Vec::from_iter(summaries)).await;
    let mut ends = BTreeMap::new();
    if wants_lag {
        let lagging = (keys.iter().zip(&summaries))
            .filter(|(_, summary)| summary.as_ref().is_ok_and(has_lag))
            .map(|(key, _)| (key.topic_id, key.partition));
        let partitions = Vec::from_iter(Partitions::from_iter(lagging));
        let offsets = latest.of(&partitions).await;
        ends.extend(partitions.into_iter().zip(offsets));
    }
    let found = keys.into_iter().zip(summaries).map(|(key, summary)| {
        let found = summary.and_then(|summary| match ends.get(&(key.topic_id, key.partition)) {
            Some(end) if has_lag(&summary) => Ok((summary, lag(&summary, (*end)?))),
            _ => Ok((summary, UNKNOWN_LAG)),
        });
        (key, found)
    });
    found.collect()
}

/// The records up to `end_offset` that are not done. Never negative, although an administrator may have set the start
/// beyond the end.
fn lag(summary: &StateSummary, end_offset: i64) -> i64 {
    let done = (summary.start_offset).saturating_add(summary.delivery_complete_count.into());
    end_offset.saturating_sub(done).max(0)
}

fn fill(
    ctx: &RequestContext,
    group_id: &str,
    topic: &str,
    partition: &mut Partition,
    found: &Found,
) {
    match found {
        Ok((summary, lag)) => {
            partition.start_offset = summary.start_offset;
            // Kafka says 0 until a leader has read the state.
            partition.leader_epoch = summary.leader_epoch.max(0);
            partition.lag = *lag;
        }
        Err(refusal) => {
            (partition.error_code, partition.error_message) =
                code_and_message(ctx, group_id, Some(topic), Some(refusal.clone()));
        }
    }
}
