//! Membership of a share group. There is no revocation: a member applies each assignment immediately.
//!
//! Every heartbeat names the topic, so every answer has the assignment, and one that is lost does no harm.

use std::collections::BTreeSet;
use std::time::Duration;

use highwater_host::random;
use highwater_storage::TopicId;
use highwater_wire::strings::{text, topic_name};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{GroupId, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use kafka_protocol::protocol::StrBytes;

use super::PartitionId;
use crate::admin::{Cluster, KafkaError};
use crate::consumer::member::{FENCED, JOINING, LEAVING};

/// The result of a heartbeat request.
pub(super) type Beat = Result<ShareGroupHeartbeatResponse, KafkaError>;

pub(super) struct Member {
    group: StrBytes,
    pub(super) id: StrBytes,
    pub(super) assigned: BTreeSet<PartitionId>,
    epoch: i32,
}

impl Member {
    pub(super) fn new(group: &str) -> Self {
        Member {
            group: text(group),
            id: StrBytes::from_string(TopicId(random::uuid()).to_string()),
            assigned: BTreeSet::new(),
            epoch: JOINING,
        }
    }

    pub(super) fn heartbeat(&self, topic: &str) -> ShareGroupHeartbeatRequest {
        self.request(self.epoch)
            .with_subscribed_topic_names(Some(vec![topic_name(topic)]))
    }

    fn request(&self, epoch: i32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(self.group.clone()))
            .with_member_id(self.id.clone())
            .with_member_epoch(epoch)
    }

    /// Handles a heartbeat response, and returns the time until the next heartbeat.
    ///
    /// # Errors
    /// When the heartbeat failed. Being fenced is retriable, because the member joins again.
    pub(super) fn on_beat(&mut self, beat: Beat) -> Result<Duration, KafkaError> {
        match beat {
            Ok(response) => {
                self.epoch = response.member_epoch;
                if let Some(assignment) = &response.assignment {
                    self.assigned.clear();
                    for topic in &assignment.topic_partitions {
                        let indexes = topic.partitions.iter();
                        self.assigned
                            .extend(indexes.map(|index| (topic.topic_id, *index)));
                    }
                }
                let interval = response.heartbeat_interval_ms.max(1).unsigned_abs();
                Ok(Duration::from_millis(interval.into()))
            }
            Err(mut error) if error.is_any(&FENCED) => {
                self.epoch = JOINING;
                self.assigned.clear();
                error.is_retriable = true;
                Err(error)
            }
            Err(error) if error.is_unsupported() => Err(KafkaError::with_text(
                ResponseError::UnsupportedVersion,
                "The cluster does not support share groups, or its feature share.version is 0.",
            )),
            Err(error) => Err(error),
        }
    }

    /// Leaves the group.
    ///
    /// # Errors
    /// When the coordinator does not answer. It then removes the member after the session timeout.
    pub(super) async fn leave(&self, cluster: &Cluster) -> Result<(), KafkaError> {
        if self.epoch == JOINING {
            return Ok(());
        }
        match send(cluster, &self.request(LEAVING)).await {
            Err(error) if !error.is_any(&FENCED) => Err(error),
            _ => Ok(()),
        }
    }
}

/// Sends a heartbeat to the group's coordinator. One attempt.
pub(super) async fn send(cluster: &Cluster, request: &ShareGroupHeartbeatRequest) -> Beat {
    let response = cluster.try_group(&request.group_id, request).await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    Ok(response)
}
