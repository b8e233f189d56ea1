//! Topics that got fewer replicas for lack of brokers. Apache Kafka waits for the brokers, so it is not compared.

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_stopped_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{code, topic_name};
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;

use crate::rebalance::tool;
use crate::support::set_topic_config;

const OFFSETS: &str = "__consumer_offsets";
const TRANSACTIONS: &str = "__transaction_state";
const SHARE_STATE: &str = "__share_group_state";
const SCHEMAS: &str = "_schemas";

/// Three brokers with `default.replication.factor=3`, and no setting for the internal topics. Broker 1 runs a schema
/// registry.
fn options() -> ClusterOptions {
    let registry = format!("127.0.0.1:{}", free_port().unwrap());
    ClusterOptions::new()
        .unset("min.insync.replicas")
        .unset("offsets.topic.replication.factor")
        .unset("transaction.state.log.replication.factor")
        .unset("transaction.state.log.min.isr")
        .unset("share.coordinator.state.topic.replication.factor")
        .unset("share.coordinator.state.topic.min.isr")
        .set_on(1, "schema.registry.listeners", registry)
}

/// Lets node 1 of a stopped cluster of combined nodes run without the others.
fn make_node_1_the_only_controller(cluster: &mut Cluster) {
    let voters = format!("1@{}", cluster.controller_address(1).unwrap());
    for id in cluster.shape().brokers() {
        cluster
            .set_property(id, "controller.quorum.voters", &voters)
            .unwrap();
        if id != 1 {
            let listener = format!("PLAINTEXT://{}", cluster.address(id).unwrap());
            cluster.set_property(id, "listeners", listener).unwrap();
            cluster.set_property(id, "process.roles", "broker").unwrap();
        }
    }
}

fn start(cluster: &mut Cluster, nodes: &[i32]) {
    for id in nodes {
        cluster.spawn(*id).unwrap();
    }
    for id in nodes {
        cluster.wait_until_ready(*id, &[*id]).unwrap();
    }
}

/// Has broker 1 create a topic on demand, and returns its replication factor.
fn ask_for(cluster: &Cluster, topic: &str) -> usize {
    let asked = MetadataRequestTopic::default().with_name(Some(topic_name(topic)));
    let request = MetadataRequest::default().with_topics(Some(vec![asked]));
    eventually(Cluster::PATIENCE, topic, || {
        let reply = cluster.connect(1).unwrap().call(12, &request).unwrap();
        let found = &reply.topics[0];
        (found.error_code == code::NONE).then(|| found.partitions[0].replica_nodes.len())
    })
}

#[track_caller]
fn wait_for_isr(cluster: &Cluster, topic: &str, isr: &[i32]) {
    cluster.wait_for_partition(topic, 0, "more replicas", |view| view.isr == isr);
}

fn has_min_isr(cluster: &Cluster, topic: &str, min_isr: usize) -> bool {
    let settings = tool(
        cluster,
        "configs",
        &format!("--describe --all --topic {topic}"),
    );
    settings.contains(&format!(" min.insync.replicas={min_isr} "))
}

#[test]
fn internal_topics_grow_with_the_cluster_across_a_restart_and_a_change_of_controller() {
    let topics = [OFFSETS, TRANSACTIONS, SHARE_STATE, SCHEMAS];
    let shape = Shape::Separate {
        controllers: 3,
        brokers: 3,
    };
    for_stopped_highwater_cluster(&options().shape(shape), |cluster| {
        let first = [shape.controllers(), vec![1]].concat();
        start(cluster, &first);
        assert_eq!(topics.map(|topic| ask_for(cluster, topic)), [1; 4]);
        for id in first.iter().rev() {
            cluster.stop(*id).unwrap();
        }
        start(cluster, &first);
        start(cluster, &[2]);
        for topic in topics {
            wait_for_isr(cluster, topic, &[1, 2]);
            eventually(Cluster::PATIENCE, "a minimum for two replicas", || {
                has_min_isr(cluster, topic, 1).then_some(())
            });
        }
        cluster.kill(cluster.quorum(1).unwrap().leader).unwrap();
        start(cluster, &[3]);
        for topic in topics {
            wait_for_isr(cluster, topic, &[1, 2, 3]);
        }
        for topic in topics {
            eventually(Cluster::PATIENCE, "a higher minimum", || {
                has_min_isr(cluster, topic, 2).then_some(())
            });
        }
        assert!(!cluster.node(1).unwrap().log().contains("too few replicas"));
    });
}

#[test]
fn internal_topics_grow_only_to_the_default_factor_of_their_creation() {
    const DEFAULT: &str = "default.replication.factor";
    for (on_controller, on_brokers, factor) in [
        (None, None, 3),
        (Some(1), None, 1),
        (None, Some(2), 2),
        (Some(2), None, 2),
    ] {
        let shape = Shape::Separate {
            controllers: 1,
            brokers: 3,
        };
        let controller = shape.controllers()[0];
        let mut options = options().shape(shape).unset(DEFAULT);
        let values = [(controller, on_controller), (1, on_brokers)];
        for (id, value) in values
            .into_iter()
            .filter_map(|(id, value)| Some((id, value?)))
        {
            options = options.set_on(id, DEFAULT, value);
        }
        for_stopped_highwater_cluster(&options, |cluster| {
            start(cluster, &[controller, 1]);
            assert_eq!(ask_for(cluster, TRANSACTIONS), 1);
            cluster.stop(1).unwrap();
            cluster.set_property(1, DEFAULT, 3).unwrap();
            start(cluster, &[1, 2, 3]);
            let advice = format!("--topic {TRANSACTIONS} --replication-factor 3 --execute");
            let has = format!("{TRANSACTIONS} has replication factor {factor},");
            eventually(Cluster::PATIENCE, "the warning", || {
                let log = cluster.node(1).unwrap().log();
                (factor == 3 || log.contains(&advice) && log.contains(&has)).then_some(())
            });
            eventually(Cluster::PATIENCE, "Metadata shows the factor", || {
                (ask_for(cluster, TRANSACTIONS) == factor).then_some(())
            });
        });
    }
}

#[test]
fn what_a_user_has_chosen_stays_when_the_cluster_grows() {
    let options = options().set("share.coordinator.state.topic.replication.factor", 1);
    for_stopped_highwater_cluster(&options, |cluster| {
        make_node_1_the_only_controller(cluster);
        start(cluster, &[1, 2]);
        let topics = [OFFSETS, TRANSACTIONS, SHARE_STATE, SCHEMAS];
        assert_eq!(topics.map(|topic| ask_for(cluster, topic)), [2, 2, 1, 2]);
        set_topic_config(cluster, SCHEMAS, "min.insync.replicas", "1");
        let line = format!("--topic {OFFSETS} --replication-factor 1 --execute");
        tool(cluster, "rebalance", &line);
        for id in [1, 2] {
            cluster.kill(id).unwrap();
        }
        for id in [1, 2, 3] {
            cluster
                .set_property(id, "transaction.state.log.replication.factor", 2)
                .unwrap();
        }
        start(cluster, &[1, 2, 3]);
        wait_for_isr(cluster, SCHEMAS, &[1, 2, 3]);
        assert!(has_min_isr(cluster, SCHEMAS, 1));
        assert!(has_min_isr(cluster, TRANSACTIONS, 1));
        assert_eq!(topics.map(|topic| ask_for(cluster, topic)), [1, 2, 1, 3]);
    });
}

#[test]
fn an_optional_topic_that_a_client_needed_early_gets_its_replicas_later() {
    let options = ClusterOptions::new()
        .shape(Shape::Combined(2))
        .set("create.topics", "?orders:1:2");
    for_stopped_highwater_cluster(&options, |cluster| {
        make_node_1_the_only_controller(cluster);
        start(cluster, &[1]);
        assert_eq!(ask_for(cluster, "orders"), 1);
        start(cluster, &[2]);
        wait_for_isr(cluster, "orders", &[1, 2]);
    });
}

#[test]
fn the_successor_of_an_unregistered_broker_gets_a_replica() {
    for_stopped_highwater_cluster(&options(), |cluster| {
        make_node_1_the_only_controller(cluster);
        start(cluster, &[1]);
        assert_eq!(ask_for(cluster, OFFSETS), 1);
        start(cluster, &[2]);
        wait_for_isr(cluster, OFFSETS, &[1, 2]);
        cluster.stop(2).unwrap();
        let line = format!(
            "unregister --bootstrap-server {} --id 2",
            cluster.bootstrap()
        );
        let run = own_tools::run("cluster-tool", &Vec::from_iter(line.split(' ')), b"").unwrap();
        assert_eq!(run.status, 0, "{}", run.err);
        start(cluster, &[3]);
        wait_for_isr(cluster, OFFSETS, &[1, 3]);
    });
}

#[test]
fn a_drain_lowers_the_internal_topics_whose_replication_factor_is_not_set() {
    let options = options().set("transaction.state.log.replication.factor", 2);
    for_stopped_highwater_cluster(&options, |cluster| {
        make_node_1_the_only_controller(cluster);
        start(cluster, &[1, 2]);
        assert_eq!(
            [OFFSETS, TRANSACTIONS].map(|topic| ask_for(cluster, topic)),
            [2, 2]
        );
        start(cluster, &[3]);
        wait_for_isr(cluster, OFFSETS, &[1, 2, 3]);
        let drain = |brokers: &str| {
            let servers = cluster.bootstrap();
            let args = [
                "--bootstrap-server",
                &servers,
                "--drain",
                brokers,
                "--execute",
            ];
            own_tools::run("rebalance", &args, b"").unwrap()
        };
        let refused = drain("2,3");
        assert_eq!(refused.status, 1, "{}", refused.out);
        assert!(refused.err.contains(TRANSACTIONS), "{}", refused.err);
        let done = drain("3");
        assert_eq!(done.status, 0, "{}", done.err);
        assert!(
            done.err.contains("__consumer_offsets will have only 2"),
            "{}",
            done.err
        );
        wait_for_isr(cluster, OFFSETS, &[1, 2]);
    });
}
