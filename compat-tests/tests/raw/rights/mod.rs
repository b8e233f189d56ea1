//! What clients with some rights are answered. Apache Kafka's answers are in `golden/rights*.txt`.

mod acl;
mod forwarding;
mod latest;
mod random;
mod replies;
mod requests;
mod scenarios;
pub(crate) mod secured;
mod table;

use std::collections::BTreeSet;

use compat_tests::broker::BrokerKind;
use compat_tests::each_broker::{selected_brokers, turn};
use compat_tests::golden::{Answers, Golden};

/// Where the two may differ: the API, a text of one, and the other's.
const KNOWN_DIFFERENCES: [(&str, &str, &str); 3] = [
    // Apache Kafka tells the id of a topic to a client that has no right on it.
    (
        "AlterShareGroupOffsets",
        "SOME, partitions: [AlterShareGroupOffsetsResponsePartition { partition_index: 0, error_code: 29",
        "NIL, partitions: [AlterShareGroupOffsetsResponsePartition { partition_index: 0, error_code: 29",
    ),
    (
        "DescribeShareGroupOffsets",
        "error_code: 30, error_message: Some(\"Group authorization failed.\")",
        "error_code: 30",
    ),
    // Ours names a partition that is new in the session also if no record is asked for.
    (
        "ShareFetch",
        "ShareFetchableTopicResponse { topic_id: SOME, partitions: [PartitionData { partition_index: 0, error_code: 0, \
         acknowledge_error_code: 0, acknowledge_error_message: None, current_leader: LeaderIdAndEpoch { leader_id: 0, \
         leader_epoch: 0 }, records: Some(b\"\"), acquired_records: [] }] }, ",
        "",
    ),
];

fn alike(question: &str, one: &str, other: &str) -> bool {
    let levelled = |answer: &str| {
        let known = KNOWN_DIFFERENCES
            .iter()
            .filter(|(api, ..)| question.starts_with(api));
        known.fold(answer.to_owned(), |answer, (_, old, new)| {
            answer.replace(old, new)
        })
    };
    BTreeSet::from_iter(levelled(one).lines()) == BTreeSet::from_iter(levelled(other).lines())
}

/// Highwater must answer `ask` as Apache Kafka does.
pub(crate) fn compare(golden: &str, ask: impl Fn(BrokerKind) -> Answers) {
    let theirs = Golden::new(golden).answers(|| {
        let _turn = turn(BrokerKind::ApacheKafka);
        ask(BrokerKind::ApacheKafka)
    });
    let theirs = theirs.unwrap_or_else(|error| panic!("{error:#}"));
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let ours = ask(BrokerKind::Highwater);
    let mut found = String::new();
    for (question, ours) in &ours {
        let theirs = theirs.get(question).map_or("not recorded", String::as_str);
        if !alike(question, ours, theirs) {
            found += &format!("## {question}\n");
            for (whose, one, other) in [("ours  ", &**ours, theirs), ("theirs", theirs, ours)] {
                let lines = one
                    .lines()
                    .filter(|line| !other.lines().any(|each| each == *line));
                found.extend(lines.map(|line| format!("{whose} {line}\n")));
            }
        }
    }
    assert!(found.is_empty(), "answers differ:\n{found}");
    assert_eq!(
        ours.len(),
        theirs.len(),
        "the questions must be recorded again"
    );
}
