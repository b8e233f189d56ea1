//! The events that the quorum sends to the controller.

use std::sync::Arc;

use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use tokio::sync::mpsc;

use super::types::Applied;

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
        result: Result<Applied, ProposalError>,
    },
    /// The consensus has stopped on this node and does not go on before a restart.
    Failed(String),
    /// The controller is to stop.
    Stop,
}

/// Why an entry was not agreed on, or not with the knowledge of this node.
#[derive(Debug)]
pub(crate) enum ProposalError {
    /// This node does not lead any more; the entry may still take effect.
    NotLeader(Option<i32>),
    /// The consensus has failed on this node.
    Failed(String),
}

pub(crate) type Events = mpsc::UnboundedSender<QuorumEvent>;
