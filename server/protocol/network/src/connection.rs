//! One connection: one task that reads requests, runs their handlers and sends the responses in order.
//!
//! The task is a single poll function, so that a request whose handler answers at once costs no task, no channel and no
//! boxed future: read, handle everything that is complete, write all responses with one call.
//!
//! Handlers run in this task, so a request is never handed from one thread to another, and a burst of small requests
//! costs one read and one write.
//!
//! A request is *parked* when it has been handled and its response waits for an event, such as the high watermark
//! advancing. Kafka keeps such requests in its purgatory.

mod holding;
mod linger;
mod logging_in;
mod parked;
mod recall;
mod sending_away;
mod turn;

use std::future::{Future, poll_fn};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_host::clock;
use highwater_wire::{CloseReason, Dispatched, Reply, ResponseBody};
use tokio::time::{Instant, Sleep, sleep, sleep_until};

use self::holding::Holdings;
use self::turn::{Turn, aside_if};
use super::audit;
use super::channel::Channel;
use super::frame::{FrameReader, MAX_BATCH_BYTES};
use super::handler::DynHandler;
use super::login::Login;
use super::memory::Grant;
use super::opening::Opening;
use super::registry::OpenConnection;
use super::response_queue::{RequestStamp, ResponseFailed, ResponseQueue, SlotId};
use crate::{ListenerKind, RequestContext};

/// Requests whose response is outstanding; at so many the connection reads no further. librdkafka sends one for each
/// partition, and only those that were read can share a sync.
const MAX_IN_FLIGHT: usize = 512;
/// Bytes of responses that the client has not taken; at so many the connection handles no further request.
const MAX_QUEUED_BYTES: usize = 1024 * 1024;
/// Produce requests that are handled together.
const MAX_PRODUCES_TOGETHER: usize = 16;
/// Memory of requests in flight; at so much the connection handles no further request.
const MAX_IN_FLIGHT_BYTES: usize = 4 * 1024 * 1024;

/// Why the loop of a connection ended.
#[derive(Debug)]
enum End {
    /// The client closed its side and has all its responses.
    ByClient,
    /// The broker ends the connection; the client may still be sending.
    ByBroker,
    /// The socket is broken or the broker will wait no longer.
    Broken,
}

struct RunningHandler {
    slot: SlotId,
    future: BoxFuture<'static, Reply>,
}

pub(super) struct Connection {
    stream: Channel,
    /// Sees every frame first, until the client has logged in for good.
    login: Option<Box<Login>>,
    /// The time limits of the TLS and SASL handshakes; `None` after the first login.
    opening: Option<Opening>,
    /// The client is above a quota: no request is handled before this ends.
    muted: Option<Pin<Box<Sleep>>>,
    holdings: Holdings,
    /// When the unsent responses are next checked for records of deleted segments.
    recall_timer: Option<Pin<Box<Sleep>>>,
    /// The memory of the heavy request that is handled in this turn.
    working: Option<Grant>,
    turn: Turn,
    frames: FrameReader,
    queue: ResponseQueue,
    running: Option<RunningHandler>,
    /// Reused for every request; handlers that need it longer clone it.
    ctx: RequestContext,
    handler: Arc<dyn DynHandler>,
    open: OpenConnection,
    idle_timer: Pin<Box<Sleep>>,
    idle_limit: Option<Duration>,
    last_active: Instant,
    client_closed: bool,
    /// No further request is handled; what is in the queue is sent.
    closing: bool,
    /// The last response refuses a login.
    has_failed_login: bool,
    /// It has been logged that the login no longer holds.
    is_revoked: bool,
}

impl Connection {
    pub(super) fn new(
        stream: Channel,
        ctx: RequestContext,
        handler: Arc<dyn DynHandler>,
        open: OpenConnection,
    ) -> Self {
        let config = open.config();
        let idle_limit = config.connections_max_idle;
        Connection {
            stream,
            login: None,
            opening: None,
            muted: None,
            holdings: Holdings::default(),
            recall_timer: None,
            working: None,
            turn: Turn::default(),
            frames: FrameReader::new(config.socket_request_max_bytes),
            queue: ResponseQueue::default(),
            running: None,
            ctx,
            handler,
            open,
            idle_timer: Box::pin(sleep(idle_limit.unwrap_or(Duration::from_secs(3600)))),
            idle_limit,
            last_active: clock::now(),
            client_closed: false,
            closing: false,
            has_failed_login: false,
            is_revoked: false,
        }
    }

    /// Serves the connection to its end.
    pub(super) async fn run(mut self) {
        let end = poll_fn(|cx| self.poll(cx)).await;
        tracing::debug!(peer = %self.ctx.peer, connection_id = self.ctx.connection_id, ?end, "connection ends");
        // In this order, so that the handler has back what was never sent when it releases the rest.
        self.ctx.session.closed().set();
        self.queue = ResponseQueue::default();
        self.ctx.on_closed();
        self.handler.on_connection_end(&self.ctx);
        if matches!(end, End::ByBroker) {
            self.linger().await;
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        self.open.register(cx.waker());
        ready!(self.turn.poll_begin(cx));
        match self.poll_turn(cx) {
            Ok(Poll::Pending) if self.poll_recalled(cx).is_ready() => Poll::Ready(End::Broken),
            Ok(Poll::Pending) => self.poll_pause(cx),
            Ok(end) => end,
            Err(error) => {
                tracing::debug!(peer = %self.ctx.peer, %error, "connection is broken");
                Poll::Ready(End::Broken)
            }
        }
    }

    fn poll_turn(&mut self, cx: &mut Context<'_>) -> io::Result<Poll<End>> {
        loop {
            if self.open.is_stopping() {
                self.closing = true;
                if let Some(reason) = self.open.cut() {
                    audit::displaced(&self.ctx, reason);
                }
                self.heed_revocation();
                if self.open.is_aborting() {
                    return Ok(Poll::Ready(End::Broken));
                }
            }
            if self.poll_login_timed_out(cx).is_ready() {
                return Ok(Poll::Ready(End::Broken));
            }
            self.send_away_if_waiting();
            self.handle_frames(cx);
            // A follower sends a request behind its parked fetch when one of its partitions cannot wait for that.
            if self.ctx.session.is_follower() && self.is_behind_parked() {
                self.hurry(cx);
            }
            // After the frames, so that a handler that has just begun is polled: nothing else would.
            let is_heavy = self.queue.request_bytes() >= MAX_IN_FLIGHT_BYTES && self.uses_pools();
            let answered = aside_if(is_heavy, || {
                self.poll_running(cx);
                self.poll_responses(cx)
            });
            if answered == Err(ResponseFailed) {
                self.close_without_response(CloseReason::Internal);
            }
            let _ = self.poll_write(cx)?;
            self.poll_muted(cx);
            if !self.turn.is_over && self.may_handle() && self.frames.has_frame() {
                continue;
            }
            if self.queue.is_empty() && self.running.is_none() && !self.stream.has_unsent() {
                if self.closing {
                    return Ok(Poll::Ready(End::ByBroker));
                }
                if self.client_closed && !self.frames.has_frame() {
                    return Ok(Poll::Ready(End::ByClient));
                }
            }
            // A muted connection reads up to its next request, and one that waits for a parked request a little
            // further. So both notice a client that has gone.
            let has_read_enough = self.frames.has_frame()
                && !(self.is_behind_parked() && self.frames.may_read_ahead());
            if self.client_closed || !self.has_room() || has_read_enough {
                // Woken by the response in front, the running handler or the socket taking bytes.
                return Ok(self.poll_idle(cx));
            }
            if self.poll_read(cx)?.is_pending() {
                if !self.is_sent_away_idle() {
                    return Ok(self.poll_idle(cx));
                }
                self.close(CloseReason::FailedWithoutResponse);
            }
        }
    }

    /// Whether another request may be handled now.
    fn may_handle(&self) -> bool {
        self.muted.is_none() && self.has_room() && !self.is_behind_parked()
    }

    /// Begins or prolongs the pause that a response has told the client of.
    #[inline]
    fn note_mute(&mut self) {
        if let Some(until) = self.ctx.session.take_mute()
            && self
                .muted
                .as_ref()
                .is_none_or(|muted| muted.deadline() < until)
        {
            self.muted = Some(Box::pin(sleep_until(until)));
        }
    }

    fn poll_muted(&mut self, cx: &mut Context<'_>) {
        self.note_mute();
        if self
            .muted
            .take_if(|muted| muted.as_mut().poll(cx).is_ready())
            .is_some()
        {
            self.last_active = clock::now();
        }
    }

    fn has_room(&self) -> bool {
        !self.closing
            && self.running.is_none()
            && self.queue.in_flight() < MAX_IN_FLIGHT
            && self.queue.request_bytes() < MAX_IN_FLIGHT_BYTES
            && self.queue.queued_bytes() < MAX_QUEUED_BYTES
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> io::Result<Poll<()>> {
        // Readiness is asked first: a connection that waits holds no buffer.
        if self.frames.is_empty() && self.stream.poll_read_ready(cx)?.is_pending() {
            self.frames.release();
            return Ok(Poll::Pending);
        }
        if self.turn.poll_next_read(cx).is_pending() {
            return Ok(Poll::Pending);
        }
        let Poll::Ready(most) = self.poll_may_read(cx) else {
            return Ok(Poll::Pending);
        };
        self.frames.set_room(self.room());
        let Poll::Ready(read) = self.frames.poll_read_from(&mut self.stream, most, cx)? else {
            self.frames.release();
            return Ok(Poll::Pending);
        };
        if read == 0 {
            self.client_closed = true;
            self.ctx.session.closed().set();
        }
        self.turn.bytes += read;
        self.ctx.metrics.bytes_in.fetch_add(read as u64, Relaxed);
        self.last_active = clock::now();
        self.open.note_activity(self.last_active);
        Ok(Poll::Ready(()))
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> io::Result<Poll<()>> {
        if !self.queue.has_outgoing() {
            return self.poll_send(cx);
        }
        // When a client is killed, its connections end together. Records that one of them releases could be acquired by
        // the parked fetch of another, whose task has not yet seen that its socket is closed.
        if std::mem::take(&mut self.queue.has_new_guard) && self.stream.socket().has_peer_closed() {
            self.ctx.session.closed().set();
        }
        let before = self.queue.queued_bytes();
        let written = self.queue.poll_write_to(&mut self.stream, cx)?;
        let bytes = before - self.queue.queued_bytes();
        if bytes > 0 {
            self.turn.bytes += bytes;
            self.holdings.has_written = true;
            self.ctx.metrics.bytes_out.fetch_add(bytes as u64, Relaxed);
            self.last_active = clock::now();
        }
        match written {
            Poll::Ready(()) => self.poll_send(cx),
            Poll::Pending => Ok(Poll::Pending),
        }
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> io::Result<Poll<()>> {
        Ok(self.stream.poll_send(cx)?)
    }

    /// Handles the complete frames of the buffer, as far as the bounds allow.
    fn handle_frames(&mut self, cx: &mut Context<'_>) {
        self.note_mute();
        while !self.turn.is_over && self.may_handle() && self.frames.has_frame() {
            if self.is_sent_away() {
                return self.close(CloseReason::FailedWithoutResponse);
            }
            self.working = None;
            let weight = match self.turn.poll_next(cx) {
                Poll::Ready(()) => self.poll_weight(cx),
                Poll::Pending => Poll::Pending,
            };
            let Poll::Ready(weight) = weight else {
                self.turn.is_over = true;
                return;
            };
            if weight == 0 && self.handle_produces() {
                continue;
            }
            let frame = match self.frames.next_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => return,
                Err(error) => {
                    let (api_key, awaits_login) =
                        (self.frames.claimed_api_key(), self.opening.is_some());
                    audit::invalid_length(&self.ctx, api_key, error, awaits_login);
                    return self.close(CloseReason::InvalidFrameLength);
                }
            };
            let bytes = frame.len() + self.frames.pinned_bytes();
            self.holdings.on_handled(bytes);
            // Handlers that park drop the buffer of a large frame, or say what they keep.
            let bytes = if frame.len() > MAX_BATCH_BYTES {
                frame.len()
            } else {
                bytes
            };
            let dispatched = aside_if(self.working.is_some(), || match self.login {
                None => self.handler.handle(&mut self.ctx, frame),
                Some(_) => self.handle_with_login(frame),
            });
            let parked_bytes = self.ctx.session.take_parked_bytes();
            self.enqueue(dispatched, (weight, bytes), parked_bytes);
        }
    }

    /// Hands over together the Produce requests without weight in front, if there are several, so that their batches can
    /// share writes. Returns whether it did.
    fn handle_produces(&mut self) -> bool {
        let room = MAX_PRODUCES_TOGETHER.min(MAX_IN_FLIGHT - self.queue.in_flight());
        let is_light =
            |frame: &[u8]| self.handler.weight(frame, self.open.memory().max_weight) == 0;
        let count = self.frames.produces_in_front(room, is_light);
        if count < 2 || self.login.is_some() || !self.uses_pools() {
            return false;
        }
        let (reader, holdings) = (&mut self.frames, &mut self.holdings);
        // The size of the last frame, with the buffer that it lies in. Only its handler may still be running.
        let mut bytes = 0;
        let mut frames = (0..count).map_while(|_| {
            let frame = reader.next_frame().ok()??;
            bytes = frame.len() + reader.pinned_bytes();
            holdings.on_handled(bytes);
            Some(frame)
        });
        let mut all = Vec::with_capacity(count);
        self.handler
            .handle_produces(&mut self.ctx, &mut frames, &mut |ctx, dispatched| {
                all.push((dispatched, ctx.session.take_parked_bytes()));
            });
        self.turn.count_many();
        for (dispatched, parked_bytes) in all {
            // No response may follow one that cannot be given.
            if !self.closing {
                self.enqueue(dispatched, (0, bytes), parked_bytes);
            }
        }
        true
    }

    /// Gives a request that was handled its place among the responses. If it is parked, it is taken to keep its
    /// weight and the bytes of its frame, unless its handler has said that it keeps `parked_bytes`.
    fn enqueue(
        &mut self,
        dispatched: Dispatched,
        (weight, bytes): (usize, usize),
        parked_bytes: Option<usize>,
    ) {
        if self.opening.is_none() {
            self.open.note_known();
        }
        self.note_mute();
        if let Some(limit) = self.ctx.session.silence_limit() {
            self.idle_timer.as_mut().reset(clock::now() + limit);
        }
        let mut stamp = RequestStamp {
            api_key: self.ctx.api_key,
            received_at: self.last_active,
            handled_at: self.ctx.metrics.times_stages().then(clock::now),
            // A fetch on a controller's listener is a node's fetch of the metadata log.
            is_of_follower: self.ctx.session.is_follower()
                || self.ctx.listener.kind == ListenerKind::Controller,
            bytes: weight,
        };
        match dispatched {
            Dispatched::Done(Reply::Ready(body)) => self.push_ready(stamp, body),
            Dispatched::Done(Reply::Parked(future)) => {
                stamp.bytes = parked_bytes.unwrap_or(weight + bytes);
                self.queue.push_parked(stamp, future);
            }
            Dispatched::Done(Reply::Nothing) => self.ctx.metrics.on_answered(&stamp),
            Dispatched::Done(Reply::Close(reason)) => self.close(reason),
            Dispatched::Running(future) => {
                stamp.bytes = parked_bytes.unwrap_or(0).max(weight);
                let slot = self.queue.reserve(stamp);
                self.running = Some(RunningHandler { slot, future });
            }
        }
    }

    fn push_ready(&mut self, stamp: RequestStamp, body: ResponseBody) {
        if self.queue.push_ready(stamp, body, &self.ctx.metrics) == Err(ResponseFailed) {
            self.close_without_response(CloseReason::Internal);
        }
    }

    /// Drives the asynchronous handler, also while an earlier response is still outstanding. When it ends, the frames
    /// behind it are handled.
    fn poll_running(&mut self, cx: &mut Context<'_>) {
        while let Some(running) = &mut self.running {
            let slot = running.slot;
            let polled = catch_unwind(AssertUnwindSafe(|| running.future.as_mut().poll(cx)));
            let bytes = self.ctx.session.take_parked_bytes();
            let reply = match polled {
                Ok(Poll::Pending) => return self.queue.raise_running(bytes.unwrap_or(0)),
                Ok(Poll::Ready(reply)) => reply,
                // The panic hook has logged the message and the place.
                Err(_) => Reply::Close(CloseReason::Internal),
            };
            self.running = None;
            match reply {
                Reply::Ready(body) => self.queue.fill_ready(slot, body),
                Reply::Parked(future) => self.queue.fill_parked(slot, future, bytes),
                Reply::Nothing => self.queue.fill_nothing(slot),
                Reply::Close(reason) => {
                    self.queue.fill_nothing(slot);
                    self.close(reason);
                }
            }
            self.handle_frames(cx);
        }
    }

    /// Ends the connection after the responses to earlier requests.
    fn close(&mut self, reason: CloseReason) {
        self.ctx.metrics.count_refused(reason);
        self.closing = true;
    }

    /// Ends the connection at a response that cannot be given.
    fn close_without_response(&mut self, reason: CloseReason) {
        self.queue.abandon_waiting();
        self.running = None;
        self.close(reason);
    }

    /// Ends a connection on which nothing moved for the limit. As for Kafka, a request whose response is parked keeps
    /// none open: a client that is gone without a word would stay for as long as it asked to wait.
    fn poll_idle(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        let silence_limit = self.ctx.session.silence_limit();
        // A running handler may be changing things, so it may finish. It wakes the task when it has.
        let Some(limit) = (silence_limit.or(self.idle_limit))
            .filter(|_| silence_limit.is_none() || self.queue.is_empty())
            .filter(|_| self.running.is_none() && self.muted.is_none())
        else {
            return Poll::Pending;
        };
        while self.idle_timer.as_mut().poll(cx).is_ready() {
            let idle_for = self.last_active.elapsed();
            if idle_for >= limit {
                tracing::info!(peer = %self.ctx.peer, listener = self.ctx.listener.name, "closing idle connection");
                self.ctx.metrics.count_refused(CloseReason::Idle);
                return Poll::Ready(End::ByBroker);
            }
            let next = clock::now() + (limit - idle_for);
            self.idle_timer.as_mut().reset(next);
        }
        Poll::Pending
    }
}
