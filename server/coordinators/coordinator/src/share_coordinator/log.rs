//! `__share_group_state` on the partitions that this broker hosts.

use std::collections::BTreeSet;

use highwater_storage::record_batch::{Compression, RecordBatchBuilder};
use kafka_protocol::ResponseError;
use parking_lot::Mutex;

use crate::share_coordinator::records::{RecordError, ShareRecord};
use crate::share_coordinator::state::{Append, ShareShard};
use crate::{Appended, Commit, CoordinatorLog, LoadedChunk, ReplicatedLog};

pub(crate) struct ShareLog {
    pub(crate) log: ReplicatedLog,
    pub(crate) compression: Compression,
    /// The partitions and offsets of the records of an unknown type that were skipped during loading.
    pub(crate) unknown: Mutex<BTreeSet<(i32, i64)>>,
}

impl ShareLog {
    /// Moves the log start up to `offset`, but not past a record of an unknown type, which no snapshot replaces. Waits
    /// for the disk.
    pub(crate) fn prune(&self, partition: i32, offset: i64) {
        let pruned = self.log.start_offset(partition).and_then(|start_offset| {
            let below = (partition, start_offset)..(partition, offset.max(start_offset));
            let unknown = self.unknown.lock().range(below).next().copied();
            (self.log).delete_before(partition, unknown.map_or(offset, |(_, at)| at))
        });
        match pruned {
            // The next leader prunes.
            Ok(()) | Err(ResponseError::NotLeaderOrFollower) => {}
            Err(error) => {
                tracing::warn!(partition, offset, %error, "cannot prune old records from __share_group_state");
            }
        }
    }

    fn append_batch(
        &self,
        partition: i32,
        leader_epoch: i32,
        appends: &[Append],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let mut batch = RecordBatchBuilder::new().compression(self.compression);
        for Append { record, .. } in appends {
            batch.append(now_ms, Some(&record.key()), record.value().as_deref());
        }
        let batch = batch.build().map_err(|error| {
            tracing::error!(%error, "a batch of share state cannot be built");
            ResponseError::UnknownServerError
        })?;
        // Ignore `max.message.bytes`: a state has its own size limit, and a snapshot cannot be split.
        (self.log).append_of_any_size(partition, leader_epoch, &batch, now_ms)
    }
}

impl CoordinatorLog<ShareShard> for ShareLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        append: &Append,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let appends = std::slice::from_ref(append);
        self.append_batch(partition, leader_epoch, appends, now_ms)
    }

    fn shareable_bytes(&self, append: &Append) -> Option<usize> {
        append.is_shareable().then(|| append.record.size())
    }

    fn append_shared(
        &self,
        partition: i32,
        leader_epoch: i32,
        appends: &[Append],
        now_ms: i64,
    ) -> Option<Vec<Appended>> {
        let batch = self.append_batch(partition, leader_epoch, appends, now_ms);
        let mut batch = batch.ok()?;
        // Commits are reported in order, so only the first record has to wait.
        let each = (0..appends.len() as i64).map(|index| Appended {
            base_offset: batch.base_offset + index,
            commit: batch.commit.take(),
        });
        Some(each.collect())
    }

    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<ShareRecord>, ResponseError> {
        if from_offset == 0 {
            self.unknown.lock().retain(|(of, _)| *of != partition);
        }
        let chunk = self.log.read(partition, from_offset, |header, record| {
            if header.is_control() {
                return Ok(None);
            }
            let (offset, key) = (record.offset, record.key.as_deref().unwrap_or_default());
            match ShareRecord::decode(key, record.value.as_deref()) {
                Ok(record) => Ok(Some(record)),
                Err(error @ RecordError::Type(_)) => {
                    tracing::warn!(
                        partition, offset, %error,
                        "skipping a record of unknown type in __share_group_state; the log is not pruned beyond it"
                    );
                    self.unknown.lock().insert((partition, offset));
                    Ok(None)
                }
                // Fail the load. Skipping the record would redeliver records that were already accepted.
                Err(error) => {
                    tracing::error!(partition, offset, %error, "a record of share state cannot be read");
                    Err(ResponseError::CorruptMessage)
                }
            }
        })?;
        // The log start has passed the position of this load, by a prune that the previous shard began. The load may
        // have missed a tombstone, so it must fail.
        if (1..self.log.start_offset(partition)?).contains(&from_offset) {
            return Err(ResponseError::NotCoordinator);
        }
        Ok(chunk)
    }

    fn is_empty(&self, partition: i32) -> bool {
        self.log.is_empty(partition)
    }

    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        self.log.commit_of_end(partition, leader_epoch)
    }
}
