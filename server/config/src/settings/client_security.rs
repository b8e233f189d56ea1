//! The TLS and the login of outgoing connections.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use highwater_security::sasl::ClientLogin;
use highwater_security::tls::ClientTls;

/// How connections to other nodes are secured; by default not at all. Clones share it, and each connection reads it when
/// it is made.
#[derive(Clone, Default)]
pub struct ClientSecurity(Arc<ArcSwap<SecurityLayers>>);

/// A [`ClientSecurity`] at one moment.
#[derive(Debug, Default)]
pub struct SecurityLayers {
    /// Set if the protocol is SSL or SASL_SSL.
    pub tls: Option<ClientTls>,
    /// Set if the protocol is SASL_PLAINTEXT or SASL_SSL.
    pub login: Option<ClientLogin>,
}

impl ClientSecurity {
    pub fn new(tls: Option<ClientTls>, login: Option<ClientLogin>) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(SecurityLayers {
            tls,
            login,
        })))
    }

    /// Changes it for all clones. Open connections stay, unless `tls` refuses their server.
    pub fn replace(&self, tls: Option<ClientTls>, login: Option<ClientLogin>) {
        self.0.store(Arc::new(SecurityLayers { tls, login }));
    }

    /// What is in effect now.
    pub fn current(&self) -> Arc<SecurityLayers> {
        self.0.load_full()
    }
}

impl SecurityLayers {
    /// Whether this is PLAINTEXT.
    pub fn is_plain(&self) -> bool {
        self.tls.is_none() && self.login.is_none()
    }
}

/// Equal are clones, and any two that are plain.
impl PartialEq for ClientSecurity {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || (self.current().is_plain() && other.current().is_plain())
    }
}

impl fmt::Debug for ClientSecurity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().fmt(f)
    }
}
