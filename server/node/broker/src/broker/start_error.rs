//! Why a node does not start.

use std::sync::Arc;

use highwater_controller::ControllerError;
use highwater_controller::metadata::MetadataError;
use highwater_peer::lifecycle::LifecycleEnded;
use highwater_storage::StorageError;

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
    /// A key store, a JAAS entry or another setting of TLS or SASL cannot be used.
    #[error("{0}")]
    Security(String),
    /// A setting cannot take effect in this cluster.
    #[error("{0}")]
    Settings(String),
    /// The node's controller has failed, the node cannot follow the cluster's metadata, or a topic of `create.topics` is refused.
    #[error("{0}")]
    MetadataSource(Arc<str>),
}
