//! Applies [the rules for followers' disks](crate::state::room) to a leader.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_storage::{AppendError, BrokerId, StorageError};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::role::Partition;
use super::view::PartitionView;
use crate::cluster::topic_name::is_internal;
use crate::state::room::{can_do_without_follower, check_followers, is_backlog_too_large};

/// How long a batch waits for followers whose backlog might not fit on their disks.
const BACKLOG_WAIT: Duration = Duration::from_secs(1);

impl Partition {
    /// Fails, as a full disk does, if the followers could not copy more records of producers.
    pub(super) fn check_room_on_followers(&self) -> Result<(), AppendError> {
        if !self.context.follower_disks.is_any_full() {
            return Ok(());
        }
        let view = self.view.load();
        let min_isr = view.min_isr().unwrap_or(0);
        check_followers(&view.isr, min_isr, |id| self.is_full_on(id)).map_err(|refusal| {
            let error = io::Error::new(io::ErrorKind::StorageFull, refusal);
            StorageError::io("append in", self.log.log_dir(), error).into()
        })
    }

    /// Whether this leader's followers are behind, on a disk that might not hold all that they have yet to copy. A
    /// producer should then await [`until_copied`](Self::until_copied).
    #[doc(hidden)]
    pub fn is_too_far_ahead(&self) -> bool {
        let disks = &self.context.follower_disks;
        let backlog_bytes = disks.backlog_bytes.load(Relaxed);
        backlog_bytes > 0
            && is_backlog_too_large(backlog_bytes, self.log.space_for_followers())
            && self.backlog.lock().bytes() > 0
            && disks.stalled_backlogs.load(Relaxed) == 0
    }

    /// Waits until the followers have the present records, or the role or the ISR changes, but at most a second. Returns
    /// at once unless this leader [is too far ahead](Self::is_too_far_ahead).
    #[doc(hidden)]
    pub async fn until_copied(&self) {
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
            let mut backlog = self.backlog.lock();
            if backlog.stall(before) {
                let stalled = &self.context.follower_disks.stalled_backlogs;
                stalled.fetch_add(1, Relaxed);
            }
        }
    }

    /// Whether followers have yet to copy records, which may have been acknowledged. Coordinators wait for theirs, and
    /// after a failed flush the high watermark does not tell.
    pub(crate) fn has_backlog_of_producers(&self) -> bool {
        self.backlog.lock().bytes() > 0
            && !is_internal(&self.topic_partition.topic)
            && self.flush_error().is_none()
    }

    /// Notes that `follower` has said that it cannot append.
    pub(super) fn note_blocked(&self, follower: BrokerId) {
        self.blocked_ms
            .lock()
            .insert(follower, self.context.now_ms());
    }

    /// Whether `follower` stays out of the ISR although it has caught up: its disk has stopped it within
    /// `replica.lag.time.max.ms` and is still full, so that it would soon leave again. It joins if the ISR needs it, or
    /// if producers are refused here too.
    pub(super) fn is_short_of_room(&self, view: &PartitionView, follower: BrokerId) -> bool {
        let was_blocked = || {
            let since_ms = self.context.now_ms() - self.context.settings().replica_lag_time_max_ms;
            self.blocked_ms.lock().get(&follower) > Some(&since_ms)
        };
        !view.isr.contains(&follower)
            && view
                .min_isr()
                .is_some_and(|min_isr| can_do_without_follower(view.isr.len(), min_isr))
            && was_blocked()
            && self.is_full_on(follower)
            && !self.log.is_disk_full()
    }

    fn is_full_on(&self, follower: BrokerId) -> bool {
        let image = self.context.image();
        let topic = image.topic_by_id(self.topic_id);
        let partition = topic.and_then(|topic| topic.partition(self.topic_partition.partition));
        partition.is_some_and(|partition| self.context.follower_disks.is_full(partition, follower))
    }

    /// Brings the backlog up to date after `appended` more bytes, a move of the high watermark, or a change of the role
    /// or the ISR.
    pub(super) fn update_backlog(&self, appended: usize) {
        let mut backlog = self.backlog.lock();
        let view = self.view.load();
        // Below the minimum, the high watermark stands still whatever the followers copy.
        let commits = view
            .min_isr()
            .is_some_and(|min_isr| view.isr.len() >= min_isr);
        let followers = if commits {
            view.isr.len().saturating_sub(1)
        } else {
            0
        };
        let (before, was_stalled) = (backlog.bytes(), backlog.is_stalled());
        backlog.update(appended, self.offsets(), followers);
        if was_stalled && !backlog.is_stalled() {
            let stalled = &self.context.follower_disks.stalled_backlogs;
            stalled.fetch_sub(1, Relaxed);
        }
        if backlog.bytes() != before {
            let total = &self.context.follower_disks.backlog_bytes;
            total.fetch_add(backlog.bytes().wrapping_sub(before), Relaxed);
        }
    }
}
