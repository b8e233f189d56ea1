//! What the handlers of each family of APIs may use. Each field shares its state with the `Broker` field of that name.
//!
//! A *part* is the subset of a broker's components that one family of handlers gets, such as `RecordsPart`.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use highwater_config::DynamicConfig;
use highwater_controller::authorizer::Authorizer;
use highwater_controller::{BrokerSessions, ControllerHandle};
use highwater_coordinator::share::Persister;
use highwater_coordinator::transactions::TransactionCoordinator;
use highwater_groups::GroupCoordinator;
use highwater_network::StopFlag;
use highwater_peer::auto_topics::AutoTopicCreation;
use highwater_peer::producer_ids::ProducerIdManager;
use highwater_peer::share::LatestOffsets;
use highwater_peer::transactions::TxnVerifier;
use highwater_records::RecordsPart;
use highwater_records::refusals::Refusals;
use highwater_records::share::SharePart;
use highwater_replication::runtime::replica_manager::ReplicaManager;

use super::{Failovers, MemoryPart, MetadataBudget};
use crate::security::NodeSecurity;

/// Built once at start. A request borrows its part, and clones one `Arc` if it has to keep it.
pub(crate) struct Parts {
    pub(crate) records: Arc<RecordsPart>,
    pub(crate) share: Arc<SharePart>,
    pub(crate) groups: Arc<GroupsPart>,
    pub(crate) transactions: TransactionsPart,
    pub(crate) cluster: Arc<ClusterPart>,
    pub(crate) controller: Arc<ControllerPart>,
    pub(crate) memory: MemoryPart,
    pub(crate) schema_registry: std::sync::OnceLock<crate::metrics::SchemaRegistryMetrics>,
}

/// For the APIs that manage consumer groups and their offsets.
pub(crate) struct GroupsPart {
    pub(crate) authorizer: Authorizer,
    pub(crate) groups: Arc<GroupCoordinator>,
    pub(crate) verifier: Arc<TxnVerifier>,
    pub(crate) persister: Arc<dyn Persister>,
    pub(crate) latest_offsets: Arc<LatestOffsets>,
    pub(crate) replicas: Arc<ReplicaManager>,
    pub(crate) auto_topics: AutoTopicCreation,
    pub(crate) controller: ControllerHandle,
    pub(crate) stop: StopFlag,
}

/// For the APIs of the transaction coordinator.
pub(crate) struct TransactionsPart {
    pub(crate) authorizer: Authorizer,
    pub(crate) transactions: Arc<TransactionCoordinator>,
    pub(crate) groups: Arc<GroupCoordinator>,
    pub(crate) producer_ids: ProducerIdManager,
    pub(crate) failovers: Arc<Failovers>,
    pub(crate) controller: ControllerHandle,
}

/// For the APIs that describe and change topics, configurations and the cluster.
pub(crate) struct ClusterPart {
    pub(crate) authorizer: Authorizer,
    pub(crate) controller: ControllerHandle,
    pub(crate) broker_sessions: Arc<BrokerSessions>,
    pub(crate) config: Arc<DynamicConfig>,
    pub(crate) replicas: Arc<ReplicaManager>,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) failovers: Arc<Failovers>,
    pub(crate) metadata_budget: MetadataBudget,
    /// Set while the node has yet to load `initial.schemas` and `initial.records`.
    pub(crate) awaits_initial_data: AtomicBool,
    pub(crate) auto_topics: AutoTopicCreation,
    pub(crate) refusals: Refusals,
    pub(crate) stop: StopFlag,
}

/// For the APIs that brokers and other controllers call on a controller.
pub(crate) struct ControllerPart {
    pub(crate) controller: ControllerHandle,
    pub(crate) broker_sessions: Arc<BrokerSessions>,
    pub(crate) config: Arc<DynamicConfig>,
    pub(crate) refusals: Refusals,
    pub(crate) stop: StopFlag,
}
