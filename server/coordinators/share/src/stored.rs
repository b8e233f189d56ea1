//! What the share coordinator keeps of a share partition, and how a write is merged into it.

use std::sync::Arc;

use uuid::Uuid;

/// A start offset that `share.auto.offset.reset` has yet to decide.
pub const UNKNOWN_OFFSET: i64 = -1;

/// The most batches in a write or a state. Their snapshot fits into a record batch of 1 MiB.
pub const MAX_STATE_BATCHES: usize = 50_000;

/// A topic's id and a partition's index.
pub type TopicIdPartition = (Uuid, i32);

/// A share partition: one partition as one share group reads it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SharePartitionKey {
    pub group_id: Arc<str>,
    pub topic_id: Uuid,
    pub partition: i32,
}

/// Where a record is on its way through a share group. The numbers are those of Kafka's records and requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum DeliveryState {
    /// It waits to be delivered.
    Available = 0,
    /// It is locked for one member. A leader never stores this.
    Acquired = 1,
    /// It was accepted.
    Acknowledged = 2,
    /// It is given up, and its dead letter is not written yet.
    Archiving = 3,
    /// It was rejected, was delivered too often, or is no record for consumers.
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
    /// Of two batches for an offset, the one with the higher rank is the later.
    ///
    /// Apache Kafka compares the counts first. But a count is not stored at each delivery, so a leader that has loaded
    /// the state again may accept a record with a lower count than a release that was still on its way has.
    fn rank(&self) -> (bool, bool, i16, DeliveryState) {
        let is_given_up = self.state == DeliveryState::Archiving;
        let count = self.delivery_count;
        (self.state.is_final(), is_given_up, count, self.state)
    }
}

/// The state of a share partition, or a change of it. An offset from the start on that no batch has is available and
/// has never been delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredState {
    /// Raised when the group coordinator begins the state anew.
    pub state_epoch: i32,
    /// The epoch of the partition's leader.
    pub leader_epoch: i32,
    /// All below it is done with. May be [`UNKNOWN_OFFSET`].
    pub start_offset: i64,
    /// How many offsets from the start on are final; -1 if that is not known.
    pub delivery_complete_count: i32,
    /// After a merge they are ascending and do not overlap.
    pub batches: Vec<StateBatch>,
}

impl StoredState {
    /// Takes in the start offset, the count and the batches of `change`, and leaves the epochs as they are.
    /// The result does not depend on the order in which changes come, nor on how often.
    pub fn merge(&mut self, change: &Self) {
        let position = |state: &Self| (state.start_offset, state.delivery_complete_count);
        (self.start_offset, self.delivery_complete_count) = position(self).max(position(change));
        self.batches.extend_from_slice(&change.batches);
        self.batches = combine(std::mem::take(&mut self.batches), self.start_offset);
    }
}

/// What is listed of a share partition. One without state has -1 in each field but the state epoch, which is 0.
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
