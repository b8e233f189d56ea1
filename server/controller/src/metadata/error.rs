//! What can be wrong with a node's copy of the metadata.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use highwater_error_code::ErrorCode;
use highwater_replication::cluster::ApplyError;
use highwater_replication::cluster::records::RecordError;
use highwater_replication::cluster::replay::ReplayError;
use highwater_storage::record_batch::BatchError;
use highwater_storage::{AppendError, ReadError, StorageError};
use kafka_protocol::ResponseError;

/// Why metadata cannot be read or written. Cheap to clone: all requests of a group share one failure.
#[derive(Debug, Clone, thiserror::Error)]
pub enum MetadataError {
    /// The metadata log could not be written; nothing took effect.
    #[error("the metadata log cannot be written: {0}")]
    Append(#[from] AppendError),
    /// A file of the metadata could not be read, written or forced to disk.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The metadata log could not be read.
    #[error("the metadata log cannot be read: {0}")]
    Read(#[from] ReadError),
    /// A batch of the metadata log or of a snapshot does not parse.
    #[error("metadata batch at offset {offset}: {source}")]
    Batch {
        /// Offset of the batch.
        offset: i64,
        source: BatchError,
    },
    /// A batch could not be built.
    #[error("metadata records cannot be encoded: {0}")]
    Encode(Arc<BatchError>),
    /// A record does not parse, or is of a type that this release does not know.
    #[error("metadata record at offset {offset}: {source}")]
    Record {
        /// Offset of the record.
        offset: i64,
        source: RecordError,
    },
    /// Markers of metadata transactions are out of order.
    #[error("metadata log before offset {offset}: {source}")]
    Replay {
        /// Offset after the marker.
        offset: i64,
        source: ReplayError,
    },
    /// A record does not fit the image that it is applied to.
    #[error("metadata log before offset {offset}: {source}")]
    Apply {
        /// Offset after the record.
        offset: i64,
        source: ApplyError,
    },
    /// The bytes of a snapshot have changed since it was written.
    #[error(
        "{path} is damaged: {reason}. Restore its folder from a backup, or see `highwater recover-metadata --help`",
        path = path.display()
    )]
    DamagedSnapshot { path: PathBuf, reason: String },
    /// A file has a content that it cannot have.
    #[error("{path}: {reason}")]
    Corrupt { path: String, reason: String },
}

impl MetadataError {
    /// The file at `path` has a content that it cannot have.
    pub fn corrupt(path: impl AsRef<Path>, reason: impl Into<String>) -> Self {
        let (path, reason) = (path.as_ref().display().to_string(), reason.into());
        Self::Corrupt { path, reason }
    }

    pub fn is_storage_full(&self) -> bool {
        match self {
            Self::Storage(error) | Self::Append(AppendError::Storage(error)) => {
                error.is_storage_full()
            }
            _ => false,
        }
    }
}

impl ErrorCode for MetadataError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::Append(_) | Self::Storage(_) | Self::Read(_) => ResponseError::KafkaStorageError,
            Self::Batch { .. }
            | Self::Encode(_)
            | Self::Record { .. }
            | Self::Replay { .. }
            | Self::Apply { .. }
            | Self::DamagedSnapshot { .. }
            | Self::Corrupt { .. } => ResponseError::UnknownServerError,
        }
    }
}
