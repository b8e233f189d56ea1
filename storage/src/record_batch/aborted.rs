//! Which batches of a fetch belong to aborted transactions (KIP-98).

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{BatchError, BatchHeader, ControlRecord, RecordReader};

/// What a batch is to a reader of committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BatchFate {
    /// Records of no transaction.
    Plain,
    /// Records of a transaction that is not among the aborted ones.
    Committed,
    /// Records of an aborted transaction.
    Aborted,
    /// The end of a committed transaction.
    CommitMarker,
    /// The end of an aborted transaction.
    AbortMarker,
    /// Another control batch, or a marker that compaction has emptied.
    Control,
}

/// Walks along the batches of one fetch. A producer's batches are aborted from the first offset of an aborted
/// transaction up to that producer's next abort marker.
#[derive(Debug)]
pub struct AbortedTransactions {
    /// The first offset and the producer of the transactions that begin after the batches so far.
    ahead: BTreeSet<(i64, i64)>,
    /// The producers whose aborted transaction has begun and not ended.
    aborting: BTreeSet<i64>,
}

impl AbortedTransactions {
    /// Takes the producer id and the first offset of each aborted transaction, in any order.
    pub fn new(aborted: impl IntoIterator<Item = (i64, i64)>) -> Self {
        let aborted = aborted.into_iter();
        AbortedTransactions {
            ahead: aborted.map(|(producer, first)| (first, producer)).collect(),
            aborting: BTreeSet::new(),
        }
    }

    /// Classifies the next batch for a `read_committed` reader: as plain, committed or aborted data, a commit or abort
    /// marker, or another control batch. It must be given every batch, in the order of the log.
    ///
    /// # Errors
    /// When a control batch cannot be decompressed.
    pub fn judge(&mut self, header: &BatchHeader, batch: &Bytes) -> Result<BatchFate, BatchError> {
        while let Some(&(first, producer)) = self.ahead.first()
            && first <= header.last_offset()
        {
            self.ahead.pop_first();
            self.aborting.insert(producer);
        }
        if !header.is_control() {
            return Ok(if !header.is_transactional() {
                BatchFate::Plain
            } else if self.aborting.contains(&header.producer_id) {
                BatchFate::Aborted
            } else {
                BatchFate::Committed
            });
        }
        let Ok(Some(record)) = RecordReader::new(batch)?.next_record(1024) else {
            return Ok(BatchFate::Control);
        };
        let control = ControlRecord::parse(record.key.as_deref(), record.value.as_deref());
        Ok(match control {
            Ok(ControlRecord::EndTransaction(marker)) if marker.is_commit => {
                BatchFate::CommitMarker
            }
            Ok(ControlRecord::EndTransaction(_)) => {
                self.aborting.remove(&header.producer_id);
                BatchFate::AbortMarker
            }
            _ => BatchFate::Control,
        })
    }
}
