//! What a connection does about the memory that it holds; [`crate::memory`] has the design.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use highwater_config::Budget;
use highwater_host::clock;
use highwater_wire::{Api, Reply, request_shape};
use kafka_protocol::ResponseError;
use tokio::time::{Instant, Sleep, sleep};

use super::parked::is_fetch;
use super::{Connection, End};
use crate::audit;
use crate::frame::{BufferSize, MAX_BATCH_BYTES, READ_AHEAD_BYTES};
use crate::listener::ListenerKind;
use crate::login::api_key;
use crate::memory::{Grant, Reservation, Shortage, UNREPORTED_BYTES};
use crate::registry::MAX_SILENCE;

/// A request up to this weight is handled without asking: there is at most one for each worker.
const MAX_LIGHT_WEIGHT: usize = 1024 * 1024;
/// A client counts as silent if, within [`MAX_SILENCE`], it sends or reads less than this, or less than a fixed share
/// of the memory that it holds: a trickle must not keep megabytes. At that pace a request takes five minutes, ten times
/// as long as clients wait for it.
const PROGRESS_BYTES: usize = 4 * 1024;
const PROGRESS_DIVISOR: usize = 64;
/// How often a connection that holds memory checks whether others wait for it.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// How often a complete request looks whether it may be handled.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// How long a request waits for others to read their responses: less than clients wait for theirs.
const MAX_WAIT_FOR_READERS: Duration = Duration::from_secs(20);

/// What a connection has of the memory.
#[derive(Default)]
pub(super) struct Holdings {
    /// For the rest of the frame in front.
    frame: Reservation,
    /// The memory reserved for handling the frame in front.
    work: Reservation,
    /// The weight of that frame, once it is complete.
    weight: Option<usize>,
    /// Since when that frame waits for other clients to read their responses.
    postponed_at: Option<Instant>,
    /// The bytes and the grant of the last frame, while its handler runs.
    running: (usize, Option<Grant>),
    /// The broker does not read although the client may have sent more.
    is_held_back: bool,
    /// The socket has taken bytes since the last pause.
    pub(super) has_written: bool,
    /// The bytes in the socket's send queue at the last check.
    unacknowledged: usize,
    /// The socket has not taken the last response at once.
    had_large_response: bool,
    /// The parked requests have been asked to end.
    is_hurried: bool,
    /// Since when the connection waits for its client, and the bytes that have moved since.
    silence: Option<(Instant, usize)>,
    timer: Option<Pin<Box<Sleep>>>,
}

impl Holdings {
    /// Notes that the frame in front goes to its handler. `bytes` is its size with its buffer.
    pub(super) fn on_handled(&mut self, bytes: usize) {
        self.running = (bytes, self.frame.take(bytes > MAX_BATCH_BYTES));
        (self.weight, self.postponed_at, self.had_large_response) = (None, None, false);
    }
}

impl Connection {
    /// Whether the pools apply. Before the login a frame has a small limit of its own, and must not keep those who have
    /// logged in waiting. Controllers are not held up by clients.
    pub(super) fn uses_pools(&self) -> bool {
        self.opening.is_none() && self.ctx.listener.kind == ListenerKind::Broker
    }

    fn is_exempt(&self) -> bool {
        self.opening.is_none() && self.ctx.listener.kind == ListenerKind::Controller
    }

    /// How far the buffer may run ahead of what has arrived.
    pub(super) fn room(&self) -> BufferSize {
        let is_short = !self.is_exempt() && self.open.memory().received.is_above(4);
        match self.holdings.frame.granted() {
            None if is_short || self.opening.is_some() || !self.may_handle() => BufferSize::Arrived,
            // The frames behind must be handled at once, which a quota could prevent.
            None if self.ctx.allowance.is_none() => BufferSize::SeveralFrames,
            _ => BufferSize::OneFrame,
        }
    }

    /// Ready with the number of bytes that may be read now.
    pub(super) fn poll_may_read(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        let (memory, held) = (self.open.memory(), self.frames.held_bytes());
        let frame_bytes = self.frames.front_bytes();
        let (is_large, missing) = (
            frame_bytes > MAX_BATCH_BYTES,
            frame_bytes.saturating_sub(held),
        );
        (self.holdings.running, self.holdings.is_held_back) = ((0, None), false);
        if self.is_exempt() {
            return Poll::Ready(usize::MAX);
        }
        // A large frame takes no memory from others while it could not be handled anyway.
        if is_large && !self.may_handle() && self.holdings.frame.granted().is_none() {
            self.holdings.is_held_back = true;
            return Poll::Pending;
        }
        // The last eighth is for ordinary requests. One that has begun to wait keeps its place.
        let is_short = memory.received.is_above(if is_large { 7 } else { 8 });
        let needs_room = is_short
            && missing > 0
            && frame_bytes > memory.unreported_bytes()
            && self.holdings.frame.granted().is_none()
            // A frame whose rest is in the kernel cannot stall, so it need not queue behind slow ones.
            && (memory.received.is_above(12) || self.stream.socket().unread_bytes() < missing);
        // A client that sends nothing needs no room, and is found silent.
        let wants_room = needs_room && self.stream.poll_read_ready(cx).is_ready();
        if wants_room || self.holdings.frame.is_waiting() {
            memory.received.wanted.set(self.open.now_ms());
            let client = (self.ctx.session.principal(), self.ctx.peer.ip());
            let may_ask = self.uses_pools() && self.may_handle();
            let (frame, metrics) = (&mut self.holdings.frame, &self.ctx.metrics);
            let bytes = (missing, memory.pool_bytes(missing));
            let is_granted = may_ask
                && (frame.poll_reserve(&memory.frames, client, bytes, metrics, cx)).is_ready();
            self.holdings.is_held_back = wants_room && !is_granted;
        }
        if needs_room && self.holdings.frame.granted().is_none() {
            return Poll::Pending;
        }
        Poll::Ready(if memory.received.is_above(7) {
            missing + READ_AHEAD_BYTES.min(memory.unreported_bytes())
        } else if is_large {
            usize::MAX
        } else {
            MAX_BATCH_BYTES
        })
    }

    /// Ready with its weight when the complete frame in front may be handled. A frame that is too heavy never may, and
    /// ends the connection.
    pub(super) fn poll_weight(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        if self.queue.in_flight() == 0 && std::mem::take(&mut self.holdings.is_hurried) {
            self.ctx.session.hurry(false);
        }
        if !self.uses_pools() {
            return Poll::Ready(0);
        }
        let max_weight = self.open.memory().max_weight;
        let weigh = || self.handler.weight(self.frames.front(), max_weight);
        let weight = *self.holdings.weight.get_or_insert_with(weigh);
        if weight > max_weight {
            self.refuse_heavy(max_weight);
            return Poll::Pending;
        }
        if self.has_to_wait(weight) {
            self.muted = Some(Box::pin(sleep(RETRY_INTERVAL)));
            return Poll::Pending;
        }
        if weight > MAX_LIGHT_WEIGHT {
            let client = (self.ctx.session.principal(), self.ctx.peer.ip());
            let (work, pool) = (&mut self.holdings.work, &self.open.memory().work);
            let bytes = (weight, self.open.memory().pool_bytes(weight));
            ready!(work.poll_reserve(pool, client, bytes, &self.ctx.metrics, cx));
            self.working = work.take(true);
        }
        Poll::Ready(weight)
    }

    /// Answers the request in front with an error if its response has one, and closes. A client that asks again then has
    /// to connect first, which makes it pause.
    fn refuse_heavy(&mut self, max_weight: usize) {
        let (frame, error) = (self.frames.front(), ResponseError::InvalidRequest);
        self.ctx.api_key = api_key(frame);
        let detail = format!(
            "{} would take more than {max_weight} bytes of memory, and {} raises that limit",
            Api::of(self.ctx.api_key).map_or("The request", Api::name),
            Budget::REQUESTS.key
        );
        audit::short_of_memory(&self.ctx, self.ctx.api_key, Shortage::Weight, &detail);
        if let Some(response) = request_shape::refusal(frame, error, &detail) {
            self.ctx.metrics.count_request(self.ctx.api_key);
            self.ctx.count_error(error);
            self.enqueue(Reply::Ready(response).into(), (0, 0), None);
        }
        self.closing = true;
    }

    /// Whether the request in front, or its response, is likely to add to an account that is short.
    fn has_to_wait(&mut self, weight: usize) -> bool {
        let memory = self.open.memory();
        if !memory.waiting.is_above(8) && !memory.responses.is_above(6) {
            return false;
        }
        let (key, now) = (api_key(self.frames.front()), clock::now());
        let now_ms = self.open.now_ms();
        // A fetch is answered early instead: the writes that fill the account may be waiting for it.
        let would_keep = self.queue.request_bytes() + if is_fetch(key) { 0 } else { weight };
        let waits_for_readers = (memory.being_read(key)).is_some_and(|mark| mark.is_set(now_ms))
            && (key != self.ctx.api_key || self.holdings.had_large_response)
            && !self.ctx.session.is_follower()
            && now - self.holdings.postponed_at.unwrap_or(now) < MAX_WAIT_FOR_READERS;
        let has_unread = self.queue.answer_bytes() > UNREPORTED_BYTES;
        let wanted = if memory.waiting.is_above(8) && would_keep > UNREPORTED_BYTES {
            &memory.waiting
        } else if memory.responses.is_above(6) && (waits_for_readers || has_unread) {
            &memory.responses
        } else {
            return false;
        };
        wanted.wanted.set(now_ms);
        if self.holdings.postponed_at.is_none() {
            self.holdings.postponed_at = Some(now);
            self.ctx.metrics.memory_waits.fetch_add(1, Relaxed);
        }
        true
    }

    /// Gives back what is not needed while the task pauses, and reports the rest.
    pub(super) fn poll_pause(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        self.working = None;
        let has_written = std::mem::take(&mut self.holdings.has_written);
        if self.is_exempt() {
            self.open.report([0; 3]);
            return Poll::Pending;
        }
        if !self.may_handle() {
            self.holdings.frame.leave_queue();
            self.holdings.work.leave_queue();
        }
        if self.running.is_none() {
            self.holdings.running = (0, None);
        }
        let (running_bytes, running_grant) = &self.holdings.running;
        let grants = running_grant.iter().chain(self.holdings.frame.granted());
        let granted: usize = grants.map(|grant| grant.bytes).sum();
        let received = (running_bytes + self.frames.shrink(self.room())).saturating_sub(granted);
        let bytes = [
            received,
            self.queue.request_bytes(),
            self.queue.answer_bytes(),
        ];
        let [_, waited, unread] = self.open.report(bytes);
        let [received, waiting, responses] = self.open.reported();
        if received + waiting + responses + granted == 0 && !self.holdings.is_held_back {
            self.holdings.silence = None;
            return Poll::Pending;
        }
        let (memory, now_ms) = (self.open.memory(), self.open.now_ms());
        // Followers have more of both accounts, so that consumers neither close them nor make them poll.
        let is_follower = self.ctx.session.is_follower();
        if responses > unread && memory.responses.is_above(6) {
            memory.responses.wanted.set(now_ms);
            // The size of a response is not known beforehand, and every worker may have made a large one at the same
            // time. The older responses are kept, so one of them always finishes.
            let of_others = memory
                .responses
                .used
                .load(Relaxed)
                .saturating_sub(responses);
            let beyond = of_others.saturating_sub(memory.responses.limit());
            if beyond / if is_follower { 2 } else { 1 } > memory.responses.size() {
                return self.end_for(Shortage::Responses, "there is no memory for this response");
            }
        }
        if responses > 0 && has_written {
            self.holdings.had_large_response = true;
            (memory.being_read(self.ctx.api_key)).inspect(|mark| mark.set(now_ms));
        }
        if waiting > waited && memory.waiting.is_above(if is_follower { 10 } else { 8 }) {
            memory.waiting.wanted.set(now_ms);
            self.hurry(cx);
        }
        let held = [received + granted, waiting, responses];
        let least = PROGRESS_BYTES.max((held[0] + responses) / PROGRESS_DIVISOR);
        self.note_progress(self.turn.bytes, least);
        let timer = (self.holdings.timer).get_or_insert_with(|| Box::pin(sleep(LOOK_INTERVAL)));
        ready!(timer.as_mut().poll(cx));
        while timer.as_mut().poll(cx).is_ready() {
            timer.as_mut().reset(clock::now() + LOOK_INTERVAL);
        }
        // The kernel asks for more only when a third of its buffer is free, which takes a slow reader long.
        if self.queue.has_outgoing() {
            let left = self.stream.socket().unacknowledged_bytes();
            let before = std::mem::replace(&mut self.holdings.unacknowledged, left);
            self.note_progress(before.saturating_sub(left), least);
        }
        let silence = self.holdings.silence;
        let is_silent = silence.is_some_and(|(since, _)| clock::now() - since >= MAX_SILENCE);
        let memory = self.open.memory();
        // The next large response would find no room, and its client could not wait for it.
        if memory.responses.is_above(8) {
            memory.responses.wanted.set(now_ms);
        }
        let accounts = memory.accounts();
        let [received, waiting, responses] =
            [0, 1, 2].map(|at| held[at] > 0 && accounts[at].wanted.is_set(now_ms));
        if received || waiting || responses {
            self.hurry(cx);
        }
        match is_silent {
            true if responses => self.end_for(
                Shortage::Responses,
                "the client is not reading its responses",
            ),
            true if received => self.end_for(Shortage::Stalled, "the client has stalled"),
            _ => Poll::Pending,
        }
    }

    /// Ends the long polls of the connection.
    pub(super) fn hurry(&mut self, cx: &mut Context<'_>) {
        if self.queue.in_flight() > 0 && !std::mem::replace(&mut self.holdings.is_hurried, true) {
            self.ctx.session.hurry(true);
            cx.waker().wake_by_ref();
        }
    }

    /// Tracks how long the connection has waited for its client. Time in which the broker holds the client back does
    /// not count.
    fn note_progress(&mut self, bytes: usize, least: usize) {
        let is_reading = self.has_room() && !self.holdings.is_held_back && !self.frames.has_frame();
        if !(is_reading && !self.frames.is_empty() || self.queue.has_outgoing()) {
            self.holdings.silence = None;
            return;
        }
        let now = clock::now();
        let (since, moved) = self.holdings.silence.get_or_insert((now, 0));
        *moved += bytes;
        if *moved >= least {
            (*since, *moved) = (now, 0);
        }
    }

    fn end_for(&self, shortage: Shortage, cause: &str) -> Poll<End> {
        let memory = self.open.memory();
        let (key, budget, limit) = match shortage {
            Shortage::Responses => (
                self.ctx.api_key,
                Budget::RESPONSES,
                memory.responses.limit(),
            ),
            _ => (
                api_key(self.frames.front()),
                Budget::REQUESTS,
                2 * memory.received.limit(),
            ),
        };
        let detail = format!("{cause}, and {} ({limit}) is used up", budget.key);
        audit::short_of_memory(&self.ctx, key, shortage, &detail);
        Poll::Ready(End::Broken)
    }
}
