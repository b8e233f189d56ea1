//! The requests of [`crate::requests`] for transactions. They leave one open; [`crate::transactions`] has the other states.

use compat_tests::raw::TxnProducer;
use kafka_protocol::messages::{ApiKey, ListTransactionsRequest, RequestKind};

use crate::support::s;

const UNKNOWN: &str = "no-such-topic";

pub(crate) fn variants(
    key: ApiKey,
    version: i16,
    own: &TxnProducer,
    topic: &str,
    group: &str,
) -> Vec<(&'static str, RequestKind)> {
    let named = |id| TxnProducer {
        id: s(id).into(),
        ..own.clone()
    };
    let wrong = [
        (
            "another epoch",
            TxnProducer {
                epoch: 7,
                ..own.clone()
            },
        ),
        ("unknown id", named("no-such-id")),
        ("empty id", named("")),
    ];
    let of_wrong = |request: &dyn Fn(&TxnProducer) -> RequestKind| {
        Vec::from_iter(wrong.iter().map(|(name, who)| (*name, request(who))))
    };
    let of_all = |request: &dyn Fn(&TxnProducer) -> RequestKind| {
        [vec![("valid", request(own))], of_wrong(request)].concat()
    };
    match key {
        ApiKey::AddPartitionsToTxn => {
            let mut out = of_all(&|who| who.add_partitions(version, topic, &[0]).into());
            let add =
                |topic, partitions: &[i32]| own.add_partitions(version, topic, partitions).into();
            out.extend([
                ("unknown topic", add(UNKNOWN, &[0])),
                ("unknown partition", add(topic, &[99])),
                ("no partition", add(topic, &[])),
            ]);
            out
        }
        ApiKey::AddOffsetsToTxn => of_all(&|who| who.add_offsets(group).into()),
        ApiKey::EndTxn => of_wrong(&|who| who.end(true).into()),
        ApiKey::WriteTxnMarkers => vec![
            ("nothing is open", own.abort_marker(topic, 1, 0).into()),
            ("unknown topic", own.abort_marker(UNKNOWN, 0, 0).into()),
            ("unknown partition", own.abort_marker(topic, 99, 0).into()),
            (
                "no marker",
                RequestKind::WriteTxnMarkers(Default::default()),
            ),
        ],
        ApiKey::TxnOffsetCommit => {
            let valid = own.commit_offset(group, topic, 0, 1);
            let mut long = valid.clone();
            long.topics[0].partitions[0].committed_metadata = Some(s(&"m".repeat(4097)));
            vec![
                ("valid", valid.clone().into()),
                ("no topic", valid.with_topics(Vec::new()).into()),
                ("long metadata", long.into()),
                (
                    "unknown topic",
                    own.commit_offset(group, UNKNOWN, 0, 1).into(),
                ),
                (
                    "unknown partition",
                    own.commit_offset(group, topic, 99, 1).into(),
                ),
            ]
        }
        ApiKey::DescribeTransactions => of_all(&|who| who.describe().into()),
        ApiKey::ListTransactions => list(version, own),
        _ => Vec::new(),
    }
}

fn list(version: i16, own: &TxnProducer) -> Vec<(&'static str, RequestKind)> {
    let all = ListTransactionsRequest::default;
    let matching = |pattern: &str| all().with_transactional_id_pattern(Some(s(pattern)));
    let requests = [
        (0, "all", all()),
        (0, "its state", all().with_state_filters(vec![s("Ongoing")])),
        (
            0,
            "other states",
            all().with_state_filters(vec![s("Empty"), s("Dead"), s("PrepareEpochFence")]),
        ),
        (
            0,
            "unknown state",
            all().with_state_filters(vec![s("ongoing")]),
        ),
        (
            0,
            "its producer",
            all().with_producer_id_filters(vec![own.producer_id]),
        ),
        (
            0,
            "another producer",
            all().with_producer_id_filters(vec![i64::MAX.into()]),
        ),
        (
            1,
            "longer than an hour",
            all().with_duration_filter(3_600_000),
        ),
        (2, "whole id", matching("[a-z]+")),
        (2, "part of the id", matching("[a-z]")),
        (2, "empty pattern", matching("")),
        (2, "invalid pattern", matching("(")),
    ];
    let known = requests.into_iter().filter(|(since, ..)| version >= *since);
    known
        .map(|(_, name, request)| (name, request.into()))
        .collect()
}
