//! Work on logs that a change of the metadata has left for later, so that the next change need not wait for it: a new
//! leader of one topic must not wait until the thousands of logs of another are created or deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_storage::TopicPartition;
use parking_lot::MutexGuard;
use tokio::time::Instant;

use super::ReplicaManager;

/// For so long at a time, each kind of work in the backlog keeps a change of the metadata waiting.
pub(super) const TURN: Duration = Duration::from_millis(100);
/// Logs are deleted in at most so many steps, because each step writes the checkpoints.
const MAX_DELETION_STEPS: usize = 100;
/// A step deletes at least so many.
const MIN_DELETION_STEP: usize = 50;

/// What is left to do. It changes only under the lock on changes.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// By topic, the replicas whose logs are yet to be created or opened.
    pub(super) roles: BTreeMap<Arc<str>, BTreeSet<i32>>,
    /// Logs that are hosted no more.
    deletions: BTreeSet<TopicPartition>,
}

impl Backlog {
    fn has(&self, topic: &str) -> bool {
        let first = self.deletions.range(TopicPartition::new(topic, 0)..).next();
        self.roles.contains_key(topic) || first.is_some_and(|log| *log.topic == *topic)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.roles.is_empty() && self.deletions.is_empty()
    }
}

/// How many of `logs` are deleted at a time.
fn deletion_step(logs: usize) -> usize {
    MIN_DELETION_STEP.max(logs / MAX_DELETION_STEPS)
}

pub(super) fn is_over(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| clock::now() >= deadline)
}

impl ReplicaManager {
    /// Waits until [`work_on_backlog`](Self::work_on_backlog) may have work. For one waiter.
    #[doc(hidden)]
    pub async fn backlog_due(&self) {
        self.backlog_due.notified().await;
    }

    /// Takes one turn at what [`apply_until`](Self::apply_until) has left. Returns whether another is needed. Blocks.
    #[doc(hidden)]
    pub fn work_on_backlog(&self, now_ms: i64) -> bool {
        let changes = self.changes.lock();
        self.delete_backlog(now_ms, Some(clock::now() + TURN));
        let deadline = Some(clock::now() + TURN);
        let image = Arc::clone(&self.context.image());
        let mut topics = Vec::from_iter(self.backlog.borrow().roles.clone());
        // A small topic does not wait for a large one.
        topics.sort_by_key(|(_, partitions)| partitions.len());
        for (name, partitions) in topics.iter().take_while(|_| !is_over(deadline)) {
            if let Some(topic) = image.topic(name) {
                self.host(&image, topic, partitions, now_ms, deadline);
            }
        }
        MutexGuard::unlock_fair(changes);
        is_over(deadline) || !self.backlog.borrow().deletions.is_empty()
    }

    /// Deletes all logs that wait for it, which the next start would only set aside. Blocks.
    #[doc(hidden)]
    pub fn finish_deletions(&self, now_ms: i64) {
        let _changes = self.changes.lock();
        self.delete_backlog(now_ms, None);
    }

    /// Waits until the backlog has nothing of `topic`.
    #[doc(hidden)]
    pub async fn until_settled(&self, topic: &str) {
        let mut backlog = self.backlog.subscribe();
        // The sender lives as long as `self`.
        let _ = backlog.wait_for(|backlog| !backlog.has(topic)).await;
    }

    fn delete_backlog(&self, now_ms: i64, deadline: Option<Instant>) {
        let logs = Vec::from_iter(self.backlog.borrow().deletions.iter().cloned());
        self.delete_logs(&logs, now_ms, deadline);
    }

    /// Deletes the log that an earlier replica of this name has left, if that still waits. The logs behind it, whose
    /// successors come next, go in the same step.
    pub(super) fn delete_predecessor(&self, log: &TopicPartition, now_ms: i64) {
        let backlog = self.backlog.borrow();
        if backlog.deletions.contains(log) {
            let step = deletion_step(backlog.deletions.len());
            let logs = Vec::from_iter(backlog.deletions.range(log..).take(step).cloned());
            drop(backlog);
            self.delete_logs(&logs, now_ms, None);
        }
    }

    /// Deletes `logs` until `deadline`, and leaves the rest in the backlog.
    pub(super) fn delete_logs(
        &self,
        mut logs: &[TopicPartition],
        now_ms: i64,
        deadline: Option<Instant>,
    ) {
        let step = match deadline {
            Some(_) => deletion_step(logs.len()),
            None => logs.len(),
        };
        while !logs.is_empty() {
            if is_over(deadline) {
                let later = |backlog: &mut Backlog| backlog.deletions.extend(logs.iter().cloned());
                return self.backlog.send_modify(later);
            }
            let (now, rest) = logs.split_at(step.min(logs.len()));
            for (topic_partition, error) in self.logs.delete_all(now, now_ms) {
                tracing::error!(%topic_partition, %error, "cannot delete the log");
            }
            self.backlog.send_modify(|backlog| {
                for log in now {
                    backlog.deletions.remove(log);
                }
            });
            logs = rest;
        }
    }
}
