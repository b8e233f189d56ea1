//! Answers and epochs when one request follows the other.

use kafka_protocol::ResponseError::*;

use super::harness::*;
use crate::transactions::metadata::TransactionState::*;

#[test]
fn a_transaction_is_stored_step_by_step_in_the_version_of_the_feature() {
    for level in [0, 1] {
        let (mut h, p) = Harness::ongoing(level, 0);
        let start_ms = h.now.wall_ms;
        h.pass(10);
        for request in [add(p, 0), add(p, 1), end(p, true, 0)] {
            assert_eq!(h.call(request), Ok(p));
        }
        let states = h
            .log
            .iter()
            .map(|record| record.metadata.as_ref().unwrap().state);
        assert!(states.eq([Empty, Ongoing, Ongoing, PrepareCommit, CompleteCommit]));
        assert!(
            h.log
                .iter()
                .all(|record| record.is_flexible == (level == 1))
        );
        assert_eq!(h.markers(), [(0, true); 2]);
        assert_eq!(h.metadata().start_ms, start_ms);
    }
}

#[test]
fn a_wrong_id_or_epoch_changes_nothing() {
    let (mut h, _) = Harness::ongoing(2, 5);
    for (p, error) in [
        (producer(9, 5), InvalidProducerIdMapping),
        (producer(1, 4), ProducerFenced),
        (producer(1, 6), ProducerFenced),
    ] {
        for request in [
            add(p, 1),
            end(p, true, 0),
            end(p, true, 2),
            end(p, false, 2),
        ] {
            assert_eq!(h.call(request), Err(error));
        }
        assert_eq!(
            h.shard.verify(
                ID,
                p,
                &[(partition(0), crate::transactions::TxnPosition::UNKNOWN)]
            ),
            Err(error)
        );
        assert_eq!(h.call(init(Some(p))), Err(ProducerFenced));
    }
    assert_eq!(h.log.len(), 2);
}

#[test]
fn end_txn_without_a_transaction() {
    let (invalid, fenced) = (Err(InvalidTxnState), Err(ProducerFenced));
    // The stored epoch is 5. Commit and abort with epoch 4, then with epoch 5.
    for (version, state, expected) in [
        (0, Empty, [fenced, fenced, invalid, invalid]),
        (0, CompleteCommit, [fenced, fenced, Ok(5), invalid]),
        (0, CompleteAbort, [fenced, fenced, invalid, Ok(5)]),
        (2, Empty, [fenced, fenced, invalid, Ok(6)]),
        (2, CompleteCommit, [Ok(5), invalid, invalid, Ok(6)]),
        (2, CompleteAbort, [invalid, Ok(5), invalid, Ok(6)]),
    ] {
        let (mut h, _) = Harness::at_epoch(2, 5);
        h.reload_with(|metadata| (metadata.state, metadata.transaction_version) = (state, version));
        let answers = [(4, true), (4, false), (5, true), (5, false)].map(|(epoch, is_commit)| {
            h.call(end(producer(1, epoch), is_commit, version))
                .map(|next| next.epoch)
        });
        assert_eq!(answers, expected, "{version} {state:?}");
        assert_eq!(h.markers(), []);
    }
}

#[test]
fn a_new_producer_aborts_and_fences_the_old_one() {
    for level in 0..=2 {
        let (mut h, old) = Harness::ongoing(level, 0);
        assert_eq!(h.call(init(None)), Err(ConcurrentTransactions));
        assert_eq!(h.markers(), [(1, false)]);
        assert_eq!(h.written[0].0.transaction_version, level);
        assert_eq!(h.call(init(None)), Ok(producer(1, 2)));
        for request in [add(old, 0), end(old, true, level), init(Some(old))] {
            assert_eq!(h.call(request), Err(ProducerFenced));
        }
    }
}

#[test]
fn recovery_can_be_repeated_until_a_successor_starts() {
    for (epoch, next) in [
        (0, producer(1, 1)),
        (32765, producer(1, 32766)),
        (32766, producer(2, 0)),
    ] {
        let (mut h, p) = Harness::at_epoch(2, epoch);
        for _ in 0..3 {
            assert_eq!(h.call(init(Some(p))), Ok(next));
        }
        h.call(init(None)).unwrap();
        assert_eq!(h.call(init(Some(p))), Err(ProducerFenced));
        assert_eq!(h.call(init(Some(next))), Err(ProducerFenced));
    }
}

#[test]
fn the_last_epoch_ends_with_a_new_id_that_survives_a_failover() {
    for level in [0, 2] {
        let (mut h, p) = Harness::ongoing(level, 32765);
        let last = h.call(end(p, true, 2)).unwrap();
        h.call(add(last, 0)).unwrap();
        let ended = h.send(end(last, true, 2));
        h.allocate(true);
        h.commit();
        assert_eq!(h.replies[&ended], Ok(producer(2, 0)));
        for _ in 0..2 {
            h.crash(0);
            assert_eq!(h.call(end(last, true, 2)), Ok(producer(2, 0)));
        }
        assert_eq!(h.markers(), [(32766, true), (32767, true)]);
        assert_eq!(h.written[1].0.producer.id, 1);
    }
}

#[test]
fn a_timeout_at_the_last_epoch_leads_to_a_new_id() {
    for level in [0, 2] {
        let (mut h, _) = Harness::ongoing(level, 32766);
        h.pass(TIMEOUT_MS + 1);
        h.settle();
        assert_eq!(h.markers(), [(32767, false)]);
        assert!(h.call(add(producer(1, 32767), 0)).is_err());
        assert_eq!(h.call(init(None)).unwrap().id, 2);
    }
}

#[test]
fn a_producer_recovers_from_a_timeout_at_the_last_epoch_as_at_any_other() {
    for (epoch, next) in [(5, producer(1, 6)), (32766, producer(2, 0))] {
        let (mut harness, old) = Harness::ongoing(2, epoch);
        harness.pass(TIMEOUT_MS + 1);
        harness.settle();
        assert_eq!(harness.call(add(old, 1)), Err(ProducerFenced));
        assert_eq!(harness.call(end(old, false, 2)), Ok(next));
        assert_eq!(harness.call(add(next, 1)), Ok(next));
    }
}

#[test]
fn the_timeout_runs_from_the_start_of_each_transaction() {
    for fails_over in [false, true] {
        let (mut h, p) = Harness::ongoing(2, 0);
        h.pass(1000);
        h.call(end(p, true, 0)).unwrap();
        h.call(add(p, 0)).unwrap();
        h.pass(TIMEOUT_MS);
        if fails_over {
            h.crash(0);
        }
        assert_eq!(h.call(add(p, 1)), Ok(p));
        h.pass(1);
        h.settle();
        assert_eq!(h.markers(), [(0, true), (1, false), (1, false)]);
        assert_eq!(h.call(end(p, true, 0)), Err(ProducerFenced));
        assert_eq!(h.call(init(Some(p))), Ok(producer(1, 1)));
    }
}

#[test]
fn a_start_in_the_future_does_not_prolong_the_timeout() {
    let (mut h, _) = Harness::ongoing(2, 0);
    h.reload_with(|metadata| metadata.start_ms += 3_600_000);
    h.pass(TIMEOUT_MS + 1);
    h.settle();
    assert_eq!(h.metadata().state, CompleteAbort);
}

#[test]
fn a_two_phase_transaction_neither_times_out_nor_expires() {
    let (mut h, p) = Harness::ongoing(2, 0);
    h.reload_with(|metadata| metadata.timeout_ms = i32::MAX);
    h.pass(1 << 40);
    assert_eq!(h.call(end(p, true, 0)), Ok(p));
}

#[test]
fn an_idle_id_expires_and_its_producer_can_start_again() {
    let (mut h, p) = Harness::at_epoch(2, 7);
    h.pass(CONFIG.id_expiration_ms - 1);
    assert!(h.uncommitted.is_empty());
    h.pass(CONFIG.expiration_interval_ms);
    assert_eq!(h.call(add(p, 0)), Err(InvalidProducerIdMapping));
    assert_eq!(h.replayed().all().count(), 0);
    assert_eq!(h.call(init(Some(p))), Ok(producer(2, 0)));
}

#[test]
fn the_epoch_before_is_no_retry_once_the_next_one_was_used() {
    let (mut h, old) = Harness::at_epoch(2, 0);
    let new = h.call(init(Some(old))).unwrap();
    for request in [add(new, 0), end(new, true, 0)] {
        h.call(request).unwrap();
        assert_eq!(h.call(init(Some(old))), Err(ProducerFenced));
        assert_eq!(h.call(end(old, true, 2)), Err(ProducerFenced));
    }
}

#[test]
fn a_new_producer_of_a_restored_id_fences_all_its_epochs() {
    let start = || init_after_restore(None, 2);
    for level in 0..=2 {
        let (mut harness, _) = Harness::ongoing(level, 5);
        assert_eq!(harness.call(start()), Err(ConcurrentTransactions));
        assert_eq!(harness.call(start()), Ok(producer(1, 32766)));
        for zombie in [5, 6, 7, 32765].map(|epoch| producer(1, epoch)) {
            let recover = init_after_restore(Some(zombie), 2);
            for request in [add(zombie, 0), end(zombie, true, level), recover] {
                assert_eq!(harness.call(request), Err(ProducerFenced));
            }
        }
        assert_eq!(harness.call(start()), Ok(producer(2, 0)));
        assert_eq!(harness.call(start()), Ok(producer(2, 1)));
    }
}

#[test]
fn a_recovering_producer_of_a_restored_id_skips_no_epochs() {
    let (mut harness, old) = Harness::at_epoch(2, 5);
    let recover = init_after_restore(Some(old), 2);
    assert_eq!(harness.call(recover), Ok(producer(1, 6)));
}
