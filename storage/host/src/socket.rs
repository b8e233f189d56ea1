//! What a host's sockets can do, and the implementation over TCP.

use std::fmt::Debug;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpSocket};

use crate::stream::Stream;

/// A connection that is being opened.
pub type Connecting = Pin<Box<dyn Future<Output = io::Result<Stream>> + Send>>;

/// Options of a listener. The defaults are those of the operating system.
#[derive(Debug, Clone, Copy, Default)]
pub struct BindOptions {
    /// Makes `::` accept IPv4 too.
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
    let socket = match address.is_ipv4() {
        true => TcpSocket::new_v4()?,
        false => TcpSocket::new_v6()?,
    };
    if let Some(bytes) = receive_buffer_bytes {
        // Before connecting: the window is agreed on then.
        SockRef::from(&socket).set_recv_buffer_size(bytes)?;
    }
    socket.connect(address).await.map(Stream::from)
}

pub(crate) fn bind(address: SocketAddr, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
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
        socket.set_recv_buffer_size(bytes)?;
    }
    if let Some(bytes) = options.send_buffer_bytes {
        socket.set_send_buffer_size(bytes)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(Box::new(socket))
}

impl BoundSocket for Socket {
    fn listen(self: Box<Self>, backlog: i32) -> io::Result<Box<dyn ListeningSocket>> {
        Socket::listen(&self, backlog)?;
        Ok(Box::new(TcpListener::from_std((*self).into())?))
    }
}

impl ListeningSocket for TcpListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        TcpListener::local_addr(self)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        TcpListener::poll_accept(self, cx).map_ok(|(stream, peer)| (stream.into(), peer))
    }
}
