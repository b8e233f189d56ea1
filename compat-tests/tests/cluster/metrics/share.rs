//! The metrics of share groups are those of what a consumer has done.

use compat_tests::cluster::{ClusterOptions, for_highwater_cluster};
use compat_tests::raw::{Acknowledgement, Batch, code};

use super::page::{Page, expect};
use super::with_http;
use crate::share_consumer::Consumer;
use crate::support::{LONG, produce};

#[test]
fn share_groups_are_counted_by_their_leader_and_coordinators() {
    let options = ClusterOptions::new()
        .set("group.share.min.record.lock.duration.ms", 1_000)
        .set("group.share.max.record.lock.duration.ms", 3_600_000)
        .set("group.share.record.lock.duration.ms", 3_600_000)
        .set("group.share.max.session.timeout.ms", 3_600_000)
        .set("group.share.session.timeout.ms", 3_600_000);
    let (options, ports) = with_http(options, &[1, 2, 3]);
    let (all, leader) = (Vec::from_iter(ports.values().copied()), [ports[&1]]);
    for_highwater_cluster(&options, |cluster| {
        let takes_letters = [("errors.deadletterqueue.group.enable", "true")];
        cluster.create_topic("dlq.jobs", &[&[2, 3, 1]], &takes_letters);
        cluster.create_topic("jobs", &[&[1, 2, 3]], &[]);
        let (mut connection, batch) = (cluster.connect(1).unwrap(), Batch::small(20).encode());
        let written = produce(&mut connection, "jobs", -1, LONG, batch);
        assert_eq!(written.error_code, code::NONE);

        let settings = "share.delivery.count.limit=2,errors.deadletterqueue.topic.name=dlq.jobs";
        let mut consumer = Consumer::start(cluster, "g", "jobs", settings);
        consumer.acknowledge(0, 2, Acknowledgement::ACCEPT);
        consumer.acknowledge(3, 7, Acknowledgement::RENEW);
        consumer.acknowledge(10, 12, Acknowledgement::REJECT);
        consumer.acknowledge(19, 19, Acknowledgement::RELEASE);
        consumer.acquire();
        consumer.acknowledge(19, 19, Acknowledgement::RELEASE);
        consumer.acknowledge(13, 13, Acknowledgement::ACCEPT);
        for (kind, count) in [("Accept", 4), ("Release", 2), ("Reject", 3), ("Renew", 5)] {
            let name = "kafka_server_sharegroupmetrics_recordacknowledgements_total";
            expect(&leader, name, &[kind], &[count.into()]);
        }
        let of_leader = |values: &[(&str, f64)]| {
            for (name, value) in values {
                expect(&leader, name, &[], &[*value]);
            }
        };
        let letters = "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count";
        let timeouts = "kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total";
        let window = "kafka_server_sharepartitionmetrics_inflightmessagecount";
        of_leader(&[
            (letters, 4.0),
            (timeouts, 0.0),
            (window, 17.0),
            ("highwater_share_deliveries_total", 21.0),
            ("highwater_share_records_over_limit_total", 1.0),
            ("highwater_share_dead_letters_waiting", 0.0),
            ("highwater_share_dead_letters_lost_total", 0.0),
            ("highwater_share_partitions", 1.0),
            ("kafka_server_sharesessioncache_sharesessionscount", 1.0),
        ]);
        // Eight of the twenty records are done.
        let group = [r#"consumergroup="g""#];
        expect(&all, "kafka_consumergroup_lag", &group, &[12.0]);
        expect(&all, "kafka_consumergroup_lag_sum", &group, &[12.0]);
        expect(&all, "kafka_consumergroup_members", &group, &[1.0]);
        let on_one = [0.0, 0.0, 1.0];
        expect(&all, "highwater_share_partitions_stored", &[], &on_one);
        let groups = "kafka_server_group_coordinator_metrics";
        expect(&all, &format!("{groups}_group_count"), &["share"], &on_one);
        let by_state = format!("{groups}_share_group_count");
        expect(&all, &by_state, &["Stable"], &on_one);
        expect(&all, &by_state, &["Empty"], &[0.0; 3]);
        for name in [
            &format!("{groups}_share_group_rebalance_count_total"),
            "kafka_server_share_coordinator_metrics_write_total",
        ] {
            let counts = all.iter().map(|port| Page::of(*port).one(name, &[]));
            assert_eq!(counts.filter(|count| *count > 0.0).count(), 1, "{name}");
        }

        let _idle = Consumer::start(cluster, "h", "jobs", "share.record.lock.duration.ms=1000");
        of_leader(&[(timeouts, 20.0)]);
    });
}
