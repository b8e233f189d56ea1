//! A disk that is full for as long as a test wants it.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use highwater_storage::StorageError;

use crate::metadata::MetadataError;

#[derive(Default)]
pub(in crate::quorum) struct FullDisk {
    is_full: AtomicBool,
    refusals: AtomicUsize,
}

impl FullDisk {
    pub(in crate::quorum) fn set(&self, is_full: bool) {
        self.is_full.store(is_full, Ordering::SeqCst);
    }

    /// How often space was asked for in vain.
    pub(in crate::quorum) fn refusals(&self) -> usize {
        self.refusals.load(Ordering::SeqCst)
    }

    pub(super) fn refuse(&self) -> Result<(), MetadataError> {
        if !self.is_full.load(Ordering::SeqCst) {
            return Ok(());
        }
        self.refusals.fetch_add(1, Ordering::SeqCst);
        Err(StorageError::io("reserve space for", "quorum-log", ErrorKind::StorageFull).into())
    }
}
