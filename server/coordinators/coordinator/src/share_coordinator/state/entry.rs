//! The state of one share partition, and the record for each change of it.

use super::origin::Origin;
use crate::share::{Failure, LogEpochs, StateBatch, StoredState, UNKNOWN_OFFSET};
use crate::share_coordinator::operation::{NO_STATE, check_batch_count};
use crate::share_coordinator::records::{Kind, Value};

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) state: StoredState,
    pub(super) origin: Origin,
    snapshot_epoch: i32,
    /// When the latest snapshot was first written.
    create_ms: i64,
    /// Updates since that snapshot.
    updates: i32,
}

impl Entry {
    /// A share partition that has no snapshot yet.
    pub(super) fn new() -> Self {
        Entry {
            state: NO_STATE,
            origin: Origin::Unknown,
            snapshot_epoch: -1,
            create_ms: 0,
            updates: 0,
        }
    }

    pub(super) fn replay(&mut self, value: &Value) {
        match value.kind {
            Kind::Snapshot { create_ms, .. } => {
                self.origin = self.origin_of_snapshot(value);
                self.state = without_batches(&value.state);
                self.snapshot_epoch = value.snapshot_epoch;
                (self.create_ms, self.updates) = (create_ms, 0);
            }
            Kind::Update => {
                // Apache Kafka stores a read as an update.
                if value.state.leader_epoch > self.state.leader_epoch
                    || self.origin == Origin::Unknown
                {
                    self.origin = Origin::LeaderEpoch;
                }
                self.state.leader_epoch = self.state.leader_epoch.max(value.state.leader_epoch);
                self.updates = self.updates.saturating_add(1);
            }
        }
        self.state.merge(&value.state);
    }

    /// The origin after the snapshot `value`. Apache Kafka and earlier releases store none, and their resets keep a
    /// leader epoch that says nothing about the new start offset.
    fn origin_of_snapshot(&self, value: &Value) -> Origin {
        let is_reset = match self.snapshot_epoch {
            -1 => value.snapshot_epoch == 0,
            _ => value.state.state_epoch != self.state.state_epoch,
        };
        let is_cold = matches!(value.kind, Kind::Snapshot { create_ms, write_ms }
            if create_ms == self.create_ms && write_ms != create_ms);
        let is_still_unread = is_cold && self.origin == Origin::Unknown;
        match value.origin {
            Origin::LeaderEpoch if is_reset || is_still_unread => Origin::Unknown,
            _ => value.origin.clone(),
        }
    }

    /// Makes this the state of the leader in `leader_epoch`, whose log has `epochs` if it has sent them. Returns the
    /// offset that the state has gone back to, if that log has lost records.
    pub(super) fn hand_to(&mut self, leader_epoch: i32, epochs: Option<&LogEpochs>) -> Option<i64> {
        let lost = epochs.and_then(|epochs| self.origin.first_lost_offset(&self.state, epochs));
        if let Some(offset) = lost {
            self.state.truncate(offset);
        }
        self.origin = self.origin.after_read(epochs);
        self.state.leader_epoch = leader_epoch;
        lost
    }

    /// The summary that the state would have on a log with `epochs`, if that log has lost records of the state.
    pub(super) fn summary_after_loss(&self, epochs: &LogEpochs) -> Option<StoredState> {
        let offset = self.origin.first_lost_offset(&self.state, epochs)?;
        let mut state = self.state.clone();
        state.truncate(offset);
        Some(without_batches(&state))
    }

    /// Resets the state to `start_offset`, which refers to the log of the partition's `current_leader_epoch`. The
    /// state's leader epoch is kept, so fenced leaders stay fenced.
    pub(super) fn reset(&mut self, state_epoch: i32, start_offset: i64, current_leader_epoch: i32) {
        let latest_epoch = current_leader_epoch.max(self.state.leader_epoch);
        self.origin = Origin::Log(LogEpochs::of_leader(latest_epoch));
        self.state = StoredState {
            state_epoch,
            leader_epoch: self.state.leader_epoch,
            start_offset,
            ..NO_STATE
        };
        if start_offset != UNKNOWN_OFFSET {
            self.state.delivery_complete_count = 0;
        }
    }

    /// Merges a change, and returns its record: an update, unless a snapshot is due.
    pub(super) fn write(
        &mut self,
        change: &StoredState,
        updates_per_snapshot: i32,
        now_ms: i64,
    ) -> Result<Value, Failure> {
        let mut merged = self.state.clone();
        merged.merge(change);
        check_batch_count(&merged.batches)?;
        // Kafka replays an update's start offset and delivery-complete count without merging, so write the merged
        // values.
        let mut update = without_batches(&merged);
        update.merge(change);
        let kafka_would_differ = [&self.state, &update]
            .iter()
            .any(|part| outranks_in_kafka(&part.batches, &merged.batches));
        self.state = merged;
        if kafka_would_differ || self.updates >= updates_per_snapshot {
            return Ok(self.snapshot(now_ms));
        }
        self.updates += 1;
        Ok(Value {
            kind: Kind::Update,
            snapshot_epoch: self.snapshot_epoch,
            state: update,
            origin: Origin::LeaderEpoch,
        })
    }

    /// Builds a snapshot record after a change.
    pub(super) fn snapshot(&mut self, now_ms: i64) -> Value {
        self.create_ms = now_ms;
        self.cold_snapshot(now_ms)
    }

    /// Builds a snapshot record of the unchanged state, so that its earlier records can be pruned.
    pub(super) fn cold_snapshot(&mut self, now_ms: i64) -> Value {
        self.snapshot_epoch = self.snapshot_epoch.wrapping_add(1);
        self.updates = 0;
        Value {
            kind: Kind::Snapshot {
                create_ms: self.create_ms,
                write_ms: now_ms,
            },
            snapshot_epoch: self.snapshot_epoch,
            state: self.state.clone(),
            origin: self.origin.clone(),
        }
    }

    /// Forces the next record to be a snapshot, because the log is missing part of this state.
    pub(super) fn require_snapshot(&mut self) {
        self.updates = i32::MAX;
    }
}

pub(super) fn without_batches(state: &StoredState) -> StoredState {
    StoredState {
        batches: Vec::new(),
        ..*state
    }
}

/// Whether Apache Kafka would prefer one of `batches` to what `merged` has for its offsets. Kafka compares the delivery
/// count first, whereas [`StoredState::merge`] never reverts a final state.
fn outranks_in_kafka(batches: &[StateBatch], merged: &[StateBatch]) -> bool {
    let rank = |batch: &StateBatch| (batch.delivery_count, batch.state);
    batches.iter().any(|batch| {
        let first = merged.partition_point(|other| other.last_offset < batch.first_offset);
        (merged[first..].iter())
            .take_while(|other| other.first_offset <= batch.last_offset)
            .any(|other| rank(other) < rank(batch))
    })
}
