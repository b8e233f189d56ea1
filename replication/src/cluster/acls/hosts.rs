//! The addresses that an ACL's host stands for.

use std::net::IpAddr;

use super::acl::WILDCARD;

/// An ACL's host, parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hosts {
    All,
    /// The addresses that have the first `bits` of `address`.
    Subnet {
        address: IpAddr,
        bits: u32,
    },
    /// A name, or a spelling that is no client's: Kafka compares texts and resolves nothing.
    None,
}

impl Hosts {
    pub(super) fn parse(host: &str) -> Self {
        if host == WILDCARD {
            return Self::All;
        }
        let subnet = match host.contains('/') {
            true => subnet(host),
            false => {
                let address = host.parse().ok();
                let address = address.filter(|address| host_text(*address) == host);
                address.map(|address| (address, width(address)))
            }
        };
        subnet.map_or(Self::None, |(address, bits)| Self::Subnet { address, bits })
    }

    /// `client` is canonical: IPv4 is not wrapped in IPv6.
    pub(super) fn contains(self, client: IpAddr) -> bool {
        let Self::Subnet { address, bits } = self else {
            return self == Self::All;
        };
        let shared = match (address, client) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            _ => return false,
        };
        shared >= bits
    }
}

fn width(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}

fn subnet(text: &str) -> Option<(IpAddr, u32)> {
    let (address, bits) = text.split_once('/')?;
    let is_number = bits.bytes().all(|byte| byte.is_ascii_digit());
    let (address, bits) = (address.parse().ok()?, bits.parse().ok()?);
    (is_number && bits <= width(address)).then_some((address, bits))
}

/// An address as Java writes it, and so as an ACL must name it: IPv6 with all eight groups, like `0:0:0:0:0:0:0:1`.
pub fn host_text(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address
            .segments()
            .map(|group| format!("{group:x}"))
            .join(":"),
    }
}
