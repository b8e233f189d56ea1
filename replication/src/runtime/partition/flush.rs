//! Group commit: the flushes that `flush.messages` asks for, made away from the network threads.
//!
//! Whoever appends calls [`Partition::flush_soon`], and from then on the partition is queued or being flushed until its
//! log owes nothing. Meanwhile a leader holds its high watermark back, so that no consumer sees a record before its
//! flush, and a follower does not fetch, because its next fetch acknowledges all that it has.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::sync::{Arc, Weak};
use std::time::Duration;

use highwater_host::task;
use highwater_storage::StorageError;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Notify;

use super::role::Partition;

/// Of the threads for blocking work, flushes take at most so many. Partitions take turns on them.
const MAX_THREADS: usize = 8;
/// The rest after a flush that could not be tried, as for want of descriptors or space.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// The partitions of a broker that wait for a flush.
#[derive(Debug, Default)]
pub(in crate::runtime) struct FlushQueue(Mutex<Queue>);

#[derive(Debug, Default)]
struct Queue {
    waiting: VecDeque<Weak<Partition>>,
    threads: usize,
}

/// A partition's part in that queue.
#[derive(Debug, Default)]
pub(super) struct Flushing {
    /// Whether it waits in the queue, is being flushed, or rests before another try.
    is_begun: AtomicBool,
    /// Since when it waits for its next flush to end, by the context's clock.
    since_ms: AtomicI64,
    /// As leader, it has waited for longer than a follower may lag.
    is_stalled: AtomicBool,
}

impl FlushQueue {
    fn push(self: &Arc<Self>, partition: Weak<Partition>) {
        let mut queue = self.0.lock();
        queue.waiting.push_back(partition);
        if queue.threads < MAX_THREADS {
            queue.threads += 1;
            drop(queue);
            let this = Arc::clone(self);
            match Handle::try_current() {
                Ok(_) => drop(task::spawn_blocking(move || this.work())),
                // A program that uses partitions without a runtime has no thread to spare.
                Err(_) => this.work(),
            }
        }
    }

    fn work(&self) {
        let mut again = None;
        loop {
            let mut queue = self.0.lock();
            queue.waiting.extend(again.take());
            let Some(next) = queue.waiting.pop_front() else {
                queue.threads -= 1;
                return;
            };
            drop(queue);
            if next.upgrade().is_some_and(|next| next.take_flush_turn()) {
                again = Some(next);
            }
        }
    }
}

impl Partition {
    /// Has the log flushed if it owes that.
    pub(in crate::runtime) fn flush_soon(self: &Arc<Self>) {
        if self.begin_flushing() {
            self.context.flushes().push(Arc::downgrade(self));
        }
    }

    /// Whether a flush is owed that nobody sees to; the caller has to then.
    fn begin_flushing(&self) -> bool {
        let begins = self.log.is_flush_owed() && !self.flushing.is_begun.swap(true, SeqCst);
        if begins {
            self.flushing.since_ms.store(self.context.now_ms(), Relaxed);
        }
        begins
    }

    /// Flushes once. Returns whether it needs another turn, because more was appended meanwhile.
    fn take_flush_turn(self: &Arc<Self>) -> bool {
        match self.flush_now() {
            Ok(()) => {
                // No append is missed: it finds the flag cleared, or its batch is seen after this exchange.
                self.flushing.is_begun.swap(false, SeqCst);
                return self.begin_flushing();
            }
            // The log has reported each of these.
            Err(StorageError::Closed(_)) => {}
            Err(_) if self.log.failure().is_some() => self.wake_all(),
            Err(_) if Handle::try_current().is_err() => self.flushing.is_begun.store(false, SeqCst),
            Err(_) => {
                let (queue, this) = (Arc::clone(self.context.flushes()), Arc::downgrade(self));
                task::spawn(async move {
                    tokio::time::sleep(RETRY_BACKOFF).await;
                    queue.push(this);
                });
            }
        }
        false
    }

    /// Makes the flush that is owed on this thread, and wakes those who wait for it.
    pub(super) fn flush_now(self: &Arc<Self>) -> Result<(), StorageError> {
        self.log.flush_owed()?;
        self.move_high_watermark();
        self.flush_watch.advance(self.log.synced_offset());
        if self.flushing.is_stalled.swap(false, Relaxed) {
            self.context.on_places_changed();
        }
        Ok(())
    }

    /// Completes when the log owes no flush, or has failed.
    pub(in crate::runtime) async fn flushed(&self) {
        let notify = Arc::new(Notify::new());
        let _registration = self.flush_watch.register(i64::MIN, Arc::clone(&notify));
        while self.log.is_flush_owed() && self.log.failure().is_none() {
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

    /// A leader whose disk hangs still answers heartbeats and fetches, so nobody else would notice. It lets another
    /// replica lead after the time for which a follower may lag.
    pub(super) fn check_flush_lag(&self) {
        let lag_ms = self.context.now_ms() - self.flushing.since_ms.load(Relaxed);
        if self.flushing.is_begun.load(SeqCst)
            && lag_ms > self.context.settings().replica_lag_time_max_ms
            && !self.flushing.is_stalled.swap(true, Relaxed)
        {
            let topic_partition = &self.topic_partition;
            tracing::warn!(%topic_partition, lag_ms, "a flush does not end: another in-sync replica shall lead, if there is one");
            self.context.on_places_changed();
        }
    }

    /// Whether it has waited for too long for a flush as leader, and still does.
    pub(in crate::runtime) fn is_flush_stalled(&self) -> bool {
        self.flushing.is_stalled.load(Relaxed) && self.log.is_flush_owed()
    }
}
