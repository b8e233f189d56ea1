use super::Event::{Acknowledged, Begin, Commit, Committed, Disturbed, Healthy, Read, Send};
use super::Finding::*;
use super::*;

/// Transaction 1 has the value 10 in partition 0, and 11 in partition 1.
const WRITTEN: &[Event] = &[
    Begin(1, 7, 0),
    Send(1, 10, 0),
    Send(1, 11, 1),
    Acknowledged(10, 0),
    Acknowledged(11, 0),
];
const COMMITTED: &[Event] = &[Commit(1), Committed(1)];
const FIRST: &[Event] = &read(0, 0, 10);
const SECOND: &[Event] = &read(1, 0, 11);

/// With its copy.
const fn read(partition: i32, offset: i64, value: Value) -> [Event; 2] {
    [
        Read(0, (Topic::Lists, partition), offset, Some(value)),
        Read(0, (Topic::Copies, 0), value as i64, Some(value)),
    ]
}

/// An event takes a second, and a reader may wait for three.
fn found(parts: &[&[Event]]) -> Vec<Finding> {
    let history = Vec::from_iter((0..).map(Duration::from_secs).zip(parts.concat()));
    Vec::from_iter(check(&history, Duration::from_secs(3)).findings)
}

#[test]
fn a_commit_shows_all_an_abort_nothing_and_an_unknown_outcome_either() {
    assert_eq!(found(&[WRITTEN, COMMITTED, FIRST, SECOND]), []);
    assert_eq!(found(&[WRITTEN]), []);
    assert_eq!(found(&[WRITTEN, &[Commit(1)]]), []);
    assert_eq!(found(&[WRITTEN, &[Commit(1)], FIRST, SECOND]), []);
    assert_eq!(
        found(&[WRITTEN, &[Commit(1)], FIRST]),
        [PartialCommit(1, 11)]
    );
}

#[test]
fn nothing_is_read_without_a_commit_or_before_it() {
    assert_eq!(found(&[WRITTEN, FIRST]), [AbortedRead(10)]);
    assert_eq!(
        found(&[WRITTEN, FIRST, COMMITTED, SECOND]),
        [PrecommittedRead(10)]
    );
}

#[test]
fn committed_values_are_judged_as_lists() {
    use lists::Finding::{Duplicate, LostWrite, NonMonotonicPoll, Unseen};
    let next = [Begin(2, 7, 1), Send(2, 12, 0), Commit(2)];
    assert_eq!(
        found(&[WRITTEN, COMMITTED, &next, &read(0, 2, 12)]),
        [List(LostWrite(10, (0, 0))), List(Unseen(11, (1, 0)))]
    );
    assert_eq!(
        found(&[WRITTEN, COMMITTED, FIRST, SECOND, &read(0, 1, 10)]),
        [List(Duplicate(10, (0, 0), (0, 1)))]
    );
    assert_eq!(
        found(&[WRITTEN, COMMITTED, FIRST, SECOND, FIRST]),
        [List(NonMonotonicPoll {
            consumer: 0,
            from: (0, 0),
            to: 0
        })]
    );
}

#[test]
fn a_reader_skips_aborted_values_only() {
    let judge = |end: &[Event]| {
        let between = [
            Begin(2, 8, 0),
            Send(2, 12, 0),
            Acknowledged(12, 1),
            Send(1, 13, 0),
        ];
        found(&[
            WRITTEN,
            &between,
            end,
            COMMITTED,
            FIRST,
            SECOND,
            &read(0, 2, 13),
        ])
    };
    assert_eq!(judge(&[]), []);
    let skip = lists::Finding::PollSkip {
        consumer: 0,
        from: (0, 0),
        left_out: 1,
        to: 2,
    };
    assert!(judge(&[Commit(2), Committed(2)]).contains(&List(skip)));
}

#[test]
fn only_what_was_sent_after_the_fence_must_fail() {
    let (fence, send, taken) = (Begin(2, 7, 2), Send(1, 12, 0), Acknowledged(12, 1));
    assert_eq!(found(&[WRITTEN, &[fence, send, Commit(1)]]), []);
    assert_eq!(found(&[WRITTEN, &[send, fence, taken]]), []);
    assert_eq!(found(&[WRITTEN, &[fence, send, taken]]), [FencedWrite(12)]);
    assert_eq!(found(&[WRITTEN, &[Commit(1), fence], FIRST, SECOND]), []);
    assert_eq!(
        found(&[WRITTEN, &[fence, Commit(1)], FIRST, SECOND]),
        [FencedCommit(1)]
    );
}

#[test]
fn the_copies_are_the_set_of_committed_values() {
    let again = [Read(0, (Topic::Copies, 1), 0, Some(10))];
    assert_eq!(
        found(&[WRITTEN, COMMITTED, FIRST, &again, &SECOND[..1]]),
        [Copied(10, 2), Copied(11, 0)]
    );
    assert_eq!(found(&[WRITTEN, &again]), [Copied(10, 1)]);
}

#[test]
fn a_reader_stands_still_only_during_a_fault() {
    let partition = (Topic::Lists, 0);
    let marker = Read(0, partition, 0, None);
    let stood = [StoodStill(0, partition, Duration::from_secs(6))];
    assert_eq!(found(&[&[Healthy, marker], WRITTEN, &[marker]]), stood);
    assert_eq!(found(&[&[marker, Healthy], WRITTEN, &[Disturbed]]), stood);
    assert_eq!(
        found(&[&[Healthy, marker, Disturbed], WRITTEN, &[Healthy, marker]]),
        []
    );
}
