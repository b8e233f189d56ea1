//! A share group gets the records that take the offsets of lost ones, and no others twice.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::faults::share::begin_at;
use compat_tests::groups::coordinator;
use compat_tests::process::eventually;
use compat_tests::raw::{
    Acknowledgement, Connection, SharePartition, ShareSession, code, share_lags,
};

use crate::support::{produce_all, reassign};

const TOPIC: &str = "jobs";
const GROUP: &str = "workers";
/// It has both coordinators, and stays up.
const COORDINATOR: i32 = 1;

/// Runs `test` with a group at the start of a topic on `replicas`, which allows unclean elections.
fn with_group(replicas: &[i32], test: impl Fn(&mut Cluster, SharePartition)) {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("auto.leader.rebalance.enable", false)
        .set("min.insync.replicas", 1)
        .set("offsets.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.min.isr", 1);
    for_highwater_cluster(&options, |cluster| {
        let unclean = [("unclean.leader.election.enable", "true")];
        let topic_id = cluster.create_topic(TOPIC, &[replicas], &unclean);
        reset(cluster, 0);
        for topic in ["__consumer_offsets", "__share_group_state"] {
            reassign(cluster, topic, &[COORDINATOR]);
        }
        test(cluster, (topic_id, 0));
    });
}

fn reset(cluster: &Cluster, offset: i64) {
    eventually(Cluster::PATIENCE, "the group's offset is set", || {
        let address = cluster.address(COORDINATOR).unwrap();
        begin_at(
            &mut coordinator::connect(address, GROUP).ok()?,
            GROUP,
            TOPIC,
            offset,
        )
        .ok()
    });
}

fn write(cluster: &Cluster, leader: i32, offsets: std::ops::Range<i64>) {
    let mut connection = cluster.connect(leader).unwrap();
    for offset in offsets {
        assert_eq!(produce_all(&mut connection, TOPIC, "job"), offset);
    }
}

fn lag(cluster: &Cluster) -> i64 {
    eventually(Cluster::PATIENCE, "a lag", || {
        let mut connection = cluster.connect(COORDINATOR).unwrap();
        let lags = share_lags(&mut connection, GROUP).unwrap();
        lags.first().copied().filter(|lag| *lag >= 0)
    })
}

/// Stops the leader, which is alone in the ISR, and starts the replica that is behind.
fn elect_uncleanly(cluster: &mut Cluster, from: i32, to: i32) {
    cluster.stop(from).unwrap();
    cluster.start_again(to).unwrap();
    cluster.wait_for_leader_and_isr(TOPIC, 0, to, &[to]);
}

/// A consumer with one session.
struct Worker {
    leader: Connection,
    session: ShareSession,
    partition: SharePartition,
}

impl Worker {
    fn at(cluster: &Cluster, leader: i32, partition: SharePartition) -> Self {
        Self {
            leader: cluster.connect(leader).unwrap(),
            session: ShareSession::new(GROUP, "worker"),
            partition,
        }
    }

    /// Fetches until it has got the offset `last`, and returns all offsets that it has acquired.
    fn acquire_through(&mut self, last: i64) -> Vec<i64> {
        let mut acquired = Vec::new();
        eventually(Cluster::PATIENCE, "the last record is delivered", || {
            let reply = self
                .session
                .fetch(&mut self.leader, &[self.partition], &[])
                .unwrap();
            let partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
            let ranges = partitions.flat_map(|it| &it.acquired_records);
            acquired.extend(ranges.flat_map(|it| it.first_offset..=it.last_offset));
            acquired.contains(&last).then_some(())
        });
        acquired
    }

    fn accept(&mut self, first: i64, last: i64) {
        let accepted = Acknowledgement::new(self.partition, first, last, Acknowledgement::ACCEPT);
        let (reply, _) = self
            .session
            .acknowledge(&mut self.leader, &[accepted])
            .unwrap();
        assert_eq!(
            reply.responses[0].partitions[0].error_code,
            code::NONE,
            "{reply:?}"
        );
    }

    /// Gets exactly the offsets from `first` to `last`, and accepts them.
    #[track_caller]
    fn take(&mut self, first: i64, last: i64) {
        assert_eq!(self.acquire_through(last), Vec::from_iter(first..=last));
        self.accept(first, last);
    }
}

#[test]
fn a_group_goes_back_to_where_the_logs_diverge() {
    with_group(&[2, 3], |cluster, partition| {
        write(cluster, 2, 0..4);
        cluster.stop(3).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 2, &[2]);
        write(cluster, 2, 4..10);
        // Offset 0 stays open, so the accepted records are stored as a batch above the start offset.
        let mut worker = Worker::at(cluster, 2, partition);
        worker.acquire_through(9);
        worker.accept(1, 9);

        // The group is idle while the new log grows past its position, and over another election.
        elect_uncleanly(cluster, 2, 3);
        write(cluster, 3, 4..12);
        elect_uncleanly(cluster, 3, 3);
        write(cluster, 3, 12..14);
        assert_eq!(lag(cluster), 11);
        let mut worker = Worker::at(cluster, 3, partition);
        let expected = Vec::from_iter([0].into_iter().chain(4..14));
        assert_eq!(worker.acquire_through(13), expected);
        worker.accept(0, 0);
        worker.accept(4, 13);
        assert_eq!(lag(cluster), 0);

        // The first leader returns with its own records from offset 4 on, and the coordinator has restarted.
        cluster.stop(COORDINATOR).unwrap();
        cluster.start_again(COORDINATOR).unwrap();
        elect_uncleanly(cluster, 3, 2);
        write(cluster, 2, 10..16);
        assert_eq!(lag(cluster), 12);
        Worker::at(cluster, 2, partition).take(4, 15);
    });
}

#[test]
fn clean_elections_and_resets_bring_no_record_back() {
    with_group(&[2, 3, 1], |cluster, partition| {
        write(cluster, 2, 0..3);
        let mut worker = Worker::at(cluster, 2, partition);
        worker.take(0, 2);
        // The leader epoch rises under the same leader, whose share partition stays loaded.
        let before = cluster.partition(2, TOPIC, 0).unwrap().leader_epoch;
        reassign(cluster, TOPIC, &[2, 3]);
        cluster.wait_for_leader_and_isr(TOPIC, 0, 2, &[2, 3]);
        assert!(cluster.partition(2, TOPIC, 0).unwrap().leader_epoch > before);
        write(cluster, 2, 3..6);
        worker.take(3, 5);

        cluster.stop(2).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 3, &[3]);
        write(cluster, 3, 6..8);
        assert_eq!(lag(cluster), 2);
        Worker::at(cluster, 3, partition).take(6, 7);

        // The operator skips records of an epoch in which the group has not fetched.
        cluster.stop(3).unwrap();
        cluster.start_again(3).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 3, &[3]);
        write(cluster, 3, 8..14);
        reset(cluster, 12);
        assert_eq!(lag(cluster), 2);
        Worker::at(cluster, 3, partition).take(12, 13);
    });
}
