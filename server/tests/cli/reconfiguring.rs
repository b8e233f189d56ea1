//! Broker settings that `configs --alter` changes take effect.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use highwater_storage::TopicPartition;
use kafka_protocol::messages::AlterConfigsRequest;
use kafka_protocol::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use test_kit::wait::{PATIENCE, until};

use super::client::Client;
use super::node::Node;
use super::process::{reserve_port, tool};

fn set(broker: &Node, settings: &str) -> Result<String, String> {
    tool(
        &broker.bootstrap_servers(),
        &format!("configs --alter --broker 1 --add-config {settings}"),
    )
}

/// A connection on which ApiVersions was answered.
fn served(address: SocketAddr) -> std::io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0xff, 0xff])?;
    stream.read_exact(&mut [0; 4])?;
    Ok(stream)
}

/// One AlterConfigs request with a broker resource for each name, key and value; the names that are refused.
fn refused_of(server: &str, changes: &[[&'static str; 3]]) -> Vec<String> {
    let resources = changes.iter().map(|&[name, key, value]| {
        let config = AlterableConfig::default()
            .with_name(key.into())
            .with_value(Some(value.into()));
        AlterConfigsResource::default()
            .with_resource_type(4)
            .with_resource_name(name.into())
            .with_configs(vec![config])
    });
    let request = AlterConfigsRequest::default().with_resources(resources.collect());
    let results = Client::to(server).call(&request, 1).responses;
    assert_eq!(results.len(), changes.len());
    let refused = results.iter().filter(|result| result.error_code != 0);
    refused
        .map(|result| result.resource_name.to_string())
        .collect()
}

#[test]
fn producers_expire_and_the_cleaner_wakes_as_the_new_values_say() {
    let broker = Node::start(&[
        ("log.cleaner.backoff.ms", "86400000"),
        ("log.cleaner.io.max.bytes.per.second", "1"),
        ("internal.log.segment.bytes", "400"),
        ("log.initial.task.delay.ms", "0"),
        ("log.retention.check.interval.ms", "10"),
    ]);
    let server = broker.bootstrap_servers();
    tool(&server, "topics --create --topic t").unwrap();
    let produce = "producer-perf-test --topic t --num-records 9 --record-size 200 --throughput -1";
    tool(
        &server,
        &format!("{produce} --command-property batch.size=1"),
    )
    .unwrap();
    let log = broker
        .broker()
        .replicas
        .logs()
        .get(&TopicPartition::new("t", 0))
        .unwrap();

    assert_eq!(log.active_producers().len(), 1);
    set(&broker, "producer.id.expiration.ms=1").unwrap();
    until("the producer has expired", || {
        log.active_producers().is_empty()
    });

    // Compaction drops records without a key.
    let size = log.size_in_bytes();
    set(
        &broker,
        "log.cleanup.policy=compact,log.cleaner.backoff.ms=10",
    )
    .unwrap();
    set(&broker, "log.cleaner.io.max.bytes.per.second=100000000").unwrap();
    until("the log is compacted", || log.size_in_bytes() < size);
}

#[test]
fn a_broker_judges_its_own_listeners_and_follows_them() {
    let controller = Node::start(&[
        ("node.id", "9"),
        ("process.roles", "controller"),
        ("listeners", "C://127.0.0.1:0"),
        ("controller.listener.names", "C"),
    ]);
    let dir = tempfile::tempdir().unwrap();
    let cluster_id = controller.broker().image().cluster_id().to_string();
    let identity = format!(
        "version=1\nnode.id=1\ncluster.id={cluster_id}\ndirectory.id=5L6g3nShT-eMCtK--X86sw"
    );
    std::fs::write(dir.path().join("meta.properties"), identity).unwrap();
    let start = || {
        Node::start(&[
            ("process.roles", "broker"),
            ("log.dirs", dir.path().to_str().unwrap()),
            ("controller.listener.names", "C"),
            (
                "controller.quorum.voters",
                &format!("9@{}", controller.bootstrap_servers()),
            ),
            ("broker.heartbeat.interval.ms", "100"),
            ("num.replica.fetchers", "4"),
        ])
    };
    let broker = start();
    let changes = [
        ["1", "listeners", "PLAINTEXT://127.0.0.2:0"],
        ["", "min.insync.replicas", "2"],
    ];
    assert_eq!(refused_of(&broker.bootstrap_servers(), &changes), ["1"]);
    let config = || broker.broker().config.current();
    until("the default is in effect", || {
        config().topic_defaults.get("min.insync.replicas") == Some(&"2".to_owned())
    });
    assert_eq!(config().num_replica_fetchers, 4);
    set(&broker, "num.replica.fetchers=8").unwrap();
    until("there are eight fetchers", || {
        config().num_replica_fetchers == 8
    });

    let ((_held, first), (_held_too, second)) = (reserve_port(), reserve_port());
    let listen = |address| {
        let map = "listener.security.protocol.map=[PLAINTEXT:PLAINTEXT,X:PLAINTEXT]";
        set(
            &broker,
            &format!("listeners=[PLAINTEXT://127.0.0.1:0,X://{address}],{map}"),
        )
        .unwrap();
        until("the listener serves", || served(address).is_ok());
    };
    listen(first);
    tool(&first.to_string(), "topics --create --topic t").unwrap();
    let mut connection = served(first).unwrap();
    listen(second);
    connection.read_to_end(&mut Vec::new()).expect("closed");
    assert!(served(first).is_err());

    broker.stop();
    assert!(served(second).is_err());
    let broker = start();
    served(second).expect("a broker that is ready serves its stored listener");
    tool(
        &broker.bootstrap_servers(),
        "configs --alter --broker 1 --delete-config listeners",
    )
    .unwrap();
    until("the listener is closed", || served(second).is_err());
}
