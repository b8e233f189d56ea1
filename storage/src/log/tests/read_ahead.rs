//! A consumer of data that is not in the page cache.

use super::*;

const BATCHES: i64 = 48;
const FETCH_BYTES: usize = 1 << 20;

#[test]
fn after_a_read_ahead_the_next_fetch_does_not_wait_for_the_disk() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    let mut builder = RecordBatchBuilder::new();
    builder.append(NOW_MS, None, Some(&vec![7; FETCH_BYTES / 4 - 100]));
    let quarter = builder.build().expect("a batch");
    for _ in 0..BATCHES {
        append(&log, &quarter).expect("appended");
    }
    log.close().expect("closed");
    let log = fixture.open_with(true, BATCHES);
    // A file system in memory keeps the pages; then there is nothing to read ahead.
    let segment = log.active_segment().expect("one");
    segment.read_from_disk_again(0).expect("evicted");

    let first = log
        .read_from_disk(0, FETCH_BYTES, BATCHES, true)
        .expect("read");
    if let Some(job) = log.next_read_ahead(&first) {
        assert!(log.next_read_ahead(&first).is_none(), "one job at a time");
        job();
    }
    assert!(segment.is_resident_from(4, FETCH_BYTES).expect("looked at"));
}
