//! Names, and the few calls that most tests make.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use compat_tests::broker::BrokerOptions;
use compat_tests::java_tools::{self, ToolRun};
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{Batch, Connection, code, list_offsets_request, produce_request};
use compat_tests::security::stores::path;
use compat_tests::security::{Login, Mechanism, Tls, tokens};
use kafka_protocol::messages::{MetadataRequest, ProduceRequest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

/// How long anything may take that needs no more than a few round trips, on a busy machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(120);

/// Versions that the tests speak: the last ones by topic name.
pub(crate) const PRODUCE: i16 = 11;
pub(crate) const FETCH: i16 = 12;
pub(crate) const METADATA: i16 = 12;

/// A name that no other test uses.
pub(crate) fn unique(prefix: &str) -> String {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    format!("{prefix}-{}-", NEXT.fetch_add(1, Ordering::Relaxed))
}

pub(crate) fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], free_port().unwrap()))
}

/// Has a listener check OAUTHBEARER's tokens with the key set at this URL.
pub(crate) fn with_tokens(options: BrokerOptions, listener: &str, key_set: &str) -> BrokerOptions {
    let own = format!("listener.name.{listener}.oauthbearer.sasl").to_lowercase();
    options
        .set("sasl.oauthbearer.jwks.endpoint.url", key_set)
        .set("sasl.oauthbearer.expected.issuer", tokens::ISSUER)
        .set("sasl.oauthbearer.expected.audience", tokens::AUDIENCE)
        .set(
            &format!("{own}.jaas.config"),
            format!("{} required;", Mechanism::OAuthBearer.login_module()),
        )
        .set(
            &format!("{own}.server.callback.handler.class"),
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
        )
}

/// One of Apache Kafka's tools. They take turns, so that one JVM is started and loads the classes of TLS.
pub(crate) fn java_tool(name: &str, args: &[&str], input: &[u8]) -> ToolRun {
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    java_tools::run(name, args, input).unwrap_or_else(|error| panic!("{error:#}"))
}

/// Metadata about no topic, which needs no right.
pub(crate) fn brokers_request() -> MetadataRequest {
    MetadataRequest::default().with_topics(Some(Vec::new()))
}

/// One record of 10 KB for partition 0.
pub(crate) fn record_request(topic: &str) -> ProduceRequest {
    produce_request(topic, vec![(0, Batch::of_size(10_000).encode())])
}

/// Sends a [`record_request`] and gives the partition's error code.
pub(crate) fn produce(connection: &mut Connection, topic: &str) -> i16 {
    let reply = connection.call(PRODUCE, &record_request(topic)).unwrap();
    reply.responses[0].partition_responses[0].error_code
}

/// The end offset of a partition, or the error code.
pub(crate) fn end_offset(
    connection: &mut Connection,
    topic: &str,
    partition: i32,
) -> Result<i64, i16> {
    let request = list_offsets_request(topic, partition, -1);
    let reply = connection.call(7, &request).unwrap();
    match &reply.topics[0].partitions[0] {
        found if found.error_code == code::NONE => Ok(found.offset),
        refused => Err(refused.error_code),
    }
}

#[track_caller]
pub(crate) fn assert_served(connection: &mut Connection) {
    let reply = connection.call(METADATA, &brokers_request()).unwrap();
    assert!(!reply.brokers.is_empty(), "{reply:?}");
}

/// The broker closes the connection and sends nothing more.
#[track_caller]
pub(crate) fn assert_closed(connection: &mut Connection) {
    assert_eq!(connection.read_frame().unwrap(), None);
}

/// A connection without TLS that is logged in, unless that is refused.
pub(crate) fn try_login(address: SocketAddr, login: &Login) -> Option<Connection> {
    let mut connection = Connection::open(address).unwrap();
    let reply = login.log_in(&mut connection).unwrap();
    (reply.error_code == code::NONE).then_some(connection)
}

/// Waits until a login is accepted, or until it is refused.
pub(crate) fn until_login(address: SocketAddr, login: &Login, is_accepted: bool) {
    eventually(LIMIT, "the change acts on new logins", || {
        (try_login(address, login).is_some() == is_accepted).then_some(())
    });
}

/// Whether a listener shows the certificate of this name.
pub(crate) fn shows(address: SocketAddr, name: &str) -> bool {
    let connection = Tls::trusting("both-cas").connect(address).unwrap();
    let expected = CertificateDer::from_pem_file(path(&format!("{name}.crt"))).unwrap();
    connection.tls().unwrap().peer_certificates().unwrap()[0] == expected
}
