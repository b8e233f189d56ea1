//! Controllers with new addresses, and behind slow links or firewalls.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use super::NODES;
use super::identities::three_with_a;
use super::support::Cluster;
use crate::ControllerSettings;

fn without_list() -> Cluster {
    let mut cluster = Cluster::stopped(|_| {});
    for node in NODES {
        cluster.format(node, &NODES);
        cluster.restart(node);
    }
    cluster
}

fn moved_voter_keeps_its_vote(mut cluster: Cluster) {
    let [_, moved, dying] = three_with_a(&cluster);
    cluster.kill(moved);
    cluster.kill(dying);
    cluster.readdress(moved, 5);
    cluster.restart(moved);
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_voter_with_a_new_address_keeps_its_vote() {
    moved_voter_keeps_its_vote(without_list());
}

#[test]
fn a_voter_with_a_new_address_keeps_its_vote_before_the_others_have_the_new_list() {
    moved_voter_keeps_its_vote(Cluster::start());
}

#[test]
fn voters_that_have_all_moved_find_each_other_by_a_list_that_no_longer_says_who_votes() {
    let mut cluster = Cluster::start();
    three_with_a(&cluster);
    cluster.remove(3).expect("removed");
    cluster.until_voters(&[1, 2]);
    cluster.stop_all();
    cluster.readdress(1, 4);
    cluster.readdress(2, 5);
    cluster.restart(1);
    cluster.restart(2);
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn an_observer_with_a_new_address_does_not_vote_for_the_voter_with_its_id() {
    let mut cluster = without_list();
    three_with_a(&cluster);
    cluster.format(4, &[]);
    cluster.rename(4, 3);
    cluster.restart(4);
    cluster.until_alike(&["a"]);
    cluster.kill(1);
    cluster.kill(4);
    cluster.create("b");
    cluster.stop_all();
    cluster.readdress(4, 5);
    cluster.restart(1);
    cluster.restart(4);
    cluster.assert_nobody_leads();
    cluster.restart(2);
    cluster.until_alike(&["a", "b"]);
}

const SESSION: Duration = Duration::from_secs(9);

fn epoch_after_a_minute(cluster: &Cluster) -> Option<i32> {
    cluster.run_for(Duration::from_secs(60));
    cluster.handle(cluster.leader()).active_epoch()
}

#[test]
fn a_leader_that_only_a_minority_can_connect_to_makes_way_once() {
    let cluster = Cluster::start();
    let [deaf, one, other] = three_with_a(&cluster);
    let epoch = cluster.handle(deaf).active_epoch();
    cluster.block_requests(one, deaf);
    assert_eq!(epoch_after_a_minute(&cluster), epoch);
    cluster.block_requests(other, deaf);
    let epoch = cluster.handle(cluster.leader_but(deaf)).active_epoch();
    assert_eq!(epoch_after_a_minute(&cluster), epoch);
    cluster.heal();
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_leader_that_nobody_can_connect_to_stays_until_another_can_be_elected() {
    let mut cluster = Cluster::start();
    let [deaf, one, dead] = three_with_a(&cluster);
    let epoch = cluster.handle(deaf).active_epoch();
    cluster.kill(dead);
    cluster.block_requests(one, deaf);
    cluster.block_requests(dead, deaf);
    assert_eq!(epoch_after_a_minute(&cluster), epoch);
    let view = Arc::clone(cluster.handle(deaf).quorum());
    let fences =
        |cluster: &Cluster| cluster.on_clock(|| view.unreached_for(SESSION, &[9]) < SESSION / 4);
    assert!(!fences(&cluster));

    cluster.heal();
    cluster.run_for(SESSION / 2);
    assert!(!fences(&cluster), "the brokers get a whole session");
    cluster.wait_until("it fences again", || fences(&cluster));

    cluster.block_requests(one, deaf);
    cluster.block_requests(dead, deaf);
    for _ in 0..40 {
        cluster.on_clock(|| view.on_observer_fetch(9, Uuid::nil(), 0, 0));
        cluster.run_for(Duration::from_millis(500));
    }
    assert!(fences(&cluster), "a broker reaches it");
    cluster.restart(dead);
    cluster.leader_but(deaf);
}

/// A follower has missed 100 kB, which take 5 s in one message. Then the leader has only that follower.
fn slow_follower_catches_up(settings: fn(&mut ControllerSettings), needs_snapshot: bool) {
    let mut cluster = Cluster::start_with(settings);
    let [_, slow, _] = three_with_a(&cluster);
    cluster.kill(slow);
    let big = ["w", "x", "y", "z"].map(|letter| letter.repeat(25_000));
    for name in &big {
        cluster.create(name);
    }
    let server = || cluster.handle(cluster.leader()).quorum_server().cloned();
    let mut number = 0;
    cluster.wait_until("what it lacks is purged", || {
        number += 1;
        cluster.create(&format!("c{number}"));
        !needs_snapshot || server().expect("a controller").first_index() > Some(10)
    });
    let leader = cluster.leader();
    cluster.slow_down(slow, 20_000);
    cluster.restart(slow);
    cluster.kill(6 - leader - slow);
    cluster.create("last");
    cluster.wait_until("it has everything", || {
        let image = cluster.handle(slow).image();
        big.iter().all(|name| image.topic(name).is_some()) && image.topic("last").is_some()
    });
}

#[test]
fn entries_get_over_a_link_on_which_they_take_many_leases() {
    slow_follower_catches_up(|_| {}, false);
}

#[test]
fn a_snapshot_gets_over_a_link_on_which_each_part_takes_many_leases() {
    let settings = |settings: &mut ControllerSettings| {
        settings.quorum.max_bytes_between_snapshots = 2_000;
        settings.quorum.snapshot_max_bytes = 1 << 20;
    };
    slow_follower_catches_up(settings, true);
}
