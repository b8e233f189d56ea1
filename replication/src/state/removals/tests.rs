use super::*;

const LEADER: LeaderRemovals = LeaderRemovals {
    removed_end: 16,
    version: 7,
    cleaner_offset: 30,
    limit: 0,
    whole_from: Some(35),
    restored_offset: Some(3),
};

const ANEW: Option<LogChange> = Some(LogChange::CopyAnew {
    cause: CopyCause::MissedRemovals(16),
    start_offset: 2,
    replacement_offset: 30,
});

fn own(end_offset: i64, source: Option<CopySource>) -> OwnLog {
    let removed_end = source.map_or(0, |_| LEADER.removed_end);
    OwnLog {
        start_offset: 0,
        end_offset,
        first_undecided_offset: None,
        removals: Removals {
            removed_end,
            version: 1,
            source,
        },
    }
}

fn source(version: u64, from_offset: i64, cleaner_offset: i64) -> Option<CopySource> {
    Some(CopySource {
        version,
        from_offset,
        cleaner_offset,
    })
}

#[test]
fn a_log_that_ends_before_a_removal_goes_on_only_if_it_cannot_have_needed_it() {
    let note = |source| {
        Some(LogChange::NoteRemovals {
            removed_end: 16,
            source,
        })
    };
    let open = |offset, own| OwnLog {
        first_undecided_offset: Some(offset),
        ..own
    };
    for (own, step) in [
        (own(16, None), None),
        (own(15, None), ANEW),
        (own(0, None), note(source(7, 0, 30))),
        (open(5, own(10, source(7, 0, 0))), None),
        (own(10, source(6, 0, 15)), ANEW),
        (own(10, source(6, 0, 16)), note(source(7, 10, 16))),
        (
            open(5, own(10, source(6, 0, 16))),
            Some(LogChange::StepBack(5)),
        ),
        // A power cut has taken the log back to what it had from another version.
        (
            open(5, own(9, source(7, 10, 16))),
            Some(LogChange::StepBack(5)),
        ),
        (
            OwnLog {
                start_offset: 10,
                ..open(5, own(10, None))
            },
            ANEW,
        ),
        (own(40, source(6, 0, 30)), note(None)),
    ] {
        assert_eq!(removal_change(own, LEADER, 2), step, "{own:?}");
    }
    let removing = LeaderRemovals {
        version: Removals::NO_VERSION,
        ..LEADER
    };
    assert!(removing.is_changing_beyond(15) && !removing.is_changing_beyond(16));
    assert!(!LEADER.is_changing_beyond(15));
    assert_eq!(removal_change(own(0, None), LeaderRemovals::NONE, 2), None);
}

/// A marker can go after later ones, so the removed end may stay while the leader removes what the copy needs.
#[test]
fn a_copy_does_not_go_on_unchecked_with_another_version_of_the_leaders_log() {
    let copy = own(10, source(LEADER.version, 0, 0));
    assert_eq!(removal_change(copy, LEADER, 2), None);
    let later = LeaderRemovals {
        version: 8,
        ..LEADER
    };
    assert_eq!(removal_change(copy, later, 2), ANEW);
}

#[test]
fn the_field_may_grow_but_not_shrink() {
    let bytes = [LEADER.encode(), vec![1]].concat();
    assert_eq!(LeaderRemovals::decode(&bytes), Some(LEADER));
    assert_eq!(LeaderRemovals::decode(&bytes[..39]), None);
}

#[test]
fn removals_wait_for_a_follower_as_long_as_it_makes_progress() {
    const NONE: i64 = i64::MAX;
    // Each step has a time, the follower's log end, and the limit.
    let play = |delete_retention_ms, steps: &[(i64, i64, i64)]| {
        let mut wait = RemovalWait::default();
        for &(now_ms, end_offset, limit) in steps {
            let outsider = Outsider {
                broker: BrokerId(2),
                end_offset,
            };
            let input = WaitInput {
                now_ms,
                replica_lag_time_max_ms: 10,
                delete_retention_ms,
                log_end_offset: 50,
                removed_end: 16,
            };
            assert_eq!(
                wait.limit([outsider].into_iter(), input),
                limit,
                "at {now_ms} of {steps:?}"
            );
        }
    };
    play(
        0,
        &[
            (0, -1, 0),
            (99, 15, 0),
            (198, 16, 16),
            (297, 16, 16),
            (298, 16, NONE),
            (299, 17, 17),
        ],
    );
    play(
        1000,
        &[
            (0, 20, 20),
            (100, 20, NONE),
            (101, 21, 21),
            (1100, 21, 21),
            (1101, 21, NONE),
        ],
    );
    play(0, &[(0, 50, 50), (9000, 50, 50)]);
    // A follower that has stopped, and one that never returns.
    play(0, &[(0, 40, 40), (99, 40, 40), (100, 40, NONE)]);
    play(1000, &[(0, -1, 0), (99, -1, 0), (100, -1, NONE)]);
}

const COPY: NewCopy = NewCopy {
    next_end_offset: 8,
    committed: 50,
    whole_from: Some(30),
    outdated_end_offset: 10,
    replacement_offset: 30,
    is_short_of_space: false,
};

#[test]
fn the_outdated_log_is_needed_until_the_copy_is_a_whole_table() {
    use LogChange::{KeepOutdatedLogUntil as KeepUntil, SetAsideOutdatedLog as SetAside};
    for (next_end_offset, whole_from, committed, step) in [
        (30, Some(30), 50, None),
        // The leader has compacted further.
        (29, Some(40), 50, None),
        (30, Some(40), 50, Some(KeepUntil(40))),
        // A whole table that is older than the outdated log does not replace it.
        (8, Some(3), 50, Some(KeepUntil(10))),
        // A leader of Apache Kafka may have compacted all that is committed.
        (30, None, 50, Some(KeepUntil(50))),
        (30, None, 30, None),
        // The high watermark of a new leader lags, or the election was unclean.
        (8, Some(30), 29, Some(KeepUntil(29))),
        (8, Some(30), 9, Some(SetAside)),
    ] {
        let copy = NewCopy {
            next_end_offset,
            committed,
            whole_from,
            ..COPY
        };
        assert_eq!(outdated_change(copy), step, "{copy:?}");
    }
}

#[test]
fn the_outdated_log_is_deleted_for_space_only_if_the_leader_has_committed_its_offsets() {
    for (committed, is_deleted) in [(10, true), (9, false)] {
        let copy = NewCopy {
            committed,
            is_short_of_space: true,
            ..COPY
        };
        assert_eq!(copy.needs_its_space(), is_deleted);
    }
}
