//! How the rest of the broker reaches the controller.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_storage::{BrokerEpoch, BrokerId};
use tokio::sync::{mpsc, oneshot, watch};

use crate::error::{CommitError, ControllerError};
use crate::initial_credentials::InitialCredentials;
use crate::metadata::{MetadataLog, MetadataPublisher};
use crate::quorum::QuorumServer;
use crate::quorum_view::{ControllerNode, QuorumStatus, QuorumView};

/// The outcome of a request: the records to write and the response.
#[derive(Debug)]
pub struct Decision<R> {
    /// What changes, all of it or nothing. May be empty.
    pub records: Vec<MetadataRecord>,
    /// What the requester gets once the records are durable and published.
    pub response: R,
}

impl<R> Decision<R> {
    /// A response that changes nothing.
    pub fn unchanged(response: R) -> Self {
        Self {
            records: Vec::new(),
            response,
        }
    }
}

/// Submits requests to this node's controller and reads the latest image; every node has one, also a node without the
/// controller role. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ControllerHandle {
    /// `None` without the controller role.
    requests: Option<mpsc::Sender<Box<dyn ChangeRequest>>>,
    publisher: Arc<MetadataPublisher>,
    committed: Arc<MetadataPublisher>,
    /// Whether `publisher` has been behind `committed` for longer than responses wait.
    is_overdue: watch::Receiver<bool>,
    quorum: Arc<QuorumView>,
    broker_epoch: Arc<watch::Sender<BrokerEpoch>>,
    server: Option<Arc<QuorumServer>>,
    initial_credentials: Arc<InitialCredentials>,
}

impl ControllerHandle {
    /// A handle of a node without the controller role: its image comes from the active controller, and it takes no
    /// request.
    pub fn without_controller(publisher: Arc<MetadataPublisher>, quorum: Arc<QuorumView>) -> Self {
        Self {
            requests: None,
            committed: Arc::clone(&publisher),
            is_overdue: watch::channel(false).1,
            publisher,
            quorum,
            broker_epoch: Arc::new(watch::Sender::new(BrokerEpoch(-1))),
            server: None,
            initial_credentials: Arc::default(),
        }
    }

    /// A handle of a node with the controller role, which sends its `requests` to the controller's thread. `committed`
    /// publishes each image once it is committed, and `publisher` as this node's broker applies it.
    pub(super) fn new(
        requests: mpsc::Sender<Box<dyn ChangeRequest>>,
        publisher: Arc<MetadataPublisher>,
        committed: Arc<MetadataPublisher>,
        is_overdue: watch::Receiver<bool>,
        quorum: Arc<QuorumView>,
        server: Arc<QuorumServer>,
        initial_credentials: Arc<InitialCredentials>,
    ) -> Self {
        Self {
            requests: Some(requests),
            committed,
            is_overdue,
            server: Some(server),
            initial_credentials,
            ..Self::without_controller(publisher, quorum)
        }
    }

    /// The latest metadata image that this node's broker has applied. It may be behind the committed one.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.publisher.image()
    }

    /// The SCRAM credentials that this controller's directory was formatted with. The controllers of a new cluster may
    /// need them to log in to each other.
    pub fn initial_credentials(&self) -> &Arc<InitialCredentials> {
        &self.initial_credentials
    }

    /// The publisher of the images that this node's broker acts on.
    pub fn publisher(&self) -> &Arc<MetadataPublisher> {
        &self.publisher
    }

    /// The publisher of the committed images, on which the controller decides. It is ahead of
    /// [`publisher`](Self::publisher) while this node's broker is applying a change.
    pub fn committed(&self) -> &Arc<MetadataPublisher> {
        &self.committed
    }

    /// Waits until this node's broker has applied all metadata that is committed when the wait begins. Gives up once
    /// the broker [is overdue](Self::is_overdue).
    pub fn until_published(&self) -> impl Future<Output = ()> + Send + use<> {
        let committed = self.committed.published_offset();
        let mut published = self.publisher.published_offset();
        let mut is_overdue = self.is_overdue.clone();
        async move {
            let offset = *committed.borrow();
            // A closed channel means that nothing more is published.
            tokio::select! {
                biased;
                _ = published.wait_for(|published| *published >= offset) => {}
                _ = is_overdue.wait_for(|is_overdue| *is_overdue) => {}
            }
        }
    }

    /// Whether this node's broker has had metadata to apply for 5 s without progress, as on a hung disk.
    /// [`image`](Self::image) is out of date then, and responses stop waiting for the broker.
    pub fn is_overdue(&self) -> bool {
        *self.is_overdue.borrow()
    }

    pub fn broker_id(&self) -> BrokerId {
        BrokerId(self.quorum.node_id())
    }

    /// The epoch of this run of the broker; -1 until it is registered.
    pub fn broker_epoch(&self) -> BrokerEpoch {
        *self.broker_epoch.borrow()
    }

    /// Subscribes to [`broker_epoch`](Self::broker_epoch).
    pub fn watch_broker_epoch(&self) -> watch::Receiver<BrokerEpoch> {
        self.broker_epoch.subscribe()
    }

    /// Sets the epoch that this run of the broker was registered with.
    pub fn set_broker_epoch(&self, epoch: BrokerEpoch) {
        self.broker_epoch.send_replace(epoch);
    }

    pub fn metadata_log(&self) -> &Arc<MetadataLog> {
        self.quorum.metadata_log()
    }

    /// What this node knows of the quorum.
    pub fn quorum(&self) -> &Arc<QuorumView> {
        &self.quorum
    }

    /// The server for the requests of other controllers; `None` without the controller role.
    pub fn quorum_server(&self) -> Option<&Arc<QuorumServer>> {
        self.server.as_ref()
    }

    pub(crate) fn has_controller_role(&self) -> bool {
        self.requests.is_some()
    }

    pub fn is_active(&self) -> bool {
        self.has_controller_role() && self.quorum.is_active()
    }

    pub fn active_controller(&self) -> watch::Receiver<Option<ControllerNode>> {
        self.quorum.active_controller()
    }

    /// The quorum as this node sees it, for DescribeQuorum.
    pub fn quorum_status(&self, now_ms: i64) -> QuorumStatus {
        self.quorum.status(now_ms)
    }

    /// Runs `decide` on the latest image and the time in ms, on the controller's thread and in the order of submission;
    /// waits until its records are durable and published, then returns its response. It does not wait for a subscriber that
    /// has been stuck for seconds. A node that is not the active controller returns [`ControllerError::NotController`].
    /// So does one that could not find out whether the records were committed.
    ///
    /// Dropping the future does not take the request back.
    pub fn submit<R, F>(
        &self,
        decide: F,
    ) -> impl Future<Output = Result<R, ControllerError>> + Send + 'static
    where
        R: Send + 'static,
        F: FnOnce(&ClusterImage, i64) -> Decision<R> + Send + 'static,
    {
        let (committed, published) = (self.commit(decide), self.until_published());
        async move {
            let response = committed.await.map_err(|error| match error {
                CommitError::Refused(error) => error,
                CommitError::Unknown => ControllerError::NotController { leader: None },
            })?;
            published.await;
            Ok(response)
        }
    }

    /// Like [`submit`](Self::submit), but returns once the records are committed, without waiting for this node's
    /// broker to apply them. It is for work such as fencing, which must go on while that broker is stuck. Its error tells a
    /// refusal from an unknown outcome.
    pub fn commit<R, F>(
        &self,
        decide: F,
    ) -> impl Future<Output = Result<R, CommitError>> + Send + use<R, F>
    where
        R: Send + 'static,
        F: FnOnce(&ClusterImage, i64) -> Decision<R> + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let enqueued = self.enqueue(Box::new(Submitted { decide, sender }));
        async move {
            enqueued.await?;
            receiver
                .await
                .unwrap_or(Err(ControllerError::Stopping.into()))
        }
    }

    /// Queues `request` for the controller's thread, and waits while the queue is full. Fails if this node is not
    /// active. It is not generic, so that it is compiled once for all kinds of request.
    fn enqueue(
        &self,
        request: Box<dyn ChangeRequest>,
    ) -> impl Future<Output = Result<(), ControllerError>> + Send + use<> {
        let requests = self.requests.clone().filter(|_| self.quorum.is_active());
        let leader = self.quorum.leader_id();
        async move {
            let requests = requests.ok_or(ControllerError::NotController { leader })?;
            let sent = requests.send(request).await;
            sent.map_err(|_| ControllerError::Stopping)
        }
    }

    /// The current epoch if this node is the active controller.
    pub fn active_epoch(&self) -> Option<i32> {
        let epoch = self.active_controller().borrow().as_ref()?.epoch;
        self.is_active().then_some(epoch)
    }
}

/// A submitted request in the queue of the controller's thread, which calls one of the two methods.
pub(super) trait ChangeRequest: Send {
    /// Decides the request on `image`. Returns the records to write and the callback that answers the requester, or
    /// `None` if deciding panicked and the requester has been told so.
    fn decide(
        self: Box<Self>,
        image: &ClusterImage,
        now_ms: i64,
    ) -> Option<(Vec<MetadataRecord>, Release)>;

    /// Answers with `error`, without deciding.
    fn refuse(self: Box<Self>, error: ControllerError);
}

/// Sends a request's response once its records are committed, or the error if they are not.
pub(super) type Release = Box<dyn FnOnce(Result<(), CommitError>) + Send>;

/// The closure of a request, and the channel for its response.
struct Submitted<F, R> {
    decide: F,
    /// Sending fails only if the requester has stopped waiting, which is no error.
    sender: oneshot::Sender<Result<R, CommitError>>,
}

impl<F, R> ChangeRequest for Submitted<F, R>
where
    R: Send + 'static,
    F: FnOnce(&ClusterImage, i64) -> Decision<R> + Send,
{
    fn decide(
        self: Box<Self>,
        image: &ClusterImage,
        now_ms: i64,
    ) -> Option<(Vec<MetadataRecord>, Release)> {
        let Self { decide, sender } = *self;
        let decided = catch_unwind(AssertUnwindSafe(|| decide(image, now_ms)));
        let Ok(Decision { records, response }) = decided else {
            // The panic hook has logged the message and the location.
            let _ = sender.send(Err(ControllerError::Panicked.into()));
            return None;
        };
        let release: Release = Box::new(|written| drop(sender.send(written.map(|()| response))));
        Some((records, release))
    }

    fn refuse(self: Box<Self>, error: ControllerError) {
        let _ = self.sender.send(Err(error.into()));
    }
}
