//! One connection: requests in the order they are sent, responses in the same order.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use highwater_host::clock::{self, Instant};
use highwater_host::net::Stream;
use kafka_protocol::protocol::Request;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::{OwnedMutexGuard, OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::endpoint::Endpoint;
use super::request::{EncodedRequest, api, decode_response};
use super::state::State;
use super::{ClientConfig, ClientError};

/// A session's lock, which a request holds until it is queued on the connection. A renewal of the login takes the same
/// lock, so no request slips in between its messages.
pub(crate) type Turn = Option<OwnedMutexGuard<Option<Instant>>>;

/// A request that is ready to be sent.
pub(crate) struct Outgoing {
    api: &'static str,
    encoded: EncodedRequest,
    is_answered: bool,
}

/// A connection to one node. Requests are pipelined; a response that is late or out of order closes it for all.
pub struct Connection {
    endpoint: Endpoint,
    permits: Arc<Semaphore>,
    state: Mutex<State>,
    /// Until when the node throttles this connection, and so reads nothing from it (KIP-219).
    muted_until: Mutex<Option<Instant>>,
    /// When the last response arrived, or else when the connection was made.
    answered_at: Mutex<Instant>,
}

impl Connection {
    /// Takes over a connected socket. `address` is what errors call the node.
    pub fn new(stream: TcpStream, address: Arc<str>, config: Arc<ClientConfig>) -> Self {
        Self::over(stream.into(), Endpoint { address, config })
    }

    pub(super) fn over(stream: Stream, endpoint: Endpoint) -> Self {
        Connection {
            permits: Arc::new(Semaphore::new(endpoint.config.max_in_flight)),
            endpoint,
            state: Mutex::new(State::new(stream)),
            muted_until: Mutex::new(None),
            answered_at: Mutex::new(clock::now()),
        }
    }

    pub(super) fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The stream of a connection that has nothing on its way.
    pub(crate) fn into_stream(self) -> Result<Stream, ClientError> {
        let stream = self.state.into_inner().into_stream();
        stream.ok_or_else(|| {
            self.endpoint
                .closed_error("the connection was lost before its first use")
        })
    }

    pub(crate) fn mute(&self, time: Duration) {
        let mut end = self.muted_until.lock();
        *end = (*end).max(Some(clock::now() + time));
    }

    pub(crate) fn muted_until(&self) -> Option<Instant> {
        self.muted_until.lock().filter(|end| *end > clock::now())
    }

    pub(crate) fn answered_at(&self) -> Instant {
        *self.answered_at.lock()
    }

    /// Sends a request in a version and waits for its response.
    ///
    /// Dropping the future does not take the request back.
    ///
    /// # Errors
    /// When the request has no encoding in this version, or the connection ends before the response comes, by its
    /// time-out too.
    pub async fn call<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, ClientError> {
        self.decode::<R>(self.exchange(request, version).await?, version)
    }

    pub(crate) fn decode<R: Request>(
        &self,
        frame: Bytes,
        version: i16,
    ) -> Result<R::Response, ClientError> {
        decode_response::<R>(frame, version).map_err(|reason| {
            self.close(&format!("a response to {} cannot be parsed", api::<R>()));
            ClientError::Decode {
                address: self.endpoint.address.clone(),
                api: api::<R>(),
                reason,
            }
        })
    }

    /// As [`call`](Self::call), but returns the response frame as it came: header and body, without the length prefix.
    pub async fn exchange<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<Bytes, ClientError> {
        let outgoing = self.encode(request, version, true)?;
        self.send(None, outgoing).await
    }

    /// Sends a request that the node never answers: Produce with `acks=0`. Ends when the operating system has taken its
    /// last byte; what becomes of it then nobody tells. A node that cannot do what was asked closes the connection,
    /// which [`is_closed`](Self::is_closed) finds out.
    ///
    /// Dropping the future does not take the request back.
    ///
    /// # Errors
    /// When the request has no encoding in this version, or the connection ends before all of it is written, by its
    /// time-out too.
    pub async fn send_unanswered<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<(), ClientError> {
        let outgoing = self.encode(request, version, false)?;
        self.send(None, outgoing).await.map(drop)
    }

    pub(crate) fn encode<R: Request>(
        &self,
        request: &R,
        version: i16,
        is_answered: bool,
    ) -> Result<Outgoing, ClientError> {
        Ok(Outgoing {
            api: api::<R>(),
            encoded: EncodedRequest::new(request, version, &self.endpoint.config.client_id)?,
            is_answered,
        })
    }

    /// Whether `max_in_flight` allows another request, which is then queued at its first poll.
    pub(crate) fn has_room(&self) -> bool {
        self.permits.available_permits() > 0
    }

    /// Returns the response frame; no bytes for a request that is not answered.
    pub(crate) async fn send(&self, turn: Turn, request: Outgoing) -> Result<Bytes, ClientError> {
        let api = request.api;
        let sending = async {
            let permit = self.permit(&turn).await?;
            if !request.is_answered {
                let ticket = self.state.lock().begin_unanswered(request.encoded)?;
                drop(turn);
                let mut writing = Writing {
                    connection: self,
                    ticket,
                    is_done: false,
                };
                return poll_fn(|cx| writing.poll(cx)).await.map(|()| Bytes::new());
            }
            let correlation_id = self.state.lock().begin(request.encoded, permit)?;
            drop(turn);
            let mut pending = Pending {
                connection: self,
                correlation_id,
                is_done: false,
            };
            let frame = poll_fn(|cx| pending.poll(cx)).await?;
            *self.answered_at.lock() = clock::now();
            Ok(frame)
        };
        self.within_limit(api, pin!(sending)).await
    }

    /// Runs `work` within the request timeout, and closes the connection if that passes. The timeout counts anew from
    /// the end of a throttle, and from the last part of a response that is still arriving over a slow link.
    async fn within_limit<T>(
        &self,
        api: &'static str,
        mut work: Pin<&mut impl Future<Output = Result<T, ClientError>>>,
    ) -> Result<T, ClientError> {
        let limit = self.endpoint.config.request_timeout;
        let mut left = limit;
        loop {
            if let Ok(result) = timeout(left, work.as_mut()).await {
                return result;
            }
            let muted_until = *self.muted_until.lock();
            let last_part_at = self.state.lock().last_part_at;
            left = muted_until.max(last_part_at).map_or(Duration::ZERO, |end| {
                (end + limit).saturating_duration_since(clock::now())
            });
            if left.is_zero() {
                self.close(&format!("{api} timed out"));
                return Err(ClientError::TimedOut {
                    address: self.endpoint.address.clone(),
                    api,
                    timeout: limit,
                });
            }
        }
    }

    async fn permit(&self, turn: &Turn) -> Result<OwnedSemaphorePermit, ClientError> {
        // tokio may make `acquire_owned` yield although a permit is free, and the session's lock would be held
        // meanwhile.
        if turn.is_some()
            && let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned()
        {
            return Ok(permit);
        }
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        permit.map_err(|_| {
            self.endpoint
                .closed_error("the connection accepts no more requests")
        })
    }

    /// Ends the connection. Requests that wait for a response get an error with `reason`.
    pub fn close(&self, reason: &str) {
        let error = self.endpoint.closed_error(reason);
        self.state.lock().close(error);
    }

    /// Whether the connection has ended. Finds out whether the node closed it while nobody was waiting.
    pub fn is_closed(&self) -> bool {
        let mut state = self.state.lock();
        if let Some(found) = state.find_silent_end() {
            state.close(self.endpoint.closed_error(found));
        }
        state.is_closed()
    }
}

/// One request's wait for its response; dropping it leaves the response to nobody.
struct Pending<'a> {
    connection: &'a Connection,
    correlation_id: i32,
    is_done: bool,
}

impl Pending<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, ClientError>> {
        let connection = self.connection;
        let mut state = connection.state.lock();
        let polled = state.poll_response(self.correlation_id, &connection.endpoint, cx);
        self.is_done = polled.is_ready();
        polled
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        if !self.is_done {
            self.connection.state.lock().abandon(self.correlation_id);
        }
    }
}

/// The wait until a request that is not answered is written.
struct Writing<'a> {
    connection: &'a Connection,
    ticket: u64,
    is_done: bool,
}

impl Writing<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), ClientError>> {
        let mut state = self.connection.state.lock();
        let polled = state.poll_written(self.ticket, &self.connection.endpoint, cx);
        self.is_done = polled.is_ready();
        polled
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        if !self.is_done {
            self.connection.state.lock().abandon_writing(self.ticket);
        }
    }
}

#[cfg(test)]
impl Connection {
    /// Requests whose response is outstanding.
    pub(super) fn in_flight(&self) -> usize {
        self.state.lock().in_flight()
    }
}
