//! The playground's nodes, ports and settings, all derived from the command-line arguments.

use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;

use highwater_host::random;
pub(crate) use highwater_test_cluster::plan::CONTROLLER;
use highwater_test_cluster::plan::{self, Settings};

pub(crate) const BROKERS: [i32; 3] = [1, 2, 3];
pub(crate) const NODES: [i32; 4] = [1, 2, 3, CONTROLLER];
/// The number of consecutive ports. In order: the page, three client listeners, three inter-broker listeners, the
/// controller, and three consoles.
pub(crate) const PORTS: u16 = 11;
/// How long a broker may be silent before the controller fences it, in ms.
pub(crate) const SESSION_TIMEOUT_MS: u32 = 3000;
/// The range that is searched for a free block of ports. It is below the ephemeral ports of outgoing connections.
const FREE_PORTS: std::ops::Range<u16> = 10_000..32_000;
/// How many blocks of ports are tried before giving up.
const ATTEMPTS: usize = 50;

/// The ports and settings of the playground's nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Plan {
    /// Port of the page.
    pub(crate) first_port: u16,
}

impl Plan {
    /// The port of a broker's client listener.
    pub(crate) fn client_port(&self, broker: i32) -> u16 {
        self.first_port + offset(broker)
    }

    pub(crate) fn console_port(&self, broker: i32) -> u16 {
        self.first_port + 7 + offset(broker)
    }

    /// The plan of the underlying test cluster, with its data in `data_dir`.
    pub(crate) fn cluster(&self, data_dir: PathBuf) -> plan::Plan {
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        plan::Plan {
            brokers: BROKERS.len() as i32,
            data_dir,
            first_port: Some(self.client_port(1)),
            settings: settings([
                ("broker.session.timeout.ms", SESSION_TIMEOUT_MS.to_string()),
                // Once unclean elections are enabled, hold one within a second instead of the default five minutes.
                ("unclean.leader.election.interval.ms", "1000".to_owned()),
                ("unclean.recovery.timeout.ms", "3000".to_owned()),
                ("replica.selector.class", selector.to_owned()),
                ("offsets.topic.num.partitions", "3".to_owned()),
                ("transaction.state.log.num.partitions", "3".to_owned()),
            ]),
        }
    }

    /// The settings of one broker, with `lag_ms` as its `replica.lag.time.max.ms`.
    pub(crate) fn own_settings(&self, broker: i32, lag_ms: u32) -> Settings {
        // In lessons with a long lag time, a follower's fetch waits longer at the leader, so that it is still there
        // when the lesson holds back the requests behind it.
        let fetch_wait_ms = if lag_ms > 60_000 { 2500 } else { 1000 };
        settings([
            ("broker.rack", rack(broker)),
            (
                "http.listeners",
                format!("127.0.0.1:{}", self.console_port(broker)),
            ),
            ("replica.lag.time.max.ms", lag_ms.to_string()),
            ("replica.fetch.wait.max.ms", fetch_wait_ms.to_string()),
        ])
    }
}

fn settings<const N: usize>(entries: [(&str, String); N]) -> Settings {
    entries.map(|(key, value)| (key.to_owned(), value)).into()
}

/// Each broker is in a rack of its own.
pub(crate) fn rack(broker: i32) -> String {
    format!("zone-{broker}")
}

fn offset(broker: i32) -> u16 {
    u16::try_from(broker).unwrap_or_default()
}

/// The purpose of port `first_port + at`, for error messages.
fn purpose(at: u16) -> &'static str {
    match at {
        0 => "the page",
        1..=3 => "a broker's client listener",
        4..=6 => "an inter-broker listener",
        7 => "the controller",
        _ => "the console of a broker",
    }
}

/// Checks that all ports are free, or finds such a block when `first_port` is 0. Returns the socket of the page,
/// which has the first port.
///
/// # Errors
/// A sentence that names the port that is in use.
pub fn take_ports(first_port: u16) -> Result<TcpListener, String> {
    if first_port != 0 {
        return check_ports(first_port);
    }
    let mut last = "no free port".to_owned();
    for _ in 0..ATTEMPTS {
        let port = FREE_PORTS.start
            + (random::u32() % u32::from(FREE_PORTS.end - FREE_PORTS.start)) as u16;
        match check_ports(port) {
            Ok(taken) => return Ok(taken),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn check_ports(first_port: u16) -> Result<TcpListener, String> {
    if first_port.checked_add(PORTS - 1).is_none() {
        return Err(format!(
            "the playground needs {PORTS} consecutive ports starting at {first_port}, but all must be below 65536"
        ));
    }
    let mut sockets = Vec::new();
    for at in 0..PORTS {
        let port = first_port + at;
        let bound = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            let purpose = purpose(at);
            format!(
                "port {port}, for {purpose}, cannot be used: {error}; choose others with --port"
            )
        });
        sockets.push(bound?);
    }
    Ok(sockets.swap_remove(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_in_use_is_named_with_its_purpose() {
        let page = take_ports(0).expect("free ports");
        let first = page.local_addr().expect("bound").port();
        // This fails only if another test has taken the port meanwhile, which does as well.
        let other = TcpListener::bind((Ipv4Addr::LOCALHOST, first + 7));
        let error = take_ports(first).expect_err("in use");
        assert!(error.contains("cannot be used"), "{error}");
        drop(other);
        assert!(take_ports(65_530).expect_err("too high").contains("65536"));
    }
}
