//! Retries of batches whose records compaction has removed.

use super::compaction::{compacted, keyed, pass};
use super::*;
use crate::log::compaction_types::CompactionError;
use crate::log::throttle::Throttle;

fn numbered(sequence: i32) -> Bytes {
    let mut builder = RecordBatchBuilder::new().producer(7, 0, sequence);
    builder.append(NOW_MS, Some(&[1]), Some(b"overwritten"));
    builder.build().expect("a batch")
}

#[test]
fn the_last_five_batches_are_recognised_after_compaction_and_a_restart() {
    for restarts_first in [false, true] {
        let fixture = Fixture::new(compacted());
        let restart = |log: Log| {
            log.close().expect("closed");
            drop(log);
            fixture.open()
        };
        let mut log = fixture.open();
        for batch in (0..8)
            .map(numbered)
            .chain((0..30).map(|_| keyed(&[(1, Some(0))])))
        {
            append(&log, &batch).expect("appended");
        }
        if restarts_first {
            log = restart(log);
            log.set_high_watermark(log.log_end_offset());
        }
        assert!(pass(&log, NOW_MS));
        let log = restart(log);
        let first = log.read(0, 1, i64::MAX, true).expect("readable").records;
        let first = crate::record_batch::BatchHeader::parse(&first).expect("a header");
        assert_eq!((first.base_offset, first.records_count), (3, 0));
        for sequence in 3..8 {
            let original = append(&log, &numbered(sequence)).expect("a duplicate");
            assert_eq!(original.last_offset, i64::from(sequence));
        }
    }
}

#[test]
fn the_search_for_retriable_batches_obeys_the_throttle() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    for batch in (0..8).map(numbered) {
        append(&log, &batch).expect("appended");
    }
    log.close().expect("closed");
    drop(log);
    let throttle = Throttle::new(f64::MAX);
    throttle.stop();
    let searched = fixture.open().retriable_batches(&throttle);
    assert!(matches!(searched, Err(CompactionError::Stopped)));
}
