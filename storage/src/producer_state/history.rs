//! Finding the batches of a producer that a snapshot does not hold.
//!
//! A snapshot has each producer's last batch alone (Kafka's format). A client that repeats an older
//! one after a restart must still get the original's offset, so the log is asked for the others, but
//! only then: once per producer and start at most.

use std::collections::VecDeque;

use super::entry::{BatchMetadata, ProducerStateEntry, RETAINED_BATCHES};
use crate::record_batch::BatchHeader;

/// A search for a producer's older batches.
///
/// Feed it the headers of whole segments, the newest segment first and each from its start on, until
/// [`HistoryScan::is_done`] says so or no segment is left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryScan {
    producer_id: i64,
    producer_epoch: i16,
    /// Only batches that end before this offset are wanted.
    before_offset: i64,
    wanted: usize,
    /// Older segments' batches come later: each segment's go before all found before.
    found: VecDeque<BatchMetadata>,
    in_segment: VecDeque<BatchMetadata>,
    epoch_began: bool,
}

impl HistoryScan {
    /// A search for the batches before the oldest one that `entry` knows; `None` if it knows none.
    pub(crate) fn new(producer_id: i64, entry: &ProducerStateEntry) -> Option<Self> {
        debug_assert!(
            !entry.is_history_complete(),
            "a complete history is searched for"
        );
        let oldest = entry.batches().first()?;
        Some(Self {
            producer_id,
            producer_epoch: entry.producer_epoch,
            before_offset: oldest.first_offset(),
            wanted: RETAINED_BATCHES - entry.batches().len(),
            found: VecDeque::new(),
            in_segment: VecDeque::new(),
            epoch_began: false,
        })
    }

    /// The producer whose batches are looked for.
    pub fn producer_id(&self) -> i64 {
        self.producer_id
    }

    /// The offset below which the search for the producer's older batches must look. The caller scans the segment that
    /// holds the offset before it, then older ones.
    pub fn before_offset(&self) -> i64 {
        self.before_offset
    }

    /// Takes the next batch header of the segment that is being searched for a producer's older batches, and remembers
    /// it if it is a data batch of that producer and epoch.
    pub fn observe(&mut self, header: &BatchHeader) {
        if header.producer_id != self.producer_id || header.base_offset >= self.before_offset {
            return;
        }
        if header.producer_epoch != self.producer_epoch {
            // A batch of an older epoch, so no batch before it can be of the wanted one.
            self.epoch_began = true;
            self.in_segment.clear();
            return;
        }
        if header.is_control() {
            return;
        }
        if self.in_segment.len() == self.wanted {
            self.in_segment.pop_front();
        }
        self.in_segment.push_back(BatchMetadata::of(header));
    }

    /// Ends the current segment. The next headers must come from an older one.
    pub(crate) fn end_segment(&mut self) {
        while self.found.len() < self.wanted {
            let Some(batch) = self.in_segment.pop_back() else {
                break;
            };
            self.epoch_began |= batch.first_sequence() == 0;
            self.found.push_front(batch);
        }
        self.in_segment.clear();
    }

    /// Whether older segments cannot add anything.
    pub fn is_done(&self) -> bool {
        self.epoch_began || self.found.len() >= self.wanted
    }

    /// The first offset of the oldest batch that was found.
    pub(crate) fn oldest_offset(&self) -> Option<i64> {
        self.found.front().map(BatchMetadata::first_offset)
    }

    /// Whether `entry`, which may have changed since the search began, lacks the batches that it looks for.
    pub(crate) fn completes(&self, entry: &ProducerStateEntry) -> bool {
        let oldest = entry.batches().first().map(BatchMetadata::first_offset);
        !entry.is_history_complete()
            && (entry.producer_epoch, oldest) == (self.producer_epoch, Some(self.before_offset))
    }

    /// The batches that were found, oldest first.
    pub(super) fn into_batches(self) -> Vec<BatchMetadata> {
        self.found.into()
    }
}
