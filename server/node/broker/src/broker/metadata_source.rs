//! Where a node's metadata come from: the controller of the same process, or the observer that follows another.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_config::{BrokerConfig, QuorumVoter};
use highwater_controller::metadata::{MetadataPublisher, MetadataReplica};
use highwater_controller::{
    Controller, ControllerBackground, ControllerHandle, ControllerNode, ControllerSettings,
    QuorumSettings, QuorumView, replication_defaults, sweep_deleted_users,
};
use highwater_host::task;
use highwater_peer::controller_registration::keep_registered;
use highwater_peer::observer::MetadataObserver;
use highwater_peer::outranked_settings::warn_of_outranked_settings;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::registration::ControllerRegistrationRequest;
use tokio::sync::watch;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::start_error::StartError;
use super::state_change;
use crate::node::Broker;

/// How long one registration of a controller is tried.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

/// The part of a node that writes its copy of the metadata.
pub(super) struct MetadataSource {
    handle: ControllerHandle,
    part: Part,
    /// Periodic work of a controller.
    background: Option<ControllerBackground>,
    /// Keeps a controller registered with the active one, tells the authorizer when it has caught up, and clears
    /// deleted users.
    registering: JoinSet<()>,
    failure: watch::Sender<Option<Arc<str>>>,
}

enum Part {
    Controller(Controller),
    Observer(MetadataObserver),
}

impl MetadataSource {
    /// Begins to follow the cluster's metadata: as a voter of the quorum with the controller role, else as an observer.
    /// `own` is this node as it listens, `directory_id` where its metadata log is. Must run inside a tokio runtime.
    pub(super) fn start(
        replica: MetadataReplica,
        config: &BrokerConfig,
        own: QuorumVoter,
        directory_id: Uuid,
    ) -> Result<Self, StartError> {
        let failure = watch::Sender::new(None);
        let (handle, part) = if config.quorum.roles.controller {
            let settings = ControllerSettings {
                quorum: QuorumSettings {
                    directory_id,
                    ..config.quorum_settings(own)
                },
                min_insync_replicas: (config.topic_defaults.get("min.insync.replicas"))
                    .and_then(|text| text.trim().parse().ok()),
            };
            let controller = Controller::start(replica, settings, Vec::new())?;
            (controller.handle().clone(), Part::Controller(controller))
        } else {
            let image = Arc::clone(replica.image());
            let publisher = Arc::new(MetadataPublisher::new(Arc::clone(&image), Vec::new()));
            let view = Arc::new(QuorumView::new(
                config.node_id,
                config.quorum.voters.clone(),
                Arc::clone(replica.metadata_log()),
            ));
            let settings = config.observer(directory_id, image.cluster_id().to_string());
            let dir = replica.dir().to_owned();
            let on_failure = {
                let failure = failure.clone();
                move |error: highwater_peer::observer::ObserverError| {
                    failure.send_replace(Some(error.to_string().into()));
                }
            };
            let observer = MetadataObserver::start(
                replica,
                Arc::clone(&publisher),
                Arc::clone(&view),
                settings,
                on_failure,
            );
            let observer = observer.map_err(|error| {
                highwater_storage::StorageError::io("start a thread for", &dir, error)
            })?;
            (
                ControllerHandle::without_controller(publisher, view),
                Part::Observer(observer),
            )
        };
        Ok(Self {
            handle,
            part,
            background: None,
            registering: JoinSet::new(),
            failure,
        })
    }

    /// How the rest of the node reaches the controller.
    pub(super) fn handle(&self) -> &ControllerHandle {
        &self.handle
    }

    /// The controller of this process.
    pub(super) fn controller(&self) -> Option<&Controller> {
        match &self.part {
            Part::Controller(controller) => Some(controller),
            Part::Observer(_) => None,
        }
    }

    /// Waits until the metadata can be used: the only controller decides alone, and at once; others may take a while to
    /// agree, and what they had agreed on before is good to begin with.
    pub(super) async fn until_usable(&self) -> Result<(), StartError> {
        if let Part::Controller(controller) = &self.part
            && controller.started_alone()
        {
            controller.until_active().await?;
        }
        Ok(())
    }

    /// The metadata, once an observer has caught up with the active controller. A controller has `None` at once.
    pub(super) fn fetched(
        &self,
        on_progress: impl Fn() + Send + 'static,
    ) -> BoxFuture<'static, Option<Arc<ClusterImage>>> {
        let Part::Observer(observer) = &self.part else {
            return Box::pin(std::future::ready(None));
        };
        let (caught_up, handle) = (observer.until_caught_up(on_progress), self.handle.clone());
        Box::pin(async move {
            caught_up.await;
            Some(handle.image())
        })
    }

    /// With what a controller does by itself, if it is one. `registration` is what it says of itself to the others.
    pub(super) fn with_background(
        mut self,
        broker: &Arc<Broker>,
        registration: ControllerRegistrationRequest,
    ) -> Self {
        if let Part::Controller(controller) = &self.part {
            let channel = broker
                .controllers
                .channel("registration", REGISTRATION_TIMEOUT);
            let handle = controller.handle().clone();
            let sweep = sweep_deleted_users(handle.clone(), registration.clone());
            self.registering.spawn(task::boxed(sweep));
            self.registering.spawn(task::boxed(on_caught_up(
                Arc::clone(broker),
                registration.clone(),
            )));
            self.registering
                .spawn(task::boxed(keep_registered(registration, channel, handle)));
            self.background = Some(ControllerBackground::start(
                controller.handle(),
                &broker.broker_sessions,
                &broker.config,
            ));
        }
        self
    }

    /// Ends what a controller does by itself. Once its listeners are closed it hears of no broker, and would fence them all.
    pub(super) fn end_background(&mut self) {
        self.background = None;
    }

    /// Waits until the metadata can be followed no more, and says why.
    pub(super) fn until_failed(&self) -> BoxFuture<'static, Arc<str>> {
        let mut failure = self.failure.subscribe();
        match &self.part {
            Part::Controller(controller) => Box::pin(controller.until_failed()),
            Part::Observer(_) => Box::pin(async move {
                let reason = failure.wait_for(Option::is_some).await;
                let reason = reason.ok().and_then(|reason| reason.clone());
                match reason {
                    Some(reason) => reason,
                    // The node has stopped meanwhile.
                    None => std::future::pending().await,
                }
            }),
        }
    }

    /// Ends it and waits for its threads. Blocks.
    pub(super) fn stop(self) {
        drop((self.background, self.registering));
        match self.part {
            Part::Controller(controller) => controller.stop(),
            Part::Observer(observer) => observer.stop(),
        }
    }
}

/// Lets the ACLs count and checks the settings once this controller is active, or has replayed the registration of this
/// run. What it had stored may be out of date. A node that is no broker then logs the changes of the partitions.
async fn on_caught_up(broker: Arc<Broker>, registration: ControllerRegistrationRequest) {
    let (controller, config) = (&broker.controller, &broker.config);
    let registered = controller.publisher().wait_for(|image| {
        let own = image.controllers().get(&registration.id);
        own.is_some_and(|own| own.incarnation_id == registration.incarnation_id)
    });
    let mut active = controller.active_controller();
    let is_own = |node: &Option<ControllerNode>| {
        node.as_ref().is_some_and(|node| node.id == registration.id)
    };
    tokio::select! {
        _ = registered => {}
        true = async { active.wait_for(is_own).await.is_ok() } => {}
    }
    let offset = controller.committed().image().offset();
    let publisher = controller.publisher();
    publisher.wait_for(|image| image.offset() >= offset).await;
    broker.authorizer.on_metadata_loaded();
    broker
        .progress
        .controller_has_caught_up
        .store(true, Ordering::Release);
    // A node with both roles does it as a broker.
    if !config.current().quorum.roles.broker {
        warn_of_outranked_settings(config, &controller.image());
        let defaults = replication_defaults(&config.current());
        state_change::follow(publisher, defaults).await;
    }
}
