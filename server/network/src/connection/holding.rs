//! What a connection does about the memory that it holds; [`crate::memory`] has the limits.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use highwater_host::clock;
use tokio::time::{Sleep, sleep_until};

use super::turn::give_way;
use super::{Connection, End};
use crate::audit;
use crate::frame::MAX_BATCH_BYTES;
use crate::listener::ListenerKind;
use crate::memory::{Grant, Reservation, Shortage};
use crate::registry::UNREPORTED_BYTES;

/// A request up to this weight is handled without asking: there is at most one for each worker.
const MAX_LIGHT_WEIGHT: usize = 1024 * 1024;
/// What is read of a large request without its memory. A client that sends so much has more than a length to offer.
const EARNEST_BYTES: usize = 16 * 1024;
/// How long the client of a large request may send nothing while others wait for its memory.
const MAX_SILENCE: Duration = Duration::from_secs(1);
/// How long a large request may keep its memory while others wait for it.
const MAX_HOLD: Duration = Duration::from_secs(10);

/// What a connection has of the pools.
#[derive(Default)]
pub(super) struct Holdings {
    /// For the bytes of the frame in front.
    frame: Reservation,
    /// For its handling.
    work: Reservation,
    /// Its weight, once it is complete.
    weight: Option<usize>,
    /// The memory of frames that have gone to their handlers, for as long as those keep any part of them.
    lent: Vec<(Weak<Bytes>, Grant)>,
    timer: Option<Pin<Box<Sleep>>>,
}

/// A frame of which it can be seen when its last slice is dropped.
struct Lent(Arc<Bytes>);

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Holdings {
    /// Ties the memory of the frame in front to its bytes. Returns the frame, and its length if it has no grant.
    pub(super) fn lend(&mut self, frame: Bytes) -> (Bytes, usize) {
        self.weight = None;
        let Some(grant) = self.frame.take() else {
            let bytes = frame.len();
            return (frame, bytes);
        };
        let frame = Arc::new(frame);
        self.lent.push((Arc::downgrade(&frame), grant));
        (Bytes::from_owner(Lent(frame)), 0)
    }

    fn give_back_unused(&mut self) {
        self.lent.retain(|(frame, _)| frame.strong_count() > 0);
    }
}

impl Connection {
    /// Whether the pools apply. Before the login a frame has a small limit of its own, and must not keep those who have
    /// logged in waiting. Controllers are not held up by clients.
    pub(super) fn uses_pools(&self) -> bool {
        self.opening.is_none() && self.ctx.listener.kind == ListenerKind::Broker
    }

    /// Ready with the number of bytes that may be read now.
    pub(super) fn poll_may_read(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        let pool = &self.open.memory().frames;
        let Some(bytes) = self.frames.large_frame_bytes() else {
            // So no large frame arrives whole before its length is seen.
            return Poll::Ready(if pool.is_wanted() {
                EARNEST_BYTES
            } else {
                MAX_BATCH_BYTES
            });
        };
        if self.opening.is_some() && self.open.is_memory_due_back() {
            give_way(cx);
            return Poll::Pending;
        }
        if !self.uses_pools() || self.holdings.frame.granted().is_some() {
            return Poll::Ready(usize::MAX);
        }
        self.holdings.give_back_unused();
        // It takes no memory from others before it can be handled.
        if !self.may_handle() {
            return Poll::Pending;
        }
        let client = (self.ctx.session.principal(), self.ctx.peer.ip());
        let frame = &mut self.holdings.frame;
        if frame
            .poll_reserve(pool, client, bytes, &self.ctx.metrics, cx)
            .is_ready()
        {
            return Poll::Ready(usize::MAX);
        }
        let missing = EARNEST_BYTES.saturating_sub(self.frames.front().len());
        if missing > 0 {
            return Poll::Ready(missing);
        }
        frame.press(pool);
        Poll::Pending
    }

    /// Whether a read may bring whole frames behind the large one in front. They have no grant and count as what the
    /// connection holds, so it must be about to handle them, which a quota could prevent, and nobody may wait for memory.
    pub(super) fn may_read_wide(&self) -> bool {
        self.holdings.frame.granted().is_some()
            && self.ctx.allowance.is_none()
            && self.may_handle()
            && !self.open.memory().frames.is_wanted()
    }

    /// Ready with its weight when the complete frame in front may be handled. A frame that is too heavy never may, and
    /// ends the connection.
    pub(super) fn poll_weight(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        if !self.uses_pools() {
            return Poll::Ready(0);
        }
        let memory = self.open.memory();
        let is_new = self.holdings.weight.is_none();
        let weigh = || self.handler.weight(self.frames.front(), memory.max_weight);
        let weight = *self.holdings.weight.get_or_insert_with(weigh);
        if weight > memory.max_weight {
            let detail = format!("a request weighs more than {} bytes", memory.max_weight);
            audit::short_of_memory(&self.ctx, Shortage::Weight, &detail);
            self.closing = true;
            return Poll::Pending;
        }
        // Connections that were closed for their memory give it back when their tasks run: no more is taken before that.
        // A light request, which may still have a large response, waits for one round only.
        let minds = weight > UNREPORTED_BYTES || weight > 0 && is_new;
        if minds && self.open.is_memory_due_back() {
            give_way(cx);
            return Poll::Pending;
        }
        if weight > MAX_LIGHT_WEIGHT {
            let client = (self.ctx.session.principal(), self.ctx.peer.ip());
            let work = &mut self.holdings.work;
            ready!(work.poll_reserve(&memory.work, client, weight, &self.ctx.metrics, cx));
            self.working = work.take();
        }
        Poll::Ready(weight)
    }

    /// Gives back what is not needed while the task pauses, and reports the rest.
    pub(super) fn poll_pause(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        self.working = None;
        if self.ctx.listener.kind == ListenerKind::Controller && self.opening.is_none() {
            self.open.report([0, 0], self.last_handled);
            return Poll::Pending;
        }
        if !self.may_handle() {
            self.holdings.frame.leave_queue();
            self.holdings.work.leave_queue();
        }
        if self.queue.in_flight() == 0 {
            // A slice that outlives its request must not shrink the pool for good.
            self.holdings.lent.clear();
        }
        self.holdings.give_back_unused();
        let is_granted = self.holdings.frame.granted().is_some();
        let buffer_bytes = self.frames.shrink(is_granted || self.opening.is_some());
        let requests = self.queue.request_bytes() + if is_granted { 0 } else { buffer_bytes };
        let burdens = [requests, self.queue.answer_bytes()];
        self.open.note_unserved(self.queue.is_empty());
        self.open.report(burdens, self.last_handled);
        ready!(self.poll_overdue(cx));
        let detail = "others wait for its part of queued.max.request.bytes";
        audit::short_of_memory(&self.ctx, Shortage::Stalled, detail);
        Poll::Ready(End::Broken)
    }

    /// Ready when the connection has had memory for too long that others wait for.
    fn poll_overdue(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Holdings {
            frame, lent, timer, ..
        } = &mut self.holdings;
        let oldest = lent.first().map(|(_, grant)| grant).or(frame.granted());
        let Some(mut due) = oldest.map(|grant| grant.since + MAX_HOLD) else {
            return Poll::Pending;
        };
        if let (Some(grant), Some(bytes)) = (frame.granted(), self.frames.large_frame_bytes())
            && !self.frames.has_frame()
        {
            // It has to arrive at a pace that completes it in time.
            let earned = MAX_HOLD.mul_f64(self.frames.front().len() as f64 / bytes as f64);
            due = due.min(self.last_active.min(grant.since + earned) + MAX_SILENCE);
        }
        loop {
            let now = clock::now();
            if now >= due && self.open.memory().frames.is_wanted() {
                return Poll::Ready(());
            }
            // Never later than a silence, so that a timer that is set need not be moved for an earlier end.
            let latest = now + MAX_SILENCE;
            let next = if now < due { due.min(latest) } else { latest };
            let timer = timer.get_or_insert_with(|| Box::pin(sleep_until(next)));
            ready!(timer.as_mut().poll(cx));
            timer.as_mut().reset(next);
        }
    }
}
