//! Group commit: the flushes that `acks=all` and `flush.messages` ask for, made away from the network threads.
//!
//! A log *owes* a flush once it has such a batch. The code that appends then queues the partition, for a round of the
//! journal or, if that does not take its tail, for a turn in which it syncs its own segment. Either covers all that was
//! appended so far, and wakes the requests that wait for it.
//!
//! Until then the replica counts only with what it has synced. A leader holds its high watermark back, and a follower
//! says in its fetches how far it has come.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::task;
use highwater_storage::log::RoundOutcome;
use highwater_storage::{Log, StorageError};
use tokio::runtime::Handle;
use tokio::sync::Notify;

use super::role::Partition;
use crate::runtime::flush_queues::{Flushable, Flushing, run_blocking};
use crate::runtime::journal_rounds::RoundMember;

/// The pause after a flush that has failed but left the log online, as for lack of file descriptors
/// or space.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

impl Partition {
    /// Queues the partition for a flush that begins after this call. The turn takes place even if
    /// the periodic flush syncs the log first, because only a turn advances the high watermark and
    /// wakes the waiting requests.
    pub(in crate::runtime) fn flush_soon(self: &Arc<Self>) {
        let mut flushing = self.flushing.lock();
        flushing.is_wanted = true;
        if !std::mem::replace(&mut flushing.is_under_way, true) {
            drop(flushing);
            self.queue_for_flush();
        }
    }

    /// Hands this partition to the flush threads of its log directory, without waiting for the
    /// flush.
    fn queue_for_flush(self: &Arc<Self>) {
        if self.log.fits_journal() && !self.log.is_evidence_due() {
            (self.context.rounds).push(self.log.log_dir(), Arc::<Self>::clone(self));
        } else {
            self.queue_for_own_sync();
        }
    }

    fn queue_for_own_sync(self: &Arc<Self>) {
        let partition = Arc::<Self>::downgrade(self);
        self.context.flushes().push(self.log.log_dir(), partition);
    }

    /// Records a failed flush and wakes the waiting requests, which then fail. Schedules a retry
    /// unless the log is closed or has failed for good.
    fn on_flush_error(self: &Arc<Self>, error: StorageError) {
        let has_ended = matches!(error, StorageError::Closed(_)) || self.log.failure().is_some();
        let is_first = self.flushing.lock().error.replace(error.clone()).is_none();
        if is_first && !has_ended {
            tracing::error!(
                topic_partition = %self.topic_partition, %error,
                "cannot flush the log to disk: nothing is committed until a retry succeeds"
            );
        }
        self.wake_all();
        if has_ended || Handle::try_current().is_err() {
            self.flushing.lock().is_under_way = false;
            return;
        }
        let this = Arc::downgrade(self);
        task::spawn(async move {
            tokio::time::sleep(RETRY_BACKOFF).await;
            if let Some(this) = this.upgrade() {
                this.queue_for_flush();
            }
        });
    }

    /// The error of the last queued flush, if it has failed.
    pub(in crate::runtime) fn flush_error(&self) -> Option<StorageError> {
        self.flushing.lock().error.clone()
    }

    /// Advances the high watermark after a flush, and wakes the requests that waited for either.
    /// Returns whether the partition has to be queued again.
    fn on_flushed(self: &Arc<Self>) -> bool {
        self.move_high_watermark();
        self.flush_watch.advance(self.log.synced_offset());
        let mut flushing = self.flushing.lock();
        // A flush does not count if a truncation or a move has begun meanwhile.
        let is_wanted = flushing.is_wanted || self.log.is_flush_owed();
        *flushing = Flushing {
            is_under_way: is_wanted,
            is_wanted,
            error: None,
        };
        is_wanted
    }

    fn release_journal_if_due(&self) {
        if let Some(release) = self.log.take_journal_release() {
            run_blocking(|| release.run());
        }
    }

    /// Completes when no flush is owed, or the flush has failed.
    pub(in crate::runtime) async fn flushed(&self) {
        let notify = Arc::new(Notify::new());
        let _registration = self.flush_watch.register(i64::MIN, Arc::clone(&notify));
        while self.log.is_flush_owed() && self.flush_error().is_none() {
            notify.notified().await;
        }
    }

    /// The offset up to which this replica counts, if that is less than its log end because a flush
    /// is owed.
    pub(in crate::runtime) fn synced_offset_if_owing(&self) -> Option<i64> {
        (self.log.is_flush_owed()).then(|| self.log.synced_offset())
    }

    /// Limits a leader's next high watermark, `offset`, to what it has synced, while a flush is
    /// owed. `None` if the high watermark cannot advance then. Needs the role lock.
    pub(super) fn committable(&self, offset: i64) -> Option<i64> {
        debug_assert!(self.role.is_locked(), "the role lock is held");
        if !self.log.is_flush_owed() {
            return Some(offset);
        }
        Some(offset.min(self.log.synced_offset())).filter(|next| *next > self.log.high_watermark())
    }
}

impl RoundMember for Partition {
    fn begin_round(&self) -> Arc<Log> {
        self.flushing.lock().is_wanted = false;
        Arc::clone(&self.log)
    }

    fn end_round(self: Arc<Self>, outcome: RoundOutcome) {
        self.release_journal_if_due();
        match outcome {
            RoundOutcome::Failed(error) => self.on_flush_error(error),
            RoundOutcome::Synced if !self.is_held_up() => {
                if self.on_flushed() {
                    self.queue_for_flush();
                }
            }
            // A turn of its own may also wait for the role lock.
            RoundOutcome::Synced | RoundOutcome::Refused => self.queue_for_own_sync(),
        }
    }
}

impl Flushable for Partition {
    fn take_flush_turn(self: Arc<Self>) -> bool {
        debug_assert!(
            self.flushing.lock().is_under_way,
            "only a queued partition gets a turn"
        );
        self.flushing.lock().is_wanted = false;
        self.release_journal_if_due();
        if let Err(error) = (self.log.flush_owed()).and_then(|()| self.log.flush_evidence()) {
            self.on_flush_error(error);
            return false;
        }
        let is_wanted = self.on_flushed();
        if is_wanted && self.log.fits_journal() {
            self.queue_for_flush();
            return false;
        }
        is_wanted
    }
}
