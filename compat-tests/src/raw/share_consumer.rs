//! The requests of a share consumer (KIP-932). The fields are public, so that a test can make them wrong.

use anyhow::Result;
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{
    DescribeShareGroupOffsetsRequest, GroupId, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareFetchRequest, ShareFetchResponse, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
    share_acknowledge_request, share_fetch_request,
};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::code;
use super::connection::Connection;
use super::requests::{group_id, s, topic_name};

/// A topic's id and a partition's number.
pub type SharePartition = (Uuid, i32);

/// The lag of each partition of a share group, which is -1 while it is not known.
pub fn share_lags(coordinator: &mut Connection, group: &str) -> Result<Vec<i64>> {
    let group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(group_id(group))
        .with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let reply = coordinator.call(1, &request)?;
    let topics = reply.groups.iter().flat_map(|group| &group.topics);
    let partitions = topics.flat_map(|topic| &topic.partitions);
    Ok(partitions.map(|partition| partition.lag).collect())
}

/// What a member tells its group coordinator.
#[derive(Debug, Clone)]
pub struct ShareMember {
    /// The group's id.
    pub group: GroupId,
    /// The member id.
    pub id: StrBytes,
    /// The member epoch to send: 0 joins, -1 leaves.
    pub epoch: i32,
    /// The names that it subscribes to when it joins.
    pub topics: Vec<String>,
    /// The last assignment, in order.
    pub assigned: Vec<SharePartition>,
}

impl ShareMember {
    /// One that has not joined.
    #[must_use]
    pub fn new(group: &str, id: &str, topics: &[&str]) -> Self {
        Self {
            group: group_id(group),
            id: s(id),
            epoch: 0,
            topics: topics.iter().map(|&topic| topic.to_owned()).collect(),
            assigned: Vec::new(),
        }
    }

    /// The next heartbeat.
    #[must_use]
    pub fn request(&self) -> ShareGroupHeartbeatRequest {
        let names = self.topics.iter().map(|topic| topic_name(topic));
        ShareGroupHeartbeatRequest::default()
            .with_group_id(self.group.clone())
            .with_member_id(self.id.clone())
            .with_member_epoch(self.epoch)
            .with_subscribed_topic_names((self.epoch == 0).then(|| names.collect()))
    }

    /// Sends a heartbeat, and keeps the epoch and the assignment. A member that is fenced or unknown joins with its next.
    pub fn heartbeat(
        &mut self,
        coordinator: &mut Connection,
    ) -> Result<ShareGroupHeartbeatResponse> {
        let reply = coordinator.call(1, &self.request())?;
        match reply.error_code {
            code::NONE => self.epoch = reply.member_epoch,
            code::UNKNOWN_MEMBER_ID | code::FENCED_MEMBER_EPOCH => self.epoch = 0,
            _ => {}
        }
        if let Some(assignment) = &reply.assignment {
            let topics = assignment.topic_partitions.iter();
            let each = topics.flat_map(|t| t.partitions.iter().map(|number| (t.topic_id, *number)));
            self.assigned = each.collect();
            self.assigned.sort_unstable();
        }
        Ok(reply)
    }
}

/// What became of the records from `first` to `last`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Where they are.
    pub partition: SharePartition,
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// One for all offsets, or one for each.
    pub types: Vec<i8>,
}

impl Acknowledgement {
    /// The offset has no record.
    pub const GAP: i8 = 0;
    /// It is done.
    pub const ACCEPT: i8 = 1;
    /// It is to be delivered again.
    pub const RELEASE: i8 = 2;
    /// It cannot be done.
    pub const REJECT: i8 = 3;
    /// It needs more time.
    pub const RENEW: i8 = 4;

    /// One type for the whole range.
    #[must_use]
    pub fn new(partition: SharePartition, first: i64, last: i64, kind: i8) -> Self {
        Self {
            partition,
            first,
            last,
            types: vec![kind],
        }
    }
}

/// A member's session with one leader. When the connection that opened it ends, the leader releases its records.
#[derive(Debug, Clone)]
pub struct ShareSession {
    /// The group's id.
    pub group: GroupId,
    /// The member id.
    pub member: StrBytes,
    /// The version of both requests, 1 or 2.
    pub version: i16,
    /// The session epoch to send: 0 opens, -1 closes.
    pub epoch: i32,
    /// MaxWaitMs. A fetch that has to load a share partition needs some.
    pub max_wait_ms: i32,
    /// MinBytes.
    pub min_bytes: i32,
    /// MaxBytes.
    pub max_bytes: i32,
    /// MaxRecords.
    pub max_records: i32,
    /// BatchSize.
    pub batch_size: i32,
    /// ShareAcquireMode: 0 takes whole batches, 1 never more than MaxRecords.
    pub mode: i8,
    /// IsRenewAck.
    pub is_renew: bool,
}

impl ShareSession {
    /// One that is not open, with the settings of Java's consumer.
    #[must_use]
    pub fn new(group: &str, member: &str) -> Self {
        Self {
            group: group_id(group),
            member: s(member),
            version: 2,
            epoch: 0,
            max_wait_ms: 500,
            min_bytes: 1,
            max_bytes: 50 << 20,
            max_records: 500,
            batch_size: 500,
            mode: 0,
            is_renew: false,
        }
    }

    /// ShareFetch that names these partitions and those of the acknowledgements.
    #[must_use]
    pub fn fetch_request(
        &self,
        partitions: &[SharePartition],
        acknowledgements: &[Acknowledgement],
    ) -> ShareFetchRequest {
        use share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
        let batch = |each: &Acknowledgement| {
            AcknowledgementBatch::default()
                .with_first_offset(each.first)
                .with_last_offset(each.last)
                .with_acknowledge_types(each.types.clone())
        };
        let partition = |number, batches| {
            FetchPartition::default()
                .with_partition_index(number)
                .with_acknowledgement_batches(batches)
        };
        let topic = |id, all| FetchTopic::default().with_topic_id(id).with_partitions(all);
        ShareFetchRequest::default()
            .with_group_id(Some(self.group.clone()))
            .with_member_id(Some(self.member.clone()))
            .with_share_session_epoch(self.epoch)
            .with_max_wait_ms(self.max_wait_ms)
            .with_min_bytes(self.min_bytes)
            .with_max_bytes(self.max_bytes)
            .with_max_records(self.max_records)
            .with_batch_size(self.batch_size)
            .with_share_acquire_mode(self.mode)
            .with_is_renew_ack(self.is_renew && self.version >= 2)
            .with_topics(nested(
                partitions,
                acknowledgements,
                batch,
                partition,
                topic,
            ))
    }

    /// ShareAcknowledge.
    #[must_use]
    pub fn acknowledge_request(
        &self,
        acknowledgements: &[Acknowledgement],
    ) -> ShareAcknowledgeRequest {
        use share_acknowledge_request::{
            AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
        };
        let batch = |each: &Acknowledgement| {
            AcknowledgementBatch::default()
                .with_first_offset(each.first)
                .with_last_offset(each.last)
                .with_acknowledge_types(each.types.clone())
        };
        let partition = |number, batches| {
            AcknowledgePartition::default()
                .with_partition_index(number)
                .with_acknowledgement_batches(batches)
        };
        let topic = |id, all| {
            AcknowledgeTopic::default()
                .with_topic_id(id)
                .with_partitions(all)
        };
        ShareAcknowledgeRequest::default()
            .with_group_id(Some(self.group.clone()))
            .with_member_id(Some(self.member.clone()))
            .with_share_session_epoch(self.epoch)
            .with_is_renew_ack(self.is_renew && self.version >= 2)
            .with_topics(nested(&[], acknowledgements, batch, partition, topic))
    }

    /// Acknowledges, adds the partitions to the session, and fetches from all that it has.
    pub fn fetch(
        &mut self,
        leader: &mut Connection,
        partitions: &[SharePartition],
        acknowledgements: &[Acknowledgement],
    ) -> Result<ShareFetchResponse> {
        self.send_fetch(leader, &self.fetch_request(partitions, acknowledgements))?;
        self.receive_fetch(leader)
    }

    /// Sends a ShareFetch, and does not wait.
    pub fn send_fetch(&self, leader: &mut Connection, request: &ShareFetchRequest) -> Result<()> {
        leader.send(self.version, request).map(drop)
    }

    /// Waits for the answer to [`send_fetch`](Self::send_fetch).
    pub fn receive_fetch(&mut self, leader: &mut Connection) -> Result<ShareFetchResponse> {
        let reply = leader.receive::<ShareFetchRequest>(self.version)?;
        self.advance(reply.error_code);
        Ok(reply)
    }

    /// Gives the answer, and from version 2 on its AcquisitionLockTimeoutMs.
    pub fn acknowledge(
        &mut self,
        leader: &mut Connection,
        acknowledgements: &[Acknowledgement],
    ) -> Result<(ShareAcknowledgeResponse, Option<i64>)> {
        let request = self.acknowledge_request(acknowledgements);
        let reply = leader.call(self.version, &request)?;
        self.advance(reply.error_code);
        let lock = (self.version >= 2).then_some(reply.acquisition_lock_timeout_ms.into());
        Ok((reply, lock))
    }

    /// As Java's consumer does.
    fn advance(&mut self, error: i16) {
        self.epoch = match error {
            code::SHARE_SESSION_NOT_FOUND
            | code::INVALID_SHARE_SESSION_EPOCH
            | code::SHARE_SESSION_LIMIT_REACHED => 0,
            _ => self.epoch.checked_add(1).unwrap_or(1),
        };
    }
}

/// Batches in partitions in topics, each in the order in which it is first named.
fn nested<B, P, T>(
    partitions: &[SharePartition],
    acknowledgements: &[Acknowledgement],
    batch: impl Fn(&Acknowledgement) -> B,
    partition: impl Fn(i32, Vec<B>) -> P,
    topic: impl Fn(Uuid, Vec<P>) -> T,
) -> Vec<T> {
    let acknowledged = acknowledgements.iter().map(|each| each.partition);
    let named = distinct(partitions.iter().copied().chain(acknowledged));
    let topics = distinct(named.iter().map(|(id, _)| *id))
        .into_iter()
        .map(|id| {
            let partitions = named.iter().filter(|named| named.0 == id).map(|named| {
                let own = acknowledgements
                    .iter()
                    .filter(|each| each.partition == *named);
                partition(named.1, own.map(&batch).collect())
            });
            topic(id, partitions.collect())
        });
    topics.collect()
}

fn distinct<T: PartialEq>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for each in all {
        if !distinct.contains(&each) {
            distinct.push(each);
        }
    }
    distinct
}
