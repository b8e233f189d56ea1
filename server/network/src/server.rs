//! The socket server: binds its listeners, starts them and stops.

use std::sync::Arc;
use std::time::Duration;

pub use highwater_config::settings::NetworkConfig;
use highwater_host::net::ListeningSocket;
use highwater_host::task;
use tokio::task::JoinHandle;

use super::acceptor;
use super::handler::RequestHandler;
use super::listener::{self, BindError, Listener, ListenerConfig, ListenerKind};
use super::metrics::NetworkMetrics;
use super::registry::{NetworkSettings, Shared};

/// The listeners of a broker. Bound first, so that ports are known; started when the broker can serve.
pub struct SocketServer {
    shared: Arc<Shared>,
    listeners: Vec<Arc<Listener>>,
    /// Those that nobody accepts from yet; each has its listener at the same place.
    sockets: Vec<Option<Box<dyn ListeningSocket>>>,
    acceptors: Vec<JoinHandle<()>>,
}

impl SocketServer {
    /// Binds every listener; none is accepted from yet. Must run inside a tokio runtime.
    pub fn bind(
        listeners: &[ListenerConfig],
        config: NetworkConfig,
        metrics: Arc<NetworkMetrics>,
    ) -> Result<Self, BindError> {
        let mut bound = Vec::new();
        let mut sockets = Vec::new();
        for listener in listeners {
            let (listener, socket) = listener::bind(listener, &config)?;
            bound.push(listener);
            sockets.push(Some(socket));
        }
        let shared = Shared::new(config, metrics);
        Ok(SocketServer {
            shared: Arc::new(shared),
            listeners: bound,
            sockets,
            acceptors: Vec::new(),
        })
    }

    /// The bound listeners with their real ports, in the order of the configuration.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        &self.listeners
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
        for (socket, listener) in self.sockets.iter_mut().zip(&self.listeners) {
            let Some(socket) = socket.take_if(|_| listener.kind == kind) else {
                continue;
            };
            let accepting = acceptor::accept(
                socket,
                Arc::clone(listener),
                Arc::new(Arc::clone(handler)),
                Arc::clone(&self.shared),
            );
            self.acceptors.push(task::spawn(accepting));
        }
    }

    /// Stops accepting, lets every connection send what it has parked, and closes them. What is not done after `grace`
    /// is cut off.
    pub async fn stop(mut self, grace: Duration) {
        self.sockets.clear();
        for acceptor in &self.acceptors {
            acceptor.abort();
        }
        for acceptor in self.acceptors.drain(..) {
            // Either aborted or ended by itself; there is no result to look at.
            let _ = acceptor.await;
        }
        self.shared.close_all(grace).await;
    }
}
