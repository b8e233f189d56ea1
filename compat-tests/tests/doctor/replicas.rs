//! `highwater replicas`, and the remedies that the doctor draws from the same reports.

use compat_tests::own_tools;
use compat_tests::process::until;
use serde_json::Value;

use crate::site::{Site, said};

const LEADER: &str = r#"{"broker": 2}"#;
const FOLLOWER: &str = r#"{"broker": 3}"#;
const HELD: &str = r#"{"topic": "orders", "partition": 0, "broker": 3}"#;

fn assert_cured(site: Site, kept: &[&str]) {
    let is_cured = |findings: &[Value]| findings.is_empty().then_some(());
    site.doctor
        .wait("it is cured", |diagnosis| is_cured(&diagnosis.findings));
    site.write("last");
    assert_eq!(site.values(), [kept, &["last"]].concat());
    site.stop();
}

#[test]
fn the_view_has_each_replica_with_its_reason() {
    let site = Site::start(&[]);
    site.create_orders(1, 3, 2);
    site.run("topics create other -b HOST:PORT --replica-assignment 1:2,2:1");
    site.write("first");
    let healthy = site.run("replicas -b HOST:PORT");
    assert!(
        healthy.starts_with("All ")
            && healthy.ends_with(
                " partitions are healthy.
"
            ),
        "{healthy}"
    );
    site.call("kill_broker", FOLLOWER);
    site.write("second");
    let text = site.run("replicas -b HOST:PORT");
    assert!(
        text.contains("orders-0") && !text.contains("other-"),
        "{text}"
    );
    assert!(text.ends_with(" other partitions are healthy.\n"), "{text}");
    let text = site.run("replicas orders -b HOST:PORT");
    let lines = Vec::from_iter(text.lines());
    assert!(
        lines[0].starts_with("orders-0   leader 2   epoch "),
        "{text}"
    );
    assert!(
        lines[0].ends_with("   high watermark 2   min.insync.replicas 2"),
        "{text}"
    );
    assert_eq!(
        lines[1..3],
        [
            "BROKER  LOG END  BEHIND  STATE",
            "2       2        0       leader"
        ]
    );
    assert!(
        lines[3].contains("out of sync") && lines[3].ends_with(": its broker is down"),
        "{text}"
    );
    assert_eq!(lines[4..], ["1       2        0       in sync"]);

    let printed: Value =
        serde_json::from_str(&site.run("replicas orders --json -b HOST:PORT")).unwrap();
    for answer in [printed, site.call("replicas", r#"{"topic": "orders"}"#)] {
        let partition = &answer["partitions"][0];
        assert_eq!(partition["high_watermark"], 2);
        assert_eq!(partition["replicas"][1]["reason"], "broker_down");
    }
    let misspelt = own_tools::run("replicas", &["odrers", "-b", &site.bootstrap], b"").unwrap();
    assert_eq!(misspelt.status, 1, "{misspelt:?}");

    site.call("pause_broker", LEADER);
    let run = own_tools::run("replicas", &["orders", "-b", &site.bootstrap], b"").unwrap();
    let text = run.out;
    assert_eq!(run.status == 1, text.contains("Could not ask"), "{text}");
    assert!(
        text.contains("its broker does not answer") || text.matches("is down").count() == 2,
        "{text}"
    );
    site.stop();
}

#[test]
fn an_observer_of_a_new_and_idle_topic_is_healthy() {
    let site = Site::start(&[]);
    site.run("topics create seen -b HOST:PORT --partitions 24 --replication-factor 3 --config highwater.observer.replicas=3");
    until("all are healthy", || {
        site.run("replicas -b HOST:PORT").starts_with("All ")
    });
    site.stop();
}

#[test]
fn stopping_a_leader_that_its_followers_cannot_reach_loses_nothing_that_was_committed() {
    let site = Site::start(&["replica.socket.timeout.ms=3000"]);
    site.create_orders(1, 3, 2);
    site.write("first");
    site.call("cut_link", r#"{"broker": 2, "peer": "brokers"}"#);
    // Followers that lack nothing stay in the ISR.
    site.run_with("produce orders -b HOST:PORT -X acks=1", "uncommitted");
    let said = site.until_said(&[
        "too_few_replicas",
        "its fetches fail",
        "127.0.0.1:",
        "Or stop broker 2,",
    ]);
    assert!(
        !["Missing", "Lowering", "unclean"]
            .iter()
            .any(|word| said.contains(word)),
        "{said}"
    );
    site.call("stop_broker", LEADER);
    assert_cured(site, &["first"]);
}

#[test]
fn a_lower_minimum_is_offered_for_a_broker_that_is_down() {
    let site = Site::start(&[]);
    site.create_orders(1, 2, 2);
    site.write("first");
    site.call("kill_broker", FOLLOWER);
    site.until_said(&[
        "Missing: broker 3.",
        "Lowering the topic's min.insync.replicas",
    ]);
    site.run("configs --bootstrap-server HOST:PORT --alter --topic orders --add-config min.insync.replicas=1");
    assert_cured(site, &["first"]);
}

#[test]
fn the_election_mends_all_partitions_and_says_what_it_loses() {
    let site = Site::start(&[]);
    site.create_orders(12, 2, 1);
    site.write("first");
    site.call("stop_broker", FOLLOWER);
    site.write("only on broker 2");
    site.call("stop_broker", LEADER);
    assert!(
        !site.until_said(&["no_leader"]).contains("unclean"),
        "no replica runs"
    );
    site.call("start_broker", FOLLOWER);
    let said = site.until_said(&[
        "Missing: broker 2.",
        "loses the acknowledged records",
        "--partition 0-11",
    ]);
    site.run_printed(&said, "leader-election");
    assert_cured(site, &["first"]);
}

#[test]
fn a_forgotten_throttle_is_a_problem_until_it_is_removed() {
    let site = Site::start(&["replica.fetch.max.bytes=1"]);
    site.create_orders(1, 3, 2);
    site.call("hold_follower", HELD);
    for line in [
        "--topic orders --add-config follower.replication.throttled.replicas=*",
        "--broker 3 --add-config follower.replication.throttled.rate=1",
    ] {
        site.run(&format!(
            "configs --bootstrap-server HOST:PORT --alter {line}"
        ));
    }
    site.run_with(
        "produce orders -b HOST:PORT -X batch.size=1",
        &"first\n".repeat(20),
    );
    std::thread::scope(|scope| {
        // The call waits for the follower, and may give up.
        scope.spawn(|| site.try_call("release_follower", HELD));
        until("the view names the throttle", || {
            site.run("replicas -b HOST:PORT")
                .contains("throttled to 1 bytes/s")
        });
        let said = site.doctor.wait("the replica is a problem", |diagnosis| {
            site.write("more");
            diagnosis.finding(&["replica_behind", "throttled to 1 bytes/s, not catching up"])?;
            Some(said(diagnosis))
        });
        site.run_printed(&said, "configs");
    });
    until("it is in sync", || {
        site.run("replicas -b HOST:PORT").starts_with("All ")
    });
    let values = site.values();
    assert_eq!(values[..20], ["first"; 20]);
    assert_cured(site, &Vec::from_iter(values.iter().map(String::as_str)));
}
