//! What a build without the feature `schema-registry` has in the registry's place: types without values.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_config::DynamicConfig;
use highwater_console::Console;
use highwater_contents::json_lines::Schemas;
use highwater_host::net::Loopback;

pub(crate) enum BoundRegistry {}

pub(crate) enum SchemaRegistry {}

#[derive(Clone)]
pub enum LocalRegistry {}

pub(crate) enum SchemaFiles {}

impl SchemaFiles {
    pub(crate) fn read(_: &[PathBuf], _: &[PathBuf], _: Option<&str>) -> anyhow::Result<Self> {
        anyhow::bail!("it needs the Cargo feature schema-registry, which this build lacks")
    }
}

impl LocalRegistry {
    pub(crate) fn log_warnings(files: &SchemaFiles) {
        match *files {}
    }

    pub(crate) async fn preview(&self, _: &SchemaFiles) -> io::Result<fn() -> Box<dyn Schemas>> {
        match *self {}
    }

    pub(crate) async fn register(&self, _: &SchemaFiles, _: bool) -> io::Result<()> {
        match *self {}
    }

    pub async fn for_lines(&self) -> io::Result<fn() -> Box<dyn Schemas>> {
        match *self {}
    }
}

impl BoundRegistry {
    pub(crate) fn bind(config: &DynamicConfig, _: Loopback) -> anyhow::Result<Option<Self>> {
        anyhow::ensure!(
            config.current().schema_registry.listeners.is_empty(),
            "schema.registry.listeners needs the Cargo feature schema-registry, which this build lacks"
        );
        Ok(None)
    }

    pub(crate) fn start(self, _: &Arc<Broker>, _: &Console) -> io::Result<SchemaRegistry> {
        match self {}
    }
}

impl SchemaRegistry {
    pub(crate) fn local(&self) -> &LocalRegistry {
        match *self {}
    }

    pub(crate) fn urls(&self) -> Vec<String> {
        match *self {}
    }

    pub(crate) fn addresses(&self) -> &[SocketAddr] {
        match *self {}
    }
}
