//! What the command prints, also where it cannot connect itself.

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::cluster::ClusterOptions;
use compat_tests::own_tools;
use compat_tests::process::{free_port, until};
use compat_tests::raw::{Batch, Record, code, produce_request};

use crate::support::with_doctor;

#[track_caller]
fn prints(bootstrap: &str, arguments: &[&str], status: i32, parts: &[&str]) {
    let run = own_tools::run("doctor", &[&["-b", bootstrap], arguments].concat(), b"").unwrap();
    assert_eq!(run.status, status, "{run:?}");
    for part in parts {
        assert!(run.out.contains(part), "no {part:?} in:\n{}", run.out);
    }
    assert!(
        !run.out.contains('\u{1b}') && !run.out.contains("\nforged"),
        "{run:?}"
    );
}

fn free_address() -> String {
    format!("127.0.0.1:{}", free_port().unwrap())
}

#[test]
fn a_finding_of_any_broker_is_printed_as_text_and_selected_by_its_topic() {
    with_doctor(&ClusterOptions::new(), |cluster, _| {
        let first = &cluster.bootstrap_of(&[1]);
        cluster.create_topic("prices", &[&[3, 1, 2]], &[("cleanup.policy", "compact")]);
        cluster.create_topic("orders", &[&[1, 2, 3]], &[]);
        prints(first, &[], 0, &["Asked 3 brokers, and found no problems."]);

        let mut producer = cluster
            .connect(3)
            .unwrap()
            .named("pricing\u{1b}[2J\nforged");
        let request = produce_request(
            "prices",
            vec![(0, Batch::of(vec![Record::default()]).encode())],
        );
        let response = producer.call(9, &request).unwrap();
        assert_eq!(
            response.responses[0].partition_responses[0].error_code,
            code::INVALID_RECORD
        );
        let finding = [
            "Who:      client \"pricing",
            "Observed: ",
            "Change: ",
            "found 1 problem.",
        ];
        prints(first, &[], 1, &finding);
        prints(first, &["--topic", "prices"], 1, &finding);
        prints(
            first,
            &["--topic", "orders"],
            0,
            &[
                "no problems under this name",
                "other findings",
                "have no key",
            ],
        );
        prints(
            first,
            &["--topic", "ordres"],
            1,
            &["\"ordres\" does not exist"],
        );
        prints(
            first,
            &["--group", "nobody"],
            1,
            &["\"nobody\" does not exist"],
        );
        prints(first, &[], 1, &finding);
    });
}

#[test]
fn brokers_that_are_stopped_or_hang_are_named() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("broker.session.timeout.ms", 600_000);
    with_doctor(&options, |cluster, doctor| {
        let first = &cluster.bootstrap_of(&[1]);
        cluster.stop(3).unwrap();
        until("broker 3 is fenced", || {
            doctor.ask().not_asked[0]["is_fenced"] == true
        });
        prints(first, &[], 0, &["Could not ask broker 3", "Asked 2 of 3"]);
        cluster.pause(2).unwrap();
        prints(
            first,
            &[],
            1,
            &[
                "Could not ask broker 2",
                "Asked 1 of 3",
                "could not look everywhere",
            ],
        );
    });
}

#[test]
fn its_own_failure_to_connect_is_explained() {
    let [plain, users, bound, nobody] = [(); 4].map(|()| free_address());
    let listeners = |last| format!("PLAINTEXT://{plain},USERS://{users},WRONG://{last}");
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let options = BrokerOptions::new()
        .set("listeners", listeners(&bound))
        .set("advertised.listeners", listeners(&nobody))
        .set(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,WRONG:PLAINTEXT",
        )
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set(
            "listener.name.users.plain.sasl.jaas.config",
            format!("{module} user_alice=\"right\";"),
        );
    let _broker = Broker::start(BrokerKind::Highwater, options).unwrap();
    let [right, wrong] = ["right", "wrong"].map(|password| {
        format!("-Xsasl.jaas.config={module} username=\"alice\" password=\"{password}\";")
    });
    let login = |entry| {
        [
            "-Xsecurity.protocol=SASL_PLAINTEXT",
            "-Xsasl.mechanism=PLAIN",
            entry,
        ]
    };
    prints(&users, &login(&right), 0, &["no problems"]);

    prints(&nobody, &[], 1, &[&nobody, "No broker could be asked."]);
    let advertises = format!("reached {bound}, which advertises {nobody}");
    prints(&bound, &[], 1, &[&advertises, "advertised.listeners"]);
    prints(&users, &[], 1, &["requires a SASL login", "PLAIN"]);
    prints(
        &users,
        &login(&wrong),
        1,
        &["check the user and the password"],
    );
    prints(&plain, &login(&right), 1, &["expects no login"]);
    prints(
        &plain,
        &["-Xsecurity.protocol=SSL"],
        1,
        &["may not have TLS"],
    );
}

#[test]
fn a_healthy_cluster_has_no_problems_for_a_user_without_rights() {
    let address = free_address();
    let listener = format!("PLAINTEXT://{address}");
    let options = BrokerOptions::new()
        .set("listeners", &listener)
        .set("advertised.listeners", &listener)
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        );
    let _broker = Broker::start(BrokerKind::Highwater, options).unwrap();
    prints(&address, &[], 0, &["found no problems", "are hidden"]);
}

#[test]
fn a_quorum_that_has_just_been_lost_is_not_called_healthy() {
    with_doctor(
        &ClusterOptions::new().with_controller_apart(),
        |cluster, doctor| {
            doctor.assert_healthy();
            cluster.pause(3001).unwrap();
            prints(&cluster.bootstrap(), &[], 1, &["quorum"]);
        },
    );
}

#[test]
fn a_retriable_error_is_named_with_its_reason_while_it_lasts() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        cluster.create_topic("orders", &[&[2, 3, 1]], &[]);
        let request = produce_request(
            "orders",
            vec![(0, Batch::of(vec![Record::default()]).encode())],
        );
        doctor.wait("a lasting error", |diagnosis| {
            cluster
                .connect(1)
                .unwrap()
                .named("stale")
                .call(9, &request)
                .unwrap();
            diagnosis
                .finding(&["problem", "stale", "NOT_LEADER_OR_FOLLOWER", "broker 1"])
                .cloned()
        });
        doctor.wait_until_gone(&[]);
    });
}
