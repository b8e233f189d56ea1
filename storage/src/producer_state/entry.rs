//! One producer's state.

use bytes::{Buf as _, BufMut as _};

use crate::record_batch::{BatchHeader, NO_SEQUENCE, decrement_sequence};

/// How many batches of a producer are remembered: as many as a client may have in flight.
pub(crate) const RETAINED_BATCHES: usize = 5;

/// The size of an [encoded](ProducerStateEntry::encode_to) entry.
pub(super) const ENCODED_ENTRY_BYTES: usize = 17 + 24 * RETAINED_BATCHES;

/// What is remembered of an appended batch: enough to recognise a retry of it, and to answer with its offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchMetadata {
    pub last_sequence: i32,
    pub last_offset: i64,
    /// Last offset less first offset.
    pub offset_delta: i32,
    /// Its largest timestamp in ms.
    pub timestamp: i64,
}

impl BatchMetadata {
    /// What is remembered of a batch with this header.
    pub fn of(header: &BatchHeader) -> Self {
        Self {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        }
    }

    pub fn first_sequence(&self) -> i32 {
        decrement_sequence(self.last_sequence, self.offset_delta)
    }

    pub fn first_offset(&self) -> i64 {
        self.last_offset
            .saturating_sub(i64::from(self.offset_delta))
    }
}

/// What is known of one producer id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerStateEntry {
    /// Its epoch: batches of an older one are refused.
    pub producer_epoch: i16,
    /// Epoch of the coordinator that wrote its last transaction marker, -1 if none did.
    pub coordinator_epoch: i32,
    /// Timestamp in ms of its last batch or marker; the producer is not forgotten while that is recent.
    pub last_timestamp: i64,
    /// First offset of its open transaction.
    pub current_txn_first_offset: Option<i64>,
    /// The last batches of this epoch, oldest first, at most five.
    batches: Vec<BatchMetadata>,
    /// No older batch of this epoch, among the last five, exists in the log.
    history_complete: bool,
    /// This epoch began with a marker that ended a transaction of an earlier one, so all its batches come after that.
    has_seen_epoch_begin: bool,
}

impl ProducerStateEntry {
    /// The state of a producer that has `producer_epoch`, no batches yet and no open transaction.
    pub(super) fn new(producer_epoch: i16) -> Self {
        Self {
            producer_epoch,
            coordinator_epoch: -1,
            last_timestamp: -1,
            current_txn_first_offset: None,
            batches: Vec::new(),
            history_complete: true,
            has_seen_epoch_begin: false,
        }
    }

    /// An entry from a snapshot, which has only the producer's last batch. A batch that begins with sequence 0 is taken
    /// for the epoch's first. If sequences have wrapped just then, the retry of an older batch is refused as out of
    /// order and not answered as a duplicate, which is just as safe.
    pub(super) fn restored(
        producer_epoch: i16,
        coordinator_epoch: i32,
        last_timestamp: i64,
        current_txn_first_offset: Option<i64>,
        last_batch: Option<BatchMetadata>,
    ) -> Self {
        Self {
            producer_epoch,
            coordinator_epoch,
            last_timestamp,
            current_txn_first_offset,
            history_complete: last_batch.is_none_or(|batch| batch.first_sequence() == 0),
            batches: last_batch.into_iter().collect(),
            has_seen_epoch_begin: false,
        }
    }

    /// Appends the state of a producer without an open transaction to `out`, in [`ENCODED_ENTRY_BYTES`].
    pub(super) fn encode_to(&self, out: &mut Vec<u8>) {
        let end = out.len() + ENCODED_ENTRY_BYTES;
        out.put_i16(self.producer_epoch);
        out.put_i32(self.coordinator_epoch);
        out.put_i64(self.last_timestamp);
        out.put_u8(self.history_complete.into());
        out.put_u8(self.has_seen_epoch_begin.into());
        out.put_u8(self.batches.len() as u8);
        for batch in &self.batches {
            out.put_i32(batch.last_sequence);
            out.put_i64(batch.last_offset);
            out.put_i32(batch.offset_delta);
            out.put_i64(batch.timestamp);
        }
        out.resize(end, 0);
    }

    /// Reads the [`ENCODED_ENTRY_BYTES`] that [`Self::encode_to`] has written.
    pub(super) fn decode(mut fields: &[u8]) -> Self {
        Self {
            producer_epoch: fields.get_i16(),
            coordinator_epoch: fields.get_i32(),
            last_timestamp: fields.get_i64(),
            current_txn_first_offset: None,
            history_complete: fields.get_u8() != 0,
            has_seen_epoch_begin: fields.get_u8() != 0,
            batches: (0..usize::from(fields.get_u8()).min(RETAINED_BATCHES))
                .map(|_| BatchMetadata {
                    last_sequence: fields.get_i32(),
                    last_offset: fields.get_i64(),
                    offset_delta: fields.get_i32(),
                    timestamp: fields.get_i64(),
                })
                .collect(),
        }
    }

    /// Notes that the log may have batches of this epoch before the known ones.
    pub(super) fn doubt_history(&mut self) {
        self.history_complete = false;
    }

    /// The last batches of this epoch, oldest first.
    pub fn batches(&self) -> &[BatchMetadata] {
        &self.batches
    }

    /// The last batch of this epoch.
    pub fn last_batch(&self) -> Option<&BatchMetadata> {
        self.batches.last()
    }

    /// Sequence number of the last record of this epoch, -1 if there is none.
    pub fn last_sequence(&self) -> i32 {
        self.last_batch()
            .map_or(NO_SEQUENCE, |batch| batch.last_sequence)
    }

    /// Whether the sequence of the producer's next batch in this epoch is known. A marker alone does not tell it: the
    /// batches before the marker may have been deleted or compacted away, or their producer may have expired since.
    pub(super) fn knows_next_sequence(&self) -> bool {
        self.has_seen_epoch_begin || !self.batches.is_empty()
    }

    /// Offset of the last data record of this epoch, if there is one.
    pub(crate) fn last_data_offset(&self) -> Option<i64> {
        self.last_batch().map(|batch| batch.last_offset)
    }

    /// Whether the producer's last five batches are known, or all there are of its epoch, so that a retry can be
    /// recognised without searching the log. A snapshot restores only the last one.
    pub(crate) fn is_history_complete(&self) -> bool {
        self.history_complete || self.batches.len() == RETAINED_BATCHES
    }

    /// The remembered batch with the same epoch and sequence range as `header`, if there is one.
    ///
    /// A transactional batch can only repeat one of the open transaction. librdkafka reuses the sequences of a batch that
    /// was written but still waited for its retry when the transaction aborted. Acknowledging the new records as
    /// duplicates of the aborted ones would lose them.
    pub(super) fn find_duplicate(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        if header.producer_epoch != self.producer_epoch {
            return None;
        }
        let last_sequence = header.last_sequence();
        self.batches
            .iter()
            .rev()
            .find(|batch| {
                batch.last_sequence == last_sequence
                    && batch.first_sequence() == header.base_sequence
            })
            .filter(|batch| {
                let first_offset = self.current_txn_first_offset;
                !header.is_transactional()
                    || first_offset.is_some_and(|first| first <= batch.last_offset)
            })
            .copied()
    }

    /// Remembers a data batch of `epoch`, and forgets the oldest if five are known.
    pub(super) fn add_batch(&mut self, epoch: i16, batch: BatchMetadata) {
        self.set_epoch(epoch);
        if self.batches.len() == RETAINED_BATCHES {
            self.batches.remove(0);
        }
        self.batches.reserve_exact(1);
        self.batches.push(batch);
        self.last_timestamp = batch.timestamp;
    }

    /// Applies a transaction marker: closes the open transaction, and takes the marker's epochs and timestamp.
    pub(super) fn end_transaction(&mut self, epoch: i16, coordinator_epoch: i32, timestamp: i64) {
        let begins_epoch = epoch > self.producer_epoch && self.current_txn_first_offset.is_some();
        self.set_epoch(epoch);
        self.has_seen_epoch_begin |= begins_epoch;
        self.coordinator_epoch = coordinator_epoch;
        self.last_timestamp = timestamp;
        self.current_txn_first_offset = None;
    }

    /// Takes the epoch and timestamp of a marker that compaction has emptied, unless its epoch is older.
    pub(super) fn advance_epoch(&mut self, epoch: i16, timestamp: i64) {
        if epoch >= self.producer_epoch {
            self.set_epoch(epoch);
            self.last_timestamp = timestamp;
        }
    }

    /// Switches to `epoch`. If that is a change, the batches are forgotten, since each epoch has its own sequences.
    fn set_epoch(&mut self, epoch: i16) {
        if epoch != self.producer_epoch {
            self.producer_epoch = epoch;
            self.batches = Vec::new();
            self.history_complete = true;
            self.has_seen_epoch_begin = false;
        }
    }

    /// Puts the `older` batches that a search of the log has found (oldest first) before the known ones, and marks the
    /// history as complete.
    pub(super) fn complete_history(&mut self, older: &[BatchMetadata]) {
        debug_assert!(
            self.batches.len() <= RETAINED_BATCHES,
            "a producer has too many batches"
        );
        let room = RETAINED_BATCHES - self.batches.len();
        let kept = &older[older.len().saturating_sub(room)..];
        self.batches.splice(0..0, kept.iter().copied());
        self.batches.shrink_to_fit();
        self.history_complete = true;
    }
}
