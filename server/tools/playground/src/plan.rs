//! The playground's nodes, ports and settings, all derived from the command-line arguments.

use std::io;
use std::path::PathBuf;

use highwater_host::held_port::HeldPort;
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

/// The playground's block of ports. While it is held, neither the system nor another playground takes one for free.
#[derive(Debug)]
pub struct Ports {
    pub(crate) first: u16,
    _held: Vec<HeldPort>,
}

/// Holds the block of ports that begins at `first_port`, or a free block when that is 0.
///
/// # Errors
/// A sentence that names the port that is in use.
pub fn take_ports(first_port: u16) -> Result<Ports, String> {
    if first_port != 0 {
        return hold_ports(first_port, HeldPort::take);
    }
    let mut last = "no free port".to_owned();
    for _ in 0..ATTEMPTS {
        let port = FREE_PORTS.start
            + (random::u32() % u32::from(FREE_PORTS.end - FREE_PORTS.start)) as u16;
        match hold_ports(port, HeldPort::take_unused) {
            Ok(taken) => return Ok(taken),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn hold_ports(first_port: u16, take: fn(u16) -> io::Result<HeldPort>) -> Result<Ports, String> {
    if first_port.checked_add(PORTS - 1).is_none() {
        return Err(format!(
            "the playground needs {PORTS} consecutive ports starting at {first_port}, but all must be below 65536"
        ));
    }
    let mut held = Vec::new();
    for at in 0..PORTS {
        let port = first_port + at;
        let taken = take(port).map_err(|error| {
            let purpose = purpose(at);
            format!(
                "port {port}, for {purpose}, cannot be used: {error}; choose others with --port"
            )
        });
        held.push(taken?);
    }
    Ok(Ports {
        first: first_port,
        _held: held,
    })
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};

    use super::*;

    #[test]
    fn no_port_of_a_chosen_block_is_free_before_its_server_starts() {
        let ports = take_ports(0).expect("free ports");
        for port in ports.first..ports.first + PORTS {
            let error = HeldPort::take_unused(port).expect_err("held");
            assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
        }
    }

    #[test]
    fn a_port_in_use_is_named_with_its_purpose() {
        let ports = take_ports(0).expect("free ports");
        let _other = TcpListener::bind((Ipv4Addr::LOCALHOST, ports.first + 7)).expect("bound");
        let error = take_ports(ports.first).expect_err("in use");
        assert!(error.contains("the controller, cannot be used"), "{error}");
        assert!(take_ports(65_530).expect_err("too high").contains("65536"));
    }
}
