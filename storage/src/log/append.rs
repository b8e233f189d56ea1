//! The leader's append, which assigns offsets and the leader epoch, and the steps that a follower's append shares.
//!
//! An append has four steps. Only the first, which may have to decompress, runs without the writer lock.
//!
//! 1. Validate the batch: checksum, records and timestamps.
//! 2. Check the producer's epoch, sequence and transaction, and roll the segment if that is due.
//! 3. Write the batch behind the segment's published end, where no reader looks.
//! 4. Publish the batch, by raising the log end offset and the segment's size.
//!
//! For example, a batch of 3 records and 90 bytes comes to a log that ends at offset 40, with 4,000 bytes in its active
//! segment. It is written at position 4,000 with base offset 40. Then the log end offset becomes 43 and the size 4,090.
//! If the write fails, the file is cut back to 4,000 bytes and no reader has seen anything.
//!
//! Batches that arrived together share one write only if the check of the first one covers the others: they have no
//! producer id, or continue its sequence. Producer state then changes only after the write, as it does for a single
//! batch, so a failed write leaves nothing to undo.

use std::io::IoSlice;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use highwater_host::aside;
use smallvec::SmallVec;

use super::{AppendInfo, AppendOrigin, Log, Writer};
use crate::checkpoint::Durability;
use crate::errors::{AppendError, StorageError};
use crate::free_space::Appender;
use crate::log_config::LogConfig;
use crate::producer_state::{BatchMetadata, TxnCheck};
use crate::record_batch::{
    BatchHeader, Effort, NO_TIMESTAMP, ValidatedBatch, ValidationRules, turn_to_validate,
    validate_produced,
};
use crate::segment::Segment;
use crate::types::{CLUSTER_METADATA_TOPIC, LeaderEpoch};

/// The topics whose records a coordinator holds in memory.
const COORDINATOR_TOPICS: [&str; 3] = [
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
];

/// A batch takes two of the 1,024 buffers that one `pwritev` accepts: its patched header and its records.
const MAX_BATCHES_PER_WRITE: usize = 128;
/// One write seldom has more batches than this.
const FEW: usize = 8;

/// A list with an entry for each batch of one write, which seldom allocates.
type Few<T> = SmallVec<[T; FEW]>;

impl Log {
    /// Appends one batch as the partition's leader: validates it, assigns its offsets and `leader_epoch`, and writes
    /// it. If [`AppendInfo::is_flush_due`] is set, the caller flushes, outside its own locks.
    ///
    /// This is [`Log::validate`] and [`Log::append_validated`] in one call, for a program that uses a log by itself.
    /// The broker calls those two, so that it validates outside the partition's lock.
    ///
    /// # Errors
    /// When the batch is refused or cannot be written. Nothing is appended then. If the disk has failed, the log is
    /// offline from then on; see [`Log::failure`].
    pub fn append_as_leader(
        &self,
        records: &Bytes,
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        let batch = self.validate(records, origin, now_ms, Effort::Unlimited)?;
        let batch = batch.expect("validation with an unlimited budget waits for its turn");
        let (check, wanted) = (TxnCheck::None, Durability::Cached);
        let appended =
            self.append_validated(&[batch], leader_epoch, origin, check, wanted, now_ms)?;
        Ok(appended[0].clone())
    }

    /// Validates a produced batch against the topic's settings, and holds no lock of the log meanwhile.
    /// It also looks the batch's producer up on disk if that was evicted.
    ///
    /// Returns `None`, with nothing done, if the batch takes more than `effort` allows.
    ///
    /// # Errors
    /// Those of [`validate_produced`].
    pub fn validate(
        &self,
        records: &Bytes,
        origin: AppendOrigin,
        now_ms: i64,
        effort: Effort<'_>,
    ) -> Result<Option<ValidatedBatch>, AppendError> {
        self.look_up_producer_of(records, now_ms)?;
        let config = self.config.load();
        let Some(_turn) = turn_to_validate(records, &config, effort) else {
            return Ok(None);
        };
        let mut rules = ValidationRules::from(&**config);
        if origin == AppendOrigin::Client
            && COORDINATOR_TOPICS.contains(&&*self.topic_partition.topic)
        {
            rules.limits.max_bytes = rules.limits.max_bytes.min(rules.max_message_bytes);
        }
        validate_produced(records, &rules, origin, now_ms).map(Some)
    }

    /// Appends batches that [`Log::validate`] of this log has returned.
    ///
    /// The first batch is appended, and with the same write as many of the following ones as need no check of their own
    /// and fit the segment. Returns an entry for each batch that was taken, so at least one unless `batches` is empty.
    /// The caller passes the others again. If [`Durability::Synced`] is `wanted`, as for `acks=all`, the log then
    /// [owes a flush](Self::is_flush_owed), unless its settings turn that off.
    ///
    /// # Errors
    /// Those of [`Log::append_as_leader`], and the refusals of `check`, for the first batch. The others have not
    /// been checked then.
    pub fn append_validated(
        &self,
        batches: &[ValidatedBatch],
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
        check: TxnCheck,
        wanted: Durability,
        now_ms: i64,
    ) -> Result<Few<AppendInfo>, AppendError> {
        self.append_produced(batches, leader_epoch, origin, check, wanted, now_ms)
            .inspect_err(|error| self.on_append_error(error))
    }

    /// Does the work of [`Log::append_validated`] under the writer lock: checks the first batch's producer, rolls if
    /// due, then writes it, with the following batches that can share the write, and makes them visible to readers.
    /// Returns the offsets of each batch that was taken; for a producer's retry, those of the original.
    fn append_produced(
        &self,
        batches: &[ValidatedBatch],
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
        check: TxnCheck,
        wanted: Durability,
        now_ms: i64,
    ) -> Result<Few<AppendInfo>, AppendError> {
        let Some((first, others)) = batches.split_first() else {
            return Ok(Few::new());
        };
        let config = self.config.load();
        let is_sync_wanted = wanted == Durability::Synced && config.highwater_flush_acks_all;
        if first.size_in_bytes() > config.segment_bytes as usize {
            return Err(AppendError::RecordListTooLarge {
                size_bytes: first.size_in_bytes(),
                segment_bytes: config.segment_bytes as usize,
            });
        }
        let header_at = |batch: &ValidatedBatch, base_offset| BatchHeader {
            base_offset,
            partition_leader_epoch: leader_epoch.0,
            ..batch.header()
        };
        let mut writer = self.lock_with_producer(first.header().producer_id, now_ms)?;
        self.check_open()?;
        if wanted == Durability::Synced && !is_sync_wanted {
            self.void_evidence_locked()?;
        }
        let header = header_at(first, self.log_end_offset());
        let checked = self.check_producer(&mut writer.producers, &header, first.bytes(), origin);
        if let Ok(Some(original)) = checked {
            let info = self.duplicate_info(&original, is_sync_wanted, &config);
            return Ok(Few::from_elem(info, 1));
        }
        // A transaction that has ended is reported before a wrong sequence.
        if check != TxnCheck::None {
            writer.producers.check_transaction(&header, check)?;
        }
        checked?;
        check_offsets_left(&header)?;
        let (location, appender) = (self.location.load(), self.appender(origin, false));
        if let Some(appender) = appender {
            location.log_dir.claim(appender, first.size_in_bytes())?;
        }
        self.write_epoch_before_append(leader_epoch, header.base_offset)?;
        let mut active = self.active_segment()?;
        let size = active.size();
        if Self::is_roll_due(&mut writer, &active, size, &header, &config, now_ms) {
            active = aside::run(|| self.roll(&mut writer, &config, now_ms))?;
        }
        let mut placed = Few::from_elem((active.size(), header, &first.bytes()[..]), 1);
        // How many batches may share this write. The first batch of a segment goes alone, since it starts the clock for
        // `segment.ms`. Otherwise each batch may need an entry in both indexes.
        let most = if others.is_empty() || active.size() == 0 {
            1
        } else {
            (active.offset_index.room()).min(active.time_index.room())
        };
        for batch in others.iter().take(most.clamp(1, MAX_BATCHES_PER_WRITE) - 1) {
            let (position, previous, bytes) = placed[placed.len() - 1];
            let position = position + bytes.len() as u32;
            let next = header_at(batch, previous.next_offset());
            if !continues(&previous, &next)
                || check_offsets_left(&next).is_err()
                || Self::is_roll_due(&mut writer, &active, position, &next, &config, now_ms)
                || appender.is_some_and(|appender| {
                    !(location.log_dir).claim_from_allowance(appender, batch.size_in_bytes())
                })
            {
                break;
            }
            placed.push((position, next, batch.bytes()));
        }
        let taken = || batches.iter().zip(&placed);
        let raw_headers: Few<_> = taken()
            .map(|(batch, (_, header, _))| batch.patched_header(header.base_offset, leader_epoch.0))
            .collect();
        let mut parts: SmallVec<[_; 2 * FEW]> = (raw_headers.iter().zip(batches))
            .flat_map(|(header, batch)| [IoSlice::new(header), IoSlice::new(batch.records())])
            .collect();
        self.write(&mut writer, &active, &mut parts)?;
        if header.is_transactional() {
            writer.producers.verifications.on_append(&header, check);
        }
        if is_sync_wanted {
            self.syncs
                .owe_up_to(placed[placed.len() - 1].1.next_offset());
        }
        let is_flush_due = self.publish(&mut writer, &active, &placed, origin, &config, now_ms)?;
        let is_flush_due = is_flush_due || is_sync_wanted;
        drop(writer);
        let log_start_offset = self.log_start_offset();
        let infos = taken().map(|(batch, (_, header, _))| AppendInfo {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            log_append_time_ms: batch.log_append_time().unwrap_or(NO_TIMESTAMP),
            log_start_offset,
            duplicate: false,
            max_timestamp: header.max_timestamp,
            offset_of_max_timestamp: header.last_offset(),
            size_bytes: batch.size_in_bytes(),
            records_count: i64::from(header.records_count),
            is_flush_due,
        });
        Ok(infos.collect())
    }

    /// As whom batches of `origin` claim free space; `None` in the metadata log, which may take all.
    pub(super) fn appender(&self, origin: AppendOrigin, are_markers: bool) -> Option<Appender> {
        let topic = &*self.topic_partition.topic;
        (topic != CLUSTER_METADATA_TOPIC).then(|| match origin {
            AppendOrigin::Client => Appender::Producer,
            AppendOrigin::Coordinator | AppendOrigin::Controller => Appender::Coordinator,
            AppendOrigin::Replication if are_markers || COORDINATOR_TOPICS.contains(&topic) => {
                Appender::Essential
            }
            AppendOrigin::Replication => Appender::Follower,
        })
    }

    /// As whom the compaction of this log claims free space.
    pub(crate) fn cleaner(&self) -> Appender {
        if COORDINATOR_TOPICS.contains(&&*self.topic_partition.topic) {
            Appender::Essential
        } else {
            Appender::Cleaner
        }
    }

    /// How many more bytes of producers' records a follower may copy to this log's disk; `u64::MAX` if there is no
    /// floor of free space. Does not touch the disk.
    pub fn space_for_followers(&self) -> u64 {
        self.location.load().log_dir.left_for_followers()
    }

    /// Whether this log's disk is known to be nearly full, or nearly at its floor, once so many `bytes` are appended.
    pub fn is_short_of_space(&self, bytes: u64) -> bool {
        let config = self.config();
        // The append may begin a segment.
        let reserved_bytes = if config.preallocate {
            config.segment_bytes.into()
        } else {
            0
        };
        (self.location().log_dir).is_short_of_space(bytes, reserved_bytes)
    }

    /// Whether this log's disk is at its floor of free space, or a write has found it full. Does not touch the disk.
    pub fn is_disk_full(&self) -> bool {
        self.location.load().log_dir.is_full()
    }

    /// Takes the log offline if an append failed because of a broken disk. Further appends could be lost, so another
    /// replica has to take over. A full disk is noted in its log directory.
    pub(super) fn on_append_error(&self, error: &AppendError) {
        if let AppendError::Storage(error) = error {
            self.location().log_dir.note_error(error);
            if error.is_disk_failure() {
                self.set_failed(error.clone());
            }
        }
    }

    /// Reserves disk space for `bytes` of further appends, so that they succeed on a full disk. An append that rolls a
    /// new segment can still fail.
    ///
    /// # Errors
    /// When the disk is full, or the file cannot be written.
    pub fn reserve_space(&self, bytes: u64) -> Result<(), StorageError> {
        let _writer = self.writer.lock();
        self.check_open()?;
        self.active_segment()?.reserve_space(bytes)
    }

    /// Writes `parts` behind the published end of the active segment. After an error the partial write is cut off at
    /// once, and again before the next append, roll or close, in case that cut failed too.
    pub(super) fn write(
        &self,
        writer: &mut Writer,
        active: &Segment,
        parts: &mut [IoSlice<'_>],
    ) -> Result<(), StorageError> {
        if writer.tail_is_dirty {
            // The disk may have a whole batch of the failed append, which a replay of the journal would not replace.
            self.syncs.forget_synced_place();
            aside::run(|| active.truncate_unpublished())?;
            writer.tail_is_dirty = false;
        }
        active.write_at_end(parts).inspect_err(|error| {
            tracing::error!(topic_partition = %self.topic_partition, %error, "append failed");
            self.location().log_dir.note_failed_write(error);
            self.note_use();
            writer.tail_is_dirty = true;
            if let Err(error) = active.truncate_unpublished() {
                tracing::debug!(topic_partition = %self.topic_partition, %error, "the rest of a failed append stays for now");
            }
        })
    }

    /// Makes written batches visible: updates producer state, then the log end offset and segment size that readers
    /// see, then the indexes. Each of `batches` is its position in the segment, its header and its bytes. Returns
    /// whether `flush.messages` is reached.
    pub(super) fn publish(
        &self,
        writer: &mut Writer,
        active: &Segment,
        batches: &[(u32, BatchHeader, &[u8])],
        origin: AppendOrigin,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<bool, StorageError> {
        let (mut has_producers, mut records) = (false, 0);
        let (mut size, mut end) = (active.size(), self.log_end_offset());
        for (position, header, bytes) in batches {
            assert!(header.base_offset >= end, "an offset is used twice");
            debug_assert_eq!(*position, size, "a batch is not at the segment's end");
            if header.has_producer_id() {
                has_producers = true;
                Self::apply_to_producers(&mut writer.producers, active, header, bytes)?;
                if origin == AppendOrigin::Replication {
                    writer.producers.thin_out(now_ms);
                }
            }
            writer.roll_clock.on_batch(header.max_timestamp);
            // A batch that compaction has emptied moves the log's end too, and so must be flushed like any other.
            records += i64::from(header.records_count.max(1));
            size = position + header.size_in_bytes() as u32;
            end = header.next_offset();
        }
        if has_producers {
            self.publish_unstable_offset(&writer.producers, self.high_watermark());
        }
        writer.unflushed_since_ms.get_or_insert(now_ms);
        writer.unflushed_records += records;
        let is_flush_due = writer.unflushed_records >= config.flush_messages;
        if is_flush_due {
            writer.unflushed_records = 0;
            self.syncs.owe_up_to(end);
        }
        let old_end = self.log_end_offset();
        self.freshness.on_append(old_end, now_ms);
        writer.append_times.on_append(old_end, end, now_ms);
        self.log_end_offset.store(end, Ordering::Release);
        let old_size = active.size();
        active.publish_size(size);
        for (position, header, _) in batches {
            let due = writer
                .index_builder
                .on_batch(header, *position, config.index_interval_bytes);
            if let Some((offset_entry, time_entry)) = due {
                active.offset_index.append(offset_entry);
                active.time_index.maybe_append(time_entry);
            }
        }
        active.set_max_timestamp(writer.index_builder.max_timestamp());
        writer.last_batch = batches.last().map(|(_, header, _)| *header);
        self.ask_for_upkeep(old_size, size);
        Ok(is_flush_due)
    }

    /// The answer to a producer's retry of a batch that is in the log already: the offsets and timestamp of the
    /// `original`.
    fn duplicate_info(
        &self,
        original: &BatchMetadata,
        is_sync_wanted: bool,
        config: &LogConfig,
    ) -> AppendInfo {
        // The original may not be on disk yet, and the retry must not be acknowledged before it is.
        let is_flush_due = original.last_offset >= self.synced_offset()
            && (is_sync_wanted
                || (config.has_flush_messages() && self.is_flush_owed())
                || self.unflushed_offsets() >= config.flush_messages);
        if is_flush_due {
            self.syncs.owe_up_to(self.log_end_offset());
        }
        AppendInfo {
            base_offset: original.first_offset(),
            last_offset: original.last_offset,
            log_append_time_ms: original.timestamp,
            duplicate: true,
            max_timestamp: original.timestamp,
            offset_of_max_timestamp: original.last_offset,
            is_flush_due,
            ..self.empty_info()
        }
    }

    /// The result of an append that wrote nothing.
    pub(super) fn empty_info(&self) -> AppendInfo {
        let log_end_offset = self.log_end_offset();
        AppendInfo {
            base_offset: log_end_offset,
            last_offset: log_end_offset - 1,
            log_append_time_ms: NO_TIMESTAMP,
            log_start_offset: self.log_start_offset(),
            duplicate: false,
            max_timestamp: NO_TIMESTAMP,
            offset_of_max_timestamp: -1,
            size_bytes: 0,
            records_count: 0,
            is_flush_due: false,
        }
    }
}

/// Refuses a batch that would move the log end offset to `i64::MAX`, which means "no limit" in offset bounds.
pub(super) fn check_offsets_left(header: &BatchHeader) -> Result<(), AppendError> {
    if header.next_offset() < i64::MAX {
        return Ok(());
    }
    Err(AppendError::InvalidRecord {
        message: "the partition has used up its offsets".to_owned(),
        record_errors: Vec::new(),
    })
}

/// Whether `next` is sure to pass the producer checks once `previous` has: neither is transactional or a control batch,
/// and `next` has no producer id or continues the sequence of `previous`.
fn continues(previous: &BatchHeader, next: &BatchHeader) -> bool {
    let is_plain = |header: &BatchHeader| !header.is_transactional() && !header.is_control();
    let is_in_sequence = (next.producer_id, next.producer_epoch)
        == (previous.producer_id, previous.producer_epoch)
        && previous.base_sequence >= 0
        && previous.last_sequence().checked_add(1) == Some(next.base_sequence);
    is_plain(previous) && is_plain(next) && (!next.has_producer_id() || is_in_sequence)
}
