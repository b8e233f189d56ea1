//! The values are those of what was done.

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, Connection, code, produce_request, s};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::{ApiVersionsRequest, DeleteRecordsRequest};

use super::page::{Page, expect};
use super::{commit, join, outsider, with_http};
use crate::support::{LONG, fetch, new_producer, one, produce};

const ORDERS: &str = r#"topic="orders""#;
const CONSUMERS: &str = r#"request="FetchConsumer""#;
const FOLLOWERS: &str = r#"request="FetchFollower""#;
const LAG: &str = "kafka_consumergroup_lag";
const LAG_SUM: &str = "kafka_consumergroup_lag_sum";
const READABLE_LAG: &str = "highwater_consumergroup_lag";

pub(super) fn alone() -> ClusterOptions {
    ClusterOptions::new()
        .shape(Shape::Combined(1))
        .set("default.replication.factor", 1)
        .set("min.insync.replicas", 1)
        .set("offsets.topic.replication.factor", 1)
}

fn traffic(page: &Page, name: &str) -> f64 {
    page.one(
        &format!("kafka_server_brokertopicmetrics_{name}_total"),
        &[ORDERS],
    )
}

fn named(cluster: &Cluster, software: &str) -> Connection {
    let mut connection = cluster.connect(1).unwrap();
    let request = ApiVersionsRequest::default()
        .with_client_software_name(s(software))
        .with_client_software_version(s("1.2"));
    assert_eq!(connection.call(3, &request).unwrap().error_code, code::NONE);
    connection
}

#[test]
fn a_broker_alone_counts_its_traffic_under_both_spellings() {
    let (options, ports) = with_http(alone().set("metrics.confluent.names.enable", true), &[1]);
    let port = ports[&1];
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1], &[1]], &[("max.message.bytes", "1000")]);
        assert_eq!(traffic(&Page::of(port), "failedproducerequests"), 0.0);
        let mut connection = cluster.connect(1).unwrap();
        let (id, epoch) = new_producer(&mut connection);
        let batch = Batch::small(5).from_producer(id, epoch, 0).encode();
        let mut write = |topic, batch| produce(&mut connection, topic, -1, LONG, batch).error_code;
        // The second is a duplicate, which stores nothing.
        assert_eq!(
            [
                write("orders", batch.clone()),
                write("orders", batch.clone())
            ],
            [code::NONE; 2]
        );
        assert_eq!(
            write("orders", Batch::of_size(2000).encode()),
            code::MESSAGE_TOO_LARGE
        );
        assert_eq!(write("missing", one("x")), code::UNKNOWN_TOPIC_OR_PARTITION);
        for (offset, error) in [
            (0, code::NONE),
            (0, code::NONE),
            (5, code::NONE),
            (9, code::OFFSET_OUT_OF_RANGE),
        ] {
            assert_eq!(fetch(&mut connection, "orders", offset).error_code, error);
        }

        let (page, bytes) = (Page::of(port), batch.len() as f64);
        for (name, value) in [
            ("bytesin", bytes),
            ("messagesin", 5.0),
            ("bytesout", 2.0 * bytes),
            ("totalproducerequests", 3.0),
            ("failedproducerequests", 1.0),
            ("totalfetchrequests", 4.0),
            ("failedfetchrequests", 1.0),
        ] {
            let of_confluent = format!("kafka_server_brokertopicmetrics_{name}persec");
            assert_eq!(
                [traffic(&page, name), page.one(&of_confluent, &[ORDERS])],
                [value; 2],
                "{name}"
            );
        }
        let requests =
            |name: &str, kind| page.all(&format!("kafka_network_requestmetrics_{name}"), &[kind]);
        assert_eq!(requests("requests_total", r#"request="Fetch"#), [4.0]);
        assert_eq!(requests("totaltimems_count", r#"request="Fetch"#), [4.0]);
        assert_eq!(requests("requestspersec", CONSUMERS), [4.0]);
        assert_eq!(requests("requestspersec", FOLLOWERS), [0.0]);
        for name in ["totaltimems", "localtimems", "remotetimems"] {
            let quantiles = requests(name, CONSUMERS);
            assert!(
                quantiles.len() == 6 && quantiles.is_sorted(),
                "{name}: {quantiles:?}"
            );
        }
        assert!(!page.series().any(|series| series.contains("missing")));
        for name in [
            "kafka_server_replicamanager_isrshrinkspersec",
            "kafka_server_replicamanager_isrshrinkspersec_total",
        ] {
            assert_eq!(page.one(name, &[]), 0.0);
        }
        assert_eq!(
            page.one("kafka_server_raftmetrics_current_state", &["leader"]),
            1.0
        );
        assert_eq!(
            page.one("kafka_server_raft_metrics_current_leader", &[]),
            1.0
        );
        for name in [
            "jvm_memory_used_bytes",
            "jvm_threads_current",
            "jvm_gc_collection_seconds_count",
        ] {
            assert!(page.one(name, &[]) > 0.0, "{name}");
        }
        let idle = page.one(
            "kafka_network_socketserver_networkprocessoravgidle_percent",
            &[],
        );
        assert!((0.0..1.0).contains(&idle), "{idle}");

        commit(cluster, &outsider("g"), "orders", &[0], 2);
        expect(&[port], LAG, &[ORDERS], &[3.0]);
        cluster.delete_topic("orders").unwrap();
        eventually(Cluster::PATIENCE, "no series of a deleted topic", || {
            (!Page::of(port)
                .series()
                .any(|series| series.contains(ORDERS)))
            .then_some(())
        });
    });
}

#[test]
fn series_are_bounded_whatever_clients_name() {
    let options = alone()
        .set("metrics.per.partition.enable", false)
        .set("metrics.max.group.offsets", 4)
        // The member sends no heartbeats.
        .set("group.consumer.session.timeout.ms", 600_000)
        .set("group.consumer.max.session.timeout.ms", 600_000);
    let (options, ports) = with_http(options, &[1]);
    let port = ports[&1];
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1], &[1]], &[]);
        produce(
            &mut cluster.connect(1).unwrap(),
            "orders",
            -1,
            LONG,
            Batch::small(5).encode(),
        );
        commit(cluster, &outsider("a\"\\\n"), "orders", &[0, 1], i64::MAX);
        commit(cluster, &outsider(&"a".repeat(300)), "orders", &[0], 0);
        commit(cluster, &outsider("b"), "orders", &[0, 1], 0);
        commit(
            cluster,
            &join(cluster, "working", "orders"),
            "orders",
            &[0, 1],
            1,
        );
        let software = (0..120).map(|number| format!("{number}-{}", "x".repeat(500)));
        let rare = Vec::from_iter(software.map(|name| named(cluster, &name)));
        let common = [(); 3].map(|()| named(cluster, "common"));

        let page = Page::of(port);
        assert_eq!(page.all(LAG_SUM, &[]), [0.0, 4.0]);
        assert_eq!(page.one(LAG_SUM, &[r#"consumergroup="a\"\\\n""#]), 0.0);
        assert_eq!(page.one("kafka_consumergroup_members", &["working"]), 1.0);
        assert_eq!(page.one("highwater_consumergroups_left_out", &[]), 2.0);
        assert_eq!(
            page.one(
                "kafka_coordinator_group_groupmetadatamanager_numgroupsempty",
                &[]
            ),
            3.0
        );
        assert_eq!(page.one("kafka_cluster_partition_underminisr", &[]), 0.0);
        assert_eq!(page.one("kafka_cluster_partition_atminisr", &[]), 5.0);
        assert_eq!(traffic(&page, "messagesin"), 5.0);
        for series in page.series() {
            let is_switched_off =
                series.contains("partition=") || series.contains("bytesinpersec{");
            assert!(!is_switched_off && series.len() < 250, "{series}");
        }
        let by_software = "kafka_server_socket_server_metrics_connections_software";
        assert_eq!(
            page.one(
                by_software,
                &[r#"Name="common",clientSoftwareVersion="1.2""#]
            ),
            3.0
        );
        assert_eq!(page.all(by_software, &[]).len(), 101);
        assert!(page.one(by_software, &["_other"]) >= 21.0);
        drop((rare, common));
        expect(&[port], by_software, &[], &[]);
        expect(
            &[port],
            "kafka_server_socket_server_metrics_connection_count",
            &[],
            &[0.0, 0.0],
        );
    });
}

#[test]
fn each_lag_comes_from_one_broker_and_none_from_a_leader_that_does_not_answer() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("offsets.topic.num.partitions", 1)
        // The paused broker stays the leader.
        .set("broker.session.timeout.ms", 600_000);
    let (options, ports) = with_http(options, &[1, 2, 3, 3001]);
    let all = Vec::from_iter(ports.values().copied());
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1, 2], &[2, 3], &[3, 1]], &[]);
        for (index, count) in [(0, 10), (1, 20), (2, 30)] {
            let request = produce_request("orders", vec![(index, Batch::small(count).encode())]);
            let reply = cluster
                .connect(index + 1)
                .unwrap()
                .call(11, &request)
                .unwrap();
            assert_eq!(
                reply.responses[0].partition_responses[0].error_code,
                code::NONE
            );
        }
        commit(cluster, &outsider("g"), "orders", &[0, 1, 2], 4);
        for (name, values) in [
            (LAG, &[6.0, 16.0, 26.0][..]),
            (LAG_SUM, &[48.0]),
            ("kafka_consumergroup_current_offset", &[4.0; 3]),
            ("kafka_topic_partitions", &[3.0]),
            ("kafka_topic_partition_current_offset", &[10.0, 20.0, 30.0]),
            ("kafka_topic_partition_leader", &[1.0, 2.0, 3.0]),
            ("kafka_topic_partition_in_sync_replica", &[2.0; 3]),
            (
                "kafka_cluster_partition_atminisr",
                &[0.0, 0.0, 0.0, 1.0, 1.0, 1.0],
            ),
            // What followers append and fetch is not a client's traffic.
            (
                "kafka_server_brokertopicmetrics_messagesin_total",
                &[10.0, 20.0, 30.0],
            ),
            ("kafka_server_brokertopicmetrics_bytesout_total", &[0.0; 3]),
        ] {
            expect(&all, name, &[ORDERS], values);
        }
        expect(&all, "kafka_broker_info", &[], &[1.0; 3]);
        expect(&all, "kafka_brokers", &[], &[3.0]);
        expect(
            &all,
            "highwater_fetch_requests_total",
            &[CONSUMERS],
            &[0.0; 4],
        );
        expect(
            &all,
            "kafka_server_raftmetrics_current_leader",
            &[],
            &[3001.0; 4],
        );
        expect(
            &all,
            "kafka_server_raftmetrics_current_vote",
            &[],
            &[-1.0, -1.0, -1.0, 3001.0],
        );
        expect(
            &all,
            "kafka_server_raftmetrics_current_state",
            &["observer"],
            &[1.0; 3],
        );

        let (broker, controller) = (Page::of(ports[&1]), Page::of(ports[&3001]));
        assert!(broker.one("highwater_fetch_requests_total", &[FOLLOWERS]) > 0.0);
        for name in ["request", "response", "incoming_byte", "outgoing_byte"] {
            assert!(
                broker.one(
                    &format!("kafka_server_raftchannelmetrics_{name}_total"),
                    &[]
                ) > 0.0,
                "{name}"
            );
        }
        assert_eq!(
            broker.one("kafka_server_raftmetrics_append_records_rate", &[]),
            0.0
        );
        assert_eq!(
            controller.one("kafka_server_raftmetrics_fetch_records_rate", &[]),
            0.0
        );
        let of_brokers = [
            "kafka_server_replicamanager",
            "kafka_server_kafkaserver_brokerstate",
            "kafka_coordinator",
        ];
        for series in controller.series() {
            assert!(
                !of_brokers.iter().any(|name| series.starts_with(name)),
                "{series}"
            );
        }

        let coordinator = cluster
            .partition(1, "__consumer_offsets", 0)
            .unwrap()
            .leader;
        let paused = coordinator % 3 + 1;
        cluster.pause(paused).unwrap();
        let port = [ports[&coordinator]];
        let mut lags = vec![6.0, 16.0, 26.0];
        lags.remove(paused as usize - 1);
        expect(&port, LAG, &[], &lags);
        expect(&port, "highwater_consumergroup_unknown_lags", &[], &[1.0]);
        assert!(Page::of(port[0]).all(LAG_SUM, &[]).is_empty());
        cluster.resume(paused).unwrap();
        expect(&port, LAG_SUM, &[], &[48.0]);

        // Records that are gone count only under kafka_exporter's name.
        expect(&port, READABLE_LAG, &[], &[48.0]);
        for (index, log_start) in [(0, 10), (1, 2), (2, 25)] {
            let partition = DeleteRecordsPartition::default()
                .with_partition_index(index)
                .with_offset(log_start);
            let topic = DeleteRecordsTopic::default()
                .with_name(s("orders").into())
                .with_partitions(vec![partition]);
            let request = DeleteRecordsRequest::default()
                .with_topics(vec![topic])
                .with_timeout_ms(60_000);
            let reply = cluster
                .connect(index + 1)
                .unwrap()
                .call(2, &request)
                .unwrap();
            assert_eq!(reply.topics[0].partitions[0].error_code, code::NONE);
        }
        expect(&port, READABLE_LAG, &[], &[21.0]);
        expect(&port, LAG_SUM, &[], &[48.0]);
    });
}

#[test]
fn a_failed_log_of_a_broker_alone_has_no_leader() {
    let (options, ports) = with_http(alone(), &[1]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1]], &[("segment.ms", "1")]);
        let mut connection = cluster.connect(1).unwrap();
        let folder = cluster.data(1).unwrap().join("orders-0");
        std::fs::rename(&folder, folder.with_file_name("moved")).unwrap();
        std::fs::write(&folder, "no directory").unwrap();
        eventually(Cluster::PATIENCE, "a roll that fails", || {
            (produce(&mut connection, "orders", 1, LONG, one("x")).error_code != code::NONE)
                .then_some(())
        });
        eventually(Cluster::PATIENCE, "no leader", || {
            (Page::of(ports[&1]).all("kafka_topic_partition_leader", &[ORDERS]) == [-1.0])
                .then_some(())
        });
    });
}

#[test]
fn a_cordoned_log_directory_is_counted() {
    let (options, ports) = with_http(alone(), &[1]);
    for_highwater_cluster(&options, |cluster| {
        let both_are = |value| {
            for name in ["cordonedlogdirectorycount", "logdirectorycordoned"] {
                let name = format!("kafka_log_logmanager_{name}");
                expect(&[ports[&1]], &name, &[], &[value]);
            }
        };
        both_are(0.0);
        let address = cluster.address(1).unwrap();
        let line = format!(
            "--bootstrap-server {address} --alter --broker 1 --add-config cordoned.log.dirs=*"
        );
        let ran = own_tools::run("configs", &Vec::from_iter(line.split(' ')), b"").unwrap();
        assert_eq!(ran.status, 0, "{}{}", ran.out, ran.err);
        both_are(1.0);
    });
}
