//! Dead letters that have to wait for their topic's leader.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{Acknowledgement, ShareSession, code};

use crate::metrics::page::{WAITING, expect};
use crate::metrics::with_http;
use crate::share_consumer::Consumer;
use crate::support::{offset_at, produce_all};

const LATEST: i64 = -1;

/// The first member's release lets the share partition end, and only the second's gives the record up. The ended
/// partition must leave the letter to its successor, which does not know of it.
#[test]
fn a_record_that_is_given_up_after_its_share_partition_has_ended_gets_one_letter() {
    // Without followers, only the share partition waits for records.
    let options = ClusterOptions::new()
        .set("offsets.topic.replication.factor", 1)
        .set("share.coordinator.state.topic.replication.factor", 1);
    let (options, ports) = with_http(options, &[1]);
    let wait_for = |metric, value| expect(&[ports[&1]], metric, &[], &[value]);
    for_highwater_cluster(&options, |cluster| {
        let takes_letters = [("errors.deadletterqueue.group.enable", "true")];
        cluster.create_topic("dlq.jobs", &[&[2]], &takes_letters);
        cluster.create_topic("jobs", &[&[1]], &[]);
        produce_all(&mut cluster.connect(1).unwrap(), "jobs", "job");
        cluster.stop(2).unwrap();
        // Otherwise the internal topics could get replicas on it.
        eventually(Cluster::PATIENCE, "broker 2 is fenced", || {
            (cluster.metadata(1, &[]).ok()?.brokers.len() == 2).then_some(())
        });

        let settings = "share.delivery.count.limit=2,errors.deadletterqueue.topic.name=dlq.jobs";
        let mut holder = Consumer::start(cluster, "g", "jobs", settings);
        holder.acknowledge(0, 0, Acknowledgement::RELEASE);
        holder.acquire();
        let partitions = [holder.partition];
        // The sessions of a connection end in the order of their members' ids.
        ShareSession::new("g", "a")
            .fetch(&mut holder.leader, &partitions, &[])
            .unwrap();
        wait_for(WAITING, 1.0);
        drop(holder);
        wait_for("highwater_share_records_over_limit_total", 1.0);
        // Nothing is left of the ended partition that could write a letter later.
        wait_for(WAITING, 0.0);

        let mut connection = cluster.connect(1).unwrap();
        let mut next = ShareSession::new("g", "next");
        next.fetch(&mut connection, &partitions, &[]).unwrap();
        cluster.start_again(2).unwrap();
        let letters = || offset_at(&mut cluster.connect(2).unwrap(), "dlq.jobs", LATEST);
        eventually(Cluster::PATIENCE, "a letter", || {
            // A fetch loads the share partition again if its broker was fenced for a moment.
            next.fetch(&mut connection, &partitions, &[]).unwrap();
            (letters().1 > 0).then_some(())
        });
        wait_for("highwater_share_dead_letters_waiting", 0.0);
        assert_eq!(letters(), (code::NONE, 1));
    });
}
