//! Retention by time and by size.

use super::*;

#[test]
fn everything_expires_and_the_end_stays() {
    let fixture = Fixture::new(LogConfig {
        retention_ms: 1000,
        ..small_segments()
    });
    let log = fixture.open();
    for first in (0..30).step_by(3) {
        append(&log, &batch(first, 3)).expect("appended");
    }
    assert!(
        !log.enforce_retention(NOW_MS + 1000)
            .expect("nothing is old")
    );
    assert!(log.enforce_retention(NOW_MS + 2000).expect("all is old"));
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (30, 30));
    log.close().expect("closed");
    let log = fixture.open();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (30, 30));
    assert_eq!(
        append(&log, &batch(0, 1)).expect("appended").base_offset,
        30
    );
}

#[test]
fn retention_never_goes_beyond_the_high_watermark() {
    let fixture = Fixture::new(LogConfig {
        retention_ms: 0,
        retention_bytes: 0,
        ..small_segments()
    });
    let log = fixture.open();
    for first in (0..30).step_by(3) {
        log.append_as_leader(
            &batch(first, 3),
            LeaderEpoch(0),
            AppendOrigin::Client,
            NOW_MS,
        )
        .expect("appended");
    }
    assert!(
        !log.enforce_retention(NOW_MS + 100_000)
            .expect("nothing committed")
    );
    log.set_high_watermark(27);
    assert!(log.enforce_retention(NOW_MS + 100_000).expect("some"));
    assert!(log.log_start_offset() <= 27 && log.log_start_offset() > 0);
}

#[test]
fn a_future_timestamp_does_not_keep_a_segment() {
    let fixture = Fixture::new(LogConfig {
        retention_ms: 1000,
        message_timestamp_after_max_ms: i64::MAX,
        ..small_segments()
    });
    let log = fixture.open();
    let mut builder = RecordBatchBuilder::new();
    builder.append(NOW_MS * 1000, None, Some(b"x"));
    append(&log, &builder.build().expect("a batch")).expect("appended");
    // The file was written at the machine's own time.
    let modified = std::fs::metadata(&files(&fixture.dir(), ".log")[0])
        .and_then(|metadata| metadata.modified())
        .expect("known");
    let modified_ms = modified
        .duration_since(std::time::UNIX_EPOCH)
        .expect("after 1970")
        .as_millis() as i64;
    assert!(!log.enforce_retention(modified_ms + 500).expect("not old"));
    assert!(log.enforce_retention(modified_ms + 1500).expect("old"));
}

#[test]
fn retention_by_size_keeps_at_least_the_limit() {
    let fixture = Fixture::new(LogConfig {
        retention_bytes: 1500,
        ..small_segments()
    });
    let log = fixture.open();
    for first in (0..90).step_by(3) {
        append(&log, &batch(first, 3)).expect("appended");
    }
    let before = log.size_in_bytes();
    assert!(log.enforce_retention(NOW_MS).expect("some"));
    let after = log.size_in_bytes();
    assert!(after < before && (1500..1500 + 700).contains(&after));
}
