//! kafka-transactions.sh, and the transactions of kafka-producer-perf-test.sh.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use compat_tests::cluster::{Cluster, ClusterOptions, for_each_cluster};
use compat_tests::http::get;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{TxnProducer, code, list_offsets_request};
use regex::Regex;

use super::frame::{Both, both, create_both, ours, without_numbers};

const LIMIT: Duration = Duration::from_secs(60);

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

fn transactions(cluster: &Cluster, line: &str) -> Both {
    both(cluster, "transactions", &words(line))
}

/// Writes a record that is an hour old to a partition that broker 1 leads.
fn write(cluster: &Cluster, version: i16, producer: &TxnProducer, topic: &str, partition: i32) {
    let now_ms = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_millis() as i64;
    let request = producer.produce(topic, partition, 0, now_ms - 3_600_000);
    eventually(LIMIT, "the record is stored", || {
        let reply = cluster.connect(1).unwrap().call(version, &request).unwrap();
        (reply.responses[0].partition_responses[0].error_code == code::NONE).then_some(())
    });
}

fn wait_for_last_stable_offset(cluster: &Cluster, partition: i32, expected: i64) {
    let request = list_offsets_request("viaours", partition, -1).with_isolation_level(1);
    eventually(LIMIT, "the last stable offset", || {
        let reply = cluster.connect(1).unwrap().call(9, &request).unwrap();
        (reply.topics[0].partitions[0].offset == expected).then_some(())
    });
}

#[track_caller]
fn assert_metrics(cluster: &Cluster, http: &str, expected: &[&str]) {
    if !cluster.is_highwater() {
        return;
    }
    let text = get(http, "/metrics").unwrap().body;
    for sample in expected {
        assert!(
            text.lines().any(|line| line.ends_with(sample)),
            "{sample} in {text}"
        );
    }
}

#[test]
fn hanging_transactions_are_found_and_aborted() {
    let http = &format!("127.0.0.1:{}", free_port().unwrap());
    // Without verification, a write that the coordinator never heard of is stored.
    let options = ClusterOptions::new()
        .set("transaction.partition.verification.enable", false)
        .set_on(1, "http.listeners", http);
    for_each_cluster(&options, |cluster| {
        create_both(cluster, "@", &[&[1, 2][..]; 4]);
        for name in ["viajava", "viaours"] {
            let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), name);
            let mut producer = TxnProducer::start(&mut coordinator, name);
            // Version 12 adds the partition to the transaction; version 11 leaves that to the client.
            for (partition, version) in [(0, 12), (1, 11), (3, 12)] {
                write(cluster, version, &producer, name, partition);
            }
            // A producer that no coordinator knows.
            producer.producer_id.0 = 777_000;
            write(cluster, 11, &producer, name, 2);
        }
        assert_metrics(
            cluster,
            http,
            &[
                "latetransactionscount 8",
                "produceridcount 8",
                "unknowndestinationqueuesize 0",
            ],
        );
        described_alike(cluster);
        refused_alike(cluster);

        assert_eq!(
            hanging(cluster, "--topic viaours"),
            ["viaours-1", "viaours-2"]
        );
        assert_eq!(
            hanging(cluster, "--topic viaours --partition 2"),
            ["viaours-2"]
        );
        assert_eq!(hanging(cluster, "--broker-id 2").len(), 4);
        assert!(hanging(cluster, "--broker-id 3").is_empty());
        assert!(hanging(cluster, "--broker-id 1 --max-transaction-timeout 120").is_empty());
        for (partition, line) in [
            (0, "forceTerminateTransaction --transactionalId @"),
            (1, "abort --topic @ --partition 1 --start-offset 0"),
            (
                2,
                "abort --topic @ --partition 2 --producer-id 777000 --producer-epoch 0 --coordinator-epoch -1",
            ),
        ] {
            wait_for_last_stable_offset(cluster, partition, 0);
            assert_eq!(transactions(cluster, line).same(), "");
            wait_for_last_stable_offset(cluster, partition, 2);
        }
        assert!(hanging(cluster, "--broker-id 1").is_empty());
        assert_metrics(cluster, http, &["latetransactionscount 0"]);
        let ended = transactions(cluster, "describe --transactional-id viaours").same();
        assert!(ended.contains("Empty"), "{ended}");
        let ended =
            transactions(cluster, "describe-producers --topic viaours --partition 1").same();
        assert!(ended.contains("None"), "{ended}");
    });
}

/// The partitions that `find-hanging` names.
fn hanging(cluster: &Cluster, options: &str) -> Vec<String> {
    let minutes = Regex::new(r"\t6\d +\t$").unwrap();
    let printed = transactions(cluster, &format!("find-hanging {options}")).same_after(|text| {
        let mut lines = Vec::from_iter(text.lines().map(|line| minutes.replace(line, "")));
        lines.sort();
        lines.join("\n")
    });
    printed
        .lines()
        .skip(1)
        .map(|row| words(row)[..2].join("-"))
        .collect()
}

fn described_alike(cluster: &Cluster) {
    for (filter, rows) in [
        ("", 2),
        ("--duration-filter 3600000", 0),
        ("--transactional-id-pattern .*ours", 1),
    ] {
        let listed = transactions(cluster, &format!("list {filter}")).same_lines();
        assert_eq!(listed.len(), 1 + rows, "{listed:?}");
    }
    let duration = Regex::new(r"\d+ *\t(viaours-)").unwrap();
    let described = transactions(cluster, "describe --transactional-id viaours")
        .same_after(|text| duration.replace(text, "$1").into_owned());
    assert!(
        described.contains("Ongoing") && described.contains("viaours-3"),
        "{described}"
    );
    for replica in ["", "--broker-id 2"] {
        let line = format!("describe-producers --topic viaours --partition 2 {replica}");
        assert!(transactions(cluster, &line).same().contains("777000"));
    }
}

fn refused_alike(cluster: &Cluster) {
    let abort = |options| {
        transactions(
            cluster,
            &format!("abort --topic viaours --partition 2 {options}"),
        )
    };
    for options in [
        "",
        "--start-offset 9",
        "--producer-id 1",
        "--producer-id 1 --producer-epoch 0",
    ] {
        abort(options).refused();
    }
    abort("--producer-id 777000 --producer-epoch -1 --coordinator-epoch 0")
        .refused_with("Failed to abort");
    transactions(cluster, "find-hanging").refused();
    transactions(cluster, "find-hanging --broker-id 1 --partition 0").refused();
    for (line, text) in [
        ("find-hanging --topic unknown", "Failed to describe"),
        ("describe --transactional-id unknown", "could not be found"),
        (
            "describe-producers --topic viaours --partition 0 --broker-id 3",
            "on broker 3",
        ),
        ("list --transactional-id-pattern (", "regular expression"),
    ] {
        transactions(cluster, line).refused_with(text);
    }
}

#[test]
fn measured_transactions_are_committed_under_both_protocols() {
    for_each_cluster(&ClusterOptions::new(), |cluster| {
        cluster.wait_for_registered_controllers();
        for level in [2, 0] {
            ours(
                cluster,
                "features",
                &words(&format!("downgrade --feature transaction.version={level}")),
            );
            for id in 1..=3 {
                eventually(LIMIT, "the level is known", || {
                    let text = ours(
                        cluster,
                        "features",
                        &["describe", "--node-id", &id.to_string()],
                    );
                    let row = text.lines().find(|row| row.contains("transaction"))?;
                    (words(row)[7] == level.to_string()).then_some(())
                });
            }
            let name = format!("@-{level}");
            create_both(cluster, &name, &[&[1, 2, 3], &[2, 3, 1]]);
            let line = format!(
                "--topic {name} --transactional-id {name} --transaction-duration-ms 20 --num-records 50 --throughput 500 \
                 --payload-monotonic --key-distribution range --record-key-range 9 --reporting-interval 600000"
            );
            both(cluster, "producer-perf-test", &words(&line)).same_after(without_numbers);
            let name = format!("viaours-{level}");
            let line = format!(
                "--topic {name} --from-beginning --isolation-level read_committed --max-messages 50 --timeout-ms 60000"
            );
            let read = ours(cluster, "console-consumer", &words(&line));
            let mut values: Vec<u32> = read.lines().map(|value| value.parse().unwrap()).collect();
            values.sort_unstable();
            assert_eq!(values, Vec::from_iter(0..50));
            let described = ours(
                cluster,
                "transactions",
                &["describe", "--transactional-id", &name],
            );
            let row = words(described.lines().last().unwrap());
            assert!(row[4].ends_with("Commit"), "{described}");
            assert_eq!(row[3] != "0", level == 2, "the epoch: {described}");
        }
    });
}
