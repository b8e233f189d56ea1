//! Streams groups in the console. `console.js` drives the pages.

use std::net::SocketAddr;
use std::time::Duration;

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::groups::coordinator;
use compat_tests::node::BrokerKind;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::messages::streams::Endpoint;
use compat_tests::raw::{
    Batch, Connection, StreamsMember, code, counting_topology, produce_request,
};
use compat_tests::{highwater, own_tools};

use crate::console::{MARKUP, SETTINGS, write};
use crate::support::node;

const LIMIT: Duration = Duration::from_secs(60);

/// `counts` has two members and an offset, `waiting` lacks its source, `guarded` reads what the console may not
/// describe, and `stopped` is empty.
#[test]
fn a_streams_group_shows_its_tasks_and_topology() {
    let http = format!("127.0.0.1:{}", free_port().unwrap());
    // The members send no heartbeats while the browser runs.
    let options = BrokerOptions::new()
        .set("http.listeners", &http)
        .set("group.streams.session.timeout.ms", 3_600_000)
        .set("group.streams.max.session.timeout.ms", 3_600_000)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.num.standby.replicas", 1);
    let options = SETTINGS
        .iter()
        .fold(options, |options, (key, value)| options.set(key, value));
    let broker = Broker::start(BrokerKind::Highwater, options).unwrap();
    let (address, bootstrap) = (broker.address(), broker.address().to_string());
    for line in [
        "topics --create --topic orders --partitions 3",
        "acls --add --allow-principal User:other --operation Read --topic secret",
    ] {
        let words = Vec::from_iter(line.split(' ').chain(["--bootstrap-server", &bootstrap]));
        let ran = own_tools::run(words[0], &words[1..], b"").unwrap();
        assert_eq!(ran.status, 0, "{line}: {}{}", ran.out, ran.err);
    }
    let records = produce_request("orders", vec![(1, Batch::small(40).encode())]);
    write(&mut Connection::open(address).unwrap(), &records);

    start(address, "waiting", "absent");
    start(address, "guarded", "secret");
    let (mut connection, mut member) = start(address, "stopped", "orders");
    member.leave(&mut connection).unwrap();
    let (mut connection, mut first) = start(address, "counts", "orders");
    let mut second = StreamsMember::new("counts", "second", first.topology.clone());
    StreamsMember::settle(&mut connection, &mut [&mut first, &mut second]).unwrap();
    let committed = first.commit(&mut connection, "orders", 1, 10).unwrap();
    assert_eq!(committed, code::NONE);

    let (url, binary) = (format!("http://{http}/"), highwater::binary().unwrap());
    let arguments = [&url, binary.to_str().unwrap(), &bootstrap, "1", "streams"];
    node("console.js", &arguments).unwrap();
}

/// The first member of a group, after its first heartbeat.
fn start(broker: SocketAddr, group: &str, source: &str) -> (Connection, StreamsMember) {
    let mut member = StreamsMember::new(group, "first", counting_topology(group, source));
    member.process = MARKUP.to_owned();
    member.endpoint = Some(Endpoint {
        host: MARKUP.to_owned(),
        port: 8080,
    });
    let connection = eventually(LIMIT, "a member joins", || {
        let mut connection = coordinator::connect(broker, group).ok()?;
        let reply = member.heartbeat(&mut connection).unwrap();
        (reply.error_code == code::NONE).then_some(connection)
    });
    (connection, member)
}
