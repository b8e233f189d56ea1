//! What the socket server calls for each request.

use std::sync::Arc;

use bytes::Bytes;
use highwater_wire::Dispatched;

use crate::RequestContext;

/// Serves requests; the broker in production.
pub trait RequestHandler: Send + Sync + 'static {
    /// Handles the request in `frame` (without its length prefix) and leaves its header in `ctx`.
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, frame: Bytes) -> Dispatched;

    /// Handles small Produce requests of one version that have arrived together. It takes the first of `frames` and as
    /// many more as it likes, and calls `on_dispatched` for each in order. Only the last may still be running then.
    fn handle_produces(
        self: &Arc<Self>,
        ctx: &mut RequestContext,
        frames: &mut dyn Iterator<Item = Bytes>,
        on_dispatched: &mut dyn FnMut(&RequestContext, Dispatched),
    ) {
        if let Some(frame) = frames.next() {
            let dispatched = self.handle(ctx, frame);
            on_dispatched(ctx, dispatched);
        }
    }

    /// The connection of `ctx` has ended, whoever ended it.
    fn on_connection_end(&self, ctx: &RequestContext) {
        let _ = ctx;
    }

    /// Whether a request with `api_key` may begin while one with `parked_api_key` is parked on its connection. Only the
    /// latest parked request is asked about, so the relation must be transitive.
    fn may_overlap(&self, parked_api_key: i16, api_key: i16) -> bool {
        let _ = (parked_api_key, api_key);
        true
    }

    /// The bytes of memory that handling the request in `frame` may take, besides the frame. Any number above
    /// `limit` does for a request that is heavier.
    fn weight(&self, frame: &[u8], limit: usize) -> usize {
        let _ = (frame, limit);
        0
    }
}

/// A [`RequestHandler`] of any type. Connections are not generic, so they are compiled in this crate, for speed.
pub(crate) trait DynHandler: Send + Sync {
    fn handle(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched;
    fn handle_produces(
        &self,
        ctx: &mut RequestContext,
        frames: &mut dyn Iterator<Item = Bytes>,
        on_dispatched: &mut dyn FnMut(&RequestContext, Dispatched),
    );
    fn on_connection_end(&self, ctx: &RequestContext);
    fn may_overlap(&self, parked_api_key: i16, api_key: i16) -> bool;
    fn weight(&self, frame: &[u8], limit: usize) -> usize;
}

impl<H: RequestHandler> DynHandler for Arc<H> {
    fn handle(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        H::handle(self, ctx, frame)
    }

    fn handle_produces(
        &self,
        ctx: &mut RequestContext,
        frames: &mut dyn Iterator<Item = Bytes>,
        on_dispatched: &mut dyn FnMut(&RequestContext, Dispatched),
    ) {
        H::handle_produces(self, ctx, frames, on_dispatched);
    }

    fn on_connection_end(&self, ctx: &RequestContext) {
        H::on_connection_end(self, ctx);
    }

    fn may_overlap(&self, parked_api_key: i16, api_key: i16) -> bool {
        H::may_overlap(self, parked_api_key, api_key)
    }

    fn weight(&self, frame: &[u8], limit: usize) -> usize {
        H::weight(self, frame, limit)
    }
}
