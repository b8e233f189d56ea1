//! A node that may be reached or not: connects on demand, and again after a failure.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use highwater_host::net::{self, Stream};
use highwater_host::{clock, random};
use kafka_protocol::protocol::Request;
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, sleep_until, timeout};

use super::connection::Outgoing;
use super::endpoint::Endpoint;
use super::session::{Sent, Session};
use super::setup::{self, Ready};
use super::versions::encodable;
use super::{ClientConfig, ClientError, Connection, PinnedConnection};
use crate::client::resolver::{Fallback, resolve};

/// The attempts to connect so far.
#[derive(Default)]
struct Attempts {
    /// Failures since the last success.
    failures: u32,
    /// When the next one may be made.
    not_before: Option<Instant>,
    /// When and why the last one has failed.
    failure: Option<(Instant, ClientError)>,
}

pub struct Client {
    host: String,
    port: u16,
    endpoint: Endpoint,
    current: ArcSwapOption<Session>,
    /// Held while connecting, so that everybody waits for the same attempt.
    attempts: Mutex<Attempts>,
    /// Ends the attempt to connect that is under way.
    abandoned: Notify,
}

impl Client {
    /// A node that is connected to when it is first called.
    pub fn new(host: impl Into<String>, port: u16, config: Arc<ClientConfig>) -> Self {
        let host = host.into();
        Client {
            endpoint: Endpoint {
                address: format!("{host}:{port}").into(),
                config,
            },
            host,
            port,
            current: ArcSwapOption::empty(),
            attempts: Mutex::default(),
            abandoned: Notify::new(),
        }
    }

    /// The node's host and port.
    pub fn address(&self) -> &Arc<str> {
        &self.endpoint.address
    }

    /// Whether it is a client of the node at this address.
    pub fn is_at(&self, host: &str, port: u16) -> bool {
        (self.host.as_str(), self.port) == (host, port)
    }

    /// Sends a request in the highest version that both sides know.
    ///
    /// Dropping the future does not take the request back.
    ///
    /// # Errors
    /// When the node cannot be reached, does not serve the API, or does not answer. One attempt to connect is made.
    pub async fn call<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        let (session, version) = self.session_for::<R>(encodable::<R>()).await?;
        let outgoing = session.connection.encode(request, version, true)?;
        let (session, frame) = self.send(session, outgoing).await?;
        session.connection.decode::<R>(frame, version)
    }

    /// As [`call`](Self::call), for a request whose fields depend on the version: `make` gets the highest within
    /// `versions` that the node serves. Returns that version with the response.
    pub async fn call_within<R: Request>(
        &self,
        versions: RangeInclusive<i16>,
        make: impl FnOnce(i16) -> R,
    ) -> Result<(i16, R::Response), ClientError> {
        let (session, version) = self.session_for::<R>(versions).await?;
        let outgoing = session.connection.encode(&make(version), version, true)?;
        let (session, frame) = self.send(session, outgoing).await?;
        Ok((version, session.connection.decode::<R>(frame, version)?))
    }

    /// As [`call`](Self::call), but returns the version and the response frame as it came: header and body.
    pub async fn exchange<R: Request>(&self, request: &R) -> Result<(i16, Bytes), ClientError> {
        let (session, version) = self.session_for::<R>(encodable::<R>()).await?;
        let outgoing = session.connection.encode(request, version, true)?;
        Ok((version, self.send(session, outgoing).await?.1))
    }

    /// Sends a request that the node never answers: Produce with `acks=0`. `make` gets the highest version within
    /// `versions` that the node serves. Ends when the operating system has taken its last byte.
    ///
    /// Dropping the future does not take the request back.
    ///
    /// # Errors
    /// When the node cannot be reached, does not serve the API, or the connection ends before all is written. One
    /// attempt to connect is made.
    pub async fn send_unanswered_within<R: Request>(
        &self,
        versions: RangeInclusive<i16>,
        make: impl FnOnce(i16) -> R,
    ) -> Result<(), ClientError> {
        let (session, version) = self.session_for::<R>(versions).await?;
        let outgoing = session.connection.encode(&make(version), version, false)?;
        self.send(session, outgoing).await.map(drop)
    }

    /// Connects, if there is no connection.
    ///
    /// # Errors
    /// When the node cannot be reached. One attempt is made.
    pub async fn connect(&self) -> Result<(), ClientError> {
        self.session().await.map(drop)
    }

    /// The present connection, made if there is none.
    ///
    /// # Errors
    /// Those of [`connect`](Self::connect).
    pub async fn pinned(&self) -> Result<PinnedConnection, ClientError> {
        self.session().await.map(PinnedConnection)
    }

    /// A connection that has just answered, for a request that will not be sent twice. A NAT gateway or a load balancer
    /// drops idle connections without telling either end. So an idle one is probed, and replaced if that fails.
    ///
    /// # Errors
    /// Those of [`connect`](Self::connect).
    pub fn live_connection(&self) -> BoxFuture<'_, Result<PinnedConnection, ClientError>> {
        Box::pin(async move {
            let session = self.session().await?;
            if session.is_alive().await? {
                return Ok(PinnedConnection(session));
            }
            // It is not closed: the node may only be slow, and still answer the requests that wait on it.
            self.current.compare_and_swap(&Some(session), None);
            self.pinned().await
        })
    }

    /// Whether there is a connection that the node has not closed.
    pub fn is_connected(&self) -> bool {
        self.open_session().is_some()
    }

    /// Whether the last connection has ended and no new one was made. Closing the connection is how a node refuses a
    /// Produce with `acks=0`, which has no response.
    pub fn has_lost_connection(&self) -> bool {
        let current = self.current.load_full();
        current.is_some_and(|session| session.connection.is_closed())
    }

    /// Takes note of a response's `throttle_time_ms`, for which the node reads nothing of this connection. That time does
    /// not count towards the timeout of requests.
    pub fn on_throttle(&self, throttle_time_ms: i32) {
        if let Ok(millis @ 1..) = u64::try_from(throttle_time_ms)
            && let Some(session) = self.current.load_full()
        {
            session.connection.mute(Duration::from_millis(millis));
        }
    }

    /// The session, and the highest version within `ours` that its node serves.
    async fn session_for<R: Request>(
        &self,
        ours: RangeInclusive<i16>,
    ) -> Result<(Arc<Session>, i16), ClientError> {
        let session = self.session().await?;
        let version = self.endpoint.version::<R>(&session.versions, ours)?;
        Ok((session, version))
    }

    /// Returns the response frame and the session that it came on: a new one if the login of `session` was not renewed.
    async fn send(
        &self,
        mut session: Arc<Session>,
        mut request: Outgoing,
    ) -> Result<(Arc<Session>, Bytes), ClientError> {
        let mut is_first = true;
        loop {
            match session.send(request).await {
                Sent::Yes(frame) => return Ok((session, frame?)),
                Sent::No(unsent) => request = unsent,
            }
            let ended = || {
                self.endpoint
                    .closed_error("the connection was lost before the request was sent")
            };
            // `disconnect` has removed the current session, and its caller wants the requests to fail.
            if !std::mem::take(&mut is_first) || self.current.load().is_none() {
                return Err(ended());
            }
            let next = self.session().await?;
            if next.versions != session.versions {
                return Err(ended());
            }
            session = next;
        }
    }

    /// Ends the connection, if there is one. Requests that wait for a response get an error with `reason`; the next
    /// request connects again.
    pub fn disconnect(&self, reason: &str) {
        if let Some(session) = self.current.swap(None) {
            session.connection.close(reason);
        }
    }

    /// Fails the requests that wait for a response, and also an attempt to connect, which a frozen process accepts and
    /// never completes. The next request connects again.
    pub fn abandon(&self, reason: &str) {
        if let Some(session) = self.open_session() {
            session.connection.close(reason);
        }
        self.abandoned.notify_waiters();
    }

    /// The open connection, made if there is none.
    async fn session(&self) -> Result<Arc<Session>, ClientError> {
        match self.open_session() {
            Some(session) => Ok(session),
            None => self.reconnect().await,
        }
    }

    fn open_session(&self) -> Option<Arc<Session>> {
        let current = self.current.load_full();
        current.filter(|session| !session.connection.is_closed())
    }

    /// Makes one attempt to connect once the backoff has passed, unless another request has made one meanwhile.
    ///
    /// An `async fn` would be compiled again in every crate that sends a request, with name lookup, TLS and login, and
    /// would enlarge the future of every request. The box is allocated only when there is no connection.
    fn reconnect(&self) -> BoxFuture<'_, Result<Arc<Session>, ClientError>> {
        Box::pin(async move {
            let asked = clock::now();
            let mut attempts = self.attempts.lock().await;
            if let Some(session) = self.open_session() {
                return Ok(session);
            }
            if let Some((_, error)) = attempts.failure.as_ref().filter(|(at, _)| *at > asked) {
                return Err(error.clone());
            }
            if let Some(not_before) = attempts.not_before {
                sleep_until(not_before).await;
            }
            let backoff = &self.endpoint.config.reconnect_backoff;
            let after = |failures| Some(clock::now() + backoff.after(failures, random::u32()));
            // Set beforehand, so that an attempt that is cancelled, or whose connection is closed at its first request,
            // is followed by a backoff too.
            attempts.not_before = after(1);
            let started = clock::now();
            let connected = tokio::select! {
                biased;
                connected = self.connect_and_negotiate() => connected,
                () = self.abandoned.notified() => Err(self.endpoint.connect_error("the node does not answer")),
            };
            match connected {
                Ok(ready) => {
                    attempts.failures = 0;
                    let session = Arc::new(Session::new(ready, clock::now() - started));
                    self.current.store(Some(Arc::clone(&session)));
                    Ok(session)
                }
                Err(error) => {
                    // A refused login or certificate is not mended soon, so it gets the longest backoff.
                    attempts.failures = if error.is_authentication() {
                        u32::MAX
                    } else {
                        attempts.failures.saturating_add(1)
                    };
                    attempts.not_before = after(attempts.failures);
                    attempts.failure = Some((clock::now(), error.clone()));
                    Err(error)
                }
            }
        })
    }

    async fn connect_and_negotiate(&self) -> Result<Ready, ClientError> {
        let endpoint = &self.endpoint;
        let open = async {
            (self.open().await).map_err(|error| endpoint.connect_error(&error.to_string()))
        };
        let layers = endpoint.config.security.current();
        if !layers.is_plain() {
            return setup::secured(endpoint, &self.host, &layers, Box::pin(open)).await;
        }
        let stream = timeout(endpoint.config.connection_setup_timeout, open)
            .await
            .map_err(|_| endpoint.connect_error("no connection in time"))??;
        let connection = Connection::over(stream, endpoint.clone());
        let versions = setup::api_versions(&connection).await?;
        Ok(Ready {
            connection,
            versions,
            renew_at: None,
        })
    }

    async fn open(&self) -> std::io::Result<Stream> {
        let addresses = resolve(&self.host, self.port, Fallback::Recent).await?;
        let stream =
            net::connect(&addresses, self.endpoint.config.socket_receive_buffer_bytes).await?;
        stream.enable_nodelay()?;
        stream.enable_keepalive()?;
        Ok(stream)
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client")
            .field("address", self.address())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
impl Client {
    /// Requests whose response is outstanding.
    pub(super) fn in_flight(&self) -> usize {
        let current = self.current.load_full();
        current.map_or(0, |session| session.connection.in_flight())
    }
}
