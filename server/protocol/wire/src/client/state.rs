//! What the requests of a connection share: frames on their way out, and responses on their way in.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use bytes::{Buf, Bytes};
use highwater_host::clock::{self, Instant};
use highwater_host::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWrite};
use tokio::sync::OwnedSemaphorePermit;

use super::ClientError;
use super::endpoint::Endpoint;
use super::read_buffer::ReadBuffer;
use super::request::EncodedRequest;

/// A request whose response is outstanding, or has come and was not taken yet.
enum Exchange {
    /// Nobody has the response yet; woken when it comes. A request that was not polled yet has no waker.
    Waiting(Option<Waker>, OwnedSemaphorePermit),
    /// Whoever asked is gone; the response is thrown away when it comes.
    Abandoned(OwnedSemaphorePermit),
    /// The response frame, without its length prefix.
    Arrived(Bytes),
    /// The response was taken or thrown away.
    Done,
}

/// What the requests of a connection share. Whoever polls a response does the reading and writing for all.
pub(super) struct State {
    /// `None` once the connection is closed; then `closed` says why.
    stream: Option<Stream>,
    closed: Option<ClientError>,
    unsent: VecDeque<Bytes>,
    /// Frames that were put in line so far, and how many of them the socket has taken.
    queued: u64,
    written: u64,
    /// The tasks that wait until the socket has taken a frame, each with the value of `written` that it waits for.
    writers: Vec<(u64, Waker)>,
    read_buffer: ReadBuffer,
    /// When the socket last gave a part of a response whose rest was still on its way.
    pub(super) last_part_at: Option<Instant>,
    /// In the order they were sent; their correlation ids are consecutive.
    exchanges: VecDeque<Exchange>,
    /// How many at the front of `exchanges` have their response.
    answered: usize,
    next_correlation_id: i32,
    /// The request whose waker is registered with the socket. When it is done, another request must take over the
    /// polling.
    driver: Option<i32>,
}

impl State {
    pub(super) fn new(stream: Stream) -> Self {
        State {
            stream: Some(stream),
            closed: None,
            unsent: VecDeque::new(),
            queued: 0,
            written: 0,
            writers: Vec::new(),
            read_buffer: ReadBuffer::default(),
            last_part_at: None,
            exchanges: VecDeque::new(),
            answered: 0,
            next_correlation_id: 0,
            driver: None,
        }
    }

    /// Puts a request in line to be sent by whoever polls next.
    pub(super) fn begin(
        &mut self,
        request: EncodedRequest,
        permit: OwnedSemaphorePermit,
    ) -> Result<i32, ClientError> {
        if let Some(error) = &self.closed {
            return Err(error.clone());
        }
        let correlation_id = self.next_correlation_id;
        self.next_correlation_id = correlation_id.wrapping_add(1);
        self.enqueue(request.into_frame(correlation_id));
        self.exchanges.push_back(Exchange::Waiting(None, permit));
        Ok(correlation_id)
    }

    /// As [`begin`](Self::begin), for a request that gets no response: it has the correlation id of the next one that
    /// does, since those are consecutive. Returns the number of frames up to it.
    pub(super) fn begin_unanswered(&mut self, request: EncodedRequest) -> Result<u64, ClientError> {
        if let Some(error) = &self.closed {
            return Err(error.clone());
        }
        self.enqueue(request.into_frame(self.next_correlation_id));
        Ok(self.queued)
    }

    fn enqueue(&mut self, frame: Bytes) {
        self.unsent.push_back(frame);
        self.queued += 1;
    }

    pub(super) fn poll_written(
        &mut self,
        ticket: u64,
        endpoint: &Endpoint,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), ClientError>> {
        if let Err(error) = self.flush(cx) {
            self.close(endpoint.io_error(&error));
        }
        if self.written >= ticket {
            if !self.unsent.is_empty() {
                // The socket would wake this task, which is done, so another must write the rest.
                self.wake_one();
            }
            return Poll::Ready(Ok(()));
        }
        if let Some(error) = &self.closed {
            return Poll::Ready(Err(error.clone()));
        }
        match self.writers.iter_mut().find(|(other, _)| *other == ticket) {
            Some((_, waker)) => waker.clone_from(cx.waker()),
            None => self.writers.push((ticket, cx.waker().clone())),
        }
        Poll::Pending
    }

    /// Forgets a writer whose future was dropped. Its waker may be the one that the socket has, so another task is
    /// woken to go on writing.
    pub(super) fn abandon_writing(&mut self, ticket: u64) {
        self.writers.retain(|(other, _)| *other != ticket);
        self.wake_one();
    }

    /// The position of a request in `exchanges`, unless it has been removed.
    fn index(&self, correlation_id: i32) -> Option<usize> {
        let behind = self.next_correlation_id.wrapping_sub(correlation_id);
        self.exchanges
            .len()
            .checked_sub(usize::try_from(behind).ok()?)
    }

    pub(super) fn poll_response(
        &mut self,
        correlation_id: i32,
        endpoint: &Endpoint,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Bytes, ClientError>> {
        if !self.has_arrived(correlation_id)
            && let Err(error) = self.drive(correlation_id, endpoint, cx)
        {
            self.close(error);
        }
        if let Some(response) = self.take(correlation_id) {
            self.hand_over(correlation_id);
            return Poll::Ready(Ok(response));
        }
        if let Some(error) = &self.closed {
            return Poll::Ready(Err(error.clone()));
        }
        self.driver = Some(correlation_id);
        if let Some(Exchange::Waiting(waker, _)) = self
            .index(correlation_id)
            .and_then(|index| self.exchanges.get_mut(index))
        {
            match waker {
                Some(waker) => waker.clone_from(cx.waker()),
                None => *waker = Some(cx.waker().clone()),
            }
        }
        Poll::Pending
    }

    fn has_arrived(&self, correlation_id: i32) -> bool {
        let exchange = self.index(correlation_id).map(|i| &self.exchanges[i]);
        matches!(exchange, Some(Exchange::Arrived(_)))
    }

    fn take(&mut self, correlation_id: i32) -> Option<Bytes> {
        let index = self.index(correlation_id)?;
        let exchange = self.exchanges.get_mut(index)?;
        if !matches!(exchange, Exchange::Arrived(_)) {
            return None;
        }
        let taken = std::mem::replace(exchange, Exchange::Done);
        self.forget_done();
        match taken {
            Exchange::Arrived(response) => Some(response),
            _ => None,
        }
    }

    pub(super) fn abandon(&mut self, correlation_id: i32) {
        let index = self.index(correlation_id);
        if let Some(exchange) = index.and_then(|index| self.exchanges.get_mut(index)) {
            *exchange = match std::mem::replace(exchange, Exchange::Done) {
                Exchange::Waiting(_, permit) => Exchange::Abandoned(permit),
                Exchange::Abandoned(permit) => Exchange::Abandoned(permit),
                Exchange::Arrived(_) | Exchange::Done => Exchange::Done,
            };
            self.forget_done();
        }
        self.hand_over(correlation_id);
    }

    fn forget_done(&mut self) {
        while matches!(self.exchanges.front(), Some(Exchange::Done)) {
            self.exchanges.pop_front();
            self.answered = self.answered.saturating_sub(1);
        }
    }

    /// Wakes another request to poll the socket, unless a request other than this finished one does so already.
    fn hand_over(&mut self, correlation_id: i32) {
        if self.driver.is_some_and(|driver| driver != correlation_id) {
            return;
        }
        self.driver = None;
        self.wake_one();
    }

    /// Wakes one waiting task, which then writes and reads for all.
    fn wake_one(&self) {
        let waiting = self.exchanges.iter().find_map(|exchange| match exchange {
            Exchange::Waiting(Some(waker), _) => Some(waker),
            _ => None,
        });
        let writer = self.writers.first().map(|(_, waker)| waker);
        // A writer does not read, but whoever waits for a response writes too.
        if let Some(waker) = waiting.or(writer) {
            waker.wake_by_ref();
        }
    }

    /// Sends what is unsent, and reads until the wanted response is here or nothing more is.
    fn drive(
        &mut self,
        correlation_id: i32,
        endpoint: &Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), ClientError> {
        let closed = |reason: String| endpoint.closed_error(&reason);
        let max_bytes = endpoint.config.max_response_bytes;
        self.flush(cx).map_err(|error| endpoint.io_error(&error))?;
        let mut has_read = false;
        loop {
            while let Some(frame) = self.read_buffer.next_frame(max_bytes).map_err(closed)? {
                self.deliver(frame, correlation_id).map_err(closed)?;
            }
            if self.has_arrived(correlation_id) {
                return Ok(());
            }
            let Some(stream) = &mut self.stream else {
                return Ok(());
            };
            let reading = pin!(stream.read_buf(self.read_buffer.for_reading()));
            match reading.poll(cx) {
                // The node has closed the connection at ApiVersions, or at the first request after it.
                Poll::Ready(Ok(0)) if self.queued <= 2 => {
                    let reason = "the node closed it at once, as a listener does that needs TLS or a login (security.protocol)";
                    return Err(endpoint.closed_error(reason));
                }
                Poll::Ready(Ok(0)) => return Err(endpoint.closed_error("the node closed it")),
                Poll::Ready(Ok(_)) => has_read = true,
                Poll::Ready(Err(error)) => return Err(endpoint.io_error(&error)),
                Poll::Pending => break,
            }
        }
        if has_read && !self.read_buffer.is_empty() {
            self.last_part_at = Some(clock::now());
        }
        Ok(())
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while let (Some(stream), Some(frame)) = (&mut self.stream, self.unsent.front_mut()) {
            match Pin::new(stream).poll_write(cx, frame)? {
                Poll::Ready(0) => return Err(io::ErrorKind::WriteZero.into()),
                Poll::Ready(written) => frame.advance(written),
                Poll::Pending => break,
            }
            if frame.is_empty() {
                self.unsent.pop_front();
                self.written += 1;
            }
        }
        let written = self.written;
        for (_, waker) in self
            .writers
            .extract_if(.., |(ticket, _)| *ticket <= written)
        {
            waker.wake();
        }
        Ok(())
    }

    /// Hands a response to the oldest unanswered request and wakes its task, unless that is `polling`, whose task is
    /// running: a task that wakes itself also wakes another thread of the runtime.
    fn deliver(&mut self, frame: Bytes, polling: i32) -> Result<(), String> {
        let unanswered = self.exchanges.len() - self.answered;
        let expected = self.next_correlation_id.wrapping_sub(unanswered as i32);
        let found = frame.first_chunk().map(|id| i32::from_be_bytes(*id));
        let exchange = self.exchanges.get_mut(self.answered);
        let (Some(exchange), true) = (exchange, found == Some(expected)) else {
            return Err(format!(
                "received a response with correlation id {found:?}, but {unanswered} responses are expected, \
                 starting with id {expected}"
            ));
        };
        self.answered += 1;
        match std::mem::replace(exchange, Exchange::Done) {
            Exchange::Waiting(waker, _) => {
                *exchange = Exchange::Arrived(frame);
                if let Some(waker) = waker.filter(|_| expected != polling) {
                    waker.wake();
                }
            }
            Exchange::Abandoned(_) | Exchange::Arrived(_) | Exchange::Done => self.forget_done(),
        }
        Ok(())
    }

    /// Probes an idle socket, which nobody reads, and returns the reason if the connection has ended.
    pub(super) fn find_silent_end(&mut self) -> Option<&'static str> {
        if self.answered < self.exchanges.len() {
            return None;
        }
        let stream = self.stream.as_mut()?;
        match stream.try_read(&mut [0]) {
            Ok(0) => Some("the node closed it"),
            Ok(_) => Some("the node sent data although no request was pending"),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => None,
            Err(_) => Some("the connection is broken"),
        }
    }

    pub(super) fn close(&mut self, error: ClientError) {
        if self.stream.take().is_none() {
            return;
        }
        tracing::debug!(%error, "connection ended");
        self.closed = Some(error);
        self.unsent.clear();
        self.read_buffer = ReadBuffer::default();
        for exchange in &mut self.exchanges {
            if let Exchange::Waiting(Some(waker), _) = exchange {
                waker.wake_by_ref();
            }
        }
        for (_, waker) in self.writers.drain(..) {
            waker.wake();
        }
    }

    /// The stream, unless the connection has ended.
    pub(super) fn into_stream(self) -> Option<Stream> {
        self.stream
    }

    pub(super) fn is_closed(&self) -> bool {
        self.stream.is_none()
    }

    /// Requests whose response is outstanding.
    #[cfg(test)]
    pub(super) fn in_flight(&self) -> usize {
        self.exchanges.len() - self.answered
    }
}
