//! Apache Kafka's tools on groups of the consumer protocol (KIP-848) beside classic ones. The members are raw requests,
//! so that ids, epochs and states stand still.

use compat_tests::broker::Broker;
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::raw::GroupScript;

use super::{refused, rows};
use crate::support::{tool, try_tool, until_seen};

const GROUPS: &str = "
    topic t 2
    topic u 1
    group classic
    c JoinGroup topics=t
    c SyncGroup c@t:0,1 => ok
    group mixed
    n join topics=t instance=i1
    c JoinGroup topics=u id=c
    c SyncGroup => ok
    settle
    n commit t:0 offset=0 => ok
    group revoking
    a join topics=t
    b join topics=t
    a beat => assigned=[t:0]
";

/// Both outputs, as rows of words with single spaces. Some refusals end with status 0.
pub(super) fn printed(broker: &Broker, name: &str, args: &str) -> Vec<String> {
    let run = try_tool(broker, name, &Vec::from_iter(args.split(' ')), b"");
    let all = format!("{}{}", run.err, run.out);
    rows(&all).iter().map(|row| row.join(" ")).collect()
}

/// The rows under the header, in order.
pub(super) fn table(broker: &Broker, name: &str, args: &str) -> Vec<String> {
    let out = tool(broker, name, &Vec::from_iter(args.split(' ')));
    let mut rows = Vec::from_iter(rows(&out)[1..].iter().map(|row| row.join(" ")));
    rows.sort();
    rows
}

fn listed(broker: &Broker) {
    let list = |args| table(broker, "consumer-groups", args);
    assert_eq!(
        list("--list --type --state"),
        [
            "classic Classic Stable",
            "mixed Consumer Stable",
            "revoking Consumer Reconciling"
        ]
    );
    assert_eq!(list("--list --type classic"), ["classic Classic"]);
    assert_eq!(
        list("--list --state reconciling,assigning"),
        ["revoking Reconciling"]
    );
    assert_eq!(
        list("--list --type consumer --state stable"),
        ["mixed Consumer Stable"]
    );
    assert_eq!(
        table(broker, "groups", "--list"),
        [
            "classic Classic consumer",
            "mixed Consumer consumer",
            "revoking Consumer consumer"
        ]
    );
    assert_eq!(
        table(broker, "groups", "--list --group-type consumer"),
        ["mixed Consumer consumer", "revoking Consumer consumer"]
    );
}

fn described(broker: &Broker) {
    let describe = |args| {
        table(
            broker,
            "consumer-groups",
            &format!("--describe --group {args}"),
        )
    };
    assert_eq!(
        describe("revoking --members --verbose"),
        [
            "revoking a /127.0.0.1 a 2 2 t:0,1 3 t:0",
            "revoking b /127.0.0.1 b 0 3 - 3 t:1"
        ]
    );
    assert_eq!(
        describe("mixed --members --verbose"),
        [
            "mixed c /127.0.0.1 c 1 3 u:0 3 u:0 false",
            "mixed n i1 /127.0.0.1 n 2 3 t:0,1 3 t:0,1 true"
        ]
    );
    let coordinator = format!("{} (1)", broker.bootstrap());
    assert_eq!(
        describe("revoking --state --verbose"),
        [format!("revoking {coordinator} range Reconciling 3 3 2")]
    );
    assert_eq!(
        describe("classic --state --verbose"),
        [format!("classic {coordinator} range Stable - - 1")]
    );
    assert_eq!(
        describe("mixed"),
        [
            "mixed t 0 0 0 0 n /127.0.0.1 n",
            "mixed t 1 - 0 - n /127.0.0.1 n",
            "mixed u 0 - 0 - c /127.0.0.1 c"
        ]
    );
}

fn configured(broker: &Broker, script: &mut GroupScript) {
    let entity = "--entity-type groups --entity-name revoking";
    let configs = |args| printed(broker, "configs", &format!("{entity} {args}"));
    assert_eq!(
        configs("--alter --add-config consumer.heartbeat.interval.ms=7000"),
        ["Completed updating config for group revoking."]
    );
    let header = "Dynamic configs for group revoking are:";
    until_seen(
        || configs("--describe"),
        [
            header,
            "consumer.heartbeat.interval.ms=7000 sensitive=false synonyms={DYNAMIC_GROUP_CONFIG:\
             consumer.heartbeat.interval.ms=7000, STATIC_BROKER_CONFIG:group.consumer.heartbeat.interval.ms=5000, \
             DEFAULT_CONFIG:group.consumer.heartbeat.interval.ms=5000}",
        ],
    );
    script
        .run("group revoking\nb beat ~> interval=7000")
        .unwrap();
    let all = printed(broker, "configs", "--entity-type groups --describe");
    assert!(all.iter().any(|row| row == header), "{all:?}");

    let too_long = format!("{entity} --alter --add-config consumer.heartbeat.interval.ms=15001");
    refused(
        broker,
        "configs",
        &Vec::from_iter(too_long.split(' ')),
        "InvalidConfigurationException",
    );
    configs("--alter --delete-config consumer.heartbeat.interval.ms");
    until_seen(|| configs("--describe"), [header]);
    script.ask("b beat ~> interval=5000").unwrap();
}

fn emptied_reset_and_deleted(broker: &Broker, script: &mut GroupScript) {
    let groups = |args| printed(broker, "consumer-groups", &format!("--group mixed {args}"));
    let says = |args, wanted| {
        let all = groups(args).join("\n");
        assert!(all.contains(wanted), "{args}: {all}");
    };
    let reset = "--reset-offsets --to-earliest --topic t:1 --execute";
    says(
        reset,
        "Assignments can only be reset if the group 'mixed' is inactive",
    );
    says("--delete", "GroupNotEmptyException");
    says(
        "--delete-offsets --topic t",
        "GroupSubscribedToTopicException",
    );

    // What the admin client sends to remove members.
    script
        .run("group mixed\nLeaveGroup c /i1\ndescribe => state=Empty")
        .unwrap();
    assert_eq!(
        groups(reset),
        ["GROUP TOPIC PARTITION NEW-OFFSET", "mixed t 1 0"]
    );
    says("--delete-offsets --topic t:0", "t 0 Successful");
    assert_eq!(groups("--describe")[2..], ["mixed t 1 0 0 0 - - -"]);
    says(
        "--delete",
        "Deletion of requested consumer groups ('mixed') was successful.",
    );
    says("--describe", "Group mixed not found.");
}

#[test]
fn groups_of_both_kinds_are_listed_described_configured_and_deleted() {
    for_each_broker_with(&GroupScript::broker_options(), |broker| {
        let mut script = GroupScript::new(broker.address()).unwrap();
        script.run(GROUPS).unwrap();
        listed(broker);
        described(broker);
        configured(broker, &mut script);
        emptied_reset_and_deleted(broker, &mut script);
    });
}
