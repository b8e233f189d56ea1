//! A garbled marker that a replay has to skip: readers of committed records are refused, and never misled.

use std::ops::Range;

use super::*;
use crate::errors::ReadError;
use crate::log::PatchSource;
use crate::log::defects::undecided::MARKER_BYTES;

/// What becomes of the transaction index in the crash.
#[derive(Clone, Copy, PartialEq)]
enum Index {
    Kept,
    Lost,
}

/// A log that has crashed, and its marker at offset 3, which is garbled there. Offset 0 is committed, 2 has the `first`
/// outcome, and 4 the `second`.
fn garbled(first: bool, second: bool, index: Index) -> (Fixture, Log, Bytes) {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for (sequence, outcome) in (0..).zip([COMMIT, first, second]) {
        write(&log, (7, 0), sequence, 0, TxnCheck::None).unwrap();
        end(&log, (7, 0), outcome, 1).unwrap();
    }
    let marker = log.read(3, 1, 6, true).unwrap();
    let (position, marker) = (marker.position, Bytes::copy_from_slice(&marker.records));
    log.flush().unwrap();
    drop(log);
    for at in [65, 69, 75] {
        flip(&files(&fixture.dir(), ".log")[0], position as usize + at);
    }
    let lost = files(&fixture.dir(), ".txnindex").into_iter();
    for path in lost.filter(|_| index == Index::Lost) {
        std::fs::remove_file(path).unwrap();
    }
    let log = fixture.open_after_crash(if index == Index::Kept { 6 } else { 0 });
    log.set_high_watermark(6);
    (fixture, log, marker)
}

fn aborted(log: &Log, from: i64, to: i64) -> Vec<(i64, i64)> {
    let all = log.aborted_transactions(from, to).unwrap().into_iter();
    all.map(|it| (it.first_offset, it.last_offset)).collect()
}

#[test]
fn without_its_index_a_transaction_is_withheld_until_its_marker_is_repaired() {
    for (first, second, right) in [
        (ABORT, COMMIT, vec![(2, 3)]),
        (COMMIT, ABORT, vec![(4, 5)]),
        (ABORT, ABORT, vec![(2, 3), (4, 5)]),
    ] {
        let (fixture, mut log, marker) = garbled(first, second, Index::Lost);
        for _restart in 0..2 {
            assert_eq!(
                (log.log_end_offset(), log.decided_until(0).unwrap()),
                (6, 2)
            );
            let refused = log.aborted_transactions(0, 3);
            assert!(matches!(refused, Err(ReadError::CorruptMessage(_))));
            assert_eq!(aborted(&log, 4, 6).len(), usize::from(second == ABORT));
            log.close().unwrap();
            log = fixture.open_with(true, 6);
        }
        assert!((log.repair(&(3..4), &marker, PatchSource::Uncompacted, NOW_MS)).unwrap());
        assert_eq!(aborted(&log, 0, 6), right);
        assert!(files(&fixture.dir(), "undecided").is_empty());
    }
}

#[test]
fn an_index_that_has_every_abort_decides() {
    for (first, second, right) in [(ABORT, COMMIT, vec![(2, 3)]), (COMMIT, ABORT, vec![])] {
        let (_fixture, log, _) = garbled(first, second, Index::Kept);
        assert_eq!(aborted(&log, 0, 3), right);
        assert_eq!(log.last_stable_offset(), 6);
    }
}

#[test]
fn a_garbled_marker_is_given_up_as_a_commit_only_if_the_index_is_whole() {
    for (first, second, index, right) in [
        (ABORT, COMMIT, Index::Lost, vec![(2, 3)]),
        (ABORT, COMMIT, Index::Kept, vec![(2, 3)]),
        (COMMIT, ABORT, Index::Kept, vec![(4, 5)]),
    ] {
        let (fixture, log, _) = garbled(first, second, index);
        log.close().unwrap();
        let log = fixture.open_with(true, 6);
        assert!(log.give_up(&(3..4), NOW_MS).unwrap());
        assert_eq!(aborted(&log, 0, 6), right);
    }
}

#[test]
fn a_truncation_of_the_damage_opens_the_transaction_again() {
    let (fixture, log, _) = garbled(ABORT, COMMIT, Index::Lost);
    log.truncate_to(3).unwrap();
    assert_eq!((aborted(&log, 0, 3), log.last_stable_offset()), (vec![], 2));
    assert!(files(&fixture.dir(), "undecided").is_empty());
}

#[test]
fn damage_that_goes_away_by_itself_leaves_nothing_undecided() {
    let (fixture, log, _) = garbled(ABORT, COMMIT, Index::Lost);
    let path = &files(&fixture.dir(), ".log")[0];
    let end = log.read(4, 1, 6, true).unwrap().position as usize;
    for at in [65, 69, 75] {
        flip(path, end - MARKER_BYTES + at);
    }
    assert_eq!(log.check_damage_again().unwrap(), []);
    assert_eq!(aborted(&log, 0, 6), [(2, 3)]);
}

/// Crashes `log`, so that it loses its transaction index, and fills the batches at `offsets` with ones.
fn crash_and_wipe(fixture: &Fixture, log: Log, offsets: Range<i64>) -> Log {
    let end = log.log_end_offset();
    let at = |offset| log.read(offset, 1, end, true).unwrap().position as usize;
    let (wiped, path) = (
        at(offsets.start)..at(offsets.end),
        &files(&fixture.dir(), ".log")[0],
    );
    log.flush().unwrap();
    drop(log);
    let mut bytes = std::fs::read(path).unwrap();
    bytes[wiped].fill(1);
    std::fs::write(path, bytes).unwrap();
    std::fs::write(path.with_extension("txnindex"), []).unwrap();
    fixture.open_after_crash(end)
}

#[test]
fn a_marker_that_may_be_of_either_of_two_transactions_is_not_given_up() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for id in [7, 8] {
        write(&log, (id, 0), 0, 0, TxnCheck::None).unwrap();
    }
    end(&log, (8, 0), ABORT, 1).unwrap();
    for id in [7, 8] {
        write(&log, (id, 0), 1, 0, TxnCheck::None).unwrap();
        end(&log, (id, 0), COMMIT, 1).unwrap();
    }
    let log = crash_and_wipe(&fixture, log, 2..3);
    let refusal = log.give_up(&(2..3), NOW_MS).unwrap_err().to_string();
    assert!(
        refusal.contains("which of several transactions"),
        "{refusal}"
    );
}

#[test]
fn sequences_show_that_the_damage_had_no_marker() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for sequence in 0..10 {
        write(&log, (7, 0), sequence, 0, TxnCheck::None).unwrap();
    }
    end(&log, (7, 0), COMMIT, 1).unwrap();
    let log = crash_and_wipe(&fixture, log, 4..7);
    assert_eq!(log.decided_until(0).unwrap(), 4);
    assert!(log.give_up(&(4..7), NOW_MS).unwrap());
    assert_eq!(aborted(&log, 0, 11), []);
}
