//! What a listener asks of its clients before it serves them.

use std::sync::Arc;

use highwater_security::sasl::{Credentials, ServerMechanism};
use highwater_security::tls::ServerTls;

/// TLS and SASL of one listener. A connection keeps what it was accepted with.
#[derive(Clone, Default)]
pub struct ListenerSecurity {
    /// `None` for plain text.
    pub tls: Option<Arc<ServerTls>>,
    /// `None` when clients do not log in.
    pub sasl: Option<Arc<ListenerSasl>>,
}

/// How clients log in.
pub struct ListenerSasl {
    /// In the order in which clients are told of them.
    pub mechanisms: Vec<OfferedMechanism>,
    /// Where SCRAM finds users and tokens.
    pub credentials: Arc<dyn Credentials>,
    /// `sasl.server.max.receive.size`.
    pub max_frame_bytes: usize,
}

pub struct OfferedMechanism {
    /// What checks a login.
    pub server: ServerMechanism,
    /// `connections.max.reauth.ms`.
    pub max_lifetime_ms: Option<i64>,
}
