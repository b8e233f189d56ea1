//! Idle logs, which sweeps and checkpoint writes skip, so that thousands of quiet partitions cost no CPU time.
//!
//! A log becomes idle when a sweep finds that later sweeps would have nothing to do. Anything that gives a sweep work,
//! or moves a checkpointed offset, calls [`Log::note_use`], which ends the idleness. The retention check does so for
//! all logs, which bounds how long a file stays open if some use was not noted.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, fence};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::Log;
use super::sync_state::Unsynced;
use crate::types::TopicPartition;

/// The names of a manager's logs that are not idle, or have not been checkpointed since they became idle. An append
/// takes this lock only if its log was idle.
#[derive(Debug, Default)]
pub(crate) struct LogsInUse(Mutex<BTreeSet<TopicPartition>>);

impl LogsInUse {
    /// Adds `log` to the set of logs that periodic flushes and checkpoints visit, and lets it add itself again after it
    /// was idle. Call it for each log, once the manager can find the log by its name.
    pub(crate) fn register(self: &Arc<Self>, log: &Log) {
        log.idleness.in_use.get_or_init(|| Arc::clone(self));
        self.0.lock().insert(log.topic_partition.clone());
    }

    /// The partitions whose logs are in use, so that periodic flushes and checkpoints must visit them.
    pub(crate) fn names(&self) -> Vec<TopicPartition> {
        self.0.lock().iter().cloned().collect()
    }

    /// Removes `name` from the set if `find` returns no log or an idle one, and returns what `find` returned. `find`
    /// runs under the set's lock: a thread that uses or registers the log meanwhile then adds the name after this
    /// removal, not before it.
    pub(crate) fn remove_if_idle(
        &self,
        name: &TopicPartition,
        find: impl FnOnce() -> Option<Arc<Log>>,
    ) -> Option<Arc<Log>> {
        let (mut names, log) = (self.0.lock(), find());
        if log.as_ref().is_none_or(|log| log.is_idle()) {
            names.remove(name);
        }
        log
    }
}

/// Whether a log is idle, and the set that it joins when it is used again.
#[derive(Debug, Default)]
pub(super) struct Idleness {
    is_idle: AtomicBool,
    in_use: OnceLock<Arc<LogsInUse>>,
}

impl Log {
    /// Marks the log as in use, so that the periodic flushes (sweeps) and checkpoint writes, which skip idle logs,
    /// visit it again. Call it after the change that gives them work, or under the writer or the rewriting lock.
    #[inline]
    pub(crate) fn note_use(&self) {
        // A load before the swap, since all readers of the log share this cache line.
        if self.is_idle()
            && self.idleness.is_idle.swap(false, SeqCst)
            && let Some(in_use) = self.idleness.in_use.get()
        {
            in_use.0.lock().insert(self.topic_partition.clone());
        }
    }

    /// Whether the periodic flushes skip this log, because the last one left nothing to do and it was not used since.
    #[inline]
    pub(crate) fn is_idle(&self) -> bool {
        self.idleness.is_idle.load(SeqCst)
    }

    /// Marks the log as idle, so that the periodic flushes (sweeps) skip it, if they would have nothing to do. Call it
    /// after a successful sweep.
    pub(crate) fn become_idle_if_done(&self) {
        // The flag is set before the check, so that a concurrent use is either seen by the check or clears the flag.
        self.idleness.is_idle.store(true, SeqCst);
        // The store alone does not keep the check's weaker loads behind it.
        fence(SeqCst);
        if !self.has_nothing_to_sweep() {
            self.note_use();
        }
    }

    /// Whether a sweep would find nothing to flush, close, repair or remove. `false` while a lock of the log is taken.
    fn has_nothing_to_sweep(&self) -> bool {
        let has_flush_ms = self.config.load().flush_ms != i64::MAX;
        let has_none_waiting = (self.writer.try_lock())
            .is_some_and(|writer| !has_flush_ms || writer.unflushed_since_ms.is_none());
        let appended = self.appended_bytes.load(Relaxed);
        let has_no_pace = (self.rewriting.try_lock())
            .is_some_and(|rewrites| rewrites.pace.recent_bytes(appended) == 0);
        let segments = self.segments.load();
        has_none_waiting
            && has_no_pace
            && !self.is_flush_owed()
            && !self.has_truncated_files()
            && self.outdated.load().is_none()
            && !self.syncs.is_unsynced(Unsynced::Epochs)
            && !self.history.gaps.is_stale()
            && self.recovery_point() >= self.offset_always_due()
            && segments.as_slice().iter().all(|it| it.needs_no_sweep())
    }
}
