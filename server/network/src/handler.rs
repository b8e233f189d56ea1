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
