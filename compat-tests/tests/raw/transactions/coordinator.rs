//! Each request that reaches the coordinator, in each lasting state, from the right producer and from wrong ones.

use std::ops::RangeInclusive;
use std::time::Duration;

use compat_tests::process::eventually;
use compat_tests::raw::TxnProducer;

use super::session::{OK, PROTOCOLS, Protocol, Session, TOPIC, error_name};
use crate::support::s;

type Ask = fn(&mut Session, i16, &TxnProducer) -> String;
type Change = fn(&mut TxnProducer);

/// Name, all versions, and the version that each protocol uses.
const REQUESTS: [(&str, RangeInclusive<i16>, [i16; 2], Ask); 8] = [
    ("InitProducerId", 3..=5, [4, 5], init),
    (
        "AddPartitionsToTxn",
        0..=5,
        [3, 5],
        |session, version, who| session.add(version, &who.add_partitions(version, TOPIC, &[1])),
    ),
    (
        "AddPartitionsToTxn (verify)",
        4..=5,
        [4, 5],
        |session, version, who| {
            let mut request = who.add_partitions(version, TOPIC, &[0, 1]);
            request.transactions[0].verify_only = true;
            session.add(version, &request)
        },
    ),
    ("AddOffsetsToTxn", 0..=4, [3, 4], |session, version, who| {
        error_name(session.call(version, &who.add_offsets("g")).error_code)
    }),
    ("Produce", 9..=13, [11, 12], |session, version, who| {
        session.produce(version, who, 1, 0)
    }),
    ("TxnOffsetCommit", 0..=6, [4, 5], |session, version, who| {
        session.commit_offset(version, &who.commit_offset("g", TOPIC, 0, 1))
    }),
    ("EndTxn (commit)", 0..=5, [4, 5], |session, version, who| {
        end(session, version, who, true)
    }),
    ("EndTxn (abort)", 4..=5, [4, 5], |session, version, who| {
        end(session, version, who, false)
    }),
];

const SENDERS: [(&str, Change); 5] = [
    ("right", |_| {}),
    ("older epoch", |who| who.epoch -= 1),
    ("newer epoch", |who| who.epoch += 1),
    ("other producer id", |who| who.producer_id.0 += 1_000_000),
    ("unknown id", |who| {
        who.id = s(&format!("no-{}", who.id.0)).into()
    }),
];

fn init(session: &mut Session, version: i16, who: &TxnProducer) -> String {
    let reply = session.call(version, &who.init());
    format!(
        "{} with epoch {}",
        error_name(reply.error_code),
        reply.producer_epoch
    )
}

fn end(session: &mut Session, version: i16, who: &TxnProducer, is_commit: bool) -> String {
    let reply = session.call(version, &who.end(is_commit));
    format!(
        "{} with epoch {}",
        error_name(reply.error_code),
        reply.producer_epoch
    )
}

fn producer_in(session: &mut Session, protocol: Protocol, state: &str) -> TxnProducer {
    if state == "Empty" {
        return session.producer();
    }
    let mut producer = session.ongoing(protocol);
    if state != "Ongoing" {
        session.finish(protocol, &mut producer, state == "CompleteCommit");
    }
    producer
}

fn state_of(session: &mut Session, producer: &TxnProducer) -> String {
    let state = session.settled(producer);
    let partitions: usize = state
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();
    format!(
        "{}, epoch {}, {partitions} partitions",
        state.transaction_state, state.producer_epoch
    )
}

pub(super) fn ask(session: &mut Session) {
    for (name, versions, usual, request) in REQUESTS {
        for version in versions {
            let protocol = PROTOCOLS[usize::from(version >= usual[1])];
            let states: &[&str] = if usual.contains(&version) {
                &["Empty", "Ongoing", "CompleteCommit", "CompleteAbort"]
            } else {
                &["Ongoing"]
            };
            for state in states {
                session.question = format!("{name} v{version} in {state}");
                for (sender, change) in SENDERS {
                    let producer = producer_in(session, protocol, state);
                    let mut who = producer.clone();
                    change(&mut who);
                    let answer = request(session, version, &who);
                    session.note(sender, |session| {
                        format!("{answer} -> {}", state_of(session, &producer))
                    });
                }
            }
        }
    }
    starts(session);
    zombies(session);
    batches(session);
}

fn starts(session: &mut Session) {
    for version in 0..=5 {
        session.question = format!("InitProducerId v{version} of a new producer");
        let new = TxnProducer::new(&session.question);
        for timeout_ms in [-1, 0, 900_001] {
            let reply = session.call(version, &new.init().with_transaction_timeout_ms(timeout_ms));
            session.note(&format!("time-out {timeout_ms}"), |_| {
                error_name(reply.error_code)
            });
        }
        session.note("first", |session| init(session, version, &new));
        session.note("second", |session| init(session, version, &new));
    }
    session.question = "InitProducerId with a known epoch".to_owned();
    let producer = session.producer();
    session.note("first", |session| init(session, 5, &producer));
    session.note("retry", |session| init(session, 5, &producer));
    session.start(&producer.id);
    session.note("after a successor", |session| init(session, 5, &producer));
}

fn zombies(session: &mut Session) {
    for (index, protocol) in PROTOCOLS.into_iter().enumerate() {
        let replaced = session.ongoing(protocol);
        session.start(&replaced.id);
        let mut late = session.producer();
        late.epoch = session
            .call(5, &late.init().with_transaction_timeout_ms(1))
            .producer_epoch;
        assert_eq!(session.add(3, &late.add_partitions(3, TOPIC, &[1])), OK);
        eventually(Duration::from_secs(60), "the time-out", || {
            state_of(session, &late)
                .starts_with("CompleteAbort")
                .then_some(())
        });
        for (cause, zombie) in [("a successor", replaced), ("a time-out", late)] {
            session.question = format!("After {cause}, protocol {}", protocol.number);
            // InitProducerId comes last, as it may succeed.
            for (name, _, usual, request) in REQUESTS.into_iter().rev() {
                let answer = request(session, usual[index], &zombie);
                session.note(name, |session| {
                    format!("{answer} -> {}", state_of(session, &zombie))
                });
            }
        }
    }
}

fn batches(session: &mut Session) {
    session.question = "AddPartitionsToTxn with a wrong part".to_owned();
    let producer = session.producer();
    for version in [3, 5] {
        let request = producer.add_partitions(version, TOPIC, &[0, 99]);
        session.note(&format!("unknown partition, v{version}"), |session| {
            session.add(version, &request)
        });
    }
    session.note("state", |session| state_of(session, &producer));
    let mut request = producer.add_partitions(5, TOPIC, &[0]);
    request.transactions.extend(
        TxnProducer::new("unknown")
            .add_partitions(5, TOPIC, &[1])
            .transactions,
    );
    session.note("unknown transaction", |session| session.add(5, &request));
    session.note("state", |session| state_of(session, &producer));
}
