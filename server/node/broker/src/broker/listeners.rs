//! The listeners of a node, which are bound before anything else is started.

use std::sync::Arc;

use highwater_config::BrokerConfig;
use highwater_host::net::Loopback;
use highwater_network::{BindError, ListenerKind, NetworkMetrics, RequestHandler, SocketServer};

use crate::node::Broker;

/// The listeners of a node with their real ports. Nobody is served yet: that begins with [`RunningBroker::start`](super::RunningBroker::start).
pub struct BoundListeners {
    pub(super) server: SocketServer,
    pub(super) metrics: Arc<NetworkMetrics>,
    pub(super) serve: Box<Serve>,
}

/// Begins to accept connections on the listeners of a kind.
pub(super) type Serve = dyn Fn(&mut SocketServer, ListenerKind, &Arc<Broker>) + Send + Sync;

impl BoundListeners {
    /// Binds what `listeners` names. Done before the data directories are opened, so that a start with a port in use
    /// changes nothing on disk. Must run inside a tokio runtime.
    ///
    /// # Errors
    /// When one cannot be bound; the text names it.
    pub fn bind(config: &BrokerConfig, loopback: Loopback) -> Result<Self, BindError> {
        let metrics = Arc::new(NetworkMetrics::default());
        let server = SocketServer::bind(
            loopback,
            highwater_host::process_memory(),
            &config.network_listeners(),
            config.network(),
            Arc::clone(&metrics),
        )?;
        Ok(BoundListeners {
            server,
            metrics,
            serve: Box::new(serve),
        })
    }

    /// The listeners, with the addresses that they are bound to.
    pub fn all(&self) -> &[Arc<highwater_network::Listener>] {
        self.server.listeners()
    }

    /// Has requests go to the handler that `wrap` puts in front of the broker.
    pub fn through<H: RequestHandler>(
        mut self,
        wrap: impl Fn(Arc<Broker>) -> H + Send + Sync + 'static,
    ) -> Self {
        self.serve = Box::new(move |server, kind, broker| {
            server.start_listeners(kind, &Arc::new(wrap(Arc::clone(broker))));
        });
        self
    }
}

/// Begins to accept connections. Not inlined, so that the generic connection loop is compiled in this crate: the body
/// of an `async fn` is compiled where it is awaited, and the crate of the binary is optimised less.
#[inline(never)]
fn serve(server: &mut SocketServer, kind: ListenerKind, broker: &Arc<Broker>) {
    server.start_listeners(kind, broker);
}
