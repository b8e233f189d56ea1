//! Stored settings that a request could not set: they delete nothing, and leave the other keys alone.

use highwater_controller::Decision;
use highwater_replication::cluster::records::ConfigRecord;
use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use test_kit::wait::PATIENCE;
use tokio::time::timeout;

use super::*;

/// The type and the name of a resource.
type Resource = (i8, &'static str);

const TOPIC: Resource = (2, "t");
const ALL_BROKERS: Resource = (4, "");
const GROUP: Resource = (32, "g");

const QUICK_RETENTION: [(&str, &str); 2] = [
    ("log.retention.check.interval.ms", "20"),
    ("log.initial.task.delay.ms", "0"),
];

impl Node {
    /// Writes settings into the metadata without any check, as another release might have.
    fn store(&self, (resource_type, name): Resource, settings: &[(&str, &str)]) {
        let records = Vec::from_iter(settings.iter().map(|(key, value)| {
            let record = ConfigRecord {
                resource_type,
                resource_name: name.to_owned(),
                name: (*key).to_owned(),
                value: Some((*value).to_owned()),
            };
            record.into()
        }));
        let submitted = self.broker().controller.submit(|_, _| Decision {
            records,
            response: (),
        });
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let stored = runtime
            .unwrap()
            .block_on(async { timeout(PATIENCE, submitted).await });
        stored.expect("the controller answers").unwrap();
    }

    fn create(&self, topic: &'static str) {
        let topic = CreatableTopic::default().with_name(StrBytes::from(topic).into());
        let topics = vec![topic.with_num_partitions(1).with_replication_factor(1)];
        let request = CreateTopicsRequest::default().with_topics(topics);
        assert_eq!(self.connect().call(&request, 5).topics[0].error_code, 0);
    }

    /// Writes a record of the year 1970, and returns its offset.
    fn write_old_record(&self, topic: &'static str) -> i64 {
        let mut batch = RecordBatchBuilder::new();
        batch.append(1_000, Some(b"key"), Some(b"value"));
        let partition = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
        let topic = TopicProduceData::default().with_name(StrBytes::from(topic).into());
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(PATIENCE_MS);
        let request = request.with_topic_data(vec![topic.with_partition_data(vec![partition])]);
        let response = self.connect().call(&request, 9);
        let written = &response.responses[0].partition_responses[0];
        assert_eq!(written.error_code, 0);
        written.base_offset
    }

    fn log_start(&self, topic: &str) -> i64 {
        let partition = self.broker().replicas.partition(topic, 0);
        partition.unwrap().log().log_start_offset()
    }

    /// Waits until retention has gone through all logs, which a topic of its own shows by losing records twice.
    fn until_retention_has_run(&self) {
        for _ in 0..2 {
            let offset = self.write_old_record("expiring");
            until("the record has expired", || {
                self.log_start("expiring") > offset
            });
        }
    }

    fn described(&self, (resource_type, name): Resource, key: &'static str) -> String {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(name.into())
            .with_configuration_keys(Some(vec![key.into()]));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = self.connect().call(&request, 4);
        response.results[0].configs[0]
            .value
            .as_deref()
            .unwrap()
            .to_owned()
    }

    /// Sets a key by a request, or deletes it; returns the error code.
    fn alter(
        &self,
        (resource_type, name): Resource,
        key: &'static str,
        value: Option<&'static str>,
    ) -> i16 {
        let config = AlterableConfig::default()
            .with_name(key.into())
            .with_config_operation(i8::from(value.is_none()))
            .with_value(value.map(StrBytes::from));
        let resource = AlterConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(name.into())
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        self.connect().call(&request, 1).responses[0].error_code
    }
}

/// Gives the topic `t` an old record and these settings, and checks that the record stays, also after a restart.
fn keeps_its_record(settings: impl Fn(&Node), then: impl Fn(&Node)) {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start_in(dir.path(), &QUICK_RETENTION);
    node.create("expiring");
    node.store(
        (2, "expiring"),
        &[("retention.ms", "1"), ("cleanup.policy", "delete")],
    );
    node.create("t");
    settings(&node);
    node.write_old_record("t");
    node.until_retention_has_run();
    node.stop();
    let node = Node::start_in(dir.path(), &QUICK_RETENTION);
    node.until_retention_has_run();
    assert_eq!(node.log_start("t"), 0);
    assert_eq!(node.alter(TOPIC, "segment.ms", Some("60000")), 0);
    assert_eq!(node.alter(ALL_BROKERS, "max.connections", Some("900")), 0);
    then(&node);
    node.stop();
}

#[test]
fn a_default_that_contradicts_a_topics_setting_deletes_nothing() {
    let settings = |node: &Node| {
        assert_eq!(node.alter(TOPIC, "cleanup.policy", Some("compact")), 0);
        assert_eq!(node.alter(TOPIC, "min.compaction.lag.ms", Some("2000")), 0);
        let key = "log.cleaner.max.compaction.lag.ms";
        assert_eq!(node.alter(ALL_BROKERS, key, Some("1000")), 0);
    };
    keeps_its_record(settings, |node| {
        assert_eq!(node.described(TOPIC, "min.compaction.lag.ms"), "2000");
        assert_eq!(node.described(TOPIC, "max.compaction.lag.ms"), "1000");
        assert_eq!(node.alter(TOPIC, "min.compaction.lag.ms", Some("3000")), 40);
        node.create("later");
    });
}

#[test]
fn what_kafka_3_has_stored_for_a_topic_deletes_nothing() {
    let stored = [
        ("retention.ms", "-1"),
        ("message.format.version", "3.0-IV1"),
        ("segment.bytes", "1000"),
        ("remote.storage.enable", "true"),
    ];
    keeps_its_record(
        |node| node.store(TOPIC, &stored),
        |node| {
            assert_eq!(node.described(TOPIC, "segment.bytes"), "1000");
            assert_eq!(node.described(TOPIC, "remote.storage.enable"), "false");
            assert_eq!(node.alter(TOPIC, "message.format.version", None), 0);
        },
    );
}

#[test]
fn a_topics_unreadable_policy_deletes_nothing() {
    keeps_its_record(
        |node| node.store(TOPIC, &[("cleanup.policy", "archive")]),
        |node| assert_eq!(node.described(TOPIC, "cleanup.policy"), ""),
    );
}

#[test]
fn what_kafka_3_has_stored_for_all_brokers_deletes_nothing() {
    let stored = [
        ("log.retention.ms", "-2"),
        ("log.local.retention.ms", "1000"),
        ("log.cleaner.dedupe.buffer.size", "1000"),
    ];
    keeps_its_record(
        |node| node.store(ALL_BROKERS, &stored),
        |node| {
            assert_eq!(node.described(TOPIC, "retention.ms"), "-1");
            assert_eq!(node.described(TOPIC, "local.retention.ms"), "1000");
        },
    );
}

#[test]
fn a_broker_does_not_serve_a_listener_without_its_stored_restriction() {
    const KEY: &str = "listener.name.sasl_plaintext.connections.max.reauth.ms";
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start_in(dir.path(), &[]);
    node.store((4, "1"), &[(KEY, "60000")]);
    node.stop();
    let mut entries = vec![
        ("log.dirs", dir.path().to_str().unwrap()),
        (
            "listeners",
            "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
        ),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
    ];
    let refusal = EmbeddedBroker::start_with(&entries).err().unwrap();
    assert!(format!("{refusal:#}").contains(KEY), "{refusal:#}");
    entries.push((KEY, "60000"));
    Node::start(&entries).stop();
}

#[test]
fn a_group_is_described_as_it_is_served() {
    let node = Node::start(&[]);
    let rows = [
        ("consumer.session.timeout.ms", "99000", "60000"),
        ("consumer.heartbeat.interval.ms", "often", "5000"),
        ("share.isolation.level", "serializable", "read_committed"),
        ("share.auto.offset.reset", "by_size:1", "earliest"),
        ("share.delivery.count.limit", "many", "10"),
    ];
    node.store(GROUP, &rows.map(|(key, stored, _)| (key, stored)));
    for (key, _, in_effect) in rows {
        assert_eq!(node.described(GROUP, key), in_effect, "{key}");
    }
    assert_eq!(
        node.alter(GROUP, "share.session.timeout.ms", Some("50000")),
        0
    );
    node.stop();
}
