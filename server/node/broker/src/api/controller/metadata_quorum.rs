//! What Fetch and FetchSnapshot on the metadata log share: who may be asked, and who leads.

use highwater_controller::ControllerNode;
use highwater_controller::metadata::metadata_topic_id;
use highwater_host::clock;
use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use crate::node::ControllerPart;

/// The most of log or snapshot that one response holds, whatever is asked for.
pub(super) const MAX_RESPONSE_BYTES: usize = 8 << 20;

/// The active controller as a response reports it, whoever that is.
pub(super) struct Leader {
    /// `node.id`, -1 for none.
    pub(super) id: i32,
    /// The newest epoch that this node knows.
    pub(super) epoch: i32,
    /// Where it is reached, if it opens a listener.
    pub(super) address: Option<(StrBytes, u16)>,
}

impl Leader {
    /// The leader that this node knows of now.
    pub(super) fn of(part: &ControllerPart) -> Self {
        let active = part.controller.active_controller();
        let node: Option<ControllerNode> = active.borrow().clone();
        match node {
            Some(node) => Self {
                id: node.id,
                epoch: node.epoch,
                address: (node.port != 0)
                    .then(|| (StrBytes::from_string(node.host.clone()), node.port)),
            },
            None => Self {
                id: -1,
                epoch: part.controller.quorum_status(clock::now_ms()).leader_epoch,
                address: None,
            },
        }
    }

    /// Refuses a request of somebody who knows another epoch, or one that only the leader can answer.
    pub(super) fn check(
        &self,
        part: &ControllerPart,
        current_leader_epoch: i32,
    ) -> Result<(), ResponseError> {
        if current_leader_epoch < self.epoch {
            return Err(ResponseError::FencedLeaderEpoch);
        }
        if current_leader_epoch > self.epoch {
            return Err(ResponseError::UnknownLeaderEpoch);
        }
        if part.controller.is_active() {
            Ok(())
        } else {
            Err(ResponseError::NotLeaderOrFollower)
        }
    }
}

/// Refuses a request for another cluster; one that names none is taken.
pub(super) fn check_cluster_id(
    part: &ControllerPart,
    cluster_id: Option<&StrBytes>,
) -> Result<(), ResponseError> {
    match cluster_id {
        Some(id) if id.as_str() != &**part.controller.image().cluster_id() => {
            Err(ResponseError::InconsistentClusterId)
        }
        _ => Ok(()),
    }
}

/// Whether this is the id of the metadata log.
pub(super) fn is_metadata_topic(id: uuid::Uuid) -> bool {
    TopicId(id) == metadata_topic_id()
}
