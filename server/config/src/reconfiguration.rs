//! The rules for changes at run time that depend on what a node runs with, so that only that node can apply them.

use crate::broker_config::BrokerConfig;
use crate::error::ConfigError;
use crate::keys;
use crate::layers::{Entries, Layers};
use crate::listeners::ListenerConfig;
use crate::protection::Protection;

/// The keys that open and close listeners.
pub const LISTENER_KEYS: [&str; 2] = ["listeners", "listener.security.protocol.map"];

/// Others know the advertised listeners, the controller's and the one between brokers from the node's registration, so
/// those stay as `base`, the static entries, has them. `started` is the configuration that `base` gives.
pub(crate) fn check_listeners(
    base: &Entries,
    started: &BrokerConfig,
    changed: &BrokerConfig,
) -> Result<(), ConfigError> {
    let base = Layers(vec![base]);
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
                "listeners must keep {name}://{host}:{port}: changing or removing an advertised listener \
                 requires a restart"
            )));
        }
    }
    if changed.inter_broker_listener_name != started.inter_broker_listener_name {
        return Err(ConfigError::Conflict(format!(
            "listeners must keep {} as the inter-broker listener",
            started.inter_broker_listener_name
        )));
    }
    Ok(())
}

/// Refuses a listener for which `is_judged` holds, if one of its `stored` restrictions cannot take effect, `layers`
/// have nothing in its place, and `config`, which they give, does not meet it otherwise. Without its JWKS URL, for example, the listener would accept any token.
pub(crate) fn check_restrictions(
    stored: &Entries,
    layers: &Layers<'_>,
    config: &BrokerConfig,
    is_judged: impl Fn(&str) -> bool,
) -> Result<(), ConfigError> {
    let protection = Protection {
        entries: stored,
        config,
    };
    for (key, value) in stored {
        if let Some(listener) = keys::secured_listener(key)
            && layers.text(key).is_none()
            && is_judged(listener)
            && protection.lacks(key, value.trim())
        {
            return Err(ConfigError::Conflict(format!(
                "the listener {listener} would be less secure than its dynamic config requires, because the \
                 stored {key} cannot take effect: set that key in this node's settings, with any value that \
                 Highwater accepts"
            )));
        }
    }
    Ok(())
}

/// Whether `config` has a listener of this name, in any case.
pub(crate) fn has_listener(config: &BrokerConfig, name: &str) -> bool {
    let mut listeners = config.listeners.iter().chain(&config.controller_listeners);
    listeners.any(|listener| listener.name.eq_ignore_ascii_case(name))
}

pub(crate) fn without_listeners(mut entries: Entries) -> Entries {
    entries.retain(|key, _| !LISTENER_KEYS.contains(&key.as_str()));
    entries
}

#[cfg(test)]
mod tests;
