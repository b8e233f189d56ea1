//! A transaction index of several blocks, with one transaction that spans all others.

use super::*;
use crate::log::aborts::find_aborted;
use crate::segment::file_name;

const ABORTS: i64 = 2100;
const END: i64 = 2 * ABORTS + 4;

/// Key 1 is committed at offset 0. Producer 8 writes it at 2 and aborts last. In between, producer 7 writes it at each
/// odd offset and aborts at once.
fn filled() -> (Fixture, Log) {
    let fixture = Fixture::new(LogConfig {
        segment_bytes: 1 << 20,
        ..compaction::compacted()
    });
    let log = fixture.open();
    write(&log, (8, 0), 0, 1, TxnCheck::None).expect("appended");
    end(&log, (8, 0), COMMIT, 1).expect("ended");
    write(&log, (8, 0), 1, 1, TxnCheck::None).expect("appended");
    for sequence in 0..ABORTS as i32 {
        write(&log, (7, 0), sequence, 1, TxnCheck::None).expect("appended");
        end(&log, (7, 0), ABORT, 1).expect("ended");
    }
    end(&log, (8, 0), ABORT, 1).expect("ended");
    (fixture, log)
}

fn first_offsets(log: &Log, from: i64, to: i64) -> Vec<i64> {
    let (aborted, _) = find_aborted(&log.segments.load(), from..to, usize::MAX).expect("read");
    aborted.iter().map(|txn| txn.first_offset).collect()
}

fn assert_finds_all(log: &Log) {
    assert_eq!(first_offsets(log, 0, END).len() as i64, ABORTS + 1);
    for offset in [3, 5, 2049, 2051, 2053, 4099, END - 3] {
        assert_eq!(first_offsets(log, offset, offset + 2), [offset, 2]);
    }
}

#[test]
fn a_truncation_keeps_the_aborts_below_it() {
    let (_fixture, log) = filled();
    assert_finds_all(&log);
    log.truncate_to(3001).expect("truncated");
    assert_eq!(first_offsets(&log, 2997, END), [2997, 2999]);
    end(&log, (8, 0), ABORT, 1).expect("ended");
    assert_eq!(first_offsets(&log, 2997, END), [2997, 2999, 2]);
}

#[test]
fn compaction_knows_of_an_abort_whose_marker_is_far_ahead() {
    let (_fixture, log) = filled();
    log.roll_now(NOW_MS).expect("rolled");
    let (result, values) = lost_index::compact(&log);
    assert!(result.is_ok() && values == [0], "{result:?} {values:?}");
    assert_finds_all(&log);
}

#[test]
fn a_start_repairs_the_middle_and_the_end_of_the_file() {
    let (fixture, log) = filled();
    drop(log);
    let path = fixture.dir().join(file_name(0, ".txnindex"));
    let whole = std::fs::read(&path).expect("read");
    let mut zeroed = whole.clone();
    zeroed[40_000..41_000].fill(0);
    for damaged in [&whole[..1500 * 34], &zeroed] {
        std::fs::write(&path, damaged).expect("written");
        assert_finds_all(&fixture.open_with(false, 0));
        assert!(std::fs::read(&path).expect("read") == whole);
    }
}

#[test]
fn a_start_merges_the_aborts_that_only_the_index_has_with_those_that_it_lacks() {
    let (fixture, log) = filled();
    let marker = log.read(3000, 1, END, true).expect("read").position as usize;
    log.roll_now(NOW_MS).expect("rolled");
    log.close().expect("closed");
    drop(log);
    let change = |suffix: &str, change: &dyn Fn(&mut Vec<u8>)| {
        let path = fixture.dir().join(file_name(0, suffix));
        let mut bytes = std::fs::read(&path).expect("read");
        change(&mut bytes);
        std::fs::write(&path, bytes).expect("written");
    };
    change(".log", &|bytes| bytes[marker + 69] ^= 1);
    change(".txnindex", &|bytes| {
        bytes.truncate(2000 * 34);
        // A wrong producer in the last entry has the segment replayed.
        bytes[1999 * 34 + 9] = 9;
    });
    assert_finds_all(&fixture.open_with(true, END));
}
