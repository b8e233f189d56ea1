//! A partition that a fetch session leaves out of its fetches until it changes.
//!
//! Each of those fetches would have told the leader that a follower still has everything. The lag check learns that
//! from the session's clock instead, or the first append after a long pause would make the follower look late.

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
    /// A fetch begins. The watches of partitions that have changed must have been dropped before.
    pub fn set(&self, now_ms: i64) {
        self.0.store(now_ms, Release);
    }
}

/// A follower that had all records when its session began to leave the partition out.
#[derive(Debug)]
pub(super) struct IdleFollower {
    replica: BrokerId,
    clock: FetchClock,
    /// The clock when the watch ended; `i64::MAX` until then.
    ended_ms: AtomicI64,
}

impl IdleFollower {
    fn caught_up_ms(&self) -> i64 {
        // Whoever sees a fetch must see the watches that ended before it, or it would count for them too.
        self.clock.0.load(Acquire).min(self.ended_ms.load(Relaxed))
    }
}

/// See [`Partition::watch_idle`]; dropping it ends the watch.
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
    /// Whether the fetch that gave `read` would give the same and change nothing, until the partition itself changes.
    ///
    /// That is not so for a follower whose fetches may take it into the ISR, or that will hear of a higher high watermark.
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

    /// Calls `on_change` once, when a fetch of `follower`, or else of a consumer, may no longer be idle. Look at the
    /// partition again after this call.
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
            // A session that the follower has given up may still watch, and must not displace the one in use.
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

    /// Tells `leader` of the fetches that have left this partition out.
    pub(super) fn count_idle_fetches(&self, leader: &mut LeaderState) {
        for follower in &*self.idle_followers.lock() {
            leader.on_idle_fetch(follower.replica, follower.caught_up_ms());
        }
    }
}
