//! The controller's handle on the running quorum, and the events that it gets from there.

use std::sync::Arc;
use std::thread::JoinHandle;

use highwater_metadata::MetadataError;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::disk_space::DiskSpace;
use super::rpc::QuorumServer;
use super::state_machine::StateMachine;
use super::types::{Applied, MetadataEntry, node_id};
use crate::ControllerError;

/// What this node is in the quorum now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Role {
    /// The newest epoch that this node knows of.
    pub(crate) epoch: i32,
    /// Who leads in it, if that is known.
    pub(crate) leader: Option<i32>,
    /// Whether this node leads, has applied everything of the epochs before, and hears from a majority.
    pub(crate) is_ready: bool,
}

/// What the consensus reports to the controller.
pub(crate) enum QuorumEvent {
    /// The metadata have changed.
    Image {
        image: Arc<ClusterImage>,
        delta: ClusterDelta,
    },
    /// The role of this node has changed.
    Role(Role),
    /// What became of the entry that was proposed under this number.
    Proposed {
        number: u64,
        result: Result<Applied, ControllerError>,
    },
    /// The consensus has stopped on this node and does not go on before a restart.
    Failed(String),
    /// The controller is to stop.
    Stop,
}

pub(crate) type Events = mpsc::UnboundedSender<QuorumEvent>;

/// The consensus as it runs on this node.
pub(crate) struct Quorum {
    pub(super) runtime: Handle,
    /// Whether this node started as the only controller, and so elects itself at once.
    pub(crate) started_alone: bool,
    /// Takes the messages of other controllers.
    pub(crate) server: Arc<QuorumServer>,
    pub(super) state_machine: StateMachine,
    /// Dropping it ends the consensus.
    pub(super) stop: Option<oneshot::Sender<()>>,
    pub(super) thread: JoinHandle<()>,
}

impl Quorum {
    /// Proposes an entry; the outcome comes as [`QuorumEvent::Proposed`] with this number.
    pub(crate) fn propose(&self, number: u64, entry: MetadataEntry) {
        // Only a node that leads proposes, and that has a seat.
        let Some(raft) = self.server.raft() else {
            return;
        };
        let node = Arc::clone(&self.server.node);
        self.runtime.spawn(async move {
            let result = match raft.client_write(entry).await {
                Ok(written) => Ok(written.data),
                Err(error) => Err(match error.forward_to_leader() {
                    Some(forward) => ControllerError::NotController {
                        leader: forward.leader_id.map(node_id),
                    },
                    None => ControllerError::Failed(error.to_string().into()),
                }),
            };
            node.report(QuorumEvent::Proposed { number, result });
        });
    }

    /// Whether this node has heard from a majority not long ago, if it leads.
    pub(crate) fn has_quorum(&self) -> bool {
        !self.server.node.lease_left().is_zero()
    }

    /// Host and port of a controller.
    pub(crate) fn address(&self, id: i32) -> Option<(String, u16)> {
        let roster = &self.server.node.roster;
        roster.address(roster.voter(id))
    }

    /// Reserves space for an entry of so many bytes. The thread of the consensus does it: if the disk hangs, that thread
    /// falls silent and another controller is elected, whereas nobody would notice that only the caller is stuck.
    pub(crate) fn reserve(&self, bytes: u64, may_use_reserve: bool) -> Result<(), MetadataError> {
        let node = Arc::clone(&self.server.node);
        let (sender, reserved) = std::sync::mpsc::channel();
        let reserve = async move { sender.send(node.disk_space.reserve(bytes, may_use_reserve)) };
        self.runtime.spawn(reserve);
        // A consensus that has ended takes no entry that would need the space.
        reserved.recv().unwrap_or(Ok(()))
    }

    pub(crate) fn disk_space(&self) -> &DiskSpace {
        &self.server.node.disk_space
    }

    /// Whether the metadata log ends inside a transaction.
    pub(crate) fn in_transaction(&self) -> bool {
        self.state_machine.in_transaction()
    }

    /// Takes no part in the consensus any more, so that others can.
    pub(crate) fn abandon(&mut self) {
        self.stop = None;
    }

    /// Ends the consensus on this node and waits for its thread. Blocks.
    pub(crate) fn stop(mut self) {
        self.abandon();
        if self.thread.join().is_err() {
            tracing::error!("the thread of the quorum panicked");
        }
    }
}
