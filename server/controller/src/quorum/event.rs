//! The events that the quorum's thread sends to the controller's thread.

use std::sync::Arc;

use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use tokio::sync::mpsc;

use crate::in_flight::Place;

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

/// What has changed the metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// The one entry that follows the previous image.
    Entry,
    Snapshot,
}

/// What the controller's thread reacts to, besides requests.
pub(crate) enum QuorumEvent {
    /// An entry or a snapshot was applied, and has changed the metadata.
    Image {
        image: Arc<ClusterImage>,
        delta: ClusterDelta,
        source: Source,
    },
    /// The role of this node has changed.
    Role(Role),
    /// The entry that this node proposed for this place was committed, but was stale and changed nothing.
    Skipped(Place),
    /// This node cannot take part in the quorum until a restart, for this reason.
    Failed(String),
    /// The controller's owner asks it to stop.
    Stop,
}

pub(crate) type Events = mpsc::UnboundedSender<QuorumEvent>;
