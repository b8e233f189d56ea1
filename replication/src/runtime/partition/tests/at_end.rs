//! A consumer at the end gets, without a read, exactly what a read would give it.

use highwater_storage::AppendOrigin;
use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};

use super::*;

/// The positions of which `offsets_if_at_end` approves, after comparing each with a read.
fn approved(fixture: &Fixture) -> Vec<(i64, Option<i32>, Option<i32>)> {
    let epochs = [None, Some(0), Some(1), Some(2), Some(3), Some(4)];
    let mut approved = Vec::new();
    for (fetch_offset, current) in (-1..9).flat_map(|offset| epochs.map(|epoch| (offset, epoch))) {
        for last_fetched in epochs {
            let request = PartitionReadRequest {
                current_leader_epoch: current.map(LeaderEpoch),
                last_fetched_epoch: last_fetched.map(LeaderEpoch),
                isolation: ReadIsolation::LastStable,
                ..read_request(fetch_offset)
            };
            let Some(offsets) = fixture.partition.offsets_if_at_end(
                fetch_offset,
                request.current_leader_epoch,
                request.last_fetched_epoch,
            ) else {
                continue;
            };
            let read = fixture.partition.read(request, "").expect("no error");
            assert!(read.records.is_none() && read.diverging_epoch.is_none());
            assert_eq!(read.aborted_transactions, Some(Vec::new()));
            let of_read = ReportedOffsets {
                log_start_offset: read.log_start_offset,
                last_stable_offset: read.last_stable_offset,
                high_watermark: read.high_watermark,
            };
            assert_eq!(offsets, of_read);
            approved.push((fetch_offset, current, last_fetched));
        }
    }
    approved
}

#[tokio::test]
async fn only_a_consumer_at_the_high_watermark_with_the_right_epochs_needs_no_read() {
    let fixture = Fixture::leading(1, &[B1, B2]);
    fixture.append(3, Acks::Leader).expect("appended");
    fixture.become_as(leadership(Some(B1), 3, 2, &[B1, B2]));
    fixture.append(2, Acks::Leader).expect("appended");
    fixture.fetch(B2, 5);
    fixture.append(2, Acks::Leader).expect("appended");
    let expected = [None, Some(3)].map(|current| [(5, current, None), (5, current, Some(3))]);
    assert_eq!(approved(&fixture), expected.concat());
}

#[tokio::test]
async fn a_replica_that_does_not_lead_always_has_to_be_read() {
    let fixture = Fixture::new(1);
    assert_eq!(approved(&fixture), []);
    fixture.become_as(leadership(Some(B1), 1, 1, ALL));
    assert_ne!(approved(&fixture), []);
    fixture.become_as(leadership(Some(B2), 2, 2, ALL));
    assert_eq!(approved(&fixture), []);
    fixture.become_as(leadership(Some(B1), 3, 3, ALL));
    assert_ne!(approved(&fixture), []);
    fixture.partition.resign();
    assert_eq!(approved(&fixture), []);
}

#[tokio::test]
async fn a_read_without_records_looks_up_no_aborted_transactions() {
    let fixture = Fixture::leading(1, &[B1]);
    let mut records = RecordBatchBuilder::new().producer(7, 0, 0).transactional();
    records.append(NOW_MS, None, Some(b"v"));
    records.append(NOW_MS, None, Some(b"w"));
    let abort = EndTransactionMarker {
        is_commit: false,
        coordinator_epoch: 0,
    };
    let marker = RecordBatchBuilder::end_transaction(abort, 7, 0, NOW_MS);
    for (batch, origin) in [
        (records, AppendOrigin::Client),
        (marker, AppendOrigin::Coordinator),
    ] {
        let batch = batch.build().expect("a batch");
        (fixture.partition.append_as_leader(
            &batch,
            AppendOptions {
                origin,
                ..AppendOptions::new(Acks::Leader)
            },
            NOW_MS,
        ))
        .expect("appended");
    }
    let aborted = |max_bytes| {
        let request = PartitionReadRequest {
            isolation: ReadIsolation::LastStable,
            max_bytes,
            at_least_one_batch: false,
            ..read_request(1)
        };
        let read = fixture.partition.read(request, "").expect("read");
        read.aborted_transactions.map(|aborted| aborted.len())
    };
    assert_eq!([aborted(1000), aborted(0)], [Some(1), Some(0)]);
}
