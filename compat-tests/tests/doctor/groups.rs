//! Consumers that get no records, and groups that keep rebalancing.

use compat_tests::clients::Client;
use compat_tests::doctor::Doctor;
use rustix::process::Signal;

use crate::members::{Application, for_each_application};
use crate::support::{Running, librdkafka};

#[test]
fn a_consumer_at_the_end_is_named_until_it_gets_a_record() {
    for_each_application(|app| {
        app.join("a", "auto.offset.reset=latest");
        (app.doctor()).wait_for(&[
            "started_at_end",
            "shop",
            "probably",
            "auto.offset.reset=earliest",
        ]);
        app.produce(1);
        app.wait_for_commit(11);
        app.doctor().assert_healthy();
    });
}

#[test]
fn a_closed_consumer_at_the_end_is_named_until_its_setting_is_corrected() {
    for_each_application(|app| {
        app.join("a", "auto.offset.reset=latest");
        app.doctor().wait_for(&["started_at_end"]);
        app.leave("a");
        app.doctor().wait_for(&["started_at_end"]);
        app.join("b", "");
        app.wait_for_commit(10);
        app.doctor().assert_healthy();
    });
}

#[test]
fn an_open_transaction_is_named_with_its_id_and_age() {
    for_each_application(|app| {
        let (name, bootstrap) = (app.name.clone(), app.bootstrap().to_owned());
        let transact = |step: &str| {
            let mut command = librdkafka("open_transaction.py");
            command.args([&bootstrap, &name, step]);
            Running::start(command).wait_for_output("done");
        };
        let id = format!("\"payments-{name}\"");
        transact("offsets");
        app.join("a", "");
        (app.doctor()).wait_for(&["open_transaction", &id, "cannot start"]);
        transact("record");
        (app.doctor()).wait_for(&[
            "open_transaction",
            &id,
            "open for",
            "offset 10",
            "transaction.timeout.ms",
        ]);
        transact("nothing");
        app.doctor().wait_until_gone(&[]);
    });
}

#[test]
fn a_member_without_a_partition_is_named() {
    for_each_application(|app| {
        app.join("a", "");
        app.join("b", "");
        (app.doctor()).wait_for(&["idle_members", "2 members for 1 partition."]);
        app.leave("b");
        app.doctor().wait_until_gone(&[]);
    });
}

#[test]
fn a_subscription_to_a_misspelt_topic_is_named() {
    for_each_application(|app| {
        app.join("a", &format!("topic={}s", app.name));
        // librdkafka joins no classic group without a topic.
        Doctor::new(app.bootstrap()).wait_for(&["unknown_topic", &format!("\"{}\"", app.name)]);
    });
}

#[test]
fn an_offset_that_was_deleted_is_named() {
    for_each_application(|app| {
        app.join("a", "");
        app.wait_for_commit(10);
        app.leave("a");
        app.produce(10);
        let file = tempfile::NamedTempFile::new().unwrap();
        let partition = serde_json::json!({"topic": app.name, "partition": 0, "offset": 15});
        std::fs::write(
            &file,
            format!(r#"{{"version":1,"partitions":[{partition}]}}"#),
        )
        .unwrap();
        app.tool(
            "delete-records",
            &["--offset-json-file", file.path().to_str().unwrap()],
            "",
        );
        app.join("b", "auto.offset.reset=latest");
        (app.doctor()).wait_for(&[
            "offset_out_of_range",
            "offset 10",
            "starts at 15",
            "retention.ms",
        ]);
    });
}

fn join_slowly(app: &mut Application, settings: &str) {
    let one_by_one = match app.client {
        Client::Java => " max.poll.records=1",
        _ => "",
    };
    app.join("a", &format!("max-poll-ms=6000 {settings}{one_by_one}"));
}

#[test]
fn a_slow_member_is_named_until_it_has_more_time() {
    for_each_application(|app| {
        join_slowly(app, "work-ms=9000");
        (app.doctor()).wait_for(&["poll_interval", "shop", "max.poll.interval.ms (6000)"]);
        app.leave("a");
        app.join("b", "");
        app.doctor().wait_until_gone(&[]);
    });
}

#[test]
fn a_slow_static_member_is_named() {
    for_each_application(|app| {
        join_slowly(app, "instance=one work-ms=15000");
        app.doctor()
            .wait_for(&["in the last", "max.poll.interval.ms"]);
    });
}

#[test]
fn a_member_that_keeps_pausing_is_named() {
    for_each_application(|app| {
        app.join("a", "");
        app.wait_for_commit(10);
        for round in 1..=3 {
            app.wait_for("a assigned", round);
            app.produce(1);
            app.wait_for_commit(10 + round);
            app.signal(Signal::STOP);
            app.wait_until_empty();
            app.signal(Signal::CONT);
        }
        app.doctor()
            .wait_for(&["session_timeout", "session.timeout.ms"]);
    });
}

#[test]
fn a_refused_join_is_named_with_its_setting() {
    for_each_application(|app| {
        if app.is_classic {
            app.join("a", "session.timeout.ms=2000");
            (app.doctor()).wait_for(&["refused_session_timeout", "is 2000", "allows 6000"]);
        } else {
            app.join("a", "group.remote.assignor=fair");
            (app.doctor()).wait_for(&["refused_assignor", "fair", "group.remote.assignor"]);
        }
        app.crash();
        app.join("b", "");
        app.wait_for_commit(10);
        app.doctor().assert_healthy();
        if app.is_classic {
            app.join("c", "protocol=cooperative");
            (app.doctor()).wait_for(&["refused_assignor", "[cooperative-sticky]", "[range]"]);
        }
    });
}

#[test]
fn a_doubled_instance_id_is_named() {
    for_each_application(|app| {
        app.join("a", "instance=pod");
        app.wait_for_commit(10);
        app.join("b", "instance=pod");
        (app.doctor()).wait_for(&["doubled_instance_id", "group.instance.id, \"pod\""]);
    });
}

#[test]
fn commits_from_outside_the_group_are_named() {
    for_each_application(|app| {
        app.join("a", "");
        app.wait_for_commit(10);
        app.join("b", "assign=0");
        app.doctor().wait_for(&["refused_commits", "assign()"]);
    });
}

#[test]
fn members_that_die_at_one_offset_are_named_until_one_gets_past_it() {
    for_each_application(|app| {
        for round in 1..=3 {
            app.join("a", "fail-at=4");
            app.wait_for("a failed", round);
            // Java has closed its consumer, and this one is left to time out.
            if app.client == Client::ConfluentKafka {
                app.crash();
            }
        }
        app.doctor()
            .wait_for(&["dying_at_offset", "offset 4", "probably"]);
        app.join("b", "");
        app.wait_for_commit(10);
        assert_eq!(app.doctor().ask().finding(&["dying_at_offset"]), None);
    });
}

#[test]
fn tests_that_share_a_group_are_healthy() {
    for_each_application(|app| {
        for round in 1..=5 {
            app.join(&format!("m{round}"), "");
            app.produce(1);
            app.wait_for_commit(10 + round);
            app.leave(&format!("m{round}"));
        }
        app.doctor()
            .wait_for_note(&["joined and went again 5 times"]);
        app.doctor().assert_healthy();
    });
}

#[test]
fn deployments_and_a_crash_are_healthy() {
    for_each_application(|app| {
        app.join("m0", "");
        app.wait_for_commit(10);
        for round in 1..=3 {
            app.join(&format!("m{round}"), "");
            app.leave(&format!("m{}", round - 1));
            app.wait_for(&format!("m{round} assigned"), 1);
            app.doctor().assert_healthy();
        }
        app.produce(1);
        app.wait_for_commit(11);
        app.crash();
        app.join("next", "");
        app.wait_for("next assigned", 1);
        app.doctor().assert_healthy();
    });
}

#[test]
fn restarts_of_a_static_member_are_healthy() {
    for_each_application(|app| {
        for round in 1..=3 {
            app.produce(1);
            app.join(&format!("m{round}"), "instance=pod");
            app.wait_for_commit(10 + round);
            app.leave(&format!("m{round}"));
            app.doctor().assert_healthy();
        }
    });
}
