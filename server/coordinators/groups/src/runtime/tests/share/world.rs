//! What is around the share groups of the tests: a log of bytes, and a share coordinator whose calls fail and come late.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use highwater_coordinator::share::{
    Call, Failure, LogEpochs, Persister, SharePartitionKey, StateSummary, StoredState,
};
use highwater_coordinator::{Commit, LoadedChunk};
use parking_lot::Mutex;

use super::*;
use crate::offsets_log::OffsetsLog;
use crate::records::GroupRecord;
use crate::state::{ReplayedRecord, TransactionalBatch};
use highwater_coordinator::Appended;

pub(super) type RawRecord = (Vec<u8>, Option<Vec<u8>>);

/// One partition. It commits at once, unless it is held.
#[derive(Default)]
pub(super) struct ByteLog {
    pub(super) records: Mutex<Vec<RawRecord>>,
    /// So many of the next appends pass, and one is refused.
    pub(super) refuses_after: Mutex<Option<usize>>,
    /// The length of the log when its commits were held.
    held_at: watch::Sender<Option<usize>>,
}

impl ByteLog {
    pub(super) fn hold(&self) {
        let held_at = (*self.held_at.borrow()).unwrap_or(self.records.lock().len());
        self.held_at.send_replace(Some(held_at));
    }

    pub(super) fn commit(&self) {
        self.held_at.send_replace(None);
    }

    pub(super) fn lose_uncommitted(&self) {
        if let Some(length) = self.held_at.send_replace(None) {
            self.records.lock().truncate(length);
        }
    }

    /// Keeps the last value of each key.
    pub(super) fn compact(&self) {
        let mut records = self.records.lock();
        let last = BTreeMap::from_iter(records.iter().map(|(key, _)| key.clone()).zip(0..));
        let mut places = 0..;
        records.retain(|(key, value)| places.next() == Some(last[key]) && value.is_some());
    }

    fn push(&self, records: &[&GroupRecord]) -> Result<Appended, ResponseError> {
        let mut refuses_after = self.refuses_after.lock();
        if let Some(count) = refuses_after.take() {
            *refuses_after = Some(
                count
                    .checked_sub(1)
                    .ok_or(ResponseError::NotEnoughReplicas)?,
            );
        }
        let mut log = self.records.lock();
        let (base_offset, mut buffer) = (log.len() as i64, Vec::new());
        for record in records {
            let (key, value) = record.encode(&mut buffer).unwrap();
            log.push((key.to_vec(), value.map(<[u8]>::to_vec)));
        }
        let mut held_at = self.held_at.subscribe();
        let is_held = held_at.borrow().is_some();
        let commit: Commit = async move {
            held_at.wait_for(Option::is_none).await.unwrap();
            Ok(())
        }
        .boxed();
        Ok(Appended {
            base_offset,
            commit: is_held.then_some(commit),
        })
    }
}

impl OffsetsLog for ByteLog {
    fn append(
        &self,
        _: i32,
        _: i32,
        _: Option<TransactionalBatch>,
        records: &[&GroupRecord],
        _: i64,
    ) -> Result<Appended, ResponseError> {
        self.push(records)
    }

    fn max_batch_bytes(&self, _: i32) -> Result<usize, ResponseError> {
        Ok(usize::MAX)
    }

    fn commit_of_end(&self, _: i32, _: i32) -> Result<Option<Commit>, ResponseError> {
        Ok(None)
    }

    fn read(&self, _: i32, _: i64) -> Result<LoadedChunk<ReplayedRecord>, ResponseError> {
        let decode = |(key, value): &RawRecord| {
            ReplayedRecord::Plain(
                GroupRecord::decode(key, value.as_deref()).unwrap().unwrap(),
                0,
            )
        };
        Ok(LoadedChunk {
            records: (0..).zip(self.records.lock().iter().map(decode)).collect(),
            next_offset: None,
        })
    }

    fn is_empty(&self, _: i32) -> bool {
        self.records.lock().is_empty()
    }
}

/// A change of a partition's state: the state epoch and the start offset of an Initialize, or `None` for a Delete.
pub(super) type StateChange = (TopicIdPartition, Option<(i32, i64)>);

/// What becomes of a call.
#[derive(Clone, Copy, Default)]
pub(super) struct Fate {
    pub(super) takes_ms: u64,
    pub(super) fails: bool,
    /// It is among the late ones from the moment it is made, whatever else becomes of it.
    pub(super) is_also_late: bool,
}

type Fates = Box<dyn FnMut(&StateChange) -> Fate + Send>;

#[derive(Default)]
pub(super) struct States {
    /// The state epoch and the start offset.
    pub(super) stored: BTreeMap<TopicIdPartition, (i32, i64)>,
    /// Calls that are still on their way.
    pub(super) late: Vec<StateChange>,
    pub(super) fates: Option<Fates>,
    /// So many of the next summaries fail.
    pub(super) failing_summaries: usize,
    /// Each partition that an Initialize has begun anew.
    pub(super) begun: Vec<TopicIdPartition>,
}

impl States {
    pub(super) fn apply(&mut self, (partition, change): StateChange) -> Result<(), Failure> {
        match (change, self.stored.get(&partition)) {
            (None, _) => _ = self.stored.remove(&partition),
            (Some((epoch, _)), Some((stored, _))) if epoch == *stored => {}
            (Some((epoch, _)), Some((stored, _))) if epoch < *stored => {
                return Err(Failure::new(ResponseError::FencedStateEpoch, "fenced"));
            }
            (Some(state), _) => {
                self.stored.insert(partition, state);
                self.begun.push(partition);
            }
        }
        Ok(())
    }

    pub(super) fn apply_late(&mut self) {
        for change in std::mem::take(&mut self.late) {
            // Nobody waits for its answer.
            let _ = self.apply(change);
        }
    }
}

/// The share coordinator of one group.
#[derive(Default)]
pub(super) struct ShareCoordinator(pub(super) Mutex<States>);

impl ShareCoordinator {
    fn change(&self, key: &SharePartitionKey, to: Option<(i32, i64)>) -> Call<'_, ()> {
        let change = ((key.topic_id, key.partition), to);
        Box::pin(async move {
            let fate = (self.0.lock().fates.as_mut()).map_or(Fate::default(), |of| of(&change));
            self.0
                .lock()
                .late
                .extend(fate.is_also_late.then_some(change));
            pass(fate.takes_ms).await;
            if fate.fails {
                return Err(Failure::new(UNAVAILABLE, "away"));
            }
            self.0.lock().apply(change)
        })
    }
}

impl Persister for ShareCoordinator {
    fn initialize(&self, key: &SharePartitionKey, epoch: i32, start_offset: i64) -> Call<'_, ()> {
        self.change(key, Some((epoch, start_offset)))
    }

    fn delete(&self, key: &SharePartitionKey) -> Call<'_, ()> {
        self.change(key, None)
    }

    fn summary(&self, key: &SharePartitionKey, _: Option<LogEpochs>) -> Call<'_, StateSummary> {
        let partition = (key.topic_id, key.partition);
        Box::pin(async move {
            let mut states = self.0.lock();
            if let Some(left) = states.failing_summaries.checked_sub(1) {
                states.failing_summaries = left;
                return Err(Failure::new(UNAVAILABLE, "away"));
            }
            let stored = states.stored.get(&partition).copied();
            let (state_epoch, start_offset) = stored.unwrap_or((0, -1));
            Ok(StateSummary {
                state_epoch,
                leader_epoch: -1,
                start_offset,
                delivery_complete_count: -1,
            })
        })
    }

    fn read(&self, _: &SharePartitionKey, _: i32, _: LogEpochs) -> Call<'_, StoredState> {
        unreachable!("only a partition's leader reads")
    }

    fn write(&self, _: &SharePartitionKey, _: StoredState) -> Call<'_, ()> {
        unreachable!("only a partition's leader writes")
    }
}
