//! From the classic protocol to the consumer protocol and back.

use ResponseError::*;
use highwater_config::settings::MigrationPolicy;

use super::*;

/// The classic member "c" has both partitions in generation 1.
fn classic_group() -> Harness {
    let mut h = Harness::with_topic(2);
    h.join(classic_joining("", &[]));
    h.classic_sync("c", 1, &[("c", &[0, 1])]);
    h
}

/// Joins and syncs: the generation and the partitions.
fn step(h: &mut Harness, owned: &[i32]) -> (i32, Vec<i32>) {
    let token = h.join(classic_joining("c", owned));
    let generation = h.joined(token).generation;
    let token = h.classic_sync("c", generation, &[]);
    (generation, assigned_indexes(&h.synced(token).assignment))
}

/// "c" has partition 0 and the new-protocol member "n" partition 1, in epoch 2.
fn mixed_group() -> Harness {
    let mut h = classic_group();
    assert_eq!(h.told(joining("n")), Ok((2, Some(vec![]))));
    assert_eq!(h.heartbeat("g", "c", 1), Err(RebalanceInProgress));
    assert_eq!(step(&mut h, &[0, 1]), (1, vec![0]));
    assert_eq!(h.told(beat("n", 2)), Ok((2, None)));
    assert_eq!(step(&mut h, &[0]), (2, vec![0]));
    assert_eq!(h.told(beat("n", 2)), Ok((2, Some(vec![1]))));
    assert_eq!(h.heartbeat("g", "c", 2), Ok(()));
    h
}

#[test]
fn the_last_new_member_leaves_a_classic_group_that_rebalances_under_any_coordinator() {
    let mut h = mixed_group();
    h.told(beat("n", -1)).unwrap();
    for _ in 0..2 {
        assert_eq!(h.shard.group_type("g"), Some(GroupType::Classic));
        assert_eq!(h.heartbeat("g", "c", 2), Err(RebalanceInProgress));
        assert_eq!(h.shard.sessions.len(), 0);
        h.restart();
    }
    let token = h.join(classic_joining("c", &[0]));
    assert_eq!(h.joined(token).generation, 3);
}

#[test]
fn an_upgrade_amid_a_rebalance_gives_away_nothing_that_a_member_still_reads() {
    let mut h = classic_group();
    let other = |new_member_id: &str| JoinRequest {
        new_member_id: new_member_id.into(),
        ..classic_joining("", &[])
    };
    h.join(other("d"));
    h.join(classic_joining("c", &[0, 1]));
    // A second rebalance before the assignment of the first: no member has one now.
    let parked = h.join(other("e"));
    assert_eq!(h.told(joining("a")).unwrap().1, Some(vec![]));
    assert_eq!(h.join_error(parked), Some(RebalanceInProgress));
    let members = h.described().members;
    assert_eq!(members[1].assignment[0].partitions, [0, 1]);
}

#[test]
fn a_refused_upgrade_leaves_the_classic_group_as_it_was() {
    let mut h = classic_group();
    h.must_commit(&commit("g", "c", 1, 5));
    let (before, timers) = (h.shard.describe("g"), h.shard.timers.len());
    h.append_error = Some(CoordinatorNotAvailable);
    assert_eq!(h.told(joining("n")), Err(CoordinatorNotAvailable));
    assert_eq!(
        (h.shard.describe("g"), h.shard.timers.len()),
        (before.clone(), timers)
    );
    assert_eq!(h.group("g").offsets().len(), 1);

    h.holds_commits = true;
    h.send(&joining("n"));
    assert_eq!(h.shard.describe("g"), before);
    h.commit();
    assert_eq!(h.shard.group_type("g"), Some(GroupType::Consumer));
    assert_eq!(h.group("g").offsets().len(), 1);
}

#[test]
fn a_refused_downgrade_leaves_the_consumer_group_as_it_was() {
    let mut h = mixed_group();
    h.append_error = Some(CoordinatorNotAvailable);
    assert_eq!(h.told(beat("n", -1)), Err(CoordinatorNotAvailable));
    assert_eq!(h.told(beat("n", 2)), Ok((2, Some(vec![1]))));
    assert_eq!(h.heartbeat("g", "c", 2), Ok(()));
    assert!(h.shard.group("g").is_none());
}

#[test]
fn classic_members_of_a_group_that_may_not_downgrade_get_the_partitions_of_who_left() {
    let mut h = mixed_group();
    h.configure(|config| config.migration_policy = MigrationPolicy::Upgrade);
    h.told(beat("n", -1)).unwrap();
    assert_eq!(h.heartbeat("g", "c", 2), Err(RebalanceInProgress));
    assert_eq!(step(&mut h, &[0]), (3, vec![0, 1]));
    assert_eq!(h.heartbeat("g", "c", 3), Ok(()));
    h.add_partitions(T, 2..3);
    assert_eq!(h.heartbeat("g", "c", 3), Err(RebalanceInProgress));
}

#[test]
fn a_classic_member_that_does_not_join_in_time_is_removed() {
    let mut h = classic_group();
    h.told(joining("n")).unwrap();
    for _ in 0..REBALANCE_MS / 5_000 {
        assert_eq!(h.heartbeat("g", "c", 1), Err(RebalanceInProgress));
        h.advance(5_000);
    }
    assert_eq!(h.heartbeat("g", "c", 1), Err(UnknownMemberId));
    assert_eq!(h.told(beat("n", 2)), Ok((3, Some(vec![0, 1]))));
}
