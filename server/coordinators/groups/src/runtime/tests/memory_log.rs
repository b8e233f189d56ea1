//! The offsets log of the tests.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use highwater_coordinator::{Appended, Commit, LoadedChunk};
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::offsets_log::OffsetsLog;
use crate::records::GroupRecord;
use crate::state::{ReplayedRecord, TransactionalBatch};

/// A log in memory. Batches are committed at once, or when the high watermark is moved.
pub(super) struct MemoryLog {
    pub(super) partitions: Mutex<BTreeMap<i32, Vec<ReplayedRecord>>>,
    high_watermark: Option<watch::Sender<i64>>,
    pub(super) error: Mutex<Option<ResponseError>>,
    /// The most records that a batch may have.
    pub(super) max_batch_records: Mutex<Option<usize>>,
    /// The count of records of each batch.
    pub(super) batches: Mutex<Vec<usize>>,
}

impl MemoryLog {
    pub(super) fn new(high_watermark: Option<watch::Sender<i64>>) -> Arc<Self> {
        Arc::new(MemoryLog {
            partitions: Mutex::default(),
            high_watermark,
            error: Mutex::default(),
            max_batch_records: Mutex::default(),
            batches: Mutex::default(),
        })
    }

    fn push(
        &self,
        partition: i32,
        records: Vec<ReplayedRecord>,
    ) -> Result<Appended, ResponseError> {
        if let Some(error) = self.error.lock().take() {
            return Err(error);
        }
        if records.len() > self.max_batch_records.lock().unwrap_or(usize::MAX) {
            return Err(ResponseError::MessageTooLarge);
        }
        self.batches.lock().push(records.len());
        let mut partitions = self.partitions.lock();
        let log = partitions.entry(partition).or_default();
        let base_offset = log.len() as i64;
        log.extend(records);
        let end_offset = log.len() as i64;
        let commit = self.high_watermark.as_ref().map(|high_watermark| {
            let mut high_watermark = high_watermark.subscribe();
            async move {
                let reached = high_watermark
                    .wait_for(|reached| *reached >= end_offset)
                    .await;
                reached
                    .map(drop)
                    .map_err(|_| ResponseError::NotLeaderOrFollower)
            }
            .boxed()
        });
        Ok(Appended {
            base_offset,
            commit,
        })
    }
}

impl OffsetsLog for MemoryLog {
    fn append(
        &self,
        partition: i32,
        _: i32,
        transaction: Option<TransactionalBatch>,
        records: &[&GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = records.iter().copied().cloned();
        let records = match transaction {
            Some(batch) => batch.replayed(records.collect()),
            None => records
                .map(|it| ReplayedRecord::Plain(it, now_ms))
                .collect(),
        };
        self.push(partition, records)
    }

    fn max_batch_bytes(&self, _: i32) -> Result<usize, ResponseError> {
        Ok(usize::MAX)
    }

    fn commit_of_end(&self, _: i32, _: i32) -> Result<Option<Commit>, ResponseError> {
        Ok(None)
    }

    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<ReplayedRecord>, ResponseError> {
        // One record at a time, so that loading takes several reads.
        let partitions = self.partitions.lock();
        let log = partitions
            .get(&partition)
            .map(Vec::as_slice)
            .unwrap_or_default();
        let mut chunk = LoadedChunk::default();
        if let Some(record) = log.get(from_offset as usize) {
            chunk.records.push((from_offset, record.clone()));
            chunk.next_offset = Some(from_offset + 1);
        }
        Ok(chunk)
    }

    fn is_empty(&self, partition: i32) -> bool {
        self.partitions
            .lock()
            .get(&partition)
            .is_none_or(Vec::is_empty)
    }
}
