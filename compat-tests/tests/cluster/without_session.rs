//! What a leader serves once its session with the controller has ended.

use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{
    Connection, TxnProducer, code, encode_frame, fetch_partition, fetch_request, group_id,
    produce_request, s,
};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::{
    FindCoordinatorRequest, JoinGroupRequest, MetadataRequest, ProduceRequest,
};
use kafka_protocol::protocol::Request;

use crate::librdkafka;
use crate::support::{
    LATEST, LONG, NEVER_SENT_AWAY, among_many, fetch, offset_at, one, produce, produce_all,
    wait_for_end_of_session,
};

const TOPIC: &str = "orders";
const CONTROLLER: i32 = 3001;
/// Longer than any test.
const FOR_EVER: Duration = Duration::from_secs(3600);

fn options() -> ClusterOptions {
    let options = ClusterOptions::new().with_controller_apart().with_network();
    options.set("broker.session.timeout.ms", 3000)
}

/// Broker 1 leads, and has committed the record "first".
fn start(cluster: &Cluster) -> Connection {
    cluster.create_topic(TOPIC, &[&[1, 2, 3]], &[]);
    let mut connection = cluster.connect(1).unwrap();
    produce_all(&mut connection, TOPIC, "first");
    connection
}

/// The response of broker 1 while it serves, and the connection that it came over.
fn call_between_closings<R: Request>(
    cluster: &Cluster,
    version: i16,
    request: &R,
) -> (R::Response, Connection) {
    eventually(Cluster::PATIENCE, "the broker serves", || {
        let mut connection = cluster.connect(1).ok()?;
        Some((connection.call(version, request).ok()?, connection))
    })
}

/// The partition is idle, so the followers' fetch sessions skip it.
#[test]
fn followers_confirm_a_leader_however_long_their_fetches_want_to_wait() {
    let options = (options().set("replica.fetch.wait.max.ms", FOR_EVER.as_millis() / 4))
        .set("replica.socket.timeout.ms", FOR_EVER.as_millis())
        .set("replica.lag.time.max.ms", FOR_EVER.as_millis());
    for_highwater_cluster(&options, |cluster| {
        let mut connection = start(cluster);
        cluster.kill(CONTROLLER).unwrap();
        wait_for_end_of_session(cluster, 1);
        // Until whatever the write has confirmed is too old.
        std::thread::sleep(Duration::from_secs(2));
        eventually(Cluster::PATIENCE, "the latest offset", || {
            (offset_at(&mut connection, TOPIC, LATEST) == (code::NONE, 1)).then_some(())
        });

        cluster.pause(3).unwrap();
        eventually(
            Cluster::PATIENCE,
            "one silent follower is enough to refuse",
            || {
                let (error, _) = offset_at(&mut connection, TOPIC, LATEST);
                (error == code::NOT_LEADER_OR_FOLLOWER).then_some(())
            },
        );
        cluster.resume(3).unwrap();
        eventually(Cluster::PATIENCE, "acks=1 is taken again", || {
            let reply = produce(&mut connection, TOPIC, 1, LONG, one("again"));
            (reply.error_code == code::NONE).then_some(())
        });
    });
}

#[test]
fn a_leader_that_was_frozen_takes_no_write_from_its_socket() {
    for_highwater_cluster(&options(), |cluster| {
        let mut connection = start(cluster).named(NEVER_SENT_AWAY);
        produce_all(&mut connection, TOPIC, "second");
        cluster.pause(1).unwrap();
        cluster.network().unwrap().cut(1, CONTROLLER);
        cluster.wait_for_partition(TOPIC, 0, "another leader", |view| view.leader > 1);
        let request = produce_request(TOPIC, vec![(0, one("lost"))]).with_acks(1);
        let mut send = || connection.send(11, &request).unwrap();
        let sent = [send(), send(), send()];
        cluster.resume(1).unwrap();
        for _ in sent {
            let reply = connection.receive::<ProduceRequest>(11).unwrap();
            let partition = &reply.responses[0].partition_responses[0];
            assert_eq!(partition.error_code, code::NOT_LEADER_OR_FOLLOWER);
            assert_eq!(
                partition.current_leader.leader_id, -1,
                "it does not name itself"
            );
        }
    });
}

#[test]
fn an_isolated_leader_serves_what_is_committed_and_sends_its_clients_away() {
    for_highwater_cluster(&options(), |cluster| {
        let mut connection = start(cluster);
        let reader = librdkafka::read_later(cluster, TOPIC, 2);
        cluster
            .network()
            .unwrap()
            .partition(&[1], &[2, 3, CONTROLLER]);
        let waiting = produce_request(TOPIC, vec![(0, one("uncommitted"))]).with_acks(-1);
        let waiting = waiting.with_timeout_ms(i32::MAX);
        let reply = connection.call(11, &waiting).unwrap();
        assert_eq!(
            reply.responses[0].partition_responses[0].error_code,
            code::NOT_LEADER_OR_FOLLOWER
        );

        let from = |offset| fetch_request(TOPIC, vec![fetch_partition(0, offset)]);
        let answer = |offset| {
            let (mut response, connection) = call_between_closings(cluster, 12, &from(offset));
            (
                response.responses.remove(0).partitions.remove(0),
                connection,
            )
        };
        // A consumer that has read from the successor must not reset its position.
        assert_eq!(answer(9).0.error_code, code::NOT_LEADER_OR_FOLLOWER);
        // One that gets records keeps its connection, while those at the end lose theirs.
        let mut reading = answer(0).1;
        let mut is_closed = |what: &str, call: &dyn Fn(&mut Connection) -> bool| {
            let (at_end, mut connection) = answer(1);
            assert_eq!(at_end.error_code, code::NONE);
            eventually(Cluster::PATIENCE, what, || {
                assert!(!fetch(&mut reading, TOPIC, 0).records.unwrap().is_empty());
                reading.call(9, &MetadataRequest::default()).unwrap();
                (!call(&mut connection)).then_some(())
            });
        };
        is_closed("a consumer", &|it| it.call(12, &from(1)).is_ok());
        is_closed("a consumer of many partitions", &|it| {
            it.call(12, &among_many(TOPIC, 1)).is_ok()
        });
        is_closed("a client that asks for the leader", &|it| {
            it.call(9, &MetadataRequest::default()).is_ok()
        });

        let mut idle = answer(1).1;
        assert!(idle.read_frame().unwrap().is_none());

        let view = cluster
            .wait_for_partition_via(&[2, 3], TOPIC, 0, "another leader", |view| view.leader > 1);
        eventually(Cluster::PATIENCE, "the new leader takes a write", || {
            let reply = produce(
                &mut cluster.connect(view.leader).ok()?,
                TOPIC,
                -1,
                LONG,
                one("second"),
            );
            (reply.error_code == code::NONE).then_some(())
        });
        assert_eq!(reader.join().unwrap(), ["first", "second"]);
    });
}

#[test]
fn an_isolated_leader_closes_the_connection_of_a_producer_however_its_requests_arrive() {
    for_highwater_cluster(&options(), |cluster| {
        let mut connections = [(1, start(cluster)), (2, cluster.connect(1).unwrap())];
        let network = cluster.network().unwrap();
        network.partition(&[1], &[2, 3, CONTROLLER]);
        let request = produce_request(TOPIC, vec![(0, one("refused"))]).with_acks(1);
        let frame = encode_frame(9, 0, &request).unwrap();
        for (at_once, connection) in &mut connections {
            eventually(Cluster::PATIENCE, "the connection is closed", || {
                connection.write(&frame.repeat(*at_once)).unwrap();
                let mut replies = (0..*at_once).map(|_| connection.read_frame().unwrap());
                replies.any(|reply| reply.is_none()).then_some(())
            });
        }
    });
}

#[test]
fn an_isolated_broker_drops_no_write_to_a_partition_with_one_replica() {
    for_highwater_cluster(&options(), |cluster| {
        let mut sent_away = start(cluster);
        cluster.create_topic("solo", &[&[1]], &[]);
        let network = cluster.network().unwrap();
        network.partition(&[1], &[2, 3, CONTROLLER]);
        let find = FindCoordinatorRequest::default().with_key(s("g"));
        eventually(Cluster::PATIENCE, "clients are sent away", || {
            sent_away.call(3, &find).err()
        });
        let mut connection = cluster.connect(1).unwrap();
        for offset in 0..3 {
            assert_eq!(produce_all(&mut connection, "solo", "kept"), offset);
        }
    });
}

#[test]
fn a_leader_that_is_its_whole_isr_still_commits() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], &[("min.insync.replicas", "1")]);
        cluster.kill(2).unwrap();
        cluster.wait_for_partition(TOPIC, 0, "the follower leaves", |view| view.isr == [1]);
        cluster.kill(CONTROLLER).unwrap();
        wait_for_end_of_session(cluster, 1);
        let mut connection = cluster.connect(1).unwrap();
        assert_eq!(produce_all(&mut connection, TOPIC, "first"), 0);
        assert_eq!(fetch(&mut connection, TOPIC, 1).error_code, code::NONE);
    });
}

#[test]
fn an_isolated_broker_ends_a_waiting_rebalance_and_a_transactions_write() {
    for_highwater_cluster(&options(), |cluster| {
        let find = FindCoordinatorRequest::default().with_key(s("g"));
        let lone = eventually(Cluster::PATIENCE, "a coordinator", || {
            let found = cluster.connect(1).ok()?.call(3, &find).ok()?;
            (found.error_code == code::NONE).then_some(found.node_id.0)
        });
        let others = [lone % 3 + 1, (lone + 1) % 3 + 1, CONTROLLER];
        cluster.create_topic(TOPIC, &[&[lone, others[0], others[1]]], &[]);
        let mut connection = cluster.connect(lone).unwrap();
        let producer = TxnProducer::start(&mut TxnProducer::coordinator(&mut connection, "t"), "t");
        let join = JoinGroupRequest::default()
            .with_group_id(group_id("g"))
            .with_session_timeout_ms(600_000)
            .with_rebalance_timeout_ms(600_000)
            .with_protocol_type(s("consumer"))
            .with_protocols(vec![
                JoinGroupRequestProtocol::default().with_name(s("range")),
            ]);
        eventually(Cluster::PATIENCE, "the member joins", || {
            (connection.call(3, &join).unwrap().error_code == code::NONE).then_some(())
        });
        // A second member waits for the first, which does not join again.
        let mut second = cluster.connect(lone).unwrap();
        second.send(3, &join).unwrap();

        cluster.network().unwrap().partition(&[lone], &others);
        assert_eq!(second.read_frame().unwrap(), None);
        let write = producer.produce(TOPIC, 0, 0, 0).with_timeout_ms(100);
        let mut connection = eventually(Cluster::PATIENCE, "the write is sent away", || {
            let mut connection = cluster.connect(lone).ok()?;
            let reply = connection.call(11, &write).ok()?;
            (reply.responses[0].partition_responses[0].error_code == code::NOT_LEADER_OR_FOLLOWER)
                .then_some(connection)
        });
        eventually(Cluster::PATIENCE, "a producer that stays is closed", || {
            connection.call(11, &write).err()
        });
    });
}

/// Its peers refuse connections, so there is no other broker to ask, and a client might give up.
#[test]
fn the_last_broker_closes_no_connection() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("broker.session.timeout.ms", 3000);
    for_highwater_cluster(&options, |cluster| {
        let mut connection = start(cluster);
        for id in [CONTROLLER, 2, 3] {
            cluster.kill(id).unwrap();
        }
        let reply = produce(&mut connection, TOPIC, -1, FOR_EVER, one("uncommitted"));
        assert_eq!(reply.error_code, code::NOT_LEADER_OR_FOLLOWER);
        // For longer than a broker serves between two closings.
        for _ in 0..12 {
            let reply = produce(&mut connection, TOPIC, -1, LONG, one("refused"));
            assert_eq!(reply.error_code, code::NOT_LEADER_OR_FOLLOWER);
            std::thread::sleep(Duration::from_millis(500));
        }
        assert!(!fetch(&mut connection, TOPIC, 0).records.unwrap().is_empty());
    });
}
