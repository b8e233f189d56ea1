//! What a broker knows about the disks of its followers, for the rules in `state::room` and `cluster::slow_disks`.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};

use arc_swap::ArcSwap;
use highwater_storage::{BrokerId, DiskState};

use crate::cluster::disks::DiskReport;
use crate::cluster::image::PartitionImage;
use crate::state::room::Backlog;

/// The followers' reports, and what they have yet to copy.
#[derive(Debug, Default)]
pub struct FollowerDisks {
    reports: ArcSwap<Reports>,
    /// The sum of all partitions' backlogs.
    pub(super) backlog_bytes: AtomicU64,
    /// How many of them have not moved since a producer waited in vain. While there is one, no producer waits: the
    /// waits of a connection's requests would add up until the follower that hangs has left the ISR.
    pub(super) stalled_backlogs: AtomicUsize,
}

#[derive(Debug, Default)]
struct Reports {
    by_follower: BTreeMap<BrokerId, DiskReport>,
    /// The worst of them, which each append asks for.
    worst: DiskState,
}

/// What one partition's backlog adds to the broker's sums. It is written only under the partition's role lock.
#[derive(Debug, Default)]
pub(super) struct BacklogShare {
    bytes: AtomicU64,
    is_stalled: AtomicBool,
}

impl BacklogShare {
    pub(super) fn is_any(&self) -> bool {
        self.bytes.load(Relaxed) > 0
    }
}

impl FollowerDisks {
    /// Replaces a partition's `share` of the sums by its present `backlog`.
    pub(super) fn publish(&self, share: &BacklogShare, backlog: &Backlog) {
        let (bytes, before) = (backlog.bytes(), share.bytes.load(Relaxed));
        if bytes != before {
            share.bytes.store(bytes, Relaxed);
            (self.backlog_bytes).fetch_add(bytes.wrapping_sub(before), Relaxed);
        }
        let is_stalled = backlog.is_stalled();
        if is_stalled != share.is_stalled.load(Relaxed) {
            share.is_stalled.store(is_stalled, Relaxed);
            if is_stalled {
                self.stalled_backlogs.fetch_add(1, Relaxed);
            } else {
                self.stalled_backlogs.fetch_sub(1, Relaxed);
            }
        }
    }

    /// Takes what a fetch of `follower` says about its disks. `is_trusted` is asked only if that is news.
    pub fn report(&self, follower: BrokerId, now: DiskReport, is_trusted: impl FnOnce() -> bool) {
        if self.reports.load().by_follower.get(&follower) == Some(&now) || !is_trusted() {
            return;
        }
        self.reports.rcu(|reports| {
            let mut by_follower = reports.by_follower.clone();
            by_follower.insert(follower, now.clone());
            let each = by_follower.values().map(DiskReport::worst);
            let worst = each.reduce(DiskState::worse).unwrap_or_default();
            Reports { by_follower, worst }
        });
    }

    /// The worst of all disks of all followers, in each respect.
    pub(super) fn worst(&self) -> DiskState {
        self.reports.load().worst
    }

    /// Whether a follower that `counts` has reported a slow disk.
    pub(super) fn is_any_slow(&self, counts: impl Fn(BrokerId) -> bool) -> bool {
        let reports = self.reports.load();
        (reports.by_follower.iter()).any(|(id, report)| report.worst().is_slow() && counts(*id))
    }

    /// The disk of the replica of `partition` on `follower`, if that has reported.
    pub(super) fn of(&self, partition: &PartitionImage, follower: BrokerId) -> Option<DiskState> {
        let directory = partition.directory_of(follower);
        Some(
            self.reports
                .load()
                .by_follower
                .get(&follower)?
                .of(directory),
        )
    }
}
