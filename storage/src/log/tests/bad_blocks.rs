//! A block that cannot be read is damage: it hides only its own batches, and a copy of them mends it.

use std::io::IoSlice;
use std::ops::Range;
use std::task::Poll;

use highwater_host::salvage::{MAX_UNREADABLE_BYTES, filler};
use highwater_host::system::page_size;
use highwater_host::testing::BadBlocks;

use super::transactions::{ABORT, end, write};
use super::*;
use crate::errors::ReadError;
use crate::log::{CompactionError, PatchSource};
use crate::producer_state::TxnCheck;
use crate::{check_intact, write_intact};

const COUNT: i64 = 20;

/// A batch of about a third of a page.
fn record(number: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new();
    builder.append(NOW_MS + number, Some(b"k"), Some(&vec![7; page_size() / 3]));
    builder.build().expect("a batch")
}

fn stored(offsets: Range<i64>) -> Vec<u8> {
    Vec::from_iter(offsets.flat_map(|offset| placed(&record(offset), offset, 0)))
}

fn position_of(offset: i64) -> u64 {
    offset as u64 * record(0).len() as u64
}

/// A flushed log of [`COUNT`] batches in one segment, on a disk that can get bad blocks.
struct Setup {
    fixture: Fixture,
    disk: Arc<BadBlocks>,
    _entered: highwater_host::Entered,
}

impl Setup {
    fn new(config: LogConfig) -> (Self, Log) {
        let disk = BadBlocks::new();
        let setup = Self {
            _entered: highwater_host::enter(disk.clone()),
            fixture: Fixture::new(config),
            disk,
        };
        let log = setup.fixture.open();
        for number in 0..COUNT {
            append(&log, &record(number)).unwrap();
        }
        log.flush().unwrap();
        (setup, log)
    }

    fn segment(&self) -> PathBuf {
        files(&self.fixture.dir(), ".log").remove(0)
    }

    /// Returns the offsets that have bytes in the block.
    fn fail_block_at(&self, position: u64) -> Range<i64> {
        let block = self.disk.add(&self.segment(), position).unwrap();
        let size = position_of(1);
        (block.start / size) as i64..COUNT.min(block.end.div_ceil(size) as i64)
    }
}

/// The offsets that cannot be read. All others must have their batches.
fn withheld(log: &Log) -> Vec<i64> {
    let end = log.log_end_offset();
    let is_withheld = |offset: &i64| {
        let at_once = log.read_if_resident(*offset, 1, end, true).transpose();
        match at_once.unwrap_or_else(|| log.read_from_disk(*offset, 1, end, true)) {
            Ok(read) => {
                assert!(read.records == stored(*offset..offset + 1), "{offset}");
                check_intact(&read.records).unwrap();
                false
            }
            Err(ReadError::CorruptMessage(_)) => true,
            Err(error) => panic!("{offset}: {error}"),
        }
    };
    (0..end).filter(is_withheld).collect()
}

fn repair(log: &Log, offsets: &Range<i64>) {
    let copy = stored(offsets.clone());
    assert!(
        log.repair(offsets, &copy, PatchSource::Uncompacted, NOW_MS)
            .unwrap()
    );
    assert_eq!(log.check_damage_again().unwrap(), []);
    assert_eq!(withheld(log), [0; 0]);
}

#[test]
fn each_block_hides_only_its_batches_until_they_are_repaired() {
    for position in (0..position_of(COUNT)).step_by(page_size()) {
        for (restarts, appends) in [(false, false), (false, true), (true, false), (true, true)] {
            let (setup, mut log) = Setup::new(LogConfig::default());
            let hidden = setup.fail_block_at(position);
            if restarts {
                log.close().unwrap();
                log = setup.fixture.open_with(true, COUNT);
            }
            if appends {
                append(&log, &record(COUNT)).unwrap();
            }
            let end = COUNT + i64::from(appends);
            assert_eq!(log.log_end_offset(), end);
            assert_eq!(withheld(&log), Vec::from_iter(hidden.clone()));
            log.sweep(NOW_MS).unwrap();
            repair(&log, &hidden);
            assert!(!setup.disk.has_any(&setup.segment()).unwrap());
            let segments = files(&setup.fixture.dir(), ".log").into_iter();
            assert!(
                Vec::from_iter(segments.flat_map(|it| std::fs::read(it).unwrap()))
                    == stored(0..end)
            );
            log.close().unwrap();
        }
    }
}

#[test]
fn an_append_after_a_start_leaves_a_bad_last_block_as_it_is() {
    let (setup, log) = Setup::new(LogConfig::default());
    setup.fail_block_at(position_of(COUNT) - 1);
    log.close().unwrap();
    let log = setup.fixture.open_with(true, COUNT);
    append(&log, &record(COUNT)).unwrap();
    assert!(setup.disk.has_any(&setup.segment()).unwrap());
}

#[test]
fn recovery_takes_no_bad_block_for_a_torn_tail() {
    for position in (0..position_of(COUNT)).step_by(page_size()) {
        for recovery_point in [0, COUNT] {
            let (setup, log) = Setup::new(LogConfig::default());
            log.close_files_for_test();
            let hidden = setup.fail_block_at(position);
            let log = setup.fixture.open_after_crash(recovery_point);
            let end = log.log_end_offset();
            assert!(end >= hidden.start);
            assert_eq!(
                withheld(&log),
                Vec::from_iter(hidden.start..hidden.end.min(end))
            );
            if end < COUNT {
                let kept = std::fs::read(&files(&setup.fixture.dir(), ".damaged")[0]).unwrap();
                assert_eq!(kept.len() as u64, position_of(COUNT - end));
                assert!(kept.ends_with(&stored(hidden.end..COUNT)));
            }
            append(&log, &record(end)).unwrap();
        }
    }
}

#[test]
fn a_bad_block_can_be_given_up() {
    for position in [position_of(10), position_of(COUNT) - 1] {
        let (setup, log) = Setup::new(LogConfig::default());
        let hidden = setup.fail_block_at(position);
        assert!(log.give_up(&hidden, NOW_MS).unwrap());
        let offsets = Batches::new(&log.read(0, 1 << 20, COUNT, true).unwrap().records)
            .map(|batch| batch.unwrap().0)
            .filter_map(|header| (header.records_count > 0).then_some(header.base_offset))
            .collect::<Vec<_>>();
        assert_eq!(
            offsets,
            Vec::from_iter((0..hidden.start).chain(hidden.end..COUNT))
        );
        assert_eq!(files(&setup.fixture.dir(), ".damaged").len(), 1);
        append(&log, &record(COUNT)).unwrap();
    }
}

#[test]
fn a_search_by_time_and_compaction_report_a_bad_block_as_damage() {
    let (setup, log) = Setup::new(LogConfig {
        segment_bytes: 1 << 24,
        ..compaction::compacted()
    });
    log.roll_now(NOW_MS).unwrap();
    setup.fail_block_at(position_of(10));
    let found = log.offset_for_timestamp(NOW_MS + 10, COUNT);
    assert!(
        matches!(found, Err(ReadError::CorruptMessage(_))),
        "{found:?}"
    );
    let found = log.offset_for_timestamp(NOW_MS + 2, COUNT).unwrap();
    assert_eq!(found.map(|it| it.offset), Some(2));
    let dirty = log.dirty_range(NOW_MS).unwrap().unwrap();
    let compacted = log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    assert!(
        matches!(compacted, Err(CompactionError::Damaged(_))),
        "{compacted:?}"
    );
    repair(&log, &log.damage()[0].offsets);
}

#[test]
fn a_truncation_keeps_what_is_readable_of_a_tail_with_a_bad_block() {
    let (setup, log) = Setup::new(LogConfig::default());
    let hidden = setup.fail_block_at(position_of(15));
    log.set_aside_from(5, NOW_MS).unwrap();
    let kept = std::fs::read(&files(&setup.fixture.dir(), ".truncated")[0]).unwrap();
    assert!(
        kept.starts_with(&stored(5..hidden.start)) && kept.ends_with(&stored(hidden.end..COUNT))
    );
    append(&log, &record(5)).unwrap();
    assert_eq!(withheld(&log), [0; 0]);
}

#[test]
fn a_bad_block_in_any_other_file_changes_no_answer() {
    let suffixes = [
        ".index",
        ".timeindex",
        ".txnindex",
        ".snapshot",
        "-checkpoint",
        "-checksums",
    ];
    for suffix in suffixes {
        for restarts in [false, true] {
            let (setup, mut log) = Setup::new(LogConfig::default());
            let abort = |log: &Log, sequence| {
                write(log, (7, 0), sequence, 0, TxnCheck::None).unwrap();
                end(log, (7, 0), ABORT, 0).unwrap();
            };
            (0..4).for_each(|sequence| abort(&log, sequence));
            let end = log.log_end_offset();
            let answers = |log: &Log| {
                let at_time = log.offset_for_timestamp(NOW_MS + 15, end).ok()?;
                let records = log.read(12, 1, end, true).ok()?.records.to_vec();
                let aborted = log.aborted_transactions(0, end).ok()?;
                Some((at_time, records, aborted, log.epoch_starts()))
            };
            let right = answers(&log);
            log.close().unwrap();
            let fail = || {
                setup
                    .disk
                    .add(&files(&setup.fixture.dir(), suffix)[0], 0)
                    .unwrap()
            };
            restarts.then(fail);
            log = setup.fixture.open_with(true, end);
            (!restarts).then(fail);
            let first = answers(&log);
            assert!(first.is_none() || first == right, "{suffix}");
            abort(&log, 4);
            log.sweep(NOW_MS).unwrap();
            assert!(right.is_some() && answers(&log) == right, "{suffix}");
            log.close().unwrap();
        }
    }
}

#[test]
fn filler_is_never_sent_in_the_place_of_records_that_were_checked() {
    let spoilers: [fn(&Log, &Bytes); 2] = [
        |_, records| drop(std::hint::black_box(records.to_vec())),
        |log, _| _ = append(log, &record(COUNT)).unwrap(),
    ];
    for spoil in spoilers {
        let (setup, log) = Setup::new(LogConfig::default());
        let [first, last] = [0, COUNT - 1].map(|at| log.read(at, 1, COUNT, true).unwrap().records);
        setup.fail_block_at(position_of(COUNT) - 1);
        spoil(&log, &last);
        let written = write_intact(&[IoSlice::new(&last)], || panic!("filler was sent"));
        assert!(matches!(written, Poll::Ready(Err(_))));
        check_intact(&first).unwrap();
    }
}

#[test]
fn a_batch_whose_unreadable_end_equals_the_filler_can_be_sent() {
    let (setup, log) = Setup::new(LogConfig::default());
    let block = (position_of(COUNT + 1)).next_multiple_of(page_size() as u64);
    let batch_of = |len| {
        let value = [vec![0; len], filler(0, 1)].concat();
        let mut builder = RecordBatchBuilder::new();
        builder.append_with_headers(NOW_MS, None, None, &[(b"h", Some(&value))]);
        builder.build().unwrap()
    };
    let fits = |batch: &Bytes| position_of(COUNT) + batch.len() as u64 == block + 1;
    let batch = (0..2 * page_size()).map(batch_of).find(fits).unwrap();
    append(&log, &batch).unwrap();
    setup.fail_block_at(block);
    let read = log.read(COUNT, 1, COUNT + 1, true).unwrap();
    assert!(read.records == placed(&batch, COUNT, 0));
    check_intact(&read.records).unwrap();
}

#[test]
fn an_error_that_passes_leaves_no_damage() {
    let (setup, log) = Setup::new(LogConfig::default());
    let hidden = setup.fail_block_at(0);
    assert_eq!(withheld(&log), Vec::from_iter(hidden));
    setup.disk.clear();
    // The map stays in use.
    for _ in 0..20 {
        log.read(COUNT - 1, 1, COUNT, true).unwrap();
        log.sweep(NOW_MS).unwrap();
    }
    assert_eq!(log.check_damage_again().unwrap(), []);
    assert_eq!(withheld(&log), [0; 0]);
}

#[test]
fn errors_that_spread_take_the_log_offline() {
    let (setup, log) = Setup::new(LogConfig::default());
    while log.size_in_bytes() < 2 * MAX_UNREADABLE_BYTES as u64 {
        append(&log, &record(0)).unwrap();
    }
    (setup.disk.add_all(&setup.segment(), 0..log.size_in_bytes())).unwrap();
    let read = log.read(0, 1, COUNT, true);
    assert!(matches!(read, Err(ReadError::Storage(_))), "{read:?}");
    assert!(log.failure().is_some());
    assert_eq!(log.damage(), []);
}
