//! Why a call has no effect.

use std::fmt::Display;

/// Why a call of a test cluster has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// An argument is wrong.
    #[error("{field}: {reason}")]
    #[non_exhaustive]
    Invalid {
        /// Its name in the control API.
        field: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The state of the cluster does not allow the call, as when a broker is to be paused that has been killed.
    #[error("{0}")]
    Conflict(String),
    /// The call has begun, but its effect has not come about in time.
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
