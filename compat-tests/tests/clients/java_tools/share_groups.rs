//! kafka-share-groups.sh and kafka-console-share-consumer.sh. The members that are described are raw requests, so that
//! ids and epochs stand still.

use compat_tests::broker::Broker;
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::raw::GroupScript;

use super::consumer_protocol::{printed, table};
use crate::support::{tool, until_seen};

const GROUPS: &str = "
    group idle
    queue 2
    produce 10
    produce 4 at=idle:1

    group busy
    queue 1
    produce 10
    a share-join
    a ShareFetch
    a ShareAcknowledge 1-3:accept => busy:0 ok

    group other
    a join topics=busy
";

fn rows(broker: &Broker, args: &str) -> Vec<String> {
    table(broker, "share-groups", args)
}

#[track_caller]
fn says(broker: &Broker, args: &str, wanted: &str) {
    let said = printed(broker, "share-groups", args).join("\n");
    assert!(said.contains(wanted), "{args}:\n{said}");
}

fn listed_and_described(broker: &Broker) {
    let mut listed = printed(broker, "share-groups", "--list");
    listed.sort();
    assert_eq!(listed, ["busy", "idle"]);
    assert_eq!(
        rows(broker, "--list --state"),
        ["busy Stable", "idle Empty"]
    );
    assert_eq!(rows(broker, "--list --state empty"), ["idle Empty"]);
    assert_eq!(
        table(broker, "groups", "--list --share"),
        ["busy Share share", "idle Share share"]
    );
    let describe = |args: &str| rows(broker, &format!("--describe --group {args}"));
    assert_eq!(describe("busy"), ["busy busy 0 0 7"]);
    assert_eq!(describe("busy --offsets --verbose"), ["busy busy 0 0 0 7"]);
    assert_eq!(describe("idle"), ["idle idle 0 - -", "idle idle 1 - -"]);
    assert_eq!(describe("busy --members"), ["busy a /127.0.0.1 a 1 busy:0"]);
    assert_eq!(
        describe("busy --members --verbose"),
        ["busy a /127.0.0.1 a 1 5 busy:0"]
    );
    let coordinator = broker.bootstrap();
    assert_eq!(
        describe("busy --state --verbose"),
        [format!("busy {coordinator} (1) Stable 5 5 1")]
    );
    says(
        broker,
        "--describe --group other",
        "Group other is not a share group",
    );
    says(broker, "--describe --group absent", "absent not found");
}

fn reset(broker: &Broker) {
    let reset = |args: &str| rows(broker, &format!("--reset-offsets --group idle {args}"));
    let described = || rows(broker, "--describe --group idle");
    assert_eq!(
        reset("--topic idle --to-latest --execute"),
        ["idle idle 0 10", "idle idle 1 4"]
    );
    assert_eq!(described(), ["idle idle 0 10 0", "idle idle 1 4 0"]);
    assert_eq!(
        reset("--all-topics --to-earliest --dry-run"),
        ["idle idle 0 0", "idle idle 1 0"]
    );
    assert_eq!(
        reset("--topic idle:0 --to-offset 6 --execute"),
        ["idle idle 0 6"]
    );
    assert_eq!(described(), ["idle idle 0 6 4", "idle idle 1 4 0"]);
    says(
        broker,
        "--reset-offsets --group busy --topic busy --to-earliest --execute",
        "not empty",
    );
}

fn consumed(broker: &Broker) {
    let consume = |args: &str| {
        let args = format!(
            "--topic idle --group idle --formatter-property print.offset=true --formatter-property print.delivery=true --formatter-property print.value=false {args}"
        );
        let out = tool(
            broker,
            "console-share-consumer",
            &Vec::from_iter(args.split(' ')),
        );
        out.replace('\t', " ")
    };
    let lag_is = |lag: &str| {
        let lag_of_first = || {
            rows(broker, "--describe --group idle")[0]
                .rsplit(' ')
                .next()
                .map(str::to_owned)
        };
        until_seen(lag_of_first, Some(lag.to_owned()));
    };
    assert_eq!(
        consume("--release --max-messages 2"),
        "Offset:6 Delivery:1\nOffset:7 Delivery:1\n"
    );
    lag_is("4");
    assert_eq!(
        consume("--reject --max-messages 1"),
        "Offset:6 Delivery:2\n"
    );
    lag_is("3");
    assert_eq!(
        consume("--max-messages 3"),
        "Offset:7 Delivery:3\nOffset:8 Delivery:3\nOffset:9 Delivery:3\n"
    );
    lag_is("0");
    until_seen(|| rows(broker, "--list --state empty"), ["idle Empty"]);
}

fn deleted(broker: &Broker) {
    says(
        broker,
        "--delete-offsets --group busy --topic busy",
        "not empty",
    );
    assert_eq!(
        rows(broker, "--delete-offsets --group idle --topic idle"),
        ["idle Successful"]
    );
    says(
        broker,
        "--describe --group idle",
        "has no offset information",
    );
    says(broker, "--delete --group busy", "not EMPTY");
    says(broker, "--delete --group idle", "was successful");
    assert_eq!(printed(broker, "share-groups", "--list"), ["busy"]);
}

#[test]
fn share_groups_are_described_reset_consumed_and_deleted() {
    let options = GroupScript::share_broker_options();
    for_each_broker_with(&options, |broker| {
        let mut script = GroupScript::new(broker.address()).unwrap();
        script.run(GROUPS).unwrap();
        script
            .run("group idle\nset share.heartbeat.interval.ms=200")
            .unwrap();
        listed_and_described(broker);
        reset(broker);
        consumed(broker);
        deleted(broker);
    });
}
