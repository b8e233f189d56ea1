//! `synced-segments` in a log directory: what this node knows to be on disk, as opposed to a copy of it.
//!
//! The clean-shutdown marker does not tell, since a copy of the directory has it too and may be in the page cache only.
//! So each entry is a hash of a path and of what tells the file there from its copies, eight bytes big-endian. The file
//! therefore needs no sync, no checksum and no removal.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};

use highwater_host::fs;

use super::{META_PROPERTIES, PARTITION_METADATA};
use crate::errors::if_found;

const SYNCED_SEGMENTS: &str = "synced-segments";

/// What an entry says to be on disk.
#[derive(Debug)]
pub(crate) enum SyncedPath {
    /// An active segment, whole, at the last clean stop. Any change of the file ends that, also one of its owner.
    Segment(PathBuf),
    /// A partition's directory at the last clean stop, until a file comes into it or leaves it.
    Folder(PathBuf),
    /// A partition's directory, with all that it came with. Unlike `Folder`, it holds while the log is written.
    Partition(PathBuf),
    /// The log directory, with all that it came with.
    LogDir(PathBuf),
}

impl SyncedPath {
    /// Another compiler's hash may differ, which only costs syncs.
    fn hash(&self) -> Option<u64> {
        let mut hasher = DefaultHasher::new();
        match self {
            Self::Segment(path) => (path, fs::change_id(path).ok()?).hash(&mut hasher),
            Self::Folder(path) => {
                (path, fs::birth(path).ok(), fs::change_id(path).ok()).hash(&mut hasher);
            }
            Self::Partition(path) => {
                let topic_id = fs::change_id(path.join(PARTITION_METADATA));
                (path, topic_id.ok(), fs::birth(path).ok()).hash(&mut hasher);
            }
            // A restore may keep the directory itself, which is often a mount point.
            Self::LogDir(path) => {
                let file = path.join(META_PROPERTIES);
                let id = fs::birth(&file).or_else(|_| fs::change_id(&file));
                (path, id.ok()).hash(&mut hasher);
            }
        }
        Some(hasher.finish())
    }
}

/// The hashes, in ascending order.
#[derive(Debug, Default)]
pub(crate) struct SyncedSegments(Vec<u64>);

impl SyncedSegments {
    /// Reads the file in `log_dir`. Without it, the directory is synced like a copy.
    pub(crate) fn read(log_dir: &Path) -> Self {
        let bytes = if_found(fs::read(log_dir.join(SYNCED_SEGMENTS))).unwrap_or_else(|error| {
            tracing::warn!(log_dir = %log_dir.display(), %error, "cannot read {SYNCED_SEGMENTS}");
            None
        });
        let bytes = bytes.unwrap_or_default();
        let (hashes, _torn) = bytes.as_chunks();
        let mut hashes = Vec::from_iter(hashes.iter().copied().map(u64::from_be_bytes));
        hashes.sort_unstable();
        Self(hashes)
    }

    /// Writes the file with these entries and `more`. A failure, as on a full disk, is only logged.
    pub(crate) fn write_with(&self, log_dir: &Path, more: impl IntoIterator<Item = SyncedPath>) {
        let more = more.into_iter().filter_map(|synced| synced.hash());
        let hashes = BTreeSet::from_iter(self.0.iter().copied().chain(more));
        let bytes = Vec::from_iter(hashes.into_iter().flat_map(u64::to_be_bytes));
        if let Err(error) = fs::write(log_dir.join(SYNCED_SEGMENTS), bytes) {
            tracing::info!(log_dir = %log_dir.display(), %error, "cannot write {SYNCED_SEGMENTS}");
        }
    }

    /// Whether the file has an entry for what is at the path now.
    pub(crate) fn contains(&self, path: &SyncedPath) -> bool {
        !self.0.is_empty()
            && path
                .hash()
                .is_some_and(|it| self.0.binary_search(&it).is_ok())
    }
}
