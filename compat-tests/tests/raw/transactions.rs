//! Right and wrong requests in each state of a transaction, under both protocols (KIP-890): their error codes and what
//! they change. Apache Kafka's answers are in `golden/transactions.txt`.

mod coordinator;
mod offsets;
mod partitions;
mod session;

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::golden::{Answers, Golden};

use self::session::Session;

fn answers(kind: BrokerKind) -> Answers {
    let options = BrokerOptions::new()
        .set("offsets.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 1)
        .set(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            100,
        );
    let broker = Broker::start(kind, options).expect("the broker starts");
    let mut session = Session::new(&broker);
    partitions::ask(&mut session);
    offsets::ask(&mut session);
    coordinator::ask(&mut session);
    session.answers
}

/// Apache Kafka's line, or ours where it differs on purpose.
fn expected(question: &str, theirs: &str) -> String {
    let (case, _) = theirs.split_once(':').expect("a case");
    let unharmed = "with epoch -1 -> Ongoing, epoch 1, 1 partitions";
    match (question, case) {
        // Apache Kafka lets a fenced producer abort its successor's transaction.
        ("InitProducerId v3 in Ongoing", "older epoch" | "newer epoch") => {
            format!("{case}: InvalidProducerEpoch {unharmed}")
        }
        (
            "InitProducerId v4 in Ongoing" | "InitProducerId v5 in Ongoing",
            "older epoch" | "newer epoch",
        ) => format!("{case}: ProducerFenced {unharmed}"),
        // Apache Kafka asks the coordinator before it looks at the topic.
        (_, "internal topic") => format!("{case}: InvalidTopicException"),
        _ => theirs.to_owned(),
    }
}

#[test]
fn errors_and_their_effects_are_kafkas() {
    let theirs = Golden::new("transactions").answers(|| answers(BrokerKind::ApacheKafka));
    let theirs = theirs.unwrap_or_else(|error| panic!("{error:#}"));
    let ours = answers(BrokerKind::Highwater);
    assert!(
        ours.keys().eq(theirs.keys()),
        "new requests must be recorded"
    );
    let mut found = Vec::new();
    for ((question, ours), theirs) in ours.iter().zip(theirs.values()) {
        assert_eq!(ours.lines().count(), theirs.lines().count(), "{question}");
        for (ours, theirs) in ours.lines().zip(theirs.lines()) {
            if ours != expected(question, theirs) {
                found.push(format!("{question}\n  ours   {ours}\n  theirs {theirs}"));
            }
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}
