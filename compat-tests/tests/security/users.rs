//! SCRAM users that a node's settings name, the nodes' own among them, and what a stranger learns of users.

use std::net::SocketAddr;

use compat_tests::cluster::{
    Cluster, ClusterOptions, Shape, for_each_cluster, for_highwater_cluster,
};
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, code};
use compat_tests::security::{Login, Mechanism};
use kafka_protocol::messages::SaslAuthenticateRequest;

use crate::admin::{
    self, UNACCEPTABLE_CREDENTIAL, alter_broker, try_delete_password, try_password,
};
use crate::secure_broker::{SECRET, login, plain_users, sasl};
use crate::support::{LIMIT, assert_closed, produce, try_login, until_login};

const CONTROLLER: i32 = 3001;
const SCRAM: [Mechanism; 2] = [Mechanism::Scram256, Mechanism::Scram512];

/// Brokers with SASL for clients and SCRAM between them, and a controller that knows neither.
fn options(brokers: i32, clients_options: &str) -> ClusterOptions {
    let entry = |options: &str| format!("{} required {options};", SCRAM[0].login_module());
    let own = format!("username=\"broker\" password=\"broker-{SECRET}\"");
    let mut options = ClusterOptions::new()
        .shape(Shape::Separate {
            controllers: 1,
            brokers,
        })
        .secured(sasl(login(Mechanism::Plain, "admin")))
        .set(
            "listener.security.protocol.map",
            "CLIENT:SASL_PLAINTEXT,BROKER:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        )
        .set(
            "sasl.enabled.mechanisms",
            "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        )
        .set(
            "listener.name.client.plain.sasl.jaas.config",
            plain_users(&["admin"]),
        )
        .set(
            "listener.name.broker.sasl.enabled.mechanisms",
            "SCRAM-SHA-256",
        )
        .set(
            "listener.name.broker.scram-sha-256.sasl.jaas.config",
            entry(&own),
        )
        .set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-256")
        .set("connections.max.login.ms", LIMIT.as_millis());
    for mechanism in SCRAM {
        let key = format!("listener.name.client.{}.sasl.jaas.config", mechanism.name());
        options = options.set(&key.to_lowercase(), entry(clients_options));
    }
    options
}

fn at_controller(cluster: &Cluster) -> Connection {
    Connection::open(cluster.controller_address(CONTROLLER).unwrap()).unwrap()
}

#[test]
fn a_password_in_a_jaas_entry_does_not_outlive_a_change_or_a_deletion() {
    let options = options(1, "user_tenant=\"first\" user_nobody=\"\"");
    for_each_cluster(&options, |cluster| {
        let address = cluster.address(1).unwrap();
        let first = SCRAM.map(|mechanism| Login::new(mechanism, "tenant", "first"));
        let open = first.each_ref().map(|login| try_login(address, login));
        // Apache Kafka ignores the option.
        assert!(
            open.iter()
                .all(|open| open.is_some() == cluster.is_highwater())
        );
        assert!(try_login(address, &Login::new(SCRAM[0], "nobody", "")).is_none());
        let assert_first_is_gone = || {
            assert!(
                first
                    .iter()
                    .all(|login| try_login(address, login).is_none())
            );
        };

        let second = Login::new(SCRAM[0], "tenant", "second");
        admin::set_password(&mut cluster.connect(1).unwrap(), &second);
        until_login(address, &second, true);
        assert_first_is_gone();
        open.into_iter()
            .flatten()
            .for_each(|mut open| assert_closed(&mut open));

        admin::delete_password(&mut at_controller(cluster), &second);
        until_login(address, &second, false);
        assert_first_is_gone();
        if cluster.is_highwater() {
            cluster.stop(1).unwrap();
            // More deletions than the controller remembers without need.
            let controller = &mut at_controller(cluster);
            for number in 0..120 {
                let job = Login::new(SCRAM[0], &format!("job-{number}"), "password");
                admin::set_password(controller, &job);
                admin::delete_password(controller, &job);
            }
            cluster.start_again(1).unwrap();
            assert_first_is_gone();
        }
    });
}

#[test]
fn the_nodes_outlast_a_change_of_their_password_and_clients_with_the_old_one_do_not() {
    for_highwater_cluster(&options(2, ""), |cluster| {
        let listeners = cluster.node(1).unwrap().property("listeners").unwrap();
        let mut listeners = listeners.split(',');
        let between = listeners.find_map(|one| one.strip_prefix("BROKER://"));
        let between: SocketAddr = between.unwrap().parse().unwrap();
        let old = login(SCRAM[0], "broker");
        let new = Login::new(SCRAM[0], "broker", "new");
        let admin = &mut cluster.connect(1).unwrap();
        admin::set_password(admin, &old);
        let mut client = try_login(between, &old).unwrap();
        assert_eq!(try_delete_password(admin, &old), UNACCEPTABLE_CREDENTIAL);

        admin::set_password(admin, &new);
        assert_closed(&mut client);
        assert!(try_login(between, &old).is_none());
        // No follower has had a connection before.
        cluster.create_topic("orders", &[&[1, 2]], &[]);
        assert_eq!(produce(admin, "orders"), code::NONE);
        assert_eq!(cluster.partition(1, "orders", 0).unwrap().isr, [1, 2]);
    });
}

#[test]
fn what_would_be_stored_without_effect_is_refused() {
    // As `--sasl` writes it.
    let options = options(1, "source=\"--sasl\" user_flagged=\"first\"");
    for_highwater_cluster(&options, |cluster| {
        let admin = &mut cluster.connect(1).unwrap();
        let flagged = Login::new(SCRAM[0], "flagged", "second");
        assert_eq!(try_password(admin, &flagged), UNACCEPTABLE_CREDENTIAL);
        assert_eq!(
            try_delete_password(admin, &flagged),
            UNACCEPTABLE_CREDENTIAL
        );

        let (empty, entry) = (Login::new(SCRAM[1], "empty", ""), plain_users(&["other"]));
        let jaas = [("listener.name.client.plain.sasl.jaas.config", &*entry)];
        for admin in [admin, &mut at_controller(cluster)] {
            assert_eq!(try_password(admin, &empty), UNACCEPTABLE_CREDENTIAL);
            assert_eq!(alter_broker(admin, 1, &jaas), code::INVALID_REQUEST);
        }
    });
}

/// What a stranger is told of `name`: salt and iterations.
fn challenge(cluster: &Cluster, node: i32, name: &str, extension: &str) -> String {
    let mut connection = Connection::open(cluster.address(node).unwrap()).unwrap();
    connection.call(1, &SCRAM[0].handshake()).unwrap();
    let first = format!("n,,n={name},r=nonce{extension}");
    let request = SaslAuthenticateRequest::default().with_auth_bytes(first.into());
    let answer = connection.call(2, &request).unwrap().auth_bytes;
    let answer = String::from_utf8_lossy(&answer);
    answer.split_once(",s=").unwrap().1.to_owned()
}

#[test]
fn an_unknown_name_has_one_salt_on_all_nodes_and_after_a_restart_and_another_in_the_next_cluster() {
    let salts = std::sync::Mutex::new(Vec::new());
    for brokers in [2, 1] {
        for_highwater_cluster(&options(brokers, ""), |cluster| {
            // A change that the brokers have seen follows the secret in the log.
            cluster.create_topic("later", &[&[1]], &[]);
            let salt = challenge(cluster, 1, "unknown", "");
            assert_ne!(challenge(cluster, 1, "other", ""), salt);
            assert_ne!(challenge(cluster, 1, "unknown", ",tokenauth=true"), salt);
            if brokers == 2 {
                eventually(LIMIT, "the other broker agrees", || {
                    (challenge(cluster, 2, "unknown", "") == salt).then_some(())
                });
                cluster.stop(1).unwrap();
                cluster.start_again(1).unwrap();
                assert_eq!(challenge(cluster, 1, "unknown", ""), salt);
            }
            salts.lock().unwrap().push(salt);
        });
    }
    let salts = salts.into_inner().unwrap();
    assert!(salts.windows(2).all(|pair| pair[0] != pair[1]));
}
