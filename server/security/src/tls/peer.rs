//! The certificates that the peer of an open connection has shown.

use rustls::pki_types::CertificateDer;

use crate::tls::certificate::Certificate;
use crate::tls::trust::{Role, Trust};

/// What is needed to judge the peer of an open connection again, after the trust store has changed.
#[derive(Debug, Clone)]
pub struct PeerChain {
    pub(crate) own: CertificateDer<'static>,
    pub(crate) issuers: Vec<CertificateDer<'static>>,
    pub(crate) shown_at_ms: i64,
}

impl PeerChain {
    /// Judges as of the handshake, so that a certificate that has merely expired since then ends no connection.
    pub(crate) fn check(&self, trust: &Trust, role: Role) -> Result<(), String> {
        let own = Certificate::parse(&self.own).map_err(|_| "the certificate is damaged")?;
        let verdict = trust.check(&own, &self.issuers, role, self.shown_at_ms);
        verdict.map_err(|refusal| refusal.text)
    }
}
