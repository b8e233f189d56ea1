//! Name lookups, connections and listeners.

use std::hash::{Hash, Hasher};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::{Arc, Weak};

use crate::addresses;
pub use crate::addresses::connect;
use crate::host::{self, Host};
pub use crate::socket::{BindOptions, BoundSocket, Connecting, ListeningSocket};
pub use crate::stream::Stream;

/// Returns the addresses of a host name, with `port`. Blocks, unless the name is an IP address.
pub fn resolve(name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    match name.parse() {
        Ok(ip) => Ok(vec![SocketAddr::new(ip, port)]),
        Err(_) => host::with(|host| host.resolve(name, port)),
    }
}

/// Whether `address`, whose port has to be 0, is one of this machine. Sends nothing.
pub fn is_own_address(address: SocketAddr) -> bool {
    let can_bind = |address| addresses::bind(vec![address], BindOptions::default()).is_ok();
    let unassigned: IpAddr = match address.ip() {
        IpAddr::V4(_) => Ipv4Addr::new(240, 0, 0, 1).into(),
        IpAddr::V6(_) => Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 1).into(),
    };
    // With `ip_nonlocal_bind`, as beside keepalived, any address can be bound.
    can_bind(address) && (!can_bind((unassigned, 0).into()) || is_its_own_source(address.ip()))
}

/// Whether packets to `ip` would come from `ip`. That holds for the addresses of this machine, except for an interface's
/// second one in a subnet.
fn is_its_own_source(ip: IpAddr) -> bool {
    let source = || {
        let any: IpAddr = match ip {
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let socket = UdpSocket::bind((any, 0))?;
        // This only chooses a route.
        socket.connect((ip, 9))?;
        socket.local_addr()
    };
    ip.is_loopback() || ip.is_unspecified() || source().is_ok_and(|source| source.ip() == ip)
}

/// What a listener on 127.0.0.1 is bound to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loopback {
    /// The user has chosen the address, and gets no other.
    AsNamed,
    /// The address is a default, which stands for this machine: `::1` is bound too, for the clients of `localhost`.
    Both,
}

/// Binds `port` on all addresses of `name` that this machine has, but leaves `neighbours`, the other hosts with this
/// port, their addresses. Blocks as [`resolve`] does.
///
/// Fails if the port is in use on the address that the socket would report. Another address is left out with a warning.
pub fn bind(
    neighbours: &[&str],
    name: &str,
    port: u16,
    options: BindOptions,
    loopback: Loopback,
) -> io::Result<Box<dyn BoundSocket>> {
    let addresses_of = |name: &str| resolve(if name.is_empty() { "0.0.0.0" } else { name }, port);
    let mut own = addresses_of(name)?;
    let first = own.first().copied();
    if loopback == Loopback::Both && first.is_some_and(|it| it.ip() == Ipv4Addr::LOCALHOST) {
        own.push((Ipv6Addr::LOCALHOST, port).into());
    }
    // A neighbour that cannot be resolved fails when it is bound itself.
    for taken in neighbours.iter().flat_map(|it| addresses_of(it)).flatten() {
        let is_taken = |it: &SocketAddr| {
            *it == taken || (taken.ip().is_unspecified() && taken.is_ipv4() == it.is_ipv4())
        };
        own.retain(|it| Some(*it) == first || !is_taken(it));
    }
    addresses::bind(own, options)
}

/// Listens on `port` of 127.0.0.1, and of `::1` where that can be had. Must run inside a tokio runtime.
pub fn listen_on_loopback(port: u16) -> io::Result<Box<dyn ListeningSocket>> {
    let options = BindOptions::default();
    bind(&[], "127.0.0.1", port, options, Loopback::Both)?.listen(1024)
}

/// Identifies the [`Host`] that answers [resolve], so that a cache keeps the answers of different ones apart.
#[derive(Debug)]
pub struct ResolverId(Option<Weak<dyn Host>>);

impl ResolverId {
    /// The id of this thread's host.
    pub fn current() -> Self {
        Self(host::current().as_ref().map(Arc::downgrade))
    }

    /// The host's address in memory. No other host can get it, since the weak reference keeps the allocation.
    fn address(&self) -> Option<usize> {
        self.0.as_ref().map(|host| host.as_ptr().addr())
    }
}

impl PartialEq for ResolverId {
    fn eq(&self, other: &Self) -> bool {
        self.address() == other.address()
    }
}

impl Eq for ResolverId {}

impl Hash for ResolverId {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.address().hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_of_this_machine_is_its_own_source() {
        for (ip, is_own) in [
            ("127.0.1.1", true),
            ("0.0.0.0", true),
            ("240.0.0.2", false),
            ("100::2", false),
        ] {
            assert_eq!(is_its_own_source(ip.parse().unwrap()), is_own, "{ip}");
        }
    }
}
