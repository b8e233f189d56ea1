//! Why settings or a handshake were refused.

use std::io;

use rustls::{AlertDescription, Error, PeerIncompatible};

/// A setting or a store cannot be used. The text names the key and the cause, and never shows a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {cause}")]
pub struct TlsError {
    /// The setting, without a listener's prefix.
    pub key: &'static str,
    pub cause: String,
}

impl TlsError {
    pub(crate) fn new(key: &'static str, cause: impl Into<String>) -> Self {
        let cause = cause.into();
        Self { key, cause }
    }
}

/// Why a connection did not become a TLS connection.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The connection broke or ended.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The first byte is not that of TLS.
    #[error("the peer's first bytes are not TLS")]
    NotTls,
    /// The first bytes are those of HTTP.
    #[error("the peer speaks HTTP, not TLS")]
    Http,
    /// One side refused the other's certificate, versions or cipher suites.
    #[error("{0}")]
    Refused(String),
}

impl HandshakeError {
    /// Whether another attempt would end the same way.
    pub fn is_fatal(&self) -> bool {
        !matches!(self, Self::Io(_))
    }

    /// The refusal behind a failed read, if it is one. With TLS 1.3 a client learns only at its first read that its
    /// certificate was refused.
    pub fn behind(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

/// Says what rustls found, with what to look at.
pub(crate) fn explain(error: &Error) -> String {
    use AlertDescription as Alert;
    use PeerIncompatible as Incompatible;
    let text = match error {
        Error::NoCertificatesPresented => "the peer presented no certificate, and one is required",
        Error::AlertReceived(Alert::CertificateRequired) => {
            "the peer requires a client certificate (ssl.keystore.location)"
        }
        Error::AlertReceived(Alert::CertificateExpired) => {
            "the peer refused our certificate as expired or not yet valid"
        }
        Error::AlertReceived(Alert::UnknownCA) => {
            "the peer does not trust the issuer of our certificate"
        }
        Error::AlertReceived(
            Alert::BadCertificate | Alert::CertificateUnknown | Alert::UnsupportedCertificate,
        ) => "the peer refused our certificate, or requires one and got none",
        Error::AlertReceived(Alert::ProtocolVersion)
        | Error::PeerIncompatible(
            Incompatible::Tls12NotOffered
            | Incompatible::Tls12NotOfferedOrEnabled
            | Incompatible::SupportedVersionsExtensionRequired
            | Incompatible::ServerDoesNotSupportTls12Or13
            | Incompatible::ServerTlsVersionIsDisabledByOurConfig,
        ) => "no TLS version in common with the peer (ssl.enabled.protocols)",
        Error::PeerIncompatible(Incompatible::NoCipherSuitesInCommon) => {
            "no cipher suite in common with the peer (ssl.cipher.suites)"
        }
        Error::AlertReceived(Alert::HandshakeFailure) => {
            "the peer refused the handshake: no cipher suite in common, or it requires a client certificate"
        }
        other => return other.to_string(),
    };
    text.to_owned()
}

/// The error of a read or a write after the handshake.
pub(crate) fn to_io_error(error: &Error) -> io::Error {
    use AlertDescription as Alert;
    let kind = io::ErrorKind::InvalidData;
    match error {
        Error::AlertReceived(
            Alert::CertificateRequired
            | Alert::CertificateExpired
            | Alert::CertificateRevoked
            | Alert::CertificateUnknown
            | Alert::BadCertificate
            | Alert::UnsupportedCertificate
            | Alert::UnknownCA
            | Alert::AccessDenied
            | Alert::DecryptError
            | Alert::HandshakeFailure,
        ) => io::Error::new(kind, HandshakeError::Refused(explain(error))),
        _ => io::Error::new(kind, explain(error)),
    }
}

impl From<Error> for HandshakeError {
    fn from(error: Error) -> Self {
        Self::Refused(explain(&error))
    }
}

/// The bytes are not the expected structure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Malformed;

impl<E> From<x509_parser::nom::Err<E>> for Malformed {
    fn from(_: x509_parser::nom::Err<E>) -> Self {
        Self
    }
}
