//! A source of Kafka Connect with exactly-once delivery (`clients/java/NumberSource.java`).

use std::ops::Range;

use compat_tests::apache_kafka;
use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::clients::{Client, java_classes};
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::http::{HttpClient, Response};
use compat_tests::process::{ManagedProcess, free_port};
use serde_json::json;

use crate::support::{create_topic, until_seen};
use crate::transact::{COMMITTED, Program, UNCOMMITTED};

const TOPICS: [&str; 2] = ["numbers-0", "numbers-1"];

const SETTINGS: &str = "group.id=connect
exactly.once.source.support=enabled
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
config.storage.replication.factor=1
offset.storage.topic=connect-offsets
offset.storage.replication.factor=1
status.storage.topic=connect-status
status.storage.replication.factor=1
scheduled.rebalance.max.delay.ms=0
producer.transaction.timeout.ms=600000
";

/// What `connect-distributed.sh` starts.
struct Worker {
    process: ManagedProcess,
    port: u16,
    _folder: tempfile::TempDir,
}

impl Worker {
    fn start(broker: &Broker) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path();
        let (bootstrap, port) = (broker.bootstrap(), free_port().unwrap());
        let settings =
            format!("{SETTINGS}bootstrap.servers={bootstrap}\nlisteners=http://127.0.0.1:{port}\n");
        std::fs::write(path.join("worker.properties"), settings).unwrap();
        let services = path.join("META-INF/services");
        std::fs::create_dir_all(&services).unwrap();
        let manifest = services.join("org.apache.kafka.connect.source.SourceConnector");
        std::fs::write(manifest, "NumberSource\n").unwrap();
        let mut command = apache_kafka::java(512, &[&java_classes().unwrap(), path]).unwrap();
        command
            .arg("org.apache.kafka.connect.cli.ConnectDistributed")
            .arg(path.join("worker.properties"));
        let process = ManagedProcess::spawn(command, &path.join("log"), path).unwrap();
        Self {
            process,
            port,
            _folder: folder,
        }
    }

    fn put(&self, path: &str, body: &str) -> anyhow::Result<Response> {
        HttpClient::connect(("127.0.0.1", self.port))?.call(&format!("PUT {path}"), body)
    }

    /// Creates or changes the connector. A worker refuses that while it starts or rebalances.
    fn write_numbers_up_to(&self, end: u32) {
        let config = json!({
            "connector.class": "NumberSource",
            "tasks.max": TOPICS.len(),
            "exactly.once.support": "required",
            "transaction.boundary": "connector",
            "end": end,
        });
        let refusal = || match self.put("/connectors/numbers/config", &config.to_string()) {
            Ok(response) if (200..300).contains(&response.status) => None,
            other => Some(format!("{other:?}")),
        };
        until_seen(refusal, None);
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the worker's log:\n{}", self.process.log());
        }
    }
}

#[track_caller]
fn topics_begin_with(broker: &Broker, isolation: &str, numbers: Range<u32>) {
    let mut program = Program::of(Client::FranzGo, &broker.bootstrap());
    for topic in TOPICS {
        let reader = program.reader(topic, isolation);
        for number in numbers.clone() {
            program.reads(&reader, &[&number.to_string()]);
        }
    }
}

/// The broker is killed while each task has five numbers in an open transaction. Then the worker fences the tasks and
/// starts new ones, which write those five again.
#[test]
fn connect_source_writes_exactly_once_over_a_kill_of_the_broker() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        let worker = Worker::start(broker);
        for topic in TOPICS {
            create_topic(broker, topic, 1, &[]);
        }
        worker.write_numbers_up_to(55);
        topics_begin_with(broker, UNCOMMITTED, 0..55);
        broker.kill().unwrap();
        broker.start_again().unwrap();
        worker.write_numbers_up_to(100);
        topics_begin_with(broker, COMMITTED, 0..100);
    });
}
