//! Three nodes with TLS on every listener and an authorizer: PLAIN for clients, SCRAM between brokers, and certificates
//! on the controller listener.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Instant;

use compat_tests::clients::Client;
use compat_tests::cluster::{Cluster, ClusterOptions, for_each_cluster, for_highwater_cluster};
use compat_tests::http;
use compat_tests::process::{eventually, free_port, until};
use compat_tests::raw::{Connection, code, fetch_partition, fetch_request};
use compat_tests::security::stores::path;
use compat_tests::security::{Access, Mechanism, Tls};
use kafka_protocol::messages::{
    AllocateProducerIdsRequest, AlterPartitionRequest, ApiVersionsRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest, EnvelopeRequest, UnregisterBrokerRequest,
};
use tempfile::TempDir;

use crate::admin::{self, AUTHORIZER, Operation, Resource, allow};
use crate::secure_broker::{MAPPING_RULES, assert_no_secret, login, plain_users};
use crate::support::{FETCH, LIMIT, end_offset, produce, shows};
use crate::trial::{Load, Outcome, Trial};

const NODES: [i32; 3] = [1, 2, 3];
/// Partition `i` prefers broker `i + 1`.
const ASSIGNMENT: [&[i32]; 3] = [&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]];
const TOPIC: &str = "orders";
const KEYS: &str = "keys";
const TRUSTED: &str = "trusted";

fn access(user: &str) -> Access {
    Access {
        tls: Some(Tls::trusting("both-cas")),
        login: Some(login(Mechanism::Plain, user)),
    }
}

/// The two PEM files of each node.
struct Files(TempDir);

impl Files {
    fn new() -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        for node in NODES {
            files.replace(node, KEYS, "broker.pem");
            files.replace(node, TRUSTED, "ca.crt");
        }
        files
    }

    fn path(&self, node: i32, file: &str) -> PathBuf {
        self.0.path().join(format!("{file}-{node}.pem"))
    }

    /// By a rename, as tools for certificates do it.
    fn replace(&self, node: i32, file: &str, with: &str) {
        let unfinished = self.0.path().join("unfinished");
        fs::copy(path(with), &unfinished).unwrap();
        fs::rename(unfinished, self.path(node, file)).unwrap();
    }
}

/// The end of a JAAS entry with which a node logs in.
fn own_login(mechanism: Mechanism) -> String {
    let password = login(mechanism, "broker").secret;
    format!(" username=\"broker\" password=\"{password}\";")
}

fn options(files: &Files) -> ClusterOptions {
    let mut options = ClusterOptions::new()
        .secured(access("admin"))
        .set(
            "listener.security.protocol.map",
            "CLIENT:SASL_SSL,BROKER:SASL_SSL,CONTROLLER:SSL",
        )
        .set("ssl.keystore.type", "PEM")
        .set("ssl.truststore.type", "PEM")
        .set("ssl.principal.mapping.rules", MAPPING_RULES)
        .set("listener.name.controller.ssl.client.auth", "required")
        .set("listener.name.client.sasl.enabled.mechanisms", "PLAIN")
        .set(
            "listener.name.client.plain.sasl.jaas.config",
            plain_users(&["admin", "alice"]),
        )
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512")
        .set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-256")
        .set("connections.max.login.ms", LIMIT.as_millis())
        .set("authorizer.class.name", AUTHORIZER)
        .set("super.users", "User:admin;User:broker");
    for mechanism in [Mechanism::Scram256, Mechanism::Scram512] {
        let key = format!("listener.name.broker.{}.sasl.jaas.config", mechanism.name());
        let entry = format!(
            "{} required{}",
            mechanism.login_module(),
            own_login(mechanism)
        );
        options = options.set(&key.to_lowercase(), entry);
    }
    for node in NODES {
        options = options
            .set_on(
                node,
                "ssl.keystore.location",
                files.path(node, KEYS).display(),
            )
            .set_on(
                node,
                "ssl.truststore.location",
                files.path(node, TRUSTED).display(),
            );
    }
    options
}

/// Gives the brokers their password, and creates the topic.
fn set_up(cluster: &Cluster) {
    admin::set_password(
        &mut cluster.connect(1).unwrap(),
        &login(Mechanism::Scram256, "broker"),
    );
    cluster.create_topic(TOPIC, &ASSIGNMENT, &[]);
}

fn start_load(cluster: &Cluster, client: Client) -> Load {
    let acls = [Resource::Topic, Resource::Group]
        .map(|resource| allow("alice", Operation::All, resource, TOPIC));
    admin::create_acls(&mut cluster.connect(1).unwrap(), acls.into());
    // A broker that knows this topic knows the ACLs.
    cluster.create_topic("later", &ASSIGNMENT[..1], &[]);
    let trial = Trial {
        bootstrap: cluster.bootstrap_of(&[1]),
        topic: TOPIC.into(),
        group: TOPIC.into(),
        access: access("alice"),
        ..Trial::default()
    };
    let mut load = Load::start(client, trial);
    wait_until_whole_and_moving(cluster, &mut load);
    load
}

/// The end of a partition, once all replicas are in sync.
fn end_in_sync(cluster: &Cluster, partition: i32) -> i64 {
    eventually(LIMIT, "the leader tells the end", || {
        let view =
            cluster.wait_for_partition(TOPIC, partition, "all in sync", |view| view.isr == NODES);
        end_offset(&mut cluster.connect(view.leader).ok()?, TOPIC, partition).ok()
    })
}

/// Every partition takes more records, on all of its replicas.
fn wait_until_whole_and_moving(cluster: &Cluster, load: &mut Load) {
    for partition in 0..3 {
        let before = end_in_sync(cluster, partition);
        eventually(LIMIT, "the load goes on", || {
            load.assert_running();
            (end_in_sync(cluster, partition) > before).then_some(())
        });
    }
}

/// Every record was acknowledged, read, and stored once.
fn finish(cluster: &Cluster, load: Load) {
    let outcome = load.stop();
    let stored = (0..3).map(|partition| end_in_sync(cluster, partition));
    assert_eq!(outcome, Outcome::Records(stored.sum()));
    if cluster.is_highwater() {
        assert_no_secret(&cluster.ends_of_logs(usize::MAX));
    }
}

/// The client and controller listeners, and that between brokers.
fn listeners(cluster: &Cluster, node: i32) -> [SocketAddr; 3] {
    let listeners = cluster.node(node).unwrap().property("listeners").unwrap();
    ["CLIENT://", "CONTROLLER://", "BROKER://"].map(|name| {
        let address = listeners.split(',').find_map(|one| one.strip_prefix(name));
        address.unwrap().parse().unwrap()
    })
}

fn at_controller(cluster: &Cluster, node: i32, name: &str) -> Connection {
    let tls = Tls::trusting("both-cas").showing(name);
    tls.connect(cluster.controller_address(node).unwrap())
        .unwrap()
}

/// One node after the other, with these properties changed.
fn restart_in_turn(cluster: &mut Cluster, load: &mut Load, changes: &[(&str, &str)]) {
    for node in NODES {
        cluster.stop(node).unwrap();
        for (key, value) in changes {
            cluster.set_property(node, key, value).unwrap();
        }
        cluster.start_again(node).unwrap();
        wait_until_whole_and_moving(cluster, load);
    }
}

#[test]
fn rights_hold_on_every_node() {
    let files = Files::new();
    for_each_cluster(&options(&files), |cluster| {
        set_up(cluster);
        a_change_of_acls_reaches_open_connections(cluster);
        for node in NODES {
            a_client_cannot_act_as_a_node(cluster, node);
        }
    });
}

fn a_change_of_acls_reaches_open_connections(cluster: &Cluster) {
    let mut admin = cluster.connect(1).unwrap();
    let mut clients = NODES.map(|node| {
        access("alice")
            .connect(cluster.address(node).unwrap())
            .unwrap()
    });
    let mut until_all = |are_refused: bool, began: Instant| {
        for client in &mut clients {
            eventually(LIMIT, "the change acts", || {
                let answer = end_offset(client, TOPIC, 0);
                ((answer == Err(code::TOPIC_AUTHORIZATION_FAILED)) == are_refused).then_some(())
            });
        }
        let (kind, took) = (cluster.kind(), began.elapsed());
        eprintln!("{kind}: refused = {are_refused} on all brokers after {took:?}");
        let refusals = clients
            .each_mut()
            .map(|client| produce(client, TOPIC) == code::TOPIC_AUTHORIZATION_FAILED);
        assert_eq!(refusals, [are_refused; 3]);
    };
    until_all(true, Instant::now());
    let acl = allow("alice", Operation::Write, Resource::Topic, TOPIC);
    let began = Instant::now();
    admin::create_acls(&mut admin, vec![acl.clone()]);
    until_all(false, began);
    let began = Instant::now();
    admin::delete_acl(&mut admin, acl);
    until_all(true, began);
}

fn a_client_cannot_act_as_a_node(cluster: &Cluster, node: i32) {
    let mut alice = at_controller(cluster, node, "alice");
    let mut metadata = fetch_request("__cluster_metadata", vec![fetch_partition(0, 0)]);
    metadata.replica_id = 9.into();
    let unregister = UnregisterBrokerRequest::default().with_broker_id(node.into());
    let errors = [
        alice
            .call(3, &BrokerRegistrationRequest::default())
            .unwrap()
            .error_code,
        alice
            .call(1, &BrokerHeartbeatRequest::default())
            .unwrap()
            .error_code,
        alice
            .call(3, &AlterPartitionRequest::default())
            .unwrap()
            .error_code,
        alice
            .call(0, &AllocateProducerIdsRequest::default())
            .unwrap()
            .error_code,
        alice
            .call(0, &EnvelopeRequest::default())
            .unwrap()
            .error_code,
        alice.call(0, &unregister).unwrap().error_code,
        alice.call(FETCH, &metadata).unwrap().error_code,
    ];
    assert_eq!(
        errors,
        [code::CLUSTER_AUTHORIZATION_FAILED; 7],
        "node {node}"
    );

    let mut follow = fetch_request(TOPIC, vec![fetch_partition(node - 1, 0)]);
    follow.replica_id = (node % 3 + 1).into();
    let mut alice = access("alice")
        .connect(cluster.address(node).unwrap())
        .unwrap();
    let reply = alice.call(FETCH, &follow).unwrap();
    assert_eq!(
        reply.responses[0].partitions[0].error_code,
        code::TOPIC_AUTHORIZATION_FAILED
    );

    if cluster.is_highwater() {
        assert!(is_heard_by_the_quorum(cluster, node, "broker"));
        assert!(!is_heard_by_the_quorum(cluster, node, "alice"));
    }
}

/// Whether a ping in Highwater's own protocol among controllers is answered as one.
fn is_heard_by_the_quorum(cluster: &Cluster, node: i32, name: &str) -> bool {
    const KEY: i16 = 0x4857;
    const PING: u8 = 4;
    const PONG: u8 = 6;
    let id = cluster.metadata(node, &[]).unwrap().cluster_id.unwrap();
    // The id of no controller, so that the receiver does not take the made-up profile for a peer's.
    let sender = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
    // An empty history, and an empty profile.
    let rest = [0; 26];
    let ping = [
        &[id.len() as u8],
        id.as_bytes(),
        &sender,
        &[node as u8, PING],
        &rest,
    ]
    .concat();
    // Its header has no room for a client id.
    let mut connection = at_controller(cluster, node, name).named("");
    connection.send_body(KEY, 0, &ping).unwrap();
    let answer = connection.read_frame().unwrap();
    answer.is_some_and(|frame| frame.0[4] == PONG)
}

/// Logs in at the controller and waits until that session has expired. By then, so have all earlier ones.
fn outlast_a_session_at_the_controller(cluster: &Cluster) {
    let controller = cluster.shape().controllers()[0];
    let address = cluster.controller_address(controller).unwrap();
    let as_broker = Access {
        tls: Some(Tls::trusting("both-cas").showing("broker")),
        ..access("broker")
    };
    let mut connection = as_broker.connect(address).unwrap();
    until("the controller ends the session", || {
        connection.call(3, &ApiVersionsRequest::default()).is_err()
    });
}

/// A broker's logins less its connections. Each re-authentication adds one, and a new connection adds nothing.
fn extra_logins(http_address: &str) -> i64 {
    let page = http::get(http_address, "/metrics").unwrap().body;
    let count = |name: &str| -> i64 {
        let start = format!("kafka_server_socket_server_metrics_{name}_total ");
        let value = page.lines().find_map(|line| line.strip_prefix(&start));
        value.expect(name).parse().unwrap()
    };
    count("successful_authentication") - count("connection_creation")
}

#[test]
fn brokers_log_in_at_a_controller_apart_and_forward_as_their_client() {
    let files = Files::new();
    let entry = plain_users(&["broker"]).replace(';', &own_login(Mechanism::Plain));
    let http_address = format!("127.0.0.1:{}", free_port().unwrap());
    let options = options(&files)
        .with_controller_apart()
        .set_on(1, "http.listeners", &http_address)
        .set_on(1, "http.anonymous.access", "metrics")
        .set(
            "listener.security.protocol.map",
            "CLIENT:SASL_SSL,BROKER:SASL_SSL,CONTROLLER:SASL_SSL",
        )
        .set("sasl.mechanism.controller.protocol", "PLAIN")
        .set("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.controller.plain.sasl.jaas.config", entry)
        .set("ssl.keystore.location", path("broker.pem"))
        .set("ssl.truststore.location", path("ca.crt"))
        .set("listener.name.controller.connections.max.reauth.ms", 2000)
        .set("listener.name.broker.connections.max.reauth.ms", 2000);
    for_each_cluster(&options, |cluster| {
        set_up(cluster);
        let mut load = start_load(cluster, Client::FranzGo);
        let mut alice = access("alice")
            .connect(cluster.address(2).unwrap())
            .unwrap();
        let request = admin::topics_request(&["orders-of-alice", "others"], 1);
        let mut created = alice.call(7, &request).unwrap().topics;
        created.sort_by_key(|topic| topic.name.clone());
        let errors = Vec::from_iter(created.iter().map(|topic| topic.error_code));
        assert_eq!(errors, [code::NONE, code::TOPIC_AUTHORIZATION_FAILED]);

        let before = cluster.is_highwater().then(|| extra_logins(&http_address));
        for _ in 0..2 {
            outlast_a_session_at_the_controller(cluster);
        }
        if let Some(before) = before {
            until("the followers have re-authenticated four times", || {
                extra_logins(&http_address) >= before + 4
            });
        }
        // The brokers still forward to the controller, and still get its metadata.
        cluster.create_topic("last", &ASSIGNMENT[..1], &[]);
        wait_until_whole_and_moving(cluster, &mut load);
        finish(cluster, load);
    });
}

#[test]
fn certificates_and_the_mechanism_change_under_load() {
    let files = Files::new();
    for_each_cluster(&options(&files), |cluster| {
        set_up(cluster);
        let mut load = start_load(cluster, Client::Java);
        for node in NODES {
            let refusal = alter_key_store(cluster, node, "broker-elsewhere.pem");
            assert_eq!(
                refusal,
                code::INVALID_REQUEST,
                "a certificate without the old names"
            );
            assert_eq!(
                alter_key_store(cluster, node, "broker-renewed.pem"),
                code::NONE
            );
            let [clients, controllers, brokers] = listeners(cluster, node);
            eventually(LIMIT, "the new certificate is shown", || {
                (shows(clients, "broker-renewed") && shows(brokers, "broker-renewed")).then_some(())
            });
            assert!(shows(controllers, "broker"));
            wait_until_whole_and_moving(cluster, &mut load);
        }

        let mut admin = cluster.connect(1).unwrap();
        admin::set_password(&mut admin, &login(Mechanism::Scram512, "broker"));
        restart_in_turn(
            cluster,
            &mut load,
            &[("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512")],
        );
        restart_in_turn(
            cluster,
            &mut load,
            &[("sasl.enabled.mechanisms", "SCRAM-SHA-512")],
        );
        for node in NODES {
            let [clients, ..] = listeners(cluster, node);
            assert!(shows(clients, "broker-renewed"), "after a restart");
        }
        finish(cluster, load);
    });
}

fn alter_key_store(cluster: &Cluster, node: i32, file: &str) -> i16 {
    let file = path(file);
    let keys =
        ["client", "broker"].map(|name| format!("listener.name.{name}.ssl.keystore.location"));
    let changes = keys.each_ref().map(|key| (key.as_str(), file.as_str()));
    admin::alter_broker(&mut cluster.connect(node).unwrap(), node, &changes)
}

/// Apache Kafka does not look at its files by itself.
#[test]
fn the_authority_changes_under_load_by_replacing_files() {
    let files = Files::new();
    let options = options(&files).set("ssl.reload.interval.ms", 100);
    for_highwater_cluster(&options, |cluster| {
        set_up(cluster);
        let mut load = start_load(cluster, Client::FranzGo);
        let admits = |node, name| {
            at_controller(cluster, node, name)
                .call(2, &ApiVersionsRequest::default())
                .is_ok()
        };
        let mut in_turn = |file, with, is_done: &dyn Fn(i32) -> bool| {
            for node in NODES {
                assert!(!is_done(node));
                files.replace(node, file, with);
                eventually(LIMIT, &format!("node {node} has {with}"), || {
                    is_done(node).then_some(())
                });
                wait_until_whole_and_moving(cluster, &mut load);
            }
        };
        in_turn(TRUSTED, "both-cas.crt", &|node| admits(node, "alice-next"));
        let shows_next = |node| {
            listeners(cluster, node)
                .iter()
                .all(|&at| shows(at, "broker-next"))
        };
        in_turn(KEYS, "broker-next.pem", &shows_next);
        in_turn(TRUSTED, "next-ca.crt", &|node| !admits(node, "alice"));

        files.replace(1, KEYS, "ca.cnf");
        eventually(LIMIT, "the broken file is reported", || {
            let log = cluster.node(1).unwrap().log();
            log.lines()
                .any(|line| line.contains("ERROR") && line.contains("ssl.keystore"))
                .then_some(())
        });
        assert!(shows_next(1));
        files.replace(1, KEYS, "broker-next.pem");

        // The nodes that run on must now connect with their new files.
        restart_in_turn(cluster, &mut load, &[]);
        finish(cluster, load);
    });
}
