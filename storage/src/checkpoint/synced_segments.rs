//! `synced-segments` in a log directory: the active segments that were on disk, whole, at the last clean stop.
//!
//! The clean-shutdown marker does not tell, since a copy of the directory has it too and may be in the page cache only.
//! So each segment is named by a hash of its path and its [change id](fs::change_id), eight bytes big-endian. A copy, or
//! a file that was written to since, has another hash. The file therefore needs no sync, no checksum and no removal.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;

use highwater_host::fs;

use crate::errors::if_found;

const SYNCED_SEGMENTS: &str = "synced-segments";

/// The hashes, in ascending order.
#[derive(Debug, Default)]
pub(crate) struct SyncedSegments(Vec<u64>);

impl SyncedSegments {
    /// Reads the file in `log_dir`. Without it, each log syncs its segment for its first write.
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

    /// Writes the file for `segments`, which must be synced and closed. A failure, as on a full disk, is only logged.
    pub(crate) fn write(log_dir: &Path, segments: impl Iterator<Item: AsRef<Path>>) {
        let hashes = segments.filter_map(|path| hash_of(path.as_ref()));
        let bytes = Vec::from_iter(hashes.flat_map(u64::to_be_bytes));
        if !bytes.is_empty()
            && let Err(error) = fs::write(log_dir.join(SYNCED_SEGMENTS), bytes)
        {
            tracing::info!(log_dir = %log_dir.display(), %error, "cannot write {SYNCED_SEGMENTS}");
        }
    }

    /// Whether the file at `segment` is one of them, and has not changed since.
    pub(crate) fn contains(&self, segment: &Path) -> bool {
        !self.0.is_empty() && hash_of(segment).is_some_and(|it| self.0.binary_search(&it).is_ok())
    }
}

/// Another compiler's hash may differ, which costs each log one sync.
fn hash_of(segment: &Path) -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    (segment, fs::change_id(segment).ok()?).hash(&mut hasher);
    Some(hasher.finish())
}
