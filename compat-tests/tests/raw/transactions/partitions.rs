//! What a partition's leader checks in records and markers, and what readers see.

use compat_tests::raw::TxnProducer;

use super::session::{PROTOCOLS, Protocol, Session, TOPIC};
use crate::support::{
    FETCH, NOW_MS, batch, batch_ranges, fetch_partition, fetch_request, list_offsets_request,
    produce_request,
};

const READ_COMMITTED: i8 = 1;

/// Needs an empty topic.
pub(super) fn ask(session: &mut Session) {
    for protocol in PROTOCOLS {
        readers(session, protocol);
    }
    for protocol in PROTOCOLS {
        records(session, protocol);
    }
    markers(session);
}

fn read_committed(session: &mut Session) -> String {
    let fetch =
        fetch_request(TOPIC, vec![fetch_partition(0, 0)]).with_isolation_level(READ_COMMITTED);
    let data = session
        .call(FETCH, &fetch)
        .responses
        .remove(0)
        .partitions
        .remove(0);
    let list = list_offsets_request(TOPIC, 0, -1).with_isolation_level(READ_COMMITTED);
    let aborted = data.aborted_transactions.iter().flatten();
    format!(
        "high watermark {}, last stable {}, latest {}, {} batches, aborted from {:?}",
        data.high_watermark,
        data.last_stable_offset,
        session.call(9, &list).topics[0].partitions[0].offset,
        batch_ranges(data.records.as_deref().unwrap_or_default()).len(),
        Vec::from_iter(aborted.map(|aborted| aborted.first_offset)),
    )
}

fn readers(session: &mut Session, protocol: Protocol) {
    session.question = format!("read_committed, protocol {}", protocol.number);
    let (mut first, mut second) = (session.ongoing(protocol), session.ongoing(protocol));
    session.note("duplicate", |session| {
        session.produce(protocol.produce, &first, 0, 0)
    });
    session.note("two are open", read_committed);
    session.finish(protocol, &mut first, false);
    session.note("the first is aborted", read_committed);
    session.finish(protocol, &mut second, true);
    session.note("the second is committed", read_committed);
}

fn records(session: &mut Session, protocol: Protocol) {
    let version = protocol.produce;
    session.question = format!("Produce v{version} with wrong records");
    let (own, other) = (session.ongoing(protocol), session.ongoing(protocol));
    let at_epoch = |epoch| TxnProducer {
        epoch,
        ..own.clone()
    };
    let next = own.produce(TOPIC, 0, 1, *NOW_MS);
    let mut two_producers = next.clone();
    let mut second = other.produce(TOPIC, 1, 0, *NOW_MS).topic_data.remove(0);
    two_producers.topic_data[0]
        .partition_data
        .append(&mut second.partition_data);
    let plain = batch(1).from_producer(own.producer_id.0, own.epoch, 1);
    session.add(3, &own.add_partitions(3, TOPIC, &[1]));
    for (case, request) in [
        (
            "no transactional id",
            next.clone().with_transactional_id(None),
        ),
        ("two producers", two_producers),
        (
            "not transactional",
            produce_request(TOPIC, vec![(0, plain.encode())]),
        ),
        ("gap", own.produce(TOPIC, 0, 5, *NOW_MS)),
        ("first sequence is not 0", own.produce(TOPIC, 1, 5, *NOW_MS)),
        ("older epoch", at_epoch(0).produce(TOPIC, 0, 1, *NOW_MS)),
        ("newer epoch", at_epoch(2).produce(TOPIC, 0, 0, *NOW_MS)),
        ("unknown partition", own.produce(TOPIC, 99, 0, *NOW_MS)),
        (
            "internal topic",
            own.produce("__transaction_state", 0, 0, *NOW_MS),
        ),
    ] {
        session.note(case, |session| session.send_records(version, request));
    }
    session.finish(protocol, &mut own.clone(), false);
    session.note("after the end", |session| {
        session.send_records(version, next)
    });
    session.note("duplicate after the end", |session| {
        session.produce(version, &own, 0, 0)
    });
}

fn markers(session: &mut Session) {
    for topic in [TOPIC, "__consumer_offsets"] {
        for transaction_version in [None, Some(1), Some(2)] {
            session.question =
                format!("WriteTxnMarkers to {topic}, transaction version {transaction_version:?}");
            let mut who = session.ongoing(PROTOCOLS[1]);
            session.note("offset", |session| {
                session.commit_offset(5, &who.commit_offset("markers", TOPIC, 0, 1))
            });
            for (case, epoch, coordinator_epoch) in [
                ("older epoch", 0, 5),
                ("same epoch", 1, 5),
                ("next epoch", 2, 5),
                ("retry", 2, 5),
                ("older coordinator", 3, 4),
            ] {
                who.epoch = epoch;
                let request = who.abort_marker(topic, 0, coordinator_epoch);
                session.note(case, |session| {
                    session.write_marker(transaction_version, &request)
                });
            }
        }
    }
}
