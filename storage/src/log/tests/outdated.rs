//! A log that is copied anew: its outdated log, and the offset from which a copy is whole.

use super::compaction::{compacted, keyed, pass, table};
use super::transactions::{ABORT, COMMIT, end, replicate, write};
use super::*;
use crate::TxnCheck;
use crate::log::listing::{OUTDATED_LOG, OUTDATED_LOG_BEGUN, WHOLE_FROM};

fn fill(log: &Log, count: u8) {
    for round in 0..count {
        append(log, &keyed(&[(round % 5, Some(round))])).expect("appended");
    }
}

/// A log with a gap between segments, a start inside a segment, two epochs, an abort and an open transaction.
fn old_log() -> (Fixture, Log) {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    fill(&log, 35);
    assert!(pass(&log, NOW_MS));
    write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
    end(&log, (7, 0), ABORT, 1).expect("ended");
    fill(&log, 12);
    write(&log, (8, 0), 0, 2, TxnCheck::default()).expect("appended");
    log.append_as_leader(
        &keyed(&[(9, Some(9))]),
        LeaderEpoch(3),
        AppendOrigin::Client,
        NOW_MS,
    )
    .expect("appended");
    replicate(&log);
    log.increment_log_start_offset(2).expect("moved");
    (fixture, log)
}

/// All that readers, producers and followers can tell about a log.
fn state(log: &Log) -> String {
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    let aborted = log.aborted_transactions(start, end).expect("read");
    let offsets = (start, replicate(log), end, log.first_hole());
    let epochs = [0, 3].map(|epoch| log.end_offset_for_epoch(LeaderEpoch(epoch)));
    let producers = log.active_producers();
    format!(
        "{offsets:?} {epochs:?} {aborted:?} {producers:?} {:?}",
        table(log)
    )
}

/// Begins a new copy, and gives it one record.
fn copy_anew(log: &Log) {
    log.begin_new_copy(2, 100).expect("begun");
    let first = placed(&keyed(&[(1, Some(1))]), 2, 0);
    log.append_as_follower(&first.into(), &[], LeaderEpoch(3), NOW_MS)
        .expect("appended");
}

/// Leaves of the outdated log what releases 0.1.18 to 0.1.20 kept.
fn keep_only_batches(fixture: &Fixture) {
    for suffix in ["index.outdated", ".snapshot.outdated", WHOLE_FROM] {
        for path in files(&fixture.dir(), suffix) {
            std::fs::remove_file(path).expect("removed");
        }
    }
}

fn reopen(fixture: &Fixture, log: Log) -> Log {
    let recovery_point = fixture.log_dir.recovery_points.get(log.topic_partition());
    log.close_files_for_test();
    drop(log);
    fixture.open_after_crash(recovery_point.unwrap_or(0))
}

#[test]
fn a_restored_log_is_the_old_one_also_after_a_crash() {
    for is_of_earlier_release in [false, true] {
        let (fixture, log) = old_log();
        let before = state(&log);
        copy_anew(&log);
        if is_of_earlier_release {
            keep_only_batches(&fixture);
        }
        let log = reopen(&fixture, log);
        assert_eq!(table(&log).1, 1);
        log.restore_outdated_log(NOW_MS).expect("restored");
        assert_eq!(state(&log), before);
        assert!(files(&fixture.dir(), ".outdated").is_empty());
        let log = reopen(&fixture, log);
        assert_eq!(state(&log), before);
        end(&log, (8, 0), COMMIT, 1).expect("ended");
        assert_eq!(replicate(&log), log.log_end_offset());
    }
}

#[test]
fn a_segment_that_is_lost_after_a_restore_is_a_hole() {
    let (fixture, log) = old_log();
    fill(&log, 35);
    copy_anew(&log);
    log.restore_outdated_log(NOW_MS).expect("restored");
    let segments = log.segments.load_full();
    let [.., lost, active] = segments.as_slice() else {
        panic!("too few segments");
    };
    let hole = lost.base_offset()..active.base_offset();
    drop(segments);
    let name = format!("{:020}.", hole.start);
    for path in files(&fixture.dir(), "") {
        if path.to_string_lossy().contains(&name) {
            std::fs::remove_file(path).expect("removed");
        }
    }
    assert_eq!(reopen(&fixture, log).first_hole(), Some(hole));
}

#[test]
fn a_start_completes_a_restore_with_the_old_log_start_and_behind_gaps() {
    let (fixture, log) = old_log();
    let (before, dir) = (state(&log), fixture.dir());
    copy_anew(&log);
    let description = std::fs::read(dir.join(OUTDATED_LOG)).expect("read");
    log.restore_outdated_log(NOW_MS).expect("restored");
    // As if the crash had come before the checkpoints were written.
    std::fs::write(dir.join(OUTDATED_LOG_BEGUN), description).expect("written");
    let names = [log.topic_partition().clone()];
    fixture.log_dir.forget(&names).expect("written");
    let log = reopen(&fixture, log);
    assert_eq!(state(&log), before);
    assert_eq!(state(&reopen(&fixture, log)), before);
}

#[cfg(unix)]
#[test]
fn a_restore_takes_the_old_files_back_and_so_needs_no_room_for_them() {
    use std::os::unix::fs::MetadataExt as _;
    let (fixture, log) = old_log();
    log.flush().expect("flushed");
    let inodes = || {
        let paths = [".log", "index"].map(|suffix| files(&fixture.dir(), suffix));
        let inode = |path: PathBuf| (path.metadata().expect("there").ino(), path);
        Vec::from_iter(paths.concat().into_iter().map(inode))
    };
    let before = inodes();
    copy_anew(&log);
    log.restore_outdated_log(NOW_MS).expect("restored");
    assert_eq!(inodes(), before);
}

#[test]
fn the_space_of_a_dropped_copy_and_of_a_deleted_outdated_log_is_free_at_once() {
    let (fixture, log) = old_log();
    fixture.log_dir.unlink_deleted(i64::MAX);
    copy_anew(&log);
    copy_anew(&log);
    log.delete_outdated_log().expect("deleted");
    for suffix in [".outdated", OUTDATED_LOG, ".log.deleted", ".truncated"] {
        assert_eq!(files(&fixture.dir(), suffix), [] as [PathBuf; 0]);
    }
    assert_eq!(table(&reopen(&fixture, log)).1, 1);
}

#[test]
fn a_pass_that_is_interrupted_has_told_how_far_it_reaches() {
    let disk = FaultyDisk::default();
    let fixture = Fixture::on(disk.clone(), compacted());
    let log = fixture.open();
    fill(&log, 35);
    log.flush().expect("flushed");
    let active_base = log.active_segment().expect("open").base_offset();
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    disk.fail_next_directory();
    let compacted = log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    assert!(compacted.is_err() && active_base < 35);
    let log = reopen(&fixture, log);
    assert_eq!((log.cleaner_offset(), log.whole_from()), (0, active_base));
    std::fs::write(fixture.dir().join(WHOLE_FROM), "3").expect("damaged");
    assert_eq!(reopen(&fixture, log).whole_from(), 35);
}

#[test]
fn a_copy_is_whole_only_with_the_marker_of_a_record_that_has_displaced_another() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    fill(&log, 5);
    write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
    log.roll_now(NOW_MS).expect("rolled");
    end(&log, (7, 0), COMMIT, 1).expect("ended");
    fill(&log, 1);
    assert!(pass(&log, NOW_MS));
    assert_eq!((log.cleaner_offset(), log.whole_from()), (6, 7));
}
