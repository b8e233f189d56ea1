//! Choosing the log that needs compaction most.

use super::LogManager;
use crate::log::{CompactionError, Log};

impl LogManager {
    /// Changes how many bytes compaction may read and write in a second
    /// (`log.cleaner.io.max.bytes.per.second`), also while it runs.
    pub fn set_cleaner_io_max_bytes_per_second(&self, bytes_per_second: f64) {
        self.cleaner_throttle.set_rate(bytes_per_second);
    }

    /// Ends compaction for good, in the middle of a log too: what it was writing goes, and the next start begins again.
    pub fn stop_cleaner(&self) {
        self.cleaner_throttle.stop();
    }

    /// Compacts all closed segments of `log` that may be compacted, however little of them is dirty.
    ///
    /// # Errors
    /// The reason why a pass has ended early.
    #[doc(hidden)]
    pub fn compact_now(&self, log: &Log, now_ms: i64) -> Result<(), String> {
        let _alone = self.compacting.lock();
        let map_bytes = self.settings.load().cleaner_dedupe_buffer_bytes;
        let mut last = None;
        loop {
            let dirty = log.dirty_range_above(0.0, now_ms);
            let dirty = dirty.map_err(|error| error.to_string())?;
            // A pass ends early when its map of keys is full, and then the next one has less to do.
            let Some(dirty) = dirty.filter(|dirty| last != Some(*dirty)) else {
                return Ok(());
            };
            let compacted = log.compact(&dirty, map_bytes, &self.cleaner_throttle, now_ms);
            compacted.map_err(|error| error.to_string())?;
            last = Some(dirty);
        }
    }

    /// Compacts the dirtiest log, if one is due; whether one was. Takes as long as the log is large, so it wants
    /// a thread of its own.
    pub fn run_cleaner(&self, now_ms: i64) -> bool {
        if !self.settings.load().cleaner_enabled {
            return false;
        }
        let _alone = self.compacting.lock();
        let mut dirtiest = None;
        for log in self.logs() {
            // A move would have to copy the compacted segments again.
            if self.is_moving(log.topic_partition())
                || self.uncleanable.lock().contains(log.topic_partition())
            {
                continue;
            }
            match log.dirty_range(now_ms) {
                Ok(Some(dirty)) => {
                    if dirtiest
                        .as_ref()
                        .is_none_or(|(_, known): &(_, crate::log::DirtyRange)| {
                            dirty.dirty_ratio > known.dirty_ratio
                        })
                    {
                        dirtiest = Some((log, dirty));
                    }
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::error!(topic_partition = %log.topic_partition(), %error, "cannot tell whether compaction is due");
                }
            }
        }
        let Some((log, dirty)) = dirtiest else {
            return false;
        };
        let map_bytes = self.settings.load().cleaner_dedupe_buffer_bytes;
        match log.compact(&dirty, map_bytes, &self.cleaner_throttle, now_ms) {
            Ok(()) => true,
            Err(CompactionError::Stopped) => false,
            Err(CompactionError::Damaged(reason)) => {
                tracing::error!(topic_partition = %log.topic_partition(), reason, "compaction failed, not trying again until the next start");
                self.uncleanable
                    .lock()
                    .insert(log.topic_partition().clone());
                true
            }
            Err(error) => {
                tracing::warn!(topic_partition = %log.topic_partition(), %error, "compaction failed, trying again later");
                false
            }
        }
    }
}
