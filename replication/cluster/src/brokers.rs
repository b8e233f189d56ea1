//! Fencing by broker epoch: a request counts only if it comes from the broker's current
//! registration.

use highwater_types::{BrokerEpoch, BrokerId};

use super::error::ClusterError;
use super::image::{BrokerRegistration, ClusterImage};

/// Refuses with STALE_BROKER_EPOCH unless broker `id` is registered with exactly this `epoch`.
pub(crate) fn check_broker_epoch(
    image: &ClusterImage,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Result<(), ClusterError> {
    match image.broker(id) {
        None => Err(ClusterError::StaleBrokerEpoch(format!(
            "No broker registration found for broker id {id}"
        ))),
        Some(broker) if broker.epoch != epoch => Err(ClusterError::StaleBrokerEpoch(format!(
            "Expected broker epoch {}, but got broker epoch {epoch}",
            broker.epoch
        ))),
        Some(_) => Ok(()),
    }
}

/// The registration of broker `id`, or BROKER_ID_NOT_REGISTERED.
pub(super) fn registered(
    image: &ClusterImage,
    id: BrokerId,
) -> Result<&BrokerRegistration, ClusterError> {
    let broker = image.broker(id).ok_or_else(|| {
        ClusterError::BrokerIdNotRegistered(format!("Broker ID {id} is not currently registered"))
    })?;
    Ok(broker)
}
