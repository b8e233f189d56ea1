//! A coordinator's topic on the partitions that this broker hosts.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::FutureExt;
use highwater_error_code::ErrorCode;
use highwater_replication::runtime::commit_wait::CommitWait;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{AppendOptions, AppendPlace, Partition, RoleView};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::{BatchHeader, Batches, Record, RecordReader, verify_crc};
use highwater_storage::{AppendOrigin, LeaderEpoch, TxnCheck};
use kafka_protocol::ResponseError;

use crate::log::{Appended, Commit, LoadedChunk};

/// The methods of [`CoordinatorLog`](crate::CoordinatorLog) on bytes; a coordinator adds the encoding of its records.
pub struct ReplicatedLog {
    replicas: Arc<ReplicaManager>,
    topic: &'static str,
    load_buffer_bytes: usize,
}

impl ReplicatedLog {
    /// The default number of bytes per read while loading. The decoded records need several times as much memory.
    pub fn default_load_bytes() -> usize {
        (highwater_host::process_memory() / 256).min(5 * 1024 * 1024)
    }

    /// Creates a log over the hosted partitions of `topic`, which are read `load_buffer_bytes` at a time.
    pub fn new(
        replicas: Arc<ReplicaManager>,
        topic: &'static str,
        load_buffer_bytes: usize,
    ) -> Self {
        ReplicatedLog {
            replicas,
            topic,
            load_buffer_bytes,
        }
    }

    fn partition(&self, partition: i32) -> Result<Arc<Partition>, ResponseError> {
        let hosted = self.replicas.partition(self.topic, partition);
        hosted.map_err(|error| error.error_code())
    }

    /// The size of the largest batch that the partition accepts.
    pub fn max_batch_bytes(&self, partition: i32) -> Result<usize, ResponseError> {
        let config = self.partition(partition)?.log().config();
        Ok(config.max_message_bytes.min(config.segment_bytes as usize))
    }

    /// Appends one record batch, if it passes `check`.
    pub fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        batch: &Bytes,
        check: TxnCheck,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let origin = AppendOrigin::Coordinator;
        self.append_as(origin, partition, leader_epoch, batch, check, now_ms)
    }

    /// Appends one record batch regardless of `max.message.bytes`, as the controller does. Use this only for records
    /// that can be neither split nor dropped, and that are about as large as a batch that was already accepted.
    pub(crate) fn append_of_any_size(
        &self,
        partition: i32,
        leader_epoch: i32,
        batch: &Bytes,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let (origin, check) = (AppendOrigin::Controller, TxnCheck::None);
        self.append_as(origin, partition, leader_epoch, batch, check, now_ms)
    }

    fn append_as(
        &self,
        origin: AppendOrigin,
        partition: i32,
        leader_epoch: i32,
        batch: &Bytes,
        check: TxnCheck,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let partition = self.partition(partition)?;
        let end_offset = partition.log().log_end_offset();
        let options = AppendOptions {
            origin,
            check,
            place: AppendPlace::InEpoch(LeaderEpoch(leader_epoch)),
            ..AppendOptions::new(Acks::All)
        };
        let appended = partition.append_as_leader(batch, options, now_ms);
        match appended.map_err(|error| error.error_code()) {
            Ok(appended) => Ok(Appended {
                base_offset: appended.info.base_offset,
                commit: appended.commit.map(commit),
            }),
            // If the disk has failed after the write, the batch is in the log, so report a failed commit and not a refusal.
            Err(error) if partition.log().log_end_offset() != end_offset => Ok(Appended {
                base_offset: end_offset,
                commit: Some(std::future::ready(Err(error)).boxed()),
            }),
            Err(error) => Err(error),
        }
    }

    /// Reads the next chunk of records through `decode`, which returns `None` to skip a record and an error to fail the
    /// load.
    pub fn read<R>(
        &self,
        partition: i32,
        from_offset: i64,
        mut decode: impl FnMut(&BatchHeader, Record) -> Result<Option<R>, ResponseError>,
    ) -> Result<LoadedChunk<R>, ResponseError> {
        let partition = self.partition(partition)?;
        let log = partition.log();
        let from_offset = from_offset.max(log.log_start_offset());
        let log_end_offset = log.log_end_offset();
        let mut chunk = LoadedChunk::default();
        if from_offset >= log_end_offset {
            return Ok(chunk);
        }
        let read = log
            .read_copy(from_offset, self.load_buffer_bytes, log_end_offset)
            .map_err(|error| error.error_code())?;
        let (mut next_offset, mut decoded_bytes) = (from_offset, 0);
        for batch in Batches::new(&read.records) {
            let corrupt = |error| {
                let partition = partition.topic_partition();
                tracing::error!(%partition, offset = next_offset, %error, "a coordinator's batch cannot be read");
                ResponseError::CorruptMessage
            };
            let (header, bytes) = batch.map_err(corrupt)?;
            verify_crc(bytes).map_err(corrupt)?;
            let bytes = read.records.slice_ref(bytes);
            let mut records = RecordReader::new(&bytes).map_err(corrupt)?;
            while let Some(record) = records.next_record(usize::MAX).map_err(corrupt)? {
                let offset = record.offset;
                let fields = record.key.iter().chain(&record.value);
                decoded_bytes += fields.map(Bytes::len).sum::<usize>();
                if offset >= from_offset
                    && let Some(decoded) = decode(&header, record)?
                {
                    chunk.records.push((offset, decoded));
                }
            }
            next_offset = header.next_offset();
            // Compressed batches can hold many times the buffer.
            if decoded_bytes >= self.load_buffer_bytes && next_offset > from_offset {
                break;
            }
        }
        // Without progress there is nothing more to read.
        chunk.next_offset =
            Some(next_offset).filter(|offset| (from_offset + 1..log_end_offset).contains(offset));
        Ok(chunk)
    }

    /// The offset of the first record that can be read.
    pub fn start_offset(&self, partition: i32) -> Result<i64, ResponseError> {
        Ok(self.partition(partition)?.log().log_start_offset())
    }

    /// Deletes the records below a committed offset. Waits for the disk.
    pub(crate) fn delete_before(&self, partition: i32, offset: i64) -> Result<(), ResponseError> {
        let partition = self.partition(partition)?;
        if offset <= partition.log().log_start_offset() {
            return Ok(());
        }
        // Flush first, so that a power failure cannot lose the records that replace the deleted ones.
        let flushed = partition.log().flush();
        flushed.map_err(|error| error.error_code())?;
        let deleted = partition.delete_records(offset);
        deleted.map(drop).map_err(|error| error.error_code())
    }

    /// Whether there is nothing to read.
    pub fn is_empty(&self, partition: i32) -> bool {
        self.partition(partition).is_ok_and(|partition| {
            partition.log().log_start_offset() >= partition.log().log_end_offset()
        })
    }

    /// Returns a future that completes when the log is committed up to its current end, or `None` if it already is.
    pub fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        let partition = self.partition(partition)?;
        let view = partition.view();
        match view.role {
            RoleView::Leader { led_since, .. } if view.leader_epoch.0 == leader_epoch => {
                let end_offset = partition.log().log_end_offset();
                let is_behind = partition.log().high_watermark() < end_offset;
                Ok(is_behind.then(|| commit(CommitWait::new(partition, led_since, end_offset))))
            }
            _ => Err(ResponseError::NotLeaderOrFollower),
        }
    }
}

fn commit(wait: CommitWait) -> Commit {
    Box::pin(async move {
        match wait.committed().await {
            // The batch is committed: the high watermark does not move while the ISR is too small, so it passed the
            // batch before the ISR shrank.
            Ok(()) | Err(PartitionError::NotEnoughReplicasAfterAppend) => Ok(()),
            Err(error) => Err(error.error_code()),
        }
    })
}
