//! Quotas by raw frames. A throttled connection is not read for a long time, so each look takes a new one.

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::groups::coordinator;
use compat_tests::node::BrokerKind;
use compat_tests::process::eventually;
use compat_tests::raw::{
    Connection, StreamsMember, batch_ranges, code, counting_topology, fetch_partition,
    fetch_request,
};
use compat_tests::security::Mechanism;
use kafka_protocol::messages::{FetchResponse, ProduceRequest};

use crate::admin::{self, Entity, set_quota, topics_request};
use crate::secure_broker::{Listener, SecureBroker, login, on_secure_broker, sasl};
use crate::support::{
    FETCH, LIMIT, METADATA, PRODUCE, assert_served, brokers_request, end_offset, produce,
    record_request, unique,
};

const PRODUCER_BYTES: &str = "producer_byte_rate";

/// `alice` with a client id of her own, which has a quota.
struct Limited<'a> {
    broker: &'a SecureBroker,
    client_id: String,
    key: &'a str,
}

impl<'a> Limited<'a> {
    fn new(broker: &'a SecureBroker, key: &'a str) -> Self {
        let client_id = unique("limited");
        Self {
            broker,
            client_id,
            key,
        }
    }

    fn set(&self, limit: Option<f64>) {
        let entity = [
            ("user", Some("alice")),
            ("client-id", Some(&*self.client_id)),
        ];
        set_quota(&mut self.broker.admin(), &entity, self.key, limit);
    }

    fn connect(&self) -> Connection {
        let access = sasl(login(Mechanism::Plain, "alice"));
        self.broker
            .connect(Listener::Sasl, &access)
            .named(&self.client_id)
    }
}

/// The throttle time of a record that is accepted.
fn throttle_of_produce(mut connection: Connection, topic: &str) -> i32 {
    let reply = connection.call(PRODUCE, &record_request(topic)).unwrap();
    assert_eq!(
        reply.responses[0].partition_responses[0].error_code,
        code::NONE
    );
    reply.throttle_time_ms
}

#[test]
fn a_throttled_producer_is_answered_at_once_and_then_not_read() {
    on_secure_broker(|broker| {
        let (probed, topic) = (broker.topic(), broker.topic());
        let client = Limited::new(broker, PRODUCER_BYTES);
        client.set(Some(1.0));
        let throttle_ms = eventually(LIMIT, "the quota acts", || {
            Some(throttle_of_produce(client.connect(), &probed)).filter(|ms| *ms > 0)
        });
        // 10 KB at a byte a second, less the window.
        assert!(throttle_ms > 9_900_000, "{throttle_ms}");

        let mut connection = client.connect();
        for _ in 0..5 {
            connection.send(PRODUCE, &record_request(&topic)).unwrap();
        }
        let first = connection.receive::<ProduceRequest>(PRODUCE).unwrap();
        assert!(first.throttle_time_ms > 0);
        let other = client.connect().named("another");
        assert_eq!(throttle_of_produce(other, &probed), 0);
        assert_eq!(end_offset(&mut broker.admin(), &topic, 0), Ok(1));
    });
}

#[test]
fn a_throttled_connection_is_read_again_after_its_time() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        let client = Limited::new(broker, PRODUCER_BYTES);
        client.set(Some(20_000.0));
        let mut connection = client.connect();
        eventually(LIMIT, "the quota acts", || {
            let reply = connection.call(PRODUCE, &record_request(&topic)).unwrap();
            (reply.throttle_time_ms > 0).then_some(())
        });
        assert_eq!(produce(&mut connection, &topic), code::NONE);
    });
}

fn batches(reply: &FetchResponse) -> Vec<(i64, i64)> {
    let partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
    let records = partitions.filter_map(|partition| partition.records.as_deref());
    records.flat_map(batch_ranges).collect()
}

#[test]
fn a_throttled_fetch_has_no_records_and_keeps_its_session() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        assert_eq!(produce(&mut broker.admin(), &topic), code::NONE);
        let client = Limited::new(broker, "consumer_byte_rate");
        let mut request = fetch_request(&topic, vec![fetch_partition(0, 0)]).with_session_epoch(0);
        request.session_id = client.connect().call(FETCH, &request).unwrap().session_id;
        assert_ne!(request.session_id, 0);
        let mut until = |is_throttled: bool| {
            eventually(LIMIT, "the change of the quota acts", || {
                request.session_epoch += 1;
                let reply = client.connect().call(FETCH, &request).unwrap();
                assert_eq!(
                    (reply.error_code, reply.session_id),
                    (code::NONE, request.session_id)
                );
                ((reply.throttle_time_ms > 0) == is_throttled).then_some(reply)
            })
        };
        // A window holds one batch, but not two.
        client.set(Some(5500.0));
        assert_eq!(until(true).responses, []);
        client.set(None);
        assert_eq!(batches(&until(false)), [(0, 0)]);
    });
}

#[test]
fn a_fetch_is_cut_to_what_the_quota_allows_in_a_window() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        for _ in 0..10 {
            assert_eq!(produce(&mut broker.admin(), &topic), code::NONE);
        }
        let client = Limited::new(broker, "consumer_byte_rate");
        // Two windows of this hold two batches and a half.
        client.set(Some(12_500.0));
        let request = fetch_request(&topic, vec![fetch_partition(0, 0)]);
        let cut = eventually(LIMIT, "a fetch is cut", || {
            let found = batches(&client.connect().call(FETCH, &request).unwrap());
            (1..10).contains(&found.len()).then_some(found)
        });
        assert_eq!(cut, [(0, 0), (1, 1)]);
    });
}

#[test]
fn a_batch_beyond_the_whole_quota_comes_all_the_same() {
    on_secure_broker(|broker| {
        let client = Limited::new(broker, "consumer_byte_rate");
        client.set(Some(1.0));
        let topic = broker.topic();
        for _ in 0..2 {
            assert_eq!(produce(&mut broker.admin(), &topic), code::NONE);
        }
        let request = fetch_request(&topic, vec![fetch_partition(0, 0)]);
        let reply = eventually(LIMIT, "the quota acts", || {
            Some(client.connect().call(FETCH, &request).unwrap())
                .filter(|reply| reply.throttle_time_ms > 0)
        });
        // Apache Kafka never sends it.
        let expected: &[_] = if broker.broker.is_highwater() {
            &[(0, 0)]
        } else {
            &[]
        };
        assert_eq!(batches(&reply), expected);
    });
}

#[test]
fn any_request_is_throttled_by_its_time_for_at_most_a_window() {
    on_secure_broker(|broker| {
        let client = Limited::new(broker, "request_percentage");
        client.set(Some(1e-6));
        let mut connection = client.connect();
        let throttle_ms = eventually(LIMIT, "the quota acts", || {
            let reply = connection.call(METADATA, &brokers_request()).unwrap();
            assert_eq!(reply.brokers.len(), 1);
            Some(reply.throttle_time_ms).filter(|ms| *ms > 0)
        });
        assert_eq!(throttle_ms, 1000);
    });
}

#[test]
fn mutations_beyond_the_quota_are_refused_or_for_old_clients_throttled() {
    on_secure_broker(|broker| {
        let client = Limited::new(broker, "controller_mutation_rate");
        client.set(Some(0.001));
        let create = |version, name: &str| {
            let reply = client
                .connect()
                .call(version, &topics_request(&[name], 1))
                .unwrap();
            (reply.topics[0].error_code, reply.throttle_time_ms > 0)
        };
        // The one that empties the bucket passes.
        assert_eq!(create(7, &unique("open")).0, code::NONE);
        let refused = eventually(LIMIT, "the quota acts", || {
            let name = unique("open");
            (create(7, &name) == (code::THROTTLING_QUOTA_EXCEEDED, true)).then_some(name)
        });
        assert_eq!(create(5, &refused), (code::NONE, true));
    });
}

#[test]
fn the_internal_topics_of_a_streams_group_count_as_mutations() {
    let broker = Broker::start(BrokerKind::Highwater, BrokerOptions::new()).unwrap();
    let mut connection = Connection::open(broker.address()).unwrap();
    let mut create = |name: &str| {
        let reply = connection.call(7, &topics_request(&[name], 1)).unwrap();
        reply.topics[0].error_code
    };
    assert_eq!(create("words"), code::NONE);
    let everybody = [("client-id", None)];
    let mut admin = Connection::open(broker.address()).unwrap();
    set_quota(
        &mut admin,
        &everybody,
        "controller_mutation_rate",
        Some(0.001),
    );
    eventually(LIMIT, "the quota acts", || {
        (create(&unique("open")) == code::THROTTLING_QUOTA_EXCEEDED).then_some(())
    });
    let mut member = StreamsMember::new("g", "member", counting_topology("g", "words"));
    let mut coordinator = eventually(LIMIT, "the status tells of the quota", || {
        let mut coordinator = coordinator::connect(broker.address(), "g").ok()?;
        let statuses = member.heartbeat(&mut coordinator).unwrap().status?;
        let told = "Creation failed: g-counts-changelog (The throttling quota has been exceeded.)";
        let is_told = statuses.iter().any(|it| it.status_detail.contains(told));
        is_told.then_some(coordinator)
    });
    set_quota(&mut admin, &everybody, "controller_mutation_rate", None);
    member.join(&mut coordinator).unwrap();
}

/// On a broker of its own, since these quotas reach everybody.
#[test]
fn defaults_and_addresses() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        the_most_specific_entity_decides(broker);
        connections_beyond_the_rate_of_an_address_are_closed(broker);
    });
}

fn the_most_specific_entity_decides(broker: &Broker) {
    const USER: (&str, Option<&str>) = ("user", Some("ANONYMOUS"));
    const CLIENT: (&str, Option<&str>) = ("client-id", Some("raw"));
    const ANY_USER: (&str, Option<&str>) = ("user", None);
    const ANY_CLIENT: (&str, Option<&str>) = ("client-id", None);
    const RISING: [Entity<'_>; 8] = [
        &[ANY_CLIENT],
        &[CLIENT],
        &[ANY_USER],
        &[ANY_USER, ANY_CLIENT],
        &[ANY_USER, CLIENT],
        &[USER],
        &[USER, ANY_CLIENT],
        &[USER, CLIENT],
    ];
    let connect = || Connection::open(broker.address()).unwrap();
    admin::create_topics(&mut connect(), &["topic"]);
    // Each entity says the opposite of the one below it.
    let levels = RISING.into_iter().zip([true, false].into_iter().cycle());
    let levels: Vec<_> = levels.collect();
    let change = |entity, limit, is_throttled: bool| {
        set_quota(&mut connect(), entity, PRODUCER_BYTES, limit);
        eventually(LIMIT, &format!("{entity:?} = {limit:?} acts"), || {
            ((throttle_of_produce(connect(), "topic") > 0) == is_throttled).then_some(())
        });
    };
    for &(entity, is_tight) in &levels {
        change(entity, Some(if is_tight { 1.0 } else { 1e9 }), is_tight);
    }
    for &(entity, is_tight) in levels.iter().rev() {
        change(entity, None, !is_tight);
    }
}

fn connections_beyond_the_rate_of_an_address_are_closed(broker: &Broker) {
    let connect = || Connection::open(broker.address()).unwrap();
    let is_served =
        |connection: &mut Connection| connection.call(METADATA, &brokers_request()).is_ok();
    let mut admin = connect();
    let (address, key) = ([("ip", Some("127.0.0.1"))], "connection_creation_rate");
    set_quota(&mut admin, &address, key, Some(1.0));
    eventually(LIMIT, "a connection is closed", || {
        (!(0..20).all(|_| is_served(&mut connect()))).then_some(())
    });
    assert_served(&mut admin);
    set_quota(&mut admin, &address, key, None);
    eventually(LIMIT, "all are served again", || {
        (0..20).all(|_| is_served(&mut connect())).then_some(())
    });
}
