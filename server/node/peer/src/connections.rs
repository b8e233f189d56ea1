//! How a broker reaches another: at the address that it has registered for `inter.broker.listener.name`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_replication::cluster::BrokerRegistration;
use highwater_storage::BrokerId;
use highwater_wire::client::{Client, ClientConfig};
use parking_lot::Mutex;
use tokio::time::Instant;

/// A connection that was unused for so long is dropped when another is opened, since its broker may have left the
/// cluster.
const MAX_IDLE: Duration = Duration::from_secs(600);

/// The way to one address.
pub trait Open {
    /// Does not wait, and need not connect before the first request.
    fn open(host: &str, port: u16, config: &Arc<ClientConfig>) -> Self;
}

impl Open for Client {
    fn open(host: &str, port: u16, config: &Arc<ClientConfig>) -> Self {
        Client::new(host, port, Arc::clone(config))
    }
}

/// A connection to each broker that was called lately, which is kept while that broker's address stays the same.
///
/// Responses on a connection come in order, so each user that may wait has connections of its own.
pub struct Connections<C = Client> {
    listener_name: String,
    config: Arc<ClientConfig>,
    by_broker: Mutex<BTreeMap<BrokerId, Known<C>>>,
}

struct Known<C> {
    host: String,
    port: u16,
    connection: Arc<C>,
    used_at: Instant,
}

impl<C: Open> Connections<C> {
    pub fn new(listener_name: String, config: ClientConfig) -> Self {
        Self {
            listener_name,
            config: Arc::new(config),
            by_broker: Mutex::default(),
        }
    }

    /// The connection to where `broker` is now; `None` when it has no such listener.
    pub fn to(&self, broker: &BrokerRegistration) -> Option<Arc<C>> {
        let address = broker.end_point(&self.listener_name)?;
        let (now, mut by_broker) = (clock::now(), self.by_broker.lock());
        if let Some(known) = by_broker.get_mut(&broker.id)
            && (&known.host, known.port) == (&address.host, address.port)
        {
            known.used_at = now;
            return Some(Arc::clone(&known.connection));
        }
        by_broker.retain(|_, known| now < known.used_at + MAX_IDLE);
        let connection = Arc::new(C::open(&address.host, address.port, &self.config));
        let known = Known {
            host: address.host.clone(),
            port: address.port,
            connection: Arc::clone(&connection),
            used_at: now,
        };
        by_broker.insert(broker.id, known);
        Some(connection)
    }

    /// The connection to `broker` that was used last.
    pub(crate) fn last_to(&self, broker: BrokerId) -> Option<Arc<C>> {
        Some(Arc::clone(&self.by_broker.lock().get(&broker)?.connection))
    }
}
