//! The socket server: binds its listeners, starts them and stops.

use std::sync::Arc;
use std::time::Duration;

pub use highwater_config::settings::NetworkConfig;
use highwater_host::net::Loopback;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::handler::RequestHandler;
use super::listener::{self, BindError, Listener, ListenerConfig, ListenerKind};
use super::listening::{Acceptors, Bound};
use super::metrics::NetworkMetrics;
use super::registry::{NetworkSettings, Shared};

/// The listeners of a broker. Bound first, so that ports are known; started when the broker can serve.
pub struct SocketServer {
    shared: Arc<Shared>,
    listeners: Vec<Arc<Listener>>,
    /// Those that nobody accepts from yet.
    sockets: Vec<Bound>,
    acceptors: Vec<JoinHandle<()>>,
    /// Each task of `acceptors` holds a receiver until it has opened its listeners.
    opening: watch::Sender<()>,
}

impl SocketServer {
    /// Binds every listener; none is accepted from yet. Must run inside a tokio runtime.
    /// The budgets follow from `memory_bytes`, which the process may use.
    pub fn bind(
        loopback: Loopback,
        memory_bytes: usize,
        listeners: &[ListenerConfig],
        config: NetworkConfig,
        metrics: Arc<NetworkMetrics>,
    ) -> Result<Self, BindError> {
        let mut bound = Vec::new();
        let mut sockets = Vec::new();
        for wanted in listeners {
            let (listener, socket) = listener::bind(wanted, listeners, &config, loopback)?;
            bound.push(Arc::clone(&listener));
            sockets.push(Bound {
                config: wanted.clone(),
                listener,
                socket,
            });
        }
        let shared = Shared::new(config, memory_bytes, listeners.to_vec(), metrics);
        Ok(SocketServer {
            shared: Arc::new(shared),
            listeners: bound,
            sockets,
            acceptors: Vec::new(),
            opening: watch::Sender::default(),
        })
    }

    /// The listeners that were bound at first, with their real ports, in the order of the configuration.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        &self.listeners
    }

    /// Waits until the listeners that were added between binding and starting are open, or have logged why not.
    pub async fn until_listening(&self) {
        self.opening.closed().await;
    }

    /// Changes the settings of the running server.
    pub fn settings(&self) -> NetworkSettings {
        NetworkSettings(Arc::clone(&self.shared))
    }

    /// Begins to accept and to serve on all listeners.
    pub fn start<H: RequestHandler>(&mut self, handler: &Arc<H>) {
        self.start_listeners(ListenerKind::Controller, handler);
        self.start_listeners(ListenerKind::Broker, handler);
    }

    /// Begins to accept and to serve on the listeners of a kind.
    pub fn start_listeners<H: RequestHandler>(&mut self, kind: ListenerKind, handler: &Arc<H>) {
        let bound: Vec<_> = self
            .sockets
            .extract_if(.., |bound| bound.config.kind == kind)
            .collect();
        if !bound.is_empty() {
            let (handler, shared) = (Arc::new(Arc::clone(handler)), Arc::clone(&self.shared));
            self.acceptors.push(Acceptors::spawn(
                kind,
                bound,
                handler,
                shared,
                self.opening.subscribe(),
            ));
        }
    }

    /// Stops accepting, lets every connection send what it has parked, and closes them. What is not done after `grace`
    /// is cut off.
    pub async fn stop(mut self, grace: Duration) {
        self.sockets.clear();
        self.shared.wanted_listeners.send_replace(None);
        for acceptors in self.acceptors.drain(..) {
            if let Err(error) = acceptors.await {
                tracing::error!(%error, "closing the listeners failed");
            }
        }
        self.shared.close_all(grace).await;
    }
}
