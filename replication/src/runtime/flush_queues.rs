//! The queues and threads on which partitions sync their own segments. `partition::flush` says when a
//! partition is queued, and what its turn does. Followers store their log starts through them too.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use highwater_host::system::Threads;
use highwater_host::task;
use highwater_storage::StorageError;
use parking_lot::Mutex;
use tokio::runtime::Handle;

/// Flushes take at most this many blocking threads, plus one for each log directory that would
/// otherwise have none.
const MAX_THREADS: usize = 8;

/// Starts `work` on a blocking thread. Without a Tokio runtime there is none, so the caller does it.
pub(super) fn run_blocking(work: impl FnOnce() + Send + 'static) {
    match Handle::try_current() {
        Ok(_) => drop(task::spawn_blocking(work)),
        Err(_) => work(),
    }
}

/// A partition, as the flush queues see it.
pub(super) trait Flushable: Send + Sync {
    /// Flushes the partition once, on a flush thread. Returns whether it has to be queued again.
    fn take_flush_turn(self: Arc<Self>) -> bool;
}

/// The state of one partition's queued flushes.
#[derive(Debug, Default)]
pub(super) struct Flushing {
    /// The partition is queued, is being flushed, or pauses before a retry.
    pub(super) is_under_way: bool,
    /// Another flush was requested since the last one began.
    pub(super) is_wanted: bool,
    /// Why the last flush has failed.
    pub(super) error: Option<StorageError>,
}

/// The partitions of a broker that wait for a flush, in one queue for each log directory, so that a
/// slow disk delays no other.
#[derive(Debug, Default)]
pub(super) struct FlushQueues(Mutex<BTreeMap<PathBuf, Queue>>);

#[derive(Debug, Default)]
struct Queue {
    waiting: VecDeque<Weak<dyn Flushable>>,
    threads: usize,
}

impl FlushQueues {
    /// Queues `partition` for a flush, and starts another thread for `log_dir` if the limit allows.
    pub(super) fn push(self: &Arc<Self>, log_dir: PathBuf, partition: Weak<dyn Flushable>) {
        let mut queues = self.0.lock();
        let threads: usize = queues.values().map(|queue| queue.threads).sum();
        let queue = queues.entry(log_dir.clone()).or_default();
        queue.waiting.push_back(partition);
        if queue.threads == 0 || threads < Threads::share(MAX_THREADS) {
            queue.threads += 1;
            drop(queues);
            let this = Arc::clone(self);
            run_blocking(move || this.work(&log_dir));
        }
    }

    /// The loop of a flush thread: flushes the queued partitions of `log_dir` in turn, until none
    /// is left.
    fn work(&self, log_dir: &Path) {
        let mut again = None;
        while let Some(next) = self.next(log_dir, again) {
            let needs_another = next.upgrade().is_some_and(|next| next.take_flush_turn());
            again = needs_another.then_some(next);
        }
    }

    /// Puts `again` at the back of the queue of `log_dir`, and takes the partition at its front.
    /// After `None` the calling thread no longer counts as working on the queue, and must end.
    fn next(
        &self,
        log_dir: &Path,
        again: Option<Weak<dyn Flushable>>,
    ) -> Option<Weak<dyn Flushable>> {
        let mut queues = self.0.lock();
        let queue = queues.get_mut(log_dir)?;
        debug_assert!(queue.threads > 0, "the calling thread is counted");
        queue.waiting.extend(again);
        let next = queue.waiting.pop_front();
        queue.threads -= usize::from(next.is_none());
        next
    }
}
