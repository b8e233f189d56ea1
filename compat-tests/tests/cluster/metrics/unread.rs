//! The age of a group's oldest unread record, where the coordinator leads the partition and where it does not.

use std::time::Instant;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::{eventually, until};
use compat_tests::raw::{Batch, TxnProducer, code};
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use super::page::{Page, expect};
use super::{commit, join, outsider, with_http};
use crate::support::{LONG, produce};

const AGE: &str = "highwater_consumergroup_oldest_unread_age_seconds";

/// Runs `test` with two topics: one that the coordinator of all groups leads, and one that it has no replica of. It
/// gets the coordinator's HTTP port, the topic and its leader.
fn near_and_far(test: impl Fn(&Cluster, u16, &str, i32) + Sync) {
    let options = ClusterOptions::new()
        .set("offsets.topic.num.partitions", 1)
        .set("group.consumer.session.timeout.ms", 600_000)
        .set("group.consumer.max.session.timeout.ms", 600_000);
    let (options, ports) = with_http(options, &[1, 2, 3]);
    for_highwater_cluster(&options, |cluster| {
        join(cluster, "first", "nothing");
        let offsets =
            cluster.wait_for_partition("__consumer_offsets", 0, "a leader", |it| it.leader > 0);
        for (topic, leader) in [("near", offsets.leader), ("far", offsets.leader % 3 + 1)] {
            cluster.create_topic(topic, &[&[leader]], &[("min.insync.replicas", "1")]);
            test(cluster, ports[&offsets.leader], topic, leader);
        }
    });
}

fn write(cluster: &Cluster, leader: i32, topic: &str, batch: &Batch) {
    let mut connection = cluster.connect(leader).unwrap();
    let written = produce(&mut connection, topic, -1, LONG, batch.encode());
    assert_eq!(written.error_code, code::NONE);
}

fn label(topic: &str) -> String {
    format!("topic={topic:?}")
}

fn age_above(port: u16, topic: &str, seconds: f64) -> f64 {
    eventually(Cluster::PATIENCE, "the age grows", || {
        let ages = Page::of(port).all(AGE, &[&label(topic)]);
        ages.first().copied().filter(|age| *age > seconds)
    })
}

#[test]
fn the_age_is_the_time_in_the_log_whatever_the_timestamps_say() {
    near_and_far(|cluster, port, topic, leader| {
        let began = Instant::now();
        let now_ms = Batch::small(1).base_timestamp;
        let timestamps = [now_ms - 86_400_000, now_ms + 1_800_000, -1, now_ms];
        for timestamp in timestamps {
            write(cluster, leader, topic, &Batch::small(3).at(timestamp, &[]));
        }
        for offset in [1, 3, 6, 9] {
            commit(cluster, &outsider("stuck"), topic, &[0], offset);
            let age = age_above(port, topic, 2.0);
            assert!(
                age < began.elapsed().as_secs_f64() + 60.0,
                "{age} at {offset}"
            );
        }
        commit(cluster, &outsider("stuck"), topic, &[0], 12);
        expect(&[port], AGE, &[&label(topic)], &[0.0]);
        expect(&[port], "highwater_consumergroup_unknown_lags", &[], &[0.0]);
    });
}

#[test]
fn markers_and_aborted_or_deleted_records_do_not_wait() {
    near_and_far(|cluster, port, topic, leader| {
        let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), topic);
        let producer = TxnProducer::start(&mut coordinator, topic);
        let mut connection = cluster.connect(leader).unwrap();
        for (sequence, is_commit) in [(0, true), (1, false)] {
            until("a transaction begins", || {
                let added = coordinator.call(3, &producer.add_partitions(3, topic, &[0]));
                let results = added.unwrap().results_by_topic_v3_and_below;
                results[0].results_by_partition[0].partition_error_code == code::NONE
            });
            let request = producer.produce(topic, 0, sequence, Batch::small(1).base_timestamp);
            let written = connection.call(11, &request).unwrap();
            assert_eq!(
                written.responses[0].partition_responses[0].error_code,
                code::NONE
            );
            let ended = coordinator.call(3, &producer.end(is_commit)).unwrap();
            assert_eq!(ended.error_code, code::NONE);
        }
        let label = [&*label(topic)];
        commit(cluster, &outsider("careful"), topic, &[0], 0);
        age_above(port, topic, 0.0);
        commit(cluster, &outsider("careful"), topic, &[0], 1);
        expect(&[port], "highwater_consumergroup_lag", &label, &[3.0]);
        expect(&[port], AGE, &label, &[0.0]);

        write(cluster, leader, topic, &Batch::small(11));
        age_above(port, topic, 0.0);
        let partition = DeleteRecordsPartition::default().with_offset(15);
        let of_topic = DeleteRecordsTopic::default()
            .with_name(compat_tests::raw::topic_name(topic))
            .with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![of_topic])
            .with_timeout_ms(60_000);
        let deleted = connection.call(2, &request).unwrap();
        assert_eq!(deleted.topics[0].partitions[0].error_code, code::NONE);
        expect(&[port], AGE, &label, &[0.0]);
    });
}

#[test]
fn nothing_waits_in_a_topic_that_the_members_have_left() {
    near_and_far(|cluster, port, topic, leader| {
        write(cluster, leader, topic, &Batch::small(11));
        commit(cluster, &outsider(topic), topic, &[0], 0);
        age_above(port, topic, 0.0);
        join(cluster, topic, "another");
        expect(&[port], AGE, &[&label(topic)], &[0.0]);
        join(cluster, topic, topic);
        age_above(port, topic, 0.0);
    });
}
