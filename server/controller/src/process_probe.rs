//! Finds out whether a broker's process has ended: a host that is up refuses connections to a port on which nobody
//! listens.
//!
//! Only a refusal is proof. A host that is down, a network that is cut and a process that hangs do not refuse.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_host::{net, task};
use highwater_replication::cluster::{BrokerRegistration, ClusterImage};
use highwater_storage::{BrokerEpoch, BrokerId};
use tokio::time::{sleep, timeout};

/// How long a connection may take; one that is refused takes a round trip.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How often a broker is probed, since a dying process closes its sockets one after the other.
const PROBES: u32 = 3;
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// Those of the `suspects` whose processes have ended: every listener that they advertise refuses connections.
pub async fn processes_gone(
    image: &ClusterImage,
    suspects: Vec<(BrokerId, BrokerEpoch)>,
) -> BTreeSet<(BrokerId, BrokerEpoch)> {
    let probes = suspects.into_iter().filter_map(|suspect| {
        let broker = image.broker(suspect.0)?;
        Some(async move { is_gone(broker).await.then_some(suspect) })
    });
    join_all(probes).await.into_iter().flatten().collect()
}

/// Whether something accepts connections at this address.
pub async fn is_listening(host: &str, port: u16) -> bool {
    probe(host, port).await == Probe::Accepted
}

/// Whether the machine at this address says that nothing listens there.
pub async fn is_refusing(host: &str, port: u16) -> bool {
    probe(host, port).await == Probe::Refused
}

/// What connecting to a listener shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Probe {
    Refused,
    Accepted,
    Unknown,
}

/// Whether every listener of `broker` refuses connections, in one of up to [`PROBES`] attempts. Any unclear result,
/// such as a timeout, means no.
async fn is_gone(broker: &BrokerRegistration) -> bool {
    for attempt in 0..PROBES {
        if attempt > 0 {
            sleep(PROBE_INTERVAL).await;
        }
        let listeners = broker.end_points.iter();
        let seen = join_all(listeners.map(|at| probe(&at.host, at.port))).await;
        if seen.contains(&Probe::Unknown) || seen.is_empty() {
            return false;
        }
        if seen.iter().all(|seen| *seen == Probe::Refused) {
            return true;
        }
    }
    false
}

/// Tries to connect to a listener, for at most [`TIMEOUT`].
async fn probe(host: &str, port: u16) -> Probe {
    match timeout(TIMEOUT, connect(host, port)).await {
        Ok(Ok(_)) => Probe::Accepted,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Probe::Refused,
        Ok(Err(_)) | Err(_) => Probe::Unknown,
    }
}

/// Connects after a fresh name lookup. It uses no cached one, as a refusal from an old address would prove nothing.
async fn connect(host: &str, port: u16) -> io::Result<net::Stream> {
    let addresses = match host.parse() {
        Ok(ip) => vec![SocketAddr::new(ip, port)],
        Err(_) => {
            let host = host.to_owned();
            task::spawn_blocking(move || net::resolve(&host, port)).await??
        }
    };
    net::connect(&addresses, None).await
}

#[cfg(test)]
mod tests {
    use highwater_host::held_port::HeldPort;

    use super::*;

    struct NoNames;

    impl highwater_host::Host for NoNames {
        fn resolve(&self, _: &str, _: u16) -> io::Result<Vec<SocketAddr>> {
            Err(io::ErrorKind::NotFound.into())
        }
    }

    #[tokio::test]
    async fn a_port_without_listener_refuses_and_one_with_a_silent_one_does_not() {
        let _host = highwater_host::enter(std::sync::Arc::new(NoNames));
        let held = HeldPort::take(0).expect("a port");
        let port = held.address().port();
        assert_eq!(probe("127.0.0.1", port).await, Probe::Refused);
        let _listener = std::net::TcpListener::bind(held.address()).expect("it listens");
        assert_eq!(probe("127.0.0.1", port).await, Probe::Accepted);
        assert_eq!(probe("no-such-host.invalid", port).await, Probe::Unknown);
    }
}
