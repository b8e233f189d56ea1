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
    end(&log, (1, 0), COMMIT, 1).unwrap();
    assert_eq!(write(&log, (1, 0), 1, 0, open).unwrap(), 1, "a duplicate");
    for (sequence, check) in [(2, open), (2, first), (9, open)] {
        let late = write(&log, (1, 0), sequence, 0, check);
        assert!(matches!(late, Err(InvalidTxnState(_))), "{late:?}");
    }
    assert_eq!(replicate(&log), 3);
}

#[test]
fn a_guard_does_not_outlive_what_may_have_ended_its_transaction() {
    let events: [fn(&Log); 4] = [
        |log| end(log, (1, 0), ABORT, 1).unwrap(),
        |log| {
            let batch = placed(&marker((1, 0), ABORT), 0, 0).into();
            log.append_as_follower(&batch, LeaderEpoch(0), NOW_MS)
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
