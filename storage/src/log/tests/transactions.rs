//! Transactions in a log: what a leader refuses, and what a `read_committed` consumer gets.

mod lost_index;
mod lost_markers;
mod many_aborts;
mod reading;
mod undecided;
mod verifying;

use super::*;
use crate::TxnCheck;
use crate::record_batch::EndTransactionMarker;

/// A producer's id and epoch.
type Producer = (i64, i16);

pub(super) const COMMIT: bool = true;
pub(super) const ABORT: bool = false;

/// Appends one transactional record, and gives its offset. The high watermark stays.
pub(super) fn write(
    log: &Log,
    (id, epoch): Producer,
    sequence: i32,
    key: u8,
    check: TxnCheck,
) -> Result<i64, AppendError> {
    let mut builder = RecordBatchBuilder::new()
        .producer(id, epoch, sequence)
        .transactional();
    builder.append(NOW_MS, Some(&[key]), Some(b"value"));
    let batch = builder.build().expect("a batch");
    append_checked(log, &batch, AppendOrigin::Client, check)
}

/// Returns the base offset.
fn append_checked(
    log: &Log,
    batch: &Bytes,
    origin: AppendOrigin,
    check: TxnCheck,
) -> Result<i64, AppendError> {
    let batch = log.validate(
        batch,
        origin,
        NOW_MS,
        crate::record_batch::Effort::Unlimited,
    )?;
    let appended = log.append_validated(
        batch.as_slice(),
        LeaderEpoch(0),
        origin,
        check,
        crate::Durability::Cached,
        NOW_MS,
    )?;
    Ok(appended[0].base_offset)
}

fn marker((id, epoch): Producer, is_commit: bool) -> Bytes {
    let marker = EndTransactionMarker {
        is_commit,
        coordinator_epoch: 0,
    };
    let builder = RecordBatchBuilder::end_transaction(marker, id, epoch, NOW_MS);
    builder.build().expect("a marker")
}

/// Appends a marker of a transaction version. The high watermark stays.
pub(super) fn end(
    log: &Log,
    producer: Producer,
    is_commit: bool,
    version: i16,
) -> Result<(), AppendError> {
    let (batch, check) = (marker(producer, is_commit), TxnCheck::for_marker(version));
    append_checked(log, &batch, AppendOrigin::Coordinator, check).map(drop)
}

/// Moves the high watermark to the end, and gives the last stable offset.
pub(super) fn replicate(log: &Log) -> i64 {
    log.set_high_watermark(log.log_end_offset());
    log.last_stable_offset()
}

#[test]
fn compaction_leaves_a_batch_at_the_end_of_its_range() {
    let fixture = Fixture::new(compaction::compacted());
    let log = fixture.open();
    let active_base = || log.active_segment().expect("open").base_offset();
    for sequence in (0..).take_while(|_| active_base() == 0) {
        write(&log, (7, 0), sequence, 1, TxnCheck::default()).expect("appended");
    }
    end(&log, (7, 0), ABORT, 1).expect("ended");
    replicate(&log);
    assert!(compaction::pass(&log, NOW_MS));
    let read = log.read(0, 1, active_base(), true).expect("read");
    let header = crate::record_batch::BatchHeader::parse(&read.records).expect("a batch");
    assert_eq!(
        (header.next_offset(), header.records_count),
        (active_base(), 0)
    );
}

#[test]
fn an_abort_that_only_the_index_has_is_dropped_after_a_clean_stop() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
    let path = log.active_segment().expect("open").path();
    let older = std::fs::read(&path).expect("read");
    end(&log, (7, 0), ABORT, 1).expect("ended");
    log.close().expect("closed");
    drop(log);
    std::fs::write(&path, older).expect("laid over");
    std::fs::remove_file(fixture.dir().join("00000000000000000002.snapshot")).expect("removed");

    let segment = fixture.open_with(true, 1).active_segment().expect("open");
    assert!(segment.txn_index.entries().expect("read").is_empty());
}

#[test]
fn an_abort_is_dropped_where_a_restored_log_has_another_batch_in_place_of_its_marker() {
    // A record, an abort, a commit, or a roll.
    let play = |steps: &str| {
        let fixture = Fixture::new(LogConfig::default());
        let (log, mut sequences) = (fixture.open(), 0..);
        for step in steps.chars() {
            match step {
                'A' | 'C' => end(&log, (7, 0), step == 'C', 1).expect("ended"),
                '|' => log.roll_now(NOW_MS).expect("rolled"),
                _ => {
                    let sequence = sequences.next().expect("no end");
                    write(&log, (7, 0), sequence, 1, TxnCheck::default()).expect("appended");
                }
            }
        }
        log.close().expect("closed");
        fixture
    };
    for (backup, aborts) in [("rr", 0), ("rC", 0), ("r|C", 0), ("r|A", 1), ("rA", 1)] {
        let (restored, fixture) = (play(backup), play("rA"));
        for file in std::fs::read_dir(restored.dir()).expect("listed").flatten() {
            std::fs::copy(file.path(), fixture.dir().join(file.file_name())).expect("laid over");
        }
        let log = fixture.open_with(true, 2);
        let segments = log.segments.load();
        let indexes = segments.as_slice().iter().map(|it| &it.txn_index);
        let entries = indexes.map(|index| index.entries().expect("read").len());
        assert_eq!(entries.sum::<usize>(), aborts, "{backup}");
    }
}

#[test]
fn an_abort_in_the_index_of_an_earlier_segment_does_not_outlive_a_truncation() {
    let begin = |is_rolled: bool| {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        write(&log, (8, 0), 0, 1, TxnCheck::default()).expect("appended");
        if is_rolled {
            log.roll_now(NOW_MS).expect("rolled");
        }
        write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
        (fixture, log)
    };
    // Compaction has merged the backup's two segments with the one that had the marker.
    let ((backup, older), (fixture, log)) = (begin(true), begin(false));
    older.close().expect("closed");
    end(&log, (7, 0), ABORT, 1).expect("ended");
    log.roll_now(NOW_MS).expect("rolled");
    write(&log, (8, 0), 1, 1, TxnCheck::default()).expect("appended");
    log.close().expect("closed");
    drop((older, log));
    for file in std::fs::read_dir(backup.dir()).expect("listed").flatten() {
        std::fs::copy(file.path(), fixture.dir().join(file.file_name())).expect("laid over");
    }

    let log = fixture.open_with(true, 4);
    log.truncate_to(2).expect("truncated");
    end(&log, (7, 0), COMMIT, 1).expect("ended");
    assert_eq!(log.aborted_transactions(0, 3).expect("read"), []);
}

#[test]
fn an_abort_stays_in_the_index_when_its_marker_is_damaged() {
    // The last bytes of the producer id and of the marker's type.
    for damaged in [50, 69] {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
        let marker_position = log.size_in_bytes() as usize;
        end(&log, (7, 0), ABORT, 1).expect("ended");
        write(&log, (8, 0), 0, 1, TxnCheck::default()).expect("appended");
        let path = log.active_segment().expect("open").path();
        log.close().expect("closed");
        drop(log);
        let mut bytes = std::fs::read(&path).expect("read");
        bytes[marker_position + damaged] ^= 1;
        std::fs::write(&path, bytes).expect("damaged");

        let aborted = fixture.open_with(true, 3).aborted_transactions(0, 3);
        assert_eq!(aborted.expect("read").len(), 1, "byte {damaged}");
    }
}
