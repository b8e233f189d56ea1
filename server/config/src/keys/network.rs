//! Keys: sockets and listeners.

use crate::key::ConfigKey;
use crate::value::ConfigType::{Int, List, Long, Text};

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("listeners", List, Some("PLAINTEXT://:9092"))
        .default_here("PLAINTEXT://127.0.0.1:9092")
        .per_broker()
        .doc(
            "Addresses to listen on, as NAME://host:port. An empty host means every \
             interface, port 0 a free port.",
        ),
    ConfigKey::new("advertised.listeners", List, None).doc(
        "Addresses given to clients, as NAME://host:port. Default: those of \
             `listeners`.",
    ),
    ConfigKey::new(
        "listener.security.protocol.map",
        Text,
        Some("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"),
    )
    .per_broker()
    .doc("Security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."),
    ConfigKey::new("inter.broker.listener.name", Text, None)
        .doc("Name of the listener that brokers use among themselves."),
    ConfigKey::new("security.inter.broker.protocol", Text, Some("PLAINTEXT"))
        .one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])
        .doc(
            "Protocol of the listener that brokers use among themselves; excludes `inter.\
             broker.listener.name`.",
        ),
    ConfigKey::new("socket.request.max.bytes", Int, Some("104857600"))
        .at_least(1)
        .doc("Largest request that is read; a longer one closes the connection."),
    ConfigKey::new("socket.send.buffer.bytes", Int, Some("102400"))
        .between(1, 2_147_483_647)
        .or_minus_one()
        .default_here("-1")
        .doc("SO_SNDBUF of accepted connections; -1 leaves it to the operating system."),
    ConfigKey::new("socket.receive.buffer.bytes", Int, Some("102400"))
        .between(1, 2_147_483_647)
        .or_minus_one()
        .default_here("-1")
        .doc("SO_RCVBUF of accepted connections; -1 leaves it to the operating system."),
    ConfigKey::new("socket.listen.backlog.size", Int, Some("50"))
        .at_least(1)
        .doc("Connections the kernel may queue before they are accepted."),
    ConfigKey::new("connections.max.idle.ms", Long, Some("600000"))
        .doc("A connection without a request for this long is closed."),
    ConfigKey::new("max.connections", Int, Some("2147483647"))
        .at_least(0)
        .cluster_wide()
        .doc("Connections the broker holds open at the same time. Also for one listener."),
    ConfigKey::new("max.connections.per.ip", Int, Some("2147483647"))
        .at_least(0)
        .cluster_wide()
        .doc("Connections one client address may hold open."),
    ConfigKey::new("max.connections.per.ip.overrides", Text, Some(""))
        .cluster_wide()
        .doc("Other limits for single addresses, as host:count,host:count."),
    ConfigKey::new("num.network.threads", Int, Some("3"))
        .at_least(1)
        .cluster_wide()
        .no_counterpart("one worker a core does both network and request work")
        .doc("Threads that read requests and write responses."),
    ConfigKey::new("num.io.threads", Int, Some("8"))
        .at_least(1)
        .cluster_wide()
        .no_counterpart("one worker a core does both network and request work")
        .doc("Threads that process requests."),
    ConfigKey::new("queued.max.requests", Int, Some("500"))
        .at_least(1)
        .no_counterpart("each connection has its own bound")
        .doc("Requests that may wait before the network threads stop reading."),
    ConfigKey::new("socket.connection.setup.timeout.ms", Long, Some("10000"))
        .doc("How long this broker waits for a connection to a peer at first."),
    ConfigKey::new("background.threads", Int, Some("10"))
        .at_least(1)
        .cluster_wide()
        .no_counterpart("background work runs on the shared runtime")
        .doc("Threads for background work."),
];
