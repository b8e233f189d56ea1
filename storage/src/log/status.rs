//! A consistent snapshot of a log's state in memory, for checks from outside such as the simulation's.

use super::{Log, ProducerStateView};
use crate::errors::StorageError;
use crate::types::LeaderEpoch;

/// What a log holds in memory between two changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogStatus {
    /// See [`Log::log_start_offset`].
    pub log_start_offset: i64,
    /// See [`Log::high_watermark`].
    pub high_watermark: i64,
    /// See [`Log::log_end_offset`].
    pub log_end_offset: i64,
    /// See [`Log::recovery_point`].
    pub recovery_point: i64,
    /// The log end offset when the log was opened.
    pub recovered_end_offset: i64,
    /// How often records were truncated since then.
    pub truncations: u64,
    /// How often compaction has replaced segments since then.
    pub swaps: u64,
    /// Base offset and size in bytes of each segment.
    pub segments: Vec<(i64, u32)>,
    /// The leader epochs with their start offsets.
    pub epochs: Vec<(LeaderEpoch, i64)>,
    /// See [`Log::active_producers`].
    pub producers: Vec<ProducerStateView>,
}

impl Log {
    /// A consistent view of the log's offsets, segments, leader epochs and producers. Never waits: `None` while the log
    /// is being changed, and once it is closed or offline.
    pub fn try_status(&self) -> Option<LogStatus> {
        let rewrites = self.rewriting.try_lock()?;
        let writer = self.writer.try_lock()?;
        let epochs = self.epochs.try_read()?;
        self.check_open().ok()?;
        let segments = self.segments.load();
        let (segments, epochs) = (segments.as_slice().iter(), epochs.entries().iter());
        Some(LogStatus {
            log_start_offset: self.log_start_offset(),
            high_watermark: self.high_watermark(),
            log_end_offset: self.log_end_offset(),
            recovery_point: self.recovery_point(),
            recovered_end_offset: self.syncs.recovered_end_offset(),
            truncations: rewrites.truncations,
            swaps: rewrites.swaps,
            segments: segments
                .map(|segment| (segment.base_offset(), segment.size()))
                .collect(),
            epochs: epochs
                .map(|entry| (LeaderEpoch(entry.epoch), entry.start_offset))
                .collect(),
            producers: writer.producer_views(),
        })
    }

    /// The largest timestamp of each segment, which retention goes by. May wait for the disk.
    ///
    /// # Errors
    /// When a segment cannot be read.
    pub fn segment_max_timestamps(&self) -> Result<Vec<Option<i64>>, StorageError> {
        let segments = self.segments.load_full();
        let segments = segments.as_slice().iter();
        segments
            .map(|segment| Ok(segment.max_timestamp()?.map(|max| max.timestamp)))
            .collect()
    }
}
