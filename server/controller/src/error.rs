//! The errors of the controller and their Kafka error codes.

use std::sync::Arc;

use highwater_error_code::ErrorCode;
use highwater_storage::StorageError;
use kafka_protocol::ResponseError;

use crate::metadata::MetadataError;

/// Why the controller could not do what it was asked for. Cheap to clone: all requests of a group share one failure.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ControllerError {
    /// The metadata could not be read or written; nothing of the request took effect.
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    /// The metadata belongs to another node or cluster, or needs a newer release.
    #[error("{0}")]
    Incompatible(String),
    /// The controller failed earlier and writes no more until a restart.
    #[error("the controller has failed and writes no metadata: {0}")]
    Failed(Arc<str>),
    /// This node is not the active controller. If it was when the request came, the outcome is unknown: what it wrote
    /// may still take effect under the next controller.
    #[error("{}", not_controller(*leader))]
    NotController {
        /// The active controller, if this node knows it.
        leader: Option<i32>,
    },
    #[error("the controller is stopping")]
    Stopping,
    /// The closure of the request panicked; nothing of it took effect.
    #[error(
        "the controller hit an internal error (a panic) while processing the request; nothing was changed"
    )]
    Panicked,
}

impl From<StorageError> for ControllerError {
    fn from(error: StorageError) -> Self {
        Self::Metadata(error.into())
    }
}

/// The message of [`ControllerError::NotController`].
fn not_controller(leader: Option<i32>) -> String {
    match leader {
        Some(id) => format!("the active controller is node {id}"),
        None => "no controller is active".to_owned(),
    }
}

impl ErrorCode for ControllerError {
    fn error_code(&self) -> ResponseError {
        match self {
            // Clients ask again; by then this process is gone or another one leads.
            Self::Stopping | Self::NotController { .. } => ResponseError::NotController,
            Self::Failed(_) => ResponseError::KafkaStorageError,
            Self::Metadata(error) => error.error_code(),
            Self::Incompatible(_) | Self::Panicked => ResponseError::UnknownServerError,
        }
    }
}

/// Why a request to the controller has no response.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CommitError {
    /// Nothing of the request took effect, and nothing will.
    #[error(transparent)]
    Refused(#[from] ControllerError),
    /// The request's records were proposed, but this node has not learnt whether they were committed.
    #[error("the controller lost its majority or stopped, and the change may have taken effect")]
    Unknown,
}

impl ErrorCode for CommitError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::Refused(error) => error.error_code(),
            Self::Unknown => ResponseError::RequestTimedOut,
        }
    }
}

/// Logs that the background work `what` has failed. Losing the leadership and stopping are normal, and go to the debug log.
pub(crate) fn log_failure(what: &str, error: &CommitError) {
    match error {
        CommitError::Unknown
        | CommitError::Refused(ControllerError::NotController { .. } | ControllerError::Stopping) =>
        {
            tracing::debug!(
                what, %error,
                "a background operation was abandoned because this controller is not active or is shutting down"
            );
        }
        error => tracing::error!(what, %error, "a background operation of the controller failed"),
    }
}
