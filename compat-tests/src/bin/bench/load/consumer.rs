//! Members of classic groups that poll, send heartbeats and commit at the Java client's default intervals.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::{BufMut, Bytes, BytesMut};
use compat_tests::raw::{
    Connection, batch_ranges, code, fetch_partition, fetch_request, group_id, s, topic_name,
};
use kafka_protocol::messages::consumer_protocol_assignment::TopicPartition;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, FetchRequest, HeartbeatRequest,
    JoinGroupRequest, OffsetCommitRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::{Encodable, StrBytes};

use super::topic::Topic;
use super::{coordinator, fetch};

const JOIN_VERSION: i16 = 7;
const SYNC_VERSION: i16 = 4;
const MAX_WAIT: Duration = Duration::from_millis(500);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// Has two connections. Its group is named as its topic.
pub(crate) struct Consumer<'a> {
    topic: &'a Topic,
    coordinator: Connection,
    leader: Connection,
    member_id: StrBytes,
    generation: i32,
    /// By partition.
    offsets: BTreeMap<i32, i64>,
}

/// Forms a group whose members share the partitions of `topic`. All join within the initial rebalance delay.
pub(crate) fn form_group(topic: &Topic, members: usize) -> Result<Vec<Consumer<'_>>> {
    let subscription = ConsumerProtocolSubscription::default().with_topics(vec![s(&topic.name)]);
    let protocol = JoinGroupRequestProtocol::default()
        .with_name(s("roundrobin"))
        .with_metadata(versioned(&subscription)?);
    let join = JoinGroupRequest::default()
        .with_group_id(group_id(&topic.name))
        .with_session_timeout_ms(45_000)
        .with_rebalance_timeout_ms(300_000)
        .with_protocol_type(s("consumer"))
        .with_protocols(vec![protocol]);
    let mut group = Vec::new();
    for first in 0..members {
        let mut coordinator =
            coordinator::connect(topic.leaders[0], coordinator::GROUP, &topic.name)?;
        let reply =
            coordinator::call_when_loaded(&mut coordinator, JOIN_VERSION, &join, |reply| {
                reply.error_code
            })?;
        ensure!(reply.error_code == code::MEMBER_ID_REQUIRED, "{reply:?}");
        group.push(Consumer {
            topic,
            coordinator,
            leader: topic.connect(first)?,
            member_id: reply.member_id,
            generation: -1,
            offsets: (first..topic.partitions)
                .step_by(members)
                .map(|i| (i as i32, 0))
                .collect(),
        });
    }
    for member in &mut group {
        let join = join.clone().with_member_id(member.member_id.clone());
        member.coordinator.send(JOIN_VERSION, &join)?;
    }
    let mut assignments = group
        .iter()
        .map(Consumer::assignment)
        .collect::<Result<Vec<_>>>()?;
    for member in &mut group {
        let joined = member
            .coordinator
            .receive::<JoinGroupRequest>(JOIN_VERSION)?;
        ensure!(joined.error_code == 0, "{joined:?}");
        member.generation = joined.generation_id;
        let mut sync = SyncGroupRequest::default()
            .with_group_id(group_id(&topic.name))
            .with_generation_id(member.generation)
            .with_member_id(member.member_id.clone());
        if joined.leader == member.member_id {
            sync.assignments = std::mem::take(&mut assignments);
        }
        member.coordinator.send(SYNC_VERSION, &sync)?;
    }
    for member in &mut group {
        let synced = member
            .coordinator
            .receive::<SyncGroupRequest>(SYNC_VERSION)?;
        ensure!(synced.error_code == 0, "{synced:?}");
    }
    Ok(group)
}

fn versioned(message: &impl Encodable) -> Result<Bytes> {
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    message.encode(&mut bytes, 0)?;
    Ok(bytes.freeze())
}

impl Consumer<'_> {
    fn assignment(&self) -> Result<SyncGroupRequestAssignment> {
        let partitions = TopicPartition::default()
            .with_topic(topic_name(&self.topic.name))
            .with_partitions(self.offsets.keys().copied().collect());
        let assignment =
            ConsumerProtocolAssignment::default().with_assigned_partitions(vec![partitions]);
        Ok(SyncGroupRequestAssignment::default()
            .with_member_id(self.member_id.clone())
            .with_assignment(versioned(&assignment)?))
    }

    /// Polls until `stop` and to the end of its partitions; gives the number of records. `phase`, from 0 to 1, keeps
    /// consumers out of step.
    pub(crate) fn run(mut self, phase: f64, stop: &AtomicBool) -> Result<i64> {
        std::thread::sleep(MAX_WAIT.mul_f64(phase));
        let mut heartbeat_due = Instant::now() + HEARTBEAT_INTERVAL.mul_f64(phase);
        let mut commit_due = Instant::now() + COMMIT_INTERVAL.mul_f64(phase);
        let mut changed: Vec<_> = self
            .offsets
            .keys()
            .map(|i| fetch_partition(*i, 0))
            .collect();
        let (mut session_id, mut session_epoch) = (0, 0);
        loop {
            let is_last = stop.load(Ordering::Acquire);
            let mut request = fetch_request(&self.topic.name, std::mem::take(&mut changed))
                .with_max_wait_ms(if is_last {
                    0
                } else {
                    MAX_WAIT.as_millis() as i32
                })
                .with_session_id(session_id)
                .with_session_epoch(session_epoch);
            request.topics.retain(|topic| !topic.partitions.is_empty());
            let reply = self.leader.call(fetch::VERSION, &request)?;
            ensure!(reply.error_code == 0, "{reply:?}");
            for partition in reply.responses.iter().flat_map(|topic| &topic.partitions) {
                ensure!(partition.error_code == 0, "{partition:?}");
                let records = partition.records.as_deref().unwrap_or_default();
                if let Some((_, last)) = batch_ranges(records).pop() {
                    self.offsets.insert(partition.partition_index, last + 1);
                    changed.push(fetch_partition(partition.partition_index, last + 1));
                }
            }
            session_id = reply.session_id;
            if session_id == 0 {
                // The broker has no room for a session.
                changed = self
                    .offsets
                    .iter()
                    .map(|(i, offset)| fetch_partition(*i, *offset))
                    .collect();
            } else {
                session_epoch += 1;
            }
            if is_last {
                let close = FetchRequest::default()
                    .with_session_id(session_id)
                    .with_session_epoch(-1);
                self.leader.call(fetch::VERSION, &close)?;
                return Ok(self.offsets.values().sum());
            }
            if Instant::now() >= heartbeat_due {
                heartbeat_due += HEARTBEAT_INTERVAL;
                self.heartbeat()?;
            }
            if Instant::now() >= commit_due {
                commit_due += COMMIT_INTERVAL;
                self.commit()?;
            }
        }
    }

    fn heartbeat(&mut self) -> Result<()> {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(&self.topic.name))
            .with_generation_id(self.generation)
            .with_member_id(self.member_id.clone());
        let reply = self.coordinator.call(4, &request)?;
        ensure!(reply.error_code == 0, "{reply:?}");
        Ok(())
    }

    fn commit(&mut self) -> Result<()> {
        let partitions = self.offsets.iter().map(|(index, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*index)
                .with_committed_offset(*offset)
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name(&self.topic.name))
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(&self.topic.name))
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.member_id.clone())
            .with_topics(vec![topic]);
        let reply = self.coordinator.call(8, &request)?;
        let mut partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
        ensure!(
            partitions.all(|partition| partition.error_code == 0),
            "{reply:?}"
        );
        Ok(())
    }
}
