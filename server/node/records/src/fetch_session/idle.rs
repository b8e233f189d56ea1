//! Idle partitions: those of a session that its fetches do not even read, so that the cost of a fetch follows what has
//! changed and not the size of the session.
//!
//! When a response leaves a partition out, the session starts to watch it. When the next response leaves it out too,
//! the partition falls idle. A change puts a watched partition on a list, and the session's next pass wakes it.
//!
//! # Invariants
//! - A partition falls idle only after a read that began when its watch was already set, so no change is missed.
//! - Every idle partition has a watch, and all wake when the [`Conditions`] of the fetches change.
//!
//! # Example
//! A follower's session has 1,000 partitions with no traffic. The fetch of epoch 1 reads all of them and sets their
//! watches, and that of epoch 2 reads them again and lets them fall idle. Epoch 3 reads none, and is parked. An append
//! to `orders-7` then wakes the fetch, which reads that partition alone.

use std::sync::Arc;

use highwater_replication::runtime::partition::Partition;
use highwater_storage::BrokerId;
use tokio::sync::Notify;

use super::session::{Conditions, FetchSession, PartitionKey};

impl FetchSession {
    /// Records that a fetch of this session has begun, at `now_ms` of the replicas' clock, after a response that was
    /// sent at `answered_ms`. A follower counts as caught up now in its idle partitions, which fetches skip because they
    /// have not changed. If `conditions` differ from the last fetch's, all partitions are read again, and this returns true.
    pub(crate) fn on_fetch(
        &mut self,
        conditions: Conditions,
        now_ms: i64,
        answered_ms: Option<i64>,
    ) -> bool {
        let before = self.watching.conditions.replace(conditions);
        let is_changed = before.is_some() && before != self.watching.conditions;
        if is_changed {
            (0..self.len()).for_each(|index| self.wake(index));
        }
        self.watching.clock.set(now_ms, answered_ms);
        is_changed
    }

    /// Makes fetches read again the idle (skipped) partitions that have changed, and returns whether there were any.
    /// Later changes notify `parked`, the fetch that waits. With `None`, as when a new request begins, the fetch that
    /// was parked so far is woken.
    pub(crate) fn wake_changed(&mut self, parked: Option<&Arc<Notify>>) -> bool {
        let changed = {
            let mut changes = self.watching.changes.lock();
            let before = std::mem::replace(&mut changes.parked, parked.cloned());
            if let (Some(before), None) = (before, parked) {
                before.notify_one();
            }
            std::mem::take(&mut changes.partitions)
        };
        self.wake_each(&changed);
        !changed.is_empty()
    }

    /// Records that the fetch which was `parked` waits no longer. The watches that have reported to it are dropped now,
    /// because other followers may be waiting for their turn behind them.
    pub(crate) fn on_wait_ended(&mut self, parked: &Arc<Notify>) {
        let mut changes = self.watching.changes.lock();
        // Otherwise a later request has taken the session over.
        if (changes.parked.take_if(|own| Arc::ptr_eq(own, parked))).is_some() {
            let changed = std::mem::take(&mut changes.partitions);
            drop(changes);
            self.wake_each(&changed);
        }
    }

    fn wake_each(&mut self, keys: &[PartitionKey]) {
        for key in keys {
            if let Some(index) = self.partitions.get_index_of(key) {
                self.wake(index);
            }
        }
    }

    /// Handles a partition that the latest response has left out for having nothing new. The first time, the session
    /// starts to watch it for changes. The second time it falls idle: fetches skip it until it changes. `is_idle_at`
    /// gets the session's fetch offset, and says whether skipping is safe; if not, the partition is not watched.
    pub(crate) fn on_left_out(
        &mut self,
        key: &PartitionKey,
        partition: &Partition,
        follower: Option<BrokerId>,
        is_idle_at: impl FnOnce(i64) -> bool,
    ) {
        let Some(remembered) = self.partitions.get_mut(key) else {
            return;
        };
        if !is_idle_at(remembered.target.fetch_offset) {
            remembered.watch = None;
        } else if (remembered.watch.as_ref()).is_some_and(|watch| watch.is_of(partition)) {
            self.awake.remove(&remembered.rank);
        } else {
            let (changes, key) = (Arc::clone(&self.watching.changes), key.clone());
            let follower = follower.map(|replica| (replica, &self.watching.clock));
            let watch = partition.watch_idle(follower, move || {
                let mut changes = changes.lock();
                changes.partitions.push(key);
                changes.parked.clone()
            });
            remembered.watch = Some(Box::new(watch));
        }
    }

    /// Whether any partition is idle: fetches of this session skip it until it changes.
    pub(crate) fn has_idle(&self) -> bool {
        debug_assert!(
            self.awake.len() <= self.len(),
            "only partitions of the session are awake"
        );
        self.awake.len() < self.len()
    }
}
