//! What a host's sockets can do, and the implementation over TCP.

use std::fmt::Debug;
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpSocket};

use crate::stream::Stream;
use crate::system::set_socket_buffer;

/// A connection that is being opened.
pub type Connecting = Pin<Box<dyn Future<Output = io::Result<Stream>> + Send>>;

/// Options of a listener. The defaults are those of the operating system.
#[derive(Debug, Clone, Copy, Default)]
pub struct BindOptions {
    /// Makes `0.0.0.0` and `::` accept both IPv4 and IPv6, as in Java. Without IPv6, `0.0.0.0` is IPv4 alone.
    pub dual_stack: bool,
    /// `SO_RCVBUF`, which accepted connections inherit.
    pub receive_buffer_bytes: Option<usize>,
    /// `SO_SNDBUF`, which accepted connections inherit.
    pub send_buffer_bytes: Option<usize>,
}

/// A socket that has its address and still refuses connections.
pub trait BoundSocket: Debug + Send + Sync {
    /// Starts to queue up to `backlog` connections. Must run inside a tokio runtime.
    fn listen(self: Box<Self>, backlog: i32) -> io::Result<Box<dyn ListeningSocket>>;
}

/// A socket that accepts connections.
pub trait ListeningSocket: Send + Sync {
    /// The bound address, with the real port.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// Polls for the next connection and the address of its peer.
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>>;
}

impl dyn ListeningSocket {
    /// Waits for the next connection and the address of its peer.
    pub async fn accept(&mut self) -> io::Result<(Stream, SocketAddr)> {
        poll_fn(|cx| self.poll_accept(cx)).await
    }
}

pub(crate) async fn connect(
    address: SocketAddr,
    receive_buffer_bytes: Option<usize>,
) -> io::Result<Stream> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()?
    } else {
        TcpSocket::new_v6()?
    };
    if let Some(bytes) = receive_buffer_bytes {
        // Before connecting: the window is agreed on then.
        set_socket_buffer(bytes, |bytes| {
            SockRef::from(&socket).set_recv_buffer_size(bytes)
        })?;
    }
    socket.connect(address).await.map(Stream::from)
}

pub(crate) fn bind(address: SocketAddr, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
    let bind = |address| bind_exactly(address, options);
    let ip = address.ip();
    let socket = if options.dual_stack && ip.is_ipv4() && ip.is_unspecified() {
        bind_both_families(address, bind)?
    } else {
        bind(address)?
    };
    Ok(Box::new(Bound { socket, ip }))
}

/// Binds the port of `ipv4` on `::`, which takes both IPv4 and IPv6, and falls back to `ipv4` where there is no IPv6.
fn bind_both_families<S>(
    ipv4: SocketAddr,
    bind: impl Fn(SocketAddr) -> io::Result<S>,
) -> io::Result<S> {
    match bind((Ipv6Addr::UNSPECIFIED, ipv4.port()).into()) {
        // If the port is taken for IPv6 only, clients of `localhost` would reach another program.
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => bind(ipv4),
        result => result,
    }
}

/// Binds a non-blocking TCP socket to this very `address`, with `options`.
fn bind_exactly(address: SocketAddr, options: BindOptions) -> io::Result<Socket> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    socket.set_reuse_address(true)?;
    if options.dual_stack && address.is_ipv6() && address.ip().is_unspecified() {
        socket.set_only_v6(false)?;
    }
    if let Some(bytes) = options.receive_buffer_bytes {
        set_socket_buffer(bytes, |bytes| socket.set_recv_buffer_size(bytes))?;
    }
    if let Some(bytes) = options.send_buffer_bytes {
        set_socket_buffer(bytes, |bytes| socket.set_send_buffer_size(bytes))?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// A socket with the address that was asked for, so that `0.0.0.0` is not shown as `::`.
#[derive(Debug)]
struct Bound<S> {
    socket: S,
    ip: IpAddr,
}

impl BoundSocket for Bound<Socket> {
    fn listen(self: Box<Self>, backlog: i32) -> io::Result<Box<dyn ListeningSocket>> {
        let Self { socket, ip } = *self;
        socket.listen(backlog)?;
        let socket = TcpListener::from_std(socket.into())?;
        Ok(Box::new(Bound { socket, ip }))
    }
}

impl ListeningSocket for Bound<TcpListener> {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        let mut address = self.socket.local_addr()?;
        address.set_ip(self.ip);
        Ok(address)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        ListeningSocket::poll_accept(&mut self.socket, cx)
    }
}

impl ListeningSocket for TcpListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        TcpListener::local_addr(self)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        TcpListener::poll_accept(self, cx).map_ok(|(stream, mut peer)| {
            // A socket of both families reports an IPv4 client as `::ffff:a.b.c.d`.
            peer.set_ip(peer.ip().to_canonical());
            (stream.into(), peer)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpStream};

    use rustix::io::Errno;

    use super::*;

    const ANY: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

    #[tokio::test]
    async fn the_ipv4_wildcard_takes_both_families_and_clients_keep_their_addresses() {
        let options = BindOptions {
            dual_stack: true,
            ..BindOptions::default()
        };
        let mut socket = bind(ANY, options)
            .expect("bound")
            .listen(8)
            .expect("listening");
        let address = socket.local_addr().expect("known");
        assert_eq!(address.ip(), ANY.ip());
        let ipv6 = std::net::TcpListener::bind("[::1]:0").map(|_| "::1");
        for host in ["127.0.0.1"].into_iter().chain(ipv6) {
            let client = TcpStream::connect((host, address.port())).expect("connected");
            let (_, peer) = socket.accept().await.expect("accepted");
            assert_eq!(peer, client.local_addr().expect("known"));
        }
    }

    #[test]
    fn ipv4_alone_is_for_a_machine_without_ipv6_and_not_for_a_port_in_use() {
        let bound = |of_ipv6: Errno| {
            bind_both_families(ANY, |address| match address {
                SocketAddr::V4(_) => Ok(address),
                SocketAddr::V6(_) => Err(of_ipv6.into()),
            })
        };
        assert_eq!(bound(Errno::AFNOSUPPORT).ok(), Some(ANY));
        assert_eq!(bound(Errno::ADDRNOTAVAIL).ok(), Some(ANY));
        assert_eq!(bound(Errno::ADDRINUSE).ok(), None);
    }
}
