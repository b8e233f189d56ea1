//! Fits the groups and their log to the shared coordinator runtime.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use highwater_coordinator::{
    Appended, Charge, Commit, CoordinatorLog, Effects, Footprint, LoadedChunk, Now, ReplyToken,
    StateMachine, append_batches, cut_into_batches,
};
use kafka_protocol::ResponseError;

use crate::ids::OFFSETS_TOPIC;
use crate::offsets_log::{OffsetsLog, coordinator_error, transactional_error};
use crate::records::TypedRecord;
use crate::state::{
    self, Action, AfterAppend, Append, GroupReply, GroupShard, LoadedRecord, ReplayedRecord,
};

impl StateMachine for GroupShard {
    type Record = ReplayedRecord;
    type Append = Append;
    type Reply = GroupReply;
    type Action = Action;

    const TOPIC: &'static str = OFFSETS_TOPIC;
    // Members go on consuming while the topic has too few replicas.
    const LOADS_UNTIL_COMMITTED: bool = false;
    const HAS_FIXED_PARTITIONS: bool = false;

    fn replay(&mut self, offset: i64, record: ReplayedRecord, now: Now) {
        GroupShard::replay(self, offset, record, now);
    }

    fn on_loaded(&mut self, now: Now) -> Effects<Self> {
        GroupShard::on_loaded(self, now).into()
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        GroupShard::next_deadline_ms(self)
    }

    fn on_time(&mut self, now: Now) -> Effects<Self> {
        GroupShard::on_time(self, now).into()
    }

    fn on_appended(
        &mut self,
        append: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self> {
        on_appended(self, append, result, now).into()
    }

    fn unload(self) -> Vec<(ReplyToken, GroupReply)> {
        GroupShard::unload(self).replies
    }
}

/// The machine that the coordinator runs: a [`GroupShard`] that also loads share and Streams groups.
pub(crate) struct Groups(pub(super) GroupShard);

impl Deref for Groups {
    type Target = GroupShard;

    fn deref(&self) -> &GroupShard {
        &self.0
    }
}

impl DerefMut for Groups {
    fn deref_mut(&mut self) -> &mut GroupShard {
        &mut self.0
    }
}

impl StateMachine for Groups {
    type Record = LoadedRecord;
    type Append = Append;
    type Reply = GroupReply;
    type Action = Action;

    const TOPIC: &'static str = GroupShard::TOPIC;
    const LOADS_UNTIL_COMMITTED: bool = GroupShard::LOADS_UNTIL_COMMITTED;
    const HAS_FIXED_PARTITIONS: bool = GroupShard::HAS_FIXED_PARTITIONS;

    fn replay(&mut self, offset: i64, record: LoadedRecord, now: Now) {
        self.0.load(offset, record, now);
    }

    fn on_loaded(&mut self, now: Now) -> Effects<Self> {
        self.0.on_loaded(now).into()
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        self.0.next_deadline_ms()
    }

    fn on_time(&mut self, now: Now) -> Effects<Self> {
        self.0.on_time(now).into()
    }

    fn on_appended(
        &mut self,
        append: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self> {
        on_appended(self, append, result, now).into()
    }

    fn unload(self) -> Vec<(ReplyToken, GroupReply)> {
        self.0.unload().replies
    }

    fn charge(&mut self) -> Option<&mut Charge> {
        Some(&mut self.0.charge)
    }

    fn measure(&self) -> usize {
        self.0.heap_bytes()
    }
}

fn on_appended(
    groups: &mut GroupShard,
    mut append: Append,
    result: Result<i64, ResponseError>,
    now: Now,
) -> state::Effects {
    append.fill_then(std::mem::take);
    let result = result.map_err(match append.then {
        AfterAppend::Transactional { .. } => transactional_error,
        _ => coordinator_error,
    });
    groups.on_appended(append.then, result, now)
}

impl<S> From<state::Effects> for Effects<S>
where
    S: StateMachine<Append = Append, Reply = GroupReply, Action = Action>,
{
    fn from(effects: state::Effects) -> Self {
        Effects {
            replies: effects.replies,
            appends: effects.appends,
            replies_after_commit: effects.replies_after_commit,
            actions: effects.actions,
        }
    }
}

pub(super) struct GroupLog(pub(super) Arc<dyn OffsetsLog>);

impl CoordinatorLog<Groups> for GroupLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        append: &Append,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let (log, records) = (&self.0, &append.records);
        if let AfterAppend::Transactional { batch, .. } = append.then {
            return log.append_transactional(partition, leader_epoch, batch, records, now_ms);
        }
        if let Some(units) = append.units()? {
            let batches = cut_into_batches(&units.sizes, log.max_batch_bytes(partition)?)?;
            if !units.records.iter().all(TypedRecord::is_plain) {
                // One batch keeps the order in which Apache Kafka writes.
                let records = match batches.len() {
                    1 => append.typed_records(),
                    _ => units.records,
                };
                return append_batches(batches, &|batch| {
                    log.append_typed(partition, leader_epoch, &records[batch], now_ms)
                });
            }
            if batches.len() > 1 {
                let records = Vec::from_iter(units.records.iter().map(|typed| typed.record));
                return append_batches(batches, &|batch| {
                    log.append_borrowed(partition, leader_epoch, &records[batch], now_ms)
                });
            }
        }
        log.append(partition, leader_epoch, records, now_ms)
    }

    fn shareable_bytes(&self, append: &Append) -> Option<usize> {
        self.0.shares_batches().then(|| append.shareable_bytes())?
    }

    fn append_shared(
        &self,
        partition: i32,
        leader_epoch: i32,
        appends: &[Append],
        now_ms: i64,
    ) -> Option<Vec<Appended>> {
        let records = Vec::from_iter(appends.iter().flat_map(|append| &append.records));
        let batch = (self.0).append_borrowed(partition, leader_epoch, &records, now_ms);
        let mut rest = batch.ok()?;
        // Commits are awaited in the order of the log, so the first one stands for all.
        let each = appends.iter().map(|append| {
            let base_offset = rest.base_offset;
            rest.base_offset += append.records.len() as i64;
            Appended {
                base_offset,
                commit: rest.commit.take(),
            }
        });
        Some(each.collect())
    }

    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<LoadedRecord>, ResponseError> {
        self.0.read_typed(partition, from_offset)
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
