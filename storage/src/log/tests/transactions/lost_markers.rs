//! Transactions that are open where a segment is lost.

use super::reading::{consume, put, roll};
use super::*;
use crate::log::PatchSource;
use crate::log::tests::compaction::{compacted, keyed, pass};
use crate::segment::{LOG_FIRST, file_name};

/// A closed log of three segments, which `parts` write. Returns it with the base offset of the middle one.
fn three_segments(parts: [&dyn Fn(&Log); 3]) -> (Fixture, i64) {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    for part in parts {
        roll(&log);
        part(&log);
    }
    log.close().unwrap();
    let middle = log.segments.load().as_slice()[1].base_offset();
    (fixture, middle)
}

fn remove_all(fixture: &Fixture, suffix: &str) {
    for path in files(&fixture.dir(), suffix) {
        std::fs::remove_file(path).unwrap();
    }
}

fn lose(fixture: &Fixture, base_offset: i64) {
    for suffix in LOG_FIRST.into_iter().chain([".snapshot"]) {
        crate::log::listing::remove(&fixture.dir().join(file_name(base_offset, suffix))).unwrap();
    }
}

fn committed(log: &Log) -> Vec<i64> {
    assert_eq!(replicate(log), log.log_end_offset());
    let seen = consume(log, 0, 1 << 20);
    assert_eq!(consume(log, 0, 1), seen);
    seen
}

/// A log that has copied `leader` from its start.
fn committed_on_follower(leader: &Log) -> Vec<i64> {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    while log.log_end_offset() < leader.log_end_offset() {
        let read = leader.read(log.log_end_offset(), 1 << 20, i64::MAX, true);
        (log.append_as_follower(&read.unwrap().records, &[], LeaderEpoch(0), NOW_MS)).unwrap();
    }
    committed(&log)
}

/// Producer 1 writes offset 0 and ends it with offset 1, alone in its segment. It commits offset 2, with the same key.
fn with_lone_marker(is_commit: bool) -> (Fixture, i64) {
    three_segments([
        &|log| _ = put(log, (1, 0), 0, 0),
        &|log| end(log, (1, 0), is_commit, 1).unwrap(),
        &|log| {
            put(log, (1, 0), 1, 1);
            end(log, (1, 0), COMMIT, 1).unwrap();
        },
    ])
}

#[test]
fn a_transaction_whose_marker_is_lost_is_aborted_for_good() {
    let empty = |fixture: &Fixture, at| {
        std::fs::write(fixture.dir().join(file_name(at, ".log")), "").unwrap();
    };
    for damage in [&lose as &dyn Fn(&Fixture, i64), &empty] {
        let (fixture, middle) = with_lone_marker(ABORT);
        damage(&fixture, middle);
        for removed in ["nothing", "nothing", "index", ".snapshot", "index"] {
            remove_all(&fixture, removed);
            let log = fixture.open();
            assert_eq!(
                (log.first_hole(), log.defects().lacks_records()),
                (Some(1..2), true)
            );
            assert_eq!(committed(&log), [2], "without {removed}");
            assert_eq!(committed_on_follower(&log), [2]);
            log.close().unwrap();
        }
        let log = fixture.open_after_crash(0);
        log.accept_holes_below(i64::MAX);
        roll(&log);
        assert_eq!(committed(&log), [2]);
        assert!(pass(&log, NOW_MS));
        log.close().unwrap();
        remove_all(&fixture, "index");
        assert_eq!(committed(&fixture.open()), [2]);
    }
}

#[test]
fn a_transaction_that_goes_on_behind_the_hole_is_decided_by_its_own_marker() {
    // Without snapshots, only version 2 shows that both records are of one transaction.
    for (version, has_snapshots, expected) in [
        (1, true, &[0, 2][..]),
        (2, true, &[0, 2]),
        (2, false, &[0, 2]),
        (1, false, &[2]),
    ] {
        for is_commit in [COMMIT, ABORT] {
            let (fixture, middle) = three_segments([
                &|log| _ = put(log, (1, 0), 0, 0),
                &|log| _ = put(log, (1, 0), 1, 1),
                &|log| {
                    put(log, (1, 0), 2, 2);
                    end(log, (1, version - 1), is_commit, version).unwrap();
                },
            ]);
            lose(&fixture, middle);
            if !has_snapshots {
                remove_all(&fixture, ".snapshot");
            }
            let log = fixture.open();
            let expected = if is_commit { expected } else { &[] };
            assert_eq!(committed(&log), expected, "{version} {has_snapshots}");
            assert_eq!(committed_on_follower(&log), expected);
        }
    }
}

#[test]
fn a_stand_in_does_not_end_the_aborted_transaction_that_began_in_its_hole() {
    let (fixture, middle) = three_segments([
        &|log| _ = put(log, (1, 0), 0, 0),
        &|log| {
            end(log, (1, 0), COMMIT, 1).unwrap();
            put(log, (1, 0), 1, 1);
        },
        &|log| {
            put(log, (1, 0), 2, 2);
            end(log, (1, 0), ABORT, 1).unwrap();
        },
    ]);
    lose(&fixture, middle);
    let log = fixture.open();
    assert_eq!(committed(&log), [0; 0]);
    roll(&log);
    assert!(pass(&log, NOW_MS));
    assert_eq!(committed(&log), [0; 0]);
}

#[test]
fn an_abort_that_lay_wholly_in_the_hole_hides_no_later_commit() {
    let (fixture, middle) = three_segments([
        &|log| {
            put(log, (2, 0), 0, 0);
            end(log, (2, 0), COMMIT, 1).unwrap();
        },
        &|log| {
            put(log, (1, 0), 0, 1);
            end(log, (1, 0), ABORT, 1).unwrap();
            put(log, (1, 0), 1, 2);
        },
        &|log| {
            put(log, (1, 0), 2, 3);
            end(log, (1, 0), COMMIT, 1).unwrap();
        },
    ]);
    std::fs::write(fixture.dir().join(file_name(middle, ".log")), "").unwrap();
    for _ in 0..2 {
        let log = fixture.open();
        assert_eq!(committed(&log), [0, 5]);
        log.close().unwrap();
    }
}

#[test]
fn a_commit_counts_again_once_its_segment_is_restored_or_copied() {
    for is_restored in [false, true] {
        let (fixture, middle) = three_segments([
            &|log| _ = put(log, (1, 0), 0, 0),
            &|log| {
                end(log, (1, 0), COMMIT, 1).unwrap();
                put(log, (2, 0), 0, 1);
            },
            &|log| end(log, (2, 0), COMMIT, 1).unwrap(),
        ]);
        let path = fixture.dir().join(file_name(middle, ".log"));
        let backup = Bytes::from(std::fs::read(&path).unwrap());
        lose(&fixture, middle);
        let mut log = fixture.open();
        assert_eq!(committed(&log), [0; 0]);
        log.accept_holes_below(i64::MAX);
        assert!(pass(&log, NOW_MS));
        if is_restored {
            log.close().unwrap();
            std::fs::write(&path, &backup).unwrap();
            log = fixture.open();
        } else {
            log.truncate_to(middle).unwrap();
            (log.append_as_follower(&backup, &[], LeaderEpoch(0), NOW_MS)).unwrap();
            end(&log, (2, 0), COMMIT, 1).unwrap();
        }
        assert_eq!(committed(&log), [0, 2]);
    }
}

#[test]
fn a_marker_that_is_restored_in_the_place_of_its_stand_in_counts() {
    let (fixture, middle) = with_lone_marker(COMMIT);
    let path = fixture.dir().join(file_name(middle, ".log"));
    let backup = std::fs::read(&path).unwrap();
    lose(&fixture, middle);
    let log = fixture.open();
    assert_eq!(log.restored_offset(), None);
    assert!(log.has_stand_in_at(middle).unwrap());
    log.close().unwrap();
    std::fs::write(&path, backup).unwrap();
    let log = fixture.open();
    assert_eq!(committed(&log), [0, 2]);
    assert!(!log.has_stand_in_at(middle).unwrap());
    log.close().unwrap();
    assert_eq!(fixture.open().restored_offset(), Some(middle));
}

#[test]
fn an_abort_behind_a_stand_in_counts_once_the_lost_segment_is_restored() {
    // With one lost record, the restored segment overwrites the stand-in.
    for lost in [1, 2] {
        let plain = |log: &Log| _ = append(log, &keyed(&[(9, Some(9))])).unwrap();
        let (fixture, middle) = three_segments([
            &|log| _ = put(log, (1, 0), 0, 0),
            &|log| (0..lost).for_each(|_| plain(log)),
            &plain,
        ]);
        let path = fixture.dir().join(file_name(middle, ".log"));
        let backup = std::fs::read(&path).unwrap();
        lose(&fixture, middle);
        remove_all(&fixture, ".snapshot");
        let log = fixture.open();
        roll(&log);
        end(&log, (1, 0), ABORT, 1).unwrap();
        log.close().unwrap();
        std::fs::write(&path, backup).unwrap();
        for _ in 0..2 {
            let log = fixture.open();
            assert_eq!(committed(&log), Vec::from_iter(1..lost + 2));
            log.close().unwrap();
        }
    }
}

#[test]
fn compaction_keeps_the_real_abort_behind_a_stand_in() {
    let plain = |log: &Log| _ = append(log, &keyed(&[(9, Some(9))])).unwrap();
    let (fixture, middle) = three_segments([
        &|log| _ = put(log, (1, 0), 0, 0),
        &|log| (0..2).for_each(|_| plain(log)),
        &plain,
    ]);
    let path = fixture.dir().join(file_name(middle, ".log"));
    let backup = std::fs::read(&path).unwrap();
    lose(&fixture, middle);
    remove_all(&fixture, ".snapshot");
    let log = fixture.open();
    log.accept_holes_below(i64::MAX);
    end(&log, (1, 0), ABORT, 1).unwrap();
    end(&log, (1, 1), COMMIT, 1).unwrap();
    for round in 0..3 {
        plain(&log);
        roll(&log);
        committed(&log);
        assert!(pass(
            &log,
            NOW_MS + round * (log.config().delete_retention_ms + 1)
        ));
    }
    log.close().unwrap();
    std::fs::write(&path, backup).unwrap();
    assert_eq!(committed(&fixture.open()), [1, 2, 8]);
}

#[test]
fn compaction_goes_on_around_a_hole_and_leaves_it_restorable() {
    let plain = |log: &Log| _ = append(log, &keyed(&[(9, Some(9))])).unwrap();
    let (fixture, middle) = three_segments([
        &|log| {
            put(log, (1, 0), 0, 0);
            plain(log);
        },
        &|log| {
            end(log, (1, 0), COMMIT, 1).unwrap();
            append(log, &keyed(&[(8, Some(8))])).unwrap();
        },
        &plain,
    ]);
    let path = fixture.dir().join(file_name(middle, ".log"));
    let backup = std::fs::read(&path).unwrap();
    lose(&fixture, middle);
    for round in 0..3 {
        let log = fixture.open();
        assert_eq!(log.first_hole(), Some(2..4));
        log.accept_holes_below(i64::MAX);
        plain(&log);
        roll(&log);
        committed(&log);
        assert!(pass(
            &log,
            NOW_MS + round * (log.config().delete_retention_ms + 1)
        ));
        assert_eq!(committed(&log), [5 + round]);
        log.close().unwrap();
    }
    std::fs::write(&path, backup).unwrap();
    assert_eq!(committed(&fixture.open()), [0, 3, 7]);
}

#[test]
fn a_damaged_file_of_evicted_producers_leaves_the_evidence_that_a_transaction_goes_on() {
    let (fixture, middle) = three_segments([
        &|log| _ = put(log, (1, 0), 0, 0),
        &|log| _ = put(log, (1, 0), 1, 1),
        &|log| end(log, (1, 0), COMMIT, 1).unwrap(),
    ]);
    lose(&fixture, middle);
    std::fs::write(fixture.dir().join(file_name(0, ".evicted")), "").unwrap();
    for _ in 0..2 {
        let log = fixture.open();
        assert_eq!(committed(&log), [0]);
        log.close().unwrap();
    }
}

#[test]
fn a_marker_that_is_given_up_still_decides_its_transaction() {
    for (damaged, is_replayed) in (0..4).flat_map(|it| [(it, false), (it, true)]) {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        // This transaction goes on behind the damage.
        write(&log, (8, 0), 0, 0, TxnCheck::None).unwrap();
        let mut marker_ends = Vec::new();
        for (sequence, outcome) in (0..).zip([ABORT, COMMIT, ABORT, COMMIT]) {
            write(&log, (7, 0), sequence, 0, TxnCheck::None).unwrap();
            end(&log, (7, 0), outcome, 1).unwrap();
            marker_ends.push((log.log_end_offset(), log.size_in_bytes() as usize));
        }
        end(&log, (8, 0), ABORT, 1).unwrap();
        log.close().unwrap();
        let (next_offset, position) = marker_ends[damaged];
        flip(&files(&fixture.dir(), ".log")[0], position - 2);
        if is_replayed {
            remove_all(&fixture, ".snapshot");
            remove_all(&fixture, "index");
        }
        let log = fixture.open();
        assert!(
            log.give_up(&(next_offset - 1..next_offset), NOW_MS)
                .unwrap()
        );
        assert_eq!(committed(&log), [3, 7], "{damaged} {is_replayed}");
        log.close().unwrap();
        remove_all(&fixture, ".snapshot");
        remove_all(&fixture, "index");
        assert_eq!(
            committed(&fixture.open()),
            [3, 7],
            "{damaged} {is_replayed}"
        );
    }
}

#[test]
fn records_that_are_given_up_do_not_end_their_transaction() {
    // The control flag of the second batch, or a record of it and of the first.
    for places in [&[(1, 22, 0x20)][..], &[(0, 65, 1), (2, 65, 1)]] {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        for sequence in 0..4 {
            write(&log, (7, 0), sequence, 0, TxnCheck::None).unwrap();
        }
        let size = log.size_in_bytes() as usize / 4;
        end(&log, (7, 0), ABORT, 1).unwrap();
        log.close().unwrap();
        let path = &files(&fixture.dir(), ".log")[0];
        let mut bytes = std::fs::read(path).unwrap();
        for (batch, at, bit) in places {
            bytes[batch * size + at] ^= bit;
        }
        std::fs::write(path, bytes).unwrap();
        let log = fixture.open();
        for offset in places.iter().rev().map(|place| place.0 as i64) {
            assert!(log.give_up(&(offset..offset + 1), NOW_MS).unwrap());
        }
        log.close().unwrap();
        remove_all(&fixture, "index");
        assert_eq!(committed(&fixture.open()), [0_i64; 0]);
    }
}

#[test]
fn a_commit_that_a_start_has_skipped_is_not_undone_by_a_later_abort() {
    for (restarts, is_given_up) in [(0, false), (2, false), (0, true), (2, true)] {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        write(&log, (7, 0), 0, 0, TxnCheck::None).unwrap();
        end(&log, (7, 0), COMMIT, 1).unwrap();
        let marker = log.read(1, 1, 2, true).unwrap().records.to_vec();
        let position = log.size_in_bytes() as usize;
        roll(&log);
        write(&log, (7, 0), 1, 0, TxnCheck::None).unwrap();
        log.close().unwrap();
        for at in [position - 2, position - 3] {
            flip(&files(&fixture.dir(), ".log")[0], at);
        }
        remove_all(&fixture, ".snapshot");
        let mut log = fixture.open();
        end(&log, (7, 0), ABORT, 1).unwrap();
        for _ in 0..restarts {
            log.close().unwrap();
            log = fixture.open();
        }
        let is_mended = if is_given_up {
            log.give_up(&(1..2), NOW_MS)
        } else {
            log.repair(&(1..2), &marker, PatchSource::Uncompacted, NOW_MS)
        };
        assert!(is_mended.unwrap());
        assert_eq!(committed(&log), [0], "{restarts} {is_given_up}");
    }
}

#[test]
fn a_commit_whose_producer_id_is_garbled_can_be_given_up() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    write(&log, (7, 0), 0, 0, TxnCheck::None).unwrap();
    let producer_id_at = log.size_in_bytes() as usize + 43;
    end(&log, (7, 0), COMMIT, 1).unwrap();
    write(&log, (7, 0), 1, 0, TxnCheck::None).unwrap();
    end(&log, (7, 0), ABORT, 1).unwrap();
    log.close().unwrap();
    for at in [producer_id_at + 5, producer_id_at + 6] {
        flip(&files(&fixture.dir(), ".log")[0], at);
    }
    let log = fixture.open();
    assert!(log.give_up(&(1..2), NOW_MS).unwrap());
    assert_eq!(committed(&log), [0]);
}
