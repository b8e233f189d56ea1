//! What a broker knows about the disks of its followers, for [the rules of its leaders](crate::state::room).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use arc_swap::ArcSwap;
use highwater_storage::BrokerId;

use crate::cluster::full_disks::Shortages;
use crate::cluster::image::PartitionImage;

/// The followers' reports, and what they have yet to copy.
#[derive(Debug, Default)]
pub struct FollowerDisks {
    /// Only the brokers that have a full log directory.
    full: ArcSwap<BTreeMap<BrokerId, Arc<Report>>>,
    /// The sum of all partitions' backlogs.
    pub(super) backlog_bytes: AtomicU64,
}

#[derive(Debug)]
struct Report {
    shortages: Shortages,
    /// Whether the broker has failed to append since it first reported this.
    was_blocked: AtomicBool,
}

impl FollowerDisks {
    /// Takes what a fetch of `follower` says about its disks. `is_trusted` is asked only if that is news.
    pub fn report(
        &self,
        follower: BrokerId,
        shortages: Shortages,
        is_trusted: impl FnOnce() -> bool,
    ) {
        let now = shortages.is_any_full().then_some(shortages);
        let full = self.full.load();
        if full.get(&follower).map(|known| &known.shortages) == now.as_ref() || !is_trusted() {
            return;
        }
        let report = now.map(|shortages| {
            Arc::new(Report {
                shortages,
                was_blocked: AtomicBool::new(false),
            })
        });
        self.full.rcu(|full| {
            let mut full = BTreeMap::clone(full);
            full.remove(&follower);
            full.extend(report.clone().map(|report| (follower, report)));
            full
        });
    }

    pub(super) fn on_blocked(&self, follower: BrokerId) {
        if let Some(report) = self.full.load().get(&follower) {
            report.was_blocked.store(true, Relaxed);
        }
    }

    pub(super) fn is_any_full(&self) -> bool {
        !self.full.load().is_empty()
    }

    /// Whether the replica of `partition` on `follower` lies on a full disk.
    pub(super) fn is_full(&self, partition: &PartitionImage, follower: BrokerId) -> bool {
        let directory = partition.directory_of(follower);
        (self.full.load().get(&follower)).is_some_and(|report| report.shortages.is_full(directory))
    }

    /// Whether `follower` has failed to append since its disk became full.
    pub(super) fn was_blocked(&self, follower: BrokerId) -> bool {
        (self.full.load().get(&follower)).is_some_and(|report| report.was_blocked.load(Relaxed))
    }
}
