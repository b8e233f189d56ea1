//! Transaction indexes that are lost or wrong: aborted records stay hidden, and compaction removes nothing by them.

use super::*;
use crate::log::CompactionError;
use crate::segment::file_name;

/// A closed log. Key 1 is committed at offset 0 and aborted at 2. The abort marker, at 3, begins the second segment.
fn stored() -> Fixture {
    let fixture = Fixture::new(compaction::compacted());
    let log = fixture.open();
    write(&log, (7, 0), 0, 1, TxnCheck::None).expect("appended");
    end(&log, (7, 0), COMMIT, 1).expect("ended");
    write(&log, (7, 0), 1, 1, TxnCheck::None).expect("appended");
    log.roll_now(NOW_MS).expect("rolled");
    end(&log, (7, 0), ABORT, 1).expect("ended");
    log.close().expect("closed");
    fixture
}

fn txn_index(fixture: &Fixture) -> PathBuf {
    fixture.dir().join(file_name(3, ".txnindex"))
}

fn remove_indexes(fixture: &Fixture) {
    for file in files(&fixture.dir(), "index") {
        std::fs::remove_file(file).expect("removed");
    }
}

/// Runs a pass of compaction, and returns the offsets of the values that are left.
pub(super) fn compact(log: &Log) -> (Result<(), CompactionError>, Vec<i64>) {
    replicate(log);
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    let result = log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    let values = read_all(log, 0).into_iter().filter(|(_, it)| it == "value");
    (result, values.map(|(offset, _)| offset).collect())
}

#[test]
fn an_index_that_is_empty_or_was_removed_with_the_others_is_built_again() {
    let empty = |fixture: &Fixture| std::fs::write(txn_index(fixture), []).expect("emptied");
    for lose in [empty, remove_indexes] {
        for was_clean in [true, false] {
            let fixture = stored();
            lose(&fixture);
            let log = fixture.open_with(was_clean, 4);
            let aborted = log.aborted_transactions(0, 4).expect("read");
            assert_eq!(
                Vec::from_iter(aborted.iter().map(|txn| txn.first_offset)),
                [2]
            );
            let (result, values) = compact(&log);
            assert!(result.is_ok() && values == [0], "{result:?} {values:?}");
        }
    }
}

#[test]
fn compaction_removes_nothing_while_an_index_contradicts_a_marker() {
    // The last bytes of the entry's first offset, which then takes in the committed transaction or lacks the record.
    for first_offset in [None, Some(0), Some(3)] {
        let fixture = stored();
        let mut entry = std::fs::read(txn_index(&fixture)).expect("read");
        std::fs::remove_file(txn_index(&fixture)).expect("removed");
        // As after Apache Kafka.
        std::fs::remove_file(fixture.dir().join("txnindex-checksums")).expect("removed");
        if let Some(offset) = first_offset {
            entry[17] = offset;
            std::fs::write(txn_index(&fixture), entry).expect("written");
        }
        let log = fixture.open_with(true, 4);
        let (result, values) = compact(&log);
        assert_eq!(values, [0, 2], "{first_offset:?}");
        assert!(matches!(result, Err(CompactionError::Damaged(why)) if why.contains(".txnindex")));
        log.close().expect("closed");
        drop(log);

        remove_indexes(&fixture);
        let (result, values) = compact(&fixture.open_with(true, 4));
        assert!(result.is_ok() && values == [0], "{result:?} {values:?}");
    }
}
