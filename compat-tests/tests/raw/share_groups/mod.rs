//! Share groups (KIP-932).
//!
//! The `.txt` files of this folder are scripts for [`GroupScript`], in which `## name` begins the steps of the group of
//! that name, and `%` stands for the name. Apache Kafka's answers are in `golden/share-*.txt`.
//!
//! Where the brokers differ on purpose, a step begins with `ours` or `theirs`. Only that broker gets it, and it says
//! what it expects. Further steps: `restart` (after SIGTERM), `kill` (and start again), and `logged TEXT`.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::cache::workspace_root;
use compat_tests::each_broker::{selected_brokers, turn};
use compat_tests::golden::{Answers, Golden};
use compat_tests::process::poll;
use compat_tests::raw::GroupScript;

use crate::consumer_protocol::{FAILED, differences};

/// The transcript of each group of these scripts, on one broker.
fn answers(kind: BrokerKind, options: &BrokerOptions, scripts: &[&str]) -> Answers {
    let _turn = turn(kind);
    let mut broker = Broker::start(kind, options.clone()).expect("the broker starts");
    let folder = workspace_root().join("compat-tests/tests/raw/share_groups");
    let mut answers = Answers::new();
    for name in scripts {
        let script = fs::read_to_string(folder.join(format!("{name}.txt"))).expect(name);
        for section in script.split("## ").skip(1) {
            let (group, _) = section.split_once('\n').expect("steps");
            let mut session = GroupScript::new(broker.address()).unwrap();
            let mut transcript = String::new();
            for line in format!("group {}", section.replace('%', group)).lines() {
                match step(&mut broker, &mut session, line) {
                    Ok(answer) => transcript += &answer,
                    Err(error) => {
                        transcript += &format!("{error:#}\n{FAILED}");
                        break;
                    }
                }
            }
            answers.insert(format!("{name}: {group}"), transcript);
        }
    }
    answers
}

/// Gives what the line adds to the transcript.
fn step(broker: &mut Broker, session: &mut GroupScript, line: &str) -> Result<String> {
    match line.split_once(' ').unwrap_or((line, "")) {
        (whose @ ("ours" | "theirs"), rest) => {
            if (whose == "ours") == broker.is_highwater() {
                step(broker, session, rest)?;
            }
        }
        (how @ ("restart" | "kill"), _) => {
            match how {
                "kill" => broker.kill()?,
                _ => drop(broker.stop()?),
            }
            broker.start_again()?;
            session.move_to(broker.address())?;
        }
        ("logged", text) => {
            let logged = || broker.log().contains(text).then_some(());
            poll(Duration::from_secs(60), logged).context(line.to_owned())?;
        }
        _ => return session.run(line),
    }
    Ok(if line.contains(' ') {
        String::new()
    } else {
        format!("{line}\n")
    })
}

fn compare(golden: &str, options: &BrokerOptions, scripts: &[&str]) {
    let theirs = Golden::new(&format!("share-{golden}"))
        .answers(|| answers(BrokerKind::ApacheKafka, options, scripts))
        .unwrap_or_else(|error| panic!("{error:#}"));
    let failed = Vec::from_iter(
        theirs
            .values()
            .filter(|each| each.ends_with(FAILED))
            .cloned(),
    );
    assert!(
        failed.is_empty(),
        "on Apache Kafka:\n{}",
        failed.join("\n\n")
    );
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let ours = answers(BrokerKind::Highwater, options, scripts);
    assert!(ours.keys().eq(theirs.keys()), "new groups must be recorded");
    let both = ours.iter().zip(theirs.values());
    let found = Vec::from_iter(both.filter(|((_, ours), theirs)| ours != theirs).map(
        |((group, ours), theirs)| format!("## {group}\n{}", differences(ours, theirs).join("\n")),
    ));
    assert!(found.is_empty(), "{}", found.join("\n\n"));
}

#[test]
fn members_and_administrators_are_answered_alike() {
    let scripts = ["members", "offsets", "settings", "state"];
    compare("members", &GroupScript::share_broker_options(), &scripts);
}

#[test]
fn records_are_delivered_alike() {
    let scripts = ["sessions", "acquiring", "changes"];
    let options = GroupScript::share_broker_options().set("log.cleaner.backoff.ms", 100);
    compare("records", &options, &scripts);
}

#[test]
fn acknowledgements_are_taken_alike() {
    let scripts = ["acknowledging", "dead_letters"];
    compare(
        "acknowledgements",
        &GroupScript::share_broker_options(),
        &scripts,
    );
}

#[test]
fn limits_and_the_feature_are_kept_alike() {
    let options = GroupScript::share_broker_options()
        .set("group.share.max.size", 2)
        .set("group.share.max.share.sessions", 2)
        .set("errors.deadletterqueue.auto.create.topics.enable", true);
    compare("limits", &options, &["limits"]);
}

#[test]
fn a_restart_loses_nothing_and_no_fault_of_apache_kafka_is_ours() {
    compare(
        "faults",
        &GroupScript::share_broker_options(),
        &["faults", "restarts"],
    );
}

#[test]
fn the_safeguards_that_apache_kafka_lacks_hold() {
    let options = GroupScript::share_broker_options();
    for transcript in answers(BrokerKind::Highwater, &options, &["safeguards"]).values() {
        assert!(!transcript.ends_with(FAILED), "{transcript}");
    }
}
