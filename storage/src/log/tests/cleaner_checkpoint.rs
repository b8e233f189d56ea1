//! The cleaner checkpoint of a log that loses records.

use super::compaction::{compacted, keyed, pass, table};
use super::*;
use crate::log::CompactionError;

const DAY_MS: i64 = 86_400_000;

fn fill(log: &Log, count: u8) {
    for round in 0..count {
        append(log, &keyed(&[(100 + round % 3, Some(round))])).expect("appended");
    }
}

fn checkpoint(log: &Log) -> i64 {
    log.location()
        .log_dir
        .cleaner_offsets
        .get(log.topic_partition())
        .unwrap_or(0)
}

fn set_checkpoint(log: &Log, offset: i64) {
    log.location()
        .log_dir
        .cleaner_offsets
        .set(log.topic_partition(), offset)
        .expect("written");
}

#[test]
fn a_key_deleted_after_a_truncation_stays_deleted() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    append(&log, &keyed(&[(1, Some(1))])).expect("appended");
    fill(&log, 30);
    assert!(pass(&log, NOW_MS));
    log.truncate_to(1).expect("truncated");
    assert_eq!(checkpoint(&log), 0);
    append(&log, &keyed(&[(1, None)])).expect("appended");
    for day in 0..2 {
        fill(&log, 50);
        assert!(pass(&log, NOW_MS + day * DAY_MS));
    }
    assert_eq!(table(&log).0.get(&vec![1]), None);
    log.truncate_fully_and_start_at(3).expect("truncated");
    assert_eq!(checkpoint(&log), 0);
}

#[test]
fn a_wrong_checkpoint_that_the_log_has_grown_past_brings_no_key_back() {
    for map_bytes in [1 << 20, 64 * 4] {
        let fixture = Fixture::new(compacted());
        let log = fixture.open();
        for value in [Some(1), None] {
            for key in 0..9 {
                append(&log, &keyed(&[(key, value)])).expect("appended");
            }
        }
        set_checkpoint(&log, 20);
        for now_ms in [NOW_MS, NOW_MS + DAY_MS] {
            fill(&log, 30);
            let mut passes = 0;
            while let Some(dirty) = log.dirty_range(now_ms).expect("readable") {
                log.compact(&dirty, map_bytes, &Throttle::new(f64::MAX), now_ms)
                    .expect("compacted");
                passes += 1;
                assert!(passes < 9, "no progress");
            }
        }
        assert_eq!(
            table(&log).0.into_keys().collect::<Vec<_>>(),
            [[100], [101], [102]]
        );
    }
}

#[test]
fn a_checkpoint_beyond_the_rolled_segments_is_dropped_at_open() {
    let fixture = Fixture::new(compacted());
    let mut log = fixture.open();
    fill(&log, 25);
    assert!(pass(&log, NOW_MS));
    let right = checkpoint(&log);
    for (found, kept) in [(right, right), (24, 0), (90, 0)] {
        set_checkpoint(&log, found);
        drop(log);
        log = fixture.open_after_crash(0);
        assert_eq!(checkpoint(&log), kept);
    }
}

#[test]
fn a_pass_that_began_before_a_truncation_or_a_deletion_changes_nothing() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    let compact = |dirty| log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    fill(&log, 40);
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    log.truncate_to(15).expect("truncated");
    assert!(matches!(compact(dirty), Err(CompactionError::Outdated)));
    assert_eq!((table(&log).1, checkpoint(&log)), (15, 0));
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    log.abandon();
    assert!(matches!(compact(dirty), Err(CompactionError::Storage(_))));
    assert_eq!(checkpoint(&log), 0);
}

#[test]
fn a_batch_with_a_wrong_checksum_is_not_compacted() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    let first = keyed(&[(100, Some(1)), (1, Some(1))]);
    append(&log, &first).expect("appended");
    fill(&log, 30);
    let path = files(&fixture.dir(), ".log").remove(0);
    let mut bytes = std::fs::read(&path).expect("read");
    bytes[first.len() - 2] ^= 2;
    std::fs::write(&path, bytes).expect("written");
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    let result = log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    assert!(matches!(result, Err(CompactionError::Damaged(_))));
}
