//! Membership of a group, in the classic protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use highwater_wire::strings::{group_id, topic_name};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, GroupId, HeartbeatRequest,
    JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::{Decodable as _, Encodable, StrBytes};
use tokio::time::{Instant, sleep};

use super::assignor;
use super::config::ConsumerConfig;
use crate::admin::{Cluster, Committer, KafkaError, TopicPartition, by_topic, flatten};

/// The version of subscriptions and assignments that is written.
const PROTOCOL_VERSION: i16 = 1;
/// The latest known version of subscriptions and assignments. Later versions only append fields.
const LAST_PROTOCOL_VERSION: i16 = 3;
const ASSIGNOR: &str = "range";

/// The errors which mean that the coordinator has removed this member from the group.
pub(super) const EVICTED: [ResponseError; 2] = [
    ResponseError::IllegalGeneration,
    ResponseError::UnknownMemberId,
];

pub(super) struct Membership {
    /// A separate client, because JoinGroup blocks until the other members have joined.
    cluster: Cluster,
    group: String,
    session_timeout: Duration,
    rebalance_timeout: Duration,
    heartbeat_interval: Duration,
    retry_backoff: Duration,
    member_id: StrBytes,
    generation: i32,
    next_heartbeat: Instant,
    /// The coordinator that has not answered a join yet. It stays set if the caller's deadline interrupts the join.
    joining_at: Option<i32>,
}

/// What a heartbeat has reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeartbeatOutcome {
    /// Nothing needs to be done, or no heartbeat was due.
    Fine,
    /// The group is rebalancing. Offsets may still be committed.
    Rebalance,
    /// The coordinator has removed this member from the group.
    Evicted,
}

impl Membership {
    pub(super) fn new(cluster: Cluster, group: &str, config: &ConsumerConfig) -> Self {
        Membership {
            cluster,
            group: group.to_owned(),
            session_timeout: config.session_timeout,
            rebalance_timeout: config.max_poll_interval,
            heartbeat_interval: config.heartbeat_interval,
            retry_backoff: config.retry_backoff,
            member_id: StrBytes::default(),
            generation: -1,
            next_heartbeat: Instant::now(),
            joining_at: None,
        }
    }

    fn group_id(&self) -> GroupId {
        group_id(&self.group)
    }

    pub(super) fn committer(&self) -> Committer {
        Committer {
            group: self.group.clone(),
            member_id: self.member_id.to_string(),
            generation: self.generation,
        }
    }

    /// Joins the group with a subscription to these topics; returns the partitions that are assigned.
    /// If this member becomes the group leader, it assigns the `known` partitions even if lagging metadata omits them.
    ///
    /// # Errors
    /// When the coordinator returns a non-retriable error.
    pub(super) async fn join(
        &mut self,
        topics: &[String],
        known: &[TopicPartition],
    ) -> Result<Vec<TopicPartition>, KafkaError> {
        loop {
            let joined = self.join_once(topics, known).await;
            self.joining_at = None;
            match joined {
                Ok(partitions) => {
                    self.next_heartbeat = Instant::now() + self.heartbeat_interval;
                    return Ok(partitions);
                }
                Err(error)
                    if error.is(ResponseError::RebalanceInProgress)
                        || error.is(ResponseError::MemberIdRequired) => {}
                Err(error) if error.is_any(&EVICTED) => self.forget(),
                Err(error) if error.is_retriable => {
                    sleep(self.retry_backoff).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether this member waits for the group's rebalance to complete.
    pub(super) fn is_joining(&self) -> bool {
        self.joining_at.is_some()
    }

    async fn join_once(
        &mut self,
        topics: &[String],
        known: &[TopicPartition],
    ) -> Result<Vec<TopicPartition>, KafkaError> {
        let group = &self.group;
        let cluster = &self.cluster;
        let coordinator = cluster.retry("findCoordinator", async || {
            cluster.try_coordinator(group).await
        });
        let coordinator = coordinator.await?;
        self.joining_at = Some(coordinator);
        let protocol = JoinGroupRequestProtocol::default()
            .with_name(StrBytes::from_static_str(ASSIGNOR))
            .with_metadata(encode_subscription(topics)?);
        let request = JoinGroupRequest::default()
            .with_group_id(self.group_id())
            .with_session_timeout_ms(millis(self.session_timeout))
            .with_rebalance_timeout_ms(millis(self.rebalance_timeout))
            .with_member_id(self.member_id.clone())
            .with_protocol_type(StrBytes::from_static_str("consumer"))
            .with_protocols(vec![protocol]);
        let joined = self.cluster.try_node(coordinator, &request).await?;
        if joined.error_code == ResponseError::MemberIdRequired.code() {
            self.member_id = joined.member_id.clone();
        }
        KafkaError::check(joined.error_code, None)?;
        self.member_id = joined.member_id.clone();
        self.generation = joined.generation_id;
        let assignments = if joined.leader == joined.member_id {
            self.assign(&joined, known).await?
        } else {
            Vec::new()
        };
        let request = SyncGroupRequest::default()
            .with_group_id(self.group_id())
            .with_generation_id(self.generation)
            .with_member_id(self.member_id.clone())
            .with_protocol_type(joined.protocol_type.clone())
            .with_protocol_name(joined.protocol_name.clone())
            .with_assignments(assignments);
        let synced = self.cluster.try_node(coordinator, &request).await?;
        KafkaError::check(synced.error_code, None)?;
        decode_assignment(synced.assignment)
    }

    /// Computes the assignment of all members, as the leader of the group.
    async fn assign(
        &self,
        joined: &JoinGroupResponse,
        known: &[TopicPartition],
    ) -> Result<Vec<SyncGroupRequestAssignment>, KafkaError> {
        let mut subscriptions = BTreeMap::new();
        for member in &joined.members {
            let topics = decode_subscription(member.metadata.clone())?;
            subscriptions.insert(member.member_id.to_string(), topics);
        }
        let topics: BTreeSet<&str> = subscriptions
            .values()
            .flatten()
            .map(String::as_str)
            .collect();
        let topics: Vec<_> = topics.into_iter().collect();
        let metadata = self.cluster.metadata(Some(&topics)).await?;
        let found = metadata.topics.iter().filter(|topic| topic.error_code == 0);
        let mut partitions: BTreeMap<String, i32> = found
            .filter_map(|topic| {
                let count = i32::try_from(topic.partitions.len()).ok()?;
                Some((topic.name.as_ref()?.0.to_string(), count))
            })
            .collect();
        for partition in known {
            let count = partitions.entry(partition.topic.clone()).or_default();
            *count = (*count).max(partition.partition + 1);
        }
        assignor::range(&subscriptions, &partitions)
            .into_iter()
            .map(|(member, partitions)| {
                Ok(SyncGroupRequestAssignment::default()
                    .with_member_id(StrBytes::from_string(member))
                    .with_assignment(encode_assignment(&partitions)?))
            })
            .collect()
    }

    /// Drops the member id and generation after the group has removed this member, so that it joins as a new one.
    fn forget(&mut self) {
        self.member_id = StrBytes::default();
        self.generation = -1;
    }

    pub(super) fn next_heartbeat(&self) -> Instant {
        self.next_heartbeat
    }

    /// Sends a heartbeat if one is due.
    ///
    /// # Errors
    /// When the coordinator returns a non-retriable error.
    pub(super) async fn beat(&mut self) -> Result<HeartbeatOutcome, KafkaError> {
        if Instant::now() < self.next_heartbeat {
            return Ok(HeartbeatOutcome::Fine);
        }
        self.next_heartbeat = Instant::now() + self.heartbeat_interval;
        let request = HeartbeatRequest::default()
            .with_group_id(self.group_id())
            .with_generation_id(self.generation)
            .with_member_id(self.member_id.clone());
        let sent = async {
            let response = self.cluster.try_group(&self.group, &request).await?;
            KafkaError::check(response.error_code, None)
        };
        match sent.await {
            Err(error) if error.is(ResponseError::RebalanceInProgress) => {
                Ok(HeartbeatOutcome::Rebalance)
            }
            Err(error) if error.is_any(&EVICTED) => {
                self.forget();
                Ok(HeartbeatOutcome::Evicted)
            }
            Err(error) if !error.is_retriable => Err(error),
            _ => Ok(HeartbeatOutcome::Fine),
        }
    }

    /// Leaves the group.
    ///
    /// # Errors
    /// When the coordinator does not answer. It then removes the member after the session timeout.
    pub(super) async fn leave(&self) -> Result<(), KafkaError> {
        if self.member_id.is_empty() {
            return Ok(());
        }
        if let Some(client) = self.joining_at.and_then(|id| self.cluster.connection(id)) {
            // A broker answers in order, so any request on this connection would wait for the rebalance too.
            client.disconnect("the consumer is closing");
        }
        let coordinator = self.cluster.try_coordinator(&self.group).await?;
        let client = self.cluster.client(coordinator).await?;
        let request = |version| {
            let request = LeaveGroupRequest::default().with_group_id(self.group_id());
            match version {
                0..=2 => request.with_member_id(self.member_id.clone()),
                _ => request.with_members(vec![
                    MemberIdentity::default().with_member_id(self.member_id.clone()),
                ]),
            }
        };
        let (_, response) = client.call_within(0..=5, request).await?;
        KafkaError::check(response.error_code, None)
    }
}

pub(super) fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

fn malformed(reason: impl std::fmt::Display) -> KafkaError {
    KafkaError::of_client("SchemaException", reason.to_string())
}

/// Encodes a subscription or an assignment, which begins with its version.
fn encode(message: &impl Encodable) -> Result<Bytes, KafkaError> {
    let mut bytes = BytesMut::new();
    bytes.put_i16(PROTOCOL_VERSION);
    message
        .encode(&mut bytes, PROTOCOL_VERSION)
        .map_err(malformed)?;
    Ok(bytes.freeze())
}

fn encode_subscription(topics: &[String]) -> Result<Bytes, KafkaError> {
    let topics = topics.iter();
    let message = ConsumerProtocolSubscription::default().with_topics(
        topics
            .map(|topic| StrBytes::from_string(topic.clone()))
            .collect(),
    );
    encode(&message)
}

fn decode_subscription(mut bytes: Bytes) -> Result<Vec<String>, KafkaError> {
    let version = version(&mut bytes)?;
    let message = ConsumerProtocolSubscription::decode(&mut bytes, version).map_err(malformed)?;
    Ok(message.topics.iter().map(ToString::to_string).collect())
}

fn encode_assignment(partitions: &[TopicPartition]) -> Result<Bytes, KafkaError> {
    let topics = by_topic(partitions).into_iter().map(|(topic, indexes)| {
        Assigned::default()
            .with_topic(topic_name(topic))
            .with_partitions(indexes)
    });
    let message = ConsumerProtocolAssignment::default().with_assigned_partitions(topics.collect());
    encode(&message)
}

/// Decodes the partitions that the group leader has assigned to a member. The list is empty before the first
/// assignment.
///
/// # Errors
/// When the bytes are not a valid assignment.
pub fn decode_assignment(mut bytes: Bytes) -> Result<Vec<TopicPartition>, KafkaError> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let version = version(&mut bytes)?;
    let message = ConsumerProtocolAssignment::decode(&mut bytes, version).map_err(malformed)?;
    let topics = message.assigned_partitions.iter();
    Ok(flatten(
        topics.map(|it| (it.topic.as_str(), &it.partitions)),
    ))
}

fn version(bytes: &mut Bytes) -> Result<i16, KafkaError> {
    let version = bytes.try_get_i16().map_err(malformed)?;
    Ok(version.clamp(0, LAST_PROTOCOL_VERSION))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read() {
        let topics = ["a".to_owned(), "b".to_owned()];
        let bytes = encode_subscription(&topics).expect("encodes");
        assert_eq!(decode_subscription(bytes), Ok(topics.to_vec()));
        let partitions = [("a", 1), ("a", 2), ("b", 0)].map(|(t, p)| TopicPartition::new(t, p));
        let bytes = encode_assignment(&partitions).expect("encodes");
        assert_eq!(decode_assignment(bytes), Ok(partitions.to_vec()));
        assert_eq!(decode_assignment(Bytes::new()), Ok(Vec::new()));
        assert!(decode_assignment(Bytes::from_static(&[0])).is_err());
    }
}
