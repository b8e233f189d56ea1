//! Starting a node, part by part, and stopping it in reverse.
//!
//! What a node has depends on its roles: a controller takes part in the quorum, a broker hosts partitions, registers and
//! sends heartbeats. A node with one of them only lacks the other's parts, but is built the same way.

use std::sync::Arc;
use std::time::Duration;

use highwater_authorizer::Authorizer;
use highwater_config::{BrokerConfig, DynamicConfig, MetricsConfig};
use highwater_controller::{BrokerSessions, ControllerHandle};
use highwater_host::clock::now_ms;
use highwater_host::task;
use highwater_metadata::InertNotices;
use highwater_network::{
    BindError, Listener, ListenerKind, NetworkMetrics, RequestHandler, SocketServer,
};
use highwater_peer::auto_topics::AutoTopicCreation;
use highwater_peer::controller_channel::{ControllerChannels, LocalController};
use highwater_peer::internal_topics::warn_of_too_few_replicas;
use highwater_peer::lifecycle::LifecycleEnded;
use highwater_peer::outranked_settings::warn_of_outranked_settings;
use highwater_peer::producer_ids::ProducerIdManager;
use highwater_peer::share::{DeadLetterWriter, LatestOffsets, SharePersister};
use highwater_peer::transactions::{MarkerChannel, MarkerWriter, TxnVerifier};
use highwater_quotas::ClientQuotas;
use highwater_records::fetch_session::FetchSessionCache;
use highwater_records::refusals::Refusals;
use highwater_records::share::SharePart;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::liveness::LivenessConfig;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_share_coordinator::ShareCoordinator;
use highwater_storage::{BrokerId, LogManager, StorageError};
use highwater_transactions::TransactionCoordinator;

use super::background::Background;
use super::initial_topics::create_at_start;
use super::membership::Membership;
use super::metadata_source::MetadataSource;
use super::start_error::StartError;
use super::wiring::{
    apply_dynamic_config, broker_subscribers, config_subscriber, controller_registration,
    group_coordinator, not_started, own_voter, recover_metadata, registration,
};
use crate::log_dirs::LogDirs;
use crate::node::{
    Broker, ClusterPart, ControllerPart, GroupsPart, Parts, RecordsPart, StopFlag, TransactionsPart,
};
use crate::security::{NodeSecurity, Reloading, quotas};

/// How long connections may take to send what they owe when the broker stops.
const CONNECTION_GRACE: Duration = Duration::from_secs(3);
/// How long a request that is forwarded to the controller may take, as in Kafka.
const FORWARDING_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a producer waits for a block of ids; then it has to retry.
const PRODUCER_ID_TIMEOUT: Duration = Duration::from_secs(5);
/// After so long a fetch session may be evicted by another, as in Kafka.
const FETCH_SESSION_EVICTION_MS: i64 = 120_000;

/// The listeners of a node with their real ports. Nobody is served yet: that begins with [`RunningBroker::start`].
pub struct BoundListeners {
    server: SocketServer,
    metrics: Arc<NetworkMetrics>,
    serve: Box<Serve>,
}

/// Begins to accept connections on the listeners of a kind.
type Serve = dyn Fn(&mut SocketServer, ListenerKind, &Arc<Broker>) + Send + Sync;

impl BoundListeners {
    /// Binds what `listeners` names. Done before the data directories are opened, so that a start with a port in use
    /// changes nothing on disk. Must run inside a tokio runtime.
    ///
    /// # Errors
    /// When one cannot be bound; the text names it.
    pub fn bind(config: &BrokerConfig) -> Result<Self, BindError> {
        let metrics = Arc::new(NetworkMetrics::default());
        let server = SocketServer::bind(
            &config.network_listeners(),
            config.network(),
            Arc::clone(&metrics),
        )?;
        Ok(BoundListeners {
            server,
            metrics,
            serve: Box::new(serve),
        })
    }

    /// Has requests go to the handler that `wrap` puts in front of the broker.
    #[doc(hidden)]
    pub fn through<H: RequestHandler>(
        mut self,
        wrap: impl Fn(Arc<Broker>) -> H + Send + Sync + 'static,
    ) -> Self {
        self.serve = Box::new(move |server, kind, broker| {
            server.start_listeners(kind, &Arc::new(wrap(Arc::clone(broker))));
        });
        self
    }
}

/// A node that serves, with what is needed to stop it.
pub struct RunningBroker {
    broker: Arc<Broker>,
    server: SocketServer,
    metadata: MetadataSource,
    /// `None` without the broker role.
    membership: Option<Membership>,
    /// `None` without the broker role.
    background: Option<Background>,
    /// A broker whose metadata is not current yet, so that it has not opened the logs of its partitions.
    is_catching_up: bool,
    _reloading: Reloading,
}

impl RunningBroker {
    /// Starts a node on its listeners and data directories, and waits until it serves: a broker until the controllers have let it in.
    /// Blocks on the disk and must run inside a tokio runtime, on a thread that may block.
    ///
    /// # Errors
    /// When the node would be more open than its settings ask, the data or the metadata cannot be used, or the
    /// controllers do not let the broker in.
    pub async fn start(
        listeners: BoundListeners,
        log_dirs: LogDirs,
        config: Arc<DynamicConfig>,
    ) -> Result<Self, StartError> {
        Self::start_unless(listeners, log_dirs, config, std::future::pending()).await
    }

    /// As [`start`](Self::start), but stops in order if `cancelled` completes while the broker waits for the controllers.
    ///
    /// # Errors
    /// As there, and [`LifecycleEnded::Stopping`] when it was cancelled.
    pub async fn start_unless(
        listeners: BoundListeners,
        log_dirs: LogDirs,
        config: Arc<DynamicConfig>,
        cancelled: impl Future<Output = ()>,
    ) -> Result<Self, StartError> {
        Self::start_announced(listeners, log_dirs, config, cancelled, || {}).await
    }

    /// As [`start_unless`](Self::start_unless), and calls `before_clients` just before a broker accepts its first client.
    #[doc(hidden)]
    pub async fn start_announced(
        listeners: BoundListeners,
        log_dirs: LogDirs,
        config: Arc<DynamicConfig>,
        cancelled: impl Future<Output = ()>,
        before_clients: impl FnOnce(),
    ) -> Result<Self, StartError> {
        let BoundListeners {
            mut server,
            metrics: network_metrics,
            serve,
        } = listeners;
        let LogDirs {
            manager,
            cluster_id,
            directory_ids,
            metadata_directory_id,
            ..
        } = log_dirs;
        let logs = Arc::new(manager);
        let configured = config.current();
        let judged = config.static_config().check_protection(&configured);
        let refused = |error| not_started(&logs, StartError::Security(format!("{error}")));
        for warning in judged.map_err(refused)? {
            tracing::warn!("{warning}");
        }
        let topics = config.static_config().initial_topics();
        let topics = topics.map_err(refused)?;
        let metrics_config = config.static_config().metrics().map_err(refused)?;
        let replica = recover_metadata(&logs, &cluster_id, &configured)?;
        let id = BrokerId(configured.node_id);
        let image = Arc::clone(replica.image());
        let current = apply_dynamic_config(&config, &image, id);
        server.settings().replace(current.network());
        server.settings().set_listeners(current.network_listeners());
        logs.reconfigure(current.log_manager());
        let security = NodeSecurity::start(&config, &configured.security, server.settings())
            .await
            .map_err(|error| not_started(&logs, StartError::Security(error)))?;

        let own = own_voter(id, server.listeners());
        let directory_id = metadata_directory_id.0;
        let metadata = MetadataSource::start(replica, &current, own, directory_id)?;
        let controller = metadata.handle().clone();
        let reloading = security.follow(&controller);
        let log_dirs = logs.log_dirs().into_iter().map(|dir| dir.path);
        let ids = log_dirs.zip(directory_ids.iter().map(|id| id.0)).collect();
        let replicas = ReplicaManager::new(id, logs, current.topic_defaults.clone());
        replicas.set_directory_ids(ids);
        replicas.configure(current.replication());
        let local = Arc::new(LocalController::new(Arc::clone(&network_metrics)));
        let channels = ControllerChannels::new(
            id.0,
            controller.active_controller(),
            Arc::clone(&local),
            current.controller_client(),
        );
        let broker = broker(
            network_metrics,
            metrics_config,
            Arc::new(replicas),
            controller,
            channels,
            config,
            Arc::clone(&security),
        );
        local.open(&broker);
        quotas::follow(
            broker.controller.publisher(),
            &broker.quotas,
            server.settings(),
        );
        let follow_config = config_subscriber(
            id,
            &broker.replicas,
            &broker.groups,
            &broker.config,
            server.settings(),
            security,
        );
        // From the image that the configuration above was taken from, so that no change is missed. Before all others: the
        // default of min.insync.replicas is to be known before a smaller ISR is.
        broker
            .controller
            .publisher()
            .join(&image, vec![follow_config]);
        // The other controllers are answered at once: without this one they may have no majority.
        serve(&mut server, ListenerKind::Controller, &broker);
        metadata.until_usable().await?;
        let as_controller = controller_registration(&current, server.listeners());
        let metadata = metadata.with_background(&broker, as_controller);

        let mut running = RunningBroker {
            broker,
            server,
            metadata,
            membership: None,
            background: None,
            is_catching_up: current.quorum.roles.broker,
            _reloading: reloading,
        };
        if current.quorum.roles.broker {
            let registration = registration(
                &current,
                running.server.listeners(),
                &cluster_id,
                &directory_ids,
                running.broker.replicas.logs(),
            );
            let failed = running.metadata.until_failed();
            let entering = async {
                running.enter(&current, &image, registration).await?;
                let (server, broker) = (&mut running.server, &running.broker);
                let serve_clients = || {
                    before_clients();
                    serve(server, ListenerKind::Broker, broker);
                };
                let created = create_at_start(broker, &topics, serve_clients).await;
                created.map_err(|refusal| StartError::MetadataSource(refusal.into()))
            };
            let entered = tokio::select! {
                entered = entering => entered,
                reason = failed => Err(StartError::MetadataSource(reason)),
                () = cancelled => Err(LifecycleEnded::Stopping.into()),
            };
            if let Err(error) = entered {
                // As if it had been asked to stop: the next start finds closed logs.
                running.stop().await?;
                return Err(error);
            }
        }
        Ok(running)
    }

    /// Registers, catches up with the metadata, and hosts what it assigns to this broker. `stored` is
    /// the metadata that was on the disk: it may be older than the partitions there, so nothing is done on its basis.
    async fn enter(
        &mut self,
        current: &BrokerConfig,
        stored: &ClusterImage,
        registration: super::wiring::BrokerRegistration,
    ) -> Result<(), StartError> {
        let broker = &self.broker;
        let id = broker.controller.broker_id();
        let entering = Membership::enter(broker, current, registration, self.metadata.controller());
        let membership = self.membership.insert(entering.await?);
        let image = membership.until_caught_up(broker).await?;
        broker.authorizer.on_metadata_loaded();
        warn_of_outranked_settings(&broker.config, &image);
        broker.replicas.load_since(stored, &image, now_ms());
        self.is_catching_up = false;
        broker.share_coordinator.on_start(&image, id);
        broker.groups.on_start(&image, id);
        broker.transactions.on_start(&image, id);
        let mut subscribers = broker_subscribers(
            id,
            &broker.replicas,
            &broker.groups,
            &broker.transactions,
            &broker.share_coordinator,
        );
        let share = Arc::clone(&broker.parts.share);
        subscribers.push(Box::new(move |image, delta| {
            share.on_metadata(image, delta)
        }));
        subscribers.push(warn_of_too_few_replicas(&broker.config, &image));
        if !broker.authorizer.is_enabled() {
            subscribers.push(InertNotices::subscriber(&image));
        }
        broker.controller.publisher().join(&image, subscribers);
        membership.serve(broker, current).await?;
        let mut background = Background::start(&broker.replicas, current);
        background.start_cleaner(&broker.config, broker.controller.publisher());
        self.background = Some(background);
        Ok(())
    }

    /// The components of the node.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.broker
    }

    /// The bound listeners, in the order of the configuration.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        self.server.listeners()
    }

    /// Waits until this node cannot go on, and says why: its copy of the metadata no longer follows the cluster's, its
    /// controller can write none, or it cannot report a failed log.
    pub async fn until_failed(&self) -> Arc<str> {
        let timeout_ms = self.broker.config.current().log_dir_failure_timeout_ms;
        let timeout = Duration::from_millis(timeout_ms.unsigned_abs());
        tokio::select! {
            reason = self.metadata.until_failed() => reason,
            partition = self.broker.replicas.until_failure_is_unreported(timeout) => format!(
                "the log of {partition} has failed, and no controller could be told within {timeout_ms} ms \
                 (log.dir.failure.timeout.ms): stopping, so that another broker can take over"
            ).into(),
        }
    }

    /// Hands over what this broker leads, stops accepting, answers what is parked, stops the controller, writes
    /// everything to disk and marks the directories as cleanly closed.
    ///
    /// # Errors
    /// When the logs cannot be closed; the next start recovers them.
    pub async fn stop(self) -> Result<(), StorageError> {
        if let Some(membership) = &self.membership {
            membership.leave(&self.broker).await;
        }
        self.stop_without_handover().await
    }

    /// As [`stop`](Self::stop), but asks no controller to move what this broker leads.
    #[doc(hidden)]
    pub async fn stop_without_handover(self) -> Result<(), StorageError> {
        let RunningBroker {
            broker,
            server,
            metadata,
            membership,
            background,
            is_catching_up,
            _reloading,
        } = self;
        broker.stop.set();
        broker.replicas.wake_all();
        broker.transactions.shutdown();
        broker.groups.shutdown();
        broker.share_coordinator.shutdown();
        server.stop(CONNECTION_GRACE).await;
        if let Some(background) = background {
            background.stop().await;
        }
        broker.replicas.stop().await;
        if let Some(membership) = membership {
            membership.end().await;
        }
        let logs = Arc::clone(broker.replicas.logs());
        let broker_epoch = broker.controller.broker_epoch();
        let publisher = Arc::clone(broker.controller.publisher());
        let closed = task::spawn_blocking(move || {
            metadata.stop();
            publisher.close();
            match is_catching_up {
                true => logs.close_unloaded(),
                false => LogManager::close(&logs, broker_epoch.0),
            }
        });
        match closed.await {
            Ok(closed) => closed,
            Err(error) => {
                tracing::error!(%error, "closing the logs failed");
                Ok(())
            }
        }
    }
}

/// Begins to accept connections. Not inlined, so that the generic connection loop is compiled in this crate: the body
/// of an `async fn` is compiled where it is awaited, and the crate of the binary is optimised less.
#[inline(never)]
fn serve(server: &mut SocketServer, kind: ListenerKind, broker: &Arc<Broker>) {
    server.start_listeners(kind, broker);
}

/// The components of the node; a node without the broker role hosts nothing and coordinates nothing.
fn broker(
    network_metrics: Arc<NetworkMetrics>,
    metrics_config: MetricsConfig,
    replicas: Arc<ReplicaManager>,
    controller: ControllerHandle,
    controllers: ControllerChannels,
    config: Arc<DynamicConfig>,
    security: Arc<NodeSecurity>,
) -> Arc<Broker> {
    let current = config.current();
    let session_timeout_ms = current.broker_session_timeout_ms.into();
    let broker_sessions = Arc::new(BrokerSessions::new(LivenessConfig::new(session_timeout_ms)));
    let forwarding = controllers.channel("forwarding", FORWARDING_TIMEOUT);
    let fetch_session_slots = usize::try_from(current.max_incremental_fetch_session_cache_slots);
    let memory_bytes = highwater_network::process_memory();
    let fetch_sessions =
        FetchSessionCache::new(fetch_session_slots.unwrap_or(0), FETCH_SESSION_EVICTION_MS)
            .within(memory_bytes / 16);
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
    let auto_topics =
        AutoTopicCreation::new(forwarding.clone(), Arc::clone(&config)).in_cluster(metadata());
    let (refusals, stop) = (Refusals::default(), StopFlag::default());
    let share_coordinator =
        ShareCoordinator::new(config.share().coordinator, Arc::clone(&replicas));
    let persister = Arc::new(SharePersister::new(
        &current,
        metadata(),
        Arc::clone(&share_coordinator),
        auto_topics.clone(),
        stop.clone(),
    ));
    groups.set_share_persister(persister.clone());
    groups.set_share_config(config.share().groups.clone());
    let latest_offsets = LatestOffsets::new(&current, metadata(), Arc::clone(&replicas));
    let authorizer = Authorizer::new(current.authorizer.clone(), metadata());
    let records = Arc::new(RecordsPart {
        authorizer: authorizer.clone(),
        replicas: Arc::clone(&replicas),
        fetch_sessions: fetch_sessions.clone(),
        fetch_max_bytes: current.fetch_max_bytes,
        controller: controller.clone(),
        verifier: Arc::clone(&verifier),
        marker_writer,
        inflating: highwater_records::BlockingJobs::for_inflating(memory_bytes),
        inflating_extreme: highwater_records::BlockingJobs::for_extreme_inflating(),
        lookups: highwater_records::BlockingJobs::for_lookups(),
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
    let parts = Parts {
        share: Arc::new(share),
        records,
        groups: Arc::new(GroupsPart {
            authorizer: authorizer.clone(),
            groups: Arc::clone(&groups),
            verifier: Arc::clone(&verifier),
            persister: persister.clone(),
            latest_offsets: Arc::new(latest_offsets),
            auto_topics: auto_topics.clone(),
            controller: controller.clone(),
            stop: stop.clone(),
        }),
        transactions: TransactionsPart {
            authorizer: authorizer.clone(),
            transactions: Arc::clone(&transactions),
            groups: Arc::clone(&groups),
            producer_ids: producer_ids.clone(),
            controller: controller.clone(),
        },
        cluster: Arc::new(ClusterPart {
            authorizer: authorizer.clone(),
            controller: controller.clone(),
            broker_sessions: Arc::clone(&broker_sessions),
            config: Arc::clone(&config),
            security: Arc::clone(&security),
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
    };
    Arc::new(Broker {
        network_metrics,
        metrics_config,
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
        stop,
        parts,
    })
}
