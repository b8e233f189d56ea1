//! Shared by the requests that a broker sends about itself: its session, and the count of what is refused to it.

use std::fmt::Display;

use highwater_host::clock;
use highwater_replication::cluster::liveness::BrokerLiveness;
use highwater_replication::cluster::{ClusterError, ClusterImage};
use highwater_storage::BrokerId;
use kafka_protocol::ResponseError;

use crate::api::metadata_change::{ChangeError, active_epoch};
use crate::api::refusal::Refusal;
use crate::node::ControllerPart;

/// Turns the error of a request of broker `who` into its refusal, and counts it if a rule rejected the request.
pub(super) fn refuse(
    part: &ControllerPart,
    error: ChangeError,
    what: &str,
    who: BrokerId,
) -> Refusal {
    if let ChangeError::Rejected(error) = &error {
        count_refusal(part, error, &what, who);
    }
    error.into()
}

/// Counts and logs what is refused to a broker.
pub(super) fn count_refusal(
    part: &ControllerPart,
    error: &ClusterError,
    what: &dyn Display,
    who: BrokerId,
) {
    let who = format!("broker {who}");
    part.refusals
        .on_cluster_error(error, what, &who, clock::now_ms());
}

/// Reads or changes the sessions of brokers, if this node is the active controller.
pub(super) fn with_sessions<R>(
    part: &ControllerPart,
    act: impl FnOnce(&mut BrokerLiveness, &ClusterImage, i64) -> R,
) -> Result<R, ResponseError> {
    let epoch = active_epoch(&part.controller)?;
    let image = part.controller.committed().image();
    let sessions = &part.broker_sessions;
    Ok(sessions.with(epoch, &image, |liveness, now_ms| {
        act(liveness, &image, now_ms)
    }))
}
