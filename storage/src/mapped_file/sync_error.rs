//! The two ways in which forcing a file to disk can fail.

use std::io;

use crate::errors::is_out_of_space;

/// Why a file may not be on disk.
#[derive(Debug)]
pub(crate) enum SyncError {
    /// The sync was never started, as when the file could not be opened. The dirty pages stay, and a later sync may
    /// work.
    NotTried(io::Error),
    /// The sync ran and failed. The kernel may have dropped the pages that it could not write, so a later sync could
    /// succeed without them.
    Failed(io::Error),
}

impl From<io::Error> for SyncError {
    fn from(error: io::Error) -> Self {
        Self::NotTried(error)
    }
}

impl SyncError {
    /// The operating system's error.
    pub(crate) fn into_source(self) -> io::Error {
        match self {
            Self::NotTried(error) | Self::Failed(error) => error,
        }
    }

    fn source(&self) -> &io::Error {
        match self {
            Self::NotTried(error) | Self::Failed(error) => error,
        }
    }
}

/// Treats a sync of a file that does not exist as a success.
pub(crate) fn unless_absent(result: Result<(), SyncError>) -> Result<(), SyncError> {
    match result {
        Err(error) if error.source().kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

/// Treats a sync that failed for lack of space as a success.
pub(crate) fn unless_full(result: Result<(), SyncError>) -> Result<(), SyncError> {
    match result {
        Err(error) if is_out_of_space(error.source()) => Ok(()),
        other => other,
    }
}
