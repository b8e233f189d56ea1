//! Handles the Produce requests that one read from a connection has brought as a group. All are checked before any is
//! appended, so that a partition gets the batches of all of them in one write.
//!
//! Batches share a write only if the producer checks of the first batch also cover the others: they have no producer
//! id, or they continue its sequence. Producer state then changes only after the write, as it does for a single batch,
//! and a failed write leaves nothing to undo.

use std::sync::Arc;

use bytes::Bytes;
use highwater_network::RequestContext;
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::EXPENSIVE_COST;
use highwater_wire::{DecodeError, Dispatched, Reply, decode};
use kafka_protocol::messages::ProduceRequest;

use super::appending::{Appending, append_together};
use super::authorization::denials;
use super::conditional::condition_of;
use super::{decode_and_handle, finish_later, handle_later, is_known, reply, transactional};
use crate::part::RecordsPart;

/// Requests of one connection and one API version that are checked, but not appended yet.
#[derive(Default)]
pub struct Together {
    appendings: Vec<Appending>,
    /// The correlation id and the timeout in ms of each of `appendings`.
    requests: Vec<(i32, i32)>,
    /// The effort that decompressing their batches has taken.
    cost: usize,
}

impl Together {
    /// Decodes and checks a Produce request, and adds it to this group of one connection's requests, whose batches are
    /// appended together. Returns `None` if it has joined, and otherwise how it is handled alone. Behind other
    /// requests, that is a future which appends nothing until it is polled, and it must be polled only after
    /// [`finish`](Self::finish).
    ///
    /// # Errors
    /// When it does not parse.
    pub fn add(
        &mut self,
        part: &Arc<RecordsPart>,
        ctx: &RequestContext,
        body: Bytes,
    ) -> Result<Option<Dispatched>, DecodeError> {
        // A quota may mute the connection after any request, so a client with quotas is not grouped. A quota that is
        // set in the middle of a group applies from the next read on.
        if ctx.allowance.is_some() && self.requests.is_empty() {
            return decode_and_handle(part, ctx, body).map(Some);
        }
        let request: ProduceRequest = decode(ctx.api_version, body)?;
        let is_known = is_known(part, ctx, &request);
        // A failure with `acks=0` closes the connection, so a request behind it must not be stored yet: it might get no
        // response.
        let follows_unanswered = request.acks != 0
            && (self.appendings.last()).is_some_and(|last| last.acks == Some(Acks::None));
        let is_apart =
            transactional::is_transactional(&request) || condition_of(&request).is_some();
        if !is_known || follows_unanswered || is_apart {
            return Ok(Some(handle_later(part, ctx, request, is_known)));
        }
        let mut appending = Appending::new(&request, denials(part, ctx, &request));
        let mut effort = EXPENSIVE_COST;
        let expensive = appending.check(part, ctx, &request, &mut effort);
        self.cost += EXPENSIVE_COST - effort;
        if let Some(expensive) = expensive {
            return Ok(Some(finish_later(part, ctx, request, appending, expensive)));
        }
        self.appendings.push(appending);
        self.requests.push((ctx.correlation_id, request.timeout_ms));
        Ok(None)
    }

    /// Whether this group of Produce requests has used up its budget for decompressing batches, so that it should be
    /// appended now and other connections get the thread.
    pub fn is_full(&self) -> bool {
        self.cost >= EXPENSIVE_COST
    }

    /// Appends the group's requests, and passes their replies to `on_reply` in order, each with its correlation id set
    /// in `ctx`.
    pub fn finish(
        mut self,
        part: &Arc<RecordsPart>,
        ctx: &mut RequestContext,
        mut on_reply: impl FnMut(&RequestContext, Reply),
    ) {
        debug_assert_eq!(
            self.appendings.len(),
            self.requests.len(),
            "every request gets one reply"
        );
        append_together(part, ctx, &mut self.appendings);
        for (appending, (correlation_id, timeout_ms)) in
            self.appendings.into_iter().zip(self.requests)
        {
            ctx.correlation_id = correlation_id;
            on_reply(ctx, reply(part, ctx, timeout_ms, appending));
        }
    }
}
