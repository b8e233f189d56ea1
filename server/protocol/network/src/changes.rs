//! The log line that says who has changed what. Each administrative change gets one.

use std::net::IpAddr;

use highwater_diagnosis::text::{clip, printable};

use crate::context::RequestContext;

/// The logger of these lines. No budget leaves one out.
const TARGET: &str = "highwater_changes";
/// What is logged of one change.
const MAX_BYTES: usize = 2048;

/// Who has asked for a change.
#[derive(Debug, Clone)]
pub struct Author {
    principal: String,
    host: IpAddr,
    client_id: Option<String>,
}

impl Author {
    /// A client of an HTTP port.
    pub fn new(principal: &str, host: IpAddr) -> Self {
        Self {
            principal: clip(principal),
            host: host.to_canonical(),
            client_id: None,
        }
    }

    /// The client of a request, also if a broker has forwarded it.
    pub fn of(ctx: &RequestContext) -> Self {
        Self {
            client_id: ctx.client_id.as_deref().map(clip),
            ..Self::new(ctx.session.principal(), ctx.peer.ip())
        }
    }

    /// Logs a change. `what` must have no secret; it may have any text of a client.
    pub fn log(&self, what: &str) {
        let shown = &what[..what.floor_char_boundary(MAX_BYTES)];
        let more = if shown.len() < what.len() {
            "[...]"
        } else {
            ""
        };
        tracing::info!(
            target: TARGET,
            principal = self.principal,
            host = %self.host,
            client_id = self.client_id,
            "{}{more}",
            printable(shown)
        );
    }
}
