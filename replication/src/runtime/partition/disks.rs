//! Applies the rules for followers' [full](crate::state::room) and [slow](crate::cluster::slow_disks) disks.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_host::aside;
use highwater_storage::{AppendError, BrokerId, DiskState, StorageError};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::role::Partition;
use crate::cluster::image::PartitionImage;
use crate::cluster::slow_disks::{is_awaited, is_kept_out};
use crate::cluster::topic_name::is_internal;
use crate::state::leader::{LeaderEffects, LeaderState};
use crate::state::room::{Backlog, check_followers, is_backlog_too_large, needed_headroom};

/// How long a batch waits for followers whose backlog might not fit on their disks.
const BACKLOG_WAIT: Duration = Duration::from_secs(1);

impl Partition {
    /// Fails, as a full disk does, if the followers could not copy more records of producers.
    pub(super) fn check_room_on_followers(&self) -> Result<(), AppendError> {
        if !self.context.follower_disks.worst().is_full() {
            return Ok(());
        }
        let view = self.view.load();
        let min_isr = view.min_isr().unwrap_or(0);
        let is_full = |id| Some(id) != view.leader && self.disk_on(id).is_full();
        check_followers(&view.isr, min_isr, is_full).map_err(|cause| {
            let log_dir = self.log.log_dir();
            StorageError::NoSpace { log_dir, cause }.into()
        })
    }

    /// Whether this leader's followers are behind, on a disk that might not hold all that they have yet to copy. A
    /// producer should then await [`until_copied`](Self::until_copied).
    pub fn is_too_far_ahead(&self) -> bool {
        let disks = &self.context.follower_disks;
        let backlog_bytes = disks.backlog_bytes.load(Relaxed);
        let exceeds = |space| is_backlog_too_large(backlog_bytes, space);
        // The leader's own disk stands for those of followers that report nothing.
        self.backlog.is_any()
            && disks.stalled_backlogs.load(Relaxed) == 0
            && (exceeds(self.log.space_for_followers())
                || exceeds(disks.worst().headroom) && exceeds(self.needed_headroom()))
    }

    fn needed_headroom(&self) -> u64 {
        let view = self.view.load();
        let followers = view.isr.iter().filter(|id| Some(**id) != view.leader);
        let headroom = followers.map(|id| self.disk_on(*id).headroom);
        needed_headroom(headroom.collect(), view.min_isr().unwrap_or(0))
    }

    /// Whether `follower` would refuse all records of this partition but markers.
    pub(super) fn has_no_room_on(&self, follower: BrokerId) -> bool {
        !is_internal(&self.topic_partition.topic) && self.disk_on(follower).headroom == 0
    }

    /// Waits until the followers have the present records, or the role or the ISR changes, but at most a second. Returns
    /// at once unless this leader [is too far ahead](Self::is_too_far_ahead).
    pub async fn until_copied(self: &Arc<Self>) {
        if !self.is_too_far_ahead() {
            return;
        }
        let (copied, end) = (Arc::new(Notify::new()), self.log.log_end_offset());
        let _registration = self.high_watermark_watch.register(end, Arc::clone(&copied));
        let before = self.log.high_watermark();
        if self.is_too_far_ahead()
            && before < end
            && timeout(BACKLOG_WAIT, copied.notified()).await.is_err()
        {
            self.until_free().await;
            self.lead(|leader, partition| {
                if leader.backlog.stall(before) {
                    (partition.context.follower_disks).publish(&partition.backlog, &leader.backlog);
                }
                LeaderEffects::default()
            });
        }
    }

    /// Whether followers have yet to copy records, which may have been acknowledged. Coordinators wait for theirs, and
    /// after a failed flush the high watermark does not tell.
    pub(crate) fn has_backlog_of_producers(&self) -> bool {
        self.backlog.is_any()
            && !is_internal(&self.topic_partition.topic)
            && self.flush_error().is_none()
    }

    /// Whether the disk of `follower` is full, while this leader's still takes the records of producers.
    pub(super) fn is_short_of_room(&self, follower: BrokerId) -> bool {
        self.context.follower_disks.worst().is_full()
            && self.disk_on(follower).is_full()
            && !self.log.is_disk_full()
    }

    /// Whether `follower` belongs outside this leader's ISR for its slow disk.
    pub(super) fn is_too_slow(&self, follower: BrokerId) -> bool {
        let is_observer = |id| self.log.config().highwater_observer_replicas.contains(&id);
        self.context.follower_disks.worst().is_slow()
            && self.belongs_outside(follower)
            && self.with_image(|it| is_awaited(it, follower, is_observer)) != Some(true)
    }

    /// Whether the controller may replace this leader for its slow disk at any moment. That disk also delays the news, so
    /// for seconds the leader would acknowledge records with `acks=1` that its successor lacks.
    pub(super) fn may_be_replaced(&self) -> bool {
        self.log.is_disk_slow() && self.belongs_outside(self.context.local_broker())
    }

    fn belongs_outside(&self, broker: BrokerId) -> bool {
        let (disk, view) = (self.disk_on(broker), self.view.load());
        disk.is_slow() && {
            let others = view.isr.iter().filter(|id| **id != broker);
            let others = Vec::from_iter(others.map(|id| self.disk_on(*id)));
            is_kept_out(disk, &others, view.min_isr().unwrap_or(usize::MAX))
        }
    }

    /// Whether this broker leads, and each in-sync follower has appended the records below `offset`, synced or not.
    pub(in crate::runtime) fn is_copied(&self, offset: i64) -> bool {
        let role = aside::lock(&self.role);
        role.replica.as_leader().is_some_and(|leader| {
            let mut followers = leader.followers().iter();
            followers.all(|(id, it)| {
                it.log_end_offset >= offset || !leader.isr().committed().contains(id)
            })
        })
    }

    /// Has the fetch sessions look at this partition again if a follower is outside its ISR. They skip it while that
    /// [is too slow](Self::is_too_slow).
    pub(in crate::runtime) fn reconsider_slow_followers(&self) {
        let view = self.view.load();
        if view.leads_followers() && view.isr.len() < view.replicas.len() {
            self.log_end_watch.wake_all();
        }
    }

    /// Notes that this follower has appended `bytes` that still leave it behind the high watermark. Catching up does not
    /// make its disk slow. A reassignment is no such excuse, since it may copy for hours beside replicas that are in sync.
    pub(in crate::runtime) fn on_backlog_copied(&self, bytes: usize) {
        if !(self.view.load().uncounted).contains(&self.context.local_broker()) {
            self.log.note_backlog(bytes);
        }
    }

    /// The disk of the replica on `broker`: this one's own, or what a follower has reported.
    fn disk_on(&self, broker: BrokerId) -> DiskState {
        if broker == self.context.local_broker() {
            return self.log.disk_state();
        }
        let reported = self.with_image(|it| self.context.follower_disks.of(it, broker));
        reported.flatten().unwrap_or_default()
    }

    pub(super) fn with_image<R>(&self, look: impl FnOnce(&PartitionImage) -> R) -> Option<R> {
        let image = self.context.image();
        let topic = image.topic_by_id(self.topic_id)?;
        topic
            .partition(self.topic_partition.partition)
            .map(|it| look(it))
    }

    /// [Updates](LeaderState::update_backlog) and publishes the backlog of `leader`. Other roles have none.
    pub(super) fn update_backlog(&self, leader: Option<&mut LeaderState>, appended: usize) {
        let backlog = match leader {
            Some(leader) => {
                leader.update_backlog(appended, self.offsets());
                &leader.backlog
            }
            None => &Backlog::default(),
        };
        self.context.follower_disks.publish(&self.backlog, backlog);
    }
}
