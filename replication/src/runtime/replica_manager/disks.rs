//! Watches this broker's disks for being full, slow or hung, and reports their states.
//!
//! When a log directory hangs, the broker asks to be fenced as a whole. Its network threads, its
//! fetchers and the thread that applies metadata serve all directories. Each would get stuck in
//! turn, and the broker would keep leading with stale metadata.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use highwater_types::Room;
use parking_lot::Mutex;
use uuid::Uuid;

use super::ReplicaManager;
use crate::cluster::disks::DiskReport;
use crate::runtime::partition::Partition;

/// A call on a slow disk may wait for so many of its syncs.
const SYNCS_PER_CALL: u64 = 4;
/// However slow a disk is, it hangs when a call has lasted this many ticks of the watchdog.
const MAX_SLOW_LOOKS: u64 = 120;

/// What the looks at the disks remember.
#[derive(Debug, Default)]
pub(super) struct DiskWatch {
    /// The states of the log directories at the last look for space, as the controller is told.
    last_report: Mutex<DiskReport>,
    /// Whether the controller wants to compare this broker's disks with a slow one.
    is_asked_to_probe: AtomicBool,
    /// Whether a follower had a slow disk at the last look at the syncs.
    had_slow_follower: AtomicBool,
}

impl ReplicaManager {
    /// Measures the free space of the log directories, so that appends stop and resume by it, and
    /// has a change reported to the controller. To be called about once a second. Blocks.
    pub fn look_for_space(&self) {
        self.logs.look_at_space();
        // The controller replaces a full leader. Its successor must first have the records that `acks=1` has acknowledged.
        let now = self.disk_report_with(|path, _| {
            let is_ahead = |partition: &Partition| {
                partition.log().log_dir() == path && partition.has_backlog_of_producers()
            };
            self.partitions_where(is_ahead).is_empty()
        });
        if !std::mem::replace(&mut *self.disks.last_report.lock(), now.clone()).has_same_room(&now)
        {
            self.leaderless.due.notify_one();
        }
    }

    /// Judges the syncs of the log directories, and has them reported to the controller while any disk of the cluster is
    /// slow. Returns the numbers of the directories that are due for a [probe](highwater_storage::LogManager::probe). To
    /// be called once a second. Does not touch the disk.
    pub fn look_at_syncs(&self) -> Vec<usize> {
        let is_asked = self.disks.is_asked_to_probe.load(Relaxed);
        let due = self.logs.look_at_syncs(is_asked);
        if is_asked || self.logs.disk_states().any(|(_, disk)| disk.is_slow()) {
            self.leaderless.due.notify_one();
        }
        let image = self.context.image();
        let has_slow = (self.context.follower_disks()).is_any_slow(|id| image.is_active(id));
        if self.disks.had_slow_follower.swap(has_slow, Relaxed) || has_slow {
            (self.partitions().iter()).for_each(|it| it.reconsider_slow_followers());
        }
        due
    }

    /// Sets whether the controller's last answer to a heartbeat has asked for probes.
    pub fn set_asked_to_probe(&self, is_asked: bool) {
        self.disks.is_asked_to_probe.store(is_asked, Relaxed);
    }

    /// The states of the log directories. Does not touch the disk.
    pub fn disk_report(&self) -> DiskReport {
        self.disk_report_with(|_, _| true)
    }

    /// The same for heartbeats, where a full directory counts as low until its followers have caught up.
    pub fn disk_report_for_controller(&self) -> DiskReport {
        self.disk_report_with(|_, id| self.disks.last_report.lock().of(id).is_full())
    }

    fn disk_report_with(&self, may_be_full: impl Fn(&Path, Uuid) -> bool) -> DiskReport {
        let ids = self.directory_ids.get();
        let reported = self.logs.disk_states().filter_map(|(path, mut state)| {
            let id = *ids?.get(path)?;
            if state.is_full() && !may_be_full(path, id) {
                state.room = Room::Low;
            }
            Some((id, state))
        });
        reported.collect()
    }

    /// One tick of the disk watchdog, which the caller runs at a fixed interval. A log directory
    /// counts as hung while a file operation in it has lasted more than `max_looks` ticks.
    /// `wants_fence` then has the broker ask to be fenced, so that other in-sync replicas take
    /// over. Logs when a hang begins and ends. Does not touch the disk.
    ///
    /// A disk whose syncs do end, however slowly, gets longer. Otherwise it would be fenced and
    /// unfenced with each sync, also where its replicas are needed.
    pub fn look_at_disks(&self, max_looks: u64) {
        let slow_looks = SYNCS_PER_CALL * self.logs.latest_sync_time().as_secs();
        let max_looks = max_looks.max(slow_looks.min(MAX_SLOW_LOOKS));
        for (log_dir, hangs) in self.logs.look_at_calls(max_looks) {
            let log_dir = log_dir.display();
            if hangs {
                tracing::error!(
                    %log_dir,
                    "a log directory hangs: its disk is not responding, so other in-sync replicas take over as \
                     leaders, if there are any"
                );
            } else {
                tracing::info!(%log_dir, "a log directory answers again: its disk no longer hangs");
            }
        }
    }

    /// Whether this broker should ask to be fenced: a log directory hangs, and other brokers can
    /// take over. The whole broker has to step back, because its network threads, its fetchers and
    /// the thread that applies metadata serve every directory, and get stuck one after another.
    pub fn wants_fence(&self) -> bool {
        let own = self.local_broker();
        let has_other_in_sync = |it: &Arc<Partition>| it.view().isr.iter().any(|id| *id != own);
        self.logs.hangs() && self.partitions().iter().any(has_other_in_sync)
    }
}
