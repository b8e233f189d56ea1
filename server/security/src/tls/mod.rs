//! Key stores, certificates and TLS streams.
//!
//! [`ServerTls`] and [`ClientTls`] are made of Kafka's `ssl.*` settings and turn a connection into a [`TlsStream`].
//!
//! Certificates and keys are handled by x509-parser, rcgen, pkcs8 and p12-keystore, and rustls-native-certs loads the
//! system's CAs. This crate adds only the format handling that none of them offers: JKS, reading PKCS#12 without its
//! password or with a separate key password, and formatting subjects as Java does, because ACLs compare that text.

mod authority;
mod certificate;
mod client;
mod date;
mod der;
mod error;
mod extensions;
mod hello;
mod identity;
mod name;
mod options;
mod peer;
mod principal;
mod provider;
mod server;
mod signature;
mod stores;
mod stream;
mod trust;
mod verifier;

#[cfg(test)]
mod tests;

pub use authority::{Authority, Issued, is_valid_host};
pub use client::{ClientTls, check_handshake};
pub use error::{HandshakeError, TlsError};
pub use options::Settings;
pub use peer::PeerChain;
pub use server::ServerTls;
pub use stream::TlsStream;
