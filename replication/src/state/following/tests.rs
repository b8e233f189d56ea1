use highwater_storage::LeaderEpoch;

use super::FollowerStep::{Ask, BackOff, Fail, Prepare, Reposition};
use super::LogChange::*;
use super::*;
use crate::state::batches::BatchSpan;
use crate::state::epochs::{Epochs, Lacking};
use crate::state::follower::FollowerState;
use crate::state::truncation::EpochEnd;

const EPOCH: LeaderEpoch = LeaderEpoch(7);

#[derive(Clone, Copy)]
struct Role {
    is_in_isr: bool,
    can_be_spared: bool,
    free_bytes: u64,
}

const OUTSIDE: Role = Role {
    is_in_isr: false,
    can_be_spared: true,
    free_bytes: 1000,
};
const IN_ISR: Role = Role {
    is_in_isr: true,
    ..OUTSIDE
};

impl Replica for Role {
    fn is_in_isr(&self) -> bool {
        self.is_in_isr
    }

    fn is_eligible(&self) -> bool {
        false
    }

    fn can_be_spared(&self) -> bool {
        self.can_be_spared
    }

    fn is_short_of_space(&self, bytes: u64) -> bool {
        bytes >= self.free_bytes
    }

    fn needs_whole_log(&self, _: &Damage) -> bool {
        true
    }

    fn has_checked_restored(&self, _: i64) -> bool {
        false
    }
}

fn position(log: &impl LogSummary) -> FetchPosition {
    FollowerState::on_become_follower(EPOCH, log).0.position()
}

/// The step for `answer`, with at most one batch, to a fetch at the log's position.
fn step_as(
    role: Role,
    log: &impl LogSummary,
    answer: LeaderAnswer,
    batch: Option<Range<i64>>,
) -> FollowerStep {
    let batches = Vec::from_iter(batch.map(|offsets| BatchSpan {
        offsets,
        epoch: EPOCH,
    }));
    next_step(position(log), answer, &batches, log, &role)
}

fn step(log: &impl LogSummary, answer: LeaderAnswer) -> FollowerStep {
    step_as(OUTSIDE, log, answer, None)
}

fn records(log_start_offset: i64, high_watermark: i64) -> LeaderAnswer {
    LeaderAnswer::Records(LeaderOffsets {
        high_watermark,
        log_start_offset,
        removals: None,
    })
}

/// From a leader that has removed tombstones below 30.
fn compacted(version: u64) -> LeaderAnswer {
    let removals = LeaderRemovals {
        removed_end: 30,
        version,
        ..LeaderRemovals::NONE
    };
    LeaderAnswer::Records(LeaderOffsets {
        high_watermark: 40,
        log_start_offset: 0,
        removals: Some(removals),
    })
}

fn truncate_to(offset: i64) -> LogChange {
    Truncate(Truncation {
        offset,
        is_complete: true,
    })
}

fn restart_at(offset: i64, sets_aside: bool) -> LogChange {
    RestartAt { offset, sets_aside }
}

fn changes_before_append(step: FollowerStep) -> Vec<LogChange> {
    match step {
        FollowerStep::Append(append) => append.changes,
        other => panic!("{other:?}"),
    }
}

#[test]
fn records_are_appended_up_to_the_epoch_of_the_fetch() {
    let expected = Append {
        changes: Vec::new(),
        gaps: Vec::new(),
        up_to_epoch: EPOCH,
        high_watermark: 15,
        log_start_offset: 3,
    };
    let step = step_as(OUTSIDE, &Lacking::nothing(), records(3, 15), Some(20..25));
    assert_eq!(step, FollowerStep::Append(expected));
}

#[test]
fn records_for_another_end_of_the_log_are_not_used() {
    let (sent, shorter) = (position(&Lacking::nothing()), Epochs(vec![(2, 0)], 10, 10));
    let step = next_step(sent, records(0, 15), &Vec::new(), &shorter, &OUTSIDE);
    assert_eq!(step, Reposition(Vec::new()));
}

#[test]
fn each_error_has_its_step() {
    for (error, expected) in [
        (LeaderError::OffsetOutOfRange, Ask(Question::LogEnd)),
        (LeaderError::FencedLeaderEpoch, Fail),
        (LeaderError::UnknownLeaderEpoch, BackOff),
        (LeaderError::NotLeaderOrFollower, BackOff),
        (LeaderError::UnknownTopicOrPartition, BackOff),
        (LeaderError::UnknownTopicId, BackOff),
        (LeaderError::InconsistentTopicId, BackOff),
        (LeaderError::Other(56), BackOff),
    ] {
        assert_eq!(
            step(&Lacking::nothing(), LeaderAnswer::Error(error)),
            expected
        );
    }
}

#[test]
fn a_log_that_ends_outside_the_leaders_is_cut_or_starts_anew() {
    use LeaderAnswer::{LogEnd, LogStart};
    let (sound, with_hole) = (Lacking::nothing(), Lacking::hole(8..15));
    for (log, answer, expected) in [
        (&sound, LogEnd(19), Reposition(vec![truncate_to(19)])),
        (&sound, LogEnd(20), Ask(Question::LogStart)),
        (
            &sound,
            LogStart(21),
            Reposition(vec![restart_at(21, false)]),
        ),
        (
            &sound,
            LogStart(20),
            Ask(Question::EpochEnd(LeaderEpoch(4))),
        ),
        (
            &sound,
            LeaderAnswer::EpochEnd(None),
            Reposition(vec![truncate_to(12)]),
        ),
        (&with_hole, LogEnd(8), Ask(Question::LogStart)),
        (
            &with_hole,
            LogStart(14),
            Reposition(vec![restart_at(14, true)]),
        ),
        (
            &with_hole,
            LogStart(15),
            Reposition(vec![DeleteBefore(15), AcceptHole(8..15)]),
        ),
        (
            &with_hole,
            LogStart(20),
            Reposition(vec![restart_at(20, true)]),
        ),
    ] {
        assert_eq!(step(log, answer), expected, "{answer:?}");
    }
    assert_eq!(step(&Epochs(Vec::new(), 20, 20), LogStart(0)), BackOff);
}

#[test]
fn a_divergence_is_truncated_and_within_the_compacted_part_the_log_is_copied_anew() {
    let diverging = LeaderAnswer::Diverging(EpochEnd {
        epoch: LeaderEpoch(2),
        end_offset: 8,
    });
    let compacted = |cleaner_offset| Lacking {
        cleaner_offset,
        ..Lacking::nothing()
    };
    assert_eq!(
        step(&compacted(8), diverging),
        Reposition(vec![truncate_to(8)])
    );
    assert_eq!(
        step(&Lacking::hole(5..15), diverging),
        Reposition(vec![truncate_to(5)])
    );
    let anew = CopyAnew {
        cause: CopyCause::CutCompacted {
            offset: 8,
            compacted_end: 9,
        },
        start_offset: 0,
        replacement_offset: 0,
    };
    assert_eq!(
        step(&compacted(9), diverging),
        Reposition(vec![truncate_to(8), SetAsideOutdatedLog, anew])
    );
}

#[test]
fn a_log_starts_anew_only_where_the_leader_has_deleted_its_end() {
    let (committed, uncommitted) = (Epochs(vec![(4, 0)], 20, 20), Epochs(vec![(4, 0)], 12, 20));
    for (log, leader_start, batch, expected) in [
        (&uncommitted, 20, None, Some(20)),
        (&uncommitted, 19, None, None),
        (&Epochs(vec![(7, 0)], 12, 20), 20, None, None),
        (&committed, 20, Some(20..25), None),
        (&committed, 20, Some(18..25), Some(18)),
        (&committed, 19, Some(18..25), None),
    ] {
        let changes =
            changes_before_append(step_as(OUTSIDE, log, records(leader_start, 25), batch));
        assert_eq!(
            changes,
            Vec::from_iter(expected.map(|at| restart_at(at, false)))
        );
    }
}

#[test]
fn a_log_is_cut_at_a_hole_unless_the_leader_has_the_same() {
    let cut = || Reposition(vec![CutAtHole(10)]);
    for (batch, high_watermark, expected) in [
        (Some(10..11), 30, cut()),
        (Some(14..15), 30, cut()),
        (Some(15..16), 30, Reposition(vec![AcceptHole(10..15)])),
        (None, 10, cut()),
        (None, 11, Reposition(Vec::new())),
    ] {
        assert_eq!(
            step_as(
                OUTSIDE,
                &Lacking::hole(10..15),
                records(0, high_watermark),
                batch
            ),
            expected
        );
    }
}

#[test]
fn a_follower_that_has_missed_a_removal_copies_anew_once_it_is_out_of_the_isr() {
    let anew = CopyAnew {
        cause: CopyCause::MissedRemovals(30),
        start_offset: 0,
        replacement_offset: 30,
    };
    for log in [Lacking::nothing(), Lacking::hole(10..15)] {
        assert_eq!(
            step(&log, compacted(1)),
            Prepare(vec![RaiseWholeFrom(30), anew.clone()])
        );
        assert_eq!(step_as(IN_ISR, &log, compacted(1), None), BackOff);
    }
    assert_eq!(
        step(&Lacking::nothing(), compacted(0)),
        BackOff,
        "a removal is under way"
    );
}

#[test]
fn damage_is_replaced_by_a_whole_copy_only_with_all_committed_and_room_for_it() {
    let mut log = Lacking::nothing();
    log.defects.damage.push(Damage::default());
    for (can_be_spared, free_bytes, high_watermark, copies) in [
        (false, 101, 20, true),
        (false, 101, 19, false),
        (false, 100, 20, false),
        (true, 1, 20, true),
        (true, 0, 20, false),
    ] {
        let role = Role {
            can_be_spared,
            free_bytes,
            ..IN_ISR
        };
        let step = step_as(role, &log, records(0, high_watermark), None);
        assert_eq!(matches!(step, Prepare(_)), copies, "{step:?}");
    }
}

#[test]
fn the_outdated_log_stays_while_a_member_of_the_isr_has_records_only_there() {
    let (log, full) = (Lacking::copying(30), |role| Role {
        free_bytes: 0,
        ..role
    });
    assert_eq!(
        step_as(full(OUTSIDE), &log, records(0, 30), None),
        FollowerStep::DeleteOutdatedLog
    );
    assert_eq!(step_as(full(IN_ISR), &log, records(0, 30), None), BackOff);
    assert_eq!(
        changes_before_append(step(&log, records(0, 29))),
        [SetAsideOutdatedLog]
    );
    assert_eq!(step_as(IN_ISR, &log, records(0, 29), None), BackOff);
}
