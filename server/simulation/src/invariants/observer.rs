//! What the rest of the simulation sees of the invariants.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::BrokerId;
use parking_lot::Mutex;
use simulation_machine::disk::Disk;

use super::cluster::Cluster;
use super::probe::{self, enforce};
use crate::exposure::Exposure;
use crate::plan::{NodePlan, Plan};

/// Watches the state of all nodes, and ends the seed when an invariant is broken.
#[derive(Clone)]
pub(crate) struct Observer {
    cluster: Arc<Mutex<Cluster>>,
    exposure: Exposure,
}

impl Observer {
    /// An observer of the nodes of `plan`, none of which is up yet.
    pub(crate) fn new(plan: &Plan, exposure: Exposure) -> Self {
        Self {
            cluster: Arc::new(Mutex::new(Cluster::new(plan, exposure.clone()))),
            exposure,
        }
    }

    /// Begins to watch a node that has started. To be called inside its process and runtime.
    pub(crate) fn watch(&self, node: NodePlan, disk: Disk, broker: Arc<Broker>) {
        let cluster = Arc::clone(&self.cluster);
        if node.machine == node.id {
            probe::start(node.id, disk, &broker, cluster, self.exposure.clone());
        } else {
            probe::start_on_second_machine(node.machine, &broker, cluster);
        }
    }

    /// Whether the quorum may consist of one voter at present.
    pub(crate) fn set_has_one_voter(&self, has_one_voter: bool) {
        self.cluster.lock().has_one_voter = has_one_voter;
    }

    /// Whether a running node has the metadata up to `offset`, and votes with the disk that it has.
    pub(crate) fn is_voter_at(&self, id: i32, offset: i64) -> bool {
        let sample = self.cluster.lock().sample(id);
        sample.is_some_and(|sample| sample.is_voter && sample.metadata_offset >= offset)
    }

    /// Whether a running node has the metadata up to `offset`.
    pub(crate) fn has_metadata_at(&self, id: i32, offset: i64) -> bool {
        let sample = self.cluster.lock().sample(id);
        sample.is_some_and(|sample| sample.metadata_offset >= offset)
    }

    /// The offset of the metadata that a running node was last seen to have.
    pub(crate) fn metadata_offset(&self, id: i32) -> Option<i64> {
        Some(self.cluster.lock().sample(id)?.metadata_offset)
    }

    /// Whether any node has had metadata from `offset` on that `fits`, which must not block or yield.
    pub(crate) fn has_image_since(
        &self,
        offset: i64,
        fits: impl Fn(&ClusterImage) -> bool,
    ) -> bool {
        self.cluster.lock().metadata.since(offset).any(fits)
    }

    /// Whether the node has completed its start.
    pub(crate) fn is_up(&self, id: i32) -> bool {
        self.cluster.lock().sample(id).is_some()
    }

    /// Whether a controller takes itself for the leader of the quorum, even if it refuses changes.
    pub(crate) fn leads_quorum(&self, id: i32) -> bool {
        self.cluster.lock().quorum.has_elected_itself(id)
    }

    /// The node's process has ended or was killed.
    pub(crate) fn on_down(&self, id: i32) {
        let epoch = self
            .image()
            .and_then(|image| Some(image.broker(BrokerId(id))?.epoch));
        self.exposure.on_down(id, epoch);
        self.cluster.lock().on_down(id);
    }

    /// Whatever has happened to the node's files since its last run, a fault has done.
    pub(crate) fn before_start(&self, id: i32) {
        self.cluster.lock().before_start(id);
    }

    /// The node may lack records that it had.
    pub(crate) fn on_data_loss(&self, id: i32) {
        self.cluster.lock().on_data_loss(id);
    }

    /// What the node has not synced may be gone before it opens its logs.
    pub(crate) fn on_failed_writeback(&self, id: i32) {
        self.cluster.lock().on_failed_writeback(id);
    }

    /// These files of the node have bytes in the page cache that the disk lacks.
    pub(crate) fn on_lost_writes(&self, id: i32, files: &[PathBuf]) {
        self.cluster.lock().on_lost_writes(id, files);
    }

    /// The node's disk was emptied or replaced by an older copy, so that even synced data is gone.
    pub(crate) fn on_disk_replaced(&self, id: i32) {
        self.cluster.lock().on_disk_replaced(id);
    }

    /// The newest metadata that any node has had.
    pub(crate) fn image(&self) -> Option<Arc<ClusterImage>> {
        self.cluster.lock().metadata.newest().cloned()
    }

    /// The running node that takes itself for the active controller, in the newest epoch if several do.
    pub(crate) fn active_controller(&self) -> Option<i32> {
        self.cluster.lock().active_controller()
    }

    /// Why the cluster is not fully available and in sync; `None` when it is.
    pub(crate) fn unhealthy(&self) -> Option<String> {
        self.cluster.lock().check_health().err()
    }

    /// Judges the files in the log directories of a healthy cluster whose nodes were then stopped cleanly.
    pub(crate) fn check_stopped(&self, dirs: &BTreeMap<i32, Vec<PathBuf>>) {
        let verdict = self.cluster.lock().check_stopped(dirs);
        enforce(verdict);
    }
}
