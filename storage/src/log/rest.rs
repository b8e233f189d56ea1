//! Logs at rest, which the periodic work does not even look at.
//!
//! A log comes to rest when a sweep finds that later ones would have nothing to do. Whatever gives them work, or moves an
//! offset that the checkpoints have, ends the rest. The retention check ends it for all logs, so a file that is opened in
//! any other way is closed after that.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::{Acquire, Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, fence};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::Log;
use crate::types::TopicPartition;

/// The logs of a manager that are not at rest, or have not been checkpointed since they came to rest. An append takes
/// the lock only if it ends a rest.
#[derive(Debug, Default)]
pub(crate) struct Awake(Mutex<BTreeSet<TopicPartition>>);

impl Awake {
    /// To be called for each log, once the manager finds it by its name.
    pub(crate) fn adopt(self: &Arc<Self>, log: &Log) {
        log.rest.awake.get_or_init(|| Arc::clone(self));
        self.0.lock().insert(log.topic_partition.clone());
    }

    pub(crate) fn names(&self) -> Vec<TopicPartition> {
        self.0.lock().iter().cloned().collect()
    }

    /// Takes a name out if `find` gives no log for it, or one at rest. It looks under the lock, since whoever ends a rest
    /// or adopts a log adds the name afterwards.
    pub(crate) fn forget_if_at_rest(
        &self,
        name: &TopicPartition,
        find: impl FnOnce() -> Option<Arc<Log>>,
    ) -> Option<Arc<Log>> {
        let (mut names, log) = (self.0.lock(), find());
        if log.as_ref().is_none_or(|log| log.is_at_rest()) {
            names.remove(name);
        }
        log
    }
}

#[derive(Debug, Default)]
pub(super) struct Rest {
    is_at_rest: AtomicBool,
    awake: OnceLock<Arc<Awake>>,
}

impl Log {
    /// Ends the log's rest. To be called after what gives a sweep work, or under the writer or the rewriting lock.
    #[inline]
    pub(crate) fn note_use(&self) {
        // Read first: all readers of the log share this.
        if self.is_at_rest()
            && self.rest.is_at_rest.swap(false, SeqCst)
            && let Some(awake) = self.rest.awake.get()
        {
            awake.0.lock().insert(self.topic_partition.clone());
        }
    }

    #[inline]
    pub(crate) fn is_at_rest(&self) -> bool {
        self.rest.is_at_rest.load(SeqCst)
    }

    /// To be called after a sweep that has succeeded.
    pub(crate) fn rest_if_idle(&self) {
        // Before the look, so that a use is either seen by it or ends the rest.
        self.rest.is_at_rest.store(true, SeqCst);
        // The store alone does not keep the look's weaker loads behind it.
        fence(SeqCst);
        if !self.is_idle() {
            self.note_use();
        }
    }

    fn is_idle(&self) -> bool {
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
            && !self.owes_epochs.load(Acquire)
            && self.recovery_point() >= self.offset_always_due()
            && segments.as_slice().iter().all(|it| it.needs_no_sweep())
    }
}
