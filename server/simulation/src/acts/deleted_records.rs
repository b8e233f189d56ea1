//! An act before the load: a follower misses a DeleteRecords, or crashes right after it, and starts while its leader is
//! down. So it cannot learn of the deletion by fetching.

use fastrand::Rng;

use super::eventually;
use super::witness::Witness;
use crate::cluster::Cluster;
use crate::story::announce;

const RECORDS: i64 = 4;

/// Begins and ends with a whole cluster.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut brokers = Vec::from_iter(
        cluster
            .plan
            .brokers()
            .filter(|id| cluster.can_spare(&[*id])),
    );
    rng.shuffle(&mut brokers);
    let [leader, follower, ..] = brokers[..] else {
        return;
    };
    let mut witness = Witness::create(cluster, &[leader, follower]);
    (0..RECORDS).for_each(|_| witness.write());
    // A follower serves up to its high watermark, which has to reach its checkpoint.
    std::thread::sleep(std::time::Duration::from_secs(7));
    cluster.wait_until_whole();

    let (is_missed, offset) = (rng.bool(), rng.i64(1..=RECORDS));
    let name = if is_missed {
        "missed deletion"
    } else {
        "crash after deletion"
    };
    announce(name, format_args!("node {follower}, up to {offset}"));
    if is_missed {
        cluster.node(follower).stop();
    }
    witness.delete_records(offset);
    cluster.node(follower).kill();
    cluster.node(leader).kill();
    cluster.node(follower).start();
    witness.check_deleted(follower, offset);
    if is_missed {
        eventually("the eligible replica is elected", || {
            (witness.leader()? == follower).then_some(())
        });
        witness.check_deleted(follower, offset);
    }
    cluster.node(leader).start();
    cluster.wait_until_whole();
    witness.delete();
    cluster.wait_until_whole();
}
