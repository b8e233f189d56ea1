use super::*;
use crate::log::NextRecord;
use crate::record_batch::EndTransactionMarker;

fn write(log: &Log, producer_id: i64, sequence: i32) {
    let mut builder = RecordBatchBuilder::new()
        .producer(producer_id, 0, sequence)
        .transactional();
    builder.append(NOW_MS, None, Some(b"v"));
    append(log, &builder.build().expect("a batch")).expect("appended");
    log.set_high_watermark(log.log_end_offset());
}

fn end(log: &Log, producer_id: i64, is_commit: bool) {
    let marker = EndTransactionMarker {
        is_commit,
        coordinator_epoch: 0,
    };
    let marker = RecordBatchBuilder::end_transaction(marker, producer_id, 0, NOW_MS);
    let marker = marker.build().expect("a marker");
    log.append_as_leader(&marker, LeaderEpoch(0), AppendOrigin::Coordinator, NOW_MS)
        .expect("ended");
    log.set_high_watermark(log.log_end_offset());
}

fn next(log: &Log, offset: i64) -> Option<i64> {
    match log.next_record(offset).expect("found") {
        NextRecord::At { offset, .. } => Some(offset),
        NextRecord::None => None,
        NextRecord::TooFar => panic!("too far from {offset}"),
    }
}

#[test]
fn markers_and_aborted_or_open_transactions_are_no_next_record() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    assert_eq!(next(&log, 0), None);
    (0..20).for_each(|sequence| write(&log, 1, sequence));
    write(&log, 2, 0);
    end(&log, 2, true);
    assert_eq!(next(&log, 0), None, "the first transaction is open");
    end(&log, 1, false);
    assert!(log.segment_count() > 2);
    assert_eq!([next(&log, 0), next(&log, 21)], [Some(20), None]);

    // The producer's abort does not cover its next transaction.
    write(&log, 1, 20);
    end(&log, 1, false);
    write(&log, 1, 21);
    end(&log, 1, true);
    assert_eq!([next(&log, 21), next(&log, 26)], [Some(25), None]);
    assert_eq!(
        [next(&log, i64::MIN), next(&log, i64::MAX)],
        [Some(20), None]
    );
}

#[test]
fn the_next_record_may_be_inside_a_batch_or_behind_a_gap() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    for first in [0, 10] {
        let batch = Bytes::from(placed(&batch(first, 3), first, 0));
        log.append_as_follower(&batch, &[], LeaderEpoch(0), NOW_MS)
            .expect("appended");
    }
    log.set_high_watermark(13);
    assert_eq!(
        [1, 3, 13].map(|it| next(&log, it)),
        [Some(1), Some(10), None]
    );
}
