use std::collections::BTreeSet;

use super::Acknowledge::{Accept, Reject, Release, Renew};
use super::end::{LETTERS, NONE_SKIPPED, SAME_RECORD};
use super::judge::{COUNTS, DONE_STAYS, ONE_OWNER, OWNER_DECIDES};
use super::*;
use crate::history::{Answer, RecordId, StableRecord};
use crate::verdict::Verdict;

const OFFSET: i64 = 5;
const RECORD: Acquired = Acquired {
    offset: OFFSET,
    record: Some(RecordId(7)),
    delivery_count: 1,
};

fn history() -> ShareHistory {
    ShareHistory::new(ShareRules {
        lock_ms: 100,
        delivery_limit: 3,
        is_read_committed: true,
    })
}

/// Each broker leads in the epoch of its own number.
fn by(broker: i32, ms: u64) -> LeaderAnswer {
    LeaderAnswer {
        answer: Answer::at(broker, ms),
        epoch_when_asked: Some(broker),
        epoch_when_answered: Some(broker),
        session_since_ms: Some(0),
    }
}

fn deliver(history: &mut ShareHistory, count: i16, by: LeaderAnswer) -> Verdict<DeliveryId> {
    let acquired = Acquired {
        delivery_count: count,
        ..RECORD
    };
    history.on_delivered(acquired, by, &|_| false)
}

fn confirm(
    history: &mut ShareHistory,
    id: DeliveryId,
    kind: Acknowledge,
    by: LeaderAnswer,
) -> Verdict {
    history.on_acknowledgement_sent(id, kind);
    history.on_held(id, by.answer.asked_ms, &|_| false)?;
    history.on_confirmed(id, by, &|_| false)
}

/// Broker 2 has delivered the record at 10 ms, and confirmed this at 20 ms.
fn after(kind: Acknowledge, count: i16) -> (ShareHistory, DeliveryId) {
    let mut history = history();
    let id = deliver(&mut history, count, by(2, 10)).unwrap();
    confirm(&mut history, id, kind, by(2, 20)).unwrap();
    (history, id)
}

fn broken<T>(verdict: Verdict<T>) -> Option<&'static str> {
    verdict.err().map(|violation| violation.invariant)
}

fn log(offset: i64, id: u64, is_aborted: bool) -> [StableRecord; 1] {
    [StableRecord {
        offset,
        id: RecordId(id),
        key: 0,
        is_aborted,
    }]
}

#[test]
fn only_a_deposed_leader_or_a_loss_brings_back_what_is_done() {
    for kind in [Accept, Reject] {
        let again = |by| broken(deliver(&mut after(kind, 1).0, 2, by));
        assert_eq!(again(by(2, 30)), Some(DONE_STAYS));
        assert_eq!(again(by(3, 30)), Some(DONE_STAYS));
        assert_eq!(again(by(1, 30)), None);
        assert_eq!(again(by(3, 20)), None, "asked before the confirmation");
        let excused = after(kind, 1).0.on_delivered(RECORD, by(3, 30), &|_| true);
        assert_eq!(broken(excused), None);
    }
}

#[test]
fn a_second_delivery_needs_the_end_of_the_lock_the_session_or_the_epoch() {
    let second = |second, held_until_ms| {
        let mut history = history();
        let first = deliver(&mut history, 1, by(2, 10)).unwrap();
        deliver(&mut history, 2, second).unwrap();
        broken(history.on_held(first, held_until_ms, &|_| false))
    };
    assert_eq!(second(by(2, 50), 200), Some(ONE_OWNER));
    assert_eq!(second(by(2, 109), 200), None);
    assert_eq!(second(by(2, 50), 40), None);
    let elected_again = LeaderAnswer {
        epoch_when_answered: Some(4),
        ..by(2, 50)
    };
    assert_eq!(second(elected_again, 200), None);
}

#[test]
fn a_renewal_gives_a_whole_new_lock() {
    let (mut history, first) = after(Renew, 1);
    deliver(&mut history, 2, by(2, 115)).unwrap();
    assert_eq!(
        broken(history.on_held(first, 200, &|_| false)),
        Some(ONE_OWNER)
    );
}

#[test]
fn two_leaders_do_not_both_confirm_to_an_owner() {
    let deposed_confirms_at = |ms| {
        let (mut history, _) = after(Accept, 1);
        let id = deliver(&mut history, 1, by(1, 30)).unwrap();
        broken(confirm(&mut history, id, Accept, by(1, ms)))
    };
    assert_eq!(deposed_confirms_at(40), Some(ONE_OWNER));
    assert_eq!(deposed_confirms_at(140), None, "it may have had no effect");
}

#[test]
fn counts_rise_where_they_are_remembered_and_stay_within_the_limit() {
    for count in [0, 4] {
        assert_eq!(
            broken(deliver(&mut history(), count, by(2, 10))),
            Some(COUNTS)
        );
    }
    let again = |kind, count, by| broken(deliver(&mut after(kind, 2).0, count, by));
    assert_eq!(again(Release, 2, by(3, 30)), Some(COUNTS));
    assert_eq!(again(Release, 3, by(3, 30)), None);
    assert_eq!(again(Renew, 2, by(2, 300)), Some(COUNTS));
    let in_new_session = LeaderAnswer {
        session_since_ms: Some(200),
        ..by(2, 300)
    };
    assert_eq!(
        again(Renew, 2, in_new_session),
        None,
        "it may have left memory"
    );
    assert_eq!(again(Renew, 1, by(3, 300)), None, "it was never stored");
}

#[test]
fn an_owner_is_not_refused() {
    let refused_at = |ms| {
        let (mut history, id) = after(Renew, 1);
        history.on_held(id, ms, &|_| false).unwrap();
        broken(history.on_refused(&[id], by(2, ms), &|_| false))
    };
    assert_eq!(refused_at(50), Some(OWNER_DECIDES));
    assert_eq!(refused_at(119), None);
}

#[test]
fn a_record_is_left_only_for_a_reason() {
    let end = |history: &ShareHistory, log: [_; 1], began_at_start| {
        broken(history.check_end(&log, &BTreeSet::new(), began_at_start))
    };
    let own = log(OFFSET, 7, false);
    assert_eq!(end(&after(Accept, 1).0, own, true), None);
    assert_eq!(end(&after(Release, 3).0, own, true), None);
    let (mut released, id) = after(Release, 2);
    assert_eq!(end(&released, own, true), Some(NONE_SKIPPED));
    let compacted = released.check_end(&own, &BTreeSet::from([OFFSET]), true);
    assert_eq!(broken(compacted), None);
    released.on_acknowledgement_sent(id, Accept);
    released.on_refused(&[id], by(2, 500), &|_| false).unwrap();
    assert_eq!(end(&released, own, true), Some(NONE_SKIPPED));
    released.on_fetch_sent();
    assert_eq!(end(&released, own, true), None, "a delivery nobody saw");

    let (accepted, _) = after(Accept, 1);
    assert_eq!(end(&accepted, log(4, 6, false), true), Some(NONE_SKIPPED));
    assert_eq!(end(&accepted, log(4, 6, false), false), None);
    assert_eq!(end(&accepted, log(6, 8, false), false), Some(NONE_SKIPPED));
    assert_eq!(end(&accepted, log(6, 8, true), false), None);
    assert_eq!(
        end(&accepted, log(OFFSET, 8, false), true),
        Some(SAME_RECORD)
    );
    assert_eq!(
        end(&accepted, log(OFFSET, 7, true), true),
        Some(SAME_RECORD)
    );
}

#[test]
fn what_is_given_up_has_a_dead_letter_and_nothing_else() {
    let cases = [
        (Reject, 1, true),
        (Release, 3, true),
        (Release, 2, false),
        (Accept, 1, false),
    ];
    for (kind, count, is_given_up) in cases {
        let end = |has_letter: bool| {
            let letters = BTreeSet::from_iter(has_letter.then_some(OFFSET));
            broken(
                after(kind, count)
                    .0
                    .check_dead_letters(&log(OFFSET, 7, false), &letters),
            )
        };
        assert_eq!((end(is_given_up), end(!is_given_up)), (None, Some(LETTERS)));
    }
}
