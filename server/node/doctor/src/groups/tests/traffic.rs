//! The rules that rest on cursors and members, each beside the healthy application that looks most like it.

use highwater_diagnosis::groups::{
    Awaited, Commit, GroupDetails, GroupEvent, GroupReport, IdleMembers, Member, Rebalance,
    TopicPartitions,
};
use highwater_diagnosis::samples::Sample;
use highwater_diagnosis::traffic::*;
use highwater_diagnosis::{About, Client, Event, MaskKey, Report, Resource, Viewer, What};

use crate::GroupCause::{self, *};
use crate::Severity::{self, Fact, Note, Problem};
use crate::{Cause, Finding, Scope, Section, examine, facts};

/// How long ago the group became stable, and its member started.
pub(super) const AGE_MS: u64 = 100_000;

pub(super) fn client(id: &str) -> Option<Client> {
    Some(Client {
        host: "10.0.0.7".to_owned(),
        user: "User:bob".to_owned(),
        id: id.to_owned(),
    })
}

pub(super) fn cursor(connection: u64, offset: i64, origin: Origin) -> Cursor {
    Cursor {
        client: client("rdkafka"),
        connection,
        topic: "orders".to_owned(),
        start: Start {
            offset,
            origin,
            age_ms: AGE_MS,
            log_start: 0,
            log_end: 50,
        },
        position: 50,
        delivered: Vec::from_iter((offset < 50).then_some((50, AGE_MS))),
        ..Cursor::default()
    }
}

pub(super) fn member() -> Member {
    Member {
        client: client("rdkafka"),
        subscriptions: 1,
        topics: vec!["orders".to_owned()],
        owned: vec![TopicPartitions {
            topic: "orders".to_owned(),
            partitions: vec![0],
        }],
        partitions: 1,
        session_timeout_ms: 45_000,
        rebalance_timeout_ms: 300_000,
        ..Member::default()
    }
}

/// A group of one member, which has read the 50 records of `orders`.
pub(super) struct World {
    pub(super) details: GroupDetails,
    idle: Option<IdleMembers>,
    pub(super) rebalances: Vec<Rebalance>,
    pub(super) cursors: Vec<Cursor>,
    pub(super) untracked: Option<Vec<Untracked>>,
    pub(super) log: LogRange,
    pub(super) events: Vec<Event>,
}

impl World {
    pub(super) fn committed(offset: Option<i64>, unchanged_ms: u64) -> Self {
        let commit = offset.map(|offset| Commit {
            topic: "orders".to_owned(),
            offset,
            age_ms: 1000,
            unchanged_ms,
            ..Commit::default()
        });
        Self {
            details: GroupDetails {
                state_age_ms: AGE_MS,
                is_stable: true,
                has_plain_consumers: true,
                has_all_commits: true,
                members: vec![member()],
                commits: Vec::from_iter(commit),
                ..GroupDetails::default()
            },
            idle: None,
            rebalances: Vec::new(),
            untracked: Some(Vec::new()),
            cursors: vec![cursor(1, 0, Origin::Query)],
            log: LogRange {
                end: 50,
                stable_end: 50,
                ends: vec![Sample {
                    offset: 50,
                    age_ms: AGE_MS,
                }],
                ..LogRange::default()
            },
            events: Vec::new(),
        }
    }

    pub(super) fn new_group_at(cursors: Vec<Cursor>) -> Self {
        let event = Event {
            client: client("rdkafka"),
            about: About::group("billing").and_topic("orders"),
            what: What::Group(GroupEvent::NoOffset),
            detail: String::new(),
            count: 1,
            first_age_ms: AGE_MS + 100,
            age_ms: AGE_MS + 100,
            is_connected: true,
        };
        Self {
            cursors,
            events: vec![event],
            ..Self::committed(None, 0)
        }
    }

    pub(super) fn report(&self) -> Report {
        let mut report = Report {
            events: self.events.clone(),
            ..Report::default()
        };
        report.groups.groups.push(GroupReport {
            id: "billing".to_owned(),
            members: self.details.members.len(),
            topics: vec!["orders".to_owned()],
            known_for_ms: AGE_MS,
            idle: self.idle.clone(),
            rebalances: self.rebalances.clone(),
            details: Some(self.details.clone()),
            ..GroupReport::default()
        });
        report.traffic = Some(Traffic {
            cursors: self.cursors.clone(),
            has_all_cursors: self.untracked.as_ref().is_some_and(Vec::is_empty),
            untracked: self.untracked.clone(),
            has_all_writers: true,
            writers: Vec::new(),
            logs: vec![TopicLogs {
                topic: "orders".to_owned(),
                partitions: vec![self.log.clone()],
            }],
        });
        report
    }

    /// Also checks that a caller who may not see the clients is told the same.
    #[track_caller]
    pub(super) fn assert_tells(&self, expected: &[(GroupCause, Severity)]) {
        let mut restricted = self.report();
        restricted.restrict(&Viewer {
            user: "User:alice",
            may_describe: &|resource| resource != Resource::Cluster,
            mask_key: Some(&MaskKey::new(b"secret")),
        });
        let text = format!("{restricted:?}");
        assert!(
            !["rdkafka\"", "bob", "10.0.0.7"]
                .iter()
                .any(|it| text.contains(it)),
            "{text}"
        );
        let expected = Vec::from_iter(
            expected
                .iter()
                .map(|&(cause, it)| (Cause::Group(cause), it)),
        );
        for report in [self.report(), restricted] {
            let examination = examine(&[report], &scope());
            let all = examination.findings.iter().chain(&examination.remarks);
            assert_eq!(
                Vec::from_iter(all.map(|it| (it.cause, it.severity))),
                expected,
                "{examination:#?}"
            );
        }
    }
}

/// The facts and the findings about the group, with single spaces.
pub(super) fn text(report: Report) -> String {
    let reports = [report];
    let mut lines = Vec::from_iter(facts(&reports, &scope()).iter().flat_map(Section::text));
    lines.extend(
        examine(&reports, &scope())
            .findings
            .iter()
            .map(Finding::sentence),
    );
    Vec::from_iter(lines.iter().flat_map(|line| line.split_whitespace())).join(" ")
}

pub(super) fn scope() -> Scope {
    Scope {
        group: Some("billing".to_owned()),
        topic: None,
    }
}

#[test]
fn a_commit_may_stop_short_of_a_marker_but_not_of_a_record() {
    let mut world = World::committed(Some(49), 20_000);
    world.assert_tells(&[(CommitsOneShort, Fact)]);
    let mut again = cursor(2, 49, Origin::Own);
    again.start.age_ms = 5000;
    world.cursors.push(again);
    world.assert_tells(&[(CommitsOneShort, Note)]);
    world.log.has_markers = true;
    world.assert_tells(&[]);
}

#[test]
fn a_start_at_the_end_is_a_groups_only_if_no_other_start_can_be() {
    let [at_end, at_start] = [cursor(1, 50, Origin::End), cursor(2, 0, Origin::Query)];
    World::new_group_at(vec![at_end.clone()]).assert_tells(&[(StartedAtEnd, Note)]);
    World::new_group_at(vec![at_end.clone(), at_start.clone()])
        .assert_tells(&[(StartedAtEnd, Fact)]);
    let mut slow = at_start.clone();
    slow.start.age_ms -= 5000;
    World::new_group_at(vec![at_end.clone(), slow]).assert_tells(&[(StartedAtEnd, Fact)]);
    let stranger = Cursor {
        client: client("audit"),
        ..at_start
    };
    World::new_group_at(vec![at_end, stranger]).assert_tells(&[(StartedAtEnd, Note)]);
}

#[test]
fn a_start_at_the_end_is_told_from_other_clients_of_the_same_id() {
    let mut world = World::new_group_at(vec![cursor(1, 50, Origin::End)]);
    world.events.push(Event {
        about: About::group("audit").and_topic("orders"),
        first_age_ms: AGE_MS + 4000,
        age_ms: AGE_MS + 4000,
        ..world.events[0].clone()
    });
    let found = examine(&[world.report()], &Scope::default()).findings;
    let groups = found.into_iter().flat_map(|it| it.about.group);
    assert_eq!(Vec::from_iter(groups), ["billing"]);

    // A monitor of lag fetches nothing, so it has started nowhere.
    World::new_group_at(Vec::new()).assert_tells(&[(StuckAtOffset, Note)]);

    // Another partition has delivered.
    let mut world = World::new_group_at(vec![cursor(1, 50, Origin::End); 2]);
    (world.cursors[1].partition, world.cursors[1].delivered) = (1, vec![(51, 1000)]);
    world.assert_tells(&[]);
}

#[test]
fn a_consumer_that_has_caught_up_may_measure_its_lag() {
    let mut world = World::new_group_at(vec![cursor(1, 50, Origin::Query)]);
    world.assert_tells(&[(StartedAtEnd, Note)]);
    world.details = World::committed(Some(50), 2 * AGE_MS).details;
    world.assert_tells(&[]);
}

#[test]
fn a_group_that_has_committed_the_end_has_skipped_nothing() {
    let mut world = World::committed(Some(50), 2 * AGE_MS);
    world.cursors = vec![cursor(1, 50, Origin::Own)];
    world.assert_tells(&[]);
    assert!(text(world.report()).contains("overrides auto.offset.reset"));
}

fn with_spare_member() -> World {
    let mut world = World::committed(Some(50), 1000);
    (world.details.members).push(Member {
        owned: Vec::new(),
        partitions: 0,
        ..member()
    });
    world.idle = Some(IdleMembers {
        topic: "orders".to_owned(),
        ..IdleMembers::default()
    });
    world
}

#[test]
fn more_partitions_help_neither_beside_a_dead_member_nor_in_a_shared_group() {
    with_spare_member().assert_tells(&[(GroupCause::IdleMembers, Note)]);

    let mut world = with_spare_member();
    (
        world.details.members[0].silent_ms,
        world.details.members[0].is_overdue,
    ) = (20_000, true);
    world.assert_tells(&[(AwaitedMember, Problem)]);

    let mut world = with_spare_member();
    world.details.members[1].topics = vec!["shipments".to_owned()];
    world.details.has_mixed_subscriptions = true;
    world.details.unowned = vec![TopicPartitions {
        topic: "shipments".to_owned(),
        partitions: vec![0],
    }];
    world.assert_tells(&[(MixedSubscriptions, Problem)]);
}

#[test]
fn heartbeats_tell_a_member_that_is_gone_from_one_that_does_not_poll() {
    for (waited_ms, silent_ms, severity, words) in [
        (12_000, 1000, None, "waits for it to join"),
        (30_000, 1000, Some(Note), "does not poll"),
        (14_000, 14_000, None, "last heard 14 s ago"),
        (20_000, 23_000, Some(Problem), "killed"),
    ] {
        let mut world = with_spare_member();
        (world.details.is_stable, world.details.state_age_ms) = (false, waited_ms);
        let member = &mut world.details.members[0];
        (member.silent_ms, member.is_overdue) = (silent_ms, silent_ms > 22_500);
        member.awaited = Some((Awaited::Join, 200_000));
        world.assert_tells(
            severity
                .map(|severity| (AwaitedMember, severity))
                .as_slice(),
        );
        assert!(text(world.report()).contains(words));
    }
}

#[test]
fn a_reader_that_fetches_clears_a_member_whatever_another_with_its_id_does() {
    let mut world = World::committed(Some(47), 70_000);
    world.cursors[0].delivered = vec![(50, 0)];
    world.cursors.push(Cursor {
        fetch_age_ms: 90_000,
        ..cursor(2, 0, Origin::Query)
    });
    world.assert_tells(&[]);
}

#[test]
fn a_hidden_topic_changes_nothing_about_a_stuck_member() {
    let mut world = World::committed(Some(37), 70_000);
    world.cursors[0].fetch_age_ms = 70_000;
    for (progress_age_ms, findings) in [(70_000, 1), (1000, 0)] {
        world.details.members[0].standstill_ms = progress_age_ms;
        let mut report = world.report();
        report.groups.groups[0].topics.push("secret".to_owned());
        report.restrict(&Viewer {
            user: "User:alice",
            may_describe: &|resource| resource != Resource::Topic("secret"),
            mask_key: Some(&MaskKey::new(b"secret")),
        });
        assert_eq!(examine(&[report], &scope()).findings.len(), findings);
    }
}

#[test]
fn a_partition_that_is_being_handed_over_is_not_a_new_one() {
    let mut world = World::committed(Some(20), 1000);
    let member = &mut world.details.members[0];
    world.details.unowned = std::mem::take(&mut member.owned);
    world.assert_tells(&[]);
    world.cursors.clear();
    world.assert_tells(&[(UnownedPartitions, Note)]);
}

#[test]
fn a_tool_that_commits_is_no_second_consumer() {
    for (second_reader, expected) in [("audit", &[][..]), ("rdkafka", &[(AssignedTwice, Note)])] {
        let mut world = World::committed(Some(50), 1000);
        let event = World::new_group_at(Vec::new()).events.remove(0);
        world.events.extend([1, 2].map(|connection| Event {
            what: What::Group(GroupEvent::CommitsAlone {
                partition: 0,
                connection,
            }),
            ..event.clone()
        }));
        world.cursors.push(Cursor {
            client: client(second_reader),
            ..cursor(2, 0, Origin::Query)
        });
        world.assert_tells(expected);
    }
}

#[test]
fn the_facts_say_where_a_reader_started_and_what_it_waits_for() {
    let mut world = World::committed(Some(37), 2 * AGE_MS);
    world.cursors = vec![Cursor {
        min_bytes: 9000,
        max_wait_ms: 5000,
        ..cursor(1, 37, Origin::Own)
    }];
    let text = text(world.report());
    for fact in [
        "0 0 50 billing 50 37 13 behind",
        "in group \"billing\"",
        "at the group's commit",
        "5 s for 9000 bytes",
    ] {
        assert!(text.contains(fact), "no {fact:?} in {text}");
    }
}

#[test]
fn a_consumer_may_wait_for_a_batch_that_is_filling() {
    for (write_age_ms, has_records, findings) in
        [(9000, false, 1), (200, false, 0), (9000, true, 0)]
    {
        let mut world = World::committed(None, 0);
        let reader = &mut world.cursors[0];
        (reader.position, reader.min_bytes, reader.max_wait_ms) = (0, 100_000, 10_000);
        reader.delivered.retain(|_| has_records);
        let mut report = world.report();
        report.traffic.as_mut().unwrap().writers.push(Writer {
            topic: "orders".to_owned(),
            age_ms: write_age_ms,
            ..Writer::default()
        });
        assert_eq!(examine(&[report], &scope()).findings.len(), findings);
    }
}
