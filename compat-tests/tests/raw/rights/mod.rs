//! What clients with some rights are answered. Apache Kafka's answers are in `golden/rights*.txt`.

mod acl;
mod forwarding;
mod random;
mod replies;
mod requests;
mod scenarios;
pub(crate) mod secured;
mod table;

use compat_tests::broker::BrokerKind;
use compat_tests::each_broker::{selected_brokers, turn};
use compat_tests::golden::{Answers, Golden};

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
        if ours != theirs {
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
