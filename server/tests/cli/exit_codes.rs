//! A command exits with 1 if something was refused or a list is incomplete, and only then.

use highwater_test_cluster::{Coordinated, EmbeddedCluster, Requests, When};

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, tool};
use super::short_forms::Broker;

#[track_caller]
fn assert_code(cluster: &EmbeddedCluster, line: &str, code: i32) {
    let mut command = highwater(&Vec::from_iter(line.split(' ')));
    let output = command
        .args(["-b", &cluster.bootstrap_servers()])
        .run_to_end();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
}

#[test]
fn a_refusal_fails_the_command_that_otherwise_succeeds() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    let reset = "--reset-offsets --topic t --to-earliest --execute";
    #[rustfmt::skip]
    let cases = [
        ("Produce", "INVALID_RECORD", "producer-perf-test --topic t --num-records 1 --throughput -1 --record-size 1"),
        ("ListOffsets", "TOPIC_AUTHORIZATION_FAILED", "get-offsets --topic t"),
        ("OffsetCommit", "GROUP_AUTHORIZATION_FAILED", &format!("consumer-groups --group g {reset}")),
        ("ListGroups", "CLUSTER_AUTHORIZATION_FAILED", "consumer-groups --list"),
        ("ListGroups", "CLUSTER_AUTHORIZATION_FAILED", "share-groups --list"),
        ("OffsetFetch", "GROUP_AUTHORIZATION_FAILED", "consumer-groups --describe --group g"),
        ("OffsetDelete", "GROUP_AUTHORIZATION_FAILED", "consumer-groups --delete-offsets --group g --topic t"),
        ("OffsetDelete", "GROUP_AUTHORIZATION_FAILED", "streams-groups --delete-offsets --group g --input-topic t"),
        ("DeleteGroups", "NON_EMPTY_GROUP", "consumer-groups --delete --group g"),
        ("AlterShareGroupOffsets", "GROUP_AUTHORIZATION_FAILED", &format!("share-groups --group s {reset}")),
        ("DeleteShareGroupOffsets", "NON_EMPTY_GROUP", "share-groups --delete-offsets --group s --topic t"),
        ("DeleteGroups", "NON_EMPTY_GROUP", "share-groups --delete --group s"),
    ];
    for (api, error, line) in cases {
        let requests = Requests::of(api).count(1000);
        cluster
            .fail_requests(requests, error, When::Before)
            .unwrap();
        assert_code(&cluster, line, 1);
        cluster.clear_request_faults();
        assert_code(&cluster, line, 0);
    }
}

#[test]
fn a_part_that_is_refused_fails_the_command_after_the_rest_is_done() {
    let broker = Broker::start("--topic t:2 --topic other");
    broker.run_with("produce t -p 0", b"a\nb\n");
    let offsets = r#"{"partitions": [{"topic": "t", "partition": 0, "offset": 1}, {"topic": "t", "partition": 1, "offset": 9}]}"#;
    let output = broker.try_with(
        "delete-records --offset-json-file input",
        offsets.as_bytes(),
    );
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_eq!(broker.run("consume t -e"), "b\n");

    let reset = "--reset-offsets --topic t --to-earliest --execute";
    broker.run(&format!("share-groups --group s {reset}"));
    broker.assert_fails(&format!("consumer-groups --group s {reset}"), "Error: ");
    broker.assert_fails("topics describe t,absent", "Topic: t");
    broker.assert_fails("topics delete other,absent", "Deleted topic other.");
}

#[test]
fn what_is_already_as_asked_is_no_failure() {
    let broker = Broker::start("--topic t --topic other");
    for line in [
        "consumer-groups --describe --group absent",
        "consumer-groups --delete --group absent",
        "consumer-groups --delete-offsets --group absent --topic t",
        "share-groups --describe --group absent",
        "share-groups --delete --group absent",
        "share-groups --delete-offsets --group absent --topic t",
        "streams-groups --delete --group absent",
        "streams-groups --delete-offsets --group absent --input-topic t",
        "leader-election --election-type preferred --topic t --partition 0",
        "console-consumer --topic t --timeout-ms 1",
        "topics create t --if-not-exists",
        "topics delete other,absent --if-exists",
        "topics list t,absent",
    ] {
        broker.run(line);
    }
}

#[test]
fn a_missing_coordinator_fails_only_the_commands_that_need_it() {
    let settings = [
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "2"),
    ];
    let cluster = EmbeddedCluster::start_with(2, &settings).unwrap();
    let server = cluster.bootstrap_servers();
    tool(&server, "topics create t --replica-assignment 1").unwrap();
    // These names belong to different partitions.
    let mut groups = ["a", "b"];
    groups.sort_by_cached_key(|id| {
        tool(
            &server,
            &format!("groups reset {id} --create -t t --to-latest"),
        )
        .unwrap();
        cluster.find_coordinator(Coordinated::Group(id)).unwrap()
    });
    let [kept, lost] = groups;
    let needy = [
        "groups list",
        "groups describe",
        &format!("groups describe {lost}"),
        "groups --list",
        "consumer-groups --list",
        "consumer-groups --describe --all-groups",
        "share-groups --list",
        &format!("share-groups --delete --group {lost}"),
        "streams-groups --list",
        "configs --describe --entity-type groups",
    ];
    for line in needy {
        assert_code(&cluster, line, 0);
    }
    cluster.stop_broker(2).unwrap();
    for line in needy {
        assert_code(&cluster, line, 1);
    }
    for line in [
        format!("configs --describe --group {kept}"),
        format!("groups describe {kept}"),
        format!("groups reset {kept} --to-earliest"),
        format!("groups delete {kept}"),
    ] {
        assert_code(&cluster, &line, 0);
    }
}

#[test]
fn a_broker_that_does_not_answer_leaves_the_replicas_incomplete() {
    let cluster = EmbeddedCluster::start(2).unwrap();
    assert_code(&cluster, "replicas", 0);
    let requests = Requests::of("DescribeCluster").broker(2).count(1000);
    cluster.disconnect_requests(requests, When::Before).unwrap();
    assert_code(&cluster, "replicas", 1);
    cluster.clear_request_faults();
}

#[test]
fn an_acknowledgement_that_comes_too_late_fails_the_share_consumer() {
    let settings = [
        ("group.share.min.record.lock.duration.ms", "1000"),
        ("group.share.record.lock.duration.ms", "1000"),
    ];
    let cluster = EmbeddedCluster::start_with(1, &settings).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    let server = cluster.bootstrap_servers();
    for line in [
        "producer-perf-test --topic t --num-records 1 --throughput -1 --record-size 1",
        "share-groups --group s --reset-offsets --topic t --to-earliest --execute",
    ] {
        tool(&server, line).unwrap();
    }
    let line = format!("console-share-consumer -b {server} --topic t --group s --max-messages 1");
    let consume = |line: &str| Running::spawn(&mut highwater(&Vec::from_iter(line.split(' '))));
    cluster
        .hold_requests(Requests::of("ShareAcknowledge"), When::Before)
        .unwrap();
    let mut late = consume(&line);
    cluster.wait_for_held_requests(1).unwrap();
    // It gets the record once the lock of the first has expired. If it accepted it, the late one would change nothing.
    consume(&format!("{line} --release")).line();
    cluster.release_requests(None).unwrap();
    let output = late.output();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}
