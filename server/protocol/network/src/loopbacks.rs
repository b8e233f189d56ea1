//! Whether rules about a client's address tell 127.0.0.1 from `::1`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use highwater_host::net;

use crate::{ListenerConfig, ListenerKind};

const BOTH: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::LOCALHOST),
    IpAddr::V6(Ipv6Addr::LOCALHOST),
];

/// How a node's ACLs, connection limits and connection quotas see the two loopback addresses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Loopbacks {
    #[default]
    Apart,
    /// Clients connect to a name that stands for both, and arrive from whichever they happen to try. So a rule for
    /// either address applies to both.
    OneHost,
}

impl Loopbacks {
    /// Goes by the broker's listeners, or by the controller's on a node without a broker. Blocks to look up their hosts.
    pub fn of(listeners: &[ListenerConfig]) -> Self {
        let has_broker = listeners.iter().any(|it| it.kind == ListenerKind::Broker);
        let names_both = listeners
            .iter()
            .filter(|it| !it.host.is_empty() && (it.kind == ListenerKind::Broker || !has_broker))
            // A host that cannot be resolved fails when it is bound.
            .flat_map(|it| net::resolve(&it.host, 0))
            .any(|found| BOTH.iter().all(|&ip| found.contains(&(ip, 0).into())));
        if names_both {
            Self::OneHost
        } else {
            Self::Apart
        }
    }

    /// The other address whose rules apply to a client at `ip`.
    pub fn alias(self, ip: IpAddr) -> Option<IpAddr> {
        let ip = ip.to_canonical();
        let has_alias = self == Self::OneHost && BOTH.contains(&ip);
        BOTH.into_iter().find(|other| has_alias && *other != ip)
    }

    /// The address under which the connections from `ip` are counted.
    pub(crate) fn counted_as(self, ip: IpAddr) -> IpAddr {
        self.alias(ip).map_or(ip.to_canonical(), |_| BOTH[0])
    }

    /// All addresses whose rules apply to a client at `ip`.
    pub fn hosts(self, ip: IpAddr) -> impl Iterator<Item = IpAddr> {
        std::iter::once(ip).chain(self.alias(ip))
    }
}
