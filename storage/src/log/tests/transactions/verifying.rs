//! Guards, first sequences and the epochs of markers.

use super::*;
use crate::AppendError::{InvalidProducerEpoch, InvalidTxnState, OutOfOrderSequence};

fn new_log() -> (Fixture, Log) {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    (fixture, log)
}

fn begin(log: &Log, (id, epoch): Producer, sequence: i32, version: i16) -> TxnCheck {
    let guard = log.begin_verification(id, epoch, sequence, NOW_MS).unwrap();
    let bumps_epoch = version >= 2;
    guard.map_or(TxnCheck::Open, |guard| TxnCheck::Verified {
        guard,
        bumps_epoch,
    })
}

#[test]
fn only_the_first_batch_of_a_transaction_needs_a_guard() {
    let (_dir, log) = new_log();
    let first = begin(&log, (1, 0), 0, 1);
    assert_eq!(write(&log, (1, 0), 0, 0, first).unwrap(), 0);
    let open = begin(&log, (1, 0), 1, 1);
    assert_eq!(open, TxnCheck::Open);
    assert_eq!(write(&log, (1, 0), 1, 0, open).unwrap(), 1);
    assert_eq!(write(&log, (1, 0), 1, 0, open).unwrap(), 1, "a duplicate");
    end(&log, (1, 0), COMMIT, 1).unwrap();
    for (sequence, check) in [(1, open), (2, open), (2, first), (9, open)] {
        let late = write(&log, (1, 0), sequence, 0, check);
        assert!(matches!(late, Err(InvalidTxnState(_))), "{late:?}");
    }
    assert_eq!(replicate(&log), 3);
}

#[test]
fn after_a_restart_a_batch_has_duplicates_until_its_transaction_ends() {
    let (fixture, log) = new_log();
    let send =
        |log: &Log, sequence| write(log, (1, 0), sequence, 0, begin(log, (1, 0), sequence, 1));
    for sequence in 0..3 {
        send(&log, sequence).unwrap();
    }
    // A snapshot has only the last batch, so the first is searched in the log.
    let restart = |log: Log| {
        let end_offset = log.log_end_offset();
        log.close().unwrap();
        drop(log);
        fixture.open_with(true, end_offset)
    };
    let log = restart(log);
    assert_eq!(send(&log, 0).unwrap(), 0);
    end(&log, (1, 0), ABORT, 1).unwrap();
    let log = restart(log);
    for sequence in [0, 2] {
        let reused = send(&log, sequence);
        assert!(matches!(reused, Err(OutOfOrderSequence(_))), "{reused:?}");
    }
    assert_eq!(send(&log, 3).unwrap(), 4);
}

#[test]
fn a_guard_does_not_outlive_what_may_have_ended_its_transaction() {
    let events: [fn(&Log); 4] = [
        |log| end(log, (1, 0), ABORT, 1).unwrap(),
        |log| {
            let batch = placed(&marker((1, 0), ABORT), 0, 0).into();
            log.append_as_follower(&batch, &[], LeaderEpoch(0), NOW_MS)
                .unwrap();
        },
        |log| log.truncate_fully_and_start_at(5).unwrap(),
        |log| log.expire_producers(NOW_MS + 10, 10),
    ];
    for (event, version) in events
        .into_iter()
        .flat_map(|event| [(event, 1), (event, 2)])
    {
        let (_dir, log) = new_log();
        let stale = begin(&log, (1, 0), 0, version);
        event(&log);
        let current = begin(&log, (1, 0), 0, version);
        let late = write(&log, (1, 0), 0, 0, stale);
        assert!(matches!(late, Err(InvalidTxnState(_))), "{late:?}");
        write(&log, (1, 0), 0, 0, current).unwrap();
    }
}

#[test]
fn a_bumped_marker_fences_its_transaction_and_spares_the_next() {
    let (_dir, log) = new_log();
    let ended = begin(&log, (1, 0), 0, 2);
    let next = begin(&log, (1, 1), 0, 2);
    end(&log, (1, 1), ABORT, 2).unwrap();
    end(&log, (1, 1), ABORT, 2).expect("a retry");
    let late = write(&log, (1, 0), 0, 0, ended);
    assert!(matches!(late, Err(InvalidProducerEpoch(_))));
    let fenced = log.begin_verification(1, 0, 0, NOW_MS);
    assert!(matches!(fenced, Err(InvalidProducerEpoch(_))));

    write(&log, (1, 1), 0, 0, next).unwrap();
    let late = end(&log, (1, 1), ABORT, 2);
    assert!(matches!(late, Err(InvalidProducerEpoch(_))));
    assert_eq!(replicate(&log), 2);
    end(&log, (1, 1), ABORT, 0).expect("an administrator's abort");
    assert_eq!(replicate(&log), 4);
}

#[test]
fn a_transaction_of_the_highest_epoch_can_be_ended() {
    let (_dir, log) = new_log();
    write(&log, (1, i16::MAX), 0, 0, TxnCheck::None).unwrap();
    end(&log, (1, i16::MAX), ABORT, 2).unwrap();
    assert_eq!(replicate(&log), 2);
}

#[test]
fn a_newer_epoch_does_not_continue_a_hanging_transaction() {
    let (_dir, log) = new_log();
    write(&log, (1, 0), 0, 0, TxnCheck::None).unwrap();
    let newer = write(&log, (1, 3), 0, 0, begin(&log, (1, 3), 0, 2));
    assert!(matches!(newer, Err(InvalidTxnState(_))));
    end(&log, (1, 4), ABORT, 2).unwrap();
    assert_eq!(replicate(&log), 2);
}

#[test]
fn an_unknown_producer_skips_no_sequence() {
    for (version, first) in [(1, 4), (2, 0)] {
        let (_dir, log) = new_log();
        begin(&log, (1, 0), 4, version);
        let check = begin(&log, (1, 0), 5, version);
        let skipping = write(&log, (1, 0), first + 1, 0, check);
        assert!(matches!(skipping, Err(OutOfOrderSequence(_))));
        write(&log, (1, 0), first, 0, check).unwrap();
    }
}

#[test]
fn a_refused_late_retry_does_not_block_the_next_transaction() {
    let (_dir, log) = new_log();
    write(&log, (1, 0), 0, 0, begin(&log, (1, 0), 0, 1)).unwrap();
    end(&log, (1, 0), COMMIT, 1).unwrap();
    begin(&log, (1, 0), 0, 1);
    let next = begin(&log, (1, 0), 1, 1);
    assert_eq!(write(&log, (1, 0), 1, 0, next).unwrap(), 2);
}

#[test]
fn the_codec_and_size_limit_of_a_topic_do_not_apply_to_markers() {
    let (_dir, log) = new_log();
    write(&log, (1, 0), 0, 0, TxnCheck::None).unwrap();
    log.set_config(LogConfig {
        compression_type: crate::log_config::CompressionType::Gzip,
        max_message_bytes: 10,
        ..small_segments()
    });
    end(&log, (1, 0), COMMIT, 1).unwrap();
    assert_eq!(replicate(&log), 2);
}

/// Logs whose only trace of producer 1 is a marker. Before it, the producer wrote sequences 0 to 3 in epoch 1.
fn logs_with_only_a_marker(version: i16) -> Vec<(Fixture, Log)> {
    let marker = || marker((1, version), COMMIT);
    let copied_at = |start: i64| {
        let (fixture, log) = new_log();
        log.truncate_fully_and_start_at(start).unwrap();
        let fetched = placed(&marker(), 4, 0).into();
        (log.append_as_follower(&fetched, &[], LeaderEpoch(0), NOW_MS)).unwrap();
        (fixture, log)
    };
    // A new replica's, after DeleteRecords or retention, and after compaction.
    let mut logs = vec![copied_at(4), copied_at(0)];
    // The same from a snapshot, and from a replay.
    for is_clean in [true, false] {
        let (fixture, log) = copied_at(4);
        if is_clean {
            log.close().unwrap();
        }
        drop(log);
        let log = fixture.open_with(is_clean, if is_clean { 5 } else { 0 });
        logs.push((fixture, log));
    }
    // The producer has expired, and then ended a transaction without records here.
    let (fixture, log) = new_log();
    write(&log, (1, 1), 3, 0, TxnCheck::None).unwrap();
    end(&log, (1, 1), COMMIT, 1).unwrap();
    log.expire_producers(NOW_MS + 1, 1);
    end(&log, (1, version), COMMIT, version).unwrap();
    logs.push((fixture, log));
    logs
}

#[test]
fn a_producer_that_is_known_only_by_a_marker_goes_on_with_its_next_sequence() {
    for (version, producer, next) in [(1, (1, 1), 4), (2, (1, 2), 0)] {
        for (_dir, log) in logs_with_only_a_marker(version) {
            let fenced = write(&log, (1, producer.1 - 1), next, 0, TxnCheck::None);
            assert!(matches!(fenced, Err(InvalidProducerEpoch(_))));

            // The second batch in flight must not overtake the first.
            begin(&log, producer, next, version);
            let check = begin(&log, producer, next + 1, version);
            let skipping = write(&log, producer, next + 1, 0, check);
            assert!(matches!(skipping, Err(OutOfOrderSequence(_))));

            let offset = write(&log, producer, next, 0, check).unwrap();
            let open = TxnCheck::Open;
            assert_eq!(write(&log, producer, next, 0, open).unwrap(), offset);
            let gap = write(&log, producer, next + 2, 0, open);
            assert!(matches!(gap, Err(OutOfOrderSequence(_))));
            assert_eq!(
                write(&log, producer, next + 1, 0, open).unwrap(),
                offset + 1
            );
        }
    }
}

#[test]
fn an_epoch_that_is_known_to_be_new_begins_with_sequence_0() {
    let (_dir, log) = new_log();
    let refuses = |producer| {
        let written = write(&log, producer, 1, 0, begin(&log, producer, 1, 1));
        matches!(written, Err(OutOfOrderSequence(_)))
    };
    // The marker has ended a transaction of the epoch before. It may come twice.
    write(&log, (1, 0), 0, 0, TxnCheck::None).unwrap();
    for _ in 0..2 {
        end(&log, (1, 1), ABORT, 2).unwrap();
        assert!(refuses((1, 1)));
    }
    // The producer's epoch is above that of the marker.
    end(&log, (2, 0), COMMIT, 1).unwrap();
    assert!(refuses((2, 1)));
}
