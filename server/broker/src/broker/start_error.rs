//! Why a node does not start.

use std::sync::Arc;

use highwater_controller::ControllerError;
use highwater_metadata::MetadataError;
use highwater_peer::lifecycle::LifecycleEnded;
use highwater_storage::StorageError;

/// Why a broker does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The metadata cannot be read or written.
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    /// The controller cannot start.
    #[error(transparent)]
    Controller(#[from] ControllerError),
    /// The data directories cannot be read or written.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The controllers do not take this broker.
    #[error(transparent)]
    Lifecycle(#[from] LifecycleEnded),
    /// A node without the controller role cannot follow the cluster's metadata.
    #[error("{0}")]
    Observer(Arc<str>),
}

impl StartError {
    /// The node's source of metadata failed while the broker was starting.
    pub(super) fn metadata_failure(reason: Arc<str>, has_controller_role: bool) -> Self {
        if has_controller_role {
            ControllerError::Failed(reason).into()
        } else {
            Self::Observer(reason)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_with_the_controller_role_blames_its_controller() {
        let text = |role| StartError::metadata_failure("disk full".into(), role).to_string();
        assert_eq!(text(false), "disk full");
        assert_eq!(
            text(true),
            ControllerError::Failed("disk full".into()).to_string()
        );
    }
}
