//! Listeners and the connections that they accept.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use highwater_security::quotas::Window;

/// Whom a listener is for; it decides which APIs are served on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ListenerKind {
    /// Clients, and other brokers.
    Broker,
    /// Brokers that talk to the controller, and the other controllers: one of `controller.listener.names`.
    Controller,
}

/// A listener as configured by `listeners` and `advertised.listeners`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerConfig {
    /// The listener's name, in upper case.
    pub name: String,
    /// Whom it is for.
    pub kind: ListenerKind,
    /// The host to bind to; empty for every address of the machine.
    pub host: String,
    /// The port to bind to; 0 for a free one.
    pub port: u16,
    /// The host that is advertised to clients.
    pub advertised_host: String,
    /// The port that is advertised to clients; 0 for the one that is bound.
    pub advertised_port: u16,
}

/// The limits of one listener, beside those of all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ListenerLimits {
    /// Connections that may be open.
    pub max_connections: Option<usize>,
    /// New connections a second.
    pub max_connection_creation_rate: Option<usize>,
}

/// The bounds and socket options of the network layer, under Kafka's names.
#[derive(Debug, Clone)]
pub struct NetworkConfig {
    /// The largest request, without its length prefix.
    pub socket_request_max_bytes: usize,
    /// `None` leaves the size to the operating system (-1 in the configuration).
    pub socket_receive_buffer_bytes: Option<usize>,
    /// `None` leaves the size to the operating system (-1 in the configuration).
    pub socket_send_buffer_bytes: Option<usize>,
    /// Connections that the kernel queues for us.
    pub socket_listen_backlog_size: u32,
    /// How long a connection may be silent with nothing outstanding; `None` for ever.
    pub connections_max_idle: Option<Duration>,
    /// At so many connections the broker accepts no other until one ends.
    pub max_connections: usize,
    /// At so many connections from one address a further one is closed.
    pub max_connections_per_ip: usize,
    /// Exceptions from `max_connections_per_ip`.
    pub max_connections_per_ip_overrides: HashMap<IpAddr, usize>,
    /// At so many connections of a listener that are amid TLS or SASL, further ones wait.
    pub max_connections_before_login: usize,
    /// New connections a second, above which accepting pauses.
    pub max_connection_creation_rate: Option<usize>,
    /// The limits of single listeners, by name.
    pub listener_limits: BTreeMap<String, ListenerLimits>,
    /// The listener between brokers, if clients have another: the limits of all do not hold it back.
    pub protected_listener: Option<String>,
    /// The listeners that serve nobody before they have been given their TLS or SASL.
    pub secure_listeners: BTreeSet<String>,
    /// How long the TLS handshake may take, and each step of the SASL login.
    pub connections_max_login: Duration,
    /// How long the answer to a failed login is held back.
    pub failed_authentication_delay: Duration,
    /// Bytes that requests may hold together while they arrive and are handled; `None` for a quarter of the memory.
    pub queued_max_request_bytes: Option<usize>,
    /// What rates of connections are taken over.
    pub quota_window: Window,
}

impl NetworkConfig {
    /// The weight of the heaviest request, in a process that may use `memory_bytes`.
    pub fn max_weight(&self, memory_bytes: usize) -> usize {
        /// Such a request occupies a worker for about a second.
        const MAX_DEFAULT: usize = 256 << 20;
        let default = (memory_bytes / 8).min(MAX_DEFAULT);
        default.max(self.queued_max_request_bytes.unwrap_or(0))
    }
}

impl Default for NetworkConfig {
    /// Kafka's defaults, but with socket buffers that the operating system sizes.
    fn default() -> Self {
        NetworkConfig {
            socket_request_max_bytes: 100 * 1024 * 1024,
            socket_receive_buffer_bytes: None,
            socket_send_buffer_bytes: None,
            socket_listen_backlog_size: 50,
            connections_max_idle: Some(Duration::from_secs(600)),
            max_connections: usize::MAX,
            max_connections_per_ip: usize::MAX,
            max_connections_per_ip_overrides: HashMap::new(),
            max_connections_before_login: usize::MAX,
            max_connection_creation_rate: None,
            listener_limits: BTreeMap::new(),
            protected_listener: None,
            secure_listeners: BTreeSet::new(),
            connections_max_login: Duration::from_secs(10),
            failed_authentication_delay: Duration::from_millis(100),
            queued_max_request_bytes: None,
            quota_window: Window::default(),
        }
    }
}
