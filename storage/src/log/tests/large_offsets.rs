//! Gaps that are wider than an index can express, and the end of the offsets.

use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::index::can_index;
use crate::segment::file_name;

const WIDEST: i64 = i32::MAX as i64;

/// Batches of two records at these offsets, each younger than the one before.
fn fetched(offsets: &[i64]) -> Bytes {
    let batches = (0..).step_by(2).zip(offsets);
    let batches = batches.flat_map(|(number, offset)| placed(&batch(number, 2), *offset, 0));
    batches.collect()
}

fn copy(log: &Log, offsets: &[i64]) -> Result<AppendInfo, AppendError> {
    log.append_as_follower(&fetched(offsets), &[], LeaderEpoch(0), NOW_MS)
}

fn open_log(logs: &LogManager) -> Arc<Log> {
    let log = logs.get_or_create(&TopicPartition::new("t", 0), None, small_segments(), NOW_MS);
    log.expect("online")
}

fn assert_has(log: &Log, offsets: &[i64]) {
    assert_eq!(read_all(log, 0), records(&fetched(offsets)));
    assert_eq!(log.log_end_offset(), offsets.last().map_or(0, |at| at + 2));
    assert_eq!((log.log_start_offset(), log.first_hole()), (0, None));
    for (number, offset) in (0..).step_by(2).zip(offsets) {
        let found = log.offset_for_timestamp(NOW_MS + number, i64::MAX);
        assert_eq!(found.expect("read").map(|it| it.offset), Some(*offset));
    }
    for segment in log.segments.load().as_slice() {
        let last_offset = segment.next_offset().expect("read") - 1;
        assert!(segment.size() == 0 || can_index(segment.base_offset(), last_offset));
        assert!(!segment.take_needs_repair());
    }
    assert!(files(&log.dir(), ".damaged").is_empty());
}

#[test]
fn a_follower_rolls_at_the_batch_behind_a_wide_gap_and_keeps_it_over_any_stop() {
    let cases: [&[i64]; 5] = [
        &[0, WIDEST - 1, WIDEST + 1],
        &[0, WIDEST + 1],
        &[0, WIDEST + 2],
        &[3 * WIDEST, 3 * WIDEST + 2, 9 * WIDEST],
        &[0, 1 << 32, i64::MAX - 3],
    ];
    for (offsets, is_clean) in cases.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let root = tempfile::tempdir().expect("a directory");
        let logs = start_manager(root.path(), &small_segments());
        copy(&open_log(&logs), offsets).expect("appended");
        assert_has(&open_log(&logs), offsets);
        if is_clean {
            logs.close(1).expect("closed");
        }
        drop(logs);
        let logs = open_manager(root.path());
        logs.verify_clean_shutdown();
        assert_eq!(logs.log_dirs()[0].was_clean, is_clean);
        let log = open_log(&logs);
        assert_has(&log, offsets);
        log.truncate_to(offsets[1]).expect("truncated");
        assert_has(&log, &offsets[..1]);
    }
}

#[test]
fn records_that_a_crash_loses_before_a_wide_gap_end_the_log() {
    let root = tempfile::tempdir().expect("a directory");
    let logs = start_manager(root.path(), &small_segments());
    copy(&open_log(&logs), &[0, 2, 3 * WIDEST]).expect("appended");
    drop(logs);
    let first = root.path().join("t-0").join(file_name(0, ".log"));
    std::fs::write(first, fetched(&[0])).expect("written");
    let logs = start_manager(root.path(), &small_segments());
    assert_eq!(open_log(&logs).log_end_offset(), 2);
}

#[test]
fn a_log_that_fails_to_cross_a_wide_gap_can_go_on_before_it() {
    /// Lets so many calls pass.
    struct Filling(AtomicUsize);
    impl Filling {
        fn take(&self) -> io::Result<()> {
            let take = |left: usize| left.checked_sub(1);
            let taken = (self.0).try_update(Ordering::SeqCst, Ordering::SeqCst, take);
            taken.map(drop).or(Err(rustix::io::Errno::NOSPC.into()))
        }
    }
    impl highwater_host::Host for Filling {
        fn sync_data(&self, _: &File) -> io::Result<()> {
            self.take()
        }
        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            self.take().and_then(|()| std::fs::rename(from, to))
        }
    }
    for calls in 0.. {
        let root = tempfile::tempdir().expect("a directory");
        let logs = start_manager(root.path(), &small_segments());
        let log = open_log(&logs);
        copy(&log, &[0]).expect("appended");
        let entered = highwater_host::enter(Arc::new(Filling(calls.into())));
        if copy(&log, &[3 * WIDEST]).is_ok() {
            return assert!(calls > 2);
        }
        drop(entered);
        assert_has(&log, &[0]);
        append(&log, &batch(2, 2)).expect("appended");
        drop((log, logs));
        let logs = start_manager(root.path(), &small_segments());
        assert_has(&open_log(&logs), &[0, 2]);
    }
}

#[test]
fn an_offset_beyond_the_reach_of_an_index_is_left_out_of_it() {
    // An earlier release began the segment at the log's end, however far away the batch was.
    let fixture = Fixture::new(small_segments());
    let offsets = [(1 << 32) + 7, 3 << 32];
    let all = fetched(&offsets);
    let (first, second) = all.split_at(all.len() / 2);
    for (base_offset, bytes) in [(0, first), (offsets[0] + 2, second)] {
        std::fs::write(fixture.dir().join(file_name(base_offset, ".log")), bytes).expect("written");
    }
    fixture.open().close().expect("closed");
    let log = fixture.open();
    let found = log.offset_for_timestamp(NOW_MS + 2, i64::MAX);
    assert_eq!(found.expect("read").map(|it| it.offset), Some(offsets[1]));
    let segments = log.segments.load();
    assert!(!segments.as_slice().iter().any(|it| it.take_needs_repair()));
}

#[test]
fn a_batch_for_which_no_offsets_are_left_is_refused() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    let start = i64::MAX - 4;
    log.truncate_fully_and_start_at(start).expect("emptied");
    let is_refused = |result| matches!(result, Err(AppendError::InvalidRecord { .. }));
    assert!(is_refused(append(&log, &batch(0, 9))));
    append(&log, &batch(0, 2)).expect("appended");
    assert!(is_refused(copy(&log, &[start + 2])));
    append(&log, &batch(2, 1)).expect("appended");
    assert!(is_refused(append(&log, &batch(3, 1))));
    log.close().expect("closed");
    assert_eq!(read_all(&fixture.open(), start).len(), 3);
}
