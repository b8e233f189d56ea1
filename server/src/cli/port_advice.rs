//! The flag that helps when a node cannot listen on a port.

use std::io;

use anyhow::anyhow;
use highwater_config::REGISTRY_LISTENERS;
use highwater_network::BindError;

use super::settings::{Settings, SettingsArguments};

/// Adds advice to the error of a start if a flag chooses the port. The flags cannot move a port that a setting names.
pub(super) fn with_advice(
    error: anyhow::Error,
    arguments: &SettingsArguments,
    settings: &Settings,
) -> anyhow::Error {
    let has_flags = !arguments.container && !arguments.without_variables;
    match failed_port(&error, settings) {
        Some((key, flag)) if has_flags && !settings.port_keys.contains(&key) => {
            anyhow!("{error}; choose another port with {flag}")
        }
        _ => error,
    }
}

/// The setting of the port that `error` is about, and the flag that stands for it.
fn failed_port(error: &anyhow::Error, settings: &Settings) -> Option<(&'static str, &'static str)> {
    if error.is::<BindError>() && !settings.sources.has("advertised.listeners") {
        return Some(("listeners", "--port"));
    }
    let error = error.downcast_ref::<io::Error>()?;
    let http_ports = [
        ("http.listeners", "--console=PORT"),
        (REGISTRY_LISTENERS, "--schema-registry=PORT"),
    ];
    let text = (error.kind() == io::ErrorKind::AddrInUse).then(|| error.to_string())?;
    http_ports.into_iter().find(|(key, _)| text.contains(key))
}
