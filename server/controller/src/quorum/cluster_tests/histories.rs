//! A majority of the controllers comes back emptied, or restored from a backup.

use super::NODES;
use super::support::{Cluster, SEVERAL_ELECTIONS};

/// All are stopped. Node 1 has topics a and b; the others are restored to before the epoch of b,
/// in a way that they cannot see.
fn restored() -> Cluster {
    let mut cluster = Cluster::start();
    cluster.create("a");
    cluster.until_alike(&["a"]);
    cluster.stop_all();
    let backups = [2, 3].map(|node| (node, cluster.backup(node)));
    for node in NODES {
        cluster.restart(node);
    }
    cluster.create("b");
    cluster.until_alike(&["a", "b"]);
    cluster.stop_all();
    for (node, backup) in backups {
        cluster.restore(node, backup);
        cluster.vouch_for(node);
    }
    cluster
}

fn emptied() -> Cluster {
    let mut cluster = restored();
    cluster.wipe(2);
    cluster.wipe(3);
    cluster
}

/// Nodes 2 and 3 write a longer history without node 1, which then refuses it and applies nothing.
fn assert_refuses(mut cluster: Cluster) {
    cluster.restart(2);
    cluster.restart(3);
    for number in 0..10 {
        cluster.create(&format!("new-{number}"));
    }
    cluster.isolate(1);
    cluster.restart(1);
    let before = cluster.handle(1).image();
    cluster.heal();
    let reason = cluster.until_failed(1);
    assert!(reason.contains("highwater recover-metadata"), "{reason}");
    assert_eq!(cluster.handle(1).image(), before);
    cluster.create("the others go on");
}

#[test]
fn emptied_voters_start_no_new_cluster_beside_an_intact_one() {
    let mut cluster = emptied();
    for node in NODES {
        cluster.restart(node);
    }
    cluster.run_for(SEVERAL_ELECTIONS);
    for node in [2, 3] {
        assert_eq!(cluster.handle(node).image().offset(), -1);
    }
}

#[test]
fn restored_voters_elect_the_intact_one() {
    let mut cluster = restored();
    // It answers, but cannot win before the others have tried.
    cluster.block_requests(1, 2);
    cluster.block_requests(1, 3);
    for node in NODES {
        cluster.restart(node);
    }
    cluster.run_for(SEVERAL_ELECTIONS);
    cluster.heal();
    cluster.until_alike(&["a", "b"]);
}

#[test]
fn the_history_of_emptied_voters_is_refused() {
    let mut cluster = emptied();
    // With only a list they would wait for node 1.
    cluster.format(2, &NODES);
    cluster.format(3, &NODES);
    assert_refuses(cluster);
}

#[test]
fn an_epoch_that_is_used_twice_is_refused() {
    assert_refuses(restored());
}

#[test]
fn a_metadata_log_that_lost_its_tail_after_a_clean_stop_is_filled_again() {
    let mut cluster = Cluster::start();
    cluster.create("a");
    cluster.until_alike(&["a"]);
    cluster.stop_all();
    cluster.lose_metadata_from(1, 1);
    for node in NODES {
        cluster.restart(node);
    }
    cluster.until_alike(&["a"]);
}
