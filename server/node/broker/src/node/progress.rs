//! How far a node has come since its start, for its probes.

use std::sync::atomic::{AtomicBool, Ordering};

use highwater_controller::{CommitError, ControllerError, Decision};
use highwater_replication::cluster::catch_up::CatchUp;
use parking_lot::Mutex;

use super::Broker;

const NO_VOTE: &str = "this controller does not vote yet: an active controller has to admit it to the quorum. If its \
     disk is new and controller.quorum.voters is not set, also run remove-controller and add-controller";

/// What a node does, in the order of its start. One that is only a controller goes from the first to the last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    #[default]
    Registering,
    Recovering,
    Unfencing,
    CreatingTopics,
    Running,
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    pub(crate) stage: Mutex<Stage>,
    /// Set once this run of the controller is active or registered, which takes a vote, and has all that was committed then.
    pub(crate) controller_has_caught_up: AtomicBool,
    replicas: Mutex<CatchUp>,
}

impl Broker {
    pub(crate) fn stage(&self) -> Stage {
        *self.progress.stage.lock()
    }

    pub(crate) fn enter(&self, stage: Stage) {
        *self.progress.stage.lock() = stage;
    }

    /// Says whether the node has yet to load its initial data. Until then its listeners refuse `highwater health`.
    pub fn set_awaits_initial_data(&self, awaits: bool) {
        let flag = &self.parts.cluster.awaits_initial_data;
        flag.store(awaits, Ordering::Release);
    }

    /// What the node's start waits for, unless it is over.
    pub fn start_waits_for(&self) -> Option<&'static str> {
        let has_controller = self.controller.active_controller().borrow().is_some();
        Some(match self.stage() {
            Stage::Running => return None,
            Stage::Recovering => "recovering the logs",
            _ if !has_controller => {
                "waiting for an active controller; electing one requires a majority of the voters, or all of them in \
                 a new cluster"
            }
            Stage::Registering => "waiting for the controller to register this broker",
            Stage::Unfencing => "waiting for the controller to unfence this broker",
            Stage::CreatingTopics => "waiting for the topics listed in create.topics",
        })
    }

    /// On the active controller, checks that the controller answers and that its log can be written. Other nodes are
    /// healthy without a controller, because restarting them would not give the cluster one. Offline partitions do not
    /// count: a restart would take the others down with them.
    pub async fn health(&self) -> Result<(), String> {
        match self.controller.commit(|_, _| Decision::unchanged(())).await {
            Ok(()) | Err(CommitError::Refused(ControllerError::NotController { .. })) => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Whether a node that is running counts again, as a voter and as a replica. The text says why not.
    pub fn caught_up(&self) -> Result<(), String> {
        let (roles, quorum) = (self.config.current().quorum.roles, self.controller.quorum());
        let has_vote = self
            .progress
            .controller_has_caught_up
            .load(Ordering::Acquire);
        // No majority depends on an observer.
        if roles.controller && !has_vote && !quorum.is_observer() {
            return Err(NO_VOTE.to_owned());
        }
        if roles.broker {
            let mut replicas = self.progress.replicas.lock();
            let in_sync = replicas.look(&self.image(), self.controller.broker_id());
            in_sync.map_err(|behind| behind + &self.slow_disk_remark().unwrap_or_default())?;
        }
        Ok(())
    }

    /// Why replicas stay out of sync however much they copy, if a disk is slow.
    fn slow_disk_remark(&self) -> Option<String> {
        let mut disks = self.replicas.logs().disk_states();
        let (path, disk) = disks.find(|(_, disk)| disk.is_slow())?;
        Some(format!(
            "; a sync in {} takes {} ms, so the leaders keep its replicas out until it is fast again or they are needed",
            path.display(),
            disk.syncs.typical.as_millis()
        ))
    }
}
