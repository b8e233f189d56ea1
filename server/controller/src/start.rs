//! Starts and stops the controller with its threads, and registers the broker of a single-node cluster.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use highwater_host::task;
use highwater_replication::cluster::ReplicationDefaults;
use highwater_replication::cluster::lone_broker::register_lone_broker;
use highwater_replication::cluster::registration::BrokerRegistrationRequest;
use highwater_storage::{BrokerEpoch, StorageError};
use tokio::sync::{mpsc, watch};

use super::handle::{ControllerHandle, Decision};
use super::initial_credentials::InitialCredentials;
use super::initial_features::InitialFeatures;
use super::publishing::Publishing;
use super::quorum::{Events, Quorum, QuorumEvent, QuorumSettings};
use super::writer::{Activation, Writer, WriterState};
use crate::error::ControllerError;
use crate::metadata::{MetadataPublisher, MetadataReplica, MetadataSubscriber};
use crate::quorum_view::QuorumView;

/// The capacity of the controller's request queue. Further submitters wait.
const REQUEST_QUEUE: usize = 1024;
/// How long the start of a sole controller waits for it to become active.
const ACTIVATION_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub struct ControllerSettings {
    /// The quorum that it is part of.
    pub quorum: QuorumSettings,
    /// `min.insync.replicas`, if this node sets it.
    pub min_insync_replicas: Option<i32>,
}

/// The running controller. Dropping it leaves its threads to end by themselves; [`Controller::stop`] waits for them.
#[derive(Debug)]
pub struct Controller {
    handle: ControllerHandle,
    events: Events,
    activation: watch::Receiver<Activation>,
    started_alone: bool,
    thread: JoinHandle<()>,
}

impl Controller {
    /// Starts the controller on the metadata in `replica`, and rejoins the quorum. It notifies `subscribers` of every
    /// later change, and serves requests whenever this node is the active controller. Blocks on the disk.
    ///
    /// # Errors
    /// When what is on disk cannot be read, or does not fit the settings.
    pub fn start(
        replica: MetadataReplica,
        settings: ControllerSettings,
        subscribers: Vec<MetadataSubscriber>,
    ) -> Result<Controller, ControllerError> {
        let ControllerSettings {
            quorum: settings,
            min_insync_replicas,
        } = settings;
        let dir = replica.dir().to_owned();
        let data_dir = dir.parent().unwrap_or(&dir);
        let initial_features = InitialFeatures::read(data_dir)?;
        let image = Arc::clone(replica.image());
        let initial_credentials = Arc::new(InitialCredentials::at_start(data_dir, &image)?);
        let view = QuorumView::new(
            settings.node_id,
            settings.voters.clone(),
            Arc::clone(replica.metadata_log()),
        );
        let view = Arc::new(view);
        let publisher = Arc::new(MetadataPublisher::new(Arc::clone(&image), subscribers));
        let committed = Arc::new(MetadataPublisher::new(Arc::clone(&image), Vec::new()));
        let failed = |error| StorageError::io("start a thread for", &dir, error);
        let publishing = Publishing::start(Arc::clone(&publisher)).map_err(failed)?;
        let (events, received_events) = mpsc::unbounded_channel();
        let quorum = Quorum::start(replica, &view, &settings, events.clone())?;
        let (requests, received_requests) = mpsc::channel(REQUEST_QUEUE);
        let handle = ControllerHandle::new(
            requests,
            publisher,
            Arc::clone(&committed),
            publishing.is_overdue(),
            Arc::clone(&view),
            Arc::clone(&quorum.server),
            Arc::clone(&initial_credentials),
        );
        let (activation, watched) = watch::channel(Activation::Inactive);
        let started_alone = quorum.started_alone;
        let writer = Writer {
            quorum,
            view,
            committed,
            publishing,
            image,
            min_insync_replicas,
            initial_features,
            initial_credentials,
            activation,
            state: WriterState::default(),
        };
        let runtime = task::build_timer_runtime().map_err(failed)?;
        #[cfg(test)]
        let runtime = crate::simulated_time::ThreadRuntime::instead_of(runtime);
        let thread = task::spawn_thread("controller", move || {
            runtime.block_on(writer.run(received_requests, received_events))
        })
        .map_err(failed)?;
        Ok(Controller {
            handle,
            events,
            activation: watched,
            started_alone,
            thread,
        })
    }

    /// How the rest of the process reaches the controller.
    pub fn handle(&self) -> &ControllerHandle {
        &self.handle
    }

    /// Whether this node was the only controller at its start, by the quorum's log as well as by its settings.
    pub fn started_alone(&self) -> bool {
        self.started_alone
    }

    /// Waits until this node is the active controller; for a quorum of one.
    ///
    /// # Errors
    /// When the controller has failed, or another one is active for too long.
    pub async fn until_active(&self) -> Result<(), ControllerError> {
        let mut activation = self.activation.clone();
        let until_decided =
            activation.wait_for(|activation| !matches!(activation, Activation::Inactive));
        let decided = match tokio::time::timeout(ACTIVATION_TIMEOUT, until_decided).await {
            Ok(Ok(activation)) => match &*activation {
                Activation::Failed(reason) => Err(ControllerError::Failed(reason.clone())),
                Activation::Active | Activation::Inactive => Ok(()),
            },
            Ok(Err(_)) => Err(ControllerError::Stopping),
            Err(_) => Err(ControllerError::NotController {
                leader: self.handle.quorum().leader_id(),
            }),
        };
        self.handle.until_published().await;
        decided
    }

    /// Waits until the controller has failed, and says why: it writes nothing and votes no more before a restart.
    pub fn until_failed(&self) -> impl Future<Output = Arc<str>> + Send + use<> {
        let mut activation = self.activation.clone();
        async move {
            let has_failed = |activation: &Activation| matches!(activation, Activation::Failed(_));
            match activation.wait_for(has_failed).await.as_deref() {
                Ok(Activation::Failed(reason)) => {
                    format!("the controller has failed: {reason}").into()
                }
                // The controller's thread has ended without being told to.
                _ => "the controller has failed".into(),
            }
        }
    }

    /// Registers the broker of a single-node cluster, and returns its broker epoch. One entry ends its previous run,
    /// registers it and makes it the leader of its partitions, since no other node has to see the steps.
    ///
    /// `last_stop_was_clean` says whether the previous run closed every log directory cleanly. If not, the partitions
    /// get a new leader epoch, so that records that were lost with an unsynced tail cannot be mistaken for new ones.
    ///
    /// # Errors
    /// When the controller is not active or cannot write.
    pub async fn register(
        &self,
        registration: BrokerRegistrationRequest,
        last_stop_was_clean: bool,
    ) -> Result<BrokerEpoch, ControllerError> {
        let submitted = self.handle.submit(move |image, _| {
            // With a single broker, neither `min.insync.replicas` nor unclean elections matter.
            let defaults = ReplicationDefaults::default();
            match register_lone_broker(image, &defaults, registration, last_stop_was_clean) {
                Ok((records, epoch)) => Decision {
                    records,
                    response: Ok(epoch),
                },
                Err(error) => Decision::unchanged(Err(error)),
            }
        });
        let registered = submitted.await?;
        let epoch = registered.map_err(|error| ControllerError::Incompatible(error.to_string()))?;
        self.handle.set_broker_epoch(epoch);
        Ok(epoch)
    }

    /// Takes no more requests, finishes those that were submitted, and waits for the threads. Blocks.
    pub fn stop(self) {
        // A closed channel means that the thread has ended already.
        let _ = self.events.send(QuorumEvent::Stop);
        if self.thread.join().is_err() {
            tracing::error!("the controller thread panicked");
        }
    }
}
