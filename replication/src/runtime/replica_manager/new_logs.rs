//! Syncs the files of new logs in the background, so that a first write waits for no more syncs than a later one.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use highwater_host::task;
use highwater_storage::Log;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::ReplicaManager;

/// The logs that were created and not yet synced.
#[derive(Debug, Default)]
pub(super) struct NewLogs {
    waiting: Mutex<VecDeque<Weak<Log>>>,
    added: Notify,
}

impl NewLogs {
    pub(super) fn add(&self, log: &Arc<Log>) {
        self.waiting.lock().push_back(Arc::downgrade(log));
        self.added.notify_one();
    }

    /// Syncs one log at a time, for as long as `replicas` exists.
    pub(super) async fn run(self: Arc<Self>, replicas: Weak<ReplicaManager>) {
        loop {
            let Some(log) = self.waiting.lock().pop_front() else {
                self.added.notified().await;
                continue;
            };
            let replicas = replicas.clone();
            let flush = move || {
                // The creation and deletion of logs come first, since a sync slows them down.
                drop(replicas.upgrade()?.changes.lock());
                log.upgrade()?.flush_if_empty().err()
            };
            // The first write repeats what has failed, and reports that.
            if let Ok(Some(error)) = task::spawn_blocking(flush).await {
                tracing::debug!(%error, "cannot sync the files of a new log");
            }
        }
    }
}
