//! `__transaction_state` on the partitions that this broker hosts.

use highwater_storage::TxnCheck;
use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::ResponseError;

use crate::transactions::records::{RecordError, TransactionRecord};
use crate::transactions::state::{Append, TransactionShard};
use crate::{
    Appended, Commit, CoordinatorLog, LoadedChunk, RecordSize, ReplicatedLog, append_batches,
    cut_into_batches, room_for_largest,
};

pub(crate) struct TransactionLog(pub(crate) ReplicatedLog);

impl CoordinatorLog<TransactionShard> for TransactionLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        append: &Append,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let mut max_bytes = self.0.max_batch_bytes(partition)?;
        let records = Vec::from_iter(append.records().map(|record| encode(record, max_bytes)));
        let sizes = records
            .iter()
            .map(|(key, value)| record_size(key, value.as_deref()));
        let sizes = Vec::from_iter(sizes);
        let is_growth = append.is_growth();
        if !is_growth {
            max_bytes = max_bytes.max(room_for_largest(&sizes));
        }
        append_batches(cut_into_batches(&sizes, max_bytes)?, &|range| {
            let mut batch = RecordBatchBuilder::new();
            for (key, value) in &records[range] {
                batch.append(now_ms, Some(key), value.as_deref());
            }
            let batch = batch.build().map_err(|error| {
                tracing::error!(%error, "a batch of transaction records cannot be built");
                ResponseError::UnknownServerError
            })?;
            if is_growth {
                self.0
                    .append(partition, leader_epoch, &batch, TxnCheck::None, now_ms)
            } else {
                (self.0).append_of_any_size(partition, leader_epoch, &batch, now_ms)
            }
        })
    }

    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<TransactionRecord>, ResponseError> {
        self.0.read(partition, from_offset, |header, record| {
            if header.is_control() {
                return Ok(None);
            }
            let (offset, key) = (record.offset, record.key.as_deref().unwrap_or_default());
            match TransactionRecord::decode(key, record.value.as_deref()) {
                Ok(record) => {
                    if record.is_unreadable {
                        tracing::warn!(
                            partition, offset, id = &*record.id,
                            "a transactional id has a record of a later release, which this Highwater version cannot read"
                        );
                    }
                    Ok(Some(record))
                }
                Err(error @ RecordError::Type(_)) => {
                    tracing::warn!(partition, offset, %error, "skipping a record of unknown type in __transaction_state");
                    Ok(None)
                }
                // Fail the load. Continuing from an older record could abort a transaction that was committed.
                Err(error) => {
                    tracing::error!(partition, offset, %error, "a transaction record cannot be read");
                    Err(ResponseError::CorruptMessage)
                }
            }
        })
    }

    fn is_empty(&self, partition: i32) -> bool {
        self.0.is_empty(partition)
    }

    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        self.0.commit_of_end(partition, leader_epoch)
    }
}

/// The key and the value of `record`. Its outcomes are left out if they do not fit into a batch of `max_bytes`: the
/// producer's next transaction may be in the same append, and must not be refused for them.
fn encode(record: &TransactionRecord, max_bytes: usize) -> (Vec<u8>, Option<Vec<u8>>) {
    let (key, value) = (record.key(), record.value());
    if room_for_largest(&[record_size(&key, value.as_deref())]) > max_bytes {
        return (key, record.value_without_outcomes());
    }
    (key, value)
}

fn record_size(key: &[u8], value: Option<&[u8]>) -> RecordSize {
    RecordSize {
        bytes: key.len() + value.map_or(0, <[u8]>::len),
        begins_unit: true,
    }
}
