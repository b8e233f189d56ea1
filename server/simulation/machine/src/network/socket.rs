//! The sockets of one machine, in the form that `highwater_host` asks for.

use std::fmt;
use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use highwater_host::net::{BoundSocket, Connecting, ListeningSocket, Stream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::sleep;

use super::fabric::EndId;
use super::handle::Network;

/// How often Linux sends a SYN, with a doubling pause.
const SYN_ATTEMPTS: u32 = 7;

/// A machine's place in the network.
#[derive(Clone)]
pub struct Interface {
    network: Network,
    ip: IpAddr,
}

impl Interface {
    /// Attaches a machine with this address.
    pub fn new(network: &Network, ip: IpAddr) -> Self {
        let network = network.clone();
        Self { network, ip }
    }

    pub(crate) fn connect(&self, address: SocketAddr) -> Connecting {
        let (network, from, to) = (self.network.clone(), self.ip, address.ip());
        Box::pin(async move {
            for attempt in 0..SYN_ATTEMPTS {
                let round_trip = network.with(|f| f.link(from, to).0 + f.link(to, from).0);
                sleep(Duration::from_millis(round_trip)).await;
                if !network.with(|fabric| fabric.is_closed((from, address))) {
                    let id = network.with(|fabric| fabric.connect(from, address))?;
                    return Ok(Stream::custom(Socket { network, id }));
                }
                sleep(Duration::from_secs(1 << attempt)).await;
            }
            Err(io::ErrorKind::TimedOut.into())
        })
    }

    pub(crate) fn bind(&self, address: SocketAddr) -> io::Result<Box<dyn BoundSocket>> {
        if address.ip() != self.ip {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        }
        let network = self.network.clone();
        Ok(Box::new(Bound { network, address }))
    }
}

struct Bound {
    network: Network,
    address: SocketAddr,
}

impl fmt::Debug for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

impl BoundSocket for Bound {
    fn listen(self: Box<Self>, _backlog: i32) -> io::Result<Box<dyn ListeningSocket>> {
        self.network.with(|fabric| fabric.listen(self.address))?;
        Ok(Box::new(Listening(*self)))
    }
}

struct Listening(Bound);

impl ListeningSocket for Listening {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.0.address)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        let network = self.0.network.clone();
        let accepted = network.with(|fabric| fabric.accept(self.0.address, cx.waker()));
        accepted.map(|(id, peer)| Ok((Stream::custom(Socket { network, id }), peer)))
    }
}

impl Drop for Listening {
    fn drop(&mut self) {
        let Bound { network, address } = &self.0;
        network.with(|fabric| fabric.close_listener(*address));
    }
}

struct Socket {
    network: Network,
    id: EndId,
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.network
            .with(|fabric| fabric.read(self.id, buffer.remaining(), cx.waker()))
            .map_ok(|bytes| buffer.put_slice(&bytes))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        crate::disk::check_readable(slices)?;
        let mut bytes = Vec::new();
        for slice in slices {
            bytes.extend_from_slice(slice);
        }
        self.network
            .with(|fabric| fabric.write(self.id, bytes, cx.waker()))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.network.with(|fabric| fabric.shut_down(self.id));
        Poll::Ready(Ok(()))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.network.with(|fabric| fabric.close(self.id));
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::Ipv4Addr;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::super::fabric::{ConnectionFault, LinkFault};
    use super::super::hold::Trap;
    use super::*;
    use crate::scheduler::run;

    const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    const SERVER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));
    const MINUTE: Duration = Duration::from_secs(60);

    fn connected(seed: u64, test: impl AsyncFnOnce(Network, Stream, Stream) + 'static) {
        run(seed, || {
            let runtime = highwater_host::task::build_timer_runtime().unwrap();
            runtime.block_on(async {
                let (network, address) = (Network::start(5), SocketAddr::new(SERVER, 1));
                let client = Interface::new(&network, CLIENT);
                let bound = Interface::new(&network, SERVER).bind(address).unwrap();
                let refused = client.connect(address).await.err().unwrap();
                assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
                let mut listener = bound.listen(1).unwrap();
                let client = client.connect(address).await.unwrap();
                test(network, client, listener.accept().await.unwrap().0).await;
            });
        });
    }

    #[test]
    fn more_than_a_window_arrives_in_order() {
        connected(0, async |_, mut client, mut server| {
            let sent: Vec<u8> = (0..300_000).map(|n| (n % 251) as u8).collect();
            let (copy, mut received) = (sent.clone(), Vec::new());
            tokio::spawn(async move { client.write_all(&copy).await });
            server.read_to_end(&mut received).await.unwrap();
            assert!(received == sent);
        });
    }

    #[test]
    fn a_cut_holds_back_one_direction_until_it_ends() {
        connected(0, async |network, mut client, mut server| {
            network.with(|fabric| fabric.add_link_fault((CLIENT, SERVER), LinkFault::Cut));
            client.write_u8(1).await.unwrap();
            server.write_u8(2).await.unwrap();
            assert_eq!(client.read_u8().await.unwrap(), 2);
            assert!(timeout(MINUTE, server.read_u8()).await.is_err());
            network.with(|fabric| fabric.remove_link_fault((CLIENT, SERVER), LinkFault::Cut));
            assert_eq!(server.read_u8().await.unwrap(), 1);
        });
    }

    #[test]
    fn a_held_request_arrives_at_its_release_even_if_its_sender_is_gone() {
        connected(0, async |network, mut client, mut server| {
            let trap = network.with(|fabric| {
                fabric.set_trap(Trap {
                    api_key: 56,
                    port: None,
                    is_answer: false,
                    senders: vec![CLIENT],
                    receivers: vec![SERVER],
                })
            });
            let [other, wanted] = [1, 56].map(|key| [0, 0, 0, 3, 0, key, 9]);
            client.write_all(&other).await.unwrap();
            client.write_all(&wanted).await.unwrap();
            drop(client);
            let mut received = Vec::new();
            assert!(
                timeout(MINUTE, server.read_to_end(&mut received))
                    .await
                    .is_err()
            );
            assert!(received.starts_with(&other) && received.len() < 14);
            network.with(|fabric| fabric.release(trap));
            server.read_to_end(&mut received).await.unwrap();
            assert_eq!(received, [other, wanted].concat());
        });
    }

    #[test]
    fn a_doomed_connection_delivers_a_part_and_then_resets_or_hangs() {
        for (fault, expected) in [
            (ConnectionFault::Reset, Some(ErrorKind::ConnectionReset)),
            (ConnectionFault::Hang, None),
        ] {
            connected(0, async move |network, mut client, mut server| {
                while network.doom_connections(SERVER, fault) < 2 {}
                client.write_all(&[7; 1000]).await.unwrap();
                let mut received = Vec::new();
                let ended = timeout(MINUTE, server.read_to_end(&mut received)).await;
                assert_eq!(ended.ok().map(|read| read.unwrap_err().kind()), expected);
                assert!((1..300).contains(&received.len()));
            });
        }
    }

    #[test]
    fn a_power_cut_is_noticed_only_by_sending() {
        connected(0, async |network, mut client, server| {
            std::mem::forget(server);
            network.forget_sockets(SERVER);
            assert!(timeout(MINUTE, client.read_u8()).await.is_err());
            client.write_u8(1).await.unwrap();
            let error = client.read_u8().await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        });
    }
}
