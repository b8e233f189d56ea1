//! The error type of a test cluster's calls.

use std::fmt::Display;

/// Why a call of a test cluster has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// An argument is invalid.
    #[error("{field}: {reason}")]
    #[non_exhaustive]
    Invalid {
        /// The argument's name in the control API.
        field: String,
        /// Why the argument is invalid.
        reason: String,
    },
    /// The state of the cluster does not allow the call, such as pausing a broker that has been killed.
    #[error("{0}")]
    Conflict(String),
    /// The call was started, but did not take effect before the timeout.
    #[error("{0}")]
    TimedOut(String),
}

impl CallError {
    pub(crate) fn invalid(field: &str, reason: impl Display) -> Self {
        Self::Invalid {
            field: field.to_owned(),
            reason: reason.to_string(),
        }
    }

    pub(crate) fn conflict(reason: impl Display) -> Self {
        Self::Conflict(reason.to_string())
    }
}

pub(crate) type Result<T = ()> = std::result::Result<T, CallError>;
