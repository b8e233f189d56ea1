//! Why a request to another node has no response.

use std::sync::Arc;
use std::time::Duration;

/// Why a request has no response. Cheap to clone: all requests that wait on a connection share its end.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClientError {
    /// The node cannot be reached.
    #[error("connecting to {address} failed: {reason}")]
    Connect {
        /// Host and port.
        address: Arc<str>,
        /// What the operating system says.
        reason: Arc<str>,
    },
    /// TLS or the login failed. That lasts until somebody changes a setting, a certificate or a user.
    #[error("{} {address} failed: {reason}", failure.action())]
    Authentication {
        /// Host and port.
        address: Arc<str>,
        failure: AuthenticationFailure,
        /// In the node's words, if it gave a reason.
        reason: Arc<str>,
    },
    /// The connection ended before the response came. Whether the request took effect is not known.
    #[error("the connection to {address} was closed: {reason}")]
    Closed {
        /// Host and port.
        address: Arc<str>,
        reason: Arc<str>,
    },
    /// The response did not come in time, and the connection was closed.
    #[error("{address} did not answer the {api} request within {timeout:?}")]
    TimedOut {
        /// Host and port.
        address: Arc<str>,
        /// The API that was called.
        api: &'static str,
        /// The time that it had.
        timeout: Duration,
    },
    /// The node serves no version of the API that we speak.
    #[error("{address} does not support {api} in versions {min} to {max}")]
    UnsupportedVersion {
        /// Host and port.
        address: Arc<str>,
        api: &'static str,
        /// Our lowest version.
        min: i16,
        /// Our highest version.
        max: i16,
    },
    /// The request says something that its version cannot carry.
    #[error("{api} request cannot be encoded in version {version}: {reason}")]
    Encode {
        api: &'static str,
        version: i16,
        reason: Arc<str>,
    },
    /// The response does not parse; the connection was closed.
    #[error("the {api} response from {address} cannot be parsed: {reason}")]
    Decode {
        /// Host and port.
        address: Arc<str>,
        api: &'static str,
        reason: Arc<str>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthenticationFailure {
    /// One side refused the other's certificate, versions or cipher suites.
    Tls,
    /// The node refused the credentials, did not prove itself, or there is no token to show.
    Login,
    /// The listener does not have the mechanism.
    Mechanism,
    /// The listener expects no login.
    Unexpected,
}

impl AuthenticationFailure {
    fn action(self) -> &'static str {
        match self {
            Self::Tls => "the TLS handshake with",
            Self::Login | Self::Mechanism | Self::Unexpected => "the login at",
        }
    }
}

impl ClientError {
    /// Whether TLS or the login failed. A tool gives up then; a node tries again, as the other may be changed.
    pub fn is_authentication(&self) -> bool {
        matches!(self, ClientError::Authentication { .. })
    }

    /// Whether the request may never have left, or may have taken effect without an answer: asking again, perhaps
    /// another node, may help.
    pub fn is_retriable(&self) -> bool {
        matches!(
            self,
            ClientError::Connect { .. } | ClientError::Closed { .. } | ClientError::TimedOut { .. }
        )
    }
}
