use std::collections::BTreeSet;

use super::Acknowledge::{Accept, Gap, Reject, Release, Renew};
use super::end::{LETTERS, NONE_SKIPPED, SAME_RECORD};
use super::judge::{COUNTS, DONE_STAYS, ONE_OWNER, OWNER_DECIDES};
use super::*;
use crate::history::{Answer, MayHaveLost, RecordId, StableRecord};
use crate::verdict::Verdict;

const OFFSET: i64 = 5;
const RECORD: Acquired = Acquired {
    offset: OFFSET,
    record: Some(RecordId(7)),
    delivery_count: 1,
};

const NEVER: MayHaveLost<'static> = &|_| false;
/// The replicas are in sync again at 1000 ms.
const UNTIL_1000: MayHaveLost<'static> = &|since_ms| since_ms <= 1000;
const NONE: Losses<'static> = Losses {
    state: NEVER,
    group: NEVER,
    records: NEVER,
    agreed_below: OFFSET,
};
const OF_RECORDS: Losses<'static> = Losses {
    records: UNTIL_1000,
    ..NONE
};
const OF_STATE: Losses<'static> = Losses {
    state: UNTIL_1000,
    ..NONE
};
const OF_GROUP: Losses<'static> = Losses {
    group: UNTIL_1000,
    ..NONE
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
        member_since_ms: 0,
    }
}

fn deliver(history: &mut ShareHistory, count: i16, by: LeaderAnswer) -> Verdict<DeliveryId> {
    let acquired = Acquired {
        delivery_count: count,
        ..RECORD
    };
    history.on_delivered(acquired, by, NONE)
}

fn confirm(
    history: &mut ShareHistory,
    id: DeliveryId,
    kind: Acknowledge,
    by: LeaderAnswer,
) -> Verdict {
    history.on_acknowledgement_sent(id, kind);
    history.on_held(id, by.answer.asked_ms, NONE)?;
    history.on_confirmed(id, by, NONE)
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

const fn whole(records: &[StableRecord]) -> FinalLog<'_> {
    const NO_OFFSETS: &BTreeSet<i64> = &BTreeSet::new();
    FinalLog {
        records,
        compactable: NO_OFFSETS,
        hidden_below: 0,
    }
}

/// Broker 2 delivers `offset` at `ms` to a member of that age, and confirms this 10 ms later.
fn settle(
    history: &mut ShareHistory,
    offset: i64,
    kind: Acknowledge,
    member_since_ms: u64,
    ms: u64,
) {
    let by = |ms| LeaderAnswer {
        member_since_ms,
        ..by(2, ms)
    };
    let acquired = Acquired { offset, ..RECORD };
    let id = history.on_delivered(acquired, by(ms), NONE).unwrap();
    confirm(history, id, kind, by(ms + 10)).unwrap();
}

/// A member of that age has had another offset accepted at 1100 ms.
fn with_member_since(member_since_ms: u64) -> ShareHistory {
    let mut history = history();
    settle(&mut history, 99, Accept, member_since_ms, 1090);
    history
}

#[test]
fn only_a_deposed_leader_or_a_loss_brings_back_what_is_done() {
    for kind in [Accept, Reject] {
        let again = |by| broken(deliver(&mut after(kind, 1).0, 2, by));
        assert_eq!(again(by(2, 30)), Some(DONE_STAYS));
        assert_eq!(again(by(3, 30)), Some(DONE_STAYS));
        assert_eq!(again(by(1, 30)), None);
        assert_eq!(again(by(3, 20)), None, "asked before the confirmation");
        let excused = after(kind, 1).0.on_delivered(RECORD, by(3, 30), OF_STATE);
        assert_eq!(broken(excused), None);
    }
}

#[test]
fn a_second_delivery_needs_the_end_of_the_lock_the_session_or_the_epoch() {
    let second = |second, held_until_ms| {
        let mut history = history();
        let first = deliver(&mut history, 1, by(2, 10)).unwrap();
        deliver(&mut history, 2, second).unwrap();
        broken(history.on_held(first, held_until_ms, NONE))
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
    assert_eq!(broken(history.on_held(first, 200, NONE)), Some(ONE_OWNER));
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
        history.on_held(id, ms, NONE).unwrap();
        broken(history.on_refused(&[id], by(2, ms), NONE))
    };
    assert_eq!(refused_at(50), Some(OWNER_DECIDES));
    assert_eq!(refused_at(119), None);
}

#[test]
fn a_record_is_left_only_for_a_reason() {
    let end = |history: &ShareHistory, log: [_; 1], began_at_start| {
        let start = if began_at_start {
            Start::LatestOfEmptyLog
        } else {
            Start::Latest
        };
        broken(history.check_end(&whole(&log), start, NONE))
    };
    let own = log(OFFSET, 7, false);
    assert_eq!(end(&after(Accept, 1).0, own, true), None);
    assert_eq!(end(&after(Release, 3).0, own, true), None);
    let (mut released, id) = after(Release, 2);
    assert_eq!(end(&released, own, true), Some(NONE_SKIPPED));
    let compacted = FinalLog {
        compactable: &BTreeSet::from([OFFSET]),
        ..whole(&own)
    };
    assert_eq!(
        broken(released.check_end(&compacted, Start::Earliest, NONE)),
        None
    );
    released.on_acknowledgement_sent(id, Accept);
    released.on_refused(&[id], by(2, 500), NONE).unwrap();
    assert_eq!(end(&released, own, true), Some(NONE_SKIPPED));
    released.on_fetch_sent();
    assert_eq!(end(&released, own, true), None, "a delivery nobody saw");
    released.on_all_closed(OFFSET + 1);
    assert_eq!(
        end(&released, own, true),
        None,
        "closed after the record came"
    );
    released.on_all_closed(OFFSET);
    assert_eq!(end(&released, own, true), Some(NONE_SKIPPED));
    released.on_fetch_sent();
    assert_eq!(end(&released, own, true), None, "a later fetch");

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
            broken(after(kind, count).0.check_dead_letters(
                &log(OFFSET, 7, false),
                &letters,
                NEVER,
                NONE,
            ))
        };
        assert_eq!((end(is_given_up), end(!is_given_up)), (None, Some(LETTERS)));
    }
}

#[test]
fn a_loss_excuses_acknowledgements_until_it_is_over() {
    let again = |losses, member_since_ms, accepted_ms| {
        let mut history = with_member_since(member_since_ms);
        settle(&mut history, OFFSET, Accept, 0, accepted_ms);
        broken(history.on_delivered(RECORD, by(3, 2000), losses))
    };
    assert_eq!(again(OF_STATE, 1050, 900), None);
    assert_eq!(again(OF_STATE, 0, 1020), Some(DONE_STAYS));
    assert_eq!(again(OF_GROUP, 1050, 1020), None, "not assigned anew yet");
    assert_eq!(again(OF_GROUP, 950, 1200), None, "an old assignment");
    assert_eq!(again(OF_GROUP, 1050, 1200), Some(DONE_STAYS));
}

#[test]
fn a_loss_excuses_locks_and_counts_until_a_new_member_has_stored_something() {
    for losses in [OF_STATE, OF_GROUP] {
        let verdicts = |member_since_ms, ms| {
            let mut history = with_member_since(member_since_ms);
            let first = deliver(&mut history, 1, by(2, ms)).unwrap();
            let same_count = broken(history.on_delivered(RECORD, by(2, ms + 10), losses));
            deliver(&mut history, 2, by(2, ms + 20)).unwrap();
            [
                same_count,
                broken(history.on_held(first, ms + 30, losses)),
                broken(history.on_refused(&[first], by(2, ms + 30), losses)),
            ]
        };
        let all = [COUNTS, ONE_OWNER, OWNER_DECIDES].map(Some);
        assert_eq!(verdicts(1050, 1200), all);
        assert_eq!(verdicts(1050, 1020), [None; 3]);
        assert_eq!(verdicts(950, 1200), [None; 3]);
    }
}

#[test]
fn a_lost_state_excuses_skipped_records_only_with_latest() {
    let mut history = with_member_since(0);
    settle(&mut history, OFFSET, Accept, 0, 900);
    let skips = |offset, start, losses| {
        broken(history.check_end(&whole(&log(offset, 8, false)), start, losses))
    };
    for losses in [OF_STATE, OF_GROUP] {
        assert_eq!(skips(50, Start::Earliest, losses), Some(NONE_SKIPPED));
        assert_eq!(skips(50, Start::LatestOfEmptyLog, losses), None);
        assert_eq!(skips(50, Start::Latest, losses), None);
    }
    assert_eq!(skips(100, Start::Latest, OF_STATE), Some(NONE_SKIPPED));
    assert_eq!(skips(100, Start::Latest, OF_GROUP), None);
}

#[test]
fn a_record_that_takes_a_finished_offset_is_owed() {
    let end = |kind, delivered_ms, offset, hidden_below| {
        let mut history = history();
        settle(&mut history, OFFSET, kind, 0, delivered_ms);
        let other = log(offset, 8, false);
        let log = FinalLog {
            hidden_below,
            ..whole(&other)
        };
        broken(history.check_end(&log, Start::Earliest, OF_RECORDS))
    };
    for kind in [Accept, Reject, Gap, Release] {
        assert_eq!(end(kind, 900, OFFSET, 0), Some(NONE_SKIPPED));
    }
    assert_eq!(end(Accept, 1200, OFFSET, 0), Some(SAME_RECORD));
    assert_eq!(end(Accept, 900, 6, 7), None, "it may have been a gap");
    assert_eq!(end(Accept, 900, 7, 7), Some(NONE_SKIPPED));
}

#[test]
fn a_group_goes_back_only_to_offsets_that_an_election_has_given_up() {
    let again = |accepted_ms, agreed_below| {
        let mut history = history();
        settle(&mut history, OFFSET, Accept, 0, accepted_ms);
        let losses = Losses {
            agreed_below,
            ..OF_RECORDS
        };
        broken(history.on_delivered(RECORD, by(9, 2000), losses))
    };
    assert_eq!(again(900, OFFSET), None);
    assert_eq!(again(900, OFFSET + 1), Some(DONE_STAYS));
    assert_eq!(again(1200, OFFSET), Some(DONE_STAYS));
}

#[test]
fn a_loss_excuses_only_the_absence_of_earlier_dead_letters() {
    for (lost, losses) in [(UNTIL_1000, NONE), (NEVER, OF_STATE)] {
        let end = |kind, ms, letters: &[i64]| {
            let mut history = history();
            settle(&mut history, OFFSET, kind, 0, ms);
            let letters = BTreeSet::from_iter(letters.iter().copied());
            broken(history.check_dead_letters(&log(OFFSET, 7, false), &letters, lost, losses))
        };
        assert_eq!(end(Reject, 900, &[]), None);
        assert_eq!(end(Reject, 1200, &[]), Some(LETTERS));
        assert_eq!(end(Accept, 900, &[OFFSET]), Some(LETTERS));
    }
}
