//! What operators and other producers do to `_schemas`: its settings, DeleteRecords and transactions.

use compat_tests::cluster::{Cluster, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, Record, TxnProducer, code, produce_request, topic_name};
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use serde_json::json;

use super::support::{
    BROKERS, COMPACTED, Registry, TOPIC, labelled_text, one_broker, three_brokers, tool,
};
use crate::support::set_topic_config;

#[test]
fn the_topic_keeps_a_higher_min_insync_replicas_of_the_brokers() {
    for_highwater_cluster(&three_brokers().set("min.insync.replicas", 3), |cluster| {
        Registry::of(cluster, 1).register("a");
        cluster.wait_for_partition(TOPIC, 0, "three replicas", |view| view.isr == BROKERS);
        let described = tool(cluster, "topics --describe --topic _schemas");
        assert!(described.contains("min.insync.replicas=3"), "{described}");
    });
}

/// Broker 1 must be the leader. It refuses DeleteRecords for as long as it sees the policy `compact`.
fn delete_all_records(cluster: &Cluster) {
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name(TOPIC))
        .with_partitions(vec![DeleteRecordsPartition::default().with_offset(-1)]);
    let request = DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(30_000);
    set_topic_config(cluster, TOPIC, "cleanup.policy", "delete");
    eventually(Cluster::PATIENCE, "the records are deleted", || {
        let reply = cluster.connect(1).unwrap().call(2, &request).unwrap();
        (reply.topics[0].partitions[0].error_code == code::NONE).then_some(())
    });
    set_topic_config(cluster, TOPIC, "cleanup.policy", "compact");
}

#[test]
fn after_delete_records_a_restarted_broker_and_the_others_agree_on_ids() {
    for_highwater_cluster(&three_brokers().with_controller_apart(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], &[COMPACTED, ("min.insync.replicas", "1")]);
        assert_eq!(Registry::of(cluster, 1).register("old"), 1);
        cluster.stop(2).unwrap();
        delete_all_records(cluster);
        cluster.start_again(2).unwrap();

        let left = Registry::of(cluster, 1).wait_for_status(200, "GET /subjects", "");
        assert_eq!(left.json().unwrap(), json!([]));
        assert_eq!(Registry::of(cluster, 2).register("new"), 1);
        for registry in Registry::of_each(cluster) {
            let subjects = registry.wait_for_status(200, "GET /subjects", "");
            assert_eq!(subjects.json().unwrap(), json!(["new"]));
            assert_eq!(
                registry.get("/schemas/ids/1")["schema"],
                labelled_text("new")
            );
        }
    });
}

fn write_in_transaction(cluster: &Cluster, subject: &str, id: i32, is_commit: bool) {
    const TRANSACTIONAL: i16 = 1 << 4;
    let mut broker = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), subject);
    let producer = TxnProducer::start(&mut broker, subject);
    let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1});
    let value =
        json!({"subject": subject, "version": 1, "id": id, "schema": labelled_text(subject)});
    let mut batch = Batch::of(vec![Record::new(&key.to_string(), &value.to_string())])
        .from_producer(producer.producer_id.0, producer.epoch, 0);
    batch.attributes = TRANSACTIONAL;
    let request = produce_request(TOPIC, vec![(0, batch.encode())])
        .with_transactional_id(Some(producer.id.clone()));
    let reply = broker.call(12, &request).unwrap();
    assert_eq!(
        reply.responses[0].partition_responses[0].error_code,
        code::NONE
    );
    let ended = broker.call(5, &producer.end(is_commit)).unwrap();
    assert_eq!(ended.error_code, code::NONE);
}

#[test]
fn only_committed_transactions_take_effect() {
    let options = one_broker()
        .set("transaction.state.log.num.partitions", 1)
        .set("transaction.state.log.replication.factor", 1)
        .set("transaction.state.log.min.isr", 1);
    for_highwater_cluster(&options, |cluster| {
        let registry = Registry::of(cluster, 1);
        registry.register("a");
        write_in_transaction(cluster, "aborted", 7, false);
        write_in_transaction(cluster, "committed", 2, true);
        assert_eq!(registry.register("b"), 3);
        let produce = |subject| {
            let words = ["t", "--schema", subject, "-b", &cluster.bootstrap()];
            own_tools::run("produce", &words, b"{}").unwrap()
        };
        assert_eq!(produce("committed").status, 0);
        assert!(produce("aborted").err.contains("'aborted' not found"));
        assert_eq!(registry.get("/subjects"), json!(["a", "b", "committed"]));

        cluster.stop(1).unwrap();
        cluster.start_again(1).unwrap();
        assert_eq!(
            Registry::of(cluster, 1).get("/subjects"),
            json!(["a", "b", "committed"])
        );
    });
}
