use super::judge::{EPOCHS_GROW, ONCE, ONLY_SENT, StableFetch, StableRecord, TransactionHistory};
use super::outcome::{ATOMIC, COMMITS_STAY, FENCED, NO_DIRTY_READ, TransactionId};
use crate::history::answer::Answer;
use crate::history::partition::{Cleanup, RecordId};
use crate::verdict::Verdict;

const FIRST: TransactionId = TransactionId(1);
const SECOND: TransactionId = TransactionId(2);
const SHOWN: bool = false;
const ABORTED: bool = true;

type Broken = Option<&'static str>;

fn broken(verdict: Verdict) -> Broken {
    verdict.err().map(|violation| violation.invariant)
}

fn later() -> Answer {
    Answer::at(1, 100)
}

fn write(
    history: &mut TransactionHistory,
    transaction: TransactionId,
    target: &str,
    id: u64,
    offset: i64,
) -> Broken {
    history.on_sent(transaction, target, RecordId(id), 0);
    broken(history.on_acknowledged(target, RecordId(id), offset, Answer::at(1, 10)))
}

/// A transaction with v1 in `plain`, v2 in `compacted` and the offset 3 in `group`.
fn open() -> TransactionHistory {
    let mut history = TransactionHistory::default();
    for (target, id) in [("plain", 1), ("compacted", 2), ("group", 3)] {
        assert_eq!(write(&mut history, FIRST, target, id, 0), None);
    }
    history
}

fn unknown() -> TransactionHistory {
    let mut history = open();
    history.on_commit_sent(FIRST);
    history
}

fn committed() -> TransactionHistory {
    let mut history = unknown();
    history.on_committed(FIRST, later()).unwrap();
    history
}

/// Offsets 0 and 1.
fn response(records: &[(u64, bool)]) -> StableFetch {
    let records = records
        .iter()
        .zip(0..)
        .map(|(&(id, is_aborted), offset)| StableRecord {
            offset,
            id: RecordId(id),
            key: 0,
            is_aborted,
        });
    StableFetch {
        fetch_offset: 0,
        next_offset: 2,
        last_stable_offset: 2,
        high_watermark: 2,
        records: records.collect(),
    }
}

fn read(history: &mut TransactionHistory, partition: &str, records: &[(u64, bool)]) -> Broken {
    let cleanup = Cleanup {
        delete_retention_ms: (partition == "compacted").then_some(1),
        ..Cleanup::default()
    };
    broken(history.on_fetched(partition, cleanup, &response(records), later()))
}

fn stable_offset(history: &mut TransactionHistory, found: Option<u64>) -> Broken {
    broken(history.on_offset_fetched("group", found.map(RecordId), true, later()))
}

#[test]
fn nothing_is_shown_without_a_commit() {
    assert_eq!(read(&mut open(), "plain", &[(1, ABORTED)]), None);
    assert_eq!(
        read(&mut open(), "plain", &[(1, SHOWN)]),
        Some(NO_DIRTY_READ)
    );
    assert_eq!(stable_offset(&mut open(), Some(3)), Some(NO_DIRTY_READ));
    let mut refused = unknown();
    refused.on_commit_refused(FIRST, later()).unwrap();
    assert_eq!(
        read(&mut refused, "plain", &[(1, SHOWN)]),
        Some(NO_DIRTY_READ)
    );
}

#[test]
fn a_read_ends_at_the_last_stable_offset() {
    for last_stable_offset in [1, 3] {
        let fetch = StableFetch {
            last_stable_offset,
            ..response(&[(1, SHOWN)])
        };
        let verdict = committed().on_fetched("plain", Cleanup::default(), &fetch, later());
        assert_eq!(broken(verdict), Some(NO_DIRTY_READ));
    }
}

#[test]
fn a_committed_record_is_shown_once() {
    let judge = |records| read(&mut committed(), "plain", records);
    assert_eq!(judge(&[(1, SHOWN)]), None);
    assert_eq!(judge(&[(1, ABORTED)]), Some(COMMITS_STAY));
    assert_eq!(judge(&[]), Some(ONCE));
    assert_eq!(judge(&[(1, SHOWN), (1, SHOWN)]), Some(ONCE));
    assert_eq!(judge(&[(1, SHOWN), (2, SHOWN)]), Some(ONLY_SENT));
}

#[test]
fn an_unknown_outcome_is_either_but_the_same_for_records_and_offsets() {
    for (first, second) in [
        (SHOWN, SHOWN),
        (SHOWN, ABORTED),
        (ABORTED, SHOWN),
        (ABORTED, ABORTED),
    ] {
        let half_read = || {
            let mut history = unknown();
            assert_eq!(read(&mut history, "plain", &[(1, first)]), None);
            history
        };
        let expected = (first != second).then_some(ATOMIC);
        assert_eq!(
            read(&mut half_read(), "compacted", &[(2, second)]),
            expected
        );
        assert_eq!(
            stable_offset(&mut half_read(), (second == SHOWN).then_some(3)),
            expected
        );
    }
}

#[test]
fn a_transaction_that_timed_out_cannot_commit() {
    let mut history = open();
    assert_eq!(read(&mut history, "plain", &[(1, ABORTED)]), None);
    history.on_commit_sent(FIRST);
    assert_eq!(
        broken(history.on_committed(FIRST, later())),
        Some(COMMITS_STAY)
    );
}

#[test]
fn only_a_record_that_may_be_committed_replaces_another() {
    for (is_commit_sent, expected) in [(true, None), (false, Some(COMMITS_STAY))] {
        let mut history = committed();
        assert_eq!(write(&mut history, SECOND, "compacted", 4, 2), None);
        if is_commit_sent {
            history.on_commit_sent(SECOND);
        }
        assert_eq!(read(&mut history, "compacted", &[]), expected);
    }
}

#[test]
fn an_old_offset_is_wrong_only_if_it_is_called_stable_by_a_broker_that_knows_better() {
    let judge =
        |is_stable, answer| broken(committed().on_offset_fetched("group", None, is_stable, answer));
    assert_eq!(judge(true, later()), Some(COMMITS_STAY));
    assert_eq!(judge(false, later()), None);
    assert_eq!(judge(true, Answer::at(2, 100)), None);
    assert_eq!(judge(true, Answer::at(1, 10)), None);
}

#[test]
fn a_complete_transaction_takes_no_write_and_no_first_commit() {
    let mut fenced = open();
    fenced.on_complete(FIRST);
    fenced.on_commit_sent(FIRST);
    assert_eq!(broken(fenced.on_committed(FIRST, later())), Some(FENCED));

    let mut ended = committed();
    ended.on_complete(FIRST);
    assert_eq!(broken(ended.on_committed(FIRST, later())), None);
    assert_eq!(write(&mut ended, FIRST, "plain", 4, 1), Some(FENCED));
    assert_eq!(
        read(&mut ended, "plain", &[(1, SHOWN), (4, SHOWN)]),
        Some(FENCED)
    );
}

#[test]
fn an_epoch_is_given_once() {
    let mut history = TransactionHistory::default();
    let verdicts = [(7, 0), (7, 2), (8, 0), (7, 2)]
        .map(|(id, epoch)| broken(history.on_epoch(id, epoch, later())));
    assert_eq!(verdicts, [None, None, None, Some(EPOCHS_GROW)]);
}

#[test]
fn after_a_loss_only_a_later_commit_in_version_1_may_show_an_undecided_record() {
    let show = |name, is_version_1| {
        let mut history = open();
        history.on_begun(FIRST, "own", true);
        history.on_begun(SECOND, name, is_version_1);
        history.on_commit_sent(SECOND);
        broken(history.on_shown_after_loss("plain", RecordId(1), later()))
    };
    assert_eq!(show("own", true), None);
    assert_eq!(show("own", false), Some(NO_DIRTY_READ));
    assert_eq!(show("other", true), Some(NO_DIRTY_READ));
}
