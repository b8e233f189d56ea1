//! A named listener: the address it is bound to and the address it advertises.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use highwater_config::settings::NetworkConfig;
pub use highwater_config::settings::{ListenerConfig, ListenerKind};
use highwater_host::net::{self, BindOptions, ListeningSocket, Loopback};
use kafka_protocol::protocol::StrBytes;

/// A bound listener. Clients that came in on it are sent its advertised address.
#[derive(Debug, Clone)]
pub struct Listener {
    /// The listener's name in `listeners` and `advertised.listeners`.
    pub name: String,
    /// Whom it is for.
    pub kind: ListenerKind,
    /// The address it is bound to, with the real port where the configuration says 0.
    pub local_address: SocketAddr,
    /// The host that is advertised to clients.
    pub advertised_host: StrBytes,
    /// The port that is advertised to clients.
    pub advertised_port: i32,
}

impl Listener {
    /// Whether the cluster's own nodes come in on it, so that a crowd of clients must not hold it back.
    pub(crate) fn is_protected(&self, config: &NetworkConfig) -> bool {
        self.kind == ListenerKind::Controller
            || config.protected_listener.as_ref() == Some(&self.name)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("listener {name} cannot be bound to {host}:{port}: {reason}")]
pub struct BindError {
    name: String,
    host: String,
    port: u16,
    reason: io::Error,
}

/// Binds one of `all` listeners without accepting from it yet. Must run inside a tokio runtime.
pub(super) fn bind(
    config: &ListenerConfig,
    all: &[ListenerConfig],
    network: &NetworkConfig,
    loopback: Loopback,
) -> Result<(Arc<Listener>, Box<dyn ListeningSocket>), BindError> {
    let bound = bind_socket(config, all, network, loopback).and_then(|socket| {
        let local_address = socket.local_addr()?;
        Ok((socket, local_address))
    });
    let (socket, local_address) = bound.map_err(|reason| BindError {
        name: config.name.clone(),
        host: config.host.clone(),
        port: config.port,
        reason,
    })?;
    let advertised_port = match config.advertised_port {
        0 => local_address.port(),
        port => port,
    };
    let listener = Listener {
        name: config.name.clone(),
        kind: config.kind,
        local_address,
        advertised_host: StrBytes::from_string(config.advertised_host.clone()),
        advertised_port: i32::from(advertised_port),
    };
    Ok((Arc::new(listener), socket))
}

fn bind_socket(
    config: &ListenerConfig,
    all: &[ListenerConfig],
    network: &NetworkConfig,
    loopback: Loopback,
) -> io::Result<Box<dyn ListeningSocket>> {
    // An IPv6 listener may have the port of an IPv4 one.
    let neighbours = all
        .iter()
        .filter(|it| it.port != 0 && it.port == config.port && it.host != config.host);
    let neighbours = Vec::from_iter(neighbours.map(|it| it.host.as_str()));
    let options = BindOptions {
        dual_stack: neighbours.is_empty(),
        receive_buffer_bytes: network.socket_receive_buffer_bytes,
        send_buffer_bytes: network.socket_send_buffer_bytes,
    };
    let backlog = i32::try_from(network.socket_listen_backlog_size).unwrap_or(i32::MAX);
    net::bind(&neighbours, &config.host, config.port, options, loopback)?.listen(backlog)
}
