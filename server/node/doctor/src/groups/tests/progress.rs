//! Whose progress excuses a member, and which readers are told that they are stuck or do not commit.

use highwater_diagnosis::groups::{Commit, Member, Rebalance, RebalanceCause};
use highwater_diagnosis::traffic::{Cursor, Origin, Repetition, Untracked};

use super::traffic::{AGE_MS, World, client, cursor, member, scope};
use crate::GroupCause::{NoCommits, StartedAtEnd, StuckAtOffset};
use crate::Severity::{Doubtful, Note, Problem};
use crate::facts;

/// Adds partition 1, in which the group has moved its commit `age_ms` ago, for the member at `index`.
fn progress_elsewhere(world: &mut World, index: usize, age_ms: u64) {
    let details = &mut world.details;
    let mut other = Member {
        client: client("other"),
        partitions: 0,
        ..member()
    };
    other.owned[0].partitions.clear();
    details.members.resize(index + 1, other);
    details.members[index].owned[0].partitions.push(1);
    details.members[index].partitions += 1;
    details.commits.push(Commit {
        topic: "orders".to_owned(),
        partition: 1,
        unchanged_ms: age_ms,
        ..Commit::default()
    });
    details.progress_age_ms = Some(age_ms);
}

#[test]
fn only_its_own_recent_commits_excuse_a_stopped_member() {
    for (owner, age_ms, severity) in [(0, 1000, Doubtful), (1, 1000, Note), (0, 70_000, Note)] {
        let mut world = World::committed(Some(37), 90_000);
        world.cursors[0].fetch_age_ms = 90_000;
        world.details.members[0].rebalance_timeout_ms = 60_000;
        progress_elsewhere(&mut world, owner, age_ms);
        // As a broker of 0.1.22 reports it.
        world.assert_tells(&[(StuckAtOffset, severity)]);

        world.details.has_all_commits = false;
        world.details.members[0].standstill_ms = Some([age_ms, 90_000][owner]);
        world.assert_tells(&[(StuckAtOffset, severity)]);
    }
}

#[test]
fn only_its_own_commits_show_that_a_member_commits() {
    for (owner, expected) in [(0, &[][..]), (1, &[(NoCommits, Doubtful)])] {
        let mut world = World::committed(None, 0);
        progress_elsewhere(&mut world, owner, 1000);
        world.assert_tells(expected);
    }
}

#[test]
fn an_untracked_consumer_matters_only_where_it_may_be_the_member() {
    for (id, topic, severity) in [
        ("rdkafka", Some("wide"), Some(Note)),
        ("mirror", Some("orders"), Some(Doubtful)),
        ("mirror", None, Some(Doubtful)),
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

        // A broker of 0.1.22 does not say who is untracked.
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
fn a_member_that_chooses_its_start_is_not_told_to_commit() {
    for (offset, join_age_ms, expected) in [
        (14, AGE_MS, &[][..]),
        (0, AGE_MS, &[(NoCommits, Doubtful)]),
        // It has only reconnected.
        (14, 2 * AGE_MS, &[(NoCommits, Doubtful)]),
    ] {
        let mut world = World::new_group_at(vec![cursor(1, offset, Origin::Own)]);
        world.rebalances.push(joined(join_age_ms));
        world.assert_tells(expected);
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
        (Some(37), 85_000, 45_000, (StuckAtOffset, Problem)),
        (Some(38), 40_000, 0, (StuckAtOffset, Problem)),
        (None, 40_000, 0, (StuckAtOffset, Doubtful)),
        // These attempts have ended, and it works off its last fetch.
        (Some(37), 85_000, 80_000, (StuckAtOffset, Doubtful)),
        (Some(40), 40_000, 0, (StuckAtOffset, Doubtful)),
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
        let remark = commit.is_none().then_some((NoCommits, Doubtful));
        world.assert_tells(&Vec::from_iter([expected].into_iter().chain(remark)));
    }
}
