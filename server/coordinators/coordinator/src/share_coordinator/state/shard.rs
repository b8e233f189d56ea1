//! Runs the calls for share partitions, fences stale callers, and prunes the log.
//!
//! A state changes as soon as its record is handed to the log, so that writes need not wait for each other. Every call
//! but the summary writes a record, even if it changes nothing, and is answered when that is committed. So a
//! coordinator that has lost leadership without knowing it can confirm nothing.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use highwater_config::share::ShareCoordinatorConfig;
use highwater_replication::cluster::topic_name::SHARE_GROUP_STATE_TOPIC;
use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;

use super::entry::{Entry, without_batches};
use crate::share::{Failure, LogEpochs, SharePartitionKey, StateBatch, StoredState};
use crate::share_coordinator::operation::{NO_STATE, Operation, Outcome, failure, invalid};
use crate::share_coordinator::records::{Kind, ShareRecord, Value};
use crate::{
    Charge, Count, Effects, Growth, NO_ROOM, Now, ReplyToken, StateMachine, coordinator_error,
};

/// The memory of a share partition in both tables, without its group's id and its batches.
const ENTRY_BYTES: usize = 384;
/// A state may have this many batches even when the budget is used up, so that its group can make progress.
const FEW_BATCHES: usize = 8;

/// Looks up the leader epoch of the partition that a share partition reads; `None` if the metadata lacks the partition.
type LeaderEpochOf = Box<dyn Fn(&SharePartitionKey) -> Option<i32> + Send + Sync>;

/// What all shards of a broker have in common.
pub(crate) struct Context {
    pub(crate) config: ShareCoordinatorConfig,
    pub(crate) leader_epoch_of: LeaderEpochOf,
    /// Counts the writes that were committed.
    pub(crate) writes: AtomicU64,
    /// Interned group ids. A group has partitions in every shard, and each record and request brings its own copy of
    /// the id.
    pub(crate) group_ids: Mutex<HashSet<Arc<str>>>,
}

impl Context {
    /// Whether the metadata has the partition that a share partition reads.
    pub(crate) fn exists(&self, key: &SharePartitionKey) -> bool {
        (self.leader_epoch_of)(key).is_some()
    }

    /// Returns `key` with its group id interned, for storing in a table.
    fn kept(&self, key: &SharePartitionKey) -> SharePartitionKey {
        let mut ids = self.group_ids.lock();
        let group_id = ids.get(&key.group_id).cloned().unwrap_or_else(|| {
            if ids.len() == ids.capacity() {
                ids.retain(|id| Arc::strong_count(id) > 1);
                let used = ids.len();
                ids.shrink_to(2 * used);
                ids.reserve(used);
            }
            let id = Arc::from(&*key.group_id);
            ids.insert(Arc::clone(&id));
            id
        });
        SharePartitionKey { group_id, ..*key }
    }
}

/// One record to append, and the request that waits for it.
pub(crate) struct Append {
    pub(crate) record: ShareRecord,
    token: Option<ReplyToken>,
    purpose: Purpose,
}

enum Purpose {
    /// A leader's write. If the append is refused, the change stays in memory and reaches the log with the next
    /// snapshot. That is allowed, since a writer cannot tell a refusal from a lost answer.
    Write,
    ColdSnapshot,
    /// A change of the epochs, or a deletion. Later calls are validated against it, so a refusal restores the entry.
    Fence {
        before: Option<Entry>,
        is_read: bool,
    },
}

impl Append {
    /// Whether this append may be delayed to share a batch, so that later calls run before it is written.
    pub(crate) fn is_shareable(&self) -> bool {
        !matches!(self.purpose, Purpose::Fence { .. })
    }
}

/// Asks for the records below this offset to be deleted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Prune(pub(crate) i64);

/// The committed state of a share partition.
struct Committed {
    summary: StoredState,
    snapshot_offset: i64,
}

pub(crate) struct ShareShard {
    context: Arc<Context>,
    /// The state of each share partition, including uncommitted changes.
    entries: BTreeMap<SharePartitionKey, Entry>,
    committed: BTreeMap<SharePartitionKey, Committed>,
    /// The offset after the last committed record.
    end_offset: i64,
    /// The end offset at the previous round of cold snapshots. A share partition is *cold* if its latest snapshot is
    /// older.
    cold_below: i64,
    snapshots_due_ms: Option<i64>,
    prune_due_ms: Option<i64>,
    charge: Charge,
}

impl ShareShard {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        ShareShard {
            context,
            entries: BTreeMap::new(),
            committed: BTreeMap::new(),
            end_offset: 0,
            cold_below: 0,
            snapshots_due_ms: None,
            prune_due_ms: None,
            charge: Charge::default(),
        }
    }

    pub(crate) fn share_partitions(&self) -> usize {
        self.committed.len()
    }

    /// Runs an operation that has passed its [check](Operation::check).
    pub(crate) fn run(
        &mut self,
        key: &SharePartitionKey,
        operation: &Operation,
        token: ReplyToken,
        now: Now,
    ) -> Effects<Self> {
        let mut effects = Effects::default();
        // As in Kafka, a read or a write of a share partition without state is refused as uninitialized, even if its
        // partition does not exist.
        let needs_state = matches!(operation, Operation::Read { .. } | Operation::Write(_));
        if !self.context.exists(key) && (!needs_state || self.entries.contains_key(key)) {
            let unknown = failure(ResponseError::UnknownTopicOrPartition);
            effects.replies.push((token, Err(unknown)));
            return effects;
        }
        let changed = match *operation {
            Operation::Initialize {
                state_epoch,
                start_offset,
            } => self.initialize(key, state_epoch, start_offset, now),
            Operation::Read {
                leader_epoch,
                ref epochs,
            } => self.read(key, leader_epoch, epochs.as_ref(), now),
            Operation::Write(ref change) => self.write(key, change, now),
            Operation::Delete => Ok(self.delete(key)),
            Operation::Summary(ref epochs) => {
                let summary = self.summary(key, epochs.as_ref());
                effects.replies.push((token, Ok(summary)));
                return effects;
            }
        };
        match changed {
            Ok(append) => effects.appends.push(Append {
                token: Some(token),
                ..append
            }),
            Err(refused) => effects.replies_after_commit.push((token, Err(refused))),
        }
        effects
    }

    fn summary(&self, key: &SharePartitionKey, epochs: Option<&LogEpochs>) -> StoredState {
        let after_loss =
            epochs.and_then(|epochs| self.entries.get(key)?.summary_after_loss(epochs));
        let committed = || Some(self.committed.get(key)?.summary.clone());
        after_loss.or_else(committed).unwrap_or(NO_STATE)
    }

    fn initialize(
        &mut self,
        key: &SharePartitionKey,
        state_epoch: i32,
        start_offset: i64,
        now: Now,
    ) -> Result<Append, Failure> {
        let before = self.entries.get(key).cloned();
        let stored_epoch = before.as_ref().map(|entry| entry.state.state_epoch);
        if stored_epoch > Some(state_epoch) {
            return Err(failure(ResponseError::FencedStateEpoch));
        }
        if before.is_none() {
            let bytes = ENTRY_BYTES + key.group_id.len();
            self.admit(Failure::NEEDS_ROOM, bytes, Growth::New)?;
        }
        let current_leader_epoch = (self.context.leader_epoch_of)(key).unwrap_or(0);
        let entry = self.entry(key);
        // Reset only for a higher epoch. Apache Kafka also resets at an equal epoch, so a late retry loses
        // acknowledgements there.
        if stored_epoch < Some(state_epoch) {
            entry.reset(state_epoch, start_offset, current_leader_epoch);
        }
        let is_read = false;
        let purpose = Purpose::Fence { before, is_read };
        Ok(append(key, Some(entry.snapshot(now.wall_ms)), purpose))
    }

    fn read(
        &mut self,
        key: &SharePartitionKey,
        leader_epoch: i32,
        epochs: Option<&LogEpochs>,
        now: Now,
    ) -> Result<Append, Failure> {
        let entry = self.entry_for_leader(key, leader_epoch, "Read")?;
        let (before, is_read) = (Some(entry.clone()), true);
        let end_offset = entry.state.end_offset();
        if let Some(offset) = entry.hand_to(leader_epoch, epochs) {
            tracing::warn!(
                group_id = &*key.group_id, topic_id = %TopicId(key.topic_id), partition = key.partition,
                from_offset = end_offset, to_offset = offset,
                "a share group goes back, because the partition's log has lost records that the group had reached"
            );
        }
        let purpose = Purpose::Fence { before, is_read };
        Ok(append(key, Some(entry.snapshot(now.wall_ms)), purpose))
    }

    fn write(
        &mut self,
        key: &SharePartitionKey,
        change: &StoredState,
        now: Now,
    ) -> Result<Append, Failure> {
        let updates_per_snapshot = self.context.config.updates_per_snapshot;
        if let Some(Entry { state, .. }) = self.entries.get(key)
            && state.batches.len() + change.batches.len() > FEW_BATCHES
        {
            let ended = (state.batches).partition_point(|it| it.last_offset < change.start_offset);
            let more = change.batches.len().saturating_sub(ended);
            self.admit(
                "WriteShareGroupState",
                2 * more * size_of::<StateBatch>(),
                Growth::Change,
            )?;
        }
        let entry = self.entry_for_leader(key, change.leader_epoch, "Write")?;
        // A higher state epoch is fenced too: it belongs to deleted state, whose group has since restarted its epochs.
        if change.state_epoch != entry.state.state_epoch {
            return Err(failure(ResponseError::FencedStateEpoch));
        }
        let value = entry.write(change, updates_per_snapshot, now.wall_ms)?;
        Ok(append(key, Some(value), Purpose::Write))
    }

    fn delete(&mut self, key: &SharePartitionKey) -> Append {
        let (before, is_read) = (self.entries.remove(key), false);
        append(key, None, Purpose::Fence { before, is_read })
    }

    fn admit(&mut self, api: &str, bytes: usize, growth: Growth) -> Result<(), Failure> {
        (self.charge.admit(api, bytes, growth)).map_err(|message| Failure::new(NO_ROOM, message))
    }

    fn entry(&mut self, key: &SharePartitionKey) -> &mut Entry {
        let entry = self.entries.entry(self.context.kept(key));
        entry.or_insert_with(Entry::new)
    }

    fn entry_for_leader(
        &mut self,
        key: &SharePartitionKey,
        leader_epoch: i32,
        call: &str,
    ) -> Result<&mut Entry, Failure> {
        let entry = self.entries.get_mut(key).ok_or_else(|| {
            invalid(format!(
                "{call} operation on uninitialized share partition not allowed."
            ))
        })?;
        if leader_epoch < entry.state.leader_epoch {
            return Err(failure(ResponseError::FencedLeaderEpoch));
        }
        Ok(entry)
    }

    /// Deletes the states of partitions that the metadata no longer has.
    pub(crate) fn drop_deleted_topics(&mut self) -> Effects<Self> {
        let keys = self.entries.keys();
        let gone = Vec::from_iter(keys.filter(|key| !self.context.exists(key)).cloned());
        Effects {
            appends: gone.iter().map(|key| self.delete(key)).collect(),
            ..Effects::default()
        }
    }

    /// The offset of the oldest record that a load needs.
    fn first_needed_offset(&self) -> i64 {
        let snapshots = self.committed.values().map(|it| it.snapshot_offset);
        snapshots.min().unwrap_or(self.end_offset)
    }

    /// Writes the states of cold share partitions again, until the log can be pruned to one record for each.
    fn snapshot_cold_partitions(&mut self, now: Now) -> Vec<Append> {
        let cold_below = std::mem::replace(&mut self.cold_below, self.end_offset);
        if self.end_offset - self.first_needed_offset() <= self.committed.len() as i64 {
            return Vec::new();
        }
        self.schedule_snapshots(now);
        let cold = (self.committed.iter()).filter(|(_, it)| it.snapshot_offset < cold_below);
        let appends = cold.filter_map(|(key, _)| {
            let value = self.entries.get_mut(key)?.cold_snapshot(now.wall_ms);
            Some(append(key, Some(value), Purpose::ColdSnapshot))
        });
        appends.collect()
    }

    fn schedule_snapshots(&mut self, now: Now) {
        let due_ms = now.monotonic_ms + self.context.config.cold_snapshot_interval_ms;
        self.snapshots_due_ms.get_or_insert(due_ms);
    }

    /// Schedules snapshots and pruning. This happens only after the log has changed, so an idle shard has no timers.
    fn schedule(&mut self, now: Now) {
        self.schedule_snapshots(now);
        let due_ms = now.monotonic_ms + self.context.config.prune_interval_ms;
        self.prune_due_ms.get_or_insert(due_ms);
    }

    /// Applies a committed record to `committed`. The caller supplies the summary, because an update lacks the state
    /// epoch.
    fn commit(&mut self, offset: i64, key: &SharePartitionKey, value: Option<(Kind, StoredState)>) {
        self.end_offset = offset + 1;
        match value {
            None => drop(self.committed.remove(key)),
            Some((Kind::Update, summary)) => {
                if let Some(committed) = self.committed.get_mut(key) {
                    committed.summary = summary;
                }
            }
            Some((Kind::Snapshot { .. }, summary)) => {
                let committed = Committed {
                    summary,
                    snapshot_offset: offset,
                };
                self.committed.insert(self.context.kept(key), committed);
            }
        }
    }

    fn on_committed(&mut self, offset: i64, record: ShareRecord, purpose: &Purpose) -> StoredState {
        let value = record.value.as_ref();
        let summary = value.map(|value| (value.kind, without_batches(&value.state)));
        self.commit(offset, &record.key, summary);
        let state = record.value.map_or(NO_STATE, |value| value.state);
        match purpose {
            Purpose::Fence { is_read: true, .. } => return state,
            Purpose::Write => drop(self.context.writes.fetch_add(1, Ordering::Relaxed)),
            Purpose::Fence { .. } | Purpose::ColdSnapshot => {}
        }
        without_batches(&state)
    }

    fn on_refused(&mut self, key: &SharePartitionKey, purpose: Purpose) {
        if let Purpose::Fence { before, .. } = purpose {
            match before {
                Some(entry) => self.entries.insert(self.context.kept(key), entry),
                None => self.entries.remove(key),
            };
        }
        // The next record must be a snapshot, also after an undo: the restored entry may hold a write that was refused
        // just before.
        if let Some(entry) = self.entries.get_mut(key) {
            entry.require_snapshot();
        }
    }
}

fn append(key: &SharePartitionKey, value: Option<Value>, purpose: Purpose) -> Append {
    let key = key.clone();
    Append {
        record: ShareRecord { key, value },
        token: None,
        purpose,
    }
}

impl StateMachine for ShareShard {
    type Record = ShareRecord;
    type Append = Append;
    type Reply = Outcome;
    type Action = Prune;

    const TOPIC: &'static str = SHARE_GROUP_STATE_TOPIC;
    const LOADS_UNTIL_COMMITTED: bool = true;
    const HAS_FIXED_PARTITIONS: bool = true;

    fn replay(&mut self, offset: i64, ShareRecord { key, value }: ShareRecord, _: Now) {
        let Some(value) = value else {
            self.entries.remove(&key);
            return self.commit(offset, &key, None);
        };
        if value.kind != Kind::Update {
            self.entry(&key);
        }
        // An update whose snapshot was pruned is followed by another snapshot or a tombstone.
        let summary = self.entries.get_mut(&key).map(|entry| {
            entry.replay(&value);
            (value.kind, without_batches(&entry.state))
        });
        self.commit(offset, &key, summary);
    }

    fn charge(&mut self) -> Option<&mut Charge> {
        Some(&mut self.charge)
    }

    fn count(&self) -> Count {
        let each = self.entries.iter().map(|(key, entry)| {
            let batches = entry.state.batches.capacity() * size_of::<StateBatch>();
            let group_id = 3 * key.group_id.len() / Arc::strong_count(&key.group_id);
            ENTRY_BYTES + group_id + batches + 2 * entry.origin.encoded_len()
        });
        Count::new(each.sum(), 0)
    }

    fn on_loaded(&mut self, now: Now) -> Effects<Self> {
        self.cold_below = self.end_offset;
        if self.end_offset > 0 {
            self.schedule(now);
        }
        self.drop_deleted_topics()
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        let deadlines = self.snapshots_due_ms.into_iter().chain(self.prune_due_ms);
        deadlines.min()
    }

    fn on_time(&mut self, now: Now) -> Effects<Self> {
        let is_due = |due_ms: &mut i64| *due_ms <= now.monotonic_ms;
        let mut effects = Effects::default();
        if self.snapshots_due_ms.take_if(is_due).is_some() {
            // Tombstones that the log has refused are tried again.
            effects = self.drop_deleted_topics();
            effects.appends.extend(self.snapshot_cold_partitions(now));
        }
        if self.prune_due_ms.take_if(is_due).is_some() {
            effects.actions.push(Prune(self.first_needed_offset()));
        }
        effects
    }

    fn on_appended(
        &mut self,
        append: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self> {
        let outcome = match result {
            Ok(offset) => {
                self.schedule(now);
                Ok(self.on_committed(offset, append.record, &append.purpose))
            }
            Err(error) => {
                self.schedule_snapshots(now);
                self.on_refused(&append.record.key, append.purpose);
                let message = format!("The share state cannot be stored: {error}.");
                Err(Failure::new(coordinator_error(error), message))
            }
        };
        Effects {
            replies: Vec::from_iter(append.token.map(|token| (token, outcome))),
            ..Effects::default()
        }
    }
}
