//! Runs files of scripts for [`GroupScript`], and compares the answers with Apache Kafka's. In a file, `## name` begins
//! the steps of the group of that name, and `%` stands for the name.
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

use crate::consumer_protocol::{FAILED, report};

/// The transcript of each group of these scripts, on one broker.
pub(crate) fn answers(
    kind: BrokerKind,
    of: &str,
    options: &BrokerOptions,
    scripts: &[&str],
) -> Answers {
    let _turn = turn(kind);
    let mut broker = Broker::start(kind, options.clone()).expect("the broker starts");
    let folder = workspace_root().join(format!("compat-tests/tests/raw/{of}_groups"));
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

/// Runs scripts of the folder `{of}_groups`, whose answers are in `golden/{of}-{golden}.txt`.
pub(crate) fn compare(of: &str, golden: &str, options: &BrokerOptions, scripts: &[&str]) {
    let theirs = Golden::new(&format!("{of}-{golden}"))
        .answers(|| answers(BrokerKind::ApacheKafka, of, options, scripts))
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
    let ours = answers(BrokerKind::Highwater, of, options, scripts);
    assert!(ours.keys().eq(theirs.keys()), "new groups must be recorded");
    let both = ours.iter().zip(theirs.values());
    let found =
        Vec::from_iter(both.filter_map(|((group, ours), theirs)| report(group, ours, theirs)));
    assert!(found.is_empty(), "{}", found.join("\n\n"));
}
