//! A port that stays reserved for the cluster while the node that listens on it is down.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use highwater_host::held_port::HeldPort;
use highwater_host::net::{BoundSocket, ListeningSocket, Stream};
use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::network::{Direction, Network};

/// A port of 127.0.0.1. Its node also listens on `::1` if it can, where the port is not reserved.
#[derive(Debug)]
pub(crate) struct Port {
    pub(crate) node: i32,
    /// The pseudo node id (`CLIENTS` or `BROWSERS`) that the links use for connections from outside the cluster.
    callers: i32,
    pub(crate) address: SocketAddr,
    /// Keeps the operating system from giving the port away. This socket never listens, so connections are refused
    /// unless the node is listening. Another server that asks for this very port can still take it meanwhile.
    _reservation: HeldPort,
    /// Receives connections from other nodes while the node is listening. These are in-memory connections rather than
    /// TCP, so that the network knows which node opened each one.
    inbox: Mutex<Option<mpsc::UnboundedSender<Stream>>>,
}

impl Port {
    /// Reserves port `number`, or a free port if `number` is 0.
    pub(crate) fn reserve((callers, node): Direction, number: u16) -> io::Result<Self> {
        let held = HeldPort::take(number)?;
        Ok(Port {
            node,
            callers,
            address: held.address(),
            _reservation: held,
            inbox: Mutex::default(),
        })
    }

    pub(crate) fn is_at(&self, address: SocketAddr) -> bool {
        address == self.address || address == (Ipv6Addr::LOCALHOST, self.address.port()).into()
    }

    /// Opens a connection from the node `source`.
    pub(crate) fn connect(&self, source: i32, network: &Network) -> io::Result<Stream> {
        let inbox = self.inbox.lock().clone().filter(|inbox| !inbox.is_closed());
        let inbox = inbox.ok_or(io::ErrorKind::ConnectionRefused)?;
        let (near, far) = network.pair(source, self.node);
        inbox
            .send(far)
            .map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(near)
    }
}

/// One address of a port, which its node has bound but does not listen on yet.
#[derive(Debug)]
pub(crate) struct Bound(
    pub(crate) Arc<Port>,
    pub(crate) SocketAddr,
    pub(crate) Network,
);

impl BoundSocket for Bound {
    fn listen(self: Box<Self>, backlog: i32) -> io::Result<Box<dyn ListeningSocket>> {
        let Bound(port, address, network) = *self;
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(backlog)?;
        let (inbox, of_nodes) = mpsc::unbounded_channel();
        if address == port.address {
            *port.inbox.lock() = Some(inbox);
        }
        Ok(Box::new(Listening {
            of_clients: TcpListener::from_std(socket.into())?,
            of_nodes,
            port,
            network,
        }))
    }
}

struct Listening {
    of_clients: TcpListener,
    of_nodes: mpsc::UnboundedReceiver<Stream>,
    port: Arc<Port>,
    network: Network,
}

impl ListeningSocket for Listening {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.of_clients.local_addr()
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        if let Poll::Ready(Some(stream)) = self.of_nodes.poll_recv(cx) {
            return Poll::Ready(Ok((stream, (Ipv4Addr::LOCALHOST, 0).into())));
        }
        let (client, peer) = ready!(self.of_clients.poll_accept(cx))?;
        let stream = self
            .network
            .attach(client.into_std()?, (self.port.callers, self.port.node))?;
        Poll::Ready(Ok((stream, peer)))
    }
}
