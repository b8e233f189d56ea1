//! When a follower was last caught up on a partition that its fetch session [skips](super::idle).

use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

use highwater_storage::BrokerId;

/// When the latest fetch of a session began, by [`ReplicaContext::now_ms`](crate::runtime::context::ReplicaContext::now_ms).
#[doc(hidden)]
#[derive(Debug, Clone, Default)]
pub struct FetchClock(Arc<AtomicI64>);

impl FetchClock {
    /// Records that a fetch of the session begins. The [`IdleWatch`](super::IdleWatch) of each
    /// partition that has changed must be dropped first, or this fetch would count as caught up
    /// there.
    pub fn set(&self, now_ms: i64) {
        self.0.store(now_ms, Release);
    }
}

/// A follower that had all records when its session began to leave the partition out.
#[derive(Debug)]
pub(super) struct IdleFollower {
    pub(super) replica: BrokerId,
    clock: FetchClock,
    /// The session's clock when the partition stopped being skipped; `i64::MAX` until then.
    ended_ms: AtomicI64,
}

impl IdleFollower {
    /// Begins to count the follower `replica` as caught up at each fetch of the session that
    /// `clock` belongs to, although those fetches skip this partition.
    pub(super) fn new(replica: BrokerId, clock: &FetchClock) -> Self {
        Self {
            replica,
            clock: clock.clone(),
            ended_ms: AtomicI64::new(i64::MAX),
        }
    }

    /// Freezes the time at which the follower was last caught up. The fetch session no longer skips
    /// the partition, so its later fetches must not count as caught up by themselves.
    pub(super) fn end(&self) {
        self.ended_ms.store(self.caught_up_ms(), Relaxed);
    }

    /// The time of the session's last fetch that skipped the partition. The follower was caught up
    /// then.
    pub(super) fn caught_up_ms(&self) -> i64 {
        // Acquire pairs with `FetchClock::set`: a thread that sees a fetch also sees the watches
        // that ended before it, so the fetch does not count for them.
        self.clock.0.load(Acquire).min(self.ended_ms.load(Relaxed))
    }
}
