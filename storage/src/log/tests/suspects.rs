//! Batches that disagree with each other or with the leader epochs, and damage beside a crash or a truncation.

use std::ops::Range;

use super::compaction::{compacted, keyed};
use super::*;
use crate::errors::ReadError;
use crate::log::{CompactionError, PatchSource};

/// A batch of the same size at every offset.
fn one(offset: i64, epoch: i32, value: u8) -> Vec<u8> {
    placed(&keyed(&[(offset as u8, Some(value))]), offset, epoch)
}

fn size() -> usize {
    one(0, 0, 0).len()
}

fn run(offsets: Range<i64>, epoch: i32, value: u8) -> Vec<u8> {
    offsets.flat_map(|it| one(it, epoch, value)).collect()
}

fn follow(log: &Log, batches: Vec<u8>) {
    (log.append_as_follower(&batches.into(), &[], LeaderEpoch(9), NOW_MS)).unwrap();
}

fn with(config: LogConfig, batches: Vec<u8>) -> (Fixture, Log) {
    let fixture = Fixture::new(config);
    let log = fixture.open();
    follow(&log, batches);
    (fixture, log)
}

fn overwrite(fixture: &Fixture, at: usize, bytes: &[u8]) {
    use std::os::unix::fs::FileExt;
    let path = &files(&fixture.dir(), ".log")[0];
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(bytes, at as u64).unwrap();
}

fn reopened(fixture: &Fixture, log: Log) -> Log {
    log.close().unwrap();
    fixture.open_with(true, log.log_end_offset())
}

/// The offsets that a reader gets who steps over errors, and the damage that it meets.
fn served(log: &Log) -> (Vec<i64>, Vec<Range<i64>>) {
    let (mut offsets, end) = (Vec::new(), log.log_end_offset());
    for offset in 0..end {
        match log.read(offset, 1, end, true) {
            Ok(read) => offsets.extend(records(&read.records).iter().map(|it| it.0)),
            Err(error) => assert!(matches!(error, ReadError::CorruptMessage(_)), "{error}"),
        }
    }
    offsets.dedup();
    let damage = log.check_damage_again().unwrap().into_iter();
    (offsets, damage.map(|it| it.offsets).collect())
}

fn is_whole(log: &Log, end: i64) -> bool {
    served(log) == (Vec::from_iter(0..end), vec![])
}

#[test]
fn of_two_batches_that_overlap_each_that_can_have_moved_is_withheld() {
    let kept = [0, 10, 20, 40, 41];
    for (index, moved_to, offsets, damaged) in [
        (2, 4, vec![0, 40, 41], 1..40),
        (1, 26, vec![0, 40, 41], 1..40),
        (2, 52, vec![0, 10, 40, 41], 11..40),
        (1, 0, vec![0, 20, 40, 41], 1..20),
    ] {
        let batches = kept.map(|it| one(it, 0, 0));
        let (fixture, log) = with(LogConfig::default(), batches.concat());
        overwrite(&fixture, index * size() + 7, &[moved_to]);
        assert_eq!(served(&log), (offsets, vec![damaged.clone()]));
        // A replica that has only what this one has already changes nothing.
        let own = std::fs::read(&files(&fixture.dir(), ".log")[0]).unwrap();
        let first = &own[size()..2 * size()];
        if index == 2 && damaged.start == 1 {
            assert!(!(log.repair(&damaged, first, PatchSource::CompactedPart, NOW_MS)).unwrap());
        }
        let copy = kept.into_iter().filter(|it| damaged.contains(it));
        let copy = Vec::from_iter(copy.flat_map(|it| one(it, 0, 0)));
        assert!((log.repair(&damaged, &copy, PatchSource::CompactedAlike, NOW_MS)).unwrap());
        assert_eq!(served(&log), (kept.to_vec(), vec![]));
    }
}

/// Epoch 0 up to offset 5, and then epoch 2 up to 200.
fn rewritten() -> (Fixture, Log) {
    let batches = [run(0..5, 0, 1), run(5..200, 2, 1)];
    with(LogConfig::default(), batches.concat())
}

#[test]
fn stale_batches_are_damage_however_many_they_are_and_also_after_a_restart() {
    for stale in [20..21, 20..60, 5..30, 150..200, 5..200] {
        let (fixture, log) = rewritten();
        let old = run(stale.clone(), 0, 0);
        overwrite(&fixture, stale.start as usize * size(), &old);
        let sound = Vec::from_iter((0..200).filter(|it| !stale.contains(it)));
        let expected = (sound, vec![stale.clone()]);
        assert_eq!(served(&log), expected);
        let log = reopened(&fixture, log);
        assert_eq!(served(&log), expected);
        let copy = run(stale.clone(), 2, 1);
        assert!((log.repair(&stale, &copy, PatchSource::Uncompacted, NOW_MS)).unwrap());
        assert!(is_whole(&log, 200));
        assert_eq!(log.epoch_starts(), [(0, 0), (2, 5)]);
    }
}

#[test]
fn batches_that_fit_each_other_outweigh_the_checkpoint_if_no_replica_has_others() {
    for has_same_copy in [false, true] {
        let (fixture, log) = rewritten();
        let other = run(5..30, 1, 0);
        overwrite(&fixture, 5 * size(), &other);
        assert_eq!(served(&log).1.pop(), Some(5..30));
        let is_believed = if has_same_copy {
            log.repair(&(5..30), &other, PatchSource::Uncompacted, NOW_MS)
        } else {
            log.believe_batches(&(5..30))
        };
        assert!(is_believed.unwrap() && is_whole(&log, 200));
        let log = reopened(&fixture, log);
        assert!(is_whole(&log, 200));
        assert_eq!(log.epoch_starts(), [(0, 0), (1, 5), (2, 30)]);
    }
    for stale in [5..6, 20..60] {
        let (fixture, log) = rewritten();
        let old = run(stale.clone(), 0, 0);
        overwrite(&fixture, stale.start as usize * size(), &old);
        assert!(!log.believe_batches(&stale).unwrap());
    }
}

#[test]
fn a_checkpoint_of_another_log_or_of_an_earlier_time_is_rebuilt() {
    for other in [run(0..200, 7, 0), run(0..3, 0, 0)] {
        let [(fixture, log), (of_other, other)] = [rewritten(), with(LogConfig::default(), other)];
        log.close().unwrap();
        other.close().unwrap();
        let name = "leader-epoch-checkpoint";
        std::fs::copy(of_other.dir().join(name), fixture.dir().join(name)).unwrap();
        let log = fixture.open_with(true, 200);
        assert!(is_whole(&log, 200));
        assert_eq!(log.epoch_starts(), [(0, 0), (2, 5)]);
    }
}

#[test]
fn a_log_that_goes_on_in_a_lower_epoch_stays_readable() {
    let (fixture, log) = rewritten();
    follow(&log, run(200..210, 1, 1));
    assert!(is_whole(&log, 210));
    assert!(is_whole(&reopened(&fixture, log), 210));
}

#[test]
fn the_batches_inside_a_block_of_another_log_are_not_served() {
    let (fixture, log) = with(LogConfig::default(), run(0..300, 0, 1));
    overwrite(&fixture, 4096, &run(100..200, 0, 0)[30..][..4096]);
    let hit = 4096 / size() as i64..8192 / size() as i64 + 1;
    let sound = Vec::from_iter((0..300).filter(|it| !hit.contains(it)));
    assert_eq!(served(&log), (sound, vec![hit]));
}

#[test]
fn compaction_lets_no_stale_batch_displace_a_record() {
    let config = LogConfig {
        segment_bytes: 1 << 20,
        ..compacted()
    };
    let (fixture, log) = with(config, [run(0..5, 0, 1), run(5..20, 2, 1)].concat());
    log.roll_now(NOW_MS).unwrap();
    log.set_high_watermark(20);
    let stale = [10, 11].map(|it| placed(&keyed(&[(0, Some(0))]), it, 0));
    overwrite(&fixture, 10 * size(), &stale.concat());
    let dirty = log.dirty_range(NOW_MS).unwrap().unwrap();
    let result = log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS);
    assert!(matches!(result, Err(CompactionError::Damaged(_))));
    assert_eq!(served(&log).0[0], 0);
}

#[test]
fn after_a_crash_the_last_offset_of_a_compacted_log_cannot_jump() {
    for (recovery_point, expected) in [(0, (9, None)), (10, (10, Some(9..10)))] {
        let (fixture, log) = with(compacted(), run(0..9, 0, 0));
        log.roll_now(NOW_MS).unwrap();
        follow(&log, one(9, 0, 0));
        drop(log);
        flip(files(&fixture.dir(), ".log").last().unwrap(), 6);
        let log = fixture.open_after_crash(recovery_point);
        assert_eq!((log.log_end_offset(), served(&log).1.pop()), expected);
    }
}

#[test]
fn a_follower_keeps_a_last_batch_behind_a_gap_of_compaction() {
    let (fixture, log) = with(compacted(), one(1, 0, 0));
    log.raise_whole_from(20).unwrap();
    follow(&log, one(6, 0, 0));
    drop(log);
    assert_eq!(served(&fixture.open_after_crash(0)), (vec![1, 6], vec![]));
}

#[test]
fn after_a_crash_damage_at_the_synced_end_keeps_its_offsets() {
    let (fixture, log) = with(LogConfig::default(), run(0..20, 0, 0));
    drop(log);
    overwrite(&fixture, 17 * size(), &vec![0; 3 * size()]);
    let log = fixture.open_after_crash(20);
    assert_eq!(served(&log).0, Vec::from_iter(0..17));
    assert!(log.is_incomplete());
    assert_eq!(append(&log, &batch(0, 1)).unwrap().base_offset, 20);
    let copy = run(17..20, 0, 0);
    assert!((log.repair(&(17..20), &copy, PatchSource::Uncompacted, NOW_MS)).unwrap());
    assert!(is_whole(&log, 21));
}

#[test]
fn a_truncation_beside_damage_keeps_the_offsets_below_it() {
    for zeroed in [10..15, 15..20, 18..23, 20..25, 22..25] {
        let (fixture, log) = with(LogConfig::default(), run(0..40, 0, 0));
        let zeros = vec![0; zeroed.len() * size()];
        overwrite(&fixture, zeroed.start * size(), &zeros);
        log.truncate_to(20).unwrap();
        drop(log);
        let checkpointed = fixture
            .log_dir
            .recovery_points
            .get(&TopicPartition::new("t", 0));
        let log = fixture.open_after_crash(checkpointed.unwrap_or(0));
        assert_eq!(log.log_end_offset(), 20, "{zeroed:?}");
        follow(&log, run(20..30, 1, 1));
        let damaged = zeroed.start as i64..zeroed.end.min(20) as i64;
        if !damaged.is_empty() {
            assert_eq!(served(&log).1, std::slice::from_ref(&damaged));
            let copy = run(damaged.clone(), 0, 0);
            assert!((log.repair(&damaged, &copy, PatchSource::Uncompacted, NOW_MS)).unwrap());
        }
        assert!(is_whole(&log, 30), "{zeroed:?}");
    }
}

#[test]
fn a_truncation_at_a_hole_removes_the_half_batch_before_it() {
    let (fixture, log) = with(LogConfig::default(), run(0..10, 0, 0));
    log.roll_now(NOW_MS).unwrap();
    follow(&log, run(10..20, 0, 0));
    log.close().unwrap();
    let path = &files(&fixture.dir(), ".log")[0];
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.set_len(5 * size() as u64 + 65).unwrap();
    let log = fixture.open_with(true, 20);
    assert_eq!(log.first_hole(), Some(5..10));
    log.truncate_to(5).unwrap();
    follow(&log, run(5..20, 0, 0));
    assert_eq!(std::fs::read(path).unwrap(), run(0..20, 0, 0));
}

#[test]
fn a_compacted_copy_may_lack_the_second_of_two_batches_that_overlap() {
    let batches = [0, 10, 20, 40, 41].map(|it| one(it, 0, 0));
    let (fixture, log) = with(LogConfig::default(), batches.concat());
    overwrite(&fixture, 2 * size() + 7, &[4]);
    assert!((log.repair(&(1..40), &batches[1], PatchSource::CompactedAlike, NOW_MS)).unwrap());
    assert_eq!(served(&log), (vec![0, 10, 40, 41], vec![]));
}

#[test]
fn a_search_by_time_passes_damage_that_the_index_has_times_for() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    (0..30).for_each(|it| _ = append(&log, &batch(it, 1)).unwrap());
    flip(&files(&fixture.dir(), ".log")[0], 65);
    assert_eq!(served(&log).1.pop(), Some(0..1));
    for offset in [8, 29] {
        let found = log.offset_for_timestamp(NOW_MS + offset, 30).unwrap();
        assert_eq!(found.map(|it| it.offset), Some(offset));
    }
}

#[test]
fn a_log_that_was_compacted_after_a_restart_remembers_that() {
    let (mut fixture, log) = with(compacted(), run(0..30, 0, 0));
    let log = reopened(&fixture, log);
    log.set_high_watermark(30);
    assert!(super::compaction::pass(&log, NOW_MS));
    fixture.config = LogConfig::default();
    assert!(reopened(&fixture, log).was_compacted());
    assert!(!rewritten().1.was_compacted());
}
