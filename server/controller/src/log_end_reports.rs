//! The log ends that brokers have reported to this controller.

use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::log_ends::LogEndReport;
use highwater_replication::cluster::unclean_recovery::UncleanRecovery;
use highwater_storage::{BrokerEpoch, BrokerId};
use parking_lot::Mutex;
use tokio::sync::watch;

/// Shares an [`UncleanRecovery`] between heartbeats and elections. It begins afresh in each epoch of the controller.
#[derive(Debug, Default)]
pub struct LogEndReports {
    recovery: Mutex<(i32, UncleanRecovery)>,
    arrived: watch::Sender<()>,
}

impl LogEndReports {
    /// Calls `act` with the state of the unclean recovery, under a lock. The state is reset first if `image` is of a
    /// newer controller epoch.
    pub fn with<R>(&self, image: &ClusterImage, act: impl FnOnce(&mut UncleanRecovery) -> R) -> R {
        let (epoch, recovery) = &mut *self.recovery.lock();
        if *epoch < image.epoch() {
            (*epoch, *recovery) = (image.epoch(), UncleanRecovery::default());
        }
        act(recovery)
    }

    /// Stores the log ends that the broker `id` reported in a heartbeat, and wakes the subscribers of
    /// [`arrivals`](Self::arrivals).
    pub fn add(
        &self,
        image: &ClusterImage,
        id: BrokerId,
        epoch: BrokerEpoch,
        reports: Vec<LogEndReport>,
    ) {
        if !reports.is_empty() {
            self.with(image, |known| {
                known.on_reports(image, id, epoch, reports);
            });
            self.arrived.send_replace(());
        }
    }

    /// A watch that changes whenever reports arrive.
    pub fn arrivals(&self) -> watch::Receiver<()> {
        self.arrived.subscribe()
    }
}
