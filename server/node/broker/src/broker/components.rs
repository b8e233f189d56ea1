//! Builds the components of a node, and the parts of them that each family of APIs sees.

use std::sync::Arc;
use std::time::Duration;

use highwater_config::{Budget, DynamicConfig};
use highwater_controller::authorizer::Authorizer;
use highwater_controller::{BrokerSessions, ControllerHandle};
use highwater_coordinator::StateBudget;
use highwater_coordinator::share_coordinator::ShareCoordinator;
use highwater_coordinator::transactions::TransactionCoordinator;
use highwater_host::memory::{Account, Growth};
use highwater_network::{NetworkMetrics, NetworkSettings};
use highwater_peer::auto_topics::AutoTopicCreation;
use highwater_peer::controller_channel::ControllerChannels;
use highwater_peer::producer_ids::ProducerIdManager;
use highwater_peer::share::{DeadLetterWriter, LatestOffsets, SharePersister};
use highwater_peer::transactions::{MarkerChannel, MarkerWriter, TxnVerifier};
use highwater_records::fetch_session::FetchSessionCache;
use highwater_records::refusals::Refusals;
use highwater_records::share::SharePart;
use highwater_replication::cluster::liveness::LivenessConfig;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_security::quotas::ClientQuotas;

use super::wiring::group_coordinator;
use crate::node::{
    Broker, ClusterPart, ControllerPart, Failovers, GroupsPart, MemoryPart, MetadataBudget, Parts,
    Progress, RecordsPart, StopFlag, TransactionsPart,
};
use crate::security::NodeSecurity;

/// How long a request that is forwarded to the controller may take, as in Kafka.
const FORWARDING_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a broker waits for a block of producer ids.
const PRODUCER_ID_TIMEOUT: Duration = Duration::from_secs(5);
/// After so long a fetch session may be evicted by another, as in Kafka.
const FETCH_SESSION_EVICTION_MS: i64 = 120_000;

/// The components of the node; a node without the broker role hosts nothing and coordinates nothing.
pub(super) fn components(
    (network_metrics, network): (Arc<NetworkMetrics>, &NetworkSettings),
    replicas: Arc<ReplicaManager>,
    controller: ControllerHandle,
    controllers: ControllerChannels,
    config: Arc<DynamicConfig>,
    security: Arc<NodeSecurity>,
) -> Arc<Broker> {
    let current = config.current();
    let session_timeout_ms = current.broker_session_timeout_ms.into();
    let liveness = LivenessConfig::new(session_timeout_ms)
        .with_heartbeats(current.broker_heartbeat_interval_ms.into());
    let broker_sessions = Arc::new(BrokerSessions::new(liveness));
    let forwarding = controllers.channel("forwarding", FORWARDING_TIMEOUT);
    let fetch_session_slots = usize::try_from(current.max_incremental_fetch_session_cache_slots);
    let memory = network.node_memory();
    let memory_bytes = memory.limit;
    let budget = |budget| config.static_config().budget(budget, memory_bytes);
    let bound = |budget, eighths| config.static_config().bound(budget, eighths);
    let fetch_sessions = FetchSessionCache::new(
        fetch_session_slots.unwrap_or(0),
        FETCH_SESSION_EVICTION_MS,
        budget(Budget::FETCH_SESSIONS),
        Arc::clone(memory),
    );
    // A follower may exceed the budget a little, so that it forgets nobody whom its leader knows.
    let eighths: fn(Growth) -> usize = |growth| match growth {
        Growth::New => 8,
        Growth::Minor => 9,
        Growth::Change => 11,
        _ => 10,
    };
    let producers = Account::new(memory, bound(Budget::PRODUCERS, eighths));
    let producer_memory = Arc::clone(replicas.logs().limit_producers(producers));
    highwater_storage::record_batch::limit_decoders(budget(Budget::DECOMPRESSION));
    let groups = group_coordinator(&current, &replicas);
    let producer_ids = ProducerIdManager::new(
        controllers.channel("producer-ids", PRODUCER_ID_TIMEOUT),
        controller.clone(),
    );
    let metadata = || Arc::clone(controller.publisher());
    let marker_writer = MarkerWriter::new(Arc::clone(&replicas), Arc::clone(&groups));
    let markers = Arc::new(MarkerChannel::new(
        &current,
        metadata(),
        marker_writer.clone(),
    ));
    let transactions = TransactionCoordinator::new(
        &current,
        Arc::clone(&replicas),
        markers.clone(),
        Box::new(producer_ids.clone()),
    );
    let verifier = Arc::new(TxnVerifier::new(
        Arc::clone(&config),
        metadata(),
        Arc::clone(&replicas),
        Arc::clone(&transactions),
    ));
    let auto_topics = AutoTopicCreation::new(forwarding.clone(), Arc::clone(&config), metadata());
    let (refusals, stop) = (Refusals::default(), StopFlag::default());
    let share_coordinator = ShareCoordinator::new(current.share.coordinator, Arc::clone(&replicas));
    let persister = Arc::new(SharePersister::new(
        &current,
        metadata(),
        Arc::clone(&share_coordinator),
        auto_topics.clone(),
        stop.clone(),
    ));
    let max_weight = current.network().max_weight(memory_bytes);
    // A broker that has taken over the state of others may be above the budget, and its clients have to go on.
    let eighths: fn(Growth) -> usize = |growth| match growth {
        Growth::New => 5,
        Growth::Addition => 6,
        Growth::Member => 7,
        _ => 12,
    };
    let coordinators = Account::new(memory, bound(Budget::COORDINATORS, eighths));
    let state_budget = StateBudget::new(coordinators.clone(), max_weight);
    groups.set_budget(&state_budget);
    transactions.set_budget(&state_budget);
    share_coordinator.set_budget(&state_budget);
    groups.set_share_persister(persister.clone());
    groups.set_share_config(current.share.groups.clone());
    groups.set_streams_config(current.streams.clone());
    let latest_offsets = LatestOffsets::new(&current, metadata(), Arc::clone(&replicas));
    // The controller goes on deciding while this node's broker is stuck, and must not do so by revoked rights.
    let committed = Arc::clone(controller.committed());
    let loopbacks = highwater_network::Loopbacks::of(&current.network_listeners());
    let authorizer = Authorizer::new(current.authorizer.clone(), committed, loopbacks);
    let timing = highwater_records::Timing::default();
    let records = Arc::new(RecordsPart {
        authorizer: authorizer.clone(),
        replicas: Arc::clone(&replicas),
        fetch_sessions: fetch_sessions.clone(),
        readers: highwater_records::Readers::new(memory),
        fetch_max_bytes: current.fetch_max_bytes,
        controller: controller.clone(),
        verifier: Arc::clone(&verifier),
        memory: Arc::clone(memory),
        producer_memory,
        marker_writer,
        inflating: highwater_records::BlockingJobs::for_inflating(memory_bytes),
        inflating_extreme: highwater_records::BlockingJobs::for_extreme_inflating(),
        lookups: highwater_records::BlockingJobs::for_lookups(),
        timing: timing.clone(),
        refusals: refusals.clone(),
        stop: stop.clone(),
    });
    let dead_letters = DeadLetterWriter::new(
        Arc::clone(&config),
        metadata(),
        Arc::clone(&replicas),
        auto_topics.clone(),
    );
    let share = SharePart::new(
        Arc::clone(&records),
        Arc::clone(&config),
        persister.clone(),
        dead_letters,
    );
    let failovers = Failovers::new(timing);
    let parts = Parts {
        share: Arc::new(share),
        records,
        groups: Arc::new(GroupsPart {
            authorizer: authorizer.clone(),
            groups: Arc::clone(&groups),
            verifier: Arc::clone(&verifier),
            persister: persister.clone(),
            latest_offsets: Arc::new(latest_offsets),
            replicas: Arc::clone(&replicas),
            auto_topics: auto_topics.clone(),
            controller: controller.clone(),
            stop: stop.clone(),
        }),
        transactions: TransactionsPart {
            authorizer: authorizer.clone(),
            transactions: Arc::clone(&transactions),
            groups: Arc::clone(&groups),
            producer_ids: producer_ids.clone(),
            failovers: Arc::clone(&failovers),
            controller: controller.clone(),
        },
        cluster: Arc::new(ClusterPart {
            authorizer: authorizer.clone(),
            controller: controller.clone(),
            broker_sessions: Arc::clone(&broker_sessions),
            config: Arc::clone(&config),
            replicas: Arc::clone(&replicas),
            security: Arc::clone(&security),
            failovers,
            awaits_initial_data: false.into(),
            metadata_budget: MetadataBudget::new(
                memory,
                config.static_config(),
                controller.broker_id(),
            ),
            auto_topics: auto_topics.clone(),
            refusals: refusals.clone(),
            stop: stop.clone(),
        }),
        controller: Arc::new(ControllerPart {
            controller: controller.clone(),
            broker_sessions: Arc::clone(&broker_sessions),
            config: Arc::clone(&config),
            refusals: refusals.clone(),
            stop: stop.clone(),
        }),
        schema_registry: Default::default(),
        memory: MemoryPart {
            coordinators,
            decoders: budget(Budget::DECOMPRESSION),
            http: Default::default(),
            schemas: Default::default(),
        },
    };
    Arc::new(Broker {
        network_metrics,
        network: network.clone(),
        metrics_config: current.metrics(),
        authorizer,
        refusals,
        replicas,
        groups,
        transactions,
        share_coordinator,
        markers,
        verifier,
        fetch_sessions,
        fetch_max_bytes: current.fetch_max_bytes,
        config,
        controller,
        broker_sessions,
        producer_ids,
        auto_topics,
        controllers,
        forwarding,
        quotas: ClientQuotas::new(current.quota_windows()),
        security,
        progress: Progress::default(),
        replica_watch: Default::default(),
        stop,
        parts,
    })
}
