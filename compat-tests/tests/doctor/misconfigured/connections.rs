//! Clients that do not get in, or lack a right.

use compat_tests::cluster::ClusterOptions;
use compat_tests::process::free_port;
use compat_tests::security::stores::path;
use compat_tests::security::{Access, Login, Mechanism, Tls};
use tempfile::NamedTempFile;

use super::{REPLICAS, authority, client, run, wait_for_line};
use crate::quiet::wait_for_facts;
use crate::support::{Running, librdkafka, with_doctor};

const PASSWORD: &str = "open-sesame";

/// Clients use SASL_SSL, and only `admin` has rights.
fn secured() -> ClusterOptions {
    let access = Access {
        tls: Some(Tls::trusting("both-cas")),
        login: Some(Login::new(Mechanism::Plain, "admin", PASSWORD)),
    };
    let users = ["admin", "alice", "bob"].map(|user| format!(" user_{user}=\"{PASSWORD}\""));
    let users = format!(
        "{} required{};",
        Mechanism::Plain.login_module(),
        users.concat()
    );
    ClusterOptions::new()
        .secured(access)
        .set(
            "listener.security.protocol.map",
            "CLIENT:SASL_SSL,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
        )
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", path("broker.pem"))
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.client.plain.sasl.jaas.config", users)
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("super.users", "User:admin;User:ANONYMOUS")
}

/// A file with the login of `user` for the tools.
fn properties(user: &str) -> NamedTempFile {
    let (module, authority) = (Mechanism::Plain.login_module(), path("ca.crt"));
    let text = format!(
        "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={authority}\n\
         sasl.mechanism=PLAIN\nsasl.jaas.config={module} required username=\"{user}\" password=\"{PASSWORD}\";"
    );
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    file
}

/// The arguments of a producer that logs in.
fn alice() -> String {
    format!(
        "good orders security.protocol=SASL_SSL sasl.mechanism=PLAIN sasl.username=alice sasl.password={PASSWORD}"
    )
}

#[test]
fn each_wrong_security_setting_is_named() {
    with_doctor(&secured(), |cluster, doctor| {
        let admin = properties("admin");
        let doctor = doctor.with(&["-F", admin.path().to_str().unwrap()]);
        for (setting, words) in [
            (
                "security.protocol=PLAINTEXT",
                ["plaintext_to_tls", "security.protocol=SASL_SSL"],
            ),
            (
                "ssl.ca.location=probe",
                ["tls_handshake", "ssl.ca.location"],
            ),
            (
                "security.protocol=SSL",
                ["did not log in", "security.protocol=SASL_SSL"],
            ),
            (
                "sasl.mechanism=SCRAM-SHA-512",
                ["SCRAM-SHA-512", "sasl.mechanism to PLAIN"],
            ),
            ("sasl.password=mistyped", ["wrong_password", "alice"]),
            ("sasl.username=mistyped", ["wrong_password", "unknown user"]),
        ] {
            let _client = client(cluster, "shop", &format!("{} {setting}", alice()));
            assert!(!doctor.wait_for(&words).to_string().contains("mistyped"));
        }
        let _corrected = client(cluster, "shop", &alice());
        doctor.wait_until_gone(&["sasl.mechanism"]);
    });
}

#[test]
fn the_printed_command_grants_a_missing_acl_of_which_other_users_learn_nothing() {
    with_doctor(&secured(), |cluster, doctor| {
        cluster.create_topic("orders", REPLICAS, &[]);
        let files = ["admin", "bob"].map(properties);
        let [admin, bob] = files.each_ref().map(|file| file.path().to_str().unwrap());
        let (doctor, of_bob) = (doctor.with(&["-F", admin]), doctor.with(&["-F", bob]));
        for operation in ["--operation Describe", "--operation Write"] {
            let _producer = client(cluster, "shop", &alice());
            let finding = doctor.wait_for(&["missing_acl", "shop", "User:alice", operation]);
            of_bob.assert_healthy();
            let (_, command) = finding["change"]
                .as_str()
                .unwrap()
                .split_once(": ")
                .unwrap();
            run(cluster, &format!("{command} --command-config {admin}"));
            doctor.wait_until_gone(&[operation]);
        }
        client(cluster, "shop", &alice()).wait_for_output("delivered");
        doctor.assert_healthy();
    });
}

#[test]
fn the_masks_of_hidden_clients_agree_between_brokers() {
    with_doctor(&secured(), |cluster, doctor| {
        // At least two of the leaders are not the group's coordinator.
        cluster.create_topic("audited", &[&[1], &[2], &[3]], &[]);
        let files = ["admin", "bob"].map(properties);
        let [admin, bob] = files.each_ref().map(|file| file.path().to_str().unwrap());
        let rule =
            "--allow-principal User:bob --operation Describe --topic audited --group audited";
        run(
            cluster,
            &format!("highwater acls --add {rule} --command-config {admin}"),
        );
        let login = alice().replace("=alice", "=admin");
        let mut command = librdkafka("quiet.py");
        command.args([&cluster.bootstrap(), "audited", "audited"]);
        command.args(login.split_whitespace().filter(|word| word.contains('=')));
        command.arg(authority());
        let _running = Running::start(command);
        let of_bob = doctor.with(&["-F", bob]);
        wait_for_facts(&of_bob, "audited", "in group \\\"audited\\\": started", 1);
        wait_for_facts(&of_bob, "audited", "Reader, a client, in no group", 1);

        // Describe is not enough to learn what a record is like.
        run(
            cluster,
            &format!("highwater groups reset late --create -t audited --to-earliest -F {admin}"),
        );
        let grant = |rights| {
            run(
                cluster,
                &format!(
                    "highwater acls --add --allow-principal User:bob {rights} --command-config {admin}"
                ),
            )
        };
        grant("--operation Describe --group late");
        wait_for_facts(&of_bob, "audited", "no members", 1);
        wait_for_facts(&of_bob, "audited", "no schema id", 0);
        grant("--operation Read --topic audited");
        wait_for_facts(&of_bob, "audited", "no schema id", 1);
    });
}

#[test]
fn needless_security_and_old_requests_are_named() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        cluster.create_topic("orders", REPLICAS, &[]);
        let _tls = client(cluster, "shop", "good orders security.protocol=SSL");
        doctor.wait_for(&["tls_to_plaintext", "security.protocol=PLAINTEXT"]);
        let _sasl = client(
            cluster,
            "shop",
            &format!("{} security.protocol=SASL_PLAINTEXT", alice()),
        );
        doctor.wait_for(&["shop", "the listener has no SASL"]);

        let old = "good orders api.version.request=false broker.version.fallback=0.9.0";
        let _old = client(cluster, "veteran", old);
        let words = ["veteran", "Produce version 1", "too old", "Upgrade"];
        doctor.wait_for(&words);
        wait_for_line(cluster, 2, &words);
    });
}

#[test]
fn a_client_that_is_sent_to_a_dead_address_is_noticed() {
    let dead = format!("127.0.0.1:{}", free_port().unwrap());
    let options = ClusterOptions::new().secured(Access::default()).set(
        "listener.security.protocol.map",
        "CLIENT:PLAINTEXT,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
    );
    with_doctor(&options, |cluster, doctor| {
        cluster.create_topic("orders", &[&[2]], &[]);
        let listeners = cluster.node(2).unwrap().property("listeners").unwrap();
        let advertised = listeners.replace(&cluster.address(2).unwrap().to_string(), &dead);
        cluster.stop(2).unwrap();
        (cluster.set_property(2, "advertised.listeners", advertised)).unwrap();
        cluster.start_again(2).unwrap();
        let _producer = client(cluster, "shop", "good orders");
        doctor.wait_for(&[
            "never_arrives",
            "shop",
            "probably",
            &dead,
            "advertised.listeners of broker 2",
        ]);
    });
}
