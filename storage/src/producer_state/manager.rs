//! All producers of a partition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_host::memory::Tally;
use tracing::warn;

use super::entry::{BatchMetadata, ProducerStateEntry};
use super::history::HistoryScan;
use super::memory::{ProducerMemory, count_of};
use super::verification::{TxnCheck, VerificationGuard, Verifications};
use crate::errors::AppendError;
use crate::record_batch::{
    BATCH_HEADER_BYTES, BatchHeader, ControlRecord, EndTransactionMarker, NO_PRODUCER_EPOCH,
    NO_SEQUENCE, RawRecord, increment_sequence,
};
use crate::types::{AppendOrigin, TopicPartition};

mod evicted;
mod forgetting;
mod snapshots;

/// What is to be done with a batch that passed the checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SequenceCheck {
    /// Append it, then [apply](ProducerStateManager::apply) it.
    Append,
    /// It is there already: answer with the original's offsets and timestamp, append nothing.
    Duplicate(BatchMetadata),
    /// It may be one of the producer's last batches that the snapshot did not hold: show the scan the
    /// log, give it to `ProducerStateManager::complete_history`, and check again.
    NeedsHistory(HistoryScan),
}

/// A transaction whose marker was appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletedTxn {
    pub producer_id: i64,
    /// Offset of its first record.
    pub first_offset: i64,
    /// Offset of the marker.
    pub last_offset: i64,
    /// Aborted, or else committed. Only aborted ones go into the transaction index.
    pub is_aborted: bool,
    /// The last stable offset right after the marker, as if everything were replicated.
    pub last_stable_offset: i64,
}

/// The producers of one partition, and its open transactions.
///
/// Owned by the log and used under its writer lock. A batch is first [checked](Self::check), then
/// written, then [applied](Self::apply); a failed write leaves no trace.
#[derive(Debug)]
pub struct ProducerStateManager {
    topic_partition: TopicPartition,
    /// A tree, because a hash table takes twice its memory at once when it grows.
    producers: BTreeMap<i64, ProducerStateEntry>,
    evicted: evicted::Evicted,
    /// First offset of each open transaction, and whose it is.
    ongoing_txns: BTreeMap<i64, i64>,
    /// First offset of each ended transaction whose marker is not below the high watermark yet, and
    /// the marker's offset.
    unreplicated_txns: BTreeMap<i64, i64>,
    /// Only a leader has any; they are in no batch and no snapshot.
    pub(crate) verifications: Verifications,
    /// Where the last replay began, if it had to skip damaged batches.
    pub(crate) incomplete_from: Option<i64>,
    map_end_offset: i64,
    last_snapshot_offset: i64,
    /// `None` in a log that belongs to no broker, which has no limit.
    memory: Option<(Arc<ProducerMemory>, Tally)>,
    /// In a replay beside the log's own state: the producers that it keeps even without an open transaction.
    needed: Option<BTreeSet<i64>>,
    /// How many producers there were when [`thin_out`](Self::thin_out) last looked, or fewer if some have gone since.
    thinned_len: usize,
    /// The time and the end of the log at which [`remove_idle`](Self::remove_idle) began to watch.
    watched_since: Option<(i64, i64)>,
}

impl ProducerStateManager {
    /// No producers, at the start of an empty log.
    pub fn new(topic_partition: TopicPartition) -> Self {
        Self::within(topic_partition, None)
    }

    /// For a replay beside the log's own state. It keeps only the `needed` producers and those with an open transaction,
    /// so its memory does not grow with the log.
    pub(crate) fn keeping(
        topic_partition: TopicPartition,
        needed: impl IntoIterator<Item = i64>,
    ) -> Self {
        Self {
            needed: Some(needed.into_iter().collect()),
            ..Self::new(topic_partition)
        }
    }

    /// As [`new`](Self::new), and counted in `memory`.
    pub(crate) fn within(
        topic_partition: TopicPartition,
        memory: Option<&Arc<ProducerMemory>>,
    ) -> Self {
        Self {
            topic_partition,
            producers: BTreeMap::new(),
            evicted: evicted::Evicted::default(),
            ongoing_txns: BTreeMap::new(),
            unreplicated_txns: BTreeMap::new(),
            verifications: Verifications::default(),
            incomplete_from: None,
            map_end_offset: 0,
            last_snapshot_offset: 0,
            memory: memory.map(|it| (Arc::clone(it), Tally::new(&it.account))),
            needed: None,
            thinned_len: 0,
            watched_since: None,
        }
    }

    /// Checks a batch's producer epoch and sequence before it is appended. Returns whether to append it, to answer it
    /// as a duplicate, or to search the log for the producer's older batches first. `header` has the offsets that the
    /// batch will get, and `batch` its bytes (read only for control batches, which are never compressed).
    ///
    /// Batches without a producer id pass. From [`AppendOrigin::Client`], sequence and epoch must fit; from the
    /// coordinator only the epochs; from replication nothing is checked.
    ///
    /// # Errors
    /// `OutOfOrderSequence`, `InvalidProducerEpoch`, `InvalidTxnState`,
    /// `TransactionCoordinatorFenced`, and `InvalidRecord` for a marker that cannot be read.
    pub fn check(
        &self,
        header: &BatchHeader,
        batch: &[u8],
        origin: AppendOrigin,
    ) -> Result<SequenceCheck, AppendError> {
        if !header.has_producer_id() || origin == AppendOrigin::Replication {
            return Ok(SequenceCheck::Append);
        }
        let entry = self.last_entry(header.producer_id);
        if header.is_control() {
            let marker = read_marker(batch)?;
            if let (Some(marker), Some(entry)) = (marker, entry) {
                self.check_epoch(entry, header)?;
                self.check_coordinator_epoch(entry, marker, header)?;
            }
            return Ok(SequenceCheck::Append);
        }
        let Some(entry) = entry else {
            return Ok(SequenceCheck::Append);
        };
        if origin == AppendOrigin::Client
            && let Some(original) = entry.find_duplicate(header)
        {
            return Ok(SequenceCheck::Duplicate(original));
        }
        self.check_epoch(entry, header)?;
        if origin == AppendOrigin::Client && !is_in_sequence(entry, header) {
            if header.producer_epoch == entry.producer_epoch
                && !entry.is_history_complete()
                && let Some(scan) = HistoryScan::new(header.producer_id, entry)
            {
                return Ok(SequenceCheck::NeedsHistory(scan));
            }
            return Err(self.out_of_order(entry, header));
        }
        if entry.current_txn_first_offset.is_some() && !header.is_transactional() {
            return Err(AppendError::InvalidTxnState(format!(
                "producer {} has an open transaction in {}, but its batch at offset {} is not part of it",
                header.producer_id, self.topic_partition, header.base_offset
            )));
        }
        Ok(SequenceCheck::Append)
    }

    /// The producer's last sequence number, if it has written a batch in `epoch` and that is its current epoch.
    pub(crate) fn last_sequence(&self, producer_id: i64, epoch: i16) -> Option<i32> {
        let entry = self.last_entry(producer_id)?;
        let batch = entry.last_batch().filter(|_| entry.producer_epoch == epoch);
        batch.map(|batch| batch.last_sequence)
    }

    /// Returns the guard for verifying the producer's transaction with its coordinator, or `None` if the transaction is
    /// open here already. Fails if `epoch` is fenced.
    pub(crate) fn begin_verification(
        &mut self,
        producer_id: i64,
        epoch: i16,
        sequence: i32,
        now_ms: i64,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        let entry = (self.producers.get(&producer_id)).or(self.evicted.waiting.get(&producer_id));
        let guard = (self.verifications).begin(entry, producer_id, epoch, sequence, now_ms);
        self.count();
        guard
    }

    /// Reports the number of producers and verifications to the node's memory.
    fn count(&mut self) {
        if let Some((_, tally)) = &mut self.memory {
            tally.set(count_of(self.producers.len() + self.verifications.len()));
        }
    }

    /// The state of the batch's producer, which is created if the producer is new.
    fn entry(&mut self, header: &BatchHeader) -> &mut ProducerStateEntry {
        let mut count = self.producers.len() + self.verifications.len();
        let entry = self.producers.entry(header.producer_id).or_insert_with(|| {
            count += 1;
            let evicted = self.evicted.waiting.remove(&header.producer_id);
            evicted.unwrap_or_else(|| ProducerStateEntry::new(header.producer_epoch))
        });
        if let Some((_, tally)) = &mut self.memory {
            tally.set(count_of(count));
        }
        entry
    }

    /// Whether the state of this producer is known.
    pub(crate) fn has(&self, producer_id: i64) -> bool {
        self.last_entry(producer_id).is_some()
    }

    /// Checks a batch that is no duplicate against what `check` requires (KIP-890): an open transaction of its epoch, a
    /// verification by the coordinator that is still valid, or for a marker a bumped epoch.
    pub(crate) fn check_transaction(
        &self,
        header: &BatchHeader,
        check: TxnCheck,
    ) -> Result<(), AppendError> {
        let entry = self.last_entry(header.producer_id);
        self.verifications.check(entry, header, check)
    }

    /// Refuses a batch whose producer epoch is older than the one in `entry`.
    fn check_epoch(
        &self,
        entry: &ProducerStateEntry,
        header: &BatchHeader,
    ) -> Result<(), AppendError> {
        if header.producer_epoch >= entry.producer_epoch {
            return Ok(());
        }
        Err(AppendError::InvalidProducerEpoch(format!(
            "epoch {} of producer {} at offset {} of {} is older than its last epoch {}",
            header.producer_epoch,
            header.producer_id,
            header.base_offset,
            self.topic_partition,
            entry.producer_epoch
        )))
    }

    /// Refuses a marker from an older coordinator epoch than that of the producer's last marker.
    fn check_coordinator_epoch(
        &self,
        entry: &ProducerStateEntry,
        marker: EndTransactionMarker,
        header: &BatchHeader,
    ) -> Result<(), AppendError> {
        if marker.coordinator_epoch >= entry.coordinator_epoch {
            return Ok(());
        }
        Err(AppendError::TransactionCoordinatorFenced(format!(
            "coordinator epoch {} of a marker for producer {} in {} is older than the last one, {}",
            marker.coordinator_epoch,
            header.producer_id,
            self.topic_partition,
            entry.coordinator_epoch
        )))
    }

    /// The error for a batch whose first sequence does not follow the producer's last one.
    fn out_of_order(&self, entry: &ProducerStateEntry, header: &BatchHeader) -> AppendError {
        AppendError::OutOfOrderSequence(format!(
            "batch of producer {} at offset {} of {} has epoch {} and first sequence {}, \
             but the last sequence of epoch {} is {}",
            header.producer_id,
            header.base_offset,
            self.topic_partition,
            header.producer_epoch,
            header.base_sequence,
            entry.producer_epoch,
            entry.last_sequence()
        ))
    }

    /// Adds the older batches that `scan` has found in the log to its producer's state, so that retries of them are
    /// recognised as duplicates.
    pub(crate) fn complete_history(&mut self, scan: HistoryScan) {
        let id = scan.producer_id();
        if let Some(entry) = (self.producers.get_mut(&id)).or(self.evicted.waiting.get_mut(&id)) {
            entry.complete_history(&scan.into_batches());
        }
    }

    /// Updates producer state for a batch that is now in the log, at the offsets that `header` has: one that was just
    /// appended, or one that a start or a truncation replays. Returns the transaction that it ends, if it is such a
    /// marker. A batch without a producer id only advances the offset up to which batches are applied.
    pub fn apply(&mut self, header: &BatchHeader, batch: &[u8]) -> Option<CompletedTxn> {
        self.map_end_offset = self.map_end_offset.max(header.next_offset());
        if !header.has_producer_id() {
            return None;
        }
        if header.is_control() {
            // Markers cannot be refused, so when memory is short, one of an unknown producer is not remembered. It ends
            // no transaction here, and the coordinator fences the producer too.
            let id = header.producer_id;
            if !self.has(id)
                && !self.verifications.has(id)
                && (self.memory.as_ref()).is_some_and(|(memory, _)| memory.is_short_after(0))
            {
                return None;
            }
            return match read_marker(batch) {
                Ok(Some(marker)) => self.apply_marker(header, marker),
                Ok(None) => {
                    self.apply_emptied_marker(header);
                    None
                }
                Err(error) => {
                    warn!(
                        topic_partition = %self.topic_partition,
                        offset = header.base_offset,
                        %error,
                        "a control batch cannot be read, so it is not treated as the end of a transaction"
                    );
                    None
                }
            };
        }
        // Compaction keeps a producer's last batch without its records, so the header alone counts.
        let may_be_evicted = header.base_sequence > 0 && self.needs_look_up(header.producer_id);
        let entry = self.entry(header);
        entry.add_batch(header.producer_epoch, BatchMetadata::of(header));
        if may_be_evicted {
            // Replication does not wait for a look-up.
            entry.doubt_history();
        }
        if header.is_transactional() && entry.current_txn_first_offset.is_none() {
            entry.current_txn_first_offset = Some(header.base_offset);
            self.ongoing_txns
                .insert(header.base_offset, header.producer_id);
        }
        None
    }

    /// Applies a commit or abort marker. Returns the transaction that it ends, or `None` if the producer had none open.
    fn apply_marker(
        &mut self,
        header: &BatchHeader,
        marker: EndTransactionMarker,
    ) -> Option<CompletedTxn> {
        let entry = self.entry(header);
        let first_offset = entry.current_txn_first_offset;
        entry.end_transaction(
            header.producer_epoch,
            marker.coordinator_epoch,
            header.max_timestamp,
        );
        // A marker without data changes nothing for readers.
        let first_offset = first_offset?;
        let last_offset = header.last_offset();
        self.ongoing_txns.remove(&first_offset);
        self.unreplicated_txns.insert(first_offset, last_offset);
        Some(CompletedTxn {
            producer_id: header.producer_id,
            first_offset,
            last_offset,
            is_aborted: !marker.is_commit,
            last_stable_offset: self.first_undecided_offset().unwrap_or(last_offset + 1),
        })
    }

    /// Closes the producer's open transaction without a marker, for one whose batches and marker compaction has
    /// removed.
    pub(crate) fn forget_transaction(&mut self, producer_id: i64) {
        let entry = self.producers.get_mut(&producer_id);
        if let Some(first_offset) = entry.and_then(|entry| entry.current_txn_first_offset.take()) {
            self.ongoing_txns.remove(&first_offset);
        }
    }

    /// Applies a marker whose record compaction has removed. Such a batch stays in the log for its producer epoch.
    fn apply_emptied_marker(&mut self, header: &BatchHeader) {
        if header.records_count == 0 {
            self.entry(header)
                .advance_epoch(header.producer_epoch, header.max_timestamp);
        }
    }

    /// Lowest first offset of a transaction that is open, or whose marker is not below the high
    /// watermark yet. The last stable offset is the lower of this and the high watermark.
    pub fn first_unstable_offset(&self) -> Option<i64> {
        let unreplicated = self
            .unreplicated_txns
            .first_key_value()
            .map(|(first, _)| *first);
        match (unreplicated, self.first_undecided_offset()) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        }
    }

    /// Lowest first offset of an open transaction.
    pub fn first_undecided_offset(&self) -> Option<i64> {
        self.ongoing_txns.first_key_value().map(|(first, _)| *first)
    }

    /// Forgets ended transactions whose markers are below the new high watermark.
    pub(crate) fn on_high_watermark_updated(&mut self, high_watermark: i64) {
        if !self.unreplicated_txns.is_empty() {
            self.unreplicated_txns
                .retain(|_, last_offset| *last_offset >= high_watermark);
        }
    }

    /// Takes note that the records before `log_start_offset` are gone. Producers stay known, so
    /// sequences go on.
    pub(crate) fn on_log_start_offset_incremented(&mut self, log_start_offset: i64) {
        self.on_high_watermark_updated(log_start_offset);
        self.update_map_end_offset(log_start_offset);
    }

    /// Offset up to which batches have been applied.
    pub(crate) fn map_end_offset(&self) -> i64 {
        self.map_end_offset
    }

    /// Raises the offset up to which batches count as applied to `offset`, as for batches that have no producer id.
    pub(crate) fn update_map_end_offset(&mut self, offset: i64) {
        self.map_end_offset = self.map_end_offset.max(offset);
    }

    /// What is known of one producer.
    pub(crate) fn last_entry(&self, producer_id: i64) -> Option<&ProducerStateEntry> {
        (self.producers.get(&producer_id)).or_else(|| self.evicted.waiting.get(&producer_id))
    }

    /// All producers, by id.
    pub fn entries(&self) -> impl Iterator<Item = (i64, &ProducerStateEntry)> {
        self.producers
            .iter()
            .map(|(producer_id, entry)| (*producer_id, entry))
    }

    /// The producers that a snapshot would have.
    pub(crate) fn ids_in_memory(&self) -> Vec<i64> {
        let ids = self.producers.keys().chain(self.evicted.waiting.keys());
        ids.copied().collect()
    }

    pub fn len(&self) -> usize {
        self.producers.len()
    }

    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// Whether some transaction is open whose producer was last heard of `max_txn_ms` ago.
    pub fn has_late_transaction(&self, now_ms: i64, max_txn_ms: i64) -> bool {
        self.ongoing_txns.values().any(|producer_id| {
            self.producers
                .get(producer_id)
                .is_some_and(|entry| now_ms.saturating_sub(entry.last_timestamp) > max_txn_ms)
        })
    }
}

/// Whether a producer has no open transaction and has written nothing for `expiration_ms`.
fn is_expired(entry: &ProducerStateEntry, now_ms: i64, expiration_ms: i64) -> bool {
    entry.current_txn_first_offset.is_none()
        && now_ms.saturating_sub(entry.last_timestamp) >= expiration_ms
}

/// Whether the batch follows on what is known: in the same epoch the next sequence, in a new one 0.
/// Like an unknown producer, one without an epoch may start anywhere, and so may the transaction of
/// one that is known only by markers.
fn is_in_sequence(entry: &ProducerStateEntry, header: &BatchHeader) -> bool {
    if entry.producer_epoch == NO_PRODUCER_EPOCH {
        return true;
    }
    if header.producer_epoch != entry.producer_epoch {
        return header.base_sequence == 0;
    }
    match entry.last_sequence() {
        NO_SEQUENCE if header.is_transactional() && !entry.knows_next_sequence() => true,
        NO_SEQUENCE => header.base_sequence == 0,
        last => header.base_sequence == increment_sequence(last, 1),
    }
}

/// The marker in a control batch; `None` for control records of another kind.
pub(crate) fn read_marker(batch: &[u8]) -> Result<Option<EndTransactionMarker>, AppendError> {
    let invalid = |error: &dyn std::fmt::Display| AppendError::InvalidRecord {
        message: format!("control batch cannot be read: {error}"),
        record_errors: Vec::new(),
    };
    let records = batch.get(BATCH_HEADER_BYTES..).unwrap_or_default();
    if records.is_empty() {
        // Compaction may leave a marker's batch without its record.
        return Ok(None);
    }
    let record = RawRecord::parse(records, &mut 0, 0).map_err(|error| invalid(&error))?;
    match ControlRecord::parse(record.key, record.value).map_err(|error| invalid(&error))? {
        ControlRecord::EndTransaction(marker) => Ok(Some(marker)),
        ControlRecord::Other { .. } => Ok(None),
    }
}

#[cfg(test)]
mod tests;
