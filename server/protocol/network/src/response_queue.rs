//! The responses of one connection, in the order of its requests.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures_util::future::BoxFuture;
use highwater_wire::ResponseBody;
use tokio::time::Instant;

use super::channel::PieceWriter;
use super::metrics::NetworkMetrics;

/// The most pieces that one vectored write takes.
const MAX_PIECES_PER_WRITE: usize = 64;
/// An empty queue keeps space for so many entries.
const KEPT_CAPACITY: usize = 32;

/// Which request a response belongs to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestStamp {
    pub(crate) api_key: i16,
    pub(crate) received_at: Instant,
    /// When its handler returned or began to wait, if the stages of requests are timed.
    pub(crate) handled_at: Option<Instant>,
    /// Whether it comes from a replica, if it is a Fetch.
    pub(crate) is_of_follower: bool,
    /// The memory that the request takes while it is parked or running.
    pub(crate) bytes: usize,
}

/// The slot of a response in the queue, from [`ResponseQueue::reserve`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SlotId(u64);

enum Slot {
    Ready(ResponseBody),
    Parked(BoxFuture<'static, ResponseBody>),
    /// An asynchronous handler runs; it fills the slot later.
    Reserved,
    /// The request turned out to have no response.
    Skipped,
}

/// A response that cannot be given: its handler panicked or it has no encoding. The connection must be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ResponseFailed;

/// Responses waiting for their turn, and the pieces that are on their way out.
#[derive(Default)]
pub(crate) struct ResponseQueue {
    slots: VecDeque<(RequestStamp, Slot)>,
    /// The id of the first slot.
    first_slot: u64,
    /// The last piece of a response has the memory of the response, which is free when that piece has left.
    outgoing: VecDeque<(Bytes, usize)>,
    outgoing_bytes: usize,
    /// Bytes of ready responses behind one that is not.
    waiting_bytes: usize,
    /// The memory of the responses in `outgoing`.
    outgoing_memory: usize,
    /// The sum over the stamps of `slots`.
    request_bytes: usize,
    /// The slot and the api key of the latest request that was parked, until it is answered.
    last_parked: Option<(SlotId, i16)>,
    /// A response with a [guard](ResponseBody::has_guard) has been added to `outgoing`.
    pub(crate) has_new_guard: bool,
}

impl ResponseQueue {
    /// Requests whose response is not yet on its way.
    pub(crate) fn in_flight(&self) -> usize {
        self.slots.len()
    }

    /// Bytes of complete responses that the socket has not taken.
    pub(crate) fn queued_bytes(&self) -> usize {
        self.outgoing_bytes + self.waiting_bytes
    }

    /// The pieces that make up [`Self::queued_bytes`].
    pub(crate) fn queued_pieces(&self) -> impl Iterator<Item = &Bytes> {
        let waiting = self.slots.iter().filter_map(|(_, slot)| match slot {
            Slot::Ready(body) => Some(body.pieces()),
            _ => None,
        });
        let outgoing = self.outgoing.iter().map(|(piece, _)| piece);
        outgoing.chain(waiting.flatten())
    }

    /// The memory of the requests in flight.
    pub(crate) fn request_bytes(&self) -> usize {
        self.request_bytes
    }

    /// The memory of complete responses that the socket has not taken.
    pub(crate) fn answer_bytes(&self) -> usize {
        self.outgoing_memory + self.waiting_bytes
    }

    /// The api key of the latest request that is parked.
    pub(crate) fn parked_api_key(&self) -> Option<i16> {
        let (SlotId(place), api_key) = self.last_parked?;
        (place >= self.first_slot).then_some(api_key)
    }

    /// The api keys of the requests whose responses are still to come, in order.
    pub(crate) fn api_keys(&self) -> impl Iterator<Item = i16> {
        (self.slots.iter())
            .filter(|(_, slot)| !matches!(slot, Slot::Skipped))
            .map(|(stamp, _)| stamp.api_key)
    }

    /// Whether a request is parked whose api key `is_meant` accepts.
    pub(crate) fn has_parked(&self, is_meant: impl Fn(i16) -> bool) -> bool {
        (self.slots.iter())
            .any(|(stamp, slot)| matches!(slot, Slot::Parked(_)) && is_meant(stamp.api_key))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.slots.is_empty() && self.outgoing.is_empty()
    }

    /// Whether bytes wait for the socket.
    pub(crate) fn has_outgoing(&self) -> bool {
        !self.outgoing.is_empty()
    }

    pub(crate) fn push_ready(
        &mut self,
        stamp: RequestStamp,
        body: ResponseBody,
        metrics: &NetworkMetrics,
    ) -> Result<(), ResponseFailed> {
        if self.slots.is_empty() {
            return self.send(stamp, body, metrics);
        }
        self.waiting_bytes += body.len();
        self.push(RequestStamp { bytes: 0, ..stamp }, Slot::Ready(body));
        Ok(())
    }

    fn push(&mut self, stamp: RequestStamp, slot: Slot) -> SlotId {
        self.request_bytes += stamp.bytes;
        self.slots.push_back((stamp, slot));
        SlotId(self.first_slot + self.slots.len() as u64 - 1)
    }

    /// Adds a response that comes later.
    pub(crate) fn push_parked(
        &mut self,
        stamp: RequestStamp,
        future: BoxFuture<'static, ResponseBody>,
    ) {
        self.last_parked = Some((self.push(stamp, Slot::Parked(future)), stamp.api_key));
    }

    /// Keeps a slot for the response of an asynchronous handler.
    pub(crate) fn reserve(&mut self, stamp: RequestStamp) -> SlotId {
        self.push(stamp, Slot::Reserved)
    }

    /// Has the running request, which is the last, count as at least `bytes`.
    pub(crate) fn raise_running(&mut self, bytes: usize) {
        if let Some((stamp, Slot::Reserved)) = self.slots.back_mut() {
            let more = bytes.saturating_sub(stamp.bytes);
            stamp.bytes += more;
            self.request_bytes += more;
        }
    }

    /// `bytes`, if given, is what the request takes from now on.
    fn fill(&mut self, id: SlotId, slot: Slot, bytes: Option<usize>) {
        let index =
            id.0.checked_sub(self.first_slot)
                .and_then(|index| usize::try_from(index).ok());
        if let Some((stamp, reserved)) = index.and_then(|index| self.slots.get_mut(index)) {
            debug_assert!(matches!(reserved, Slot::Reserved), "an id is filled once");
            if matches!(slot, Slot::Parked(_)) {
                self.last_parked = Some((id, stamp.api_key));
            }
            *reserved = slot;
            let before = stamp.bytes;
            stamp.bytes = bytes.unwrap_or(before);
            self.request_bytes = self.request_bytes - before + stamp.bytes;
        }
    }

    /// Fills a reserved slot with a complete response.
    pub(crate) fn fill_ready(&mut self, id: SlotId, body: ResponseBody) {
        self.waiting_bytes += body.len();
        self.fill(id, Slot::Ready(body), Some(0));
    }

    /// Fills a reserved slot with a response that comes later; `bytes` replaces those of its stamp.
    pub(crate) fn fill_parked(
        &mut self,
        id: SlotId,
        future: BoxFuture<'static, ResponseBody>,
        bytes: Option<usize>,
    ) {
        self.fill(id, Slot::Parked(future), bytes);
    }

    /// Releases a reserved slot: the request has no response.
    pub(crate) fn fill_nothing(&mut self, id: SlotId) {
        self.fill(id, Slot::Skipped, Some(0));
    }

    fn send(
        &mut self,
        stamp: RequestStamp,
        body: ResponseBody,
        metrics: &NetworkMetrics,
    ) -> Result<(), ResponseFailed> {
        if body.is_unencodable() {
            return Err(ResponseFailed);
        }
        self.outgoing_bytes += body.len();
        self.has_new_guard |= body.has_guard();
        let memory = body.own_bytes();
        self.outgoing
            .extend(body.into_pieces().map(|piece| (piece, 0)));
        if let Some((_, of_last)) = self.outgoing.back_mut() {
            *of_last = memory;
            self.outgoing_memory += memory;
        }
        metrics.on_answered(&stamp);
        Ok(())
    }

    /// Moves responses from the front to the socket's side for as long as they are ready; the first that is not wakes
    /// the task when it is.
    pub(crate) fn poll_front(
        &mut self,
        cx: &mut Context<'_>,
        metrics: &NetworkMetrics,
    ) -> Result<(), ResponseFailed> {
        while let Some((stamp, slot)) = self.slots.front_mut() {
            let stamp = *stamp;
            let body = match slot {
                Slot::Reserved => break,
                Slot::Skipped => None,
                Slot::Ready(body) => {
                    self.waiting_bytes -= body.len();
                    Some(std::mem::take(body))
                }
                Slot::Parked(future) => {
                    match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
                        Ok(Poll::Ready(body)) => Some(body),
                        Ok(Poll::Pending) => break,
                        // The panic hook has logged the message and its location.
                        Err(_) => return Err(ResponseFailed),
                    }
                }
            };
            self.slots.pop_front();
            self.first_slot += 1;
            self.request_bytes -= stamp.bytes;
            if let Some(body) = body {
                self.send(stamp, body, metrics)?;
            }
        }
        if self.slots.is_empty() && self.slots.capacity() > KEPT_CAPACITY {
            self.slots = VecDeque::new();
        }
        Ok(())
    }

    /// Drops every response that is not on its way.
    pub(crate) fn abandon_waiting(&mut self) {
        self.first_slot += self.slots.len() as u64;
        self.slots.clear();
        (self.waiting_bytes, self.request_bytes) = (0, 0);
    }

    /// Writes what is on its way, several responses with one call. `Ready(Ok(bytes))` means that all of it has left.
    pub(crate) fn poll_write_to<W: PieceWriter>(
        &mut self,
        writer: &mut W,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while !self.outgoing.is_empty() {
            let mut slices = [IoSlice::new(&[]); MAX_PIECES_PER_WRITE];
            let mut count = 0;
            for (slice, (piece, _)) in slices.iter_mut().zip(&self.outgoing) {
                *slice = IoSlice::new(piece);
                count += 1;
            }
            let written = ready!(writer.poll_write_pieces(cx, &slices[..count]))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.advance(written);
        }
        if self.outgoing.capacity() > KEPT_CAPACITY {
            self.outgoing = VecDeque::new();
        }
        Poll::Ready(Ok(()))
    }

    fn advance(&mut self, mut written: usize) {
        self.outgoing_bytes -= written;
        while let Some((piece, memory)) = self.outgoing.front_mut() {
            if written < piece.len() {
                piece.advance(written);
                return;
            }
            written -= piece.len();
            self.outgoing_memory -= *memory;
            self.outgoing.pop_front();
        }
    }
}

#[cfg(test)]
mod tests;
