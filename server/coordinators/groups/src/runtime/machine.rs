//! Adapts the groups and their log to the shared coordinator runtime.

use std::sync::Arc;

use highwater_coordinator::{
    Appended, Charge, Commit, CoordinatorLog, Count, Effects, LoadedChunk, Now, ReplyToken,
    StateMachine, append_batches, coordinator_error, cut_into_batches,
};
use kafka_protocol::ResponseError;

use crate::ids::OFFSETS_TOPIC;
use crate::offsets_log::{OffsetsLog, transactional_error};
use crate::records::GroupRecord;
use crate::state::{self, Action, AfterAppend, Append, GroupReply, GroupShard, ReplayedRecord};

impl StateMachine for GroupShard {
    type Record = ReplayedRecord;
    type Append = Append;
    type Reply = GroupReply;
    type Action = Action;

    const TOPIC: &'static str = OFFSETS_TOPIC;
    // Loading does not wait for the commit, so that members keep consuming while the topic has too few replicas.
    const LOADS_UNTIL_COMMITTED: bool = false;
    const HAS_FIXED_PARTITIONS: bool = false;

    fn replay(&mut self, offset: i64, record: ReplayedRecord, now: Now) {
        self.load(offset, record, now);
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

    /// Translates the error of the log into the one for clients, and hands the result to the groups.
    fn on_appended(
        &mut self,
        append: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self> {
        let result = result.map_err(match append.then {
            AfterAppend::Transactional { .. } => transactional_error,
            _ => coordinator_error,
        });
        GroupShard::on_appended(self, append, result, now).into()
    }

    fn unload(self) -> Vec<(ReplyToken, GroupReply)> {
        GroupShard::unload(self).replies
    }

    fn charge(&mut self) -> Option<&mut Charge> {
        Some(&mut self.charge)
    }

    fn count(&self) -> Count {
        GroupShard::count(self)
    }
}

impl From<state::Effects> for Effects<GroupShard> {
    fn from(effects: state::Effects) -> Self {
        Effects {
            replies: effects.replies,
            appends: effects.appends,
            replies_after_commit: effects.replies_after_commit,
            actions: effects.actions,
        }
    }
}

/// Turns appends into batches: splits an append that is too large, and combines small offset commits.
pub(super) struct GroupLog {
    pub(super) log: Arc<dyn OffsetsLog>,
}

impl CoordinatorLog<GroupShard> for GroupLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        append: &Append,
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let transaction = match append.then {
            AfterAppend::Transactional { batch, .. } => Some(batch),
            _ => None,
        };
        let write = |records: &[&GroupRecord]| {
            (self.log).append(partition, leader_epoch, transaction, records, now_ms)
        };
        if let Some(units) = append.units()? {
            let batches = cut_into_batches(&units.sizes, self.log.max_batch_bytes(partition)?)?;
            if batches.len() > 1 {
                return append_batches(batches, &|batch| write(&units.records[batch]));
            }
        }
        // An append that fits into one batch keeps Apache Kafka's record order.
        write(&append.all_records())
    }

    fn shareable_bytes(&self, append: &Append) -> Option<usize> {
        append.shareable_bytes()
    }

    fn append_shared(
        &self,
        partition: i32,
        leader_epoch: i32,
        appends: &[Append],
        now_ms: i64,
    ) -> Option<Vec<Appended>> {
        let records = Vec::from_iter(appends.iter().flat_map(|append| &append.records));
        let batch = (self.log).append(partition, leader_epoch, None, &records, now_ms);
        let mut rest = batch.ok()?;
        // Commits are awaited in the order of the log, so only the first append needs the batch's commit future.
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
    ) -> Result<LoadedChunk<ReplayedRecord>, ResponseError> {
        self.log.read(partition, from_offset)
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
