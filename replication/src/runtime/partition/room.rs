//! Applies [the rules for followers' disks](crate::state::room) to a leader.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use highwater_storage::{AppendError, BrokerId, StorageError};

use super::role::Partition;
use super::view::{PartitionView, RoleView};
use crate::cluster::topic_name::is_internal;
use crate::state::room::{NoRoom, check_backlog, check_followers};

impl Partition {
    /// Fails, as a full disk does, if the followers could not copy more records of producers.
    pub(super) fn check_room_on_followers(&self) -> Result<(), AppendError> {
        self.find_room().map_err(|refusal| {
            let error = io::Error::new(io::ErrorKind::StorageFull, refusal);
            StorageError::io("append in", self.log.log_dir(), error).into()
        })
    }

    fn find_room(&self) -> Result<(), NoRoom> {
        let disks = &self.context.follower_disks;
        if disks.is_any_full()
            && let view = self.view.load()
            && let Some(min_isr) = min_isr(&view)
        {
            check_followers(&view.isr, min_isr, |id| self.is_full_on(id))?;
        }
        let backlog_bytes = disks.backlog_bytes.load(Relaxed);
        // A producer that waits for its followers adds little to the backlog of others.
        if backlog_bytes == 0 || self.backlog.lock().bytes() == 0 {
            return Ok(());
        }
        check_backlog(backlog_bytes, self.log.space_for_followers())
    }

    /// Whether `follower` stays out of the ISR although it has caught up: its disk has stopped it before and is still
    /// full, so that it would soon leave again. It joins if the ISR needs it, or if no producer can stop it.
    pub(super) fn is_short_of_room(&self, view: &PartitionView, follower: BrokerId) -> bool {
        !view.isr.contains(&follower)
            && self.context.follower_disks.was_blocked(follower)
            && min_isr(view).is_some_and(|min_isr| view.isr.len() >= min_isr)
            && !is_internal(&self.topic_partition.topic)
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
        let commits = min_isr(&view).is_some_and(|min_isr| view.isr.len() >= min_isr);
        let followers = if commits {
            view.isr.len().saturating_sub(1)
        } else {
            0
        };
        let before = backlog.bytes();
        backlog.update(appended, self.offsets(), followers);
        if backlog.bytes() != before {
            let total = &self.context.follower_disks.backlog_bytes;
            total.fetch_add(backlog.bytes().wrapping_sub(before), Relaxed);
        }
    }
}

/// The effective `min.insync.replicas` of a leader; `None` in any other role.
fn min_isr(view: &PartitionView) -> Option<usize> {
    match view.role {
        RoleView::Leader {
            effective_min_isr, ..
        } => Some(effective_min_isr),
        RoleView::None | RoleView::Follower => None,
    }
}
