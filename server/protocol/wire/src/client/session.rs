//! A connection in use, whose login is renewed between its requests (KIP-368).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use highwater_host::clock::{self, Instant};
use highwater_host::task;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::task::coop::unconstrained;
use tokio::time::{sleep_until, timeout};

use crate::client::connection::Outgoing;
use crate::client::login::Login;
use crate::client::setup::Ready;
use crate::client::versions::api_versions_version;
use crate::client::{ApiVersionRanges, ClientError, Connection, requests};

/// For so long after a response, a connection is taken to be alive. No gateway drops an idle connection that soon.
const JUST_ANSWERED: Duration = Duration::from_secs(1);
/// How much longer than the setup of its connection a probe may take, before a new connection is the quicker way.
const PROBE_MARGIN: Duration = Duration::from_secs(1);

/// A connection and the versions that its node serves.
pub(crate) struct Session {
    pub(crate) connection: Connection,
    pub(crate) versions: ApiVersionRanges,
    /// When to log in again, for a session that began with a lifetime. Requests pass this lock one by one, in the order
    /// in which they came, and none passes during a login.
    renew_at: Option<Arc<Mutex<Option<Instant>>>>,
    /// How long it took to connect and log in, which is at least two round trips.
    setup_time: Duration,
}

/// What became of a request.
pub(crate) enum Sent {
    /// The response frame, or why there is none.
    Yes(Result<Bytes, ClientError>),
    /// The connection ended before its turn.
    No(Outgoing),
}

impl Session {
    pub(crate) fn new(ready: Ready, setup_time: Duration) -> Self {
        Self {
            connection: ready.connection,
            versions: ready.versions,
            renew_at: ready.renew_at.map(|at| Arc::new(Mutex::new(Some(at)))),
            setup_time,
        }
    }

    /// Whether the node has just answered on this connection, or answers a probe now.
    pub(crate) async fn is_alive(self: &Arc<Self>) -> Result<bool, ClientError> {
        if clock::now() < self.connection.answered_at() + JUST_ANSWERED {
            return Ok(true);
        }
        // A refusal of this version is an answer too.
        let version = api_versions_version(None);
        let probe = (self.connection).encode(&requests::api_versions(), version, true)?;
        let answered = timeout(self.setup_time + PROBE_MARGIN, self.send(probe)).await;
        Ok(matches!(answered, Ok(Sent::Yes(Ok(_)))))
    }

    /// Sends a request after those before it, and after a new login if one is due.
    pub(crate) async fn send(self: &Arc<Self>, request: Outgoing) -> Sent {
        let Some(renew_at) = &self.renew_at else {
            return Sent::Yes(self.connection.send(None, request).await);
        };
        // The first poll takes a place in the lock's queue.
        let mut waiting = Box::pin(unconstrained(Arc::clone(renew_at).lock_owned()));
        let turn = match waiting.as_mut().now_or_never() {
            Some(turn) if self.is_open(*turn) => {
                return Sent::Yes(self.connection.send(Some(turn), request).await);
            }
            turn => turn,
        };
        self.send_in_task(turn, waiting, request).await
    }

    /// Sends a request that has to wait for its turn, a throttle or a login. It gets a task of its own, since a caller
    /// that is dropped or not polled for a while must not hold up the others.
    ///
    /// This is no `async fn`, so that the login is compiled here and not in every crate that sends a request.
    fn send_in_task(
        self: &Arc<Self>,
        turn: Option<OwnedMutexGuard<Option<Instant>>>,
        waiting: BoxFuture<'static, OwnedMutexGuard<Option<Instant>>>,
        request: Outgoing,
    ) -> BoxFuture<'_, Sent> {
        let session = Arc::clone(self);
        let sending = task::spawn(async move {
            let turn = match turn {
                Some(turn) => turn,
                None => waiting.await,
            };
            session.send_when_open(turn, request).await
        });
        let endpoint = self.connection.endpoint();
        Box::pin(async move {
            let sent = sending.await;
            sent.unwrap_or_else(|error| Sent::Yes(Err(endpoint.closed_error(&error.to_string()))))
        })
    }

    fn is_open(&self, renew_at: Option<Instant>) -> bool {
        !is_due(renew_at) && self.connection.muted_until().is_none() && self.connection.has_room()
    }

    async fn send_when_open(
        &self,
        mut turn: OwnedMutexGuard<Option<Instant>>,
        request: Outgoing,
    ) -> Sent {
        // A throttling node reads nothing, and the login could expire while the request lies unread.
        if let Some(end) = self.connection.muted_until() {
            sleep_until(end).await;
        }
        if is_due(*turn) && !self.connection.is_closed() {
            match self.log_in_again().await {
                Ok(next) => *turn = next,
                // Earlier requests were answered before this. A new connection shows whether the refusal lasts.
                Err(error) => self
                    .connection
                    .close(&format!("re-authentication failed: {error}")),
            }
        }
        if self.connection.is_closed() {
            Sent::No(request)
        } else {
            Sent::Yes(self.connection.send(Some(turn), request).await)
        }
    }

    async fn log_in_again(&self) -> Result<Option<Instant>, ClientError> {
        let endpoint = self.connection.endpoint();
        let layers = endpoint.config.security.current();
        let login =
            (layers.login.as_ref()).ok_or_else(|| endpoint.closed_error("SASL is not enabled"))?;
        let login = Login::begin(login, endpoint).await?;
        login.finish(&self.connection, &self.versions).await
    }
}

fn is_due(renew_at: Option<Instant>) -> bool {
    renew_at.is_some_and(|at| at <= clock::now())
}
