//! The follower's append, which keeps the offsets and leader epochs that the batches have.

use std::io::IoSlice;
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::aside;
use parking_lot::MutexGuard;

use super::append::check_offsets_left;
use super::{AppendInfo, AppendOrigin, Log, Writer};
use crate::errors::AppendError;
use crate::index::can_index;
use crate::log_config::LogConfig;
use crate::record_batch::{BatchHeader, Batches, verify_crc};
use crate::segment::Segment;
use crate::types::LeaderEpoch;

impl Log {
    /// Appends batches as a follower, with the offsets and epochs they have. Batches of an epoch above
    /// `leader_epoch` and all after them are left out, and so is a batch that is cut off.
    /// `starts_in_gaps` lists, in ascending order, the leader's epochs that begin at offsets which no batch has, since
    /// the batches cannot tell those starts. A flush that [is owed](Self::is_flush_owed) is left to the caller.
    ///
    /// # Errors
    /// [`AppendError::UnexpectedOffset`] when the batches do not continue the log. What precedes a bad batch may
    /// have been written. When the disk failed, the log is offline from then on, see [`Log::failure`].
    pub fn append_as_follower(
        &self,
        records: &Bytes,
        starts_in_gaps: &[(LeaderEpoch, i64)],
        leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        let config = self.config.load_full();
        let mut writer = aside::lock(&self.writer);
        self.check_open()?;
        // This replica follows now, so its verifications are void: the new leader may have ended those transactions.
        writer.producers.verifications.clear();
        let appended = self
            .append_batches(
                &mut writer,
                records,
                starts_in_gaps,
                leader_epoch,
                &config,
                now_ms,
            )
            // Epochs are noted before their batches are written.
            .inspect_err(|_| self.epochs.write().truncate_from_end(self.log_end_offset()));
        let is_eviction_due = writer.producers.is_eviction_due();
        drop(writer);
        if is_eviction_due {
            aside::run(|| self.write_evicted());
        }
        appended.inspect_err(|error| self.on_append_error(error))
    }

    /// Checks and appends each batch of `records`, and rolls where that is due. Consecutive batches for one segment
    /// share a write.
    fn append_batches(
        &self,
        writer: &mut MutexGuard<'_, Writer>,
        records: &Bytes,
        starts_in_gaps: &[(LeaderEpoch, i64)],
        leader_epoch: LeaderEpoch,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        let mut info = self.empty_info();
        let mut run = Run::new(records);
        let mut next_offset = self.log_end_offset();
        let mut active = self.active_segment()?;
        let mut starts = starts_in_gaps.iter().peekable();
        for batch in Batches::new(records) {
            let (header, bytes) =
                batch.map_err(|error| AppendError::CorruptMessage(error.to_string()))?;
            if header.partition_leader_epoch > leader_epoch.0 {
                break;
            }
            check_replicated(&header, bytes, next_offset)?;
            while let Some((epoch, start)) = starts.next_if(|(_, at)| *at <= header.base_offset) {
                aside::run(|| {
                    let mut epochs = self.epochs.write();
                    epochs.assign(*epoch, *start);
                    epochs.has_starts_in_gaps = true;
                });
            }
            let epoch = LeaderEpoch(header.partition_leader_epoch);
            self.write_epoch_before_append(epoch, header.base_offset)?;
            let size = active.size() + run.size_bytes;
            if !can_index(next_offset, header.last_offset()) {
                self.append_run(writer, &active, &mut run, config, now_ms)?;
                let cross = || self.append_behind_wide_gap(writer, header, bytes, config, now_ms);
                active = aside::run(cross)?;
                run.start += bytes.len();
            } else {
                if Self::is_roll_due(writer, &active, size, &header, config, now_ms) {
                    self.append_run(writer, &active, &mut run, config, now_ms)?;
                    active = aside::run(|| self.roll(writer, config, now_ms))?;
                }
                run.push(active.size(), header, bytes);
            }
            next_offset = header.next_offset();
            info.add(&header);
        }
        self.append_run(writer, &active, &mut run, config, now_ms)?;
        Ok(info)
    }

    /// Writes and publishes the batches collected in `run`, and empties it.
    fn append_run(
        &self,
        writer: &mut Writer,
        active: &Arc<Segment>,
        run: &mut Run<'_>,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        if run.batches.is_empty() {
            return Ok(());
        }
        let bytes = &run.records[run.start..run.start + run.size_bytes as usize];
        debug_assert!(
            std::ptr::eq(bytes.as_ptr(), run.batches[0].2.as_ptr()),
            "a run does not begin with its first batch"
        );
        let are_markers = run.batches.iter().all(|(_, header, _)| header.is_control());
        if let Some(appender) = self.appender(AppendOrigin::Replication, are_markers) {
            self.location.load().log_dir.claim(appender, bytes.len())?;
        }
        self.write(writer, active, &mut [IoSlice::new(bytes)])?;
        self.publish(
            writer,
            active,
            &run.batches,
            AppendOrigin::Replication,
            config,
            now_ms,
        )?;
        run.start += run.size_bytes as usize;
        run.size_bytes = 0;
        run.batches.clear();
        Ok(())
    }
}

impl AppendInfo {
    /// Extends this summary of an append by one more batch.
    fn add(&mut self, header: &BatchHeader) {
        if self.size_bytes == 0 {
            self.base_offset = header.base_offset;
        }
        self.last_offset = header.last_offset();
        if header.max_timestamp > self.max_timestamp {
            self.max_timestamp = header.max_timestamp;
            self.offset_of_max_timestamp = header.last_offset();
        }
        self.size_bytes += header.size_in_bytes();
        self.records_count += i64::from(header.records_count);
    }
}

/// Batches that go into one segment with one write: they lie one after the other in `records`.
struct Run<'a> {
    records: &'a [u8],
    start: usize,
    size_bytes: u32,
    batches: Vec<(u32, BatchHeader, &'a [u8])>,
}

impl<'a> Run<'a> {
    /// An empty run: the consecutive batches of the fetched `records` that a follower collects for one write.
    fn new(records: &'a [u8]) -> Self {
        Self {
            records,
            start: 0,
            size_bytes: 0,
            batches: Vec::new(),
        }
    }

    /// Adds the next batch. `segment_size` is the size of the active segment without this run.
    fn push(&mut self, segment_size: u32, header: BatchHeader, bytes: &'a [u8]) {
        self.batches
            .push((segment_size + self.size_bytes, header, bytes));
        self.size_bytes += bytes.len() as u32;
    }
}

/// Checks a batch from the leader: its checksum, and that its offsets begin at or after `next_offset`.
fn check_replicated(
    header: &BatchHeader,
    bytes: &[u8],
    next_offset: i64,
) -> Result<(), AppendError> {
    verify_crc(bytes).map_err(|error| AppendError::CorruptMessage(error.to_string()))?;
    if header.base_offset < next_offset || header.last_offset() < header.base_offset {
        return Err(AppendError::UnexpectedOffset(format!(
            "batch of offsets {} to {} does not continue a log that ends at {next_offset}",
            header.base_offset,
            header.last_offset()
        )));
    }
    check_offsets_left(header)
}
