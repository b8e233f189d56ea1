//! Listeners that other machines cannot reach, although they seem to be meant for them.
//!
//! Debian and Ubuntu map a machine's own name to 127.0.1.1. A node that binds to that name can connect to its peers, but
//! they cannot connect to it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use highwater_config::{BrokerConfig, HttpAddress};
use highwater_host::{net, task};
use highwater_network::{Listener, ListenerKind};

use super::exposure::is_local;

/// What Debian and Ubuntu map the machine's own name to.
const OWN_NAME: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// Logs a warning for each such listener and HTTP port. Startup does not wait for the name lookups.
pub(super) fn warn(
    config: Arc<BrokerConfig>,
    listeners: Vec<Arc<Listener>>,
    http: &[SocketAddr],
) -> std::io::Result<()> {
    warn_of_http("http.listeners", &config.http_listeners, http);
    let needs_lookups = other_controllers(&config).next().is_some();
    let check = move || {
        let remote = || other_controllers(&config).find(|host| is_elsewhere(host));
        for listener in &listeners {
            if let Some(cause) = why_unreachable(&config, listener, remote) {
                tracing::warn!(
                    "other machines cannot reach the listener {}: {cause}. Remove the host from listeners to \
                     listen on all interfaces, and put this machine's name in advertised.listeners",
                    listener.name
                );
            }
        }
    };
    if needs_lookups {
        task::spawn_thread("loopback-check", check).map(drop)
    } else {
        check();
        Ok(())
    }
}

pub(super) fn warn_of_http(key: &str, given: &[HttpAddress], bound: &[SocketAddr]) {
    for (given, bound) in given.iter().zip(bound) {
        if let Some(cause) = mapped_name(&given.host, bound) {
            tracing::warn!(
                "other machines cannot reach the HTTP port: {cause}. Remove the host name from {key} \
                 to listen on all interfaces"
            );
        }
    }
}

/// What is wrong with `listener`, if anything. `remote` looks for the host of a controller on another machine.
fn why_unreachable<'a>(
    config: &BrokerConfig,
    listener: &Listener,
    remote: impl Fn() -> Option<&'a str>,
) -> Option<String> {
    let mut given = config.listeners.iter().chain(&config.controller_listeners);
    let given = given.find(|it| it.name == listener.name)?;
    let (bound, advertised) = (&listener.local_address, listener.advertised_host.as_str());
    let is_for_brokers = listener.name == config.inter_broker_listener_name;
    let is_for_nodes = is_for_brokers || listener.kind != ListenerKind::Broker;
    mapped_name(&given.host, bound).or_else(|| {
        let fault = if is_for_nodes && is_local(bound) {
            format!("it listens on loopback ({bound})")
        } else if is_for_brokers && means_loopback(advertised) {
            format!("it is advertised as {advertised}")
        } else {
            return None;
        };
        Some(format!("{fault}, but a controller is on {}", remote()?))
    })
}

/// Says so if `host` is a name that has led to [`OWN_NAME`]. A name for another address of loopback was made on purpose.
fn mapped_name(host: &str, bound: &SocketAddr) -> Option<String> {
    (bound.ip() == OWN_NAME && !means_loopback(host)).then(|| {
        let ip = bound.ip();
        format!("it listens on loopback, because this machine maps the name {host} to {ip}")
    })
}

fn means_loopback(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().is_loopback(),
        Err(_) => host.to_lowercase().contains("localhost"),
    }
}

fn other_controllers(config: &BrokerConfig) -> impl Iterator<Item = &str> {
    let voters = config.quorum.voters.iter();
    let voters = voters.filter(|it| it.id != config.node_id);
    let servers = config.quorum.bootstrap_servers.iter();
    (voters.map(|it| it.host.as_str())).chain(servers.map(|(host, _)| host.as_str()))
}

/// False for a name that cannot be resolved, which the connections to it report.
fn is_elsewhere(host: &str) -> bool {
    let is_here = |it: &SocketAddr| is_local(it) || net::is_own_address(*it);
    net::resolve(host, 0).is_ok_and(|addresses| !addresses.iter().any(is_here))
}

#[cfg(test)]
mod tests {
    use highwater_config::StaticConfig;
    use kafka_protocol::protocol::StrBytes;

    use super::*;

    #[test]
    fn loopback_is_reported_unless_it_was_asked_for_and_is_enough() {
        const MAPPED: &str = "maps the name one to 127.0.1.1";
        const BOUND: &str = "loopback (127.0.0.1:1), but a controller is on two";
        const ADVERTISED: &str = "advertised as localhost, but a controller is on two";
        // The listener, its host, the address that it got, its advertised host, and a remote controller.
        for (given, remote, expected) in [
            ("CLIENTS one 127.0.1.1 one", None, Some(MAPPED)),
            ("BROKERS kafka 127.0.0.1 kafka", None, None),
            ("CLIENTS one 192.0.2.1 one", Some("two"), None),
            ("CLIENTS localhost 127.0.0.1 localhost", Some("two"), None),
            ("BROKERS localhost 127.0.0.1 localhost", None, None),
            ("BROKERS 127.0.0.1 127.0.0.1 one", Some("two"), Some(BOUND)),
            ("QUORUM localhost 127.0.0.1 one", Some("two"), Some(BOUND)),
            ("QUORUM  0.0.0.0 localhost", Some("two"), None),
            ("BROKERS  0.0.0.0 one", Some("two"), None),
            ("BROKERS  0.0.0.0 localhost", Some("two"), Some(ADVERTISED)),
        ] {
            let words = Vec::from_iter(given.split(' '));
            let (name, host) = (words[0], words[1]);
            let listeners = format!("CLIENTS://{host}:1,BROKERS://{host}:2,QUORUM://{host}:3");
            let entries = [
                ("listeners", listeners.as_str()),
                ("controller.listener.names", "QUORUM"),
                ("inter.broker.listener.name", "BROKERS"),
                (
                    "listener.security.protocol.map",
                    "CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,QUORUM:PLAINTEXT",
                ),
            ];
            let config = BrokerConfig::from_static(&StaticConfig::from_entries(entries).unwrap());
            let listener = Listener {
                name: name.to_owned(),
                kind: match name {
                    "QUORUM" => ListenerKind::Controller,
                    _ => ListenerKind::Broker,
                },
                local_address: SocketAddr::new(words[2].parse().unwrap(), 1),
                advertised_host: StrBytes::from_static_str(words[3]),
                advertised_port: 1,
            };
            match (
                why_unreachable(&config.unwrap(), &listener, || remote),
                expected,
            ) {
                (Some(cause), Some(expected)) => assert!(cause.ends_with(expected), "{cause}"),
                (cause, expected) => assert_eq!(cause.as_deref(), expected, "{given}"),
            }
        }
    }
}
