//! The walk over what a fetch has returned for one partition: its batches, their transactions, and their records.
//! [`replay`] follows the schema registry's topic with it.

pub mod replay;

use std::ops::ControlFlow;

use bytes::Bytes;
use highwater_storage::record_batch::{
    AbortedTransactions, BatchError, BatchFate, BatchHeader, Batches, RecordReader, verify_crc,
};
use kafka_protocol::messages::fetch_response::PartitionData;

/// The producer id and the first offset of each transaction that the leader reports as aborted.
pub fn aborted(data: &PartitionData) -> impl Iterator<Item = (i64, i64)> {
    let aborted = data.aborted_transactions.iter().flatten();
    aborted.map(|it| (it.producer_id.0, it.first_offset))
}

/// The whole batches, in the order of the log. A leader may cut off the last one, which is left out. A damaged header
/// is an error and ends the walk, since the next batch cannot be found.
pub struct FetchedBatches {
    rest: Bytes,
    aborted: AbortedTransactions,
}

impl FetchedBatches {
    pub fn new(bytes: Bytes, aborted: impl IntoIterator<Item = (i64, i64)>) -> Self {
        Self {
            rest: bytes,
            aborted: AbortedTransactions::new(aborted),
        }
    }

    pub fn of(data: &PartitionData) -> Self {
        Self::new(data.records.clone().unwrap_or_default(), aborted(data))
    }
}

impl Iterator for FetchedBatches {
    type Item = Result<FetchedBatch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        let header = match Batches::new(&self.rest).next()? {
            Ok((header, _)) => header,
            Err(error) => {
                self.rest.clear();
                return Some(Err(error));
            }
        };
        let bytes = self.rest.split_to(header.size_in_bytes());
        // Only a control batch that cannot be opened fails here, and it fails again when it is walked.
        let fate = self.aborted.judge(&header, &bytes);
        Some(Ok(FetchedBatch {
            header,
            fate: fate.unwrap_or(BatchFate::Control),
            bytes,
        }))
    }
}

/// A batch whose records can be reached only through a check of its checksum.
pub struct FetchedBatch {
    pub header: BatchHeader,
    pub fate: BatchFate,
    bytes: Bytes,
}

impl FetchedBatch {
    /// The batch, if a consumer gets its records. The others are checked too, because a damaged marker would hide the
    /// producer's later transactions.
    pub fn committed(&self) -> Result<Option<&Bytes>, BatchError> {
        verify_crc(&self.bytes)?;
        match self.fate {
            BatchFate::Plain | BatchFate::Committed => Ok(Some(&self.bytes)),
            BatchFate::Control => RecordReader::new(&self.bytes).map(|_| None),
            BatchFate::Aborted | BatchFate::CommitMarker | BatchFate::AbortMarker => Ok(None),
        }
    }

    /// Calls `visit` with the offset and the timestamp of each record that a consumer gets, and a reader at that record.
    pub fn walk<B>(
        &self,
        mut visit: impl FnMut(i64, i64, &mut RecordReader<'_>) -> Result<ControlFlow<B>, BatchError>,
    ) -> Result<ControlFlow<B>, BatchError> {
        if let Some(bytes) = self.committed()? {
            let mut reader = RecordReader::new(bytes)?;
            while let Some((offset, timestamp)) = reader.advance()? {
                if let stop @ ControlFlow::Break(_) = visit(offset, timestamp, &mut reader)? {
                    return Ok(stop);
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// A reader of the records, even if they are aborted or control records.
    pub fn reader(&self) -> Result<RecordReader<'_>, BatchError> {
        verify_crc(&self.bytes)?;
        RecordReader::new(&self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};

    use super::*;

    /// An aborted record, its marker, and a committed record of the same producer.
    fn log() -> [Vec<u8>; 3] {
        let data = |offset| {
            let mut builder = RecordBatchBuilder::new()
                .base_offset(offset)
                .producer(9, 0, 0)
                .transactional();
            builder.append(1, None, Some(b"value"));
            builder
        };
        let abort = EndTransactionMarker {
            is_commit: false,
            coordinator_epoch: 0,
        };
        let marker = RecordBatchBuilder::end_transaction(abort, 9, 0, 1).base_offset(1);
        [data(0), marker, data(2)].map(|it| it.build().unwrap().to_vec())
    }

    fn offsets(log: &[Vec<u8>]) -> Result<Vec<i64>, BatchError> {
        let mut offsets = Vec::new();
        for batch in FetchedBatches::new(log.concat().into(), [(9, 0)]) {
            let _: ControlFlow<()> = batch?.walk(|offset, _, _| {
                offsets.push(offset);
                Ok(ControlFlow::Continue(()))
            })?;
        }
        Ok(offsets)
    }

    #[test]
    fn only_committed_records_of_whole_batches_are_visited() {
        let mut log = log();
        assert_eq!(offsets(&log).unwrap(), [2]);
        log[2].pop();
        assert_eq!(offsets(&log).unwrap(), [0; 0]);
    }

    #[test]
    fn damage_in_any_kind_of_batch_is_an_error() {
        const MAGIC: usize = 16;
        const FIRST_RECORD: usize = 61;
        for batch in 0..3 {
            for byte in [MAGIC, FIRST_RECORD] {
                let mut log = log();
                log[batch][byte] ^= 0x40;
                assert!(offsets(&log).is_err(), "byte {byte} of batch {batch}");
            }
        }
    }
}
