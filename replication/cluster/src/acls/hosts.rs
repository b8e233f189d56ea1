//! The addresses that an ACL's host stands for.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use super::acl::WILDCARD;

/// How many hosts get a warning of their own. A tool may have stored a name for each machine of a fleet.
const MAX_NAMED_HOSTS: usize = 10;

/// An ACL's host, parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hosts {
    All,
    /// The addresses that have the first `bits` of `address`.
    Subnet {
        address: IpAddr,
        bits: u32,
    },
    /// A host name, or an address in another spelling than Java's. It matches no client, because
    /// Kafka compares strings and resolves nothing.
    None,
}

impl Hosts {
    /// Parses an ACL's host: `*`, an address or a subnet. Anything else matches no client.
    pub(super) fn parse(host: &str) -> Self {
        if host == WILDCARD {
            return Self::All;
        }
        let subnet = if host.contains('/') {
            subnet(host).ok()
        } else {
            let address = host.parse().ok();
            let address = address.filter(|address| host_text(*address) == host);
            address.map(|address| (address, width(address)))
        };
        subnet.map_or(Self::None, |(address, bits)| Self::Subnet { address, bits })
    }

    /// Whether the address `client` is among these hosts. It must be canonical: IPv4 not wrapped in
    /// IPv6.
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

/// Warnings about the hosts that match no client, with what to write instead.
///
/// Such a host is not corrected, because a stored ACL would then begin to allow or deny what it never has.
pub fn host_warnings<'a>(hosts: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let unmatched = hosts
        .into_iter()
        .filter(|host| Hosts::parse(host) == Hosts::None);
    let warning = |host: &str| {
        let right = match host.trim().trim_matches(['[', ']']).parse() {
            Ok(address) => format!("the host {}", host_text(address)),
            Err(_) => "an IP address or a subnet, such as 10.0.0.0/8".to_owned(),
        };
        format!(
            "the ACLs with the host {host:?} match no client: replace them with ACLs for {right}"
        )
    };
    let unmatched = BTreeSet::from_iter(unmatched);
    let more = unmatched.len().saturating_sub(MAX_NAMED_HOSTS);
    let rest = (more > 0).then(|| {
        format!("other hosts in ACLs also match no client ({more} more): check the output of highwater acls --list")
    });
    let named = unmatched.into_iter().take(MAX_NAMED_HOSTS);
    named.map(warning).chain(rest).collect()
}

/// The number of bits of an address of this family.
fn width(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// Parses a subnet such as `10.0.0.0/8` or `2001:db8::/32` into its address and prefix length. The
/// error is Kafka's message.
pub(super) fn subnet(text: &str) -> Result<(IpAddr, u32), String> {
    let (address, bits) = text.split_once('/').unwrap_or((text, ""));
    let unreadable = |what: &str, why: &str| format!("Could not parse [{what}]{why}");
    if text.contains(':') {
        let bits: i32 = bits
            .parse()
            .map_err(|_| unreadable(text, " - invalid prefix length"))?;
        let Ok(bits @ 0..=128) = u32::try_from(bits) else {
            return Err(unreadable(
                text,
                " - prefix length must be between 0 and 128",
            ));
        };
        let bare = address
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'));
        return match bare
            .unwrap_or(address)
            .parse()
            .map(|ip: IpAddr| ip.to_canonical())
        {
            Ok(ip @ IpAddr::V6(_)) => Ok((ip, bits)),
            Ok(IpAddr::V4(_)) => Err(unreadable(address, " - not an IPv6 address")),
            Err(_) => Err(unreadable(address, "")),
        };
    }
    let number = |digits: &str, most: usize| {
        let is_number = digits.len() <= most && digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse::<u32>().ok().filter(|_| is_number)
    };
    let octets: Option<Vec<u32>> = address.split('.').map(|octet| number(octet, 3)).collect();
    let (Some(octets @ [_, _, _, _]), Some(bits)) = (octets.as_deref(), number(bits, 2)) else {
        return Err(unreadable(text, ""));
    };
    let up_to = |value: u32, max: u32| {
        if value <= max {
            Ok(value)
        } else {
            Err(format!("Value [{value}] not in range [0,{max}]"))
        }
    };
    let address = octets.iter().try_fold(0, |high, octet| {
        up_to(*octet, 255).map(|low| high << 8 | low)
    })?;
    Ok((Ipv4Addr::from_bits(address).into(), up_to(bits, 32)?))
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
