//! The way to the active controller, wherever it is: within this process or over its controller listener.

mod change;
pub mod envelope_tags;
mod judged;
mod local;
mod request;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use highwater_controller::ControllerNode;
use highwater_host::clock;
use highwater_wire::client::{Client, ClientConfig, ClientError, log_missing_right};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout_at;

use self::change::Changes;
use self::judged::Judge;

pub use local::{LocalController, LocalError};
pub use request::ControllerRequest;

/// The backoff before a request is sent again, unless word of another controller comes first.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

const SUPERSEDED: &str = "another controller became active";

/// Why a request to the controller has no answer.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ChannelError {
    #[error("the active controller did not answer {api} within {patience:?}: {last}")]
    TimedOut {
        /// The API that was called.
        api: &'static str,
        /// How long it was tried.
        patience: Duration,
        /// What became of the last attempt.
        last: Arc<str>,
    },
    /// The request cannot be made, or its answer cannot be understood; asking again does not help.
    #[error(transparent)]
    Client(ClientError),
    /// The controller of this process could not serve the request.
    #[error("{api} on this node: {source}")]
    Local {
        /// The API that was called.
        api: &'static str,
        /// What happened.
        source: LocalError,
    },
}

/// What all channels of a node share.
#[derive(Clone)]
pub struct ControllerChannels {
    node_id: i32,
    active: watch::Receiver<Option<ControllerNode>>,
    local: Arc<LocalController>,
    client: ClientConfig,
}

impl ControllerChannels {
    /// Channels of the node `node_id` to whoever `active` names. Requests to this node itself go to `local`; `client`
    /// is how others are reached.
    pub fn new(
        node_id: i32,
        active: watch::Receiver<Option<ControllerNode>>,
        local: Arc<LocalController>,
        client: ClientConfig,
    ) -> Self {
        ControllerChannels {
            node_id,
            active,
            local,
            client,
        }
    }

    /// A channel with a connection of its own, so that its requests do not wait for those of another. Requests are
    /// repeated for as long as `timeout`. `name` is what logs call it.
    pub fn channel(&self, name: &'static str, timeout: Duration) -> ControllerChannel {
        let mut client = self.client.clone();
        client.request_timeout = client.request_timeout.min(timeout);
        ControllerChannel {
            name,
            timeout,
            client_config: Arc::new(client),
            called: Arc::default(),
            judge: Arc::default(),
            channels: self.clone(),
        }
    }
}

/// Sends requests to the active controller, and again when another has become active meanwhile. Cheap to clone; clones
/// share a connection.
#[derive(Clone)]
pub struct ControllerChannel {
    name: &'static str,
    timeout: Duration,
    client_config: Arc<ClientConfig>,
    /// The controller that was called last, if it was another node.
    called: Arc<Mutex<Option<Arc<Called>>>>,
    judge: Arc<Judge>,
    channels: ControllerChannels,
}

/// A controller on another node.
struct Called {
    client: Client,
    changes: Changes,
}

/// What became of one attempt.
enum Attempt<R> {
    Answered(R),
    /// It did not reach the active controller; the reason.
    TryAgain(Arc<str>),
}

impl<R> Attempt<R> {
    fn map<T>(self, change: impl FnOnce(R) -> T) -> Attempt<T> {
        match self {
            Self::Answered(response) => Attempt::Answered(change(response)),
            Self::TryAgain(reason) => Attempt::TryAgain(reason),
        }
    }
}

impl ControllerChannel {
    /// For how long a request is repeated.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Sends a request to the active controller and waits for its answer, for as long as the channel's timeout.
    ///
    /// A request whose connection breaks is sent again, as in Kafka: the controller may get it twice. So this is for
    /// reads, and for a node's own requests, which are made to be repeated.
    ///
    /// # Errors
    /// When no controller answered in time, or the request cannot be served at all. Refusals are in the response.
    pub async fn call<R: ControllerRequest>(
        &self,
        request: &R,
    ) -> Result<R::Response, ChannelError> {
        let attempt = |node| async move { self.attempt(&node, request).await };
        self.repeat_freely(R::NAME, attempt).await
    }

    /// As [`call`](Self::call), for a node with an authorizer whose request only a controller with one may get. `None`
    /// if the active controller has none.
    ///
    /// # Errors
    /// Those of [`call`](Self::call).
    pub async fn call_if_judged<R: ControllerRequest>(
        &self,
        request: &R,
    ) -> Result<Option<R::Response>, ChannelError> {
        let attempt = |node: ControllerNode| async move {
            if node.id == self.channels.node_id {
                return Ok(self.attempt(&node, request).await?.map(Some));
            }
            let client = &self.called(&node).client;
            match self.judge.call(client, request).await.transpose() {
                Some(answer) => Ok(outcome::<R>(&node, client, answer)?.map(Some)),
                None => Ok(Attempt::Answered(None)),
            }
        };
        self.repeat_freely(R::NAME, attempt).await
    }

    /// As [`repeat`](Self::repeat), but an attempt is abandoned as soon as another controller is active.
    async fn repeat_freely<T, F: Future<Output = Result<Attempt<T>, ChannelError>>>(
        &self,
        api: &'static str,
        attempt: impl Fn(ControllerNode) -> F,
    ) -> Result<T, ChannelError> {
        let attempt = |node: ControllerNode| {
            let answered = attempt(node.clone());
            async move {
                tokio::select! {
                    biased;
                    answered = answered => answered,
                    () = superseded(&node, self.channels.active.clone()) => Ok(Attempt::TryAgain(SUPERSEDED.into())),
                }
            }
        };
        self.repeat(api, attempt).await
    }

    /// Makes attempts at whichever controller is active, until one is answered or the channel's timeout is over.
    async fn repeat<T, F: Future<Output = Result<Attempt<T>, ChannelError>>>(
        &self,
        api: &'static str,
        attempt: impl Fn(ControllerNode) -> F,
    ) -> Result<T, ChannelError> {
        let timeout = self.timeout;
        let deadline = clock::now() + timeout;
        let mut active = self.channels.active.clone();
        let mut last: Arc<str> = "no controller is active".into();
        let timed_out = |last| ChannelError::TimedOut {
            api,
            patience: timeout,
            last,
        };
        loop {
            let node = active.borrow_and_update().clone();
            if let Some(node) = node {
                match timeout_at(deadline, attempt(node.clone())).await {
                    Ok(Ok(Attempt::Answered(response))) => return Ok(response),
                    Ok(Ok(Attempt::TryAgain(reason))) => last = reason,
                    Ok(Err(error)) => return Err(error),
                    Err(_) => return Err(timed_out(last)),
                }
                tracing::debug!(
                    channel = self.name,
                    api,
                    controller = node.id,
                    reason = &*last,
                    "retrying a request to the controller"
                );
            }
            let retry_at = if active.borrow().is_some() {
                deadline.min(clock::now() + RETRY_BACKOFF)
            } else {
                deadline
            };
            match timeout_at(retry_at, active.changed()).await {
                Ok(Ok(())) => {}
                // Nobody will ever report another controller: this node is stopping.
                Ok(Err(_)) => return Err(timed_out(last)),
                Err(_) if retry_at >= deadline => return Err(timed_out(last)),
                Err(_) => {}
            }
        }
    }

    async fn attempt<R: ControllerRequest>(
        &self,
        node: &ControllerNode,
        request: &R,
    ) -> Result<Attempt<R::Response>, ChannelError> {
        if node.id != self.channels.node_id {
            let client = &self.called(node).client;
            return outcome::<R>(node, client, client.call(request).await);
        }
        match self.channels.local.call(request).await {
            Ok(response) => Ok(answered::<R>(node, response)),
            Err(LocalError::NotReady) => Ok(Attempt::TryAgain(
                "this node is starting or stopping".into(),
            )),
            Err(source) => Err(ChannelError::Local {
                api: R::NAME,
                source,
            }),
        }
    }

    fn called(&self, node: &ControllerNode) -> Arc<Called> {
        let mut last = self.called.lock();
        if let Some(called) = &*last
            && called.client.is_at(&node.host, node.port)
        {
            return Arc::clone(called);
        }
        let called = Called {
            client: Client::new(&node.host, node.port, Arc::clone(&self.client_config)),
            changes: Changes::default(),
        };
        // The former connection closes with its last request, which may be a change that still gets its answer.
        Arc::clone(last.insert(Arc::new(called)))
    }
}

/// What became of an attempt at another node.
fn outcome<R: ControllerRequest>(
    node: &ControllerNode,
    client: &Client,
    answer: Result<R::Response, ClientError>,
) -> Result<Attempt<R::Response>, ChannelError> {
    match answer {
        Ok(response) => {
            if R::lacks_cluster_action(&response) {
                log_missing_right(client.address(), R::NAME);
            }
            Ok(answered::<R>(node, response))
        }
        Err(error) if error.is_retriable() || error.is_authentication() => {
            Ok(Attempt::TryAgain(error.to_string().into()))
        }
        Err(error) => Err(ChannelError::Client(error)),
    }
}

fn answered<R: ControllerRequest>(
    node: &ControllerNode,
    response: R::Response,
) -> Attempt<R::Response> {
    if R::is_not_controller(&response) {
        return Attempt::TryAgain(format!("node {} is not active", node.id).into());
    }
    Attempt::Answered(response)
}

/// Waits until another controller than `node` is active. While none is, `node` may still answer.
async fn superseded(node: &ControllerNode, mut active: watch::Receiver<Option<ControllerNode>>) {
    let other = |active: &Option<ControllerNode>| active.as_ref().is_some_and(|now| now != node);
    if active.wait_for(other).await.is_err() {
        // Nobody will ever report another: this node is stopping.
        std::future::pending::<()>().await;
    }
}

impl std::fmt::Debug for ControllerChannel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ControllerChannel")
            .field("name", &self.name)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}
