//! A node that serves, and stopping it in the reverse order of its start.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::{clock, task};
use highwater_network::{Listener, SocketServer};
use highwater_storage::{LogManager, StorageError};
use tokio::task::JoinSet;

use super::background::Background;
use super::membership::Membership;
use super::metadata_source::MetadataSource;
use crate::node::Broker;
use crate::node::Stage;
use crate::security::Reloading;

/// How long connections may take to send what they owe when the broker stops.
const CONNECTION_GRACE: Duration = Duration::from_secs(3);
/// How often the node checks that it still has its metadata log and a log directory.
const DATA_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A node that serves, with what is needed to stop it.
pub struct RunningBroker {
    pub(super) broker: Arc<Broker>,
    pub(super) server: SocketServer,
    pub(super) metadata: MetadataSource,
    /// `None` without the broker role.
    pub(super) membership: Option<Membership>,
    /// `None` without the broker role.
    pub(super) background: Option<Background>,
    pub(super) _reloading: Reloading,
}

impl RunningBroker {
    pub fn broker(&self) -> &Arc<Broker> {
        &self.broker
    }

    /// The bound listeners, in the order of the configuration.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        self.server.listeners()
    }

    /// Waits until the listeners that only the stored settings name are open too, or have logged why not.
    pub async fn until_listening(&self) {
        self.server.until_listening().await;
    }

    /// Waits until this node cannot go on, and says why: its copy of the metadata no longer follows the cluster's, its
    /// controller can write none, it cannot report a failed log, or its data was removed or its disk has failed.
    pub async fn until_failed(&self) -> Arc<str> {
        let timeout_ms = self.broker.config.current().log_dir_failure_timeout_ms;
        let timeout = Duration::from_millis(timeout_ms.unsigned_abs());
        tokio::select! {
            reason = self.metadata.until_failed() => reason,
            partition = self.broker.replicas.until_failure_is_unreported(timeout) => format!(
                "the log of {partition} has failed, and the failure could not be reported to a controller within \
                 {timeout_ms} ms (log.dir.failure.timeout.ms): shutting down so that another broker can take over"
            ).into(),
            error = until_data_is_gone(self.broker.replicas.logs(), self.membership.is_some()) => format!(
                "the node's data was removed while it was running, or its disk has failed, so it shuts down: {error}"
            ).into(),
        }
    }

    /// Hands over what this broker leads, stops accepting, answers what is parked, stops the controller, writes
    /// everything to disk and marks the directories as cleanly closed.
    ///
    /// # Errors
    /// When the logs cannot be closed; the next start recovers them.
    pub async fn stop(self) -> Result<(), StorageError> {
        if let Some(membership) = &self.membership {
            membership.leave(&self.broker).await;
        }
        self.stop_without_handover().await
    }

    /// As [`stop`](Self::stop), but asks no controller to move what this broker leads.
    pub async fn stop_without_handover(self) -> Result<(), StorageError> {
        let RunningBroker {
            broker,
            server,
            mut metadata,
            membership,
            background,
            _reloading,
        } = self;
        broker.stop.set();
        broker.replicas.wake_all();
        broker.transactions.shutdown();
        broker.groups.shutdown();
        broker.share_coordinator.shutdown();
        metadata.end_background();
        server.stop(CONNECTION_GRACE).await;
        if let Some(background) = background {
            background.stop().await;
        }
        broker.replicas.stop().await;
        if let Some(membership) = membership {
            membership.end().await;
        }
        let replicas = Arc::clone(&broker.replicas);
        let broker_epoch = broker.controller.broker_epoch();
        let publisher = Arc::clone(broker.controller.publisher());
        // Until its metadata is current, a broker has not opened the logs of its partitions.
        let has_opened_logs = broker.stage() > Stage::Recovering;
        let closed = task::spawn_blocking(move || {
            metadata.stop();
            publisher.close();
            replicas.finish_deletions(clock::now_ms());
            let logs = replicas.logs();
            if has_opened_logs {
                LogManager::close(logs, broker_epoch.0)
            } else {
                logs.close_unloaded()
            }
        });
        match closed.await {
            Ok(closed) => closed,
            Err(error) => {
                tracing::error!(%error, "closing the logs failed");
                Ok(())
            }
        }
    }
}

/// Checks the disk of one directory for ever. Each has a task of its own, so that one that hangs holds up no other.
async fn watch_disk(logs: Arc<LogManager>, dir: usize, is_broker: bool) {
    loop {
        tokio::time::sleep(DATA_CHECK_INTERVAL).await;
        let logs = Arc::clone(&logs);
        if let Err(error) = task::spawn_blocking(move || logs.check_disk(dir, is_broker)).await {
            tracing::error!(%error, "cannot check that a disk takes writes");
        }
    }
}

/// Waits until the metadata log or all log directories are gone, or their disks have failed.
async fn until_data_is_gone(logs: &Arc<LogManager>, is_broker: bool) -> StorageError {
    let watch = |dir| task::boxed(watch_disk(Arc::clone(logs), dir, is_broker));
    let _watches = JoinSet::from_iter((0..logs.dir_count()).map(watch));
    loop {
        tokio::time::sleep(DATA_CHECK_INTERVAL).await;
        let logs = Arc::clone(logs);
        match task::spawn_blocking(move || logs.check_needed_dirs()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return error,
            Err(error) => {
                tracing::error!(%error, "cannot check that the node's data is still there")
            }
        }
    }
}
