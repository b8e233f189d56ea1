//! Which process owns the other end of a connection on this machine.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::Ipv4Addr;

use rustix::net::{AddressFamily, SocketFlags, SocketType, netlink, socket_with};

/// The local and the remote port of a connection on 127.0.0.1. The local one alone does not identify it: the kernel
/// reuses a port for connections to different destinations.
type Ports = (u16, u16);

/// The node whose process has the TCP socket with these ports.
pub(super) fn owner_of(ports: Ports, processes: &BTreeMap<i32, u32>) -> Option<i32> {
    let inode =
        inode_of(ports).unwrap_or_else(|error| panic!("sock_diag(7) is not available: {error}"))?;
    let socket = format!("socket:[{inode}]");
    let owns = |process: u32| {
        fs::read_dir(format!("/proc/{process}/fd")).is_ok_and(|descriptors| {
            descriptors.flatten().any(|descriptor| {
                fs::read_link(descriptor.path()).is_ok_and(|target| *target == *socket)
            })
        })
    };
    processes
        .iter()
        .find(|&(_, &process)| owns(process))
        .map(|(&node, _)| node)
}

/// Asks the kernel for one socket, as described in sock_diag(7). `/proc/net/tcp` has the same, but grows by a line for
/// each connection that any test has closed in the last minute, and a reader misses lines while it changes.
fn inode_of((local, remote): Ports) -> io::Result<Option<u32>> {
    const REQUEST_BYTES: u32 = 72;
    const SOCK_DIAG_BY_FAMILY: [u8; 2] = 20_u16.to_ne_bytes();
    const NLM_F_REQUEST: u16 = 1;
    const AF_INET: u8 = 2;
    const IPPROTO_TCP: u8 = 6;
    const INODE_POSITION: usize = 84;
    let address = [&Ipv4Addr::LOCALHOST.octets()[..], &[0; 12]].concat();
    let request = [
        &REQUEST_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY,
        &NLM_F_REQUEST.to_ne_bytes(),
        &[0; 8], // sequence number and sender
        &[AF_INET, IPPROTO_TCP, 0, 0],
        &[0xff; 4], // in any state
        &local.to_be_bytes(),
        &remote.to_be_bytes(),
        &address,
        &address,
        &[0; 4],    // on any interface
        &[0xff; 8], // without a cookie
    ];
    let mut kernel = fs::File::from(socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?);
    kernel.write_all(&request.concat())?;
    let mut reply = [0; 512];
    let length = kernel.read(&mut reply)?;
    // A reply of another type says that there is no such socket.
    if reply[4..6] != SOCK_DIAG_BY_FAMILY {
        return Ok(None);
    }
    let inode = reply
        .get(INODE_POSITION..length)
        .and_then(<[u8]>::first_chunk);
    Ok(inode.copied().map(u32::from_ne_bytes))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn our_own_connection_is_found_and_a_stranger_is_not() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let client = TcpStream::connect(server).unwrap();
        let ports = (client.local_addr().unwrap().port(), server.port());
        let us = BTreeMap::from([(7, std::process::id())]);
        assert_eq!(owner_of(ports, &us), Some(7));
        assert_eq!(owner_of(ports, &BTreeMap::from([(7, 1)])), None);
        assert_eq!(owner_of((ports.0, 1), &us), None, "another destination");
        assert_eq!(
            owner_of((ports.1, ports.0), &us),
            None,
            "the end that nobody has accepted"
        );
        drop(client);
        assert_eq!(owner_of(ports, &us), None);
    }
}
