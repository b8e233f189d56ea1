//! The controller's handle on the running quorum.

use std::sync::Arc;
use std::thread::JoinHandle;

use highwater_metadata::MetadataError;
use openraft::error::{ClientWriteError, RaftError};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::disk_space::DiskSpace;
use super::event::{Events, ProposalError, QuorumEvent};
use super::lease::Lease;
use super::roster::Roster;
use super::rpc::QuorumServer;
use super::stall::Stall;
use super::state_machine::StateMachine;
use super::types::{self, MetadataEntry};

/// The consensus as it runs on this node.
pub(crate) struct Quorum {
    pub(super) runtime: Handle,
    pub(super) events: Events,
    pub(super) disk_space: Arc<DiskSpace>,
    pub(super) stall: Arc<Stall>,
    pub(super) lease: Arc<Lease>,
    pub(super) roster: Arc<Roster>,
    /// Whether this node started as the only controller, and so elects itself at once.
    pub(crate) started_alone: bool,
    pub(super) server: Arc<QuorumServer>,
    pub(super) state_machine: StateMachine,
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
        let events = self.events.clone();
        self.runtime.spawn(async move {
            let result = match raft.client_write(entry).await {
                Ok(written) => Ok(written.data),
                Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward))) => Err(
                    ProposalError::NotLeader(forward.leader_id.map(types::node_id)),
                ),
                Err(error) => Err(ProposalError::Failed(error.to_string())),
            };
            // Nobody listens once the controller has stopped.
            let _ = events.send(QuorumEvent::Proposed { number, result });
        });
    }

    /// Whether this node has heard from a majority not long ago, if it leads.
    pub(crate) fn has_quorum(&self) -> bool {
        self.lease.is_valid()
    }

    /// Host and port of a controller.
    pub(crate) fn address(&self, id: i32) -> Option<(String, u16)> {
        self.roster.address(self.roster.voter(id))
    }

    /// Reserves space for an entry of so many bytes. The thread of the consensus does it: if the disk hangs, that thread
    /// falls silent and another controller is elected, whereas nobody would notice that only the caller is stuck.
    pub(crate) fn reserve(&self, bytes: u64, may_use_reserve: bool) -> Result<(), MetadataError> {
        let disk_space = Arc::clone(&self.disk_space);
        let (sender, reserved) = std::sync::mpsc::channel();
        let reserve = async move { sender.send(disk_space.reserve(bytes, may_use_reserve)) };
        self.runtime.spawn(reserve);
        // A consensus that has ended takes no entry that would need the space.
        reserved.recv().unwrap_or(Ok(()))
    }

    /// Whether space is kept back for the day the disk is full.
    pub(crate) fn holds_reserve(&self) -> bool {
        self.disk_space.holds_reserve()
    }

    /// Runs `publish`, in which this node's broker acts on new metadata. If that takes too long, another node leads.
    pub(crate) fn while_publishing(&self, publish: impl FnOnce()) {
        self.stall.during(publish);
    }

    /// Keeps space back for the day the disk is full.
    pub(crate) fn hold_reserve(&self) {
        self.disk_space.hold_reserve();
    }

    /// Takes the messages of other controllers.
    pub(crate) fn server(&self) -> &Arc<QuorumServer> {
        &self.server
    }

    /// Whether the metadata log ends inside a transaction.
    pub(crate) fn in_transaction(&self) -> bool {
        self.state_machine.in_transaction()
    }

    /// Takes no part in the consensus any more, so that others can.
    pub(crate) fn abandon(&mut self) {
        if let Some(stop) = self.stop.take() {
            // A thread that has ended by itself has logged why.
            let _ = stop.send(());
        }
    }

    /// Ends the consensus on this node and waits for its thread. Blocks.
    pub(crate) fn stop(mut self) {
        self.abandon();
        if self.thread.join().is_err() {
            tracing::error!("the thread of the quorum panicked");
        }
    }
}
