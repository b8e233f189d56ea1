//! The consumer protocol (KIP-848), alone and mixed with the classic one.
//!
//! The `.txt` files of this folder are scripts for [`GroupScript`], in which `## name` begins the steps of the group of
//! that name. Apache Kafka's answers, error messages included, are in `golden/consumer-protocol-*.txt`.

use std::fs;

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::cache::workspace_root;
use compat_tests::each_broker::{for_each_broker_with, selected_brokers, turn};
use compat_tests::golden::{Answers, Golden};
use compat_tests::raw::GroupScript;

use crate::support::on_highwater;

const POLICY: &str = "group.consumer.migration.policy";

fn script(name: &str) -> String {
    let folder = workspace_root().join("compat-tests/tests/raw/consumer_protocol");
    fs::read_to_string(folder.join(format!("{name}.txt"))).expect(name)
}

/// The transcript of each group of these scripts, on one broker.
fn answers(kind: BrokerKind, options: &BrokerOptions, scripts: &[&str]) -> Answers {
    let _turn = turn(kind);
    let broker = Broker::start(kind, options.clone()).expect("the broker starts");
    let mut session = GroupScript::new(broker.address()).unwrap();
    let mut answers = Answers::new();
    for name in scripts {
        for section in script(name).split("## ").skip(1) {
            let transcript = session.run(&format!("group {section}"));
            let transcript = transcript.unwrap_or_else(|error| format!("{error:#}\n{FAILED}"));
            let (group, _) = section.split_once('\n').expect("steps");
            answers.insert(format!("{name}: {group}"), transcript);
        }
    }
    answers
}

pub(crate) const FAILED: &str = "The step failed.";

/// How the two transcripts of a group differ, if they do.
pub(crate) fn report(group: &str, ours: &str, theirs: &str) -> Option<String> {
    let differences = differences(ours, theirs);
    (!differences.is_empty() || ours.ends_with(FAILED))
        .then(|| format!("## {group}\n{}", differences.join("\n")))
}

/// Each step that is answered differently, with both answers.
fn differences(ours: &str, theirs: &str) -> Vec<String> {
    let steps = |transcript: &str| {
        let joined = transcript.replace("\n ", "\r ");
        Vec::from_iter(joined.lines().map(|step| step.replace('\r', "\n")))
    };
    let (ours, theirs) = (steps(ours), steps(theirs));
    let at = |steps: &[String], at: usize| steps.get(at).cloned().unwrap_or_default();
    let last = ours.iter().position(|step| step == FAILED);
    (0..last.unwrap_or(ours.len().max(theirs.len())))
        .filter(|step| ours.get(*step) != theirs.get(*step))
        .filter(|step| !repeats_assignment(&ours, *step, &at(&theirs, *step)))
        .map(|step| format!("ours   {}\ntheirs {}", at(&ours, step), at(&theirs, step)))
        .collect()
}

/// Whether our `step` differs from `theirs` only in that it tells a member its last assignment again, which the
/// member has not acknowledged. Apache Kafka tells it once, even if that answer may have been lost.
fn repeats_assignment(ours: &[String], step: usize, theirs: &str) -> bool {
    fn told(step: &str) -> Option<(&str, &str)> {
        let (member, _) = step.split_once("ok id=")?.1.split_once(' ')?;
        let (_, assigned) = step.rsplit_once(" assigned=")?;
        (assigned != "null").then_some((member, assigned))
    }
    let Some((member, assigned)) = ours.get(step).and_then(|it| told(it)) else {
        return false;
    };
    let is_to_member = |it: &String| told(it).is_some_and(|(other, _)| other == member);
    let Some(last) = ours[..step].iter().rposition(is_to_member) else {
        return false;
    };
    let acknowledges =
        |it: &String| it.starts_with(&format!("{member} ack")) || it.starts_with("settle");
    // A member of a share group acknowledges by its epoch, so only a step that names an older one counts.
    let (request, _) = ours[step].split_once('\n').unwrap_or_default();
    told(&ours[last]) == Some((member, assigned))
        && !ours[last + 1..=step].iter().any(acknowledges)
        && (!request.contains("share-") || request.contains("epoch="))
        && ours[step].strip_suffix(assigned) == theirs.strip_suffix("null")
}

fn compare(golden: &str, options: &BrokerOptions, scripts: &[&str]) {
    let theirs = Golden::new(&format!("consumer-protocol-{golden}"))
        .answers(|| answers(BrokerKind::ApacheKafka, options, scripts))
        .unwrap_or_else(|error| panic!("{error:#}"));
    for transcript in theirs.values() {
        assert!(
            !transcript.ends_with(FAILED),
            "on Apache Kafka:\n{transcript}"
        );
    }
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let ours = answers(BrokerKind::Highwater, options, scripts);
    assert!(ours.keys().eq(theirs.keys()), "new groups must be recorded");
    let both = ours.iter().zip(theirs.values());
    let found =
        Vec::from_iter(both.filter_map(|((group, ours), theirs)| report(group, ours, theirs)));
    assert!(found.is_empty(), "{}", found.join("\n\n"));
}

#[test]
fn members_are_answered_alike() {
    let scripts = [
        "requests",
        "reconciliation",
        "static_members",
        "assignors",
        "offsets",
    ];
    compare("members", &GroupScript::broker_options(), &scripts);
}

#[test]
fn groups_migrate_alike() {
    compare(
        "migration",
        &GroupScript::broker_options(),
        &["migration", "feature"],
    );
}

#[test]
fn regular_expressions_are_resolved_alike() {
    compare("regexes", &GroupScript::broker_options(), &["regexes"]);
}

#[test]
fn a_policy_of_upgrades_is_kept_alike() {
    let options = GroupScript::broker_options().set(POLICY, "upgrade");
    compare("upgrade-only", &options, &["policies"]);
}

#[test]
fn a_policy_of_downgrades_and_limits_of_size_are_kept_alike() {
    let options = GroupScript::broker_options()
        .set(POLICY, "downgrade")
        .set("group.consumer.assignors", "uniform")
        .set("group.consumer.max.size", 3)
        .set("group.max.size", 1)
        // No batch holds four of the longest names.
        .set("message.max.bytes", 131_072);
    compare("downgrade-only", &options, &["policies", "sizes"]);
}

#[test]
fn a_policy_of_no_migration_is_kept_alike() {
    let options = GroupScript::broker_options().set(POLICY, "disabled");
    compare("no-migration", &options, &["policies"]);
}

#[test]
fn a_classic_group_is_too_large_for_an_upgrade_alike() {
    let options = GroupScript::broker_options().set("group.consumer.max.size", 1);
    compare("one-member", &options, &["large_classic_group"]);
}

#[test]
fn the_protocol_is_switched_off_alike() {
    let options =
        GroupScript::broker_options().set("group.coordinator.rebalance.protocols", "classic");
    compare("switched-off", &options, &["switched_off"]);
}

/// Apache Kafka hands out such partitions at once.
#[test]
fn an_upgrade_amid_a_rebalance_leaves_cooperative_members_their_partitions() {
    on_highwater(&GroupScript::broker_options(), |broker| {
        let mut session = GroupScript::new(broker.address()).unwrap();
        session.run(&script("upgrade_amid_a_rebalance")).unwrap();
    });
}

#[test]
fn a_restart_costs_an_epoch_only_if_a_rack_has_changed() {
    for_each_broker_with(&GroupScript::broker_options(), |broker| {
        let mut session = GroupScript::new(broker.address()).unwrap();
        session
            .run("group racks\ntopic t 2\na join topics=t => epoch=2")
            .unwrap();
        for _ in 0..2 {
            broker.stop().unwrap();
            broker.set_property("broker.rack", "new");
            broker.start_again().unwrap();
            session.move_to(broker.address()).unwrap();
            let answer = session.ask("a beat").unwrap();
            // Only Highwater repeats an assignment after a load.
            let assigned = if broker.is_highwater() {
                "[t:0,1]"
            } else {
                "null"
            };
            assert_eq!(
                answer,
                format!("ok id=a epoch=3 interval=5000 assigned={assigned}")
            );
        }
    });
}
