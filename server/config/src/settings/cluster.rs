//! A node's part in its cluster: as a voter, as an observer of the metadata, as a registered broker.

use std::time::Duration;

use uuid::Uuid;

use super::client_security::ClientSecurity;
use crate::roles::{QuorumVoter, names_one_controller};

/// How the quorum is made up and how patient it is.
#[derive(Debug, Clone)]
pub struct QuorumSettings {
    /// `node.id`.
    pub node_id: i32,
    /// This controller as it listens.
    pub own: QuorumVoter,
    /// Id of the directory of the metadata log; nil until that is open.
    pub directory_id: Uuid,
    /// `controller.quorum.voters`: none, or this controller among them. Who votes now, the quorum's log says.
    pub voters: Vec<QuorumVoter>,
    /// `controller.quorum.bootstrap.servers`; asked when there are no voters.
    pub bootstrap_servers: Vec<(String, u16)>,
    /// `controller.quorum.election.timeout.ms`: the most that a controller waits for votes before it asks again.
    pub election_timeout: Duration,
    /// `controller.quorum.fetch.timeout.ms`: without word from the leader for half of this, or for the election timeout if
    /// that is shorter, another is elected; without word from a majority for so long, the leader is not active any more.
    pub fetch_timeout: Duration,
    /// `controller.quorum.request.timeout.ms`: the most that a message to another controller waits for its answer. No
    /// longer than a leader counts without a sign of life, however long this is.
    pub request_timeout: Duration,
    /// `controller.quorum.retry.backoff.ms`: the first backoff after a controller could not be reached.
    pub retry_backoff: Duration,
    /// `controller.quorum.fetch.snapshot.max.bytes`: the most of a snapshot in one message.
    pub snapshot_max_bytes: u64,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub max_bytes_between_snapshots: u64,
    /// How the other controllers are reached.
    pub security: ClientSecurity,
}

impl QuorumSettings {
    /// Whether these settings name no second controller.
    pub fn is_quorum_of_one(&self) -> bool {
        names_one_controller(&self.voters, &self.bootstrap_servers)
    }
}

/// Where the quorum is, and the bounds of what is fetched from it.
#[derive(Debug, Clone)]
pub struct ObserverSettings {
    /// `node.id` of this broker.
    pub node_id: i32,
    /// Id of the directory of the metadata log.
    pub directory_id: Uuid,
    pub cluster_id: String,
    /// `controller.quorum.voters`.
    pub voters: Vec<QuorumVoter>,
    /// `controller.quorum.bootstrap.servers`; asked when there are no voters.
    pub bootstrap_servers: Vec<(String, u16)>,
    /// `controller.quorum.request.timeout.ms`.
    pub request_timeout: Duration,
    /// `controller.quorum.retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// `controller.quorum.fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// `controller.quorum.fetch.snapshot.max.bytes`.
    pub fetch_snapshot_max_bytes: i32,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub max_bytes_between_snapshots: u64,
    /// How the controllers are reached.
    pub security: ClientSecurity,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LifecycleSettings {
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: i64,
    /// `broker.session.timeout.ms`.
    pub session_timeout_ms: i64,
    /// `initial.broker.registration.timeout.ms`.
    pub registration_timeout_ms: i64,
}
