//! Changes of a listener's security that would be stored and not hold for the listener as it is open.

use highwater_config::{BrokerConfig, keys};
use highwater_controller::ScramNotes;
use highwater_storage::BrokerId;

use super::config_changes::invalid;
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;

/// A listener keeps its protocol, as in Kafka. It may be removed, and then added with another.
pub(super) fn check_protocols(now: &BrokerConfig, after: &BrokerConfig) -> Result<(), Refusal> {
    let changed = now.listeners.iter().find(|old| {
        (after.listeners.iter()).any(|new| new.name == old.name && new.protocol != old.protocol)
    });
    changed.map_or(Ok(()), |listener| {
        Err(invalid(format!(
            "Security protocol cannot be updated for existing listener {}",
            listener.name
        )))
    })
}

/// Judges a change of the broker `name` that a client has sent to a controller's listener, so that the broker has not
/// seen it. Only that broker knows which of its listeners are open, so while it runs, only their stores may change this
/// way. One that is down takes any change, which is how a setting that keeps it from starting is removed.
pub(super) fn check_unscreened(
    part: &ClusterPart,
    name: &str,
    changed: &[&str],
) -> Result<(), Refusal> {
    let Ok(id) = name.parse().map(BrokerId) else {
        return Ok(());
    };
    if *ScramNotes::resource().name == *name {
        return Err(invalid(
            "This broker id is reserved for the cluster's internal use",
        ));
    }
    let is_of_store = |key: &str| {
        [".ssl.keystore.", ".ssl.truststore.", ".ssl.key.password"]
            .iter()
            .any(|part| key.contains(part))
    };
    let needs_broker = changed.iter().find(|key| {
        **key == "listener.security.protocol.map"
            || (keys::secured_listener(key).is_some() && !is_of_store(key))
    });
    match needs_broker {
        Some(key) if id != part.controller.broker_id() && part.controller.image().is_active(id) => {
            Err(invalid(format!(
                "Only broker {name} can check {key} against its open listeners: send the change to that broker with \
                 --bootstrap-server"
            )))
        }
        _ => Ok(()),
    }
}
