//! What the socket server calls for each request.

use std::sync::Arc;

use bytes::Bytes;
use highwater_wire::Dispatched;

use crate::RequestContext;

/// Serves requests; the broker in production.
pub trait RequestHandler: Send + Sync + 'static {
    /// Handles the request in `frame` (without its length prefix) and leaves its header in `ctx`.
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, frame: Bytes) -> Dispatched;

    /// The connection of `ctx` has ended, whoever ended it.
    fn on_connection_end(&self, ctx: &RequestContext) {
        let _ = ctx;
    }
}

/// A [`RequestHandler`] of any type. Connections are not generic, so they are compiled in this crate, for speed.
pub(crate) trait DynHandler: Send + Sync {
    fn handle(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched;
    fn on_connection_end(&self, ctx: &RequestContext);
}

impl<H: RequestHandler> DynHandler for Arc<H> {
    fn handle(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        H::handle(self, ctx, frame)
    }

    fn on_connection_end(&self, ctx: &RequestContext) {
        H::on_connection_end(self, ctx);
    }
}
