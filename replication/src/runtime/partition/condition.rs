//! The [`Condition`] of a replica whose log was opened.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_storage::BrokerId;

use super::role::Partition;
use crate::cluster::topic_name::is_internal;
use crate::runtime::condition::{Condition, Obstacle};

/// Longer than an append holds the role lock, unless it waits for the disk.
const LOCK_WAIT: Duration = Duration::from_millis(2);

impl Partition {
    /// `of_fetcher` is asked what holds a follower back if its log is sound, and is told whether it is in sync.
    pub(in crate::runtime) fn condition(
        &self,
        of_fetcher: impl FnOnce(bool) -> Option<Obstacle>,
    ) -> Condition {
        let (view, log) = (self.view.load(), &self.log);
        let is_in_sync = view.isr.contains(&self.context.local_broker());
        // Coordinators go on for a while on a disk that stops producers.
        let is_stopped_when_full =
            !is_internal(&self.topic_partition.topic) && view.leader.is_some();
        let obstacle = if let Some(failure) = log.failure() {
            Some(Obstacle::LogFailed(failure.to_string()))
        } else if log.is_disk_hung() {
            Some(Obstacle::DiskHangs(log.log_dir()))
        } else if is_stopped_when_full && log.is_disk_full() {
            Some(Obstacle::NoSpace(log.log_dir()))
        } else if let Some(damage) = log.damage().into_iter().next() {
            let copies = self.copies_of(&damage);
            Some(Obstacle::Damaged(damage, copies))
        } else {
            let syncs = log.disk_state().syncs;
            of_fetcher(is_in_sync)
                .or_else(|| log.compaction_failure().map(Obstacle::CompactionFails))
                .or_else(|| {
                    (syncs.is_slow()).then(|| Obstacle::SlowDisk(log.log_dir(), syncs.typical))
                })
        };
        let (is_throttled, throttle) = if view.is_leader() {
            (&self.is_leader_throttled, self.context.leader_throttle())
        } else {
            (
                &self.is_follower_throttled,
                self.context.follower_throttle(),
            )
        };
        // In this order, none is ahead of the next.
        let high_watermark = log.high_watermark();
        let follower_ends = view.leads_followers().then(|| self.follower_ends());
        Condition {
            high_watermark: Some(high_watermark),
            follower_ends: follower_ends.flatten().unwrap_or_default(),
            log_end_offset: Some(log.log_end_offset()),
            obstacle,
            is_synced: log.has_evidence(),
            throttle: is_throttled
                .load(Relaxed)
                .then(|| throttle.rate())
                .flatten(),
        }
    }

    fn follower_ends(&self) -> Option<Vec<(BrokerId, i64)>> {
        let role = self.role.try_lock_for(LOCK_WAIT)?;
        let followers = role.replica.as_leader()?.followers().iter();
        let ends = followers.map(|(id, progress)| (*id, progress.log_end_offset));
        Some(ends.filter(|(_, end)| *end >= 0).collect())
    }
}
