//! Public items that are kept for compatibility with released versions, but that the coordinator no longer uses.
//!
//! [`GroupRecord`] and [`ReplayedRecord`] cannot get variants for share and Streams groups, and a program's
//! [`OffsetsLog`] knows only those two. So the coordinator works with [`Record`] and [`RecordLog`], and this module
//! converts in both directions. No other module of the crate depends on it.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_config::settings::GroupConfig;
use highwater_coordinator::{Appended, Commit, StateMachine};
use highwater_storage::record_batch::{self, BatchHeader};
use kafka_protocol::ResponseError;

use crate::record_log::RecordLog;
use crate::records::{GroupRecord, Record, RecordRef, share_or_streams_group};
use crate::replicated_log::{ReplicatedOffsetsLog, loaded};
use crate::runtime::GroupCoordinator;
use crate::runtime::machine::{self, GroupLog, Groups};
use crate::state::{
    Action, Append, CommitOutcome, CommitRequest, Effects, GroupReply, GroupShard, LeavingMember,
    LoadedRecord, Now, ReplayedRecord, ReplyToken, SharedCluster, TopicOffsets, TransactionalBatch,
};

/// The partitions of `__consumer_offsets` that this broker leads. Share and Streams groups need a
/// [`ReplicatedOffsetsLog`]: with any other log, their requests are refused.
pub trait OffsetsLog: Any + Send + Sync {
    /// Appends `records` as one batch with acks=all, as leader in `leader_epoch`. Errors are those of a produce; see
    /// [`coordinator_error`](crate::offsets_log::coordinator_error) for what a client of the group is sent.
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError>;

    /// Reads the next chunk from `from_offset`, or from the log start offset if that is higher. May block on disk I/O.
    fn read(&self, partition: i32, from_offset: i64) -> Result<LoadedChunk, ResponseError>;

    /// Whether the log is empty, so that the partition can be loaded without a blocking thread.
    fn is_empty(&self, partition: i32) -> bool;

    /// As [`append`](Self::append), for a transaction. A log that keeps no producer state refuses it.
    fn append_transactional(
        &self,
        _partition: i32,
        _leader_epoch: i32,
        _batch: TransactionalBatch,
        _records: &[GroupRecord],
        _now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        Err(ResponseError::UnsupportedForMessageFormat)
    }

    /// The size of the largest batch that the partition accepts. A larger append is split unless it must be atomic.
    fn max_batch_bytes(&self, _partition: i32) -> Result<usize, ResponseError> {
        Ok(usize::MAX)
    }

    /// Returns a future that completes when the log is committed up to its current end, or `None` if it already is. A
    /// log without replicas always returns `None`.
    fn commit_of_end(
        &self,
        _partition: i32,
        _leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        Ok(None)
    }
}

/// The records returned by one read of the log. Unreadable records are logged and skipped.
pub type LoadedChunk = highwater_coordinator::LoadedChunk<ReplayedRecord>;

/// Adapts an embedding program's [`OffsetsLog`] to the interface that the coordinator uses.
pub(crate) struct ProgramLog(pub(crate) Arc<dyn OffsetsLog>);

impl RecordLog for ProgramLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        transaction: Option<TransactionalBatch>,
        records: &[RecordRef<'_>],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = records.iter().map(|record| record.group_record().cloned());
        let records: Option<Vec<_>> = records.collect();
        let records = records.ok_or(ResponseError::UnsupportedForMessageFormat)?;
        match transaction {
            Some(batch) => {
                (self.0).append_transactional(partition, leader_epoch, batch, &records, now_ms)
            }
            None => self.0.append(partition, leader_epoch, &records, now_ms),
        }
    }

    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<highwater_coordinator::LoadedChunk<LoadedRecord>, ResponseError> {
        let chunk = self.0.read(partition, from_offset)?;
        let records = chunk.records.into_iter();
        let records = records.map(|(offset, record)| (offset, LoadedRecord::Replayed(record)));
        Ok(highwater_coordinator::LoadedChunk {
            records: records.collect(),
            next_offset: chunk.next_offset,
        })
    }

    fn is_empty(&self, partition: i32) -> bool {
        self.0.is_empty(partition)
    }

    fn max_batch_bytes(&self, partition: i32) -> Result<usize, ResponseError> {
        self.0.max_batch_bytes(partition)
    }

    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        self.0.commit_of_end(partition, leader_epoch)
    }
}

impl OffsetsLog for ReplicatedOffsetsLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = Vec::from_iter(records.iter().map(RecordRef::Group));
        RecordLog::append(self, partition, leader_epoch, None, &records, now_ms)
    }

    fn append_transactional(
        &self,
        partition: i32,
        leader_epoch: i32,
        batch: TransactionalBatch,
        records: &[GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = Vec::from_iter(records.iter().map(RecordRef::Group));
        RecordLog::append(self, partition, leader_epoch, Some(batch), &records, now_ms)
    }

    fn read(&self, partition: i32, from_offset: i64) -> Result<LoadedChunk, ResponseError> {
        self.log.read(partition, from_offset, |header, record| {
            replayed(partition, header, &record)
        })
    }

    fn is_empty(&self, partition: i32) -> bool {
        self.log.is_empty(partition)
    }

    fn max_batch_bytes(&self, partition: i32) -> Result<usize, ResponseError> {
        self.log.max_batch_bytes(partition)
    }

    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        self.log.commit_of_end(partition, leader_epoch)
    }
}

/// Decodes a record of the log. For a share or Streams group, only the group's creation or deletion is reported.
fn replayed(
    partition: i32,
    header: &BatchHeader,
    record: &record_batch::Record,
) -> Result<Option<ReplayedRecord>, ResponseError> {
    let key = record.key.as_deref().filter(|_| !header.is_control());
    if let Some((group, group_type)) = key.and_then(share_or_streams_group) {
        let group_type = record.value.is_some().then_some(group_type);
        return Ok(Some(ReplayedRecord::UnservedGroup { group, group_type }));
    }
    Ok(match loaded(partition, header, record)? {
        Some(LoadedRecord::Plain(Record::Group(record), _)) => Some(ReplayedRecord::Plain(record)),
        Some(
            LoadedRecord::Plain(Record::Share(..) | Record::Streams(..), _)
            | LoadedRecord::UnreadableMembership(_),
        )
        | None => None,
        Some(LoadedRecord::Replayed(record)) => Some(record),
    })
}

impl GroupCoordinator {
    /// A coordinator that leads no partition yet. `partitions` is the number of partitions that `__consumer_offsets`
    /// has or will be made with. Must be called within a tokio runtime.
    pub fn new(config: GroupConfig, log: Arc<dyn OffsetsLog>, partitions: i32) -> Arc<Self> {
        let any: Arc<dyn Any + Send + Sync> = log.clone();
        let log = match any.downcast::<ReplicatedOffsetsLog>() {
            Ok(log) => GroupLog {
                log,
                shares_batches: true,
            },
            Err(_) => GroupLog {
                log: Arc::new(ProgramLog(log)),
                shares_batches: false,
            },
        };
        Self::with_log(config, log, partitions)
    }

    /// As [`leave_and_wait`](Self::leave_and_wait), without waiting: the departures may still be undone.
    pub fn leave(
        &self,
        group_id: &str,
        members: &[LeavingMember],
    ) -> Result<Vec<Result<(), ResponseError>>, ResponseError> {
        self.shard_of_named(group_id)?
            .run(|groups, now| groups.leave(group_id, members, now))
    }

    /// As [`with_offsets`](Self::with_offsets), with the partitions whose offset a transaction may still change.
    /// Fails with COORDINATOR_LOAD_IN_PROGRESS until the records that were loaded are committed.
    pub fn with_offsets_and_unstable<R>(
        &self,
        group_id: &str,
        look: impl FnOnce(Option<&TopicOffsets>, &BTreeSet<(&str, i32)>) -> R,
    ) -> Result<R, ResponseError> {
        self.fetch_offsets(group_id, None, -1, look)
    }
}

impl GroupShard {
    /// A shard without groups, to be filled by [`GroupShard::replay`].
    pub fn new(config: Arc<GroupConfig>) -> Self {
        Self::in_cluster(config, SharedCluster::default())
    }

    /// Removes `members` from the group. The results are in the order of `members`.
    pub fn leave(
        &mut self,
        group_id: &str,
        members: &[LeavingMember],
        now: Now,
    ) -> (Vec<Result<(), ResponseError>>, Effects) {
        self.leave_and_reply(group_id, members, None, now)
    }

    /// Commits offsets. An `Ok` result is final only once the reply to `token` reports success.
    pub fn commit_offsets(
        &mut self,
        request: &CommitRequest,
        token: ReplyToken,
        now: Now,
    ) -> (CommitOutcome, Effects) {
        let (outcome, mut effects) = self.commit_offsets_uncopied(request, token, now);
        for append in &mut effects.appends {
            append.fill_then(|records| records.clone());
        }
        (outcome, effects)
    }
}

impl StateMachine for GroupShard {
    type Record = ReplayedRecord;
    type Append = Append;
    type Reply = GroupReply;
    type Action = Action;

    const TOPIC: &'static str = Groups::TOPIC;
    const LOADS_UNTIL_COMMITTED: bool = Groups::LOADS_UNTIL_COMMITTED;
    const HAS_FIXED_PARTITIONS: bool = Groups::HAS_FIXED_PARTITIONS;

    fn replay(&mut self, offset: i64, record: ReplayedRecord, now: Now) {
        GroupShard::replay(self, offset, record, now);
    }

    fn on_loaded(&mut self, now: Now) -> highwater_coordinator::Effects<Self> {
        GroupShard::on_loaded(self, now).into()
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        GroupShard::next_deadline_ms(self)
    }

    fn on_time(&mut self, now: Now) -> highwater_coordinator::Effects<Self> {
        GroupShard::on_time(self, now).into()
    }

    fn on_appended(
        &mut self,
        append: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> highwater_coordinator::Effects<Self> {
        machine::on_appended(self, append, result, now).into()
    }

    fn unload(self) -> Vec<(ReplyToken, GroupReply)> {
        GroupShard::unload(self).replies
    }
}
