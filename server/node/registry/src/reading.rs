//! Turns fetched batches into changes, and notices what compaction has removed from them.
//!
//! A reader that has seen a schema must also see its tombstone, which compaction removes after `delete.retention.ms`.
//! So a state is continued only by records without gaps. A replay from the start does meet gaps. If it was slow, or
//! its broker was frozen in the middle, it is repeated to see whether new gaps have appeared behind it.

use bytes::Bytes;
use highwater_storage::record_batch::{
    AbortedTransactions, BatchFate, Batches, RecordReader, verify_crc,
};
use highwater_subjects::{Change, TOPIC};
use kafka_protocol::messages::fetch_response::PartitionData;
use tokio::sync::mpsc;

use crate::failure::{Failure, Result};
use crate::topic::Position;

/// A key or value is cut off here, and is then unreadable.
const MAX_FIELD_BYTES: usize = 16 << 20;
/// The bytes of records whose changes are handed over at once. A compressed batch can hold far more.
const CHUNK_BYTES: usize = 128 << 10;

/// How far a replay has come.
#[derive(Clone, Copy)]
pub(crate) struct Progress {
    pub(crate) position: Position,
    pub(crate) gaps: Gaps,
}

/// The offsets without a record that a replay has passed. By default, none is allowed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Gaps {
    allowed_before: i64,
    count: i64,
}

impl Gaps {
    /// For a replay from the start of a topic that ends at `end`.
    pub(crate) fn allowed_before(end: i64) -> Self {
        Self {
            allowed_before: end,
            count: 0,
        }
    }

    /// Adds those among `offsets`, which have so many `records`. `None` if they are not allowed.
    fn with(self, offsets: std::ops::Range<i64>, records: i32) -> Option<Self> {
        let missing = offsets.end - offsets.start - i64::from(records);
        let count = self.count + missing;
        (missing == 0 || offsets.end <= self.allowed_before).then_some(Self { count, ..self })
    }

    /// Whether a replay from the start may have read a record and missed its tombstone. `previous` are the gaps of the
    /// replay just before it. The retention counts by half, since it begins when the cleaner does.
    pub(crate) fn may_hide_tombstone(
        self,
        previous: Option<Self>,
        took_ms: i64,
        retention_ms: i64,
    ) -> bool {
        self.count > 0 && took_ms >= retention_ms / 2 && previous != Some(self)
    }
}

/// Turns the records of one fetch into changes.
pub(crate) struct Reading {
    sender: mpsc::Sender<Vec<Change>>,
    chunk: Vec<Change>,
    chunk_bytes: usize,
}

impl Reading {
    pub(crate) fn new(sender: mpsc::Sender<Vec<Change>>) -> Self {
        Self {
            sender,
            chunk: Vec::new(),
            chunk_bytes: 0,
        }
    }

    /// Returns `None` at a gap that is not allowed. A damaged batch is an error: skipping it could give its ids to other
    /// schemas.
    pub(crate) fn fetch(
        mut self,
        fetched: PartitionData,
        from: Progress,
    ) -> Result<Option<Progress>> {
        let Progress {
            mut position,
            mut gaps,
        } = from;
        let batches = &fetched.records.unwrap_or_default();
        let aborted = fetched.aborted_transactions.iter().flatten();
        let mut aborted =
            AbortedTransactions::new(aborted.map(|it| (it.producer_id.0, it.first_offset)));
        // The last batch of a fetch may be incomplete.
        for (header, batch) in Batches::new(batches).map_while(Result::ok) {
            let next_offset = header.last_offset() + 1;
            match gaps.with(position.offset..next_offset, header.records_count) {
                Some(more) => gaps = more,
                None => return Ok(None),
            }
            let batch = batches.slice_ref(batch);
            let fate = aborted.judge(&header, &batch).map_err(Failure::unusable)?;
            if matches!(fate, BatchFate::Plain | BatchFate::Committed) {
                self.batch(&batch, position.offset)?;
            }
            (position.offset, position.last_epoch) = (next_offset, header.partition_leader_epoch);
        }
        self.hand_over().map(|()| Some(Progress { position, gaps }))
    }

    fn batch(&mut self, batch: &Bytes, from: i64) -> Result<()> {
        let damaged =
            |error| Failure::unusable(format!("the batch at offset {from} is damaged: {error}"));
        verify_crc(batch).map_err(damaged)?;
        let mut reader = RecordReader::new(batch).map_err(damaged)?;
        while let Some(record) = reader.next_record(MAX_FIELD_BYTES).map_err(damaged)? {
            let offset = record.offset;
            let [key, value] = [record.key, record.value].map(Option::unwrap_or_default);
            self.chunk_bytes += key.len() + value.len();
            match Change::read(&key, &value) {
                Ok(change) => self.chunk.push(change),
                Err(it) => {
                    tracing::warn!(
                        reason = it.to_string(),
                        "skipping offset {offset} of {TOPIC}"
                    )
                }
            }
            if self.chunk_bytes > CHUNK_BYTES {
                self.hand_over()?;
            }
        }
        Ok(())
    }

    fn hand_over(&mut self) -> Result<()> {
        self.chunk_bytes = 0;
        let sent = self.sender.blocking_send(std::mem::take(&mut self.chunk));
        sent.map_err(Failure::unusable)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_replay_from_the_start_passes_gaps_and_only_those_that_were_there_before() {
        assert!(Gaps::default().with(5..8, 3).is_some());
        assert!(Gaps::default().with(5..8, 2).is_none());
        assert!(Gaps::allowed_before(8).with(5..8, 0).is_some());
        assert!(Gaps::allowed_before(8).with(8..10, 1).is_none());
    }

    #[test]
    fn a_slow_replay_is_repeated_until_it_meets_no_new_gaps() {
        let [none, one, two] =
            [9, 8, 7].map(|records| Gaps::allowed_before(9).with(0..9, records).unwrap());
        assert!(!none.may_hide_tombstone(None, 100, 100));
        assert!(!one.may_hide_tombstone(None, 1, 100));
        assert!(one.may_hide_tombstone(None, 100, 100));
        assert!(two.may_hide_tombstone(Some(one), 100, 100));
        assert!(!two.may_hide_tombstone(Some(two), 100, 0));
    }
}
