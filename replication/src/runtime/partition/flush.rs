//! Group commit: the flushes that `flush.messages` asks for, made away from the network threads.
//!
//! Whoever appends asks for a turn, in which the partition is flushed and those who wait for that are woken. Meanwhile a
//! leader holds its high watermark back, so that no consumer sees a record before its flush, and a follower does not
//! fetch, because its next fetch acknowledges all that it has.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use highwater_host::task;
use highwater_storage::StorageError;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Notify;

use super::role::Partition;

/// Of the threads for blocking work, flushes take at most so many, and one for each log directory that has none.
const MAX_THREADS: usize = 8;
/// The rest after a flush that has failed and left the log online, as for want of descriptors or space.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// The partitions of a broker that wait for their turn, by log directory, so that a slow disk stops no other.
#[derive(Debug, Default)]
pub(in crate::runtime) struct FlushQueues(Mutex<BTreeMap<PathBuf, Queue>>);

#[derive(Debug, Default)]
struct Queue {
    waiting: VecDeque<Weak<Partition>>,
    threads: usize,
}

/// Where a partition's flushes stand.
#[derive(Debug, Default)]
pub(super) struct Flushing {
    /// The partition is in a queue, has its turn, or rests before another try.
    is_under_way: bool,
    /// Somebody has asked for a turn since the last one began.
    is_wanted: bool,
    /// Why the last turn has failed.
    error: Option<StorageError>,
}

impl FlushQueues {
    fn push(self: &Arc<Self>, partition: &Arc<Partition>) {
        let log_dir = partition.log.log_dir();
        let mut queues = self.0.lock();
        let threads: usize = queues.values().map(|queue| queue.threads).sum();
        let queue = queues.entry(log_dir.clone()).or_default();
        queue.waiting.push_back(Arc::downgrade(partition));
        if queue.threads == 0 || threads < MAX_THREADS {
            queue.threads += 1;
            drop(queues);
            let this = Arc::clone(self);
            match Handle::try_current() {
                Ok(_) => drop(task::spawn_blocking(move || this.work(&log_dir))),
                // A program that uses partitions without a runtime has no thread to spare.
                Err(_) => this.work(&log_dir),
            }
        }
    }

    fn work(&self, log_dir: &Path) {
        let mut again = None;
        while let Some(next) = self.next(log_dir, again) {
            let needs_another = next.upgrade().is_some_and(|next| next.take_flush_turn());
            again = needs_another.then_some(next);
        }
    }

    /// Queues `again`, and takes the first in the queue. With `None` the calling thread has left it.
    fn next(&self, log_dir: &Path, again: Option<Weak<Partition>>) -> Option<Weak<Partition>> {
        let mut queues = self.0.lock();
        let queue = queues.get_mut(log_dir)?;
        queue.waiting.extend(again);
        let next = queue.waiting.pop_front();
        queue.threads -= usize::from(next.is_none());
        next
    }
}

impl Partition {
    /// Has a turn begin after this call. It takes place even if something else, such as the sweep, flushes the log
    /// first, because only a turn moves the high watermark and wakes those who wait.
    pub(in crate::runtime) fn flush_soon(self: &Arc<Self>) {
        let mut flushing = self.flushing.lock();
        flushing.is_wanted = true;
        if !std::mem::replace(&mut flushing.is_under_way, true) {
            drop(flushing);
            self.context.flushes().push(self);
        }
    }

    /// Flushes once. Returns whether it needs another turn.
    fn take_flush_turn(self: &Arc<Self>) -> bool {
        self.flushing.lock().is_wanted = false;
        if let Err(error) = self.flush_now() {
            self.on_flush_error(error);
            return false;
        }
        let mut flushing = self.flushing.lock();
        // A flush does not count if retention or compaction has taken one of its segments meanwhile.
        let is_wanted = flushing.is_wanted || self.log.is_flush_owed();
        *flushing = Flushing {
            is_under_way: is_wanted,
            is_wanted,
            error: None,
        };
        is_wanted
    }

    /// Fails those who wait, and tries again later unless the log has ended.
    fn on_flush_error(self: &Arc<Self>, error: StorageError) {
        let has_ended = matches!(error, StorageError::Closed(_)) || self.log.failure().is_some();
        let is_first = self.flushing.lock().error.replace(error.clone()).is_none();
        if is_first && !has_ended {
            tracing::error!(topic_partition = %self.topic_partition, %error, "cannot flush: nothing is committed until a later try succeeds");
        }
        self.on_storage_error(&error);
        self.wake_all();
        if has_ended || Handle::try_current().is_err() {
            self.flushing.lock().is_under_way = false;
            return;
        }
        let this = Arc::downgrade(self);
        task::spawn(async move {
            tokio::time::sleep(RETRY_BACKOFF).await;
            if let Some(this) = this.upgrade() {
                this.context.flushes().push(&this);
            }
        });
    }

    /// Why the log is not flushed, if the last try has failed.
    pub(in crate::runtime) fn flush_error(&self) -> Option<StorageError> {
        self.flushing.lock().error.clone()
    }

    /// Makes the flush that is owed on this thread, and wakes those who wait for it.
    pub(super) fn flush_now(self: &Arc<Self>) -> Result<(), StorageError> {
        let _call = self.log.begin_call();
        self.log.flush_owed()?;
        self.move_high_watermark();
        self.flush_watch.advance(self.log.synced_offset());
        Ok(())
    }

    /// Completes when the log owes no flush, or the flush has failed.
    pub(in crate::runtime) async fn flushed(&self) {
        let notify = Arc::new(Notify::new());
        let _registration = self.flush_watch.register(i64::MIN, Arc::clone(&notify));
        while self.log.is_flush_owed() && self.flush_error().is_none() {
            notify.notified().await;
        }
    }

    /// How far a leader's high watermark moves if the replicas have everything below `offset`: its own copy counts only
    /// as far as it owes no flush. Needs the role lock.
    pub(super) fn committable(&self, offset: i64) -> Option<i64> {
        if !self.log.is_flush_owed() {
            return Some(offset);
        }
        Some(offset.min(self.log.synced_offset())).filter(|next| *next > self.log.high_watermark())
    }
}
