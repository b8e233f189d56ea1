//! The backlog: creations and deletions of logs that a metadata change has left for later.
//!
//! A new leader of one topic must not wait until the thousands of logs of another are created or
//! deleted. So applying metadata has a deadline, and what is left is done in short turns between
//! later changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_storage::TopicPartition;
use parking_lot::MutexGuard;
use tokio::time::Instant;

use super::ReplicaManager;

/// How long the backlog's deletions, and then its creations, may hold the `changes` lock in one
/// turn.
pub(super) const TURN: Duration = Duration::from_millis(100);
/// Logs are deleted in at most this many steps, because each step writes the checkpoints.
const MAX_DELETION_STEPS: usize = 100;
/// A step deletes at least this many logs.
const MIN_DELETION_STEP: usize = 50;

/// The logs that are still to be opened or deleted. Changes only under the `changes` lock.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// By topic, the replicas whose logs are yet to be created or opened.
    pub(super) roles: BTreeMap<Arc<str>, BTreeSet<i32>>,
    /// The logs of replicas that this broker no longer hosts.
    deletions: BTreeSet<TopicPartition>,
}

impl Backlog {
    /// Whether a log of `topic` is still to be opened or deleted.
    fn has(&self, topic: &str) -> bool {
        let first = self.deletions.range(TopicPartition::new(topic, 0)..).next();
        self.roles.contains_key(topic) || first.is_some_and(|log| *log.topic == *topic)
    }

    /// Whether no log is left to be opened or deleted.
    pub(super) fn is_empty(&self) -> bool {
        self.roles.is_empty() && self.deletions.is_empty()
    }
}

/// How many logs to delete at once when `logs` of them wait for deletion: a fixed share, so that
/// the number of steps is bounded, but at least `MIN_DELETION_STEP`.
fn deletion_step(logs: usize) -> usize {
    MIN_DELETION_STEP.max(logs / MAX_DELETION_STEPS)
}

/// Whether `deadline` has passed. `None` never does.
pub(super) fn is_over(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| clock::now() >= deadline)
}

impl ReplicaManager {
    /// Waits until a metadata change may have left logs to be opened or deleted later, by
    /// [`work_on_backlog`](Self::work_on_backlog). Only one task may wait.
    pub async fn backlog_due(&self) {
        self.backlog_due.notified().await;
    }

    /// Deletes and opens logs that [`apply`](Self::apply) has left for later, for one
    /// short turn. Returns whether another turn is needed. Blocks.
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

    /// Deletes all logs whose deletion a metadata change has left for later. For a broker that
    /// stops: its next start would only set them aside, and not free their space. Blocks.
    pub fn finish_deletions(&self, now_ms: i64) {
        let _changes = self.changes.lock();
        self.delete_backlog(now_ms, None);
    }

    /// Waits until no log of `topic` is left in the backlog to be opened or deleted.
    pub async fn until_settled(&self, topic: &str) {
        let mut backlog = self.backlog.subscribe();
        // The sender lives as long as `self`.
        let _ = backlog.wait_for(|backlog| !backlog.has(topic)).await;
    }

    /// Deletes the logs whose deletion is in the backlog, until `deadline`.
    fn delete_backlog(&self, now_ms: i64, deadline: Option<Instant>) {
        let logs = Vec::from_iter(self.backlog.borrow().deletions.iter().cloned());
        self.delete_logs(&logs, now_ms, deadline);
    }

    /// Before a new `log` is created, deletes the log of the same name that an earlier replica has
    /// left, if that deletion is still in the backlog. The next logs in the backlog go in the same
    /// step, as they are likely to be created next.
    pub(super) fn delete_predecessor(&self, log: &TopicPartition, now_ms: i64) {
        let backlog = self.backlog.borrow();
        if backlog.deletions.contains(log) {
            let step = deletion_step(backlog.deletions.len());
            let logs = Vec::from_iter(backlog.deletions.range(log..).take(step).cloned());
            drop(backlog);
            self.delete_logs(&logs, now_ms, None);
        }
    }

    /// Deletes `logs` until `deadline`, and leaves the rest in the backlog. The log manager itself
    /// repeats a deletion that fails.
    pub(super) fn delete_logs(
        &self,
        mut logs: &[TopicPartition],
        now_ms: i64,
        deadline: Option<Instant>,
    ) {
        debug_assert!(self.changes.is_locked(), "the changes lock is held");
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
