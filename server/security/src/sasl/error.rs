//! What can go wrong. No text holds a secret.

/// A setting or a file that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {reason}")]
pub struct SaslError {
    /// The key, without a listener's or mechanism's prefix, or the file.
    pub key: String,
    pub reason: String,
}

impl SaslError {
    pub(crate) fn new(key: impl Into<String>, reason: impl Into<String>) -> Self {
        Self {
            key: key.into(),
            reason: reason.into(),
        }
    }
}

/// Why a client gave up a login by itself: it got no token, or the server's answer is wrong.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct LoginError(pub(crate) String);
