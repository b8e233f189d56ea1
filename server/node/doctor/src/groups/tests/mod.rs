//! The rules at their limits, on made-up reports without traffic.
//! `compat-tests/tests/doctor` has real clients.

mod coverage;
mod masks;
mod progress;
mod traffic;

use highwater_diagnosis::groups::RebalanceCause::{
    Joined, Left, Requested, Returned, SessionTimeout,
};
use highwater_diagnosis::groups::*;
use highwater_diagnosis::{About, Client, Event, MaskKey, Report, Resource, Viewer, What};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use crate::{Cause, Finding, GroupCause, Scope, examine};

fn findings(reports: &[Report]) -> Vec<Finding> {
    examine(reports, &Scope::default()).findings
}

fn shop() -> Option<Client> {
    Some(Client {
        id: "shop".to_owned(),
        host: "10.0.0.7".to_owned(),
        ..Client::default()
    })
}

/// A report at second `now`, of changes with their second and member. All members are at offset 4 of `orders`.
fn report(now: u64, changes: &[(u64, u64, RebalanceCause)]) -> Report {
    let rebalance = |&(second, member, cause): &(u64, u64, RebalanceCause)| Rebalance {
        age_ms: (now - second) * 1000,
        cause,
        client: shop(),
        member,
        session_timeout_ms: 6000,
        rebalance_timeout_ms: 8000,
        is_classic: true,
        held: vec![HeldPartitions {
            topic: "orders".to_owned(),
            partitions: vec![(0, Some(4))],
        }],
    };
    let mut report = Report::default();
    report.groups.groups.push(GroupReport {
        id: "billing".to_owned(),
        members: 2,
        clients: Vec::from_iter(shop()),
        topics: vec!["orders".to_owned()],
        rebalances: changes.iter().map(rebalance).collect(),
        ..GroupReport::default()
    });
    report
}

fn event(group: &str, what: What, first_age_ms: u64, age_ms: u64) -> Event {
    Event {
        client: shop(),
        about: About::group(group).and_topic("orders"),
        what,
        detail: String::new(),
        count: 1,
        first_age_ms,
        age_ms,
        is_connected: true,
    }
}

fn reader(reading: Reading, age_ms: u64) -> Reader {
    Reader {
        client: shop(),
        connection: 0,
        topic: "orders".to_owned(),
        reading,
        first_age_ms: age_ms,
        age_ms,
        fetched: Fetched::Nothing,
        closed_age_ms: None,
        is_topic_read: false,
    }
}

#[track_caller]
fn assert_finds(report: &Report, cause: Option<GroupCause>) {
    let found = findings(std::slice::from_ref(report));
    let causes = Vec::from_iter(found.iter().map(|finding| finding.cause));
    assert_eq!(
        causes,
        Vec::from_iter(cause.map(Cause::Group)),
        "{found:#?}"
    );
}

#[test]
fn only_a_process_that_returns_polls_too_rarely() {
    let changes = |again| [(0, 1, Joined), (8, 1, Left), (9, 2, again), (17, 2, Left)];
    assert_finds(
        &report(18, &changes(Returned)),
        Some(GroupCause::PollInterval),
    );
    assert_finds(&report(18, &changes(Returned)[..3]), None);
    assert_finds(&report(18, &changes(Joined)), None);
    assert_finds(&report(50, &changes(Returned)), None);
}

#[test]
fn a_commit_after_leaving_is_not_blamed_on_a_member_that_was_killed_before() {
    let changes = [
        (0, 1, Joined),
        (0, 2, Joined),
        (20, 1, SessionTimeout),
        (50, 2, Left),
    ];
    for (now, changes, cause) in [
        (20, &changes[..3], Some(GroupCause::RefusedCommits)),
        (50, &changes[..], None),
    ] {
        let mut report = report(now, changes);
        let refused = What::Refused {
            api_key: ApiKey::OffsetCommit as i16,
            code: ResponseError::UnknownMemberId.code(),
        };
        report.events.push(event("billing", refused, 0, 0));
        assert_finds(&report, cause);
    }
}

#[test]
fn two_rolling_deployments_of_many_members_are_healthy_even_if_they_kill() {
    for goes in [Left, SessionTimeout] {
        let mut changes = Vec::from_iter((0..20).map(|member| (0, member, Joined)));
        for old in 0..40 {
            changes.extend([(10 + old, old, goes), (10 + old, old + 20, Joined)]);
            assert_finds(&report(10 + old, &changes), None);
        }
    }
}

#[test]
fn members_die_at_an_offset_only_if_it_has_a_record() {
    let lives = (0..3).flat_map(|it| [(10 * it, it, Joined), (10 * it + 8, it, SessionTimeout)]);
    let mut report = report(30, &Vec::from_iter(lives));
    for (end, cause) in [
        (4, GroupCause::SessionTimeout),
        (5, GroupCause::DyingAtOffset),
    ] {
        report.groups.ends = vec![TopicEnds {
            topic: "orders".to_owned(),
            partitions: vec![(0, end)],
            repeated_starts: Vec::new(),
        }];
        assert_finds(&report, Some(cause));
    }
}

#[test]
fn requested_rebalances_count_only_while_the_members_stay_the_same() {
    let mut changes = [(1, 1, Requested); 6];
    assert_finds(&report(2, &changes), Some(GroupCause::RequestedRebalances));
    let mut of_workers = report(2, &changes);
    of_workers.groups.groups[0].topics.clear();
    assert_finds(&of_workers, None);
    changes[3] = (1, 2, Joined);
    assert_finds(&report(2, &changes), None);
}

#[test]
fn the_extra_member_of_a_deployment_may_be_idle_for_longer() {
    for (joined, now, is_found) in [
        (1, 9, false),
        (1, 12, true),
        (500, 550, false),
        (500, 560, true),
    ] {
        let mut report = report(now, &[(0, 1, Joined), (joined, 2, Joined)]);
        report.groups.groups[0].idle = Some(IdleMembers::default());
        assert_finds(&report, is_found.then_some(GroupCause::IdleMembers));
    }
}

#[test]
fn commits_may_be_refused_in_rebalances_as_long_as_others_succeed() {
    let (api_key, code) = (
        ApiKey::OffsetCommit as i16,
        ResponseError::IllegalGeneration.code(),
    );
    let mut report = report(0, &[]);
    (report.events).push(event("billing", What::Refused { api_key, code }, 40_000, 0));
    assert_finds(&report, Some(GroupCause::RefusedCommits));
    report.groups.groups[0].commit_age_ms = Some(5000);
    assert_finds(&report, None);
}

#[test]
fn a_viewer_learns_no_name_that_it_may_not_describe() {
    let mut whole = report(1, &[(0, 1, Left)]);
    whole.groups.transactions.push(OpenTransaction {
        id: "payments".to_owned(),
        producer_id: 7,
        age_ms: 40_000,
        timeout_ms: 60_000,
    });
    assert_finds(&whole, None);
    let held = Reading::HeldBack {
        partition: 0,
        offset: 4,
        high_watermark: 9,
        producer_id: 7,
        write_age_ms: 40_000,
    };
    whole.groups.readers.push(reader(held, 40_000));
    for (denied, name) in [
        (Resource::Cluster, "shop"),
        (Resource::Group("billing"), "billing"),
        (Resource::TransactionalId("payments"), "payments"),
        (Resource::Topic("orders"), "orders"),
    ] {
        let mut report = whole.clone();
        assert!(format!("{report:?}").contains(name));
        report.restrict(&Viewer {
            user: "User:alice",
            may_describe: &|resource| resource != denied,
            mask_key: Some(&MaskKey::new(b"secret")),
        });
        assert!(!format!("{report:?}").contains(name), "{report:?}");
        assert_finds(
            &report,
            (name != "orders").then_some(GroupCause::OpenTransaction),
        );
    }
}

#[test]
fn a_record_that_arrives_between_two_runs_has_crashed_nobody() {
    let runs = (0..3).flat_map(|it| [(60 * it, it, Joined), (60 * it + 5, it, Left)]);
    let mut report = report(130, &Vec::from_iter(runs));
    report.groups.ends.push(TopicEnds {
        topic: "orders".to_owned(),
        partitions: vec![(0, 5)],
        repeated_starts: vec![(0, 0), (1, 4)],
    });
    assert_finds(&report, None);
    report.groups.ends[0].repeated_starts.push((0, 4));
    assert_finds(&report, Some(GroupCause::DyingAtOffset));
}

fn held_back(age_ms: u64, timeout_ms: u64, write_age_ms: u64) -> Report {
    let mut report = report(0, &[]);
    report.groups.transactions.push(OpenTransaction {
        id: "payments".to_owned(),
        producer_id: 7,
        age_ms,
        timeout_ms,
    });
    let held = Reading::HeldBack {
        partition: 0,
        offset: 4,
        high_watermark: 9,
        producer_id: 7,
        write_age_ms,
    };
    report.groups.readers.push(reader(held, age_ms));
    report
}

#[test]
fn a_producer_that_still_writes_has_longer_to_commit() {
    for (report, is_found) in [
        (held_back(10_000, 60_000, 9000), true),
        (held_back(29_000, 60_000, 1000), false),
        (held_back(30_000, 60_000, 1000), true),
        (held_back(119_000, 900_000, 1000), false),
        (held_back(120_000, 900_000, 1000), true),
    ] {
        assert_finds(&report, is_found.then_some(GroupCause::OpenTransaction));
    }
}

#[test]
fn a_finding_says_when_its_group_is_a_guess() {
    let mut report = held_back(40_000, 60_000, 40_000);
    let mut other = report.groups.groups[0].clone();
    "audit".clone_into(&mut other.id);
    report.groups.groups.push(other);
    let reader = report.groups.readers[0].clone();
    for is_guess in [true, false] {
        let found = findings(std::slice::from_ref(&report));
        assert_eq!(found[0].observed.contains("another group"), is_guess);
        report.groups.readers.push(reader.clone());
    }
}

#[test]
fn jobs_and_tests_may_follow_each_other_in_a_group_of_their_own() {
    for (period, others, is_found) in [(30, 0, false), (30, 1, true), (12, 0, false), (3, 0, false)]
    {
        let runs = (0..5).flat_map(|it| [(period * it, it, Joined), (period * it + 2, it, Left)]);
        let mut report = report(period * 5, &Vec::from_iter(runs));
        report.groups.groups[0].members = others;
        assert_finds(&report, is_found.then_some(GroupCause::ShortLivedMembers));
    }
}

#[test]
fn an_offset_out_of_range_is_forgotten_on_an_idle_topic() {
    let reading = Reading::OutOfRange {
        partition: 0,
        offset: 4,
        log_start: 9,
        log_end: 9,
    };
    for (minutes, is_found) in [(14, true), (15, false)] {
        let mut report = report(0, &[]);
        report
            .groups
            .readers
            .push(reader(reading, minutes * 60_000));
        assert_finds(&report, is_found.then_some(GroupCause::OffsetOutOfRange));
    }
}

#[test]
fn a_job_may_make_its_progress_in_a_hidden_topic() {
    let runs = (0..3).flat_map(|it| [(60 * it, it, Joined), (60 * it + 5, it, Left)]);
    let mut report = report(130, &Vec::from_iter(runs));
    report.groups.ends.push(TopicEnds {
        topic: "orders".to_owned(),
        partitions: vec![(0, 5)],
        repeated_starts: vec![(0, 4)],
    });
    for (hides_topics, cause) in [(true, None), (false, Some(GroupCause::DyingAtOffset))] {
        let group = &mut report.groups.groups[0];
        group.hides_topics = hides_topics;
        group.details.get_or_insert_default().progress_age_ms = Some(1000);
        assert_finds(&report, cause);
    }
}

#[test]
fn a_job_that_commits_progress_may_leave_a_partition_for_later() {
    let runs = (0..3).flat_map(|it| [(60 * it, it, Joined), (60 * it + 5, it, Left)]);
    for (step, is_found) in [(100, false), (0, true)] {
        let mut report = report(130, &Vec::from_iter(runs.clone()));
        report.groups.ends.push(TopicEnds {
            topic: "orders".to_owned(),
            partitions: vec![(0, 5)],
            repeated_starts: vec![(0, 4)],
        });
        for (change, index) in report.groups.groups[0].rebalances.iter_mut().zip(0..) {
            change.held[0].partitions.push((1, Some(index * step)));
        }
        assert_finds(&report, is_found.then_some(GroupCause::DyingAtOffset));
    }
}
