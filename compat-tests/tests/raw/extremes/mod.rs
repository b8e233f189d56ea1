//! No odd value stops a broker: every request that it serves, with each number at 0, 1, -1 and its extremes, names
//! null, empty and longest, and lists null, empty, repeated and long.
//!
//! The seed chooses the versions below the latest, and where several values are odd at once. `HIGHWATER_EXTREMES_SEED`
//! sets it.

mod apis;
mod client;
mod lives;
#[allow(
    dead_code,
    unreachable_pub,
    reason = "only the layouts are needed here"
)]
#[path = "../../../../server/protocol/wire/src/schema/model.rs"]
mod model;
#[path = "../../../../server/protocol/wire/src/schema/apis.rs"]
mod schemas;
mod settings;
mod small_batches;
mod streams;
mod value;

use std::net::{SocketAddr, TcpListener};
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::cluster::HandMadeBroker;
use compat_tests::process::{eventually, free_port};
use fastrand::Rng;
use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use kafka_protocol::messages::{
    BrokerId, CreateTopicsRequest, ListGroupsRequest, ListTransactionsRequest, MetadataRequest,
};

use self::apis::{ValidRequests, send_every_api};
use self::client::{Client, Plan};
use self::lives::{LIVES, SILENT_TOPIC, TOPIC, WENT_WELL};
use self::value::Usual;
use crate::compare::subject;
use crate::process::peak_resident_bytes;
use crate::support::{code, connect, create_topic, on_highwater, topic_name};

/// Not among the odd numbers: an administrator may unregister a broker, or allow it no connection.
const NODE_ID: i32 = 7;
const SILENT_NODE_ID: i32 = 8;
const USER: &str = "root";
const LOGIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const RANDOM_LIVES: usize = 40;
/// Threads for the lives of one kind, which mostly wait.
const SHARES: usize = 4;
const MAX_RESIDENT_BYTES: u64 = 400 << 20;

#[test]
fn after_odd_values_in_every_request_the_broker_answers_restarts_and_answers_again() {
    let seed = std::env::var("HIGHWATER_EXTREMES_SEED").map_or(1, |seed| seed.parse().unwrap());
    let [plain, users, controller] =
        [(); 3].map(|()| SocketAddr::from(([127, 0, 0, 1], free_port().unwrap())));
    let listeners =
        format!("PLAINTEXT://{plain},SASL_PLAINTEXT://{users},CONTROLLER://{controller}");
    let options = BrokerOptions::new()
        .set("node.id", NODE_ID)
        .set("process.roles", "broker,controller")
        .set("listeners", listeners)
        .set("controller.listener.names", "CONTROLLER")
        .set(
            "controller.quorum.voters",
            format!("{NODE_ID}@{controller}"),
        )
        .set(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        )
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            format!("{LOGIN_MODULE} required user_{USER}=\"password\";"),
        )
        .set("authorizer.class.name", AUTHORIZER)
        .set("super.users", format!("User:ANONYMOUS;User:{USER}"))
        .set("delegation.token.secret.key", "a secret")
        .set("group.consumer.session.timeout.ms", 300_000)
        .set("group.consumer.max.session.timeout.ms", 300_000)
        .set("group.consumer.assignment.interval.ms", 0)
        .set("group.streams.assignment.interval.ms", 0)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.num.standby.replicas", 1);
    on_highwater(&options, |broker| {
        let random = &mut Rng::with_seed(seed);
        let on = subject(broker, "odd");
        let usual = Usual {
            text: TOPIC.to_owned(),
            id: create_topic(broker, TOPIC, 2),
            ..Usual::default()
        };
        let silent_port = TcpListener::bind("127.0.0.1:0").unwrap();
        let of_a_broker = create_silent_topic(broker, controller, &silent_port, &usual);
        let address = broker.address();
        let plain = || Client::new(address, &usual, Plan::Plain);
        assert_answers(broker, &usual, "first");
        thread::scope(|scope| {
            for kind in 0..LIVES.len() {
                for share in 0..SHARES {
                    let (usual, random) = (&usual, random.fork());
                    scope.spawn(move || live_oddly(address, usual, kind, share, random));
                }
            }
        });
        assert_has_every_state(broker);
        settings::set_each_to_each_number(broker, &mut plain());
        settings::write_each_number_in_a_batch(broker, &mut plain());
        settings::set_each_quota_to_each_number(broker);
        // Another topic than that of the lives, as it may be deleted.
        let about_topic = Usual {
            text: on.topic.clone(),
            id: on.topic_id,
            ..Usual::default()
        };
        let valid = ValidRequests::new(on, users);
        let of_user = plain().logged_in_at(users);
        let sent = send_every_api(of_user, &about_topic, &valid, &[], random);
        let of_broker = Client::new(controller, &usual, Plan::Plain);
        send_every_api(of_broker, &of_a_broker, &valid, &sent, random);

        for name in ["before", "after"] {
            assert_answers(broker, &usual, name);
            let peak = peak_resident_bytes(broker);
            assert!(peak < MAX_RESIDENT_BYTES, "it took {} MiB", peak >> 20);
            assert!(broker.stop().unwrap().success());
            let log = broker.log();
            let faults = ["panicked at", "cannot be encoded"].map(|fault| log.find(fault));
            if let Some(at) = faults.into_iter().flatten().next() {
                panic!("{:#?}", Vec::from_iter(log[at..].lines().take(2)));
            }
            if name == "before" {
                broker.start_again().unwrap();
            }
        }
    });
}

/// Gives the values by which the broker that leads the topic would be known to the controller.
fn create_silent_topic(
    broker: &Broker,
    controller: SocketAddr,
    port: &TcpListener,
    usual: &Usual,
) -> Usual {
    let mut connection = connect(broker);
    let metadata = connection.call(12, &MetadataRequest::default()).unwrap();
    let cluster_id = metadata.cluster_id.unwrap().to_string();
    let mut silent = HandMadeBroker::at(controller, &cluster_id, SILENT_NODE_ID).unwrap();
    silent.port = port.local_addr().unwrap().port();
    assert_eq!(silent.register().unwrap(), code::NONE);
    let heartbeat = silent.heartbeat();
    silent.send_heartbeat(&heartbeat).unwrap();
    let replicas =
        CreatableReplicaAssignment::default().with_broker_ids(vec![BrokerId(SILENT_NODE_ID)]);
    let topic = CreatableTopic::default()
        .with_name(topic_name(SILENT_TOPIC))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(vec![replicas]);
    let request = CreateTopicsRequest::default().with_topics(vec![topic]);
    let created = connection.call(7, &request).unwrap().topics.remove(0);
    assert_eq!(created.error_code, code::NONE, "{created:?}");
    let fenced = silent.send_heartbeat(&heartbeat.with_want_fence(true));
    assert!(fenced.unwrap().is_fenced);
    Usual {
        text: cluster_id,
        int32: SILENT_NODE_ID,
        int64: silent.epoch,
        ..usual.clone()
    }
}

/// One life for each odd value of each of its requests, then some with several that end anywhere.
fn live_oddly(address: SocketAddr, usual: &Usual, kind: usize, share: usize, mut random: Rng) {
    for index in (share..).step_by(SHARES) {
        let mut client = Client::new(address, usual, Plan::One(index));
        LIVES[kind](&mut client, &format!("one-{kind}-{index}"));
        if client.odd_values.is_empty() {
            break;
        }
    }
    for index in (share..RANDOM_LIVES).step_by(SHARES) {
        let mut client = Client::new(address, usual, Plan::Any(random.fork()));
        LIVES[kind](&mut client, &format!("any-{kind}-{index}"));
    }
}

fn assert_has_every_state(broker: &Broker) {
    let mut connection = connect(broker);
    let groups = connection.call(5, &ListGroupsRequest::default()).unwrap();
    let transactions = connection.call(0, &ListTransactionsRequest::default());
    let of_groups = groups.groups.into_iter().map(|group| group.group_state);
    let of_transactions = transactions.unwrap().transaction_states.into_iter();
    let states = Vec::from_iter(of_groups.chain(of_transactions.map(|id| id.transaction_state)));
    let wanted = "Empty PreparingRebalance CompletingRebalance Stable Assigning Reconciling \
                  Ongoing PrepareCommit PrepareAbort CompleteCommit CompleteAbort";
    for state in wanted.split(' ') {
        assert!(states.iter().any(|had| **had == *state), "none is {state}");
    }
}

fn assert_answers(broker: &Broker, usual: &Usual, name: &str) {
    let mut connection = connect(broker);
    // A broker that does not lead the coordinators' partitions yet has nothing to load, and lists nothing without an
    // error. The lives do not retry.
    eventually(Duration::from_secs(60), "the coordinators are led", || {
        let all = MetadataRequest::default().with_topics(None);
        let topics = connection.call(12, &all).unwrap().topics;
        let internal = topics.iter().filter(|topic| topic.is_internal);
        let mut partitions = internal.flat_map(|topic| &topic.partitions);
        partitions
            .all(|partition| partition.leader_id == NODE_ID)
            .then_some(())
    });
    eventually(Duration::from_secs(60), "all is loaded", || {
        let groups = connection.call(5, &ListGroupsRequest::default()).unwrap();
        let ids = connection.call(0, &ListTransactionsRequest::default());
        (groups.error_code == code::NONE && ids.unwrap().error_code == code::NONE).then_some(())
    });
    for (kind, life) in LIVES.iter().enumerate() {
        let mut client = Client::new(broker.address(), usual, Plan::Plain);
        let seen = life(&mut client, &format!("{name}-{kind}"));
        assert_eq!(seen, Some(WENT_WELL), "{name}-{kind}");
    }
}
