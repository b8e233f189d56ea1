//! Ports that stay reserved for the servers of a test.
//!
//! For Linux only: other systems have other rules for two sockets on one port. Portable tests use `HeldPort` of
//! `highwater-host`.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, bail};
use socket2::{Domain, Socket, Type};

use crate::process::raise_open_file_limit;

/// A port on 127.0.0.1 that nobody listens on. It stays reserved until this process ends, also while its server restarts.
///
/// A socket remains bound to the port without listening. Linux then chooses the port for no other socket and refuses
/// connections to it, but lets a server that sets SO_REUSEADDR listen on it.
///
/// # Errors
/// When the machine has no free port, or this process no file descriptor.
pub fn free_port() -> Result<u16> {
    raise_open_file_limit()?;
    let socket = reserve(0)?;
    let address = socket.local_addr()?.as_socket().context("no address")?;
    keep([socket]);
    Ok(address.port())
}

/// The first of `count` consecutive ports, each reserved as by [`free_port`].
///
/// # Errors
/// When a thousand tries find no such ports.
pub fn free_ports_in_a_row(count: u16) -> Result<u16> {
    /// Linux gives outgoing connections the ports below this one, and they leave few gaps on a busy machine.
    const LOWEST: u16 = 61_000;
    raise_open_file_limit()?;
    for _ in 0..1000 {
        let first = fastrand::u16(LOWEST..u16::MAX - count);
        let sockets: io::Result<Vec<_>> = (first..first + count).map(reserve).collect();
        match sockets {
            Ok(sockets) => {
                keep(sockets);
                return Ok(first);
            }
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            Err(error) => return Err(error.into()),
        }
    }
    bail!("127.0.0.1 has no {count} free ports in a row")
}

/// Sets SO_REUSEADDR only after binding, so that it fails on a port that is reserved already.
fn reserve(port: u16) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::from(([127, 0, 0, 1], port)).into())?;
    socket.set_reuse_address(true)?;
    Ok(socket)
}

fn keep(sockets: impl IntoIterator<Item = Socket>) {
    static RESERVED: Mutex<Vec<Socket>> = Mutex::new(Vec::new());
    let mut reserved = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
    reserved.extend(sockets);
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_port_stays_reserved_while_no_server_listens() {
        let address = SocketAddr::from(([127, 0, 0, 1], free_port().unwrap()));
        let refusal = TcpStream::connect(address).unwrap_err();
        assert_eq!(refusal.kind(), ErrorKind::ConnectionRefused);
        drop(TcpListener::bind(address).unwrap());
        let other = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let in_use = other.bind(&address.into()).unwrap_err();
        assert_eq!(in_use.kind(), ErrorKind::AddrInUse);
    }

    #[test]
    fn each_port_of_a_row_is_reserved() {
        let first = free_ports_in_a_row(3).unwrap();
        for port in first..first + 3 {
            assert_eq!(reserve(port).unwrap_err().kind(), ErrorKind::AddrInUse);
            TcpListener::bind(("127.0.0.1", port)).unwrap();
        }
    }
}
