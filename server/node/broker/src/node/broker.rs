//! Everything that a running node consists of.

use std::future::Future;
use std::sync::Arc;

use highwater_config::{DynamicConfig, MetricsConfig};
use highwater_controller::authorizer::Authorizer;
use highwater_controller::{BrokerSessions, ControllerHandle};
use highwater_coordinator::share_coordinator::ShareCoordinator;
use highwater_coordinator::transactions::TransactionCoordinator;
use highwater_diagnosis::replicas::Watch;
use highwater_groups::GroupCoordinator;
use highwater_host::clock::now_ms;
use highwater_network::StopFlag;
use highwater_network::{NetworkMetrics, NetworkSettings};
use highwater_peer::auto_topics::AutoTopicCreation;
use highwater_peer::controller_channel::{ControllerChannel, ControllerChannels};
use highwater_peer::producer_ids::ProducerIdManager;
use highwater_peer::transactions::{MarkerChannel, TxnVerifier};
use highwater_records::fetch_session::FetchSessionCache;
use highwater_records::refusals::Refusals;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_security::quotas::ClientQuotas;

use super::parts::Parts;
use super::progress::Progress;
use crate::security::NodeSecurity;

/// The components of a node, built by `RunningBroker::start`. A request handler sees only some of them.
pub struct Broker {
    /// Requests, errors, bytes and connections.
    pub network_metrics: Arc<NetworkMetrics>,
    pub authorizer: Authorizer,
    /// What was refused for the sake of replication.
    pub refusals: Refusals,
    pub replicas: Arc<ReplicaManager>,
    /// The consumer groups that this broker coordinates.
    pub groups: Arc<GroupCoordinator>,
    /// The transactional ids that this broker coordinates.
    pub transactions: Arc<TransactionCoordinator>,
    /// Sends the markers of these transactions.
    pub markers: Arc<MarkerChannel>,
    /// Asks coordinators about transactional writes to this broker.
    pub verifier: Arc<TxnVerifier>,
    /// The incremental fetch sessions of this broker's clients.
    pub fetch_sessions: FetchSessionCache,
    /// The most that one fetch response holds (`fetch.max.bytes`), in bytes.
    pub fetch_max_bytes: i32,
    /// The configuration in effect, and what it is made of.
    pub config: Arc<DynamicConfig>,
    /// The controller: changes of the metadata go through it.
    pub controller: ControllerHandle,
    /// The sessions of brokers, while this node is the active controller.
    pub broker_sessions: Arc<BrokerSessions>,
    /// Ids for idempotent producers.
    pub producer_ids: ProducerIdManager,
    /// Topics that are made on demand.
    pub auto_topics: AutoTopicCreation,
    /// The channels to the active controller, wherever it is.
    pub controllers: ControllerChannels,
    /// The channel for requests of clients that only the active controller can answer.
    pub forwarding: ControllerChannel,
    /// What clients may use, and have used.
    pub quotas: Arc<ClientQuotas>,
    pub(crate) network: NetworkSettings,
    pub(crate) metrics_config: MetricsConfig,
    pub(crate) share_coordinator: Arc<ShareCoordinator>,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) progress: Progress,
    pub(crate) replica_watch: parking_lot::Mutex<Watch>,
    pub(crate) stop: StopFlag,
    pub(crate) parts: Parts,
}

impl Broker {
    /// The latest cluster metadata.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.controller.image()
    }

    /// The time of day, in milliseconds since 1970.
    pub fn now_ms(&self) -> i64 {
        now_ms()
    }

    /// Makes clients wait behind their fetches, and for a new leader, as long as Apache Kafka does.
    pub fn use_kafka_timing(&self) {
        self.parts.records.timing.use_kafkas();
    }

    /// Omits the leaders that have just been fenced from all further Metadata responses.
    pub fn forget_former_leaders(&self) {
        self.parts.cluster.failovers.forget_departures();
    }

    /// Whether the broker has begun to stop. Parked requests answer with what they have.
    pub fn is_stopping(&self) -> bool {
        self.stop.is_set()
    }

    /// Waits for `future`, but gives up with `None` when the broker stops. Every connection polls what it has parked
    /// once the broker begins to stop, so this registers nothing and costs one load a poll. Only for parked replies and
    /// asynchronous handlers.
    pub async fn until_stopping<F: Future>(&self, future: F) -> Option<F::Output> {
        self.stop.until_set(future).await
    }
}
