//! Requests that overlap, appends that fail, and coordinators that change.

use kafka_protocol::ResponseError::*;

use super::harness::*;
use crate::StateMachine;
use crate::transactions::metadata::TransactionState::*;
use crate::transactions::state::entry::{MAX_WAIT_MS, MAX_WAITING, RETRY_MS};

#[test]
fn the_next_transaction_waits_for_the_markers_and_takes_one_batch() {
    let (mut h, p) = Harness::ongoing(2, 0);
    let ended = h.send(end(p, true, 2));
    assert!(h.sent.is_empty() && !h.replies.contains_key(&ended));
    h.commit();
    let next = h.replies[&ended].unwrap();
    let added = [1, 2, 3].map(|index| h.send(add(next, index)));
    assert!(h.uncommitted.is_empty());
    h.write_marker(0);
    assert!(!h.replies.contains_key(&added[0]));
    h.commit();
    assert_eq!(added.map(|token| h.replies[&token]), [Ok(next); 3]);
    assert_eq!(h.metadata().partitions, [1, 2, 3].map(partition).into());
}

#[test]
fn waiting_is_bounded_in_time_and_number() {
    let (mut h, p) = Harness::ongoing(2, 0);
    h.send(end(p, true, 0));
    h.commit();
    h.replies.clear();
    for _ in 0..=MAX_WAITING {
        h.send(add(p, 0));
    }
    h.pass(MAX_WAIT_MS - 1);
    assert_eq!(h.replies.len(), 1);
    h.pass(1);
    assert_eq!(h.replies.len(), MAX_WAITING + 1);
    h.send(init(None));
    assert!(
        h.replies
            .into_values()
            .eq([Err(ConcurrentTransactions); MAX_WAITING + 2])
    );
}

#[test]
fn verification_goes_by_what_is_committed() {
    let (mut h, p) = Harness::ongoing(2, 0);
    let asked = [0, 1].map(|index| (partition(index), crate::transactions::TxnPosition::UNKNOWN));
    let verify = |h: &Harness| h.shard.verify(ID, p, &asked);
    h.send(add(p, 1));
    assert_eq!(verify(&h), Ok(vec![Ok(()), Err(TransactionAbortable)]));
    h.commit();
    h.send(end(p, false, 0));
    h.commit();
    assert_eq!(verify(&h), Err(ConcurrentTransactions));
    h.settle();
    assert_eq!(verify(&h), Ok(vec![Err(TransactionAbortable); 2]));
}

#[test]
fn a_transaction_that_is_open_from_before_the_first_verification_is_an_earlier_one() {
    use crate::transactions::TxnPosition::{self, BeginsFrom, OpenSince};
    let (mut h, p) = Harness::at_epoch(1, 0);
    let admits = |h: &Harness, position| {
        h.shard.verify(ID, p, &[(partition(0), position)]) == Ok(vec![Ok(())])
    };
    for _ in 0..2 {
        let add = crate::transactions::state::Request::AddPartitions {
            producer: p,
            partitions: vec![partition(0)],
            transaction_version: 0,
        };
        h.call(add).unwrap();
        assert!(!admits(&h, OpenSince(50)));
        assert!(admits(&h, BeginsFrom(10)) && admits(&h, BeginsFrom(20)));
        assert!(admits(&h, OpenSince(10)) && !admits(&h, OpenSince(9)));
        let loaded = h.replayed().verify(ID, p, &[(partition(0), OpenSince(9))]);
        assert_eq!(loaded, Ok(vec![Ok(())]), "a new coordinator cannot tell");
        assert!(admits(&h, TxnPosition::UNKNOWN) && admits(&h, OpenSince(9)));
        h.call(end(p, true, 0)).unwrap();
        h.settle();
    }
}

#[test]
fn an_unverified_partition_is_refused_only_if_verification_has_been_on_since_it_was_added() {
    for (when_added, meanwhile) in [(false, false), (false, true), (true, false), (true, true)] {
        let (mut h, p) = Harness::at_epoch(1, 0);
        h.shard.verification.set(when_added);
        let add = crate::transactions::state::Request::AddPartitions {
            producer: p,
            partitions: vec![partition(0)],
            transaction_version: 0,
        };
        h.call(add).unwrap();
        h.shard.verification.set(meanwhile);
        h.shard.verification.set(true);
        let asked = [(partition(0), crate::transactions::TxnPosition::OpenSince(0))];
        let verdicts = h.shard.verify(ID, p, &asked).unwrap();
        assert_eq!(verdicts[0].is_err(), when_added && meanwhile);
    }
}

#[test]
fn a_pending_commit_is_not_timed_out() {
    let (mut h, p) = Harness::ongoing(2, 0);
    h.send(end(p, true, 0));
    h.pass(TIMEOUT_MS + 1);
    h.settle();
    assert_eq!(h.markers(), [(0, true)]);
}

#[test]
fn refused_fences_use_up_no_epochs() {
    let (mut h, _) = Harness::ongoing(0, 0);
    h.refuses_appends = true;
    for _ in 0..100 {
        assert_eq!(h.call(init(None)), Err(CoordinatorNotAvailable));
        h.pass(RETRY_MS);
    }
    h.refuses_appends = false;
    h.pass(RETRY_MS);
    assert_eq!(h.call(init(None)), Ok(producer(1, 2)));
}

#[test]
fn a_refused_completion_is_written_later() {
    let (mut h, p) = Harness::ongoing(2, 0);
    h.send(end(p, true, 0));
    h.refuses_appends = true;
    h.settle();
    assert_eq!(h.call(add(p, 0)), Err(CoordinatorNotAvailable));
    assert_eq!(h.shard.unwritten_completions(), 1);
    h.refuses_appends = false;
    h.pass(RETRY_MS);
    h.settle();
    assert_eq!(h.replayed().metadata(ID).unwrap().state, CompleteCommit);
}

#[test]
fn the_next_coordinator_finishes_what_was_decided_and_nothing_else() {
    let (mut h, p) = Harness::ongoing(2, 0);
    h.call(add(p, 1)).unwrap();
    h.send(end(p, true, 2));
    h.crash(0);
    assert_eq!((h.metadata().state, h.sent.len()), (Ongoing, 0));
    h.send(end(p, true, 2));
    h.crash(1);
    h.write_marker(0);
    assert_eq!(h.metadata().partitions, [partition(1)].into());
    h.crash(0);
    assert_eq!(h.call(end(p, true, 2)), Ok(producer(1, 1)));
    assert_eq!(h.markers(), [(1, true); 3]);
}

#[test]
fn an_id_that_was_never_stored_leaves_nothing_behind() {
    let mut h = Harness::new(2);
    assert_eq!(
        h.call(add(producer(1, 0), 0)),
        Err(InvalidProducerIdMapping)
    );
    let started = h.send(init(None));
    h.allocate(false);
    assert_eq!(h.replies[&started], Err(CoordinatorLoadInProgress));
    h.refuses_appends = true;
    assert_eq!(h.call(init(None)), Err(CoordinatorNotAvailable));
    assert_eq!(h.shard.next_deadline_ms(), None);
}
