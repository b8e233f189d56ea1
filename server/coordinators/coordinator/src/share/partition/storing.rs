//! Loads a share partition from its stored state, and builds the writes that store its changes.
//!
//! Only one write is in flight at a time, and the next write carries everything that changed meanwhile. So the busier
//! the partition is, the more members share a write. Each write can also carry the new start offset, because no earlier
//! write can still fail.

use super::window::{Storing, Window};
use super::{Limits, SharePartition, Tally, count, lower};
use crate::share::stored::{DeliveryState, StateBatch, StoredState, push_joined};

impl SharePartition {
    /// Builds the initial state for the leader of `leader_epoch`. The start offset in `stored` must be known.
    pub fn load(stored: &StoredState, leader_epoch: i32, limits: &Limits) -> Self {
        // Apache Kafka's coordinator may return batches that overlap.
        let mut merged = stored.clone();
        merged.merge(stored);
        let mut window = Window::new(stored.start_offset);
        for batch in merged.batches {
            let last_offset = batch.last_offset.min(i64::MAX - 1);
            for (first_offset, run) in window.cut_out(batch.first_offset, last_offset) {
                run.state = match batch.state {
                    DeliveryState::Acquired => DeliveryState::Available,
                    state => state,
                };
                run.delivery_count = batch.delivery_count.max(0);
                run.range = (first_offset, run.last_offset);
                // Whether a record was rejected is not stored, so infer it from the delivery count.
                run.is_rejected = batch.delivery_count < limits.delivery_count_limit;
            }
        }
        window.advance();
        Self {
            state_epoch: stored.state_epoch,
            leader_epoch,
            window,
            stored_start_offset: stored.start_offset,
            sent_start_offset: None,
            is_write_due: false,
            next_lock_end_ms: None,
            log_start_offset: 0,
            tally: Tally::default(),
        }
    }

    /// Makes a write due even if nothing has changed. Only a write reveals that the stored state was reset or deleted.
    pub fn ask_for_write(&mut self) {
        self.is_write_due = true;
    }

    /// Returns the change to store, if anything has changed and no write is in flight. [`on_written`](Self::on_written)
    /// must follow.
    pub fn begin_write(&mut self) -> Option<StoredState> {
        if !self.is_write_due || self.sent_start_offset.is_some() {
            return None;
        }
        self.is_write_due = false;
        let mut start_offset = self.window.start_offset();
        let (mut batches, mut complete) = (Vec::new(), 0u64);
        for (first_offset, run) in self.window.iter_mut() {
            let (state, delivery_count) = match (run.next_state, run.state) {
                (Some(next_state), _) => (next_state, run.delivery_count),
                // The run was acquired again before its previous release was stored. Store that release, not the new
                // delivery.
                (None, DeliveryState::Acquired) => {
                    (DeliveryState::Available, run.delivery_count - 1)
                }
                (None, state) => (state, run.delivery_count),
            };
            let is_due = run.storing == Storing::Due;
            if is_due {
                run.storing = Storing::Sent;
            }
            if state.is_final() && first_offset == start_offset {
                start_offset = run.last_offset + 1;
                continue;
            }
            if state.is_final() {
                complete += count(first_offset, run);
            }
            if is_due {
                let batch = StateBatch {
                    first_offset,
                    last_offset: run.last_offset,
                    state,
                    delivery_count,
                };
                push_joined(&mut batches, batch);
            }
        }
        self.sent_start_offset = Some(start_offset);
        Some(StoredState {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset,
            delivery_complete_count: i32::try_from(complete).unwrap_or(i32::MAX),
            batches,
        })
    }

    /// Completes the write in flight. Unless `is_stored`, its acknowledgements are rolled back, and the leader's own
    /// decisions are included in the next write.
    pub fn on_written(&mut self, is_stored: bool) {
        let Some(start_offset) = self.sent_start_offset.take() else {
            return;
        };
        let runs = self.window.iter_mut();
        for (first_offset, run) in runs.filter(|(_, run)| run.storing == Storing::Sent) {
            run.storing = Storing::Done;
            match (run.next_state.take(), is_stored) {
                (Some(state), true) => {
                    (run.state, run.lock) = (state, None);
                    if !run.is_rejected && state > DeliveryState::Acknowledged {
                        self.tally.over_limit += count(first_offset, run);
                    }
                }
                (Some(_), false) => {
                    if let Some(lock) = &run.lock {
                        lower(&mut self.next_lock_end_ms, lock.ends_at_ms);
                    }
                }
                (None, true) => {}
                (None, false) => {
                    run.storing = Storing::Due;
                    self.is_write_due = true;
                }
            }
        }
        if is_stored {
            self.stored_start_offset = self.stored_start_offset.max(start_offset);
        }
        self.window.advance();
        self.is_write_due |= self.stored_start_offset < self.window.start_offset();
    }
}
