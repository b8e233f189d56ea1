//! Nothing is deleted, skipped or trusted on account of a value that cannot be read.

use std::time::{Duration, UNIX_EPOCH};

use super::compaction::{compacted, keyed, pass, table};
use super::*;
use crate::errors::ReadError;
use crate::log::CompactionError;
use crate::segment::file_name;

const HOUR_MS: i64 = 3_600_000;
/// Positions in a batch's header that its checksum does not cover.
const OFFSET_LOW_BYTE: usize = 7;
const LENGTH_HIGH_BYTE: usize = 9;
const MAGIC: usize = 16;

fn record_at(timestamp: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new();
    builder.append(timestamp, Some(b"key"), Some(b"value"));
    builder.build().expect("a batch")
}

/// Sets a byte of the first segment, which was last written at `NOW_MS`.
fn damage(dir: &Path, position: usize, byte: u8) {
    let path = dir.join(file_name(0, ".log"));
    let mut bytes = std::fs::read(&path).expect("read");
    bytes[position] = byte;
    std::fs::write(&path, bytes).expect("written");
    set_modified(&path);
}

fn set_modified(path: &Path) {
    let file = std::fs::File::options().write(true).open(path);
    let now = UNIX_EPOCH + Duration::from_millis(NOW_MS as u64);
    (file.and_then(|file| file.set_modified(now))).expect("set");
}

/// A closed log whose first segment has three old records and then three young ones. The third has a damaged header.
/// Each batch but the first has an index entry.
fn damaged_in_the_middle(field: usize) -> Fixture {
    let fixture = Fixture::new(LogConfig {
        retention_ms: HOUR_MS,
        index_interval_bytes: 1,
        ..LogConfig::default()
    });
    let log = fixture.open();
    for hours in [9, 9, 9, 0, 0, 0] {
        append(&log, &record_at(NOW_MS - hours * HOUR_MS)).expect("appended");
    }
    log.roll_now(NOW_MS).expect("rolled");
    append(&log, &record_at(NOW_MS)).expect("appended");
    log.close().expect("closed");
    damage(&fixture.dir(), 2 * record_at(0).len() + field, 9);
    fixture
}

#[test]
fn retention_does_not_take_a_damaged_segment_for_as_old_as_its_readable_part() {
    for lost in [&[][..], &[".timeindex"], &[".index", ".timeindex"]] {
        let fixture = damaged_in_the_middle(MAGIC);
        for suffix in lost {
            std::fs::remove_file(fixture.dir().join(file_name(0, suffix))).expect("removed");
        }
        for now_ms in [NOW_MS, NOW_MS, NOW_MS + 2 * HOUR_MS] {
            let log = fixture.open_with(true, 7);
            log.set_high_watermark(7);
            // A reader comes upon the damage, and the sweep builds the indexes again.
            log.read(2, 1, 7, true).expect_err("damaged");
            log.sweep(NOW_MS).expect("swept");
            let has_deleted = log.enforce_retention(now_ms).expect("enforced");
            assert_eq!(has_deleted, now_ms > NOW_MS, "{lost:?}");
            log.close().expect("closed");
        }
    }
}

#[test]
fn retention_believes_the_time_index_over_a_header_that_fails_its_checksum() {
    const MAX_TIMESTAMP_THIRD_BYTE: usize = 37;
    let fixture = Fixture::new(LogConfig {
        retention_ms: HOUR_MS,
        index_interval_bytes: 1,
        ..LogConfig::default()
    });
    let log = fixture.open();
    for hours in [9, 0, 9] {
        append(&log, &record_at(NOW_MS - hours * HOUR_MS)).expect("appended");
    }
    log.roll_now(NOW_MS).expect("rolled");
    append(&log, &record_at(NOW_MS)).expect("appended");
    log.close().expect("closed");
    damage(
        &fixture.dir(),
        record_at(0).len() + MAX_TIMESTAMP_THIRD_BYTE,
        0,
    );
    for now_ms in [NOW_MS, NOW_MS, NOW_MS + 2 * HOUR_MS] {
        let log = fixture.open_with(true, 4);
        log.set_high_watermark(4);
        let has_deleted = log.enforce_retention(now_ms).expect("enforced");
        assert_eq!(has_deleted, now_ms > NOW_MS);
        log.sweep(NOW_MS).expect("swept");
        log.close().expect("closed");
    }
}

#[test]
fn readers_neither_skip_a_damaged_batch_nor_lose_the_way_to_those_behind_it() {
    for field in [MAGIC, LENGTH_HIGH_BYTE] {
        let fixture = damaged_in_the_middle(field);
        let log = fixture.open_with(true, 7);
        for _ in 0..2 {
            let read = log.read(2, 1, 7, true);
            assert!(
                matches!(read, Err(ReadError::CorruptMessage(_))),
                "{read:?}"
            );
            assert_eq!(read_all(&log, 3).len(), 4);
            log.sweep(NOW_MS).expect("swept");
        }
    }
}

#[test]
fn compaction_does_not_take_a_record_with_a_damaged_offset_for_an_old_one() {
    let fixture = Fixture::new(LogConfig {
        index_interval_bytes: 1,
        ..compacted()
    });
    let log = fixture.open();
    for key in [0, 1, 2, 1, 3, 4] {
        append(&log, &keyed(&[(key, Some(0))])).expect("appended");
    }
    log.roll_now(NOW_MS).expect("rolled");
    let size = log.size_in_bytes();
    damage(&fixture.dir(), size as usize / 2 + OFFSET_LOW_BYTE, 0);
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    let result = log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    assert!(matches!(result, Err(CompactionError::Damaged(_))));
    assert_eq!(log.size_in_bytes(), size);
}

#[test]
fn the_compaction_lag_of_records_without_timestamps_goes_by_the_time_of_their_file() {
    let fixture = Fixture::new(LogConfig {
        min_compaction_lag_ms: HOUR_MS,
        ..compacted()
    });
    let log = fixture.open();
    for _ in 0..2 {
        append(&log, &record_at(-1)).expect("appended");
    }
    log.roll_now(NOW_MS).expect("rolled");
    set_modified(&fixture.dir().join(file_name(0, ".log")));
    assert!(!pass(&log, NOW_MS + HOUR_MS - 1));
    assert!(pass(&log, NOW_MS + HOUR_MS));
    assert_eq!(table(&log).1, 1);
}

/// A log directory whose log `t-0` has six records in two batches, after a clean shutdown or a crash.
fn stored(is_clean: bool) -> (tempfile::TempDir, TopicPartition) {
    let root = tempfile::tempdir().expect("a directory");
    let (logs, name) = (open_manager(root.path()), TopicPartition::new("t", 0));
    let log = logs.get_or_create(&name, None, LogConfig::default(), NOW_MS);
    let log = log.expect("created");
    for first in [0, 3] {
        append(&log, &batch(first, 3)).expect("appended");
    }
    logs.close(1).expect("closed");
    if !is_clean {
        std::fs::remove_file(root.path().join(".kafka_cleanshutdown")).expect("removed");
    }
    (root, name)
}

#[test]
fn records_below_a_start_offset_that_lies_beyond_the_log_are_kept_in_a_file() {
    for (is_clean, suffix) in [(true, ".damaged"), (false, ".truncated")] {
        let (root, name) = stored(is_clean);
        let checkpoint = root.path().join("log-start-offset-checkpoint");
        std::fs::write(checkpoint, "0\n1\nt 0 90\n").expect("written");
        let logs = start_manager(root.path(), &LogConfig::default());
        let log = logs.get(&name).expect("online");
        assert_eq!(log.log_start_offset(), 90);
        logs.delete_renamed(NOW_MS);
        let kept = std::fs::read(&files(&log.dir(), suffix)[0]).expect("read");
        assert_eq!(records(&kept.into()).len(), 6);
        logs.delete_renamed(NOW_MS + 8 * 24 * HOUR_MS);
        assert_eq!(files(&log.dir(), suffix).is_empty(), !is_clean);
    }
}

#[test]
fn without_readable_recovery_points_no_shutdown_is_clean_and_no_tail_is_dropped() {
    let readable = "0\n1\nt 0 3\n";
    for text in [readable, "", "1\n0\n", "0\n1\nt 0 x\n"] {
        for is_clean in [true, false] {
            let (root, name) = stored(is_clean);
            let checkpoint = root.path().join("recovery-point-offset-checkpoint");
            std::fs::write(checkpoint, text).expect("written");
            if is_clean {
                let was_clean = open_manager(root.path()).log_dirs()[0].was_clean;
                assert_eq!(was_clean, text == readable, "{text:?}");
                continue;
            }
            let dir = root.path().join("t-0");
            let segment = &files(&dir, ".log")[0];
            let bytes = std::fs::read(segment).expect("read");
            std::fs::write(segment, &bytes[..bytes.len() - 5]).expect("torn");
            let logs = start_manager(root.path(), &LogConfig::default());
            assert_eq!(logs.get(&name).expect("online").log_end_offset(), 3);
            assert_eq!(files(&dir, ".damaged").is_empty(), text == readable);
        }
    }
}

#[test]
fn a_log_whose_list_of_holes_is_damaged_is_doubtful_throughout() {
    for (text, is_readable) in [
        ("2 3\n", true),
        ("2 ?\n", true),
        ("", true),
        ("2 3\n", false),
    ] {
        let (root, name) = stored(true);
        let path = root.path().join("t-0/holes");
        std::fs::write(&path, text).expect("written");
        let disk = highwater_host::testing::BadBlocks::new();
        let _entered = highwater_host::enter(disk.clone());
        if !is_readable {
            disk.add(&path, 0).expect("there");
        }
        for _ in 0..2 {
            let logs = start_manager(root.path(), &LogConfig::default());
            let log = logs.get(&name).expect("online");
            let all = log.log_start_offset()..log.log_end_offset();
            assert_eq!(read_all(&log, all.start).len() as i64, all.end - all.start);
            let is_sound = is_readable && text == "2 3\n";
            assert_eq!(log.first_hole(), Some(if is_sound { 2..3 } else { all }));
        }
    }
}
