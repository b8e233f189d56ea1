//! The throttles of replication on this broker: as leader, and as follower.

use parking_lot::Mutex;

use crate::state::replication_quota::{QuotaConfig, ReplicationQuota};
use crate::state::throttle_queue::{ThrottleQueue, ThrottledReplica};

/// A [`ReplicationQuota`] with its limit and the replicas that wait for it, shared between threads.
#[derive(Debug)]
pub struct Throttle(Mutex<(QuotaConfig, ReplicationQuota, ThrottleQueue)>);

impl Default for Throttle {
    /// A throttle without a limit.
    fn default() -> Self {
        Self(Mutex::new((
            QuotaConfig::of(i64::MAX),
            ReplicationQuota::default(),
            ThrottleQueue::default(),
        )))
    }
}

impl Throttle {
    /// Replaces the rate limit and its sampling window. The bytes counted so far still count.
    pub fn configure(&self, config: QuotaConfig) {
        self.0.lock().0 = config;
    }

    /// The limit in bytes a second, if there is one.
    pub(crate) fn rate(&self) -> Option<i64> {
        Some(self.0.lock().0.rate_bytes_per_second).filter(|rate| *rate < i64::MAX)
    }

    /// Counts replicated `bytes` of throttled partitions against the limit.
    pub fn record(&self, bytes: u64, now_ms: i64) {
        let (config, quota, _) = &mut *self.0.lock();
        quota.record(bytes, config, now_ms);
    }

    /// Whether the rate is above the limit, so that throttled partitions have to wait.
    pub(crate) fn is_exceeded(&self, now_ms: i64) -> bool {
        let (config, quota, queue) = &mut *self.0.lock();
        let is_exceeded = quota.is_exceeded(config, now_ms);
        queue.on_rate(is_exceeded, now_ms);
        is_exceeded
    }

    /// Whether `replica` has to wait although it has records to fetch from `fetch_offset` on. To be
    /// asked while the rate [is exceeded](Self::is_exceeded): replicas then take turns.
    pub(crate) fn holds_back(
        &self,
        replica: ThrottledReplica,
        fetch_offset: i64,
        now_ms: i64,
    ) -> bool {
        self.0.lock().2.holds_back(replica, fetch_offset, now_ms)
    }

    /// Gives the turn of a replica that has caught up to the others.
    pub(crate) fn leave(&self, replica: &ThrottledReplica) {
        self.0.lock().2.leave(replica);
    }
}
