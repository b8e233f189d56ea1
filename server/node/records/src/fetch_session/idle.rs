//! The partitions of a session that its fetches leave out, so that a fetch costs what has changed.
//!
//! When an answer has nothing to say of a partition, the session begins to watch it. When the next has nothing either,
//! the partition falls idle: that second look came after the watch began, so no change can have been missed. A change
//! puts the partition on a list, and the session's next look wakes it.

use std::sync::Arc;

use highwater_replication::cluster::acls::Acls;
use highwater_replication::runtime::partition::{FetchClock, Partition};
use highwater_storage::BrokerId;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::session::{FetchSession, PartitionKey};

/// What a session keeps for its idle partitions.
#[derive(Debug, Default)]
pub(super) struct Watching {
    changes: Arc<Mutex<Changes>>,
    clock: FetchClock,
    /// Under which the partitions have fallen idle.
    terms: Option<Terms>,
}

#[derive(Debug, Default)]
struct Changes {
    partitions: Vec<PartitionKey>,
    /// Wakes the session's parked fetch.
    parked: Option<Arc<Notify>>,
}

/// All that an answer depends on, besides the partition and its target.
#[derive(Debug)]
pub(crate) struct Terms {
    /// A hash of who asks, and how.
    pub(crate) reader: u64,
    /// `None` without an authorizer.
    pub(crate) acls: Option<Acls>,
}

impl PartialEq for Terms {
    fn eq(&self, other: &Self) -> bool {
        let mut acls = self.acls.iter().zip(&other.acls);
        self.reader == other.reader && acls.all(|(own, other)| own.is_unchanged_since(other))
    }
}

impl FetchSession {
    /// A fetch has begun, at `now_ms` of the replicas' clock. Under other terms than before all partitions wake, and
    /// the result is true.
    pub(crate) fn on_fetch(&mut self, terms: Terms, now_ms: i64) -> bool {
        let before = self.watching.terms.replace(terms);
        let is_changed = before.is_some() && before != self.watching.terms;
        if is_changed {
            (0..self.len()).for_each(|index| self.wake(index));
        }
        self.watching.clock.set(now_ms);
        is_changed
    }

    /// Wakes the partitions that have changed, and returns whether there were any. From now on `parked` hears of
    /// changes; the fetch that has heard of them so far is woken if it is another.
    pub(crate) fn wake_changed(&mut self, parked: Option<&Arc<Notify>>) -> bool {
        let changed = {
            let mut changes = self.watching.changes.lock();
            let before = std::mem::replace(&mut changes.parked, parked.cloned());
            if let (Some(before), None) = (before, parked) {
                before.notify_one();
            }
            std::mem::take(&mut changes.partitions)
        };
        for key in &changed {
            if let Some(index) = self.partitions.get_index_of(key) {
                self.wake(index);
            }
        }
        !changed.is_empty()
    }

    /// The answer to the latest fetch has left out `partition`. `is_idle_at` judges that by the fetch offset.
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
            self.awake.remove(&remembered.place);
        } else {
            let (changes, key) = (Arc::clone(&self.watching.changes), key.clone());
            let follower = follower.map(|replica| (replica, &self.watching.clock));
            let watch = partition.watch_idle(follower, move || {
                let mut changes = changes.lock();
                changes.partitions.push(key);
                changes.parked.iter().for_each(|parked| parked.notify_one());
            });
            remembered.watch = Some(Box::new(watch));
        }
    }

    /// Whether any partition is idle.
    pub(crate) fn has_idle(&self) -> bool {
        self.awake.len() < self.len()
    }

    pub(super) fn wake(&mut self, index: usize) {
        let remembered = &mut self.partitions[index];
        remembered.watch = None;
        self.awake.insert(remembered.place, index);
    }
}
