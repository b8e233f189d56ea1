//! Writes the batches that compaction keeps into a new segment.

use std::io::IoSlice;

use super::walk::Stop;
use crate::free_space::Appender;
use crate::log::CompactionError;
use crate::log::throttle::Throttle;
use crate::log_dir::LogDir;
use crate::record_batch::BatchHeader;
use crate::segment::{IndexBuilder, Segment};

/// The batches of a new segment are collected and written in pieces of at least this size.
const WRITE_BUFFER_BYTES: usize = 1 << 20;

/// The buffered writer of a compacted segment and its sparse indexes.
pub(super) struct Output<'a> {
    segment: &'a Segment,
    log_dir: &'a LogDir,
    appender: Appender,
    buffer: Vec<u8>,
    index_builder: IndexBuilder,
    index_interval_bytes: u32,
    throttle: &'a Throttle,
}

impl<'a> Output<'a> {
    /// A buffered writer of the batches that compaction keeps, into the new `segment`. It builds the indexes as it
    /// goes, and `throttle` limits its I/O.
    pub(super) fn new(
        segment: &'a Segment,
        index_interval_bytes: u32,
        (log_dir, appender): (&'a LogDir, Appender),
        throttle: &'a Throttle,
    ) -> Self {
        Self {
            segment,
            buffer: Vec::new(),
            index_builder: IndexBuilder::new(),
            index_interval_bytes,
            log_dir,
            appender,
            throttle,
        }
    }

    /// Appends `batch` to the new segment, by way of the buffer, and adds the index entries that are due.
    pub(super) fn push(&mut self, batch: &[u8]) -> Result<(), Stop> {
        let header = BatchHeader::parse(batch).map_err(Stop::damage)?;
        let position = self.segment.size() as usize + self.buffer.len();
        if position + batch.len() > i32::MAX as usize {
            return Err(Stop::damage("the compacted segment would be too large"));
        }
        let due = self
            .index_builder
            .on_batch(&header, position as u32, self.index_interval_bytes);
        if let Some((offset_entry, time_entry)) = due {
            self.segment.offset_index.append(offset_entry);
            self.segment.time_index.maybe_append(time_entry);
        }
        self.buffer.extend_from_slice(batch);
        if self.buffer.len() >= WRITE_BUFFER_BYTES {
            self.write()?;
        }
        Ok(())
    }

    /// Writes the buffered batches to the segment's file, and charges them to the throttle.
    fn write(&mut self) -> Result<(), CompactionError> {
        self.log_dir.claim(self.appender, self.buffer.len())?;
        self.segment
            .write_at_end(&mut [IoSlice::new(&self.buffer)])?;
        self.segment
            .publish_size(self.segment.size() + self.buffer.len() as u32);
        self.segment
            .start_writeback(self.log_dir.upkeep.writeback_bytes());
        let paid = self.throttle.pay(self.buffer.len());
        self.buffer.clear();
        Ok(paid?)
    }

    /// Writes the remaining batches and index entries, with the largest timestamp as the time index's last entry.
    pub(super) fn finish(mut self) -> Result<(), CompactionError> {
        self.write()?;
        if let Some(max) = self.index_builder.max_timestamp() {
            self.segment.time_index.maybe_append(max);
        }
        Ok(self.segment.write_pending()?)
    }
}
