//! Starts and stops a whole node: its broker, its HTTP port with the console, and its schema registry.
//!
//! `highwater start`, `EmbeddedBroker` and the test cluster all call [`Node::start`], and differ only in their [`Owner`].
//! A node is **ready** when every port that its settings name is served, and its [`InitialData`] is loaded. That is when
//! `Node::start` returns, and when `/ready` begins to succeed.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod initial;
mod pages;
mod protections;
#[cfg(not(feature = "schema-registry"))]
mod without_registry;

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use futures_util::future::LocalBoxFuture;
use highwater_broker::broker::{BoundListeners, Broker, RunningBroker, StartError};
use highwater_broker::log_dirs::{self, LogDirs};
use highwater_config::{DynamicConfig, HTTP_LISTENERS, REGISTRY_LISTENERS};
use highwater_console::Console;
use highwater_host::net::Loopback;
use highwater_network::Listener;
use highwater_peer::lifecycle::LifecycleEnded;
#[cfg(feature = "schema-registry")]
pub use highwater_registry::LocalRegistry;
#[cfg(feature = "schema-registry")]
use highwater_registry::{BoundRegistry, SchemaFiles, SchemaRegistry};
use highwater_web::{BrokerSite, WebSecurity, WebServer, WebSockets};

pub use self::initial::InitialData;
pub use self::pages::BrokerPages;
pub use self::protections::Protections;
#[cfg(not(feature = "schema-registry"))]
pub use self::without_registry::LocalRegistry;
#[cfg(not(feature = "schema-registry"))]
use self::without_registry::{BoundRegistry, SchemaFiles, SchemaRegistry};

/// The settings that name a node's ports.
pub const PORT_KEYS: [&str; 3] = ["listeners", HTTP_LISTENERS, REGISTRY_LISTENERS];

/// What the program that runs a node adds to its startup, in the order of the calls. An error ends the startup.
pub trait Owner {
    /// Whether the user has written the addresses of `key`, one of [`PORT_KEYS`]. If not, 127.0.0.1 is a default there,
    /// and stands for both loopbacks.
    fn is_set_by_user(&self, key: &str) -> bool;

    /// All ports are taken, and nothing has changed on disk. Returns the listeners, possibly with another handler.
    fn on_bound(&self, listeners: BoundListeners) -> Result<BoundListeners> {
        Ok(listeners)
    }

    /// The id with which empty data directories are formatted, and which the others must have.
    fn cluster_id(&self) -> Option<&str> {
        None
    }

    /// The data directories are formatted and locked, and no key store has been read yet.
    fn on_dirs_opened(&self, _: &LogDirs) -> Result<()> {
        Ok(())
    }

    /// The HTTP port answers probes. What follows may take long.
    fn on_alive(&self, _: &BoundListeners, _: &WebServer) -> Result<()> {
        Ok(())
    }
}

/// A node that is ready. Its futures are boxed, or each crate that awaits one would compile it again.
pub struct Node {
    running: RunningBroker,
    pages: Arc<BrokerPages>,
    web: WebServer,
    registry: Option<SchemaRegistry>,
}

impl Node {
    /// Starts a node, and waits until it is ready. Returns `None`, with the node stopped in order, if `cancelled`
    /// completes while it waits for the controllers or loads files. Must run inside a tokio runtime, on a thread
    /// that may block.
    ///
    /// # Errors
    /// When a setting, a port or the data cannot be used, or the controllers do not let the broker in.
    pub fn start<'a>(
        config: Arc<DynamicConfig>,
        owner: &'a dyn Owner,
        mut cancelled: LocalBoxFuture<'a, ()>,
    ) -> LocalBoxFuture<'a, Result<Option<Self>>> {
        Box::pin(async move {
            let current = config.current();
            // The broker's start checks this too and logs the warnings, but by then the data directories are formatted.
            config.static_config().check_protection(&current)?;
            let protections = Protections::check(&config)?;
            let initial = InitialData::read(&config)?;
            let [for_kafka, for_http, for_registry] = PORT_KEYS.map(|key| {
                if owner.is_set_by_user(key) {
                    Loopback::AsNamed
                } else {
                    Loopback::Both
                }
            });
            // Before any directory: with an address in use nothing changes on disk.
            let listeners = BoundListeners::bind(&current, for_kafka)?;
            let sockets = WebSockets::bind(HTTP_LISTENERS, &current.http_listeners, for_http)?;
            let registry = BoundRegistry::bind(&config, for_registry)?;
            let listeners = owner.on_bound(listeners)?;

            let dirs = log_dirs::open_for_node(&current, owner.cluster_id()).await?;
            if current.quorum.is_quorum_of_one() {
                dirs.refuse_lost_metadata()?;
            }
            owner.on_dirs_opened(&dirs)?;

            // Before all that may take long, or a liveness probe would kill a node that recovers or waits for others.
            let security = WebSecurity::load(
                HTTP_LISTENERS,
                current.http_security.clone(),
                current.security.reload_interval,
            )?;
            let pages = Arc::new(BrokerPages::new(&config));
            let web = WebServer::start(sockets, BrokerSite::new(pages.clone()), security, None)?;
            owner.on_alive(&listeners, &web)?;

            let show = |broker: &Arc<Broker>| {
                broker.set_awaits_initial_data(!initial.is_empty());
                pages.show(broker);
            };
            let started = RunningBroker::start(listeners, dirs, config, &mut cancelled, show);
            let running = match Box::pin(started).await {
                Err(StartError::Lifecycle(LifecycleEnded::Stopping)) => return Ok(None),
                started => started?,
            };
            let go_on = || {
                // Not earlier, or settings that turn out not to work could not be taken back.
                protections.remember(&running.broker().config)?;
                log_dirs::keep_cluster_id(&current)?;
                let registry =
                    registry.map(|bound| bound.start(running.broker(), pages.node_console()));
                anyhow::Ok(registry.transpose()?)
            };
            let registry = match go_on() {
                Ok(registry) => registry,
                Err(error) => {
                    running.stop().await?;
                    return Err(error);
                }
            };
            running.until_listening().await;
            let node = Node {
                running,
                pages,
                web,
                registry,
            };
            let is_ready = tokio::select! {
                biased;
                loaded = Box::pin(initial.load(node.broker(), node.registry())) => loaded.map(|()| true),
                reason = node.until_failed() => Err(anyhow!("{reason}")),
                () = cancelled => Ok(false),
            };
            if !matches!(is_ready, Ok(true)) {
                return is_ready.and(node.stop().await).map(|()| None);
            }
            node.broker().set_awaits_initial_data(false);
            node.pages.on_ports_open();
            Ok(Some(node))
        })
    }

    /// `None` if the registry is off.
    pub fn registry(&self) -> Option<&LocalRegistry> {
        self.registry.as_ref().map(SchemaRegistry::local)
    }

    pub fn broker(&self) -> &Arc<Broker> {
        self.running.broker()
    }

    /// The bound listeners, in the order of the configuration.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        self.running.listeners()
    }

    /// The server of `http.listeners`, which has no address if that is empty.
    pub fn web(&self) -> &WebServer {
        &self.web
    }

    /// The console's backend, which also exists without an HTTP port.
    pub fn console(&self) -> &Console {
        self.pages.node_console()
    }

    /// Empty if the registry is off.
    pub fn registry_urls(&self) -> Vec<String> {
        self.registry.iter().flat_map(|it| it.urls()).collect()
    }

    /// In the order of [`registry_urls`](Self::registry_urls).
    pub fn registry_addresses(&self) -> &[SocketAddr] {
        self.registry.as_ref().map_or(&[], |it| it.addresses())
    }

    /// Waits until the node cannot go on, and says why. Its owner then has to stop it.
    pub fn until_failed(&self) -> LocalBoxFuture<'_, Arc<str>> {
        Box::pin(self.running.until_failed())
    }

    /// Closes the HTTP ports, hands over what the broker leads, and stops it.
    ///
    /// # Errors
    /// When the logs cannot be closed; the next start recovers them.
    pub fn stop(self) -> LocalBoxFuture<'static, Result<()>> {
        Box::pin(async { Ok(self.close_http().stop().await?) })
    }

    /// As [`stop`](Self::stop), but asks no controller to move what the broker leads.
    pub fn stop_without_handover(self) -> LocalBoxFuture<'static, Result<()>> {
        Box::pin(async { Ok(self.close_http().stop_without_handover().await?) })
    }

    /// The HTTP server and the registry stop when they are dropped.
    fn close_http(self) -> RunningBroker {
        self.running
    }
}
