//! The part of the broker that these handlers get.

use std::sync::Arc;

use highwater_authorizer::Authorizer;
use highwater_controller::ControllerHandle;
use highwater_network::StopFlag;
use highwater_peer::transactions::{MarkerWriter, TxnVerifier};
use highwater_replication::runtime::replica_manager::ReplicaManager;

use crate::blocking_jobs::BlockingJobs;
use crate::fetch_session::FetchSessionCache;
use crate::refusals::Refusals;

/// For the APIs that write and read records.
pub struct RecordsPart {
    /// Says what a client may do.
    pub authorizer: Authorizer,
    /// The partitions on this broker.
    pub replicas: Arc<ReplicaManager>,
    /// The sessions of consumers and followers.
    pub fetch_sessions: FetchSessionCache,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// The cluster's metadata.
    pub controller: ControllerHandle,
    /// Asks coordinators about transactional batches.
    pub verifier: Arc<TxnVerifier>,
    /// Ends transactions in the partitions.
    pub marker_writer: MarkerWriter,
    /// Validates the batches that would hold up other connections.
    pub inflating: BlockingJobs,
    /// Validates those among them that would hold up the others.
    pub inflating_extreme: BlockingJobs,
    /// Searches logs by timestamp.
    pub lookups: BlockingJobs,
    /// Counts and logs what is refused.
    pub refusals: Refusals,
    /// Ends the wait of parked replies.
    pub stop: StopFlag,
}
