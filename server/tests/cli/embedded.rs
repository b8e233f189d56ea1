//! Nodes inside a test's process behave as those of the command do.

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use highwater::test_cluster::{CallError, ClusterOptions, NewRecord, Records, Requests, When};
use highwater::{EmbeddedBroker, EmbeddedCluster};
use highwater_host::Host;
use highwater_host::net::{BindOptions, BoundSocket, ListeningSocket};
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use test_kit::http::{HttpClient, get};
use test_kit::wait::{PATIENCE, eventually};

use super::client::{Client, text};
use super::process::{reserve_port, tool};

struct System;

impl Host for System {}

#[test]
fn the_http_port_is_served_and_says_ready_only_once_the_registry_listens() {
    struct Watching {
        http: SocketAddr,
    }
    #[derive(Debug)]
    struct Watched(Box<dyn BoundSocket>, SocketAddr);

    impl Host for Watching {
        fn bind(&self, at: SocketAddr, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
            let socket = System.bind(at, options)?;
            let is_registry = at.is_ipv4() && at.port() != 0 && at != self.http;
            Ok(if is_registry {
                Box::new(Watched(socket, self.http))
            } else {
                socket
            })
        }
    }
    impl BoundSocket for Watched {
        fn listen(self: Box<Self>, backlog: i32) -> io::Result<Box<dyn ListeningSocket>> {
            assert_eq!(get(self.1, "/ready").unwrap().status, 503);
            self.0.listen(backlog)
        }
    }

    let ((_first, http), (_second, registry)) = (reserve_port(), reserve_port());
    let _host = highwater_host::enter(Arc::new(Watching { http }));
    let broker = EmbeddedBroker::start_with(&[
        ("http.listeners", &http.to_string()),
        ("schema.registry.listeners", &registry.to_string()),
    ])
    .unwrap();
    assert_eq!(broker.http_url(), Some(&*format!("http://{http}")));
    for (address, path) in [
        (http, "/ready"),
        (http, "/metrics"),
        (registry, "/subjects"),
    ] {
        assert_eq!(get(address, path).unwrap().status, 200, "{path}");
    }
    broker.stop().unwrap();
    assert!(get(http, "/ready").is_err());
}

#[test]
fn a_broker_that_cannot_write_its_metadata_shuts_down_and_says_why() {
    #[derive(Default)]
    struct Disk {
        is_broken: AtomicBool,
    }
    impl Host for Disk {
        fn sync_data(&self, _: &File) -> io::Result<()> {
            if self.is_broken.load(Ordering::SeqCst) {
                return Err(io::Error::other("the disk is broken"));
            }
            Ok(())
        }
    }

    let disk = Arc::new(Disk::default());
    let _host = highwater_host::enter(disk.clone());
    let broker = EmbeddedBroker::start().unwrap();
    assert_eq!((broker.failure(), broker.http_url()), (None, None));
    let [mut idle, mut admin] = [(); 2].map(|()| Client::to(broker.bootstrap_servers()));
    disk.is_broken.store(true, Ordering::SeqCst);
    let topic = CreatableTopic::default()
        .with_name(text("t").into())
        .with_num_partitions(1)
        .with_replication_factor(1);
    admin.send(&CreateTopicsRequest::default().with_topics(vec![topic]), 5);
    let reason = eventually(PATIENCE, "the broker fails", || broker.failure()).to_owned();
    assert!(reason.contains("the disk is broken"), "{reason}");
    assert!(idle.is_closed());
    assert_eq!(broker.stop().unwrap_err().to_string(), reason);
}

#[test]
fn with_kafkas_timing_a_killed_broker_leads_until_its_session_ends() {
    let leader = |cluster: &EmbeddedCluster| {
        let mut partitions = cluster.state().unwrap().partitions.into_iter();
        partitions.find(|it| it.topic == "t").unwrap().leader
    };
    let after_a_kill = |session_ms| {
        let settings = [
            ("create.topics", "t:1:2"),
            ("broker.session.timeout.ms", session_ms),
        ];
        let options = ClusterOptions::default().strict().kafka_timing();
        let cluster = EmbeddedCluster::start_with_options(2, &settings, options).unwrap();
        cluster.move_leader("t", 0, Some(2)).unwrap();
        cluster.kill_broker(2).unwrap();
        cluster
    };
    let cluster = after_a_kill("3000");
    let with_endless_session = after_a_kill("3600000");
    cluster.wait_for_failover().unwrap();
    assert_eq!(leader(&cluster), Some(1));
    cluster.start_broker(2).unwrap();
    let settings = tool(
        &cluster.bootstrap_servers(),
        "configs --describe --broker 1 --all",
    );
    assert!(
        settings
            .unwrap()
            .contains(" group.initial.rebalance.delay.ms=3000 ")
    );
    assert_eq!(leader(&with_endless_session), Some(2));
}

#[test]
fn a_cluster_writes_and_reads_records_for_its_test() {
    let settings = [
        ("create.topics", "t:2:1,typed"),
        ("schema.registry.listeners", "127.0.0.1:0"),
    ];
    let cluster = EmbeddedCluster::start_with(1, &settings).unwrap();
    let record = NewRecord::default().key("k").value([0xff]).timestamp(7);
    let record = record.header("a", Some(b"b")).header("null", None);
    assert_eq!(cluster.produce("t", record.partition(1)).unwrap(), (1, 0));
    assert_eq!(cluster.produce("t", NewRecord::default()).unwrap(), (0, 0));
    let records = cluster.records(Records::of("t")).unwrap();
    let [empty, full] = &records[..] else {
        panic!("{records:?}");
    };
    assert_eq!((empty.key(), empty.value()), (None, None));
    assert_eq!((full.partition, full.offset, full.timestamp), (1, 0, 7));
    assert_eq!(full.key(), Some(&b"k"[..]));
    assert_eq!(full.value(), Some(&[0xff][..]));
    let headers = Vec::from_iter(full.headers());
    assert_eq!(headers, [("a", Some(&b"b"[..])), ("null", None)]);
    let of_one = Records::of("t").partition(1).uncommitted();
    assert_eq!(cluster.records(of_one).unwrap().len(), 1);
    let unknown = cluster.records(Records::of("t").partition(2));
    assert!(matches!(unknown, Err(CallError::Invalid { .. })));

    let registry = cluster.schema_registry_urls()[0].trim_start_matches("http://");
    for part in ["key", "value"] {
        let route = format!("POST /subjects/typed-{part}/versions");
        let mut connection = HttpClient::connect(registry).unwrap();
        let registered = connection.call(&route, r#"{"schema": "\"int\""}"#);
        assert_eq!(registered.unwrap().status, 200);
    }
    let record = NewRecord::default().encoded_key("1").encoded_value("2");
    cluster.produce("typed", record).unwrap();
    let stored = cluster.records(Records::of("typed")).unwrap();
    assert_eq!(stored[0].value(), Some(&[0, 0, 0, 0, 1, 4][..]));
    let decoded = cluster.records(Records::of("typed").decode()).unwrap();
    assert_eq!(decoded[0].key(), Some(&b"1"[..]));
    assert_eq!(decoded[0].value(), Some(&b"2"[..]));
}

#[test]
fn a_cluster_waits_for_the_commits_of_a_group() {
    let cluster = EmbeddedCluster::start_with(1, &[("create.topics", "t")]).unwrap();
    let record = NewRecord::default().value("tea");
    cluster.produce("t", record).unwrap();
    let servers = cluster.bootstrap_servers();
    std::thread::scope(|scope| {
        let reset = "consumer-groups --reset-offsets --group g --topic t --to-latest --execute";
        scope.spawn(|| tool(&servers, reset).unwrap());
        cluster.wait_for_committed("g", Some("t"), Some(0)).unwrap();
        assert_eq!(cluster.groups().unwrap()[0].offsets[0].offset, 1);
    });
    let without_topic = cluster.wait_for_committed("g", None, Some(0));
    assert!(matches!(without_topic, Err(CallError::Invalid { .. })));
}

#[test]
fn an_unused_fault_is_a_warning_and_in_strict_mode_an_error() {
    let lenient = EmbeddedCluster::start(1).unwrap();
    let strict = EmbeddedCluster::start_strict(1, &[]).unwrap();
    for cluster in [&lenient, &strict] {
        let added = cluster.disconnect_requests(Requests::of("Produce"), When::Before);
        added.unwrap();
    }
    let warning = lenient.check_request_faults().unwrap().unwrap();
    assert!(warning.contains("Produce"), "{warning}");
    let error = strict.check_request_faults().unwrap_err();
    assert!(error.to_string().contains("Produce"), "{error}");
    assert_eq!(strict.check_request_faults().unwrap(), None);
}
