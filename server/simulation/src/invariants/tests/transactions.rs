//! Logs with transactions.

use std::sync::Arc;

use highwater_storage::AbortedTxn;
use highwater_storage::log::ProducerStateView;
use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};

use super::samples::{broken, follower, with_batches};
use crate::invariants::judges::derived;
use crate::invariants::sample::{Answers, Batch, ReplicaSample};

/// Producer 7 writes one key: committed at offset 0, aborted at 2, open at 4.
fn sample() -> ReplicaSample {
    let record = |sequence| {
        let mut builder = RecordBatchBuilder::new()
            .producer(7, 0, sequence)
            .transactional();
        builder.append(0, Some(b"key"), Some(b"value"));
        builder
    };
    let marker = |is_commit| {
        let marker = EndTransactionMarker {
            is_commit,
            coordinator_epoch: 0,
        };
        RecordBatchBuilder::end_transaction(marker, 7, 0, 0)
    };
    let builders = [record(0), marker(true), record(1), marker(false), record(2)];
    let batches: Vec<Arc<Batch>> = builders
        .into_iter()
        .zip(0..)
        .flat_map(|(builder, offset)| {
            Batch::parse_all(&builder.base_offset(offset).build().unwrap()).0
        })
        .collect();
    with_batches(follower(&[0; 5], 5), &batches)
}

#[test]
fn the_latest_record_of_a_key_is_a_committed_one() {
    let log = sample().contents;
    let latest = log.latest_by_key(0).into_values();
    assert_eq!(Vec::from_iter(latest.map(|record| record.offset)), [0]);
}

#[test]
fn open_and_aborted_transactions_are_those_of_the_markers() {
    let judge = |open_from, aborted_from: Option<i64>, last_stable_offset| {
        let mut sample = sample();
        sample.status.producers.push(ProducerStateView {
            producer_id: 7,
            producer_epoch: 0,
            last_sequence: 2,
            last_timestamp: 0,
            coordinator_epoch: 0,
            current_txn_start_offset: open_from,
        });
        let aborted = aborted_from.map(|first_offset| AbortedTxn {
            producer_id: 7,
            first_offset,
            last_offset: 3,
            last_stable_offset: 4,
        });
        let answers = Answers {
            aborted: Vec::from_iter(aborted),
            last_stable_offset,
            ..Answers::default()
        };
        broken(derived::check(&sample, &answers))
    };
    assert_eq!(judge(Some(4), Some(2), 4), None);
    assert_eq!(judge(Some(4), Some(2), 5), Some("last-stable-offset"));
    for (open_from, aborted_from) in [
        (None, Some(2)),
        (Some(2), Some(2)),
        (Some(4), None),
        (Some(4), Some(0)),
    ] {
        assert_eq!(judge(open_from, aborted_from, 4), Some("transaction-index"));
    }
}
