//! The names that later releases keep: those of `docs/test-cluster.md#rust`, of the examples on the crate pages, and
//! of the loggers in the manual. Users' programs have them too, so add to this file, but change no name in it.

use std::error::Error;
use std::io::Write as _;
use std::net::TcpStream;
use std::time::Duration;

use highwater::test_cluster::{
    ClusterOptions, Coordinated, NewRecord, Peer, Records, Requests, When,
};
use highwater::{EmbeddedBroker, EmbeddedCluster};
use highwater_storage::record_batch::{Batches, RecordBatchBuilder};
use highwater_storage::{
    AppendOrigin, LeaderEpoch, Log, LogConfig, LogManager, LogManagerSettings, TopicPartition,
};
use test_kit::wait::until;

use super::nodes::Nodes;
use super::process::tool;

type Outcome = Result<(), Box<dyn Error>>;

#[test]
fn the_embedded_broker() -> Outcome {
    let plain = EmbeddedBroker::start()?;
    assert_eq!((plain.http_url(), plain.failure()), (None, None));
    let broker = EmbeddedBroker::start_with(&[("schema.registry.listeners", "127.0.0.1:0")])?;
    assert_ne!(broker.bootstrap_servers(), plain.bootstrap_servers());
    assert!(broker.schema_registry_url().is_some());
    Ok(broker.stop()?)
}

/// `tests/librdkafka` and `embedded.rs` have the effects of these calls.
#[expect(dead_code, reason = "it only has to compile")]
fn the_embedded_cluster() -> Outcome {
    let options = ClusterOptions::default().kafka_timing();
    EmbeddedCluster::start_with_options(3, &[], options.port(9092).racks(&["a"]))?;
    let it = EmbeddedCluster::start_strict(3, &[("create.topics", "t:1:3")])?;
    let _: (String, &[String]) = (it.bootstrap_servers(), it.schema_registry_urls());
    let (delay, requests) = (Duration::ZERO, || Requests::of("Produce").topic("t"));

    it.stop_broker(1)?;
    it.kill_broker(it.move_leader("t", 0, None)?)?;
    it.wait_for_failover()?;
    it.start_broker(1)?;
    it.pause_broker(1)?;
    it.resume_broker(1)?;
    it.cut_link(1, Peer::Clients)?;
    it.delay_link(1, Peer::Broker(2), delay)?;
    it.heal_links()?;

    it.create_topic("u", Some(1), Some(3), &[("retention.ms", "1")])?;
    let _: i32 = it.find_coordinator(Coordinated::Group("g"))?;
    let _: i32 = it.move_coordinator(Coordinated::TransactionalId("x"), Some(1))?;
    it.hold_follower("t", 0, 1)?;
    it.release_follower("t", 0, 1)?;

    let _: Vec<_> = it.groups()?;
    it.wait_for_stable_group("g", Some(1))?;
    it.rebalance_group("g")?;
    it.evict_member("g", "member")?;
    let _: usize = it.expire_sessions("g")?;

    it.fail_requests(requests(), "NOT_LEADER_OR_FOLLOWER", When::Before)?;
    it.delay_requests(requests(), delay, When::Before)?;
    it.disconnect_requests(requests(), When::After)?;
    it.hold_requests(requests(), When::After)?;
    it.wait_for_held_requests(1)?;
    let _: usize = it.release_requests(None)? + it.drop_requests()?;
    it.wait_for_request_faults()?;
    let _: Option<String> = it.check_request_faults()?;
    it.clear_request_faults();

    let _: (i32, i64) = it.produce("t", NewRecord::default().key("7").value("tea"))?;
    let _: Option<&[u8]> = it.records(Records::of("t"))?[0].value();
    it.wait_for_committed("g", Some("t"), None)?;

    it.roll("t", None)?;
    it.compact("t", Some(0))?;
    it.apply_retention("t", None)?;
    it.expire_transaction("x")?;
    let partition = it.state()?.partitions.remove(0);
    let _: (bool, Option<i32>) = (partition.topic == "t", partition.leader);
    let _: (Vec<_>, Vec<_>) = (it.replicas(Some("t"))?, it.requests());
    it.clear_requests();
    Ok(it.reset()?)
}

#[test]
fn the_log() -> Outcome {
    let dir = tempfile::tempdir()?;
    let manager = LogManager::open(LogManagerSettings {
        log_dirs: vec![dir.path().to_owned()],
        ..LogManagerSettings::default()
    })?;
    let partition = TopicPartition::new("orders", 0);
    let log: &Log = &*manager.get_or_create(&partition, None, LogConfig::default(), 0)?;
    let mut batch = RecordBatchBuilder::new();
    batch.append(0, Some(b"apples"), Some(b"3"));
    let (batch, epoch) = (batch.build()?, LeaderEpoch(1));
    let appended = log.append_as_leader(&batch, epoch, AppendOrigin::Client, 0)?;
    assert_eq!((appended.base_offset, log.log_end_offset()), (0, 1));
    log.set_high_watermark(1);
    let read = log.read(0, 1 << 20, log.high_watermark(), true)?;
    let batches: Vec<_> = Batches::new(&read.records).collect::<Result<_, _>>()?;
    assert_eq!(batches[0].0.last_offset(), 0);
    log.truncate_to(1)?;
    assert_eq!(log.end_offset_for_epoch(epoch), Some((epoch, 1)));
    Ok(manager.close(-1)?)
}

#[test]
fn the_loggers() -> Outcome {
    let settings = "log.dir.min.free.bytes=1000000000000000\nallow.everyone.if.no.acl.found=true\n\
        authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mut nodes = Nodes::new(2, 1, settings);
    nodes.start(&[0, 1]);
    let node = &nodes.running[&0];
    let run = |line: &str| tool(&node.address("PLAINTEXT://"), line);
    run("configs --alter --broker-logger 0 --add-config root=INFO,highwater_replication=DEBUG")?;
    run("topics --create --topic t")?;
    run("acls --add --deny-principal User:ANONYMOUS --operation All --topic t")?;
    until("the topic is denied", || {
        // It names the topic. A list of all topics leaves it out without a line.
        run("consume t -e").is_err()
    });
    // No request has a negative length.
    TcpStream::connect(node.address("PLAINTEXT://"))?.write_all(&[0xff; 8])?;
    nodes.running[&1].signal("TERM");
    for name in [
        "highwater_controller",
        "highwater_replication::runtime::partition",
        "highwater_network::audit",
        "highwater_storage::log_dir::space",
        "highwater_broker::broker::state_change",
        "kafka.authorizer.logger",
    ] {
        node.until_logged(&format!(" {name}:"));
    }
    Ok(())
}
