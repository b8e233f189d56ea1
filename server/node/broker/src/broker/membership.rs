//! A broker as a member of its cluster: it registers, sends heartbeats, follows those who lead, and leaves in order.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use highwater_config::BrokerConfig;
use highwater_controller::replication_defaults;
use highwater_host::{clock, task};
use highwater_peer::alter_partition::PeerAlterPartition;
use highwater_peer::directory_assignments::{send_assignments, tell_directories};
use highwater_peer::leader_endpoint::PeerEndpoints;
use highwater_peer::lifecycle::{BrokerLifecycle, LifecycleEnded};
use highwater_peer::stated_settings::stated_features;
use highwater_replication::cluster::disks::DiskReport;
use highwater_replication::cluster::{ClusterImage, statements};
use highwater_replication::runtime::replica_manager::Peers;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::metadata_source::MetadataSource;
use super::session::watch_session;
use super::start_error::StartError;
use super::wiring::BrokerRegistration;
use super::{leadership_log, state_change};
use crate::node::Broker;

/// How long a broker that stops waits for others to take over what it leads.
const CONTROLLED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);
/// How long it waits while no controller is active: the others may be stopping too.
const NO_CONTROLLER_TIMEOUT: Duration = Duration::from_secs(3);

/// The broker's place in the cluster.
pub(super) struct Membership {
    lifecycle: Arc<BrokerLifecycle>,
    incarnation_id: Uuid,
    controlled_shutdown: bool,
    tasks: JoinSet<()>,
}

impl Membership {
    /// Begins to register, fenced. `on_disk` is the metadata that the broker has started with.
    pub(super) async fn enter(
        broker: &Arc<Broker>,
        config: &BrokerConfig,
        registration: BrokerRegistration,
        on_disk: &Arc<ClusterImage>,
        metadata: &MetadataSource,
    ) -> Result<Self, StartError> {
        let mut request = registration.request;
        let incarnation_id = request.incarnation_id;
        let (settings, on_disk) = (Arc::clone(&broker.config), Arc::clone(on_disk));
        let handle = broker.controller.clone();
        let lifecycle = BrokerLifecycle::new(config.lifecycle(), &handle);
        let waiting = Arc::clone(&lifecycle);
        let fetched = metadata.fetched(move || waiting.on_fetching_metadata());
        let request = async move {
            // The new registration replaces the last one, which may be the only place that has a retention.
            let fetched = fetched.await;
            let repeated = statements::to_repeat(&on_disk, fetched.as_deref(), request.id);
            let stated = stated_features(&settings, &repeated);
            request.features.extend(stated);
            request
        };
        let request = request.boxed().shared();
        lifecycle.report_cordoned(&broker.replicas);
        if let Some(controller) = metadata.controller()
            && controller.started_alone()
            && is_alone(broker)
        {
            // The only node registers with its own controller directly: no other broker has to learn first that its
            // previous run has ended.
            let epoch = controller
                .register(request.clone().await, registration.last_stop_was_clean)
                .await?;
            lifecycle.set_registered(epoch);
            // It is unfenced already; its first heartbeat must not ask for the opposite.
            lifecycle.set_ready_to_unfence();
        }
        let mut tasks = JoinSet::new();
        tasks.spawn(task::boxed(publish_broker_epoch(Arc::clone(broker))));
        tasks.spawn(task::boxed(watch_session(
            Arc::clone(broker),
            Arc::clone(&lifecycle),
        )));
        let channel = broker
            .controllers
            .channel("heartbeat", session_timeout(config) / 2);
        tasks.spawn(task::boxed(
            Arc::clone(&lifecycle).run(request, channel, handle),
        ));
        Ok(Self {
            lifecycle,
            incarnation_id,
            controlled_shutdown: config.controlled_shutdown_enable,
            tasks,
        })
    }

    /// Waits for metadata that holds the registration of this run, and so everything that earlier runs acted on.
    pub(super) async fn until_caught_up(
        &self,
        broker: &Broker,
    ) -> Result<Arc<ClusterImage>, LifecycleEnded> {
        let id = broker.controller.broker_id();
        let caught_up = broker.controller.publisher().wait_for(|image| {
            image
                .broker(id)
                .is_some_and(|own| own.incarnation_id == self.incarnation_id)
        });
        tokio::select! {
            image = caught_up => Ok(image),
            Err(ended) = self.lifecycle.until_running() => Err(ended),
        }
    }

    /// Begins to replicate, and waits until the controllers have unfenced the broker.
    pub(super) async fn serve(
        &mut self,
        broker: &Arc<Broker>,
        config: &BrokerConfig,
    ) -> Result<(), LifecycleEnded> {
        let (replicas, controller) = (Arc::clone(&broker.replicas), broker.controller.clone());
        let channel = broker
            .controllers
            .channel("directories", session_timeout(config));
        let lifecycle = Arc::clone(&self.lifecycle);
        self.tasks.spawn(task::boxed(state_change::follow(
            controller.publisher(),
            replication_defaults(config),
        )));
        replicas.start(peers(broker, config), &Handle::current());
        self.tasks.spawn(task::boxed(
            Arc::clone(&lifecycle).report_log_ends(Arc::clone(&replicas)),
        ));
        self.tasks.spawn(task::boxed(async move {
            // Before it is unfenced: a replica without a usable log must not be elected.
            send_assignments(&replicas, &controller, &channel).await;
            lifecycle.set_ready_to_unfence();
            replicas.context().places_changed().await;
            tell_directories(replicas, controller, channel).await;
        }));
        // One session for the controller to miss a broker, and one for that broker to come back.
        let warn_after = 2 * session_timeout(config);
        self.tasks.spawn(task::boxed(leadership_log::run(
            broker.controller.clone(),
            warn_after,
        )));
        self.lifecycle.until_running().await
    }

    /// The controlled shutdown: asks the controller to move this broker's leaderships to other brokers, and waits for
    /// that. Does nothing if there is no other broker.
    pub(super) async fn leave(&self, broker: &Arc<Broker>) {
        let is_registered = broker.controller.broker_epoch().0 >= 0;
        if !self.controlled_shutdown || !is_registered || is_alone(broker) {
            return;
        }
        let let_go = self
            .lifecycle
            .controlled_shutdown(CONTROLLED_SHUTDOWN_TIMEOUT);
        let has_session = || *self.lifecycle.session_end().borrow() > Some(clock::now());
        let (was_let_go, has_controller) = tokio::select! {
            was_let_go = let_go => (was_let_go, has_session()),
            () = no_controller(broker) => (false, false),
        };
        if was_let_go {
            tracing::info!(
                "controlled shutdown: leadership of this broker's partitions has moved to other brokers"
            );
        } else if has_controller {
            tracing::warn!(
                "shutting down although no controller has moved the leadership of this broker's partitions \
                 to other brokers"
            );
        } else {
            tracing::info!(
                "shutting down without transferring leadership, because no controller responds; this is normal when \
                 the whole cluster is stopping"
            );
        }
    }

    /// Sends no more heartbeats.
    pub(super) async fn end(mut self) {
        self.tasks.shutdown().await;
    }
}

fn session_timeout(config: &BrokerConfig) -> Duration {
    Duration::from_millis(config.broker_session_timeout_ms.unsigned_abs().into())
}

/// Whether no other broker is registered.
fn is_alone(broker: &Broker) -> bool {
    let image = broker.image();
    let own = broker.controller.broker_id();
    image.brokers().keys().all(|id| *id == own)
}

/// The connections that replication uses: to the leaders of partitions, and to the active controller.
fn peers(broker: &Arc<Broker>, config: &BrokerConfig) -> Peers {
    let controller = broker.controller.clone();
    let metadata = controller.clone();
    let failovers = Arc::clone(&broker.parts.cluster.failovers);
    let replicas = Arc::downgrade(&broker.replicas);
    let endpoints = PeerEndpoints {
        replica: controller.broker_id(),
        listener_name: config.inter_broker_listener_name.clone(),
        client: config.replica_client(),
        image: Arc::new(move || metadata.image()),
        on_contact: Arc::new(move |leader, is_answering| {
            failovers.on_contact(leader, is_answering)
        }),
        disks: Arc::new(move || {
            (replicas.upgrade()).map_or_else(DiskReport::default, |replicas| replicas.disk_report())
        }),
    };
    let timeout_ms = config.controller_socket_timeout_ms.unsigned_abs();
    let request_timeout = Duration::from_millis(timeout_ms.into());
    let channel = broker
        .controllers
        .channel("alter-partition", request_timeout);
    Peers {
        endpoints: Arc::new(endpoints),
        controller: Arc::new(PeerAlterPartition::new(channel, controller)),
    }
}

/// Passes each new broker epoch to replication.
async fn publish_broker_epoch(broker: Arc<Broker>) {
    let mut epochs = broker.controller.watch_broker_epoch();
    loop {
        let epoch = *epochs.borrow_and_update();
        if epoch.0 >= 0 {
            broker.replicas.context().set_broker_epoch(epoch);
        }
        if epochs.changed().await.is_err() {
            return;
        }
    }
}

/// Ends when no controller has been active for a while.
async fn no_controller(broker: &Broker) {
    let mut active = broker.controller.active_controller();
    loop {
        let is_back = active.wait_for(Option::is_some);
        if tokio::time::timeout(NO_CONTROLLER_TIMEOUT, is_back)
            .await
            .is_err()
        {
            return;
        }
        if active.wait_for(Option::is_none).await.is_err() {
            return;
        }
    }
}
