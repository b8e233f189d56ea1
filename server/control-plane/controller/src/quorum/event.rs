//! The events that the quorum's thread sends to the controller's thread.

use std::sync::Arc;

use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use tokio::sync::mpsc;

use super::types::Applied;
use crate::error::ControllerError;

/// This node's current part in the quorum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Role {
    /// The newest epoch that this node knows of.
    pub(crate) epoch: i32,
    /// The `node.id` of that epoch's leader, if it is known.
    pub(crate) leader: Option<i32>,
    /// Whether this node leads, has applied all entries of earlier epochs, and holds the lease.
    pub(crate) is_ready: bool,
}

/// What the controller's thread reacts to, besides requests.
pub(crate) enum QuorumEvent {
    /// An entry or a snapshot was applied, and has changed the metadata.
    Image {
        image: Arc<ClusterImage>,
        delta: ClusterDelta,
    },
    /// The role of this node has changed.
    Role(Role),
    /// The outcome of the entry that was proposed under `number`.
    Proposed {
        number: u64,
        result: Result<Applied, ControllerError>,
    },
    /// This node cannot take part in the quorum until a restart, for this reason.
    Failed(String),
    /// The controller's owner asks it to stop.
    Stop,
}

pub(crate) type Events = mpsc::UnboundedSender<QuorumEvent>;
