//! The controller thread's handle on the running quorum.

use std::sync::Arc;
use std::thread::JoinHandle;

use highwater_host::task;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::event::QuorumEvent;
use super::rpc::QuorumServer;
use super::state_machine::StateMachine;
use super::types::{Applied, MetadataEntry};
use crate::in_flight::Place;
use crate::metadata::MetadataError;

/// The quorum's thread on this node, and the calls that the controller's thread makes into it.
pub(crate) struct Quorum {
    pub(super) runtime: Handle,
    /// Whether this node started as the only controller, and so elects itself at once.
    pub(crate) started_alone: bool,
    /// Answers the requests of other controllers.
    pub(crate) server: Arc<QuorumServer>,
    pub(super) state_machine: StateMachine,
    /// Dropping this sender shuts Raft down.
    pub(super) stop: Option<oneshot::Sender<()>>,
    pub(super) thread: JoinHandle<()>,
}

impl Quorum {
    /// Proposes `entry` for its `place` without waiting. The images that follow show its fate, or a
    /// [`QuorumEvent::Skipped`] does.
    pub(crate) fn propose(&self, place: Place, entry: MetadataEntry) {
        // Only a leader proposes, and a leader runs Raft.
        let Some(raft) = self.server.raft() else {
            return;
        };
        let node = Arc::clone(&self.server.node);
        self.runtime.spawn(task::boxed(async move {
            match raft.client_write(entry).await {
                Ok(written) if written.data == Applied::Stale => {
                    node.report(QuorumEvent::Skipped(place))
                }
                Ok(_) => {}
                // Another node may have the entry, and commit it as the leader. A failure of Raft has its own event.
                Err(error) => {
                    tracing::debug!(%error, "a proposed entry was not committed by this node")
                }
            }
        }));
    }

    /// Whether this node, as the leader, still holds its lease: a majority has answered recently.
    pub(crate) fn has_quorum(&self) -> bool {
        !self.server.node.lease_left().is_zero()
    }

    /// Host and port of the voter whose `node.id` is `id`.
    pub(crate) fn address(&self, id: i32) -> Option<(String, u16)> {
        let roster = &self.server.node.roster;
        roster.address(roster.voter(id))
    }

    /// Reserves disk space for an entry of `bytes`, in both logs, and blocks until that is done.
    ///
    /// The work runs on the quorum's thread. If the disk hangs, the probes then notice and another controller is elected;
    /// nobody would notice if only the caller were stuck.
    pub(crate) fn reserve(&self, bytes: u64, may_use_reserve: bool) -> Result<(), MetadataError> {
        let node = Arc::clone(&self.server.node);
        let (sender, reserved) = std::sync::mpsc::channel();
        let reserve = async move {
            // The caller waits for this below.
            let _ = sender.send(node.disk_space.reserve(bytes, may_use_reserve));
        };
        self.runtime.spawn(task::boxed(reserve));
        // After Raft has shut down, no entry is written that would need the space.
        reserved.recv().unwrap_or(Ok(()))
    }

    /// Whether the metadata log ends inside a metadata transaction (KIP-868) that is neither ended nor aborted.
    pub(crate) fn in_transaction(&self) -> bool {
        self.state_machine.in_transaction()
    }

    /// Tells the quorum's thread to shut Raft down, without waiting, so that the peers can elect another leader.
    pub(crate) fn abandon(&mut self) {
        self.stop = None;
    }

    /// Shuts Raft down on this node and blocks until the quorum's thread has ended.
    pub(crate) fn stop(mut self) {
        self.abandon();
        if self.thread.join().is_err() {
            tracing::error!("the quorum thread panicked");
        }
    }
}
