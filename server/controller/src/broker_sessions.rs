//! The brokers' sessions. Only the active controller keeps them, in memory, and each epoch starts with fresh ones.

use std::collections::BTreeMap;

use highwater_host::clock;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::liveness::{BrokerLiveness, LivenessConfig};
use highwater_storage::{BrokerEpoch, BrokerId};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::log_end_reports::LogEndReports;

/// The sessions of all brokers, timed by this process's monotonic clock. Each access names the controller's epoch, and
/// the first access in a new epoch resets them.
#[derive(Debug)]
pub struct BrokerSessions {
    started: Instant,
    config: LivenessConfig,
    sessions: Mutex<Option<(i32, BrokerLiveness)>>,
    /// The id of the connection that each broker's last heartbeat came over, and the broker's epoch.
    connections: Mutex<BTreeMap<BrokerId, (u64, BrokerEpoch)>>,
    /// Notified when one of those connections ends.
    disconnected: Notify,
    /// Notified when a heartbeat reports a full or slow disk.
    ailing_disk: Notify,
    log_ends: LogEndReports,
}

impl BrokerSessions {
    pub fn new(config: LivenessConfig) -> Self {
        Self {
            started: clock::now(),
            config,
            sessions: Mutex::new(None),
            connections: Mutex::default(),
            disconnected: Notify::new(),
            ailing_disk: Notify::new(),
            log_ends: LogEndReports::default(),
        }
    }

    /// The session timeout and the related limits.
    pub fn config(&self) -> &LivenessConfig {
        &self.config
    }

    /// The log ends that brokers have reported in their heartbeats for partitions without a leader.
    pub fn log_ends(&self) -> &LogEndReports {
        &self.log_ends
    }

    /// The sessions' clock: monotonic milliseconds since this value was created.
    pub fn now_ms(&self) -> i64 {
        i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX)
    }

    /// Calls `act` with the sessions and [`now_ms`](Self::now_ms), under a lock. If the controller's `epoch` is new,
    /// the sessions are reset first, and each broker that is in service in `image`, the latest one, gets a fresh
    /// session.
    pub fn with<R>(
        &self,
        epoch: i32,
        image: &ClusterImage,
        act: impl FnOnce(&mut BrokerLiveness, i64) -> R,
    ) -> R {
        let now_ms = self.now_ms();
        let mut sessions = self.sessions.lock();
        let of_epoch = match sessions.take() {
            Some((of_epoch, sessions)) if of_epoch >= epoch => (of_epoch, sessions),
            _ => (epoch, BrokerLiveness::new(self.config, image, now_ms)),
        };
        let (_, liveness) = sessions.insert(of_epoch);
        liveness.on_time(now_ms);
        act(liveness, now_ms)
    }

    /// Records the connection that a heartbeat of the broker `id` came over, for
    /// [`on_connection_end`](Self::on_connection_end).
    pub fn on_heartbeat_over(&self, connection_id: u64, id: BrokerId, epoch: BrokerEpoch) {
        self.connections.lock().insert(id, (connection_id, epoch));
    }

    /// Handles a closed connection. If a broker's last heartbeat came over it, that broker is suspected to be dead.
    pub fn on_connection_end(&self, connection_id: u64) {
        let broker = {
            let mut connections = self.connections.lock();
            let mut of_brokers = connections.iter();
            let broker = of_brokers
                .find(|(_, (connection, _))| *connection == connection_id)
                .map(|(id, (_, epoch))| (*id, *epoch));
            if let Some((id, _)) = broker {
                connections.remove(&id);
            }
            broker
        };
        let Some((id, epoch)) = broker else {
            return;
        };
        let now_ms = self.now_ms();
        if let Some((_, liveness)) = &mut *self.sessions.lock() {
            tracing::debug!(
                broker_id = id.0,
                "a broker's heartbeat connection was closed"
            );
            liveness.on_disconnected(id, epoch, now_ms);
            self.disconnected.notify_one();
        }
    }

    /// Has the controller look for better leaders, since a heartbeat has reported a full or slow disk.
    pub fn on_ailing_disk(&self) {
        self.ailing_disk.notify_one();
    }

    /// Waits until a heartbeat reports a full or slow disk. Only one task may wait.
    pub(crate) async fn until_disk_ails(&self) {
        self.ailing_disk.notified().await;
    }

    /// Waits until the heartbeat connection of some broker ends. Only one task may wait.
    pub(crate) async fn until_disconnected(&self) {
        self.disconnected.notified().await;
    }
}
