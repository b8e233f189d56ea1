//! The leader epoch checkpoint agrees with the batches.

use super::compaction::{compacted, keyed, pass};
use super::*;

const RIGHT: &str = "0\n3\n0 0\n1 20\n4 50\n";

/// The epochs of [`RIGHT`], up to offset 80, after a clean stop.
fn stopped(segment_bytes: u32) -> Fixture {
    let fixture = Fixture::new(LogConfig {
        segment_bytes,
        ..small_segments()
    });
    let log = fixture.open();
    for (epoch, batches) in [(0, 10), (1, 15), (4, 15)] {
        for _ in 0..batches {
            log.append_as_leader(
                &batch(0, 2),
                LeaderEpoch(epoch),
                AppendOrigin::Client,
                NOW_MS,
            )
            .expect("appended");
        }
    }
    log.close().expect("closed");
    fixture
}

fn entries(log: &Log) -> Vec<(i32, i64)> {
    let epochs = log.epochs.read();
    epochs
        .entries()
        .iter()
        .map(|entry| (entry.epoch, entry.start_offset))
        .collect()
}

fn replicated(offset: i64, epoch: i32) -> Vec<u8> {
    placed(&batch(offset, 1), offset, epoch)
}

#[test]
fn recovery_from_the_middle_of_a_segment_moves_no_epoch() {
    let fixture = stopped(1 << 20);
    for recovery_point in (0..=80).step_by(10) {
        let (log, text) = logged(|| fixture.open_after_crash(recovery_point));
        assert_eq!(entries(&log), [(0, 0), (1, 20), (4, 50)]);
        assert_eq!(text, "");
    }
}

#[test]
fn a_wrong_checkpoint_is_repaired_also_after_a_clean_stop() {
    for (segment_bytes, was_clean) in [(700, true), (700, false), (1 << 20, true)] {
        let fixture = stopped(segment_bytes);
        let path = fixture.dir().join("leader-epoch-checkpoint");
        for wrong in [
            "3\n0 0\n1 48\n4 50",
            "3\n0 0\n1 10\n4 50",
            "3\n0 0\n1 21\n4 50",
            "3\n0 18\n1 20\n4 50",
            "3\n0 0\n2 20\n4 50",
            "2\n0 0\n4 50",
            "2\n0 0\n1 20",
            "4\n0 0\n1 20\n4 50\n7 60",
            "1\n-1 0",
        ] {
            std::fs::write(&path, format!("0\n{wrong}\n")).expect("written");
            let (_, text) = logged(|| fixture.open_with(was_clean, 80));
            assert!(text.contains("was repaired"), "{wrong:?}: {text}");
            assert_eq!(
                std::fs::read_to_string(&path).expect("read").trim_end(),
                RIGHT.trim_end(),
                "{wrong:?}"
            );
        }
    }
}

#[test]
fn a_repair_keeps_epochs_whose_batches_were_compacted_away() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    let batches =
        [(0, 0), (20, 2), (21, 3), (22, 3)].map(|(offset, epoch)| replicated(offset, epoch));
    log.append_as_follower(&batches.concat().into(), &[], LeaderEpoch(3), NOW_MS)
        .expect("appended");
    log.close().expect("closed");
    let path = fixture.dir().join("leader-epoch-checkpoint");
    std::fs::write(path, "0\n4\n0 0\n1 5\n2 10\n3 22\n").expect("written");
    assert_eq!(
        entries(&fixture.open_with(true, 23)),
        [(0, 0), (1, 5), (2, 10), (3, 21)]
    );
}

#[test]
fn epochs_that_begin_in_gaps_are_stored_with_the_batches_that_follow_them() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    let batches = [(0, 0), (20, 2), (30, 4), (40, 6)].map(|(at, epoch)| replicated(at, epoch));
    let starts = [(1, 5), (2, 10), (3, 25), (4, 30), (6, 35)];
    let starts = starts.map(|(epoch, at)| (LeaderEpoch(epoch), at));
    // The last batch is of a later epoch than the follower's, and is left out.
    log.append_as_follower(&batches.concat().into(), &starts, LeaderEpoch(5), NOW_MS)
        .expect("appended");
    let stored = [(0, 0), (1, 5), (2, 10), (3, 25), (4, 30)];
    assert_eq!(entries(&log), stored);
    drop(log);
    assert_eq!(entries(&fixture.open_after_crash(0)), stored);
}

#[test]
fn the_checkpoint_is_forced_to_disk_with_each_epoch_once_one_may_begin_in_a_gap() {
    let is_on_disk = |log: &Log| !log.epochs.read().is_flush_due();
    let is_synced_in = |log: &Log, epoch| {
        for value in 0..20 {
            let records = keyed(&[(0, Some(value))]);
            log.append_as_leader(&records, LeaderEpoch(epoch), AppendOrigin::Client, NOW_MS)
                .expect("appended");
        }
        is_on_disk(log)
    };
    let reopened = |fixture: &Fixture, log: Log| {
        log.close().expect("closed");
        fixture.open_with(true, log.log_end_offset())
    };
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    assert!(!is_synced_in(&log, 0));
    let log = reopened(&fixture, log);
    assert!(!is_synced_in(&log, 1));
    log.set_high_watermark(log.log_end_offset());
    assert!(pass(&log, NOW_MS) && is_on_disk(&log));
    assert!(is_synced_in(&log, 2));
    assert!(is_synced_in(&reopened(&fixture, log), 3));

    let other = Fixture::new(compacted());
    let copy = other.open();
    let (batch, epoch) = (replicated(5, 1).into(), LeaderEpoch(1));
    copy.append_as_follower(&batch, &[(epoch, 0)], epoch, NOW_MS)
        .expect("appended");
    assert!(is_on_disk(&copy) && is_synced_in(&copy, 2));
}

#[test]
fn a_refused_fetch_leaves_no_epoch_behind() {
    let fixture = stopped(700);
    let log = fixture.open_with(true, 80);
    let batches = [replicated(80, 4), replicated(81, 5), replicated(3, 5)];
    log.append_as_follower(&batches.concat().into(), &[], LeaderEpoch(5), NOW_MS)
        .expect_err("refused");
    assert_eq!(entries(&log), [(0, 0), (1, 20), (4, 50)]);
}

#[test]
fn an_epoch_that_continues_after_an_empty_one_keeps_its_start() {
    let fixture = stopped(700);
    let log = fixture.open_with(true, 80);
    log.assign_epoch_start(LeaderEpoch(5), 80)
        .expect("assigned");
    log.append_as_follower(&replicated(80, 4).into(), &[], LeaderEpoch(6), NOW_MS)
        .expect("appended");
    assert_eq!(entries(&log), [(0, 0), (1, 20), (4, 50)]);
}

#[test]
fn a_log_without_records_knows_its_last_epoch_after_a_restart() {
    // In the middle of an epoch, at its end, and with the records after the log start lost.
    for (start, epoch) in [(30, 1), (50, 1), (80, 4)] {
        let fixture = stopped(1 << 20);
        let log = fixture.open_with(true, 80);
        log.assign_epoch_start(LeaderEpoch(7), 80)
            .expect("assigned");
        log.set_high_watermark(start);
        log.increment_log_start_offset(start).expect("deleted");
        log.truncate_to(start).expect("truncated");
        log.close().expect("closed");
        for _ in 0..2 {
            let log = fixture.open_with(true, start);
            assert_eq!(log.last_deleted_epoch(), Some(LeaderEpoch(epoch)));
            log.close().expect("closed");
        }
    }
}

#[test]
fn the_last_epoch_outlasts_the_loss_of_the_deleted_records() {
    let fixture = stopped(1 << 20);
    let log = fixture.open_with(true, 80);
    let segment = files(&fixture.dir(), ".log").remove(0);
    let flushed = std::fs::read(&segment).expect("read");
    let batches = [replicated(80, 5), replicated(81, 5)].concat();
    log.append_as_follower(&batches.into(), &[], LeaderEpoch(5), NOW_MS)
        .expect("appended");
    log.set_high_watermark(82);
    log.increment_log_start_offset(82).expect("deleted");
    drop(log);
    std::fs::write(segment, flushed).expect("written");
    let log = fixture.open_after_crash(80);
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (82, 82));
    assert_eq!(log.last_deleted_epoch(), Some(LeaderEpoch(5)));
}

#[test]
fn a_log_that_begins_anew_claims_no_last_epoch() {
    let fixture = stopped(700);
    let log = fixture.open_with(true, 80);
    log.set_high_watermark(80);
    log.increment_log_start_offset(80).expect("deleted");
    log.truncate_fully_and_start_at(80).expect("truncated");
    assert_eq!(log.last_deleted_epoch(), None);
    log.close().expect("closed");
    assert_eq!(fixture.open_with(true, 80).last_deleted_epoch(), None);
}
