//! The part of the broker that these handlers get.

use std::sync::Arc;

use highwater_controller::ControllerHandle;
use highwater_controller::authorizer::Authorizer;
use highwater_host::memory::NodeMemory;
use highwater_network::StopFlag;
use highwater_peer::transactions::{MarkerWriter, TxnVerifier};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::producer_state::ProducerMemory;

use crate::blocking_jobs::BlockingJobs;
use crate::fetch_session::FetchSessionCache;
use crate::readers::Readers;
use crate::refusals::Refusals;
use crate::timing::Timing;

/// The components of the broker that the handlers of this crate use.
pub struct RecordsPart {
    pub authorizer: Authorizer,
    /// The partitions on this broker.
    pub replicas: Arc<ReplicaManager>,
    /// The sessions of consumers and followers.
    pub fetch_sessions: FetchSessionCache,
    /// What consumers have met, for a diagnosis.
    pub readers: Readers,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// The cluster's metadata.
    pub controller: ControllerHandle,
    /// Asks coordinators about transactional batches.
    pub verifier: Arc<TxnVerifier>,
    /// Admits share sessions and share partitions.
    pub memory: Arc<NodeMemory>,
    /// Admits producers that are new to a partition.
    pub producer_memory: Arc<ProducerMemory>,
    /// Ends transactions in the partitions.
    pub marker_writer: MarkerWriter,
    /// Validates produced batches that are too costly to decompress on a network thread.
    pub inflating: BlockingJobs,
    /// Validates the batches that take so long that they would hold up `inflating`.
    pub inflating_extreme: BlockingJobs,
    /// Searches logs by timestamp.
    pub lookups: BlockingJobs,
    /// Counts and logs what is refused.
    pub refusals: Refusals,
    pub timing: Timing,
    /// Set when the broker stops, which ends the waits of parked replies.
    pub stop: StopFlag,
}
