//! The ways to turn the schema registry on. `python/tests` has those of the test cluster, with faults.

use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

use highwater::{EmbeddedBroker, EmbeddedCluster};
use test_kit::http::HttpClient;
use test_kit::wait::until;

use crate::child::{RunToEnd as _, Running};
use crate::process::{highwater, reserve_port, reserve_ports, stderr};

const READY: &str = "Schema registry on ";

fn command(line: &str, dir: &Path) -> Command {
    let mut command = highwater(&Vec::from_iter(line.split(' ')));
    command.arg("--data-dir").arg(dir);
    command
}

/// Registers a primitive Avro type under its own name, and returns its id.
fn register(url: &str, name: &str) -> u64 {
    let mut client = HttpClient::connect(url.strip_prefix("http://").unwrap()).unwrap();
    let body = format!(r#"{{"schema": "\"{name}\""}}"#);
    let response = client
        .call(&format!("POST /subjects/{name}/versions"), &body)
        .unwrap();
    response.json().unwrap()["id"]
        .as_u64()
        .expect(&response.body)
}

#[test]
fn it_serves_once_the_broker_is_ready_and_continues_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    for (id, name) in [(1, "int"), (2, "long")] {
        let mut running = Running::start(command("--schema-registry=0 --port 0", dir.path()));
        let line = running.line();
        assert_eq!(register(line.trim().strip_prefix(READY).unwrap(), name), id);
        running.stop();
    }
}

#[test]
fn https_takes_the_certificate_that_the_same_startup_generates() {
    let dir = tempfile::tempdir().unwrap();
    let line = "--port 0 --tls --override schema.registry.listeners=https://127.0.0.1:0";
    let mut running = Running::start(command(line, dir.path()));
    assert!(running.line().starts_with(&format!("{READY}https://")));
    running.stop();

    let line = line.replace("--tls", "--override security.downgrade.enable=true");
    let output = command(&line, dir.path()).run_to_end();
    assert!(stderr(&output).contains("https in schema.registry.listeners"));
}

#[test]
fn a_refused_startup_names_the_cause_and_writes_nothing() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap().port();
    let own = "--override schema.registry.listeners=127.0.0.1:0";
    let authorizer =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    for (line, reason) in [
        (
            format!("--port 0 --schema-registry={taken}"),
            "cannot listen on schema.registry.listeners",
        ),
        (
            format!("--port 0 --schema-registry {taken}"),
            "after an equals sign",
        ),
        (
            format!("--port 0 --schema-registry=0 {own}"),
            "names a port",
        ),
        (
            format!("--port 0 {own} --override {authorizer}"),
            "needs schema.registry.principal",
        ),
        (
            format!("cluster --schema-registry {own}"),
            "remove the --override",
        ),
        (
            "cluster --schema-registry=9090".to_owned(),
            "port 9092 is needed twice",
        ),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let output = command(&line, dir.path()).run_to_end();
        assert!(!output.status.success(), "{line}");
        assert!(stderr(&output).contains(reason), "{line}: {output:?}");
        assert_eq!(dir.path().read_dir().unwrap().count(), 0, "{line}");
    }
}

#[test]
fn each_broker_of_a_cluster_takes_the_next_port() {
    let dir = tempfile::tempdir().unwrap();
    let ((_held, brokers), (registries, first)) = (reserve_ports(3), reserve_ports(3));
    let (brokers, first) = (brokers.port(), first.port());
    let line = format!("cluster --brokers 2 --port {brokers} --schema-registry={first}");
    // The brokers end with it.
    let mut cluster = Running::spawn(&mut command(&line, dir.path()));
    let urls: Vec<_> = cluster
        .lines()
        .take_while(|line| !line.contains("Ctrl-C") && !line.contains("ended"))
        .filter_map(|line| Some(line.trim().strip_prefix(READY)?.to_owned()))
        .collect();
    let ids = [register(&urls[0], "int"), register(&urls[1], "long")];
    assert_eq!(ids, [1, 2]);
    assert_eq!(urls[1], format!("http://{}", registries[1].address()));
}

#[test]
fn an_embedded_broker_serves_it_until_it_stops() {
    assert_eq!(EmbeddedBroker::start().unwrap().schema_registry_url(), None);
    let (_held, address) = reserve_port();
    let broker =
        EmbeddedBroker::start_with(&[("schema.registry.listeners", &address.to_string())]).unwrap();
    assert_eq!(register(broker.schema_registry_url().unwrap(), "int"), 1);
    broker.stop().unwrap();
    // A child that another test has just forked holds a copy of the socket until it executes its program.
    until("the port is closed", || {
        TcpStream::connect(address).is_err()
    });
}

#[test]
fn an_embedded_cluster_keeps_its_urls_over_a_restart() {
    let settings = [("schema.registry.listeners", "127.0.0.1:0")];
    let cluster = EmbeddedCluster::start_strict(2, &settings).unwrap();
    let urls = cluster.schema_registry_urls();
    assert_eq!(register(&urls[0], "int"), 1);
    cluster.stop_broker(2).unwrap();
    cluster.start_broker(2).unwrap();
    assert_eq!(register(&urls[1], "long"), 2);
}
