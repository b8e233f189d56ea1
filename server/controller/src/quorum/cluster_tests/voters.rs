//! Controllers are added, removed and replaced.

use super::support::{Cluster, SEVERAL_ELECTIONS, Trap};
use crate::VoterChangeError;
use crate::quorum::member::Membership;

const THREE: &[i32] = &[1, 2, 3];

/// These voters, with topic a. A single one has no list.
fn cluster_of(ids: &[i32]) -> Cluster {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(ids, if ids.len() > 1 { ids } else { &[] });
    cluster.create("a");
    cluster.until_alike(&["a"]);
    cluster
}

/// The voters become `ids`, have topic a, and go on without all other nodes and without a minority of their own.
fn assert_quorum(mut cluster: Cluster, ids: &[i32]) {
    cluster.until_voters(ids);
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    let majority = &ids[(ids.len() - 1) / 2..];
    for id in cluster.running() {
        if !majority.contains(&id) {
            cluster.kill(id);
        }
    }
    cluster.create("c");
    cluster.until_alike(&["a", "b", "c"]);
}

#[test]
fn two_empty_nodes_wait_for_the_one_with_data() {
    let mut cluster = cluster_of(&[1]);
    cluster.kill(1);
    cluster.run_with(&[2, 3], THREE);
    cluster.run_for(SEVERAL_ELECTIONS);
    assert_eq!(cluster.handle(2).image().offset(), -1);
    cluster.run_with(&[1], THREE);
    assert_quorum(cluster, THREE);
}

#[test]
fn an_initial_controller_that_comes_late_is_taken_in() {
    let mut cluster = Cluster::stopped(|_| {});
    for id in [1, 2, 3] {
        cluster.format(id, THREE);
    }
    cluster.run_with(&[2, 3], &[]);
    cluster.create("a");
    cluster.restart(1);
    cluster.until_all_vote();
    assert_quorum(cluster, THREE);
}

#[test]
fn metadata_from_before_the_quorums_log_reaches_new_voters() {
    let mut cluster = cluster_of(&[1]);
    cluster.stop_all();
    std::fs::remove_file(cluster.quorum_log(1)).expect("removed");
    cluster.restart(1);
    cluster.leader();
    cluster.run_with(THREE, THREE);
    assert_quorum(cluster, THREE);
}

#[test]
fn three_become_five_with_the_last_restart() {
    let (mut cluster, five) = (cluster_of(THREE), &[1, 2, 3, 4, 5]);
    cluster.run_with(&[4, 1, 5, 2], five);
    cluster.until_alike(&["a"]);
    cluster.until_voters(THREE);
    cluster.run_with(&[3], five);
    assert_quorum(cluster, five);
}

#[test]
fn a_dead_voter_is_replaced_and_only_follows_when_it_is_back() {
    let (mut cluster, new) = (cluster_of(THREE), &[1, 2, 4]);
    cluster.kill(3);
    cluster.run_with(&[4, 1, 2], new);
    cluster.until_voters(new);
    cluster.restart(3);
    assert_quorum(cluster, new);
}

#[test]
fn a_backup_from_before_the_growth_does_not_lead_alone() {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[1], &[]);
    cluster.create("a");
    cluster.stop_all();
    let backup = cluster.backup(1);
    cluster.run_with(THREE, THREE);
    cluster.until_alike(&["a"]);
    cluster.until_voters(THREE);
    cluster.create("b");
    cluster.create("c");
    cluster.until_alike(&["a", "b", "c"]);
    cluster.stop_all();
    cluster.restore(1, backup);
    cluster.run_with(&[2, 3, 1], THREE);
    cluster.until_alike(&["a", "b", "c"]);
}

/// Runs `change` once for each step and fate of its entry, and cuts the power of all nodes there.
fn kill_at(steps: &[fn(&Membership) -> bool], from: &[i32], change: fn(&mut Cluster) -> Vec<i32>) {
    let run = |trap| {
        let mut cluster = cluster_of(from);
        cluster.set_trap(trap);
        let to = change(&mut cluster);
        cluster.until_trapped();
        for id in cluster.running() {
            cluster.kill(id);
            cluster.restart(id);
        }
        cluster.heal();
        cluster.until_alike(&["a"]);
        assert_quorum(cluster, &to);
    };
    for &matches in steps {
        for is_delivered in [false, true] {
            run(Trap {
                matches,
                is_delivered,
            });
        }
    }
}

fn has_learner(membership: &Membership) -> bool {
    membership.learner_ids().next().is_some()
}

fn is_joint(membership: &Membership) -> bool {
    membership.get_joint_config().len() == 2
}

fn has_voters<const COUNT: usize>(membership: &Membership) -> bool {
    !is_joint(membership) && membership.voter_ids().count() == COUNT
}

/// Leaves so many followers of three as the voters.
fn keep_followers<const COUNT: usize>(cluster: &mut Cluster) -> Vec<i32> {
    let leader = cluster.leader();
    let kept = Vec::from_iter((1..=3).filter(|id| *id != leader).take(COUNT));
    cluster.run_with(&kept, &kept);
    kept
}

#[test]
fn one_becomes_three_despite_kills_at_each_step() {
    kill_at(&[has_learner, is_joint, has_voters::<3>], &[1], |cluster| {
        cluster.run_with(THREE, THREE);
        THREE.to_vec()
    });
}

#[test]
fn three_become_one_despite_kills_at_each_step() {
    kill_at(&[is_joint, has_voters::<1>], THREE, keep_followers::<1>);
}

#[test]
fn the_leader_leaves_despite_kills_at_each_step() {
    kill_at(&[is_joint, has_voters::<2>], THREE, keep_followers::<2>);
}

#[test]
fn the_others_complete_a_change_whose_leader_stays_dead() {
    let (mut cluster, five) = (cluster_of(THREE), &[1, 2, 3, 4, 5]);
    cluster.run_with(&[1, 2, 3, 4], five);
    let leader = cluster.leader();
    cluster.set_trap(Trap {
        matches: has_voters::<5>,
        is_delivered: false,
    });
    cluster.run_with(&[5], five);
    cluster.until_trapped();
    cluster.kill(leader);
    cluster.heal();
    cluster.until_voters(five);
    cluster.create("b");
    cluster.restart(leader);
    assert_quorum(cluster, five);
}

#[test]
fn requests_change_the_voters_and_a_stale_list_undoes_nothing() {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[1], &[1]);
    cluster.create("a");
    assert!(matches!(cluster.add(2), Err(VoterChangeError::TimedOut(_))));
    for id in [2, 3] {
        cluster.format(id, &[]);
        cluster.restart(id);
        cluster.until_alike(&["a"]);
        cluster.wait_until("it is added", || cluster.add(id).is_ok());
    }
    cluster.stop_all();
    for id in THREE {
        cluster.restart(*id);
    }
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    cluster.until_voters(THREE);

    let mut voters = THREE.to_vec();
    while voters.len() > 1 {
        let leader = cluster.leader();
        cluster.remove(leader).expect("removed");
        cluster.kill(leader);
        voters.retain(|id| *id != leader);
    }
    assert!(matches!(
        cluster.remove(voters[0]),
        Err(VoterChangeError::NotFound(_))
    ));
    assert_quorum(cluster, &voters);
}

#[test]
fn only_a_request_that_waits_for_no_commit_succeeds_without_one() {
    for ack_when_committed in [false, true] {
        let mut cluster = Cluster::stopped(|_| {});
        cluster.run_with(&[1], &[1]);
        cluster.create("a");
        cluster.format(2, &[]);
        cluster.restart(2);
        cluster.until_alike(&["a"]);
        // The new voter, without which there is no majority, never gets the entry.
        cluster.set_trap(Trap {
            matches: is_joint,
            is_delivered: false,
        });
        let outcome = cluster.add_once(2, ack_when_committed);
        cluster.until_trapped();
        assert_eq!(outcome.is_ok(), !ack_when_committed, "{outcome:?}");
        cluster.heal();
        cluster.until_voters(&[1, 2]);
        cluster.create("b");
        cluster.until_alike(&["a", "b"]);
    }
}

#[test]
fn a_wrong_list_can_be_corrected_before_the_first_election() {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[1, 2], THREE);
    cluster.run_with(&[1, 2], &[1, 2]);
    cluster.create("a");
    cluster.until_voters(&[1, 2]);
}
