//! The same requests to both brokers, compared field by field. Apache Kafka's answers are in `golden/responses.txt`.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::golden::Golden;
use compat_tests::raw::TxnProducer;
use kafka_protocol::messages::ApiKey;
use regex::Regex;

use crate::requests::{Subject, latest, variants};
use crate::support::{
    NOW_MS, batch, connect, create_topic, produce_ok, wait_for_coordinator,
    wait_for_share_coordinator, wait_for_transaction_coordinator,
};
use crate::versions::SERVED;

/// Records have the same time in every run, so that fetched bytes can be compared with recorded ones.
const TIMESTAMP: i64 = 1_700_000_000_000;

/// Where the two may differ: API, name of the request (or a `*`), field (or a `*`), and why.
const KNOWN_DIFFERENCES: &[(ApiKey, &str, &str, &str)] = &[
    (
        ApiKey::ApiVersions,
        "*",
        "*",
        "each broker lists its own APIs and features; api_versions.rs looks at them",
    ),
    (
        ApiKey::DescribeProducers,
        "unknown partition",
        "error_message",
        "ours says so in words",
    ),
    (
        ApiKey::DescribeConfigs,
        "broker, some",
        "theirs value: Some(\"3000\")",
        "Kafka's default of group.initial.rebalance.delay.ms",
    ),
    (
        ApiKey::DescribeConfigs,
        "broker, some",
        "ours   value: Some(\"150\")",
        "our default of it",
    ),
    (
        ApiKey::DescribeQuorum,
        "*",
        "*",
        "offsets, times and directory ids of the quorum are each broker's own",
    ),
    (
        ApiKey::DescribeLogDirs,
        "all",
        "partition_size",
        "internal topics hold records of other sizes",
    ),
    (
        ApiKey::ShareFetch,
        "opens",
        "ours has",
        "ours names a partition that is new in the session also if no record is asked for",
    ),
];

/// Makes what the requests are about.
pub(crate) fn subject(broker: &Broker, name: &str) -> Subject {
    subject_at(broker, name, *NOW_MS)
}

pub(crate) fn subject_at(broker: &Broker, name: &str, timestamp: i64) -> Subject {
    let topic = format!("{name}-topic");
    let topic_id = create_topic(broker, &topic, 2);
    for (empty, partitions) in [("compare-empty", 1), ("compare-grows", 1)] {
        create_topic(broker, empty, partitions);
    }
    let mut connection = connect(broker);
    for _ in 0..3 {
        produce_ok(
            &mut connection,
            &topic,
            0,
            batch(2).at(timestamp, &[]).encode(),
        );
    }
    let group = format!("{name}-group");
    wait_for_coordinator(broker, &group);
    broker.wait_until_served(&topic, 2);
    wait_for_transaction_coordinator(broker);
    wait_for_share_coordinator(broker, &format!("{group}-stored"), topic_id);
    Subject {
        producer: TxnProducer::start(&mut connection, name),
        topic,
        topic_id,
        group,
        timestamp,
    }
}

/// Puts a fixed word in place of what differs from run to run.
fn normalised(reply: &str) -> String {
    static REPLACED: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
        [
            // No text of an error is compared, only whether there is one.
            (
                r#"error_message: Some\("([^"\\]|\\.)*"\)"#,
                "error_message: Some(text)",
            ),
            (
                r#"batch_index_error_message: Some\("([^"\\]|\\.)*"\)"#,
                "batch_index_error_message: Some(text)",
            ),
            (
                "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
                "UUID",
            ),
            (r#"cluster_id: (Some\()?"[^"]*""#, "cluster_id: CLUSTER"),
            (r#"log_dir: "[^"]*""#, "log_dir: DIR"),
            ("(total|usable)_bytes: [0-9]+", "${1}_bytes: SOME"),
            ("port: [1-9][0-9]*", "port: PORT"),
            ("start_time_ms: [0-9]+", "start_time_ms: SOME"),
            ("throttle_time_ms: [0-9]+", "throttle_time_ms: ANY"),
            (
                "endpoint_information_epoch: -?[0-9]+",
                "endpoint_information_epoch: ANY",
            ),
            ("session_id: [1-9-][0-9]*", "session_id: SESSION"),
            (
                r"producer_id: (ProducerId\([0-9]+\)|[0-9]+)",
                "producer_id: SOME",
            ),
            (r"(, )?unknown_tagged_fields: \{\}", ""),
        ]
        .into_iter()
        .map(|(pattern, with)| (Regex::new(pattern).expect("a valid pattern"), with))
        .collect()
    });
    let mut text = reply.to_owned();
    for (pattern, with) in REPLACED.iter() {
        text = pattern.replace_all(&text, *with).into_owned();
    }
    text
}

/// One field a piece, without the brackets that close after it: they depend on the order of a list.
fn fields(reply: &str) -> Vec<String> {
    (reply.strip_suffix(')').unwrap_or(reply))
        .replace(", ", ",\n")
        .replace("[", "[\n")
        .lines()
        .map(|piece| piece.trim_end_matches([' ', '}', ']', ',']).to_owned())
        .collect()
}

/// The answers of one broker: API, version, request, reply.
fn answers(broker: &Broker) -> Vec<(String, i16, &'static str, String)> {
    let on = subject_at(broker, "compare", TIMESTAMP);
    let mut connection = connect(broker);
    let mut out = Vec::new();
    for (key, min, max) in SERVED {
        for version in *min..=*max {
            for (name, request) in variants(*key, version, &on) {
                let what = format!("{} {key:?} v{version} {name}", broker.kind());
                connection.send_kind(*key, version, &request).expect(&what);
                let frame = connection.read_frame().expect(&what).expect(&what);
                let reply = frame.decode_kind(*key, version).expect(&what);
                let reply = normalised(&format!("{reply:?}"));
                out.push((format!("{key:?}"), version, name, reply));
            }
        }
    }
    for each in latest::questions(&on) {
        let reply = normalised(&each.ask(&mut connection));
        out.push((each.api.to_owned(), each.version, each.name, reply));
    }
    out
}

/// Lines that one side has and the other has not, as sets: the order of topics, groups and
/// configuration entries is free in the protocol.
fn difference(ours: &[String], theirs: &[String]) -> Vec<String> {
    let (a, b): (BTreeSet<_>, BTreeSet<_>) = (ours.iter().collect(), theirs.iter().collect());
    let mut out: Vec<String> = a
        .difference(&b)
        .map(|line| format!("  ours   {line}"))
        .collect();
    out.extend(b.difference(&a).map(|line| format!("  theirs {line}")));
    if out.is_empty() && ours.len() != theirs.len() {
        out.push(format!(
            "  ours has {} fields, theirs {}",
            ours.len(),
            theirs.len()
        ));
    }
    out
}

fn is_known(api: &str, name: &str, line: &str) -> bool {
    KNOWN_DIFFERENCES.iter().any(|(k, n, field, _)| {
        format!("{k:?}") == api
            && (*n == "*" || *n == name)
            && (*field == "*" || line.contains(field))
    })
}

#[test]
fn both_brokers_answer_the_same_field_by_field() {
    // Retention would delete records that old.
    let options = BrokerOptions::new()
        .set("log.initial.task.delay.ms", 3_600_000)
        // Unless it is set, ours tells a group that has just changed a shorter one.
        .set("group.consumer.heartbeat.interval.ms", 5000)
        .set("group.share.heartbeat.interval.ms", 5000)
        .set("group.streams.heartbeat.interval.ms", 5000)
        .set("group.initial.rebalance.delay.ms", 0)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 2);
    let start = |kind: BrokerKind| Broker::start(kind, options.clone()).expect("the broker starts");
    let question = |api: &str, version: i16, name: &str| format!("{api} v{version}, {name}");
    let theirs = Golden::new("responses").answers(|| {
        let answers = answers(&start(BrokerKind::ApacheKafka)).into_iter();
        answers
            .map(|(api, version, name, reply)| (question(&api, version, name), reply))
            .collect()
    });
    let theirs = theirs.unwrap_or_else(|error| panic!("{error:#}"));
    let ours = answers(&start(BrokerKind::Highwater));
    assert_eq!(ours.len(), theirs.len(), "new requests must be recorded");
    let mut found = Vec::new();
    for (api, version, name, ours) in &ours {
        let question = question(api, *version, name);
        let theirs = theirs
            .get(&question)
            .unwrap_or_else(|| panic!("{question} is not recorded"));
        let lines: Vec<String> = difference(&fields(ours), &fields(&normalised(theirs)))
            .into_iter()
            .filter(|line| !is_known(api, name, line))
            .collect();
        if !lines.is_empty() {
            found.push(format!("{question}:\n{}", lines.join("\n")));
        }
    }
    assert!(
        found.is_empty(),
        "{} answers differ:\n{}",
        found.len(),
        found.join("\n")
    );
}
