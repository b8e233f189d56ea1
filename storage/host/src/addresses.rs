//! A host name stands for several addresses. A listener takes all that this machine has, and a connection tries all.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::task::{Context, Poll};
use std::time::Duration;

use rustix::io::Errno;
use tokio::time::timeout;

use crate::host;
use crate::socket::{BindOptions, BoundSocket, Connecting, ListeningSocket};
use crate::stream::Stream;

/// How long an address may be silent before the next is tried beside it. The earlier attempt goes on.
const HEAD_START: Duration = Duration::from_millis(250);
/// How often a listener on port 0 takes another free port, because another of its addresses has that one in use.
const OTHER_FREE_PORTS: usize = 8;

/// Connects to the first address that accepts, or returns the last error. An address that does not answer does not
/// keep the others from being tried.
pub async fn connect(
    addresses: &[SocketAddr],
    receive_buffer_bytes: Option<usize>,
) -> io::Result<Stream> {
    let (mut untried, mut attempts, mut last_error) = (addresses.iter(), Vec::new(), None);
    loop {
        if let Some(&address) = untried.next() {
            attempts.push(host::with(|it| it.connect(address, receive_buffer_bytes)));
        }
        if attempts.is_empty() {
            return Err(last_error.unwrap_or_else(no_address));
        }
        let ending = poll_fn(|cx| poll_any(&mut attempts, cx));
        let ended = match untried.as_slice() {
            [] => Some(ending.await),
            _ => timeout(HEAD_START, ending).await.ok(),
        };
        match ended {
            Some(Ok(stream)) => return Ok(stream),
            Some(Err(error)) => keep_cause(&mut last_error, error),
            None => {}
        }
    }
}

/// Removes an attempt that has ended, and returns its outcome.
fn poll_any(attempts: &mut Vec<Connecting>, cx: &mut Context<'_>) -> Poll<io::Result<Stream>> {
    for index in 0..attempts.len() {
        if let Poll::Ready(outcome) = attempts[index].as_mut().poll(cx) {
            drop(attempts.remove(index));
            return Poll::Ready(outcome);
        }
    }
    Poll::Pending
}

/// Keeps the latest error, except that a lack of IPv6 does not hide what went wrong with IPv4.
fn keep_cause(kept: &mut Option<io::Error>, error: io::Error) {
    if kept.is_none() || !is_missing(&error) {
        *kept = Some(error);
    }
}

/// Whether this machine lacks the address, or its whole family.
fn is_missing(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::AddrNotAvailable
        || Errno::from_io_error(error) == Some(Errno::AFNOSUPPORT)
}

fn no_address() -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, "the host has no address")
}

/// Binds the main one of `addresses`, which are in the resolver's order. The others follow when it begins to listen.
///
/// The main address is the one that the listener reports, and the only one that has to be free. One that other
/// machines reach is preferred, since warnings about exposure go by it, and then IPv4, which Java's clients use.
pub(crate) fn bind(
    mut addresses: Vec<SocketAddr>,
    options: BindOptions,
) -> io::Result<Box<dyn BoundSocket>> {
    let mut ips = addresses.iter().map(SocketAddr::ip);
    let is_loopback_ipv4 = ips.find(IpAddr::is_loopback).is_some_and(|ip| ip.is_ipv4());
    addresses.sort_by_key(|address| match address.ip() {
        IpAddr::V4(ip) => (ip.is_loopback(), 0),
        IpAddr::V6(ip) if ip.is_unicast_link_local() => (true, 2),
        IpAddr::V6(ip) => (ip.is_loopback(), 1),
    });
    let (mut last_error, mut lost) = (None, Vec::new());
    while let Some(&address) = addresses.first() {
        addresses.retain(|other| *other != address);
        let bound = host::with(|host| host.bind(address, options));
        match &bound {
            Err(error) if address.is_ipv4() => lost.push(format!("{} ({error})", address.ip())),
            Ok(_) if !lost.is_empty() && (address.is_ipv6() || address.ip().is_loopback()) => {
                tracing::warn!(
                    "listening on {}, but not on {}, which the host name also stands for. Clients that use IPv4, as \
                     Java's do, may be unable to connect: correct the name's address, or listen on 0.0.0.0",
                    address.ip(),
                    lost.join(" or ")
                );
            }
            _ => {}
        }
        match bound {
            Ok(main) if addresses.is_empty() => return Ok(main),
            Ok(main) => {
                addresses.sort();
                addresses.dedup();
                return Ok(Box::new(Bound {
                    main,
                    address,
                    others: addresses,
                    options,
                    is_loopback_ipv4,
                }));
            }
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(error),
            Err(error) => keep_cause(&mut last_error, error),
        }
    }
    Err(last_error.unwrap_or_else(no_address))
}

#[derive(Debug)]
struct Bound {
    main: Box<dyn BoundSocket>,
    /// What `main` was asked to bind, so possibly port 0.
    address: SocketAddr,
    others: Vec<SocketAddr>,
    options: BindOptions,
    is_loopback_ipv4: bool,
}

impl BoundSocket for Bound {
    fn listen(self: Box<Self>, backlog: i32) -> io::Result<Box<dyn ListeningSocket>> {
        let options = self.options;
        let listen = |address| host::with(|host| host.bind(address, options))?.listen(backlog);
        let mut sockets = vec![self.main.listen(backlog)?];
        let mut retries = match self.address.port() {
            0 => OTHER_FREE_PORTS,
            _ => 0,
        };
        let mut others = self.others.iter();
        while let Some(mut address) = others.next().copied() {
            address.set_port(sockets[0].local_addr()?.port());
            match listen(address) {
                Ok(socket) => sockets.push(socket),
                Err(error) if is_missing(&error) => {}
                Err(error) if error.kind() == io::ErrorKind::AddrInUse && retries > 0 => {
                    retries -= 1;
                    sockets = vec![listen(self.address)?];
                    others = self.others.iter();
                }
                Err(error) => {
                    let main = sockets[0].local_addr()?;
                    tracing::warn!(
                        "listening on {main}, but not on {address}: {error}. A client that connects by host name \
                         may reach another program: give it {main}, or use another port"
                    );
                }
            }
        }
        // The listener reports only its main address, but an operator must know all that other machines can reach.
        for socket in &sockets[1..] {
            let (main, address) = (sockets[0].local_addr()?, socket.local_addr()?);
            if !address.ip().is_loopback() {
                tracing::info!(
                    "listening on {address} as well as {main}, since the host name has both addresses"
                );
            }
        }
        Ok(Box::new(Listening {
            sockets,
            turn: 0,
            is_loopback_ipv4: self.is_loopback_ipv4,
        }))
    }
}

struct Listening {
    /// The main one is first.
    sockets: Vec<Box<dyn ListeningSocket>>,
    /// The socket that is asked next, so that a crowd on one address does not starve the others.
    turn: usize,
    /// Whether `::1` is only a second way to a listener on IPv4's loopback. Its clients are then reported as 127.0.0.1,
    /// so that ACLs, quotas and connection limits do not depend on the address that a client happens to try first.
    is_loopback_ipv4: bool,
}

impl ListeningSocket for Listening {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.sockets[0].local_addr()
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        for _ in 0..self.sockets.len() {
            let index = self.turn;
            self.turn = (index + 1) % self.sockets.len();
            if let Poll::Ready((stream, mut peer)) = self.sockets[index].poll_accept(cx)? {
                if self.is_loopback_ipv4 && peer.ip() == Ipv6Addr::LOCALHOST {
                    peer.set_ip(Ipv4Addr::LOCALHOST.into());
                }
                return Poll::Ready(Ok((stream, peer)));
            }
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests;
