//! Lets a fetch session skip a partition until the partition changes.
//!
//! A session may hold thousands of partitions without new records, and reading each of them for
//! every fetch would be wasted. But each such read would have told the leader that the follower is
//! still caught up. The lag check learns that from the session's [`FetchClock`] instead. Otherwise
//! the first append after a long pause would make the follower look late.

use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

use highwater_storage::BrokerId;

use super::role::Partition;
use crate::runtime::offset_watch::Registration;
use crate::runtime::read::{PartitionRead, ReadIsolation};
use crate::state::leader::LeaderState;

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
    replica: BrokerId,
    clock: FetchClock,
    /// The session's clock when the partition stopped being skipped; `i64::MAX` until then.
    ended_ms: AtomicI64,
}

impl IdleFollower {
    /// The time of the session's last fetch that skipped the partition. The follower was caught up
    /// then.
    fn caught_up_ms(&self) -> i64 {
        // Acquire pairs with `FetchClock::set`: a thread that sees a fetch also sees the watches
        // that ended before it, so the fetch does not count for them.
        self.clock.0.load(Acquire).min(self.ended_ms.load(Relaxed))
    }
}

/// Watches a partition that a fetch session skips, see [`Partition::watch_idle`]. Dropping it ends
/// the watch.
#[doc(hidden)]
#[derive(Debug)]
pub struct IdleWatch {
    registration: Registration,
    follower: Option<Arc<IdleFollower>>,
}

impl IdleWatch {
    /// Whether it watches this very partition, and not an earlier one of that name.
    pub fn is_of(&self, partition: &Partition) -> bool {
        self.registration.is_with(&partition.high_watermark_watch)
            || self.registration.is_with(&partition.log_end_watch)
    }
}

impl Drop for IdleWatch {
    fn drop(&mut self) {
        if let Some(follower) = &self.follower {
            follower.ended_ms.store(follower.caught_up_ms(), Relaxed);
        }
    }
}

impl Partition {
    /// Whether a fetch session may skip this partition: repeating the fetch that gave `read` would
    /// return the same and change nothing, until the partition itself changes.
    ///
    /// A follower's fetch is not idle while it could take the follower into the ISR, or bring it a
    /// higher high watermark.
    #[doc(hidden)]
    pub fn is_idle_for(
        &self,
        fetch_offset: i64,
        isolation: ReadIsolation,
        follower: Option<BrokerId>,
        read: &PartitionRead,
    ) -> bool {
        fetch_offset >= self.upper_bound(isolation)
            && follower.is_none_or(|replica| {
                read.high_watermark >= fetch_offset && self.view.load().isr.contains(&replica)
            })
    }

    /// Starts to watch a partition that a fetch session skips: `on_change` is called once, when a
    /// fetch may have something to return again. For a `follower`, the session's clock meanwhile
    /// counts as its time of being caught up; `None` is a consumer. Check the partition again after
    /// this call.
    #[doc(hidden)]
    #[must_use = "the watch ends when this is dropped"]
    pub fn watch_idle(
        &self,
        follower: Option<(BrokerId, &FetchClock)>,
        on_change: impl FnOnce() + Send + 'static,
    ) -> IdleWatch {
        let follower = follower.map(|(replica, clock)| {
            let follower = Arc::new(IdleFollower {
                replica,
                clock: clock.clone(),
                ended_ms: AtomicI64::new(i64::MAX),
            });
            let mut followers = self.idle_followers.lock();
            // A session that the follower has abandoned may still watch, and must not displace the
            // one in use.
            followers.retain(|other| other.replica != replica || Arc::strong_count(other) > 1);
            followers.push(Arc::clone(&follower));
            follower
        });
        let watch = match follower {
            Some(_) => &self.log_end_watch,
            None => &self.high_watermark_watch,
        };
        IdleWatch {
            registration: watch.on_next_change(Box::new(on_change)),
            follower,
        }
    }

    /// Credits each follower in `leader` with the fetches that skipped this partition, so that the
    /// lag check sees it as caught up.
    pub(super) fn count_idle_fetches(&self, leader: &mut LeaderState) {
        for follower in &*self.idle_followers.lock() {
            leader.on_idle_fetch(follower.replica, follower.caught_up_ms());
        }
    }
}
