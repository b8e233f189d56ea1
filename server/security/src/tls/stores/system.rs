//! The public authorities that this machine trusts.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls_native_certs::{CertificateResult, load_certs_from_paths, load_native_certs};

use super::{Files, TRUST_STORE};
use crate::tls::certificate::Certificate;
use crate::tls::error::TlsError;

/// Those of `SSL_CERT_FILE` and `SSL_CERT_DIR`, or else of the system. One that cannot be read is no reason to do without
/// the others.
pub(crate) fn system_trust_store(files: &mut Files) -> Result<Vec<Certificate>, TlsError> {
    let found = load();
    let certificates = found.certs.iter().map(|it| Certificate::parse(it));
    let certificates: Vec<_> = certificates.flatten().collect();
    if certificates.is_empty() {
        let reason = found.errors.first().map(|it| format!(": {it}"));
        let cause = format!(
            "is not set, and there are no certificates in SSL_CERT_FILE, SSL_CERT_DIR or the system's trust store{}",
            reason.unwrap_or_default()
        );
        return Err(TlsError::new(TRUST_STORE.location, cause));
    }
    files.note_system_store(&found.certs);
    Ok(certificates)
}

pub(super) fn certificates() -> Vec<CertificateDer<'static>> {
    load().certs
}

fn load() -> CertificateResult {
    let mut found = load_native_certs();
    // A compose file leaves a variable empty to unset it, and the library takes that for the name of a file.
    if found.certs.is_empty() && std::env::var_os("SSL_CERT_FILE").is_some_and(|it| it.is_empty()) {
        let (file, folder) = (Path::new("/etc/ssl/cert.pem"), Path::new("/etc/ssl/certs"));
        found = load_certs_from_paths(Some(file), Some(folder));
    }
    found.certs.sort_by(|a, b| a[..].cmp(b));
    found
}
