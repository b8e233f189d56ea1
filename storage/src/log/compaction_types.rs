//! What a compaction is to cover, and why it can end early.

use super::throttle::Stopped;
use crate::errors::StorageError;

/// How much of a log is due for compaction.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct DirtyRange {
    /// The first offset that was not compacted yet.
    pub(super) first_dirty_offset: i64,
    /// The first offset that must not be compacted yet.
    pub(super) first_uncleanable_offset: i64,
    /// How often the log had been truncated when these offsets were read.
    pub(super) truncations: u64,
    /// The share of dirty bytes among those that may be compacted.
    pub(crate) dirty_ratio: f64,
}

/// Why a pass ended early.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CompactionError {
    /// A batch cannot be read: no pass can succeed until it is repaired or deleted.
    #[error("{0}")]
    Damaged(String),
    /// The segments changed meanwhile; another pass may succeed.
    #[error("the segments changed while they were being compacted")]
    Outdated,
    /// The broker stops.
    #[error("the broker is shutting down")]
    Stopped,
    /// A file could not be read or written; another pass may succeed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl From<Stopped> for CompactionError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}

/// The latest of the passes in a row that have failed on what the log contains.
#[derive(Debug)]
pub(super) struct CompactionFailure {
    pub(super) reason: String,
    time_ms: i64,
    pause_ms: i64,
}

impl CompactionFailure {
    const FIRST_PAUSE_MS: i64 = 5000;
    const LONGEST_PAUSE_MS: i64 = 3_600_000;

    pub(super) fn after(earlier: Option<&Self>, reason: String, time_ms: i64) -> Self {
        let pause_ms = earlier.map_or(Self::FIRST_PAUSE_MS, |earlier| 2 * earlier.pause_ms);
        Self {
            reason,
            time_ms,
            pause_ms: pause_ms.min(Self::LONGEST_PAUSE_MS),
        }
    }

    pub(super) fn retry_at_ms(&self) -> i64 {
        self.time_ms.saturating_add(self.pause_ms)
    }
}
