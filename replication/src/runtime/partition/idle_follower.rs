//! When a follower last fetched a partition that its fetch session [skips](super::idle).

use std::sync::Arc;

use highwater_storage::BrokerId;
use parking_lot::Mutex;

/// The times of a fetch, by [`ReplicaContext::now_ms`](crate::runtime::context::ReplicaContext::now_ms).
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FetchTimes {
    pub(super) began_ms: i64,
    /// When the previous fetch on its connection was answered.
    pub(super) answered_ms: Option<i64>,
}

/// The times of a session's latest fetch.
#[derive(Debug, Clone, Default)]
pub struct FetchClock(Arc<Mutex<FetchTimes>>);

impl FetchClock {
    /// Records that a fetch of the session begins. The [`IdleWatch`](super::IdleWatch) of each
    /// partition that has changed must be dropped first, or this fetch would count as caught up
    /// there.
    pub fn set(&self, began_ms: i64, answered_ms: Option<i64>) {
        *self.0.lock() = FetchTimes {
            began_ms,
            answered_ms,
        };
    }
}

/// A follower that had all records when its session began to leave the partition out.
#[derive(Debug)]
pub(super) struct IdleFollower {
    pub(super) replica: BrokerId,
    clock: FetchClock,
    /// The session's clock when the partition stopped being skipped.
    ended: Mutex<Option<FetchTimes>>,
}

impl IdleFollower {
    /// Begins to count the follower `replica` as caught up at each fetch of the session that
    /// `clock` belongs to, although those fetches skip this partition.
    pub(super) fn new(replica: BrokerId, clock: &FetchClock) -> Self {
        Self {
            replica,
            clock: clock.clone(),
            ended: Mutex::default(),
        }
    }

    /// Freezes the time at which the follower was last caught up. The fetch session no longer skips
    /// the partition, so its later fetches must not count as caught up by themselves.
    pub(super) fn end(&self) {
        self.ended
            .lock()
            .get_or_insert_with(|| *self.clock.0.lock());
    }

    /// The session's last fetch that skipped the partition. The follower was caught up then.
    pub(super) fn last_fetch(&self) -> FetchTimes {
        // The clock is read under this lock, so that no fetch after the end counts.
        let ended = self.ended.lock();
        ended.unwrap_or_else(|| *self.clock.0.lock())
    }
}
