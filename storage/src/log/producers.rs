//! What a log does with its producers' state: replay, snapshots, expiry, and the read side of transactions.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::{aside, fs};

use super::aborts::find_aborted;
use super::defects::undecided::Skipped;
use super::ended_transactions::end_compacted_transactions;
use super::evicted_producers::write_evicted_if_due;
use super::listing::remove;
use super::recovery_mark::RecoveryMark;
use super::trailing_bytes::keep_file;
use super::{AppendOrigin, Log, ProducerStateView, Writer};
use crate::errors::{AppendError, ReadError, StorageError};
use crate::index::AbortedTxn;
use crate::producer_state::{
    BatchMetadata, CompletedTxn, HistoryScan, ProducerSnapshot, ProducerStateManager,
    SequenceCheck, VerificationGuard, snapshot_file,
};
use crate::record_batch::BatchHeader;
use crate::segment::Segment;
use crate::segment::check::{CheckedBatches, Expected};
use crate::segment::list::SegmentList;

/// The size of the first piece of the log that is searched for a producer's older batches. Each further piece is twice
/// as large.
const FIRST_HISTORY_BYTES: u32 = 256;
/// So many producers of a snapshot are loaded before the evicted ones are written.
const RESTORED_AT_ONCE: usize = 1024;

impl Log {
    /// Checks a batch's producer epoch and sequence. Returns the original batch if this one is a duplicate, and `None`
    /// if it is to be appended. May search the log for older batches of the producer.
    pub(super) fn check_producer(
        &self,
        producers: &mut ProducerStateManager,
        header: &BatchHeader,
        batch: &[u8],
        origin: AppendOrigin,
    ) -> Result<Option<BatchMetadata>, AppendError> {
        if !header.has_producer_id() {
            return Ok(None);
        }
        loop {
            match producers.check(header, batch, origin)? {
                SequenceCheck::Append => return Ok(None),
                SequenceCheck::Duplicate(original) => return Ok(Some(original)),
                SequenceCheck::NeedsHistory(mut scan) => {
                    aside::run(|| self.scan_history(&mut scan))?;
                    producers.complete_history(scan);
                }
            }
        }
    }

    /// Feeds the log's batch headers to `scan`, from the newest backwards in growing pieces. Appends wait meanwhile,
    /// and the batches that it looks for are mostly recent.
    fn scan_history(&self, scan: &mut HistoryScan) -> Result<(), StorageError> {
        let segments = self.segments.load();
        let newest = segments.index_for(scan.before_offset().saturating_sub(1));
        let mut piece_bytes = FIRST_HISTORY_BYTES;
        for segment in segments.as_slice()[..=newest].iter().rev() {
            let mut end = match segment.find(scan.before_offset(), segment.size()) {
                Ok(Some(found)) => found.position,
                // The scan reports what is wrong.
                _ => segment.size(),
            };
            while end > 0 {
                let start = segment.batch_position_before(end, piece_bytes)?;
                segment.scan_readable_until(start, end, |header, _| scan.observe(header))?;
                scan.end_segment();
                if scan.is_done() {
                    return Ok(());
                }
                (end, piece_bytes) = (start, piece_bytes.saturating_mul(2));
            }
        }
        Ok(())
    }

    /// Updates producer state for an appended batch. An abort marker also gets its entry in the transaction index of
    /// `active`.
    pub(super) fn apply_to_producers(
        producers: &mut ProducerStateManager,
        active: &Segment,
        header: &BatchHeader,
        batch: &[u8],
    ) -> Result<(), StorageError> {
        if let Some(txn) = producers.apply(header, batch)
            && txn.is_aborted
        {
            active
                .txn_index
                .append(aborted(&txn))
                .map_err(|error| StorageError::io("append to", active.txn_index.path(), error))?;
        }
        Ok(())
    }

    /// Whether the producers' state may be stored. If it lacks damaged batches, the next start has to notice that too.
    pub(super) fn may_store_producers(&self, writer: &Writer) -> bool {
        writer.producers.incomplete_from.is_none() || !self.defects.damage.is_any()
    }

    /// Writes a producer snapshot at `offset`, where the next batch begins, if the last one is of an earlier offset.
    pub(super) fn take_snapshot(
        &self,
        writer: &mut Writer,
        offset: i64,
        sync: bool,
    ) -> Result<(), StorageError> {
        writer.producers.update_map_end_offset(offset);
        if writer.producers.is_snapshot_due() && self.may_store_producers(writer) {
            let offset = writer.producers.map_end_offset();
            snapshot_file::write_snapshot(
                &self.location().dir,
                offset,
                &writer.producers.snapshot(),
                sync,
            )?;
            writer.producers.on_snapshot_taken();
        }
        Ok(())
    }

    /// Makes the snapshot at `end_offset` durable, before the segments that end there are `gone`: nothing else will know
    /// their producers. A roll has written it without a sync, so a power cut or a full disk may have cost it.
    pub(super) fn save_producers_of(
        &self,
        gone: &[Arc<Segment>],
        end_offset: i64,
    ) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        if self.has_no_producers() || snapshot_file::sync_snapshot(dir, end_offset).is_ok() {
            return Ok(());
        }
        let replay = Replay {
            end_offset,
            ..Replay::to_the_end(dir, end_offset - 1)
        };
        // All others have expired, or are in a file of evicted producers.
        let needed = self.writer.lock().producers.ids_in_memory();
        let mut producers = ProducerStateManager::keeping(self.topic_partition.clone(), needed);
        let segments = SegmentList::new(gone.to_vec());
        Self::rebuild_producers(&mut producers, &segments, &replay, |_, _| {})?;
        // What is left of the others may be a part of their state, which would count before their files.
        producers.remove_unneeded();
        snapshot_file::write_snapshot(dir, end_offset, &producers.snapshot(), true).map(drop)
    }

    fn has_no_producers(&self) -> bool {
        self.producer_count() == 0 && !self.has_evicted_files.load(Ordering::Relaxed)
    }

    /// Unlinks the snapshots for whose offset `is_obsolete` holds.
    pub(super) fn remove_snapshots(&self, is_obsolete: impl Fn(i64) -> bool) {
        match snapshot_file::list_snapshots(&self.location().dir) {
            Ok(snapshots) => {
                for (_, path) in snapshots
                    .into_iter()
                    .filter(|(offset, _)| is_obsolete(*offset))
                {
                    if let Err(error) = fs::remove_file(&path) {
                        tracing::warn!(snapshot = %path.display(), %error, "cannot remove an old producer snapshot");
                    }
                }
            }
            Err(error) => tracing::warn!(%error, "cannot list producer snapshots"),
        }
    }

    /// Forgets the producers without an open transaction that have appended nothing for `expiration_ms`.
    pub(crate) fn expire_producers(&self, now_ms: i64, expiration_ms: i64) {
        let mut writer = self.writer.lock();
        let old_end = writer.append_times.older_than(expiration_ms, now_ms);
        (writer.producers).remove_expired(now_ms, expiration_ms, old_end);
    }

    /// As [`Self::expire_producers`] for a log that was just opened, where only the files' times tell of the appends.
    pub(super) fn expire_recovered_producers(&self, now_ms: i64, expiration_ms: i64) {
        if self.has_no_producers() {
            return;
        }
        let segments = self.segments.load_full();
        let modified_ms = |it: &Arc<Segment>| it.modified_ms().unwrap_or(now_ms).min(now_ms);
        let is_old = |it: &Arc<Segment>| now_ms - modified_ms(it) >= expiration_ms;
        // Without the last old segment, a busy log whose broker restarts often would never forget a producer.
        let last_old = segments.as_slice().partition_point(is_old).checked_sub(1);
        for index in last_old.into_iter().chain([segments.as_slice().len() - 1]) {
            let end = segments.end_offset_of(index, self.log_end_offset());
            let time_ms = modified_ms(&segments.as_slice()[index]);
            self.writer.lock().append_times.on_append(end, end, time_ms);
            self.expire_producers(now_ms, expiration_ms);
        }
    }

    /// Begins the verification of a transactional batch whose first sequence is `sequence` (KIP-890). Returns the guard
    /// to append with once the coordinator has confirmed the transaction, or `None` if the transaction is already open
    /// in this log and needs no verification.
    ///
    /// # Errors
    /// `InvalidProducerEpoch` when a newer epoch is known.
    pub fn begin_verification(
        &self,
        producer_id: i64,
        producer_epoch: i16,
        sequence: i32,
        now_ms: i64,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        let producers = &mut self.lock_with_producer(producer_id, now_ms)?.producers;
        producers.begin_verification(producer_id, producer_epoch, sequence, now_ms)
    }

    /// The sequence of the last record that the log has of this producer in this epoch.
    pub fn last_sequence(&self, producer_id: i64, producer_epoch: i16) -> Option<i32> {
        let producers = &aside::lock(&self.writer).producers;
        producers.last_sequence(producer_id, producer_epoch)
    }

    /// Whether the log keeps the state of this producer, in memory or on disk. If the disk does not tell, the answer is
    /// yes, and an append reports the error.
    pub fn knows_producer(&self, producer_id: i64, now_ms: i64) -> bool {
        let writer = self.lock_with_producer(producer_id, now_ms);
        writer.map_or(true, |writer| writer.producers.has(producer_id))
    }

    /// The epoch of the producer's open transaction, and the offsets from its first batch to its last.
    pub fn open_transaction(&self, producer_id: i64) -> Option<(i16, RangeInclusive<i64>)> {
        let writer = aside::lock(&self.writer);
        let entry = writer.producers.last_entry(producer_id)?;
        let first_offset = entry.current_txn_first_offset?;
        let last_offset = entry.last_data_offset().unwrap_or(first_offset);
        Some((entry.producer_epoch, first_offset..=last_offset))
    }

    /// Frees memory: evicts the producers without an open transaction that have written nothing since an earlier call
    /// at least `idle_ms` ago, and returns their number. The first call only starts that period.
    pub fn forget_idle_producers(&self, now_ms: i64, idle_ms: i64) -> usize {
        let removed = self.writer.lock().producers.remove_idle(now_ms, idle_ms);
        // Without a snapshot, recovery would bring them all back. It is synced because it may replace one that is on
        // disk.
        if removed > 0 {
            self.write_evicted();
            let writer = self.writer.lock();
            let (offset, snapshot) = (self.log_end_offset(), writer.producers.snapshot());
            let dir = &self.location().dir;
            if self.may_store_producers(&writer)
                && let Err(error) = snapshot_file::write_snapshot(dir, offset, &snapshot, true)
            {
                tracing::warn!(%error, "cannot write a producer snapshot");
            }
        }
        removed
    }

    /// Frees memory that replication needs: evicts the older half of the producers without an open transaction.
    pub fn forget_older_producers(&self) {
        self.writer.lock().producers.remove_older_half();
        self.write_evicted();
    }

    pub fn producer_count(&self) -> usize {
        aside::lock(&self.writer).producers.len()
    }

    /// Whether a transaction is open whose last batch is older than `max_age_ms`.
    pub fn has_late_transaction(&self, now_ms: i64, max_age_ms: i64) -> bool {
        let producers = &aside::lock(&self.writer).producers;
        producers.has_late_transaction(now_ms, max_age_ms)
    }

    /// The producers that are known, by id: an idle one until a sweep forgets it, as in Apache Kafka.
    pub fn active_producers(&self) -> Vec<ProducerStateView> {
        aside::lock(&self.writer).producer_views()
    }

    /// The aborted transactions that overlap `[from_offset, to_offset)`, in order of their markers.
    ///
    /// # Errors
    /// When a transaction index cannot be read, or the offsets are not [decided](Self::decided_until).
    pub fn aborted_transactions(
        &self,
        from_offset: i64,
        to_offset: i64,
    ) -> Result<Vec<AbortedTxn>, ReadError> {
        self.check_open()?;
        self.check_decided(from_offset..to_offset)?;
        let search = |segments: &SegmentList| {
            let found = find_aborted(segments, from_offset..to_offset, usize::MAX);
            // The files of a log that was deleted meanwhile are gone.
            self.check_open()?;
            Ok(found?.0)
        };
        // The next sweep rebuilds a damaged index.
        match search(&self.segments.load()).inspect_err(|_| self.note_use()) {
            Err(ReadError::Storage(error)) if error.is_retired() => {
                aside::run(|| self.with_segments(search))
            }
            found => found,
        }
    }

    /// Makes `producers` what the log up to `end_offset` says: the latest snapshot at or before
    /// `latest_snapshot`, then the batches that follow it. `on_completed` is told of every transaction that ends,
    /// with the segment of its marker. Corrupt snapshots are set aside. Returns what it could not read.
    pub(super) fn rebuild_producers(
        producers: &mut ProducerStateManager,
        segments: &SegmentList,
        replay: &Replay<'_>,
        mut on_completed: impl FnMut(&Arc<Segment>, &CompletedTxn),
    ) -> Result<Vec<Skipped>, StorageError> {
        // Batches below the log's start count too: a transaction may have begun there.
        let first = segments.as_slice().first();
        let first_offset = first.map_or(replay.log_start_offset, |first| first.base_offset());
        let from = load_snapshot(producers, replay, first_offset)?;
        end_compacted_transactions(producers, segments, from, replay.end_offset)?;
        let mut skipped: Vec<Skipped> = Vec::new();
        let (mut next_offset, mut has_gap) = (from, false);
        let all = segments.as_slice().iter().enumerate();
        for (index, segment) in all.skip(segments.index_for(from)) {
            let expected = Expected {
                end_offset: segments.end_offset_of(index, replay.log_end_offset),
                // One wrong bit turns an abort into a commit, or the next batch into a duplicate.
                skim_end: from,
                epoch_at: replay.epoch_at,
            };
            if from >= expected.end_offset {
                continue;
            }
            let replay_batches = |batches: &mut CheckedBatches<'_>| {
                while batches.next_offset() < replay.end_offset
                    && let Some(batch) = batches.next()
                {
                    match batch {
                        Ok(batch)
                            if (from..replay.end_offset).contains(&batch.header.base_offset) =>
                        {
                            has_gap |= batch.header.base_offset > next_offset;
                            next_offset = batch.header.next_offset();
                            // Otherwise the missing sequences may have been elsewhere.
                            if let [only] = &mut skipped[..]
                                && !has_gap
                            {
                                only.on_batch(&batch.header);
                            }
                            if let Some(txn) =
                                producers.apply(&batch.header, batches.bytes_of(&batch))
                            {
                                skipped.iter_mut().for_each(|it| it.on_completed(&txn));
                                on_completed(segment, &txn);
                                if txn.last_offset < replay.high_watermark {
                                    producers.on_high_watermark_updated(replay.high_watermark);
                                }
                            }
                            producers.thin_out(replay.now_ms);
                            write_evicted_if_due(producers, replay.dir);
                        }
                        Ok(_) => {}
                        Err(fault) => {
                            let damaged = segment.skip_fault(batches, &fault)?;
                            if damaged.offsets.end > from.max(damaged.offsets.start) {
                                has_gap |= damaged.offsets.start > next_offset;
                                next_offset = damaged.offsets.end;
                                skipped.push(Skipped::at(&damaged, producers, segments)?);
                            }
                        }
                    }
                }
                Ok::<_, StorageError>(())
            };
            segment.scan_checked(from, expected, replay_batches)?;
        }
        producers.update_map_end_offset(replay.end_offset);
        producers.incomplete_from = (!skipped.is_empty()).then_some(from);
        Ok(skipped)
    }

    /// Tells rebuilt `producers` the high watermark, and publishes their first unstable offset to readers.
    pub(super) fn on_producers_rebuilt(&self, producers: &mut ProducerStateManager) {
        let high_watermark = self.high_watermark.load(Ordering::Acquire);
        producers.on_high_watermark_updated(high_watermark);
        self.publish_unstable_offset(producers, high_watermark);
        let has_files = !producers.evicted_files().is_empty();
        self.has_evicted_files.store(has_files, Ordering::Relaxed);
    }
}

impl Writer {
    /// The state of each producer as DescribeProducers shows it, ordered by producer id.
    pub(super) fn producer_views(&self) -> Vec<ProducerStateView> {
        self.producers
            .entries()
            .map(|(producer_id, entry)| ProducerStateView {
                producer_id,
                producer_epoch: entry.producer_epoch,
                last_sequence: entry.last_sequence(),
                last_timestamp: entry.last_timestamp,
                coordinator_epoch: entry.coordinator_epoch,
                current_txn_start_offset: entry.current_txn_first_offset,
            })
            .collect()
    }
}

/// What to rebuild producers from.
pub(super) struct Replay<'a> {
    /// The partition's directory.
    pub(super) dir: &'a std::path::Path,
    /// `false` if the directory is known to hold no snapshot, which saves listing it.
    pub(super) may_have_snapshots: bool,
    /// No snapshot above this offset is used.
    pub(super) latest_snapshot: i64,
    /// A recovery mark, whose producers are used in place of any snapshot.
    pub(super) mark: Option<&'a RecoveryMark>,
    pub(super) log_start_offset: i64,
    pub(super) end_offset: i64,
    /// Snapshots beyond it are removed.
    pub(super) log_end_offset: i64,
    /// The transactions that end below it are not remembered.
    pub(super) high_watermark: i64,
    pub(super) now_ms: i64,
    /// See [`Expected::epoch_at`].
    pub(super) epoch_at: &'a dyn Fn(i64) -> Option<i32>,
}

impl<'a> Replay<'a> {
    /// A replay of all batches behind a snapshot, into a state that is not the log's own.
    pub(super) fn to_the_end(dir: &'a std::path::Path, latest_snapshot: i64) -> Self {
        Replay {
            dir,
            may_have_snapshots: true,
            latest_snapshot,
            mark: None,
            log_start_offset: 0,
            end_offset: i64::MAX,
            log_end_offset: i64::MAX,
            high_watermark: i64::MAX,
            now_ms: 0,
            epoch_at: &|_| None,
        }
    }
}

/// Loads into `producers` the state from which the replay of batches begins: that stored in the `recovery-mark` file,
/// that of the latest usable snapshot, or an empty one at `first_offset`. Returns the offset from which batches must be
/// applied. Deletes snapshots beyond the log end.
fn load_snapshot(
    producers: &mut ProducerStateManager,
    replay: &Replay<'_>,
    first_offset: i64,
) -> Result<i64, StorageError> {
    let snapshots = if replay.may_have_snapshots {
        snapshot_file::list_snapshots(replay.dir)?
    } else {
        Vec::new()
    };
    for (offset, path) in snapshots.into_iter().rev() {
        if offset > replay.log_end_offset {
            // This snapshot covers truncated batches. It must be durably gone before others take their offsets.
            remove(&path)?;
            fs::sync_dir(replay.dir)
                .map_err(|error| StorageError::io("flush", replay.dir, error))?;
            continue;
        }
        // A snapshot before the first segment may hold open transactions whose markers are gone.
        if replay.mark.is_some() || offset > replay.latest_snapshot || offset < first_offset {
            continue;
        }
        match snapshot_file::read_snapshot(&path) {
            Ok(snapshot) => {
                load(producers, &snapshot, offset, replay);
                return Ok(offset);
            }
            Err(StorageError::Corrupt { reason, .. }) => keep_file(&path, &reason)?,
            Err(error) => return Err(error),
        }
    }
    if let Some(mark) = replay.mark {
        // Loaded as of `first_offset`, not the mark's offset, so that a snapshot stays due: no snapshot file has this
        // state.
        load(producers, &mark.producers, first_offset, replay);
        return Ok(mark.offset());
    }
    producers.clear(first_offset);
    Ok(first_offset)
}

/// As [`ProducerStateManager::load`], but writes the producers that find no room in memory to disk as it goes.
fn load(
    producers: &mut ProducerStateManager,
    snapshot: &ProducerSnapshot,
    offset: i64,
    replay: &Replay<'_>,
) {
    producers.clear(offset);
    for entries in snapshot.entries.chunks(RESTORED_AT_ONCE) {
        producers.restore(entries, replay.now_ms);
        write_evicted_if_due(producers, replay.dir);
    }
}

/// The transaction index's entry for an aborted transaction.
pub(super) fn aborted(txn: &CompletedTxn) -> AbortedTxn {
    AbortedTxn {
        producer_id: txn.producer_id,
        first_offset: txn.first_offset,
        last_offset: txn.last_offset,
        last_stable_offset: txn.last_stable_offset,
    }
}
