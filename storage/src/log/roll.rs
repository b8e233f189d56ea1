//! Rolling: ending the active segment and beginning a new one.

use std::sync::Arc;

use super::roll_clock::RollClock;
use super::{Log, Writer};
use crate::errors::StorageError;
use crate::index::can_index;
use crate::log_config::LogConfig;
use crate::record_batch::BatchHeader;
use crate::segment::{IndexBuilder, Segment};

impl Log {
    /// Whether the batch with `header` must go into a new segment, when the active one has `size` bytes: because of
    /// `segment.bytes`, `segment.ms`, a full index, an offset that the indexes cannot express, or a last block that
    /// cannot be read.
    pub(super) fn is_roll_due(
        writer: &mut Writer,
        active: &Segment,
        size: u32,
        header: &BatchHeader,
        config: &LogConfig,
        now_ms: i64,
    ) -> bool {
        if size == 0 {
            return false;
        }
        let grown = u64::from(size) + header.size_in_bytes() as u64;
        let segment_ms = config.max_segment_ms() - writer.roll_clock.jitter_ms(config);
        grown > u64::from(config.segment_bytes)
            || (size == active.size() && active.ends_in_bad_block())
            || active.offset_index.is_full()
            || active.time_index.is_full()
            || !can_index(active.base_offset(), header.last_offset())
            || writer
                .roll_clock
                .waited_ms(active, header.max_timestamp, now_ms)
                > segment_ms
    }

    /// Begins a new segment without waiting for an append, unless the active one is empty.
    ///
    /// # Errors
    /// When the log is closed or offline, or the files cannot be created.
    pub fn roll_now(&self, now_ms: i64) -> Result<(), StorageError> {
        let mut writer = highwater_host::aside::lock(&self.writer);
        self.check_open()?;
        self.roll(&mut writer, &self.config.load(), now_ms)
            .map(drop)
    }

    /// Rolls the active segment of a compacted log if its first batch is older than `max.compaction.lag.ms`. Without
    /// further appends, it would never be compacted.
    pub(crate) fn roll_if_compaction_is_overdue(&self, now_ms: i64) -> Result<(), StorageError> {
        let config = self.config.load_full();
        if config.max_compaction_lag_ms == i64::MAX || self.check_open().is_err() {
            return Ok(());
        }
        let mut writer = self.writer.lock();
        let active = self.active_segment()?;
        if active.size() > 0
            && writer.roll_clock.waited_ms(&active, now_ms, now_ms) > config.max_compaction_lag_ms
        {
            self.check_open()?;
            self.roll(&mut writer, &config, now_ms)?;
        }
        Ok(())
    }

    /// Ends the active segment and begins one at the log's end. After an error nothing has changed, or the log is
    /// offline.
    pub(super) fn roll(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<Arc<Segment>, StorageError> {
        self.note_use();
        let old = self.active_segment()?;
        let base_offset = self.log_end_offset();
        if old.size() == 0 && old.base_offset() == base_offset {
            return Ok(old);
        }
        self.check_before_roll(&old)?;
        self.remove_failed_append(writer, &old)?;
        let location = self.location();
        let new = (location.log_dir).create_segment(&location.dir, base_offset, "", config)?;
        let new = Arc::new(new);
        self.switch_to(writer, &old, &new, now_ms);
        Ok(new)
    }

    /// Ends a roll: completes the indexes of the active segment `old`, writes a producer snapshot, and makes `new` the
    /// active segment. Errors are only logged, since indexes and snapshot can be rebuilt.
    pub(super) fn switch_to(
        &self,
        writer: &mut Writer,
        old: &Segment,
        new: &Arc<Segment>,
        now_ms: i64,
    ) {
        let base_offset = new.base_offset();
        if let Some(max) = writer.index_builder.max_timestamp() {
            old.time_index.maybe_append(max);
        }
        // Errors are only logged: indexes and snapshot can be rebuilt from the batches, and the append must go on.
        if let Err(error) = old.write_pending() {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot complete the indexes of a full segment");
        }
        if let Err(error) = self.take_snapshot(writer, base_offset, false) {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot write a producer snapshot");
        }
        let segments = self.segments.load().with(Arc::clone(new));
        self.segments.store(Arc::new(segments));
        writer.index_builder = IndexBuilder::new();
        writer.roll_clock = RollClock::new(now_ms);
        tracing::debug!(topic_partition = %self.topic_partition, base_offset, "rolled a new segment");
    }
}
