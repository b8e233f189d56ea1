//! Records whose DeleteRecords was acknowledged stay deleted, whichever replica is elected.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, code, topic_name};
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use crate::support::{fetch, offset_at, produce_all, wait_for_end_of_session};

const TOPIC: &str = "purged";
const EARLIEST: i64 = -2;

/// Kills broker `from`, starts the stopped broker `to`, and returns the log start with which that leads.
fn fail_over(cluster: &mut Cluster, from: i32, to: i32) -> i64 {
    cluster.kill(from).unwrap();
    cluster.start_again(to).unwrap();
    cluster.wait_for_leader_and_isr(TOPIC, 0, to, &[to]);
    let mut connection = cluster.connect(to).unwrap();
    assert_eq!(
        fetch(&mut connection, TOPIC, 0).error_code,
        code::OFFSET_OUT_OF_RANGE
    );
    offset_at(&mut connection, TOPIC, EARLIEST).1
}

fn delete_below(leader: &mut Connection, offset: i64) {
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name(TOPIC))
        .with_partitions(vec![DeleteRecordsPartition::default().with_offset(offset)]);
    let request = DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(60_000);
    let reply = leader.call(2, &request).unwrap();
    assert_eq!(reply.topics[0].partitions[0].error_code, code::NONE);
}

#[test]
fn deleted_records_stay_deleted_in_a_folder_that_is_moved_by_hand() {
    for_highwater_cluster(&ClusterOptions::new().with_controller_apart(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], &[("min.insync.replicas", "1")]);
        let mut leader = cluster.connect(1).unwrap();
        for _ in 0..8 {
            produce_all(&mut leader, TOPIC, "old");
        }
        delete_below(&mut leader, 6);
        cluster.stop(1).unwrap();
        let first = cluster.data(1).unwrap().to_owned();
        let second = first.with_extension("second");
        let log_dirs = format!("{},{}", first.display(), second.display());
        cluster.set_property(1, "log.dirs", log_dirs).unwrap();
        cluster.start_again(1).unwrap();

        let folder = format!("{TOPIC}-0");
        for (from, to) in [(&first, &second), (&second, &first)] {
            cluster.stop(1).unwrap();
            std::fs::rename(from.join(&folder), to.join(&folder)).unwrap();
            cluster.start_again(1).unwrap();
            cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1]);
            let mut leader = cluster.connect(1).unwrap();
            assert_eq!(offset_at(&mut leader, TOPIC, EARLIEST), (code::NONE, 6));
        }
    });
}

#[test]
fn an_unclean_election_brings_no_deleted_record_back_and_deletes_no_new_one() {
    for_highwater_cluster(&ClusterOptions::new().with_controller_apart(), |cluster| {
        let configs = [
            ("min.insync.replicas", "1"),
            ("unclean.leader.election.enable", "true"),
        ];
        cluster.create_topic(TOPIC, &[&[1, 2, 3]], &configs);
        let mut leader = cluster.connect(1).unwrap();
        for offset in 0..8 {
            if offset == 3 {
                cluster.kill(3).unwrap();
                cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1, 2]);
            }
            assert_eq!(produce_all(&mut leader, TOPIC, "old"), offset);
        }
        delete_below(&mut leader, 6);

        cluster.kill(2).unwrap();
        assert_eq!(fail_over(cluster, 1, 2), 6);
        // All three records of broker 3 are deleted, and the next one takes a deleted offset.
        assert_eq!(fail_over(cluster, 2, 3), 3);
        assert_eq!(
            produce_all(&mut cluster.connect(3).unwrap(), TOPIC, "new"),
            3
        );
        assert_eq!(fail_over(cluster, 3, 3), 3);
    });
}

/// Older versions of librdkafka stay with a follower that refuses them.
#[test]
fn a_follower_serves_consumers_while_the_quorum_is_down() {
    for_highwater_cluster(&ClusterOptions::new().with_controller_apart(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], &[]);
        for id in cluster.shape().controllers() {
            cluster.kill(id).unwrap();
        }
        let mut follower = cluster.connect(2).unwrap();
        wait_for_end_of_session(cluster, 2);
        produce_all(&mut cluster.connect(1).unwrap(), TOPIC, "new");
        eventually(Cluster::PATIENCE, "the follower serves the record", || {
            fetch(&mut follower, TOPIC, 0)
                .records
                .filter(|it| !it.is_empty())
        });
    });
}
