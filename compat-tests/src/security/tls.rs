//! The client's side of TLS.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Result;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore, SupportedCipherSuite};
use serde::Serialize;

use super::stores;
use crate::raw::Connection;

/// Whom a client trusts and who it is, as paths of PEM files.
#[derive(Debug, Clone, Serialize)]
pub struct Tls {
    /// Certificates of authorities.
    pub trusted: String,
    /// A key and its certificate.
    pub identity: Option<String>,
}

impl Tls {
    /// Trusts this authority of the [`stores`], and shows no certificate.
    #[must_use]
    pub fn trusting(authority: &str) -> Self {
        Self {
            trusted: stores::path(&format!("{authority}.crt")),
            identity: None,
        }
    }

    /// Shows this certificate of the [`stores`].
    #[must_use]
    pub fn showing(mut self, name: &str) -> Self {
        self.identity = Some(stores::path(&format!("{name}.pem")));
        self
    }

    /// The configuration of rustls with these cipher suites, which also decide the version of TLS.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub fn config(&self, suites: &[SupportedCipherSuite]) -> Result<ClientConfig> {
        #[expect(deprecated, reason = "tests need no post-quantum key exchange")]
        let provider = CryptoProvider {
            cipher_suites: suites.to_vec(),
            ..ring::default_provider()
        };
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_file_iter(&self.trusted)? {
            roots.add(certificate?)?;
        }
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots);
        Ok(match &self.identity {
            Some(file) => builder.with_client_auth_cert(
                vec![CertificateDer::from_pem_file(file)?],
                PrivateKeyDer::from_pem_file(file)?,
            )?,
            None => builder.with_no_client_auth(),
        })
    }

    /// Connects and shakes hands. With TLS 1.3, a refusal of the client's certificate shows only at the first reply.
    ///
    /// # Errors
    /// When either fails.
    pub fn connect(&self, address: SocketAddr) -> Result<Connection> {
        Connection::open(address)?.secured(self.config(ring::ALL_CIPHER_SUITES)?)
    }
}
