//! The state of one share partition, and the record for each change of it.

use highwater_share::{Failure, StateBatch, StoredState, UNKNOWN_OFFSET};

use crate::operation::{NO_STATE, check_batch_count};
use crate::records::{Kind, Value};

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) state: StoredState,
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
            snapshot_epoch: -1,
            create_ms: 0,
            updates: 0,
        }
    }

    pub(super) fn replay(&mut self, value: &Value) {
        match value.kind {
            Kind::Snapshot { create_ms, .. } => {
                self.state = without_batches(&value.state);
                self.snapshot_epoch = value.snapshot_epoch;
                (self.create_ms, self.updates) = (create_ms, 0);
            }
            Kind::Update => {
                self.state.leader_epoch = self.state.leader_epoch.max(value.state.leader_epoch);
                self.updates = self.updates.saturating_add(1);
            }
        }
        self.state.merge(&value.state);
    }

    /// Resets the state to `start_offset`. The leader epoch is kept, so fenced leaders stay fenced.
    pub(super) fn reset(&mut self, state_epoch: i32, start_offset: i64) {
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
