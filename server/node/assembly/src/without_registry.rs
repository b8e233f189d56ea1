//! What a build without the feature `schema-registry` has in the registry's place: types without values.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_config::DynamicConfig;
use highwater_console::Console;
use highwater_host::net::Loopback;

pub(crate) enum BoundRegistry {}

pub(crate) enum SchemaRegistry {}

impl BoundRegistry {
    pub(crate) fn bind(config: &DynamicConfig, _: Loopback) -> anyhow::Result<Option<Self>> {
        anyhow::ensure!(
            config
                .static_config()
                .schema_registry()?
                .listeners
                .is_empty(),
            "schema.registry.listeners needs the Cargo feature schema-registry, which this build lacks"
        );
        Ok(None)
    }

    pub(crate) fn start(self, _: &Arc<Broker>, _: Option<&Console>) -> io::Result<SchemaRegistry> {
        match self {}
    }
}

impl SchemaRegistry {
    pub(crate) fn urls(&self) -> Vec<String> {
        match *self {}
    }

    pub(crate) fn addresses(&self) -> &[SocketAddr] {
        match *self {}
    }
}
