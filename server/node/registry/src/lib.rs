//! The schema registry of a running broker: Confluent's HTTP API over the topic `_schemas`.
//!
//! The rules are in `highwater_subjects`, and this crate does their I/O. There is no primary registry. Every broker
//! replays the topic (`replica`), decides a request on the state at some offset, and has the partition's leader append
//! the resulting records at exactly that offset, or not at all (`writer`).
//!
//! # Invariants
//! - Only replay changes the state, and only committed records are replayed.
//! - The topic holds only accepted changes, so a copy of it, or another registry, gives the same schemas.
//! - A request sees every change that any broker has acknowledged before, with two exceptions. A look-up of a known id
//!   never asks the leader, and while the topic cannot be read, reads that succeed in memory are answered from there.
//! - No request waits for a much slower one (`lanes`), and the registry runs out of memory before Kafka's clients do
//!   (`memory`).
//!
//! # Example
//! Brokers 1 and 2 have replayed the topic up to offset 7, where the highest id is 4. Each receives a new schema, and
//! gives it id 5. The leader appends the record of broker 1 at offset 7, and refuses that of broker 2, because the log
//! now ends at 8. Broker 2 replays offset 7, checks compatibility again, and appends its schema with id 6 at offset 8.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod console;
mod failure;
mod health;
mod http;
mod lanes;
mod local;
mod memory;
mod reading;
mod registry;
mod replica;
mod topic;
mod uploads;
mod writer;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_config::{DynamicConfig, REGISTRY_LISTENERS, SchemaRegistryConfig};
use highwater_console::Console;
use highwater_host::memory::Bound;
use highwater_host::net::Loopback;
use highwater_host::{system, task};
pub use highwater_subjects::files::SchemaFiles;
use highwater_web::{ConnectionLimits, WebSecurity, WebServer, WebSockets};
use tokio::task::JoinHandle;

use self::http::Api;
pub use self::local::LocalRegistry;
use self::registry::Registry;
use self::writer::Writer;

/// The node's memory for each HTTP connection that it serves. One takes up to a quarter of that outside of any budget.
const MEMORY_PER_CONNECTION: usize = 400 << 10;
/// The same for each open socket, which takes about a kilobyte until it is served.
const MEMORY_PER_SOCKET: usize = 64 << 10;

/// A registry that has taken its ports, and refuses connections until it is started.
pub struct BoundRegistry {
    config: SchemaRegistryConfig,
    sockets: WebSockets,
}

/// A registry that serves until it is dropped.
#[derive(Debug)]
pub struct SchemaRegistry {
    server: WebServer,
    local: LocalRegistry,
    tasks: [JoinHandle<()>; 2],
}

impl BoundRegistry {
    /// `None` if `schema.registry.listeners` is empty.
    ///
    /// # Errors
    /// When an address cannot be bound.
    pub fn bind(config: &DynamicConfig, loopback: Loopback) -> io::Result<Option<Self>> {
        let config = config.current().schema_registry.clone();
        let sockets = WebSockets::bind(REGISTRY_LISTENERS, &config.listeners, loopback)?;
        Ok((!config.listeners.is_empty()).then_some(Self { config, sockets }))
    }

    /// Begins to serve, and has `console` show the schemas. Must run inside the broker's runtime.
    ///
    /// # Errors
    /// When the key store or the token file cannot be used, or another process listens on an address by now.
    pub fn start(self, broker: &Arc<Broker>, console: &Console) -> io::Result<SchemaRegistry> {
        let current = broker.config.current();
        let security = self.config.security(&current);
        let security = WebSecurity::load(
            REGISTRY_LISTENERS,
            security,
            current.security.reload_interval,
        )?;
        let account = broker.schemas_account(Bound {
            key: "schema.registry.max.bytes",
            limit: self.config.max_bytes,
            is_set: self.config.max_bytes.is_some(),
            eighths: |_| 8,
        });
        // Not of the settings alone, which may have left it out.
        let level = (current.schema_registry.compatibility_level.as_deref()).map(str::parse);
        let level = level.transpose().map_err(io::Error::other)?;
        let registry = Arc::new(Registry::new(broker, account, level.unwrap_or_default()));
        let (writer, writing) = Writer::new(Arc::clone(&registry));
        let api = Arc::new(Api::new(Arc::clone(&registry), writer, &self.config));
        let local = LocalRegistry(Arc::downgrade(&api.0));
        let connections = ConnectionLimits {
            open: (account.memory.limit / MEMORY_PER_SOCKET).min(system::descriptor_limit() / 8),
            served: account.memory.limit / MEMORY_PER_CONNECTION,
        };
        let server = WebServer::start(self.sockets, api, security, Some(connections))?;
        console.show_schemas(Arc::new(console::Shown(Arc::downgrade(&registry))));
        let replaying = task::spawn(async move { registry.replica.run().await });
        let tasks = [replaying, task::spawn(writing)];
        Ok(SchemaRegistry {
            server,
            local,
            tasks,
        })
    }
}

impl SchemaRegistry {
    pub fn local(&self) -> &LocalRegistry {
        &self.local
    }

    /// The bound addresses, each with `http://` or `https://` before it.
    pub fn urls(&self) -> Vec<String> {
        self.server.urls()
    }

    pub fn addresses(&self) -> &[SocketAddr] {
        self.server.addresses()
    }
}

impl Drop for SchemaRegistry {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}
