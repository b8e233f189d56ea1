//! Controllers on emptied, copied and full disks.

use highwater_replication::cluster::records::RegisterControllerRecord;

use super::NODES;
use super::support::Cluster;

/// The leader and the two others, all voters and with topic a.
pub(super) fn three_with_a(cluster: &Cluster) -> [i32; 3] {
    cluster.create("a");
    cluster.until_alike(&["a"]);
    cluster.until_all_vote();
    let leader = cluster.leader();
    [leader, leader % 3 + 1, (leader + 1) % 3 + 1]
}

#[test]
fn a_deposed_leader_decides_nothing_with_an_emptied_or_restored_voter() {
    for is_restored in [false, true] {
        let mut cluster = Cluster::start();
        let [deposed, complete, lost] = three_with_a(&cluster);
        let backup = cluster.backup(lost);
        cluster.isolate(deposed);
        cluster.wait_until("the others go on", || {
            cluster.create_at(cluster.leader_but(deposed), "b").is_ok()
        });
        cluster.kill(complete);
        cluster.kill(lost);
        if is_restored {
            cluster.restore(lost, backup)
        } else {
            cluster.wipe(lost)
        }
        cluster.restart(lost);
        cluster.heal();
        cluster.assert_nobody_leads();
        cluster.restart(complete);
        cluster.until_alike(&["a", "b"]);
        cluster.until_all_vote();
    }
}

#[test]
fn a_backup_that_is_laid_over_a_voter_elects_nobody_who_lacks_what_it_had() {
    let mut cluster = Cluster::start();
    let [_, restored, behind] = three_with_a(&cluster);
    cluster.kill(behind);
    let backup = cluster.backup(restored);
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    cluster.stop_all();
    cluster.lay_over(restored, &backup);
    cluster.restart(restored);
    cluster.restart(behind);
    cluster.assert_nobody_leads();
    cluster.restart(6 - restored - behind);
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_backup_of_the_only_voter_follows_the_second_that_it_got_since() {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[1], &[]);
    cluster.create("a");
    let backup = cluster.backup(1);
    cluster.format(2, &[]);
    cluster.restart(2);
    cluster.wait_until("it is added", || cluster.add(2).is_ok());
    cluster.create("b");
    cluster.kill(1);
    cluster.restore(1, backup);
    cluster.restart(1);
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_broker_that_was_once_a_controller_begins_no_history() {
    let mut cluster = Cluster::start();
    let registered = |controller_id| RegisterControllerRecord {
        controller_id,
        incarnation_id: uuid::Uuid::nil(),
        zk_migration_ready: false,
        end_points: Vec::new(),
        features: Vec::new(),
    };
    cluster.wait_until("they are registered", || {
        let submitted = cluster
            .handle(cluster.leader())
            .submit(move |_, _| crate::Decision {
                records: NODES.map(|id| registered(id).into()).to_vec(),
                response: (),
            });
        cluster.block_on(submitted).is_ok()
    });
    let [_, broker, _] = three_with_a(&cluster);
    cluster.stop_all();
    let refused = cluster.promote_broker(broker).expect_err("refused");
    assert!(refused.to_string().contains("second history"), "{refused}");
}

#[test]
fn two_voters_heal_when_one_is_emptied() {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[1, 2], &[1, 2]);
    cluster.create("a");
    for empties_leader in [true, false] {
        let leader = cluster.leader();
        let lost = if empties_leader { leader } else { 3 - leader };
        cluster.kill(lost);
        cluster.wipe(lost);
        cluster.restart(lost);
        cluster.until_alike(&["a"]);
        cluster.until_all_vote();
    }
    cluster.create("b");
}

#[test]
fn copies_of_all_directories_elect_the_most_complete_once_all_run() {
    let mut cluster = Cluster::start();
    let [leader, other, behind] = three_with_a(&cluster);
    cluster.kill(behind);
    let older = cluster.backup(other);
    cluster.create("b");
    cluster.stop_all();
    cluster.restore(other, older);
    for node in [leader, behind] {
        let copy = cluster.backup(node);
        cluster.restore(node, copy);
    }
    cluster.restart(other);
    cluster.restart(behind);
    cluster.assert_nobody_leads();
    cluster.restart(leader);
    cluster.until_alike(&["a", "b"]);
    cluster.until_all_vote();
}

#[test]
fn a_copy_that_runs_beside_its_original_only_observes() {
    let mut cluster = Cluster::stopped(|_| {});
    for node in NODES {
        cluster.format(node, &NODES);
        cluster.restart(node);
    }
    let [leader, _, original] = three_with_a(&cluster);
    cluster.start_copy(4, original);
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    // A new leader has to hear from it first.
    cluster.wait_until("it is the only observer", || {
        let status = cluster.handle(cluster.leader()).quorum_status(0);
        status.observers.iter().map(|it| it.id).eq([original])
    });
    assert!(!cluster.handle(4).quorum().is_committed_voter());
    let voters = cluster.handle(leader).quorum().voters();
    let voter = voters.iter().find(|voter| voter.id == original);
    assert_eq!(voter.expect("a voter").port, cluster.port(original));
}

#[test]
fn a_leader_starts_a_new_epoch_for_a_follower_that_was_set_back_unnoticed() {
    let mut cluster = Cluster::start();
    let [_, _, restored] = three_with_a(&cluster);
    let snapshot = cluster.backup(restored);
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    cluster.kill(restored);
    cluster.restore(restored, snapshot);
    cluster.vouch_for(restored);
    cluster.restart(restored);
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_leader_whose_disk_is_full_hands_over_and_leads_again_with_space() {
    let mut cluster = Cluster::start();
    let [full, second, third] = three_with_a(&cluster);
    let server = cluster.handle(full).quorum_server().cloned();
    let server = server.expect("a controller");
    server.full_disk().set(true);
    cluster.create_at(full, "refused").expect_err("no space");
    cluster.wait_until("another takes over", || {
        cluster.create_at(cluster.leader_but(full), "b").is_ok()
    });
    server.full_disk().set(false);
    cluster.until_alike(&["a", "b"]);
    cluster.kill(second);
    cluster.create("c");
    cluster.kill(third);
    cluster.restart(second);
    cluster.create("d");
    cluster.until_alike(&["a", "b", "c", "d"]);
}

#[test]
fn a_leader_without_a_majority_steps_down() {
    let cluster = Cluster::start();
    let [leader, ..] = three_with_a(&cluster);
    let epoch = cluster.handle(leader).image().epoch();
    let server = cluster
        .handle(leader)
        .quorum_server()
        .expect("a controller");
    cluster.isolate(leader);
    let raft = server.raft().expect("admitted");
    cluster.wait_until("it leaves its epoch", || {
        let now = raft.metrics().borrow().clone();
        now.current_leader.is_none() && now.current_term > epoch as u64
    });
}

#[test]
fn an_unformatted_controller_waits_for_its_only_bootstrap_server() {
    // Node 1 is the bootstrap server of all nodes.
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[2], &[]);
    cluster.assert_nobody_leads();
    cluster.run_with(&[2], &[]);
    cluster.assert_nobody_leads();
    cluster.run_with(&[1], &[]);
    assert_eq!(cluster.create("a"), 1);
    cluster.until_alike(&["a"]);
}

#[test]
fn an_unformatted_controller_that_answers_at_its_bootstrap_server_founds_a_cluster() {
    // As behind a forwarded port: only a ping shows that the address is its own.
    let mut cluster = Cluster::stopped(|settings| settings.quorum.own.port ^= 1);
    cluster.run_with(&[1], &[]);
    assert_eq!(cluster.create("a"), 1);
}
