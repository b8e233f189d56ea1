use std::sync::Arc;

use parking_lot::Mutex;

use super::*;
use crate::Host;
use crate::net::{Loopback, bind};

/// A machine on which a name is the list of its addresses, and a client always waits on every socket.
#[derive(Default)]
struct Machine {
    errors: Vec<(&'static str, Errno)>,
    last_free_port: Mutex<u16>,
}

impl Machine {
    fn with(errors: &[(&'static str, Errno)]) -> crate::Entered {
        crate::enter(Arc::new(Machine {
            errors: errors.to_vec(),
            ..Machine::default()
        }))
    }

    fn error(&self, address: SocketAddr) -> Option<Errno> {
        Some(self.errors.iter().find(|it| it.0 == address.to_string())?.1)
    }
}

fn stream() -> Stream {
    Stream::custom(tokio::io::duplex(1).0)
}

impl Host for Machine {
    fn resolve(&self, name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        Ok(name
            .split(' ')
            .map(|ip| SocketAddr::new(ip.parse().unwrap(), port))
            .collect())
    }

    fn bind(&self, mut address: SocketAddr, _: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        if address.port() == 0 {
            let mut port = self.last_free_port.lock();
            *port += 1;
            address.set_port(*port);
        }
        match self.error(address) {
            Some(error) => Err(error.into()),
            None => Ok(Box::new(Socket(address))),
        }
    }

    fn connect(&self, address: SocketAddr, _: Option<usize>) -> Connecting {
        let error = self.error(address);
        Box::pin(async move {
            match error {
                Some(Errno::TIMEDOUT) => std::future::pending().await,
                Some(error) => Err(error.into()),
                None => {
                    tokio::time::sleep(HEAD_START * 10).await;
                    Ok(stream())
                }
            }
        })
    }
}

#[derive(Debug)]
struct Socket(SocketAddr);

impl BoundSocket for Socket {
    fn listen(self: Box<Self>, _: i32) -> io::Result<Box<dyn ListeningSocket>> {
        Ok(self)
    }
}

impl ListeningSocket for Socket {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.0)
    }

    fn poll_accept(&mut self, _: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        Poll::Ready(Ok((stream(), self.0)))
    }
}

/// The addresses of a listener's first two clients. The first is also the address that it reports.
async fn clients(neighbours: &[&str], name: &str, port: u16) -> Result<String, io::ErrorKind> {
    let bound = bind(
        neighbours,
        name,
        port,
        BindOptions::default(),
        Loopback::AsNamed,
    );
    let mut socket = bound.map_err(|error| error.kind())?.listen(1).unwrap();
    let first = socket.accept().await.unwrap().1;
    assert_eq!(socket.local_addr().unwrap(), first);
    Ok(format!("{first} {}", socket.accept().await.unwrap().1))
}

#[tokio::test]
async fn a_name_is_bound_on_the_addresses_that_can_be_had() {
    const BOTH: &str = "::1 127.0.0.1";
    let _machine = Machine::with(&[
        ("[::1]:1", Errno::ADDRINUSE),
        ("[::1]:3", Errno::AFNOSUPPORT),
        ("127.0.0.1:4", Errno::ADDRINUSE),
        ("192.0.2.1:5", Errno::ADDRNOTAVAIL),
    ]);
    for (name, port, expected) in [
        (BOTH, 9, "127.0.0.1:9 [::1]:9"),
        (BOTH, 0, "127.0.0.1:2 [::1]:2"),
        (BOTH, 1, "127.0.0.1:1 127.0.0.1:1"),
        (BOTH, 3, "127.0.0.1:3 127.0.0.1:3"),
        ("::1 127.0.0.1 127.0.0.1", 9, "127.0.0.1:9 [::1]:9"),
        ("127.0.1.1 ::1", 9, "127.0.1.1:9 127.0.0.1:9"),
        ("127.0.1.1 192.0.2.1", 9, "192.0.2.1:9 127.0.1.1:9"),
        (
            "192.0.2.1 2001:db8::1",
            5,
            "[2001:db8::1]:5 [2001:db8::1]:5",
        ),
        ("fe80::1 127.0.0.1", 9, "127.0.0.1:9 [fe80::1]:9"),
    ] {
        assert_eq!(clients(&[], name, port).await.unwrap(), expected, "{name}");
    }
    assert_eq!(clients(&[], BOTH, 4).await, Err(io::ErrorKind::AddrInUse));
    assert_eq!(
        clients(&[], "192.0.2.1", 5).await,
        Err(io::ErrorKind::AddrNotAvailable)
    );
    for neighbour in ["127.0.0.1", ""] {
        assert_eq!(
            clients(&[neighbour], BOTH, 4).await.unwrap(),
            "[::1]:4 [::1]:4"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_passes_a_silent_address_and_waits_for_a_distant_one() {
    let [silent, closed, missing, distant] = ["[::1]:1", "[::1]:2", "[::1]:3", "[::1]:4"];
    let _machine = Machine::with(&[
        (silent, Errno::TIMEDOUT),
        (closed, Errno::CONNREFUSED),
        (missing, Errno::ADDRNOTAVAIL),
    ]);
    let refused = Some(io::ErrorKind::ConnectionRefused);
    for (addresses, expected) in [
        ([silent, distant], None),
        ([closed, distant], None),
        ([distant, closed], None),
        ([distant, silent], None),
        ([closed, missing], refused),
        ([missing, closed], refused),
    ] {
        let addresses = addresses.map(|it| it.parse().unwrap());
        let outcome = timeout(Duration::from_secs(3600), connect(&addresses, None)).await;
        assert_eq!(
            outcome.unwrap().err().map(|it| it.kind()),
            expected,
            "{addresses:?}"
        );
    }
}
