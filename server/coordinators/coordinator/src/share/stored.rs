//! What the share coordinator keeps of a share partition, and how a write is merged into it.

use std::sync::Arc;

use uuid::Uuid;

/// A start offset that `share.auto.offset.reset` has yet to decide.
pub const UNKNOWN_OFFSET: i64 = -1;

/// The maximum number of state batches in a write or a state. Their snapshot fits into a record batch of 1 MiB.
pub(crate) const MAX_STATE_BATCHES: usize = 50_000;

/// A topic's id and a partition's index.
pub type TopicIdPartition = (Uuid, i32);

/// A share partition: one partition as one share group reads it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SharePartitionKey {
    pub group_id: Arc<str>,
    pub topic_id: Uuid,
    pub partition: i32,
}

/// The delivery state of a record in a share group. The numbers are those of Kafka's records and requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum DeliveryState {
    /// The record waits to be delivered.
    Available = 0,
    /// The record is locked for one member. A leader never stores this.
    Acquired = 1,
    /// The record was accepted.
    Acknowledged = 2,
    /// The record will not be delivered again, and its dead letter is not written yet.
    Archiving = 3,
    /// The record was rejected, reached the delivery limit, or is not visible to consumers.
    Archived = 4,
}

impl DeliveryState {
    pub fn from_code(code: i8) -> Option<Self> {
        use DeliveryState::*;
        let all = [Available, Acquired, Acknowledged, Archiving, Archived];
        all.into_iter().find(|state| *state as i8 == code)
    }

    /// Whether nothing more happens to the record.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }
}

/// Consecutive offsets that have one state and one delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateBatch {
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    pub state: DeliveryState,
    /// How often they have been delivered.
    pub delivery_count: i16,
}

impl StateBatch {
    /// Orders batches that cover the same offset: the higher rank is the newer state.
    ///
    /// Apache Kafka compares delivery counts first. But the count is not stored at each delivery. So a leader that has
    /// reloaded the state may accept a record at a lower count than that of a release still in flight, and the
    /// acceptance must win.
    fn rank(&self) -> (bool, bool, i16, DeliveryState) {
        let is_given_up = self.state == DeliveryState::Archiving;
        let count = self.delivery_count;
        (self.state.is_final(), is_given_up, count, self.state)
    }
}

/// The state of a share partition, or a change to it. An offset at or above the start offset that is in no batch is
/// available and has never been delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredState {
    /// Raised when the group coordinator resets the state.
    pub state_epoch: i32,
    /// The epoch of the partition's leader.
    pub leader_epoch: i32,
    /// No record below this offset is delivered again. May be [`UNKNOWN_OFFSET`].
    pub start_offset: i64,
    /// How many offsets at or above the start offset are in a final state; -1 if that is not known.
    pub delivery_complete_count: i32,
    /// The state batches. After a merge they are ascending and do not overlap.
    pub batches: Vec<StateBatch>,
}

impl StoredState {
    /// Merges the start offset, delivery-complete count and batches of `change`, and keeps the epochs. The result is
    /// the same if changes are reordered or repeated.
    pub fn merge(&mut self, change: &Self) {
        let position = |state: &Self| (state.start_offset, state.delivery_complete_count);
        (self.start_offset, self.delivery_complete_count) = position(self).max(position(change));
        self.batches.extend_from_slice(&change.batches);
        self.batches = combine(std::mem::take(&mut self.batches), self.start_offset);
    }

    /// The offset after the last one that a merged state says anything about.
    pub fn end_offset(&self) -> i64 {
        let last = self.batches.last();
        last.map_or(self.start_offset, |it| it.last_offset.saturating_add(1))
    }

    /// Makes all offsets from `offset` on available and never delivered, in a merged state.
    pub fn truncate(&mut self, offset: i64) {
        self.start_offset = self.start_offset.min(offset);
        self.batches.retain(|batch| batch.first_offset < offset);
        if let Some(last) = self.batches.last_mut() {
            last.last_offset = last.last_offset.min(offset - 1);
        }
        let complete = self.batches.iter().filter(|batch| batch.state.is_final());
        let complete = complete.map(|batch| batch.last_offset.abs_diff(batch.first_offset) + 1);
        self.delivery_complete_count = i32::try_from(complete.sum::<u64>()).unwrap_or(i32::MAX);
    }
}

/// A share partition's state without its batches. If there is no state, the state epoch is 0 and all other fields are
/// -1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateSummary {
    /// See [`StoredState::state_epoch`].
    pub state_epoch: i32,
    /// See [`StoredState::leader_epoch`].
    pub leader_epoch: i32,
    /// See [`StoredState::start_offset`].
    pub start_offset: i64,
    /// See [`StoredState::delivery_complete_count`].
    pub delivery_complete_count: i32,
}

/// Gives each offset from `start_offset` on the batch of the highest rank, and joins equal neighbours.
fn combine(mut batches: Vec<StateBatch>, start_offset: i64) -> Vec<StateBatch> {
    // The stable sort is linear for the usual case of two ascending lists.
    batches.sort_by_key(|batch| batch.first_offset);
    let mut waiting = batches.into_iter().peekable();
    // The batches that have begun, by rank and last offset.
    let mut begun = std::collections::BinaryHeap::new();
    let mut combined = Vec::new();
    let mut offset = start_offset;
    loop {
        while let Some(batch) = waiting.next_if(|batch| batch.first_offset <= offset) {
            begun.push((batch.rank(), batch.last_offset));
        }
        while begun.peek().is_some_and(|(_, last)| *last < offset) {
            begun.pop();
        }
        let next_first = waiting.peek().map(|batch| batch.first_offset);
        let next = match begun.peek() {
            None => next_first,
            Some(&((_, _, delivery_count, state), last)) => {
                let last_offset = next_first.map_or(last, |next| last.min(next - 1));
                let batch = StateBatch {
                    first_offset: offset,
                    last_offset,
                    state,
                    delivery_count,
                };
                push_joined(&mut combined, batch);
                last_offset.checked_add(1)
            }
        };
        match next {
            Some(next) => offset = next,
            None => return combined,
        }
    }
}

/// Appends `batch`, or extends the last one by it.
pub(crate) fn push_joined(batches: &mut Vec<StateBatch>, batch: StateBatch) {
    match batches.last_mut() {
        Some(last)
            if last.last_offset.checked_add(1) == Some(batch.first_offset)
                && last.rank() == batch.rank() =>
        {
            last.last_offset = batch.last_offset;
        }
        _ => batches.push(batch),
    }
}
