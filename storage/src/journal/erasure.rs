//! Taking deleted records out of the journal's files.
//!
//! A release leaves the old rounds in a file until new ones overwrite them. So once a log has deleted a record that any
//! file may have, the next release of each file erases it. A busy journal gets there by itself. In a quiet one the
//! files count as full after [`DELAY_MS`], so any number of deletions cost one release in that time.

use std::collections::BTreeMap;

use super::Journal;
use crate::log_dir::LogDir;
use crate::types::TopicPartition;

const DELAY_MS: u64 = 15_000;

/// The records that were copied into the journal since its files were last found to have deleted ones.
#[derive(Debug, Default)]
pub(super) struct Copied {
    /// The lowest offset of each log.
    first_offsets: BTreeMap<TopicPartition, i64>,
    has_deleted: bool,
}

impl Copied {
    pub(super) fn add(&mut self, name: &TopicPartition, offset: i64) {
        match self.first_offsets.get_mut(name) {
            Some(first) => *first = offset.min(*first),
            None => _ = self.first_offsets.insert(name.clone(), offset),
        }
    }
}

impl Journal {
    /// Notes that the log `name` may have deleted any of its records below `offset`. Does not touch the disk.
    pub(crate) fn on_deleted_below(&self, name: &TopicPartition, offset: i64) {
        let mut copied = self.copied.lock();
        copied.has_deleted |= (copied.first_offsets.get(name)).is_some_and(|first| *first < offset);
    }

    /// Releases the full files, and those that have had deleted records for long enough.
    pub(crate) fn sweep(&self, log_dir: &LogDir, now_ms: i64) {
        if self.copied.lock().has_deleted {
            // Neither a release nor a round is under way, whose file could be missed.
            let (_releasing, mut files) = (self.releasing.lock(), self.files.lock());
            files.on_records_deleted(now_ms);
            *self.copied.lock() = Copied::default();
        }
        self.release_full_files(log_dir);
        // The clock may have been set back.
        let is_long_ago = |since_ms| now_ms.abs_diff(since_ms) >= DELAY_MS;
        while self.files.lock().close_for_erasure(is_long_ago) {
            self.release_full_files(log_dir);
        }
    }
}
