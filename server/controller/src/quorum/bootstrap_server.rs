//! Whether the one address in `controller.quorum.bootstrap.servers` is this controller's own.
//!
//! Kafka's sample settings for a single node name it as its bootstrap server, and such a node founds a cluster. With
//! another machine's address the node is meant to join, and must wait however long that machine is away.

use std::net::Ipv4Addr;

use highwater_config::settings::QuorumSettings;
use highwater_host::net;

use super::member::Address;

/// The bootstrap server of a node that has exactly one and no voter list, unless that address is evidently the node's
/// own.
pub(super) fn foreign_bootstrap_server(settings: &QuorumSettings) -> Option<&Address> {
    let ([], [server]) = (&settings.voters[..], &settings.bootstrap_servers[..]) else {
        return None;
    };
    let is_named = ["localhost", "127.0.0.1", &settings.own.host].contains(&server.0.as_str());
    (!is_named || is_beside(settings, server)).then_some(server)
}

/// As [`foreign_bootstrap_server`], unless its host turns out to be this machine. Blocks on a name lookup.
///
/// The address may still lead to this node, through a load balancer or a name that is registered later. Only a ping
/// shows that.
pub(super) fn remote_bootstrap_server(settings: &QuorumSettings) -> Option<&Address> {
    let is_here = |host| {
        let addresses = net::resolve(host, 0).unwrap_or_default();
        addresses.into_iter().any(net::is_own_address)
    };
    foreign_bootstrap_server(settings).filter(|it| is_beside(settings, it) || !is_here(&it.0))
}

/// Whether `server` is another node even if it runs on this machine: it has another port or another loopback address.
fn is_beside(settings: &QuorumSettings, (host, port): &Address) -> bool {
    let loopback = |host: &str| match host {
        "localhost" => Some(Ipv4Addr::LOCALHOST),
        host => host.parse().ok().filter(Ipv4Addr::is_loopback),
    };
    let own = &settings.own;
    let loopbacks = loopback(&own.host).zip(loopback(host));
    ![0, *port].contains(&own.port) || loopbacks.is_some_and(|(own, other)| own != other)
}

#[cfg(test)]
mod tests {
    use highwater_config::{BrokerConfig, QuorumVoter, StaticConfig};

    use super::*;

    #[test]
    fn a_node_knows_its_own_address_by_other_names() {
        let shipped = BrokerConfig::from_static(&StaticConfig::default()).expect("the defaults");
        for (own, server, is_remote) in [
            (("kafka", 9093), ("kafka", 9093), false),
            (("kafka", 9093), ("localhost", 9093), false),
            (("localhost", 9093), ("127.0.0.1", 9093), false),
            (("localhost", 9093), ("0.0.0.0", 9093), false),
            (("kafka", 9093), ("127.0.1.1", 9093), false),
            (("", 0), ("127.0.1.1", 9093), false),
            (("localhost", 9093), ("localhost", 9094), true),
            (("127.0.0.2", 9093), ("127.0.0.1", 9093), true),
            (("localhost", 9093), ("127.0.0.2", 9093), true),
            // Reserved for documentation, so no machine has it.
            (("kafka", 9093), ("192.0.2.1", 9093), true),
            (("", 0), ("192.0.2.1", 9093), true),
        ] {
            let voter = QuorumVoter {
                id: 1,
                host: own.0.to_owned(),
                port: own.1,
            };
            let settings = QuorumSettings {
                bootstrap_servers: vec![(server.0.to_owned(), server.1)],
                ..shipped.quorum_settings(voter)
            };
            let remote = remote_bootstrap_server(&settings);
            assert_eq!(remote.is_some(), is_remote, "{own:?} with {server:?}");
        }
    }
}
