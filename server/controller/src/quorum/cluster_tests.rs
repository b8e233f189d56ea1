//! Three controllers in one process, each with its own files, and a network that can be cut. They have the shipped
//! timeouts, on [simulated time](crate::simulated_time).

mod histories;
mod identities;
mod links;
mod outcomes;
mod support;
mod voters;

use std::collections::BTreeSet;
use std::time::Duration;

use support::{Cluster, SEVERAL_ELECTIONS};

use crate::ControllerError;

const NODES: [i32; 3] = [1, 2, 3];

#[test]
fn three_controllers_elect_one_and_agree() {
    let cluster = Cluster::start();
    cluster.create("a");
    let leader = cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    for node in NODES.into_iter().filter(|node| *node != leader) {
        let refused = cluster.create_at(node, "c").expect_err("not active");
        assert!(
            matches!(refused, ControllerError::NotController { leader: Some(id) } if id == leader),
            "{refused}"
        );
        let known = cluster.handle(node).active_controller().borrow().clone();
        let known = known.expect("it knows the active controller");
        assert_eq!((known.id, known.port), (leader, cluster.port(leader)));
    }
    cluster.until_alike(&["a", "b"]);

    cluster.wait_until("all are caught up in the leader's eyes", || {
        let status = cluster.handle(leader).quorum_status(0);
        assert_eq!(status.leader_id, Some(leader));
        let ends = status.voters.iter().map(|voter| voter.log_end_offset);
        status.voters.len() == 3 && ends.collect::<BTreeSet<_>>().len() == 1
    });
}

#[test]
fn another_takes_over_from_a_leader_that_is_killed_and_it_comes_back_as_a_follower() {
    let mut cluster = Cluster::start();
    let first = cluster.create("a");
    let epoch = cluster.handle(first).image().epoch();
    cluster.kill(first);
    let second = cluster.create("b");
    assert_ne!(second, first);
    assert!(cluster.handle(second).image().epoch() > epoch);
    cluster.restart(first);
    cluster.until_alike(&["a", "b"]);
    // Without a majority there is no leader, whoever is left.
    cluster.kill(cluster.leader());
    let third = cluster.create("c");
    cluster.kill(third);
    let alone = cluster.running()[0];
    cluster.assert_nobody_leads();
    cluster.create_at(alone, "d").expect_err("nobody agrees");
    for node in NODES {
        if !cluster.running().contains(&node) {
            cluster.restart(node);
        }
    }
    cluster.until_alike(&["a", "b", "c"]);
}

#[test]
fn a_controller_that_was_away_for_long_takes_over_a_snapshot() {
    let mut cluster = Cluster::start_with(|settings| {
        settings.quorum.max_bytes_between_snapshots = 4_000;
    });
    let leader = cluster.create("first");
    let away = NODES.into_iter().find(|node| *node != leader);
    let away = away.expect("two followers");
    cluster.kill(away);
    let mut names = vec!["first".to_owned()];
    for number in 0..150 {
        let name = format!("topic-{number:03}");
        cluster.create(&name);
        names.push(name);
    }
    // Not before nothing is sent to the one that is away: a moment comes when a try has failed.
    cluster.wait_until("what the snapshot has is purged", || {
        let server = cluster.handle(cluster.leader()).quorum_server().cloned();
        let first = server.expect("a controller").first_index();
        first.is_some_and(|first| first > 1)
    });
    cluster.restart(away);
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    cluster.until_alike(&names);
    let log = cluster.handle(away).metadata_log().clone();
    assert!(
        log.log().log_start_offset() > 10,
        "its log begins at {}, it has no snapshot",
        log.log().log_start_offset()
    );
    // It leads on from there.
    cluster.kill(cluster.leader());
    cluster.create("last");
}

#[test]
fn a_controller_whose_log_was_purged_for_a_snapshot_that_it_never_wrote_catches_up() {
    use openraft::storage::RaftLogStorage as _;

    use super::log_store::{Durability, LogStore};

    let mut cluster = Cluster::start();
    let killed = cluster.create("a");
    cluster.until_alike(&["a"]);
    cluster.kill(killed);
    cluster.create("b");
    let mut store =
        LogStore::open(&cluster.quorum_log(killed), Durability::Always).expect("opened");
    let last = store.last_log_id().expect("entries");
    cluster.block_on(store.purge(last)).expect("purged");
    drop(store);
    cluster.restart(killed);
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn voters_without_space_elect_nobody_until_there_is_some() {
    let mut cluster = Cluster::start();
    cluster.create("a");
    cluster.until_alike(&["a"]);
    let first = cluster.leader();
    let others: Vec<i32> = NODES.into_iter().filter(|node| *node != first).collect();
    let servers: Vec<_> = others
        .iter()
        .map(|node| cluster.handle(*node).quorum_server().cloned())
        .map(|server| server.expect("a controller"))
        .collect();
    for server in &servers {
        server.full_disk().set(true);
    }
    cluster.kill(first);
    // Each gives up the reserve and tries once more, and tries again although nothing happens meanwhile.
    cluster.wait_until("one of them tries to begin more than once", || {
        servers
            .iter()
            .any(|server| server.full_disk().refusals() > 2)
    });
    for node in &others {
        assert!(!cluster.handle(*node).is_active(), "node {node}");
        let refused = cluster.create_at(*node, "b").expect_err("nobody is active");
        assert!(
            matches!(refused, ControllerError::NotController { .. }),
            "it has not failed: {refused}"
        );
    }
    for server in &servers {
        server.full_disk().set(false);
    }
    cluster.create("b");
    cluster.restart(first);
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_leader_that_is_cut_off_refuses_and_follows_when_it_is_back() {
    let cluster = Cluster::start();
    let first = cluster.create("a");
    cluster.isolate(first);
    // On its way when the lease ends: nobody knows what becomes of it.
    let error = cluster.create_at(first, "lost").expect_err("no majority");
    assert!(
        matches!(error, ControllerError::NotController { .. }),
        "{error}"
    );
    cluster.wait_until("it is not active", || !cluster.handle(first).is_active());
    let known = cluster.handle(first).active_controller().borrow().clone();
    assert_eq!(known, None);
    let error = cluster.create_at(first, "also").expect_err("not active");
    assert!(matches!(
        error,
        ControllerError::NotController { leader: None }
    ));

    assert_ne!(cluster.create("b"), first);
    cluster.heal();
    // Without a new request the old one learns who leads, and drops what it had alone.
    cluster.wait_until("it follows", || {
        cluster.handle(first).quorum().leader_id().is_some() && !cluster.handle(first).is_active()
    });
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_leader_is_active_again_after_a_short_gap_in_its_lease() {
    let mut cluster = Cluster::stopped(|_| {});
    cluster.run_with(&[1], &[]);
    cluster.create("a");
    let server = cluster.handle(1).quorum_server().expect("a controller");
    cluster.block_on(async {
        let refused = cluster
            .handle(1)
            .submit(|_, _| crate::Decision::unchanged(()));
        assert!(server.without_lease(refused).await.is_err());
    });
    cluster.create("c");
}

#[test]
fn a_follower_that_was_cut_off_unseats_nobody_when_it_is_back() {
    const FOLLOWER: i32 = 3;
    let mut cluster = Cluster::stopped(|_| {});
    for node in NODES {
        cluster.format(node, &NODES);
    }
    cluster.run_with(&[1, 2], &[]);
    let leader = cluster.create("a");
    cluster.restart(FOLLOWER);
    cluster.until_alike(&["a"]);
    cluster.until_all_vote();
    let epoch = cluster.handle(leader).image().epoch();
    cluster.isolate(FOLLOWER);
    // It would like to lead, several times over, and nobody answers.
    cluster.run_for(SEVERAL_ELECTIONS);
    cluster.create("b");
    cluster.heal();
    cluster.until_alike(&["a", "b"]);
    // Had it begun an epoch of its own, the leader would have had to go.
    cluster.run_for(SEVERAL_ELECTIONS);
    assert_eq!(cluster.leader(), leader);
    cluster.create("c");
    cluster.until_alike(&["a", "b", "c"]);
    assert_eq!(cluster.handle(FOLLOWER).image().epoch(), epoch);
}

#[test]
fn a_leader_that_is_heard_but_hears_nobody_is_replaced() {
    let cluster = Cluster::start();
    let first = cluster.create("a");
    for other in NODES.into_iter().filter(|node| *node != first) {
        cluster.block_one_way(other, first);
    }
    cluster.wait_until("it is not active", || !cluster.handle(first).is_active());
    cluster.create_at(first, "lost").expect_err("not active");
    // Its signs of life get through as before.
    assert_ne!(cluster.create("b"), first);
    cluster.heal();
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_leader_that_nobody_follows_votes_for_another() {
    let mut cluster = Cluster::start();
    cluster.create("a");
    cluster.until_alike(&["a"]);
    let first = cluster.leader();
    let mut others = NODES.into_iter().filter(|node| *node != first);
    let (dead, other) = (others.next().expect("two"), others.next().expect("two"));
    cluster.kill(dead);
    cluster.block_requests(first, other);
    assert_eq!(cluster.leader_but(first), other);
    cluster.create("b");
    cluster.heal();
    cluster.restart(dead);
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn a_voter_whose_disk_was_emptied_makes_nobody_leader_who_lacks_what_it_had() {
    let mut cluster = Cluster::start();
    let leader = cluster.create("a");
    cluster.until_alike(&["a"]);
    let mut others = NODES.into_iter().filter(|node| *node != leader);
    let (behind, emptied) = (others.next().expect("two"), others.next().expect("two"));
    cluster.kill(behind);
    cluster.create("b");
    cluster.kill(leader);
    cluster.kill(emptied);
    cluster.wipe(emptied);
    cluster.restart(emptied);
    cluster.restart(behind);
    cluster.assert_nobody_leads();
    // With the one that has all, it is brought up to date, and votes as before.
    cluster.restart(leader);
    cluster.until_alike(&["a", "b"]);
    cluster.until_all_vote();
    cluster.create("c");
    cluster.until_alike(&["a", "b", "c"]);
    cluster.kill(leader);
    cluster.create("d");
    cluster.restart(leader);
    cluster.until_alike(&["a", "b", "c", "d"]);
}

/// Kills, cuts and heals at random while requests go on; every request that was answered must be there at the end, on
/// all. `HIGHWATER_QUORUM_SEEDS` runs more.
#[test]
fn no_answered_request_is_lost_under_kills_and_cuts() {
    let seeds: u64 = std::env::var("HIGHWATER_QUORUM_SEEDS")
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(2);
    for seed in 0..seeds {
        let answered = support::chaos(seed, Duration::from_secs(40));
        assert!(answered > 0, "seed {seed}: nothing was answered");
    }
}

#[test]
fn a_request_that_is_not_a_controllers_is_refused() {
    let cluster = Cluster::start();
    let leader = cluster.leader();
    let server = cluster.handle(leader).quorum_server().cloned();
    let server = server.expect("a controller");
    let handled = cluster.block_on(async move {
        (
            server.handle(1, &[]).await,
            server.handle(0, &[]).await,
            server.handle(0, &[0xff; 64]).await,
        )
    });
    assert!(handled.0.is_err() && handled.1.is_err() && handled.2.is_err());
}
