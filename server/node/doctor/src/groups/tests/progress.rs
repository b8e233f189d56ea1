//! The rule for lag: groups that stall or fall behind, each beside the healthy ones that look most like them.

use highwater_diagnosis::groups::{Commit, Rebalance, RebalanceCause};
use highwater_diagnosis::replicas::{
    Hindrance, HindranceKind, OwnReplica, PartitionState, Replicas,
};
use highwater_diagnosis::samples::{DENSE, Samples};
use highwater_diagnosis::stored::{Content, Data, Framing, Stored};
use highwater_diagnosis::traffic::{Cursor, LogRange, Origin, Repetition, Untracked};

use super::traffic::{AGE_MS, World, client, cursor, scope, text};
use crate::GroupCause::{
    CommitsOneShort, FallingBehind, LeftBeforeReading, StartedAtEnd, StuckAtOffset,
};
use crate::Severity::{Fact, Note, Problem};
use crate::{facts, follow_up};

/// An offset at each second.
type Course = fn(i64) -> i64;

/// A member whose library fetches ahead, as brokers have sampled it until second `now`.
fn sampled(now: i64, end: Course, commit: Course) -> World {
    let (mut ends, mut commits, mut step) = (
        Samples::<{ 2 * DENSE }>::default(),
        Samples::<DENSE>::default(),
        0,
    );
    for second in 0..=now {
        if second % 5 == 0 {
            ends.record(end(second), second * 1000);
        }
        if commits.latest_offset() != Some(commit(second)) {
            step = commit(second) - commits.latest_offset().unwrap_or(0);
            commits.record(commit(second), second * 1000);
        }
    }
    assert!(ends.heap_bytes() + commits.heap_bytes() <= 3 * DENSE * 16);
    let mut commits = commits.report(now * 1000);
    let mut world = World::committed(Some(commit(now)), commits.next().unwrap().age_ms);
    world.details.state_age_ms = now.unsigned_abs() * 1000;
    world.details.commits[0].earlier = commits.collect();
    world.details.commits[0].step = step;
    world.log = LogRange {
        end: end(now),
        stable_end: end(now),
        ends: ends.report(now * 1000).collect(),
        ..LogRange::default()
    };
    (world.cursors[0].position, world.cursors[0].delivered) = (end(now), Vec::new());
    world
}

#[test]
fn no_healthy_rhythm_gets_a_finding_at_any_time() {
    let courses: [(&str, Course, Course); 7] = [
        (
            "commits every 5 s",
            |second| 5 * second,
            |second| second / 5 * 25,
        ),
        (
            "commits every 4 min",
            |second| 5 * second,
            |second| second / 240 * 1200,
        ),
        (
            "keeps a delay",
            |second| 5 * second,
            |second| 5 * (second - 120).max(0),
        ),
        (
            "works off a backlog",
            |second| 9000 + 5 * second,
            |second| 8 * second,
        ),
        (
            "works off a burst",
            |second| second + 5000 * i64::from(second > 100),
            |second| second + (second - 100).max(0),
        ),
        (
            "has a quiet topic",
            |second| (second + 8) / 300 * 3,
            |second| second / 300 * 3,
        ),
        (
            "waits for a full batch",
            |second| (20 * second).min(1050),
            |second| (second / 5 * 100).min(1000),
        ),
    ];
    for (name, end, commit) in courses {
        for now in (5..900).step_by(7) {
            let said = text(sampled(now, end, commit).report());
            assert!(!said.contains("Note"), "{name}, at {now} s: {said}");
        }
    }
}

#[test]
fn a_member_that_has_not_come_to_the_new_leader_has_not_caught_up() {
    let mut world = sampled(
        119,
        |second| if second < 115 { second.min(100) } else { 250 },
        |second| second.min(100),
    );
    assert!(text(world.report()).contains("caught up"));
    world.cursors.clear();
    assert!(!text(world.report()).contains("caught up"));
}

#[test]
fn a_burst_may_take_until_the_next_poll_is_due() {
    let at = |now| {
        sampled(
            now,
            |second| second + 400 * i64::from(second > 100),
            |second| second.min(100),
        )
    };
    for now in [135, 160, 200] {
        at(now).assert_tells(&[]);
        let mut restarted = at(now);
        restarted.log.ends.retain(|sample| sample.offset > 500);
        restarted.assert_tells(&[]);
    }
    at(420).assert_tells(&[(StuckAtOffset, Note)]);
}

#[test]
fn a_member_is_not_stuck_while_its_commits_wait_for_a_slow_disk() {
    for (isr, is_blamed) in [(vec![7, 8], true), (vec![0, 7], false)] {
        let mut report = sampled(420, |second| second, |second| second.min(100)).report();
        report.broker = 0;
        let hindrance = Hindrance {
            kind: HindranceKind::SlowDisk,
            detail: String::new(),
        };
        let state = PartitionState {
            leader: Some(7),
            replicas: vec![0, 7, 8],
            isr,
            own: Some(OwnReplica {
                hindrance: Some(hindrance),
                ..OwnReplica::default()
            }),
            ..PartitionState::default()
        };
        report.replicas = Some(Replicas {
            topics: [("__consumer_offsets".to_owned(), vec![state])].into(),
            ..Replicas::default()
        });
        let said = text(report);
        assert_eq!(said.contains("To skip a record"), is_blamed, "{said}");
    }
}

#[test]
fn a_record_that_is_left_for_the_next_batch_is_no_finding() {
    for (step, severity) in [(1, Note), (10, Fact)] {
        let mut world = sampled(90, |_| 21, |_| 20);
        world.details.commits[0].step = step;
        world.cursors[0].delivered = vec![(21, 90_000)];
        world.assert_tells(&[(CommitsOneShort, severity)]);
    }
}

#[test]
fn a_slow_member_falls_behind_until_it_gains() {
    let at = |now| {
        sampled(
            now,
            |second| 5 * second,
            |second| second + 9 * (second - 600).max(0),
        )
    };
    for now in [50, 100, 600] {
        at(now).assert_tells(&[(FallingBehind, Note)]);
    }
    assert!(text(at(100).report()).contains("about 300 records a minute, and it commits about 60"));
    for now in [20, 620] {
        at(now).assert_tells(&[]);
    }
}

#[test]
fn a_stall_is_measured_by_the_groups_own_rhythm() {
    let courses: [(Course, _, _); 2] = [
        (|second| second.min(400), 425, 440),
        (|second| second.min(400) / 100 * 100, 590, 610),
    ];
    for (commit, early, late) in courses {
        sampled(early, |second| second, commit).assert_tells(&[]);
        let mut world = sampled(late, |second| second, commit);
        world.assert_tells(&[(StuckAtOffset, Note)]);
        world.details.members.clear();
        world.details.commits[0].age_ms = 300_000;
        world.assert_tells(&[]);
        assert!(text(world.report()).contains("no members"));
    }
}

fn paused(seconds: i64) -> World {
    let mut world = sampled(seconds, |second| 40 + second, |_| 37);
    let stopped_ms = world.details.state_age_ms;
    world.details.state_age_ms += AGE_MS;
    world.details.commits[0].age_ms = stopped_ms;
    (world.cursors[0].position, world.cursors[0].fetch_age_ms) = (40, stopped_ms);
    world
}

#[test]
fn a_member_may_pause_for_a_batch_or_work_off_one_fetch() {
    paused(50).assert_tells(&[]);
    paused(70).assert_tells(&[(StuckAtOffset, Note)]);
    for (seconds, expected) in [(290, &[][..]), (310, &[(StuckAtOffset, Note)])] {
        let mut world = paused(seconds);
        (world.cursors[0].position, world.cursors[0].delivered) = (37, vec![(38, 290_000)]);
        world.assert_tells(expected);
    }
}

#[test]
fn a_paused_member_does_not_get_the_position_of_its_neighbour() {
    let mut world = paused(70);
    world.cursors.push(Cursor {
        position: 110,
        ..cursor(2, 0, Origin::Query)
    });
    let mut report = world.report();
    let mut audit = World::committed(Some(105), 0)
        .report()
        .groups
        .groups
        .remove(0);
    "audit".clone_into(&mut audit.id);
    report.groups.groups.push(audit);
    assert!(text(report).contains("billing 40 37 73 stalled"));
}

#[test]
fn only_a_backlog_that_it_works_off_excuses_a_member_elsewhere() {
    for (offset, is_stalled) in [(20, false), (110, true)] {
        let mut world = paused(70);
        world.details.members[0].owned[0].partitions.push(1);
        world.details.commits.push(Commit {
            topic: "orders".to_owned(),
            partition: 1,
            offset,
            ..Commit::default()
        });
        let mut report = world.report();
        report.traffic.as_mut().unwrap().logs[0]
            .partitions
            .push(LogRange {
                partition: 1,
                ..world.log
            });
        assert_eq!(text(report).contains("stalled"), is_stalled);
    }
}

#[test]
fn a_finding_describes_the_record_at_the_commit() {
    let mut reports = [paused(70).report()];
    let place = follow_up(&reports, &scope()).unwrap().places.remove(0);
    let content = Content::Data(Data {
        codec: Some("zstd".to_owned()),
        key: Framing::of(Some(&[0, 0, 0, 0, 7]), false),
        value: Framing::of(Some(b"{}"), false),
        value_bytes: 2,
        age_ms: Some(9000),
        retention_ms: Some(5000),
    });
    reports[0].stored.push(Stored { place, content });
    let [said] = reports.map(text);
    for words in [
        "key with schema id 7",
        "unknown magic byte",
        "read zstd only",
        "past retention.ms",
    ] {
        assert!(said.contains(words), "{said}");
    }
}

#[test]
fn members_whose_topics_were_deleted_have_not_left_before_reading() {
    let mut world = World::new_group_at(Vec::new());
    world.details.members.clear();
    for age_ms in [9000, 5000] {
        world.rebalances.extend([
            joined(age_ms),
            Rebalance {
                cause: RebalanceCause::Left,
                ..joined(age_ms - 1000)
            },
        ]);
    }
    world.assert_tells(&[]);
    world.events.clear();
    world.assert_tells(&[(LeftBeforeReading, Note)]);
}

#[test]
fn an_untracked_consumer_matters_only_where_it_may_be_the_member() {
    for (id, topic, severity) in [
        ("rdkafka", Some("wide"), Some(Note)),
        ("mirror", Some("orders"), None),
        ("mirror", None, None),
        ("rdkafka", Some("orders"), None),
        ("rdkafka", None, None),
    ] {
        let mut world = World::committed(Some(37), 90_000);
        world.cursors.clear();
        world.untracked = Some(vec![Untracked {
            client: client(id),
            topic: topic.map(str::to_owned),
        }]);
        world.assert_tells(&Vec::from_iter(severity.map(|it| (StuckAtOffset, it))));
        let text = format!("{:?}", facts(&[world.report()], &scope()));
        let has_all = topic == Some("wide");
        assert_eq!(text.contains("No member has fetched"), has_all, "{text}");
        assert_eq!(text.contains("Left out"), !has_all, "{text}");

        // They are too many to list.
        world.untracked = None;
        world.assert_tells(&[]);
    }
}

fn joined(age_ms: u64) -> Rebalance {
    Rebalance {
        age_ms,
        cause: RebalanceCause::Joined,
        client: client("rdkafka"),
        ..Rebalance::default()
    }
}

#[test]
fn a_member_that_goes_on_where_the_last_one_stopped_has_skipped_nothing() {
    let mut earlier = Cursor {
        closed_age_ms: Some(AGE_MS + 1000),
        ..cursor(1, 0, Origin::Own)
    };
    earlier.start.age_ms = 2 * AGE_MS;
    let mut world = World::new_group_at(vec![earlier, cursor(2, 50, Origin::Own)]);
    world.rebalances.push(joined(AGE_MS));
    // The earlier reader was in no group, or in another.
    world.assert_tells(&[(StartedAtEnd, Note)]);
    world.rebalances.insert(0, joined(2 * AGE_MS));
    world.assert_tells(&[]);
}

#[test]
fn seeking_back_counts_whatever_the_handler_waits_or_has_committed() {
    for (commit, first_age_ms, age_ms, expected) in [
        // It waits 25 s before the third attempt, and 50 s before the fourth.
        (Some(37), 85_000, 45_000, Some(Problem)),
        (Some(37), 11_000, 0, None),
        (Some(38), 40_000, 0, Some(Problem)),
        (None, 40_000, 0, None),
        // These attempts have ended, and it works off its last fetch.
        (Some(37), 85_000, 80_000, None),
        (Some(40), 40_000, 0, None),
    ] {
        let mut world = World::committed(commit, 90_000);
        let reader = &mut world.cursors[0];
        reader.repetition = Some(Repetition {
            offset: 37,
            count: 3,
            first_age_ms,
            age_ms,
        });
        if age_ms > 0 {
            (reader.position, reader.fetch_age_ms) = (37, age_ms);
        }
        world.assert_tells(
            expected
                .map(|severity| (StuckAtOffset, severity))
                .as_slice(),
        );
    }
}
