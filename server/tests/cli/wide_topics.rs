//! What the short commands cost with many partitions, records and groups, counted in requests and batches.

use std::process::Command;

use highwater_test_cluster::{Coordinated, EmbeddedCluster, Requests, When};

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, stderr};

fn command(cluster: &EmbeddedCluster, line: &str) -> Command {
    let mut command = highwater(&Vec::from_iter(line.split(' ')));
    command.args(["--bootstrap-server", &cluster.bootstrap_servers()]);
    command
}

#[track_caller]
fn run_with(cluster: &EmbeddedCluster, line: &str, input: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, input).unwrap();
    let output = command(cluster, line)
        .stdin(file.reopen().unwrap())
        .run_to_end();
    assert!(output.status.success(), "{line}: {}", stderr(&output));
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
fn run(cluster: &EmbeddedCluster, line: &str) -> String {
    run_with(cluster, line, "")
}

fn requests(cluster: &EmbeddedCluster, api: &str) -> usize {
    cluster.requests().iter().filter(|it| it.api == api).count()
}

#[test]
fn a_large_file_goes_in_batches_as_large_as_its_topic_allows() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    let lines = ("x".repeat(999) + "\n").repeat(2000);
    for (topic, limit, options, batches) in [
        ("large", "1000000", "", 8..=10),
        ("small", "10000", "", 400..=700),
        ("chosen", "1000000", " -X batch.size=50000", 40..=45),
    ] {
        cluster
            .create_topic(topic, Some(1), None, &[("max.message.bytes", limit)])
            .unwrap();
        cluster.clear_requests();
        run_with(
            &cluster,
            &format!("produce {topic} --timeout 600000{options}"),
            &lines,
        );
        let count = requests(&cluster, "Produce");
        assert!(batches.contains(&count), "{topic}: {count}");
        assert_eq!(run(&cluster, &format!("consume {topic} -e")), lines);
    }
}

#[test]
fn more_partitions_than_the_buffer_has_full_batches_get_one_batch_each() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(50), None, &[]).unwrap();
    // The broker may list a partition before it has created the log, and refuses a write until then.
    assert_eq!(run(&cluster, "consume t -e"), "");
    let lines = String::from_iter((0..1000).map(|key| format!("{key}:value\n")));
    run_with(
        &cluster,
        "produce t -K : --timeout 600000 --request-timeout-ms 600000 -X buffer.memory=100000",
        &lines,
    );
    assert_eq!(requests(&cluster, "Produce"), 1);
    assert_eq!(run(&cluster, "consume t -e").lines().count(), 1000);
}

#[test]
fn groups_share_their_requests_to_leaders_and_wait_for_no_other_coordinator() {
    let cluster = EmbeddedCluster::start_with(2, &[("offsets.topic.num.partitions", "4")]).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    cluster.move_leader("t", 0, Some(1)).unwrap();
    for (group, broker) in [("a", 2), ("b", 1), ("c", 1), ("d", 1)] {
        run(
            &cluster,
            &format!("groups reset {group} --create -t t --to-earliest"),
        );
        if cluster.find_coordinator(Coordinated::Group(group)).unwrap() != broker {
            cluster
                .move_coordinator(Coordinated::Group(group), Some(broker))
                .unwrap();
        }
    }
    let groups = |lines: &mut dyn Iterator<Item = String>, count| {
        let rows = lines.filter(|it| it.split_whitespace().nth(1) == Some("t"));
        String::from_iter(rows.take(count).filter_map(|it| it.chars().next()))
    };
    cluster.clear_requests();
    let described = run(&cluster, "consumer-groups --describe --all-groups");
    assert_eq!(groups(&mut described.lines().map(str::to_owned), 9), "abcd");
    assert_eq!(requests(&cluster, "ListOffsets"), 1);

    cluster
        .hold_requests(Requests::of("OffsetFetch").group("a"), When::Before)
        .unwrap();
    let mut describing = Running::spawn(&mut command(&cluster, "groups describe"));
    let mut early = Vec::from_iter(groups(&mut describing.lines(), 3).chars());
    early.sort_unstable();
    assert_eq!(early, ['b', 'c', 'd']);
    cluster.wait_for_held_requests(1).unwrap();
    cluster.release_requests(None).unwrap();
    assert_eq!(groups(&mut describing.lines(), 9), "a");
    assert!(describing.wait().0.success());
}

#[test]
fn topics_are_listed_by_size_and_a_broker_that_is_not_counted_is_named() {
    let cluster = EmbeddedCluster::start(2).unwrap();
    for (topic, replicas, kib) in [("a", 1, 0), ("b", 1, 300), ("c", 2, 200)] {
        cluster
            .create_topic(topic, Some(2), Some(replicas), &[])
            .unwrap();
        run_with(
            &cluster,
            &format!("produce {topic}"),
            &"x".repeat(kib << 10),
        );
    }
    let listed = run(&cluster, "topics list --sizes --exclude-internal");
    assert_eq!(
        listed,
        "TOPIC ONE-REPLICA ALL-REPLICAS\n\
         c     200.1 KiB   400.1 KiB\n\
         b     300.1 KiB   300.1 KiB\n\
         a     0 B         0 B\n"
    );
    cluster.stop_broker(2).unwrap();
    let output = command(&cluster, "topics list c --sizes").run_to_end();
    assert_eq!(output.status.code(), Some(1));
    assert!(stderr(&output).contains("leave out broker 2"), "{output:?}");
    assert!(
        output.stdout.ends_with(b"c     200.1 KiB   200.1 KiB\n"),
        "{output:?}"
    );
}

#[test]
fn a_large_file_is_loaded_although_the_topic_cannot_be_described() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    cluster
        .fail_requests(
            Requests::of("DescribeConfigs"),
            "INVALID_REQUEST",
            When::Before,
        )
        .unwrap();
    let lines = ("x".repeat(999) + "\n").repeat(2000);
    run_with(&cluster, "produce t", &lines);
    assert_eq!(requests(&cluster, "DescribeConfigs"), 1);
    assert_eq!(run(&cluster, "consume t -e"), lines);
}

#[test]
fn a_reset_of_several_groups_tells_which_have_changed() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    run_with(&cluster, "produce t", "one\n");
    for group in ["a", "b", "c"] {
        run(
            &cluster,
            &format!("groups reset {group} --create -t t --to-earliest"),
        );
    }
    let commits = Requests::of("OffsetCommit").group("b");
    cluster
        .fail_requests(commits, "GROUP_AUTHORIZATION_FAILED", When::Before)
        .unwrap();
    let reset = "consumer-groups --reset-offsets --all-groups --all-topics --shift-by 1 --execute";
    let output = command(&cluster, reset).run_to_end();
    assert_eq!(output.status.code(), Some(1));
    assert!(stderr(&output).contains("group b failed"), "{output:?}");
    let rows = String::from_utf8(output.stdout).unwrap();
    let changed = rows
        .lines()
        .filter(|it| it.split_whitespace().nth(1) == Some("t"));
    assert_eq!(String::from_iter(changed.map(|it| &it[..1])), "ac");
}

#[test]
fn a_group_that_cannot_be_described_hides_no_other() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    run_with(&cluster, "produce t", "one\n");
    for group in ["a", "b", "c"] {
        run(
            &cluster,
            &format!("groups reset {group} --create -t t --to-earliest"),
        );
    }
    let fetches = Requests::of("OffsetFetch").group("b");
    cluster
        .fail_requests(fetches, "GROUP_AUTHORIZATION_FAILED", When::Before)
        .unwrap();
    let describe = "consumer-groups --describe --group a --group absent --group b --group c";
    let output = command(&cluster, describe).run_to_end();
    assert_eq!(output.status.code(), Some(1));
    assert!(stderr(&output).contains("describe group b:"), "{output:?}");
    let rows = String::from_utf8(output.stdout).unwrap();
    let described = rows
        .lines()
        .filter(|it| it.split_whitespace().nth(1) == Some("t"));
    assert_eq!(String::from_iter(described.map(|it| &it[..1])), "ac");
}
