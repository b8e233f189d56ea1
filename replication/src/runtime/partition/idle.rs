//! Lets a fetch session skip a partition until the partition changes.
//!
//! A session may hold thousands of partitions without new records, and reading each of them for
//! every fetch would be wasted. But each such read would have told the leader that the follower is
//! still caught up. The lag check learns that from the session's [`FetchClock`] instead. Otherwise
//! the first append after a long pause would make the follower look late.

use std::sync::Arc;

use highwater_storage::BrokerId;
use tokio::sync::Notify;

use super::idle_follower::{FetchClock, IdleFollower};
use super::role::Partition;
use crate::runtime::offset_watch::Registration;
use crate::runtime::read::{PartitionRead, ReadIsolation};
use crate::state::leader::LeaderState;

/// Watches a partition that a fetch session skips, see [`Partition::watch_idle`]. Dropping it ends
/// the watch.
#[derive(Debug)]
pub struct IdleWatch {
    registration: Registration,
    follower: Option<Arc<IdleFollower>>,
}

impl IdleWatch {
    /// Whether this watch is on `partition` itself, and not on an earlier replica of the same name
    /// that has been deleted since.
    pub fn is_of(&self, partition: &Partition) -> bool {
        self.registration.is_with(&partition.high_watermark_watch)
            || self.registration.is_with(&partition.log_end_watch)
    }
}

impl Drop for IdleWatch {
    fn drop(&mut self) {
        if let Some(follower) = &self.follower {
            follower.end();
        }
    }
}

impl Partition {
    /// Whether a fetch session may skip this partition: repeating the fetch that gave `read` would
    /// return the same and change nothing, until the partition itself changes.
    ///
    /// A follower's fetch is not idle while it could take the follower into the ISR, or bring it a
    /// higher high watermark. A consumer's is not on a broker that has no session with the
    /// controller: time alone may show that it is cut off.
    pub fn is_idle_for(
        &self,
        fetch_offset: i64,
        isolation: ReadIsolation,
        follower: Option<BrokerId>,
        read: &PartitionRead,
    ) -> bool {
        let view = self.view.load();
        fetch_offset >= self.upper_bound(isolation)
            && match follower {
                Some(replica) => {
                    read.high_watermark >= fetch_offset
                        && (view.isr.contains(&replica) || self.is_too_slow(replica))
                }
                None => !self.context.is_session_expired(),
            }
    }

    /// Starts to watch a partition that a fetch session skips: `on_change` is called once, when a
    /// fetch may have something to return again. For a `follower`, the session's clock meanwhile
    /// counts as its time of being caught up; `None` is a consumer. Check the partition again after
    /// this call.
    ///
    /// `on_change` returns the session's parked fetch, if there is one. Followers are woken in
    /// turn, so that fetch must drop the watch when it wakes or ends.
    #[must_use = "the watch ends when this is dropped"]
    pub fn watch_idle(
        &self,
        follower: Option<(BrokerId, &FetchClock)>,
        on_change: impl FnOnce() -> Option<Arc<Notify>> + Send + 'static,
    ) -> IdleWatch {
        let follower = follower.map(|(replica, clock)| {
            let follower = Arc::new(IdleFollower::new(replica, clock));
            let mut followers = self.idle_followers.lock();
            // A session that the follower has abandoned may still watch, and must not displace the
            // one in use.
            followers.retain(|other| other.replica != replica || Arc::strong_count(other) > 1);
            followers.push(Arc::clone(&follower));
            follower
        });
        let registration = match follower {
            Some(_) => self.log_end_watch.on_next_change(Box::new(on_change)),
            // A partition may have too many consumers to serve them in turn.
            None => self.high_watermark_watch.on_next_change(Box::new(|| {
                on_change()?.notify_one();
                None
            })),
        };
        IdleWatch {
            registration,
            follower,
        }
    }

    /// Credits each follower in `leader` with the fetches that skipped this partition, so that the
    /// lag check sees it as caught up.
    pub(super) fn count_idle_fetches(&self, leader: &mut LeaderState) {
        for follower in &*self.idle_followers.lock() {
            leader.on_idle_fetch(follower.replica, follower.last_fetch().began_ms);
        }
    }
}
