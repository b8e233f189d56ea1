//! The schema registry of a broker that runs inside a test. Only this module depends on the feature `schema-registry`.

use std::any::Any;
use std::io;
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_config::DynamicConfig;
use highwater_console::Console;

/// The URLs of a registry, and a guard that stops the registry when it is dropped.
pub type Started = (Vec<String>, Box<dyn Any>);
/// Starts the registry, once its broker runs.
pub type Start = Box<dyn FnOnce(&Arc<Broker>, Option<&Console>) -> io::Result<Started>>;

/// Takes the registry's ports; `None` if it is off. Fails if a port is in use, or if this build has no registry.
pub fn bind(config: &DynamicConfig) -> anyhow::Result<Option<Start>> {
    #[cfg(feature = "schema-registry")]
    if let Some(bound) = highwater_registry::BoundRegistry::bind(config)? {
        return Ok(Some(Box::new(move |broker, console| {
            let registry = bound.start(broker, console)?;
            Ok((registry.urls(), Box::new(registry)))
        })));
    }
    let listeners = config.static_config().schema_registry()?.listeners;
    anyhow::ensure!(
        listeners.is_empty(),
        "schema.registry.listeners needs the Cargo feature schema-registry, which this build lacks"
    );
    Ok(None)
}
