//! The last stable offset and the aborted transactions over truncation, retention, compaction and restarts.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::log::tests::compaction::{compacted, pass};

pub(super) fn put(log: &Log, producer: Producer, sequence: i32, key: u8) -> i64 {
    write(log, producer, sequence, key, TxnCheck::None).unwrap()
}

pub(super) fn roll(log: &Log) {
    log.roll(&mut log.writer.lock(), &log.config(), NOW_MS)
        .unwrap();
}

/// The offsets that a `read_committed` consumer is left with, filtering each fetch as clients do.
pub(super) fn consume(log: &Log, mut offset: i64, max_bytes: usize) -> Vec<i64> {
    let (mut seen, stable) = (Vec::new(), log.last_stable_offset());
    while offset < stable {
        let read = log.read(offset, max_bytes, stable, true).unwrap();
        let headers: Vec<_> = Batches::new(&read.records)
            .map(|batch| batch.unwrap().0)
            .collect();
        let Some(last) = headers.last() else { break };
        let mut ahead = log
            .aborted_transactions(offset, last.next_offset())
            .unwrap();
        offset = last.next_offset();
        let mut aborting = BTreeSet::new();
        for header in headers.iter().filter(|header| header.records_count > 0) {
            let begun = ahead.extract_if(.., |txn| txn.first_offset <= header.base_offset);
            aborting.extend(begun.map(|txn| txn.producer_id));
            if header.is_control() {
                aborting.remove(&header.producer_id);
            } else if !aborting.contains(&header.producer_id) {
                seen.push(header.base_offset);
            }
        }
    }
    seen
}

fn stored(log: &Log) -> Vec<i64> {
    read_all(log, 0).iter().map(|(offset, _)| *offset).collect()
}

#[test]
fn interleaved_transactions_read_the_same_from_any_offset_with_any_limit() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    for (id, sequence) in [(1, 0), (2, 0), (1, 1)] {
        put(&log, (id, 0), sequence, 0);
    }
    assert_eq!(replicate(&log), 0);
    roll(&log);
    end(&log, (1, 0), ABORT, 1).unwrap();
    assert_eq!(log.last_stable_offset(), 0, "the marker is not replicated");
    assert_eq!(replicate(&log), 1);
    end(&log, (2, 0), COMMIT, 1).unwrap();
    assert_eq!(replicate(&log), 5);
    for offset in 0..=5 {
        for max_bytes in (0..400).step_by(40) {
            let expected = Vec::from_iter((offset <= 1).then_some(1));
            assert_eq!(consume(&log, offset, max_bytes), expected);
        }
    }
}

/// A parked fetch is woken only by a higher high watermark than it has seen.
#[test]
fn the_stable_offset_is_never_behind_the_high_watermark_that_moves_it() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    std::thread::scope(|scope| {
        let producer = scope.spawn(|| {
            for sequence in 0..500 {
                put(&log, (1, 0), sequence, 0);
                end(&log, (1, 0), COMMIT, 1).unwrap();
                replicate(&log);
            }
        });
        while !producer.is_finished() {
            let high_watermark = log.high_watermark();
            assert!(log.last_stable_offset() >= high_watermark);
        }
    });
}

#[test]
fn a_follower_has_what_it_needs_to_lead() {
    let fixtures = [(); 2].map(|()| Fixture::new(small_segments()));
    let (leader, follower) = (fixtures[0].open(), fixtures[1].open());
    put(&leader, (1, 0), 0, 0);
    put(&leader, (2, 0), 0, 0);
    end(&leader, (1, 1), ABORT, 2).unwrap();
    let batches = leader.read(0, 1000, 3, true).unwrap().records;
    follower
        .append_as_follower(&batches, &[], LeaderEpoch(0), NOW_MS)
        .unwrap();
    follower.set_high_watermark(2);
    assert_eq!(follower.last_stable_offset(), 0);
    assert_eq!(replicate(&follower), 1);

    write(&follower, (2, 0), 1, 0, TxnCheck::Open).unwrap();
    end(&follower, (2, 1), COMMIT, 2).unwrap();
    assert_eq!(replicate(&follower), 5);
    assert_eq!(consume(&follower, 0, 1000), [1, 3]);
}

#[test]
fn a_truncated_marker_reopens_its_transaction() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    put(&log, (1, 0), 0, 0);
    end(&log, (1, 1), ABORT, 2).unwrap();
    roll(&log);
    assert_eq!(replicate(&log), 2);
    log.truncate_to(1).unwrap();
    assert_eq!(replicate(&log), 0);
    end(&log, (1, 1), COMMIT, 2).unwrap();
    assert_eq!(replicate(&log), 2);
    assert_eq!(consume(&log, 0, 1000), [0]);
}

#[test]
fn an_open_transaction_outlives_retention_expiry_and_a_crash() {
    let fixture = Fixture::new(LogConfig {
        retention_ms: 10,
        ..small_segments()
    });
    let log = fixture.open();
    put(&log, (1, 0), 0, 0);
    replicate(&log);
    log.enforce_retention(NOW_MS + 100).unwrap();
    log.expire_producers(NOW_MS + 100, 10);
    assert!(log.has_late_transaction(NOW_MS + 100, 10));
    append(&log, &batch(0, 1)).unwrap();
    assert_eq!((log.log_start_offset(), log.last_stable_offset()), (1, 1));
    drop(log);

    let log = fixture.open_after_crash(0);
    put(&log, (1, 0), 1, 0);
    assert_eq!(replicate(&log), 1);
    end(&log, (1, 0), ABORT, 1).unwrap();
    assert_eq!(replicate(&log), 4);
    assert_eq!(consume(&log, 1, 1000), [1]);
    log.expire_producers(NOW_MS + 100, 10);
    assert_eq!(log.producer_count(), 0);
}

#[test]
fn compaction_drops_aborted_records_only_below_the_stable_offset() {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    for (sequence, is_commit) in [(0, COMMIT), (1, ABORT)] {
        put(&log, (1, 0), sequence, 0);
        end(&log, (1, 0), is_commit, 1).unwrap();
    }
    put(&log, (1, 0), 2, 0);
    assert_eq!(replicate(&log), 4);
    end(&log, (1, 0), ABORT, 1).unwrap();
    roll(&log);
    assert!(pass(&log, NOW_MS));
    assert_eq!(stored(&log), [0, 1, 3, 4, 5]);
    assert_eq!(replicate(&log), 6);
    assert_eq!(consume(&log, 0, 1000), [0]);
}

/// What one producer has done.
#[derive(Default)]
struct Writer {
    epoch: i16,
    sequence: i32,
    /// Offsets and keys of its open transaction.
    open: Vec<(i64, u8)>,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]
    #[test]
    fn compaction_and_crashes_leave_the_latest_committed_record_of_each_key(
        steps in proptest::collection::vec((0u8..12, 0i16..3, 0u8..4), 1..120),
    ) {
        let fixture = Fixture::new(LogConfig { delete_retention_ms: 0, ..compacted() });
        let mut log = fixture.open();
        let mut writers: BTreeMap<i16, Writer> = BTreeMap::new();
        let mut committed = BTreeMap::new();
        // Each producer's id is its transaction version.
        for (step, version, key) in steps {
            let (id, writer) = (version.into(), writers.entry(version).or_default());
            match step {
                0..5 => {
                    let offset = put(&log, (id, writer.epoch), writer.sequence, key);
                    writer.open.push((offset, key));
                    writer.sequence += 1;
                }
                5..9 => {
                    if version == 2 {
                        (writer.epoch, writer.sequence) = (writer.epoch + 1, 0);
                    }
                    let is_commit = step < 7;
                    end(&log, (id, writer.epoch), is_commit, version).unwrap();
                    committed.extend(writer.open.drain(..).filter(|_| is_commit));
                }
                9..11 => _ = pass(&log, NOW_MS),
                _ => {
                    drop(log);
                    log = fixture.open_after_crash(0);
                }
            }
            let oldest = writers.values().filter_map(|writer| writer.open.first()).min();
            let stable = oldest.map_or(log.log_end_offset(), |(offset, _)| *offset);
            prop_assert_eq!(replicate(&log), stable);
            let seen = consume(&log, 0, usize::from(key) * 150);
            prop_assert!(seen.iter().all(|offset| committed.contains_key(offset)));
            let latest: BTreeMap<_, _> = committed.range(..stable).map(|(at, key)| (key, at)).collect();
            prop_assert!(latest.values().all(|offset| seen.contains(offset)));
        }
    }
}
