//! kafka-share-groups.sh and kafka-console-share-consumer.sh.

use std::net::TcpListener;
use std::process::Stdio;

use compat_tests::cluster::{Cluster, for_each_shared_cluster};
use compat_tests::own_tools;
use compat_tests::process::{poll, wait_for_exit};

use super::consumer_protocol::{PATIENCE, call, lines_of, words};
use super::frame::{both_plain, file_of, ours, path};
use super::groups::produce;

const GROUPS: &str = "share-groups";
const CONSUMER: &str = "console-share-consumer";

/// Waits until Highwater's `share-groups` prints a row that ends so.
#[track_caller]
fn wait_for_row(cluster: &Cluster, args: &str, end: &str) {
    let rows = || lines_of("sg-")(&ours(cluster, GROUPS, &words(args)));
    let has_it = || rows().lines().any(|row| row.ends_with(end)).then_some(());
    assert!(poll(PATIENCE, has_it).is_some(), "{}", rows());
}

#[test]
fn wrong_options_are_refused_alike() {
    // It never answers.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let refused = |tool, args: &str| {
        let args = format!("--bootstrap-server {address} {args}");
        both_plain(tool, &words(&args), b"")
    };
    for args in [
        "--group g",
        "--list --members",
        "--list --group g",
        "--describe",
        "--describe --group g --members --state",
        "--describe --group g --state stable",
        "--delete",
        "--delete --group g --all-groups",
        "--delete --group g --topic t",
        "--delete-offsets --group g",
        "--reset-offsets --group g",
        "--reset-offsets --dry-run --execute",
        "--reset-offsets --dry-run --all-groups",
        "--reset-offsets --dry-run --group g",
        "--reset-offsets --dry-run --group g --topic t",
        "--reset-offsets --dry-run --group g --topic t --from-file f",
        "--reset-offsets --dry-run --group g --topic t --to-latest --to-offset 1",
    ] {
        let both = refused(GROUPS, args);
        match args {
            // Apache Kafka's tool ends with a stack trace.
            "--list --members" => both.refused_with("are unavailable"),
            _ => drop(both.refused()),
        }
    }
    refused(CONSUMER, "--group g").refused();
    refused(CONSUMER, "--topic t --reject --release").refused();
    refused(
        CONSUMER,
        "--topic t --command-property auto.offset.reset=earliest",
    )
    .refused_with("cannot be set when using a share group");
}

#[test]
fn records_are_shared_and_groups_are_shown_and_changed_alike() {
    for_each_shared_cluster(|cluster| {
        cluster.create_topic("sg-t", &[&[1, 2], &[2, 3], &[3, 1]], &[]);
        produce(cluster, "sg-t", &["a", "b", "c", "d", "e", "f"]);
        let groups = |args: &str| call(cluster, GROUPS, args);
        let reset = |args: &str| groups(&format!("--reset-offsets --group sg-@ {args}"));
        let rewind = "--topic sg-t --to-earliest --execute";
        assert_eq!(reset(rewind).same_lines().len(), 5);
        let read = "--topic sg-t --group sg-@ --max-messages 6 --timeout-ms 100000 --property print.delivery=true";
        let printed = call(cluster, CONSUMER, read).same_lines();
        assert_eq!(printed[0], "Delivery:1\tvalue a");
        assert_eq!(printed.len(), 7, "with the line about --property");

        let group = "--group sg-viaours";
        let describe = |form: &str| groups(&format!("--describe {group} {form}"));
        let lags = lines_of("sg-")(&describe("--verbose").same());
        assert_eq!(
            lags.lines().filter(|it| it.ends_with(" 0")).count(),
            3,
            "{lags}"
        );
        assert_eq!(describe("--members").same(), "");
        assert!(describe("--state").same().contains("Empty"));
        assert!(
            groups("--describe --group sg-none")
                .same()
                .contains("GroupIdNotFoundException")
        );

        let args = format!(
            "--bootstrap-server {} --topic sg-t {group}",
            cluster.bootstrap()
        );
        let mut command = own_tools::command(CONSUMER).unwrap();
        // It ends by itself if the test fails.
        command
            .args(words(&args))
            .args(["--max-messages", "1", "--timeout-ms", "120000"]);
        let mut member = command
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        wait_for_row(
            cluster,
            &format!("--describe {group} --members"),
            "sg-t:0,1,2",
        );
        for form in ["", "--members", "--members --verbose", "--state --verbose"] {
            describe(form).same();
        }
        let listed = groups("--list --state stable").same_after(lines_of("sg-"));
        assert_eq!(listed, "sg-viaours Stable");
        groups("--list").same_after(lines_of("sg-"));
        let listed = call(cluster, "groups", "--list --share").same_after(lines_of("sg-"));
        assert_eq!(listed, "sg-viajava Share share\nsg-viaours Share share");
        groups(&format!("--reset-offsets {group} {rewind}")).refused();
        assert!(
            groups(&format!("--delete {group}"))
                .only_ours_fails()
                .same()
                .contains("not EMPTY")
        );
        assert!(
            groups(&format!("--delete-offsets {group} --topic sg-t"))
                .only_ours_fails()
                .same()
                .contains("Error: ")
        );
        produce(cluster, "sg-t", &["g"]);
        wait_for_exit(&mut member, "the share consumer");
        assert_eq!(member.wait_with_output().unwrap().stdout, b"value g\n");

        let plan = file_of("sg-t,0,1\nsg-t,2,99\n");
        for args in [
            "--all-topics --to-latest --execute",
            "--all-topics --to-current --dry-run --export",
            "--topic sg-t:1 --to-offset 1 --dry-run",
            "--topic sg-t --to-datetime 2020-01-01T00:00:00.000 --dry-run",
            &format!("--from-file {} --execute", path(&plan)),
        ] {
            reset(args).same_lines();
        }
        for args in [
            "--topic sg-t:7 --to-offset 1 --dry-run",
            "--topic sg-none --to-latest --dry-run",
            "--topic sg-none:0 --to-latest --dry-run",
        ] {
            reset(args).only_ours_fails().same_lines();
        }
        groups("--describe --group sg-@").same();
        let deleted = groups("--delete-offsets --group sg-@ --topic sg-t --topic sg-none")
            .only_ours_fails()
            .same();
        assert!(deleted.contains("Successful"), "{deleted}");
        assert!(
            groups("--describe --group sg-@")
                .same()
                .contains("no offset information")
        );
        let deleted = groups("--delete --group sg-@ --group sg-none").same();
        assert!(deleted.contains("successfully: 'sg-@'"), "{deleted}");
    });
}
