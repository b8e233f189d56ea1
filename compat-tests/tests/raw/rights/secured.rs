//! A node with an authorizer. Clients without a login are super users; the others come by listeners of their own.

use std::net::SocketAddr;

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::process::free_port;
use compat_tests::raw::Connection;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

use crate::support::{code, s};

pub(crate) struct Secured {
    pub(crate) broker: Broker,
    /// The broker's listener for users.
    pub(crate) users: SocketAddr,
    /// The controller's listener for users.
    pub(crate) operators: SocketAddr,
    /// `controller.quorum.voters`.
    voters: String,
}

impl Secured {
    /// A broker that is its own controller.
    pub(crate) fn start(kind: BrokerKind, users: &[&str], options: BrokerOptions) -> Self {
        let [plain, for_users, operators, controller] = [(); 4].map(|()| address());
        let voters = format!("1@{controller}");
        let mut listeners =
            format!("PLAINTEXT://{plain},USERS://{for_users},OPERATORS://{operators}");
        let mut protocols = PROTOCOLS.to_owned();
        let mut options =
            common(users, options).set("controller.listener.names", "CONTROLLER,OPERATORS");
        // Apache Kafka gets these from the harness.
        if kind == BrokerKind::Highwater {
            listeners += &format!(",CONTROLLER://{controller}");
            protocols += ",CONTROLLER:PLAINTEXT";
            options = options
                .set("process.roles", "broker,controller")
                .set("controller.quorum.voters", &voters);
        }
        let options = options
            .set("listeners", listeners)
            .set("listener.security.protocol.map", protocols);
        Self {
            broker: Broker::start(kind, options).unwrap_or_else(|error| panic!("{error:#}")),
            users: for_users,
            operators,
            voters,
        }
    }

    /// A second Highwater without the controller role, and its listener for users.
    pub(crate) fn add_broker(
        &self,
        users: &[&str],
        options: BrokerOptions,
    ) -> (Broker, SocketAddr) {
        let [plain, for_users] = [(); 2].map(|()| address());
        let options = common(users, options)
            .set("node.id", 2)
            .set("process.roles", "broker")
            .set("controller.quorum.voters", &self.voters)
            .set("controller.listener.names", "CONTROLLER")
            .set(
                "listeners",
                format!("PLAINTEXT://{plain},USERS://{for_users}"),
            )
            .set(
                "listener.security.protocol.map",
                format!("{PROTOCOLS},CONTROLLER:PLAINTEXT"),
            );
        let broker = Broker::start(BrokerKind::Highwater, options);
        (
            broker.unwrap_or_else(|error| panic!("{error:#}")),
            for_users,
        )
    }
}

const PROTOCOLS: &str = "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,OPERATORS:SASL_PLAINTEXT";

fn address() -> SocketAddr {
    ([127, 0, 0, 1], free_port().expect("a port")).into()
}

fn common(users: &[&str], options: BrokerOptions) -> BrokerOptions {
    let passwords = String::from_iter(
        users
            .iter()
            .map(|user| format!(" user_{user}=\"password\"")),
    );
    let entry =
        format!("org.apache.kafka.common.security.plain.PlainLoginModule required{passwords};");
    options
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("super.users", "User:ANONYMOUS")
        .set("offsets.topic.num.partitions", 2)
        .set("transaction.state.log.num.partitions", 2)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.users.plain.sasl.jaas.config", &entry)
        .set("listener.name.operators.plain.sasl.jaas.config", &entry)
}

pub(crate) fn log_in(address: SocketAddr, user: &str) -> Connection {
    let mut connection = Connection::open(address).unwrap();
    let handshake = SaslHandshakeRequest::default().with_mechanism(s("PLAIN"));
    assert_eq!(
        connection.call(1, &handshake).unwrap().error_code,
        code::NONE
    );
    let token =
        SaslAuthenticateRequest::default().with_auth_bytes(format!("\0{user}\0password").into());
    let reply = connection.call(2, &token).unwrap();
    assert_eq!(reply.error_code, code::NONE, "{reply:?}");
    connection
}
