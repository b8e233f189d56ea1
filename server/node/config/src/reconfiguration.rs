//! The rules for changes at run time that depend on what a node runs with, so that only that node can apply them.

use crate::broker_config::BrokerConfig;
use crate::error::ConfigError;
use crate::layers::{Entries, Layers};
use crate::listeners::ListenerConfig;

/// The keys that open and close listeners.
pub const LISTENER_KEYS: [&str; 2] = ["listeners", "listener.security.protocol.map"];

/// Others know the advertised listeners, the controller's and the one between brokers from the node's registration, so
/// those stay as `base`, the static entries, has them.
pub(crate) fn check_listeners(base: &Entries, changed: &BrokerConfig) -> Result<(), ConfigError> {
    let base = Layers(vec![base]);
    let started = BrokerConfig::from_layers(&base)?;
    let advertised = base
        .get::<Option<Vec<String>>>("advertised.listeners")?
        .unwrap_or_default();
    let is_known = |listener: &&ListenerConfig| {
        let prefix = format!("{}://", listener.name);
        advertised.is_empty()
            || listener.name == started.inter_broker_listener_name
            || advertised
                .iter()
                .any(|text| text.to_uppercase().starts_with(&prefix))
    };
    for listener in started
        .listeners
        .iter()
        .filter(is_known)
        .chain(&started.controller_listeners)
    {
        if !changed.listeners.contains(listener) && !changed.controller_listeners.contains(listener)
        {
            let ListenerConfig {
                name, host, port, ..
            } = listener;
            return Err(ConfigError::Conflict(format!(
                "listeners must keep {name}://{host}:{port}: only a restart moves or removes an advertised listener"
            )));
        }
    }
    if changed.inter_broker_listener_name != started.inter_broker_listener_name {
        return Err(ConfigError::Conflict(format!(
            "listeners must keep {} as the listener between brokers",
            started.inter_broker_listener_name
        )));
    }
    Ok(())
}

pub(crate) fn without_listeners(mut entries: Entries) -> Entries {
    entries.retain(|key, _| !LISTENER_KEYS.contains(&key.as_str()));
    entries
}

#[cfg(test)]
#[path = "reconfiguration_tests.rs"]
mod tests;
