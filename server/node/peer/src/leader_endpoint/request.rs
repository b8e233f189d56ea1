//! A replica's requests in the terms of the wire.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use highwater_replication::cluster::disks::DiskReport;
use highwater_replication::runtime::leader_endpoint::{
    FetchPartition, FetchRequest, ReplicaOffset,
};
use highwater_storage::tags::{HEADROOM_TAG, ROOM_TAG, SYNC_TIMES_TAG, SYNCED_TAG, encode_offset};
use highwater_storage::{BrokerId, LeaderEpoch};
use kafka_protocol::messages::fetch_request::{self, FetchTopic, ForgottenTopic, ReplicaState};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{self, ListOffsetsRequest, OffsetForLeaderEpochRequest, TopicName};

use super::questions::Question;

/// Fetch from the version on in which a replica sends its broker epoch (KIP-903).
pub(super) const FETCH_VERSIONS: RangeInclusive<i16> = 15..=18;
/// OffsetForLeaderEpoch from the version on in which a replica sends its id.
pub(super) const OFFSET_FOR_LEADER_EPOCH_VERSIONS: RangeInclusive<i16> = 3..=4;

/// No epoch.
const NONE: i32 = -1;
/// `ListOffsets` for the log end, or the log start.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

pub(super) fn fetch(request: FetchRequest, disks: &DiskReport) -> messages::FetchRequest {
    let state = ReplicaState::default()
        .with_replica_id(messages::BrokerId(request.replica.0))
        .with_replica_epoch(request.broker_epoch.0);
    let by_topic =
        (request.partitions).chunk_by(|a, b| a.partition.topic_id == b.partition.topic_id);
    let topics = by_topic.map(|partitions| {
        FetchTopic::default()
            .with_topic_id(partitions[0].partition.topic_id.0)
            .with_partitions(partitions.iter().map(fetch_partition).collect())
    });
    let by_topic = request.forgotten.chunk_by(|a, b| a.topic_id == b.topic_id);
    let forgotten = by_topic.map(|partitions| {
        let indexes = partitions.iter().map(|one| one.topic_partition.partition);
        ForgottenTopic::default()
            .with_topic_id(partitions[0].topic_id.0)
            .with_partitions(indexes.collect())
    });
    let sync_times = (!disks.worst().syncs.is_negligible())
        .then(|| (SYNC_TIMES_TAG, disks.encode_sync_times().into()));
    messages::FetchRequest::default()
        .with_unknown_tagged_fields(sync_times.into_iter().collect())
        .with_replica_state(state)
        .with_max_wait_ms(request.max_wait_ms)
        .with_min_bytes(request.min_bytes)
        .with_max_bytes(request.max_bytes)
        .with_session_id(request.session_id)
        .with_session_epoch(request.session_epoch)
        .with_topics(topics.collect())
        .with_forgotten_topics_data(forgotten.collect())
        .with_unknown_tagged_field(ROOM_TAG, disks.encode_shortages().into())
        .with_unknown_tagged_field(HEADROOM_TAG, disks.encode_headroom().into())
}

fn fetch_partition(partition: &FetchPartition) -> fetch_request::FetchPartition {
    let position = partition.position;
    let synced = (partition.synced_offset).map(|it| (SYNCED_TAG, encode_offset(it)));
    fetch_request::FetchPartition::default()
        .with_partition(partition.partition.topic_partition.partition)
        .with_current_leader_epoch(position.leader_epoch.0)
        .with_fetch_offset(position.fetch_offset)
        .with_last_fetched_epoch(position.last_fetched_epoch.map_or(NONE, |epoch| epoch.0))
        .with_log_start_offset(partition.log_start_offset)
        .with_partition_max_bytes(partition.max_bytes)
        .with_high_watermark(partition.high_watermark)
        .with_unknown_tagged_fields(BTreeMap::from_iter(synced))
}

/// Each topic's name with what `ask` makes of its questions, which keep their order.
fn by_topic<Q, P>(
    questions: &[Question<Q>],
    ask: impl Fn(&Question<Q>) -> P,
) -> impl Iterator<Item = (TopicName, Vec<P>)> {
    let mut topics: BTreeMap<&str, Vec<P>> = BTreeMap::new();
    for question in questions {
        let topic = topics.entry(&question.partition.topic_partition.topic);
        topic.or_default().push(ask(question));
    }
    let topics = topics.into_iter();
    topics.map(|(name, partitions)| (TopicName(name.to_owned().into()), partitions))
}

pub(super) fn list_offsets(
    replica: BrokerId,
    questions: &[Question<ReplicaOffset>],
) -> ListOffsetsRequest {
    let topics = by_topic(questions, |question| {
        ListOffsetsPartition::default()
            .with_partition_index(question.partition.topic_partition.partition)
            .with_current_leader_epoch(question.current_leader_epoch.0)
            .with_timestamp(match question.about {
                ReplicaOffset::LogEnd => LATEST,
                ReplicaOffset::LogStart => EARLIEST,
            })
    });
    let topics = topics.map(|(name, partitions)| {
        ListOffsetsTopic::default()
            .with_name(name)
            .with_partitions(partitions)
    });
    ListOffsetsRequest::default()
        .with_replica_id(messages::BrokerId(replica.0))
        .with_topics(topics.collect())
}

pub(super) fn epoch_ends(
    replica: BrokerId,
    questions: &[Question<LeaderEpoch>],
) -> OffsetForLeaderEpochRequest {
    let topics = by_topic(questions, |question| {
        OffsetForLeaderPartition::default()
            .with_partition(question.partition.topic_partition.partition)
            .with_current_leader_epoch(question.current_leader_epoch.0)
            .with_leader_epoch(question.about.0)
    });
    let topics = topics.map(|(name, partitions)| {
        OffsetForLeaderTopic::default()
            .with_topic(name)
            .with_partitions(partitions)
    });
    OffsetForLeaderEpochRequest::default()
        .with_replica_id(messages::BrokerId(replica.0))
        .with_topics(topics.collect())
}
