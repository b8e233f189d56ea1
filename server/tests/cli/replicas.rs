//! `highwater replicas` as a watch, and with a broker whose report is damaged.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use highwater_test_cluster::EmbeddedCluster;
use serde_json::Value;
use test_kit::wait::finish;

use super::child::Running;
use super::process::{highwater, reserve_port, tool};
use super::short_forms::Broker;

#[test]
fn a_watch_prints_each_change_and_outlives_an_outage() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    let server = cluster.bootstrap_servers();
    let mut watch = Running::spawn(&mut highwater(&[
        "replicas", "t", "--watch", "--json", "-b", &server,
    ]));
    let mut last = String::new();
    let mut until_shown = |is_wanted: fn(&Value) -> bool| loop {
        let line = watch.line();
        assert_ne!(line, last, "an unchanged view is printed again");
        let view = serde_json::from_str(&line).unwrap();
        last = line;
        if is_wanted(&view) {
            return;
        }
    };
    until_shown(|view| view["partitions"][0]["high_watermark"] == 0);
    let line = "producer-perf-test --topic t --num-records 1 --throughput -1 --record-size 1";
    tool(&server, line).unwrap();
    until_shown(|view| view["partitions"][0]["high_watermark"] == 1);
    cluster.kill_broker(1).unwrap();
    until_shown(|view| view["error"].is_string());
    cluster.start_broker(1).unwrap();
    until_shown(|view| view["partitions"][0]["high_watermark"] == 1);
}

#[test]
fn a_watch_ends_with_its_reader_although_nothing_changes() {
    let broker = Broker::start("");
    let (reader, writer) = io::pipe().unwrap();
    let server = broker.running.address("://");
    let mut watch =
        Running::spawn(highwater(&["replicas", "--watch", "-b", &server]).stdout(writer));
    let first = finish("the first line", || BufReader::new(reader).lines().next());
    assert!(first.unwrap().unwrap().contains("no partitions"));
    let (status, said) = watch.wait();
    assert_eq!((status.code(), &*said), (Some(0), ""));
}

/// Passes a broker's responses on, with a syntax error in each report.
fn damage_reports(mut broker: TcpStream, mut client: TcpStream) -> io::Result<()> {
    const KEY: &[u8] = br#""replicas":"#;
    loop {
        let mut size = [0; 4];
        broker.read_exact(&mut size)?;
        let mut response = vec![0; u32::from_be_bytes(size) as usize];
        broker.read_exact(&mut response)?;
        if let Some(at) = response.windows(KEY.len()).position(|bytes| bytes == KEY) {
            response[at] = b'!';
        }
        client.write_all(&[&size[..], &response[..]].concat())?;
    }
}

fn start_proxy(to: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || -> io::Result<()> {
        loop {
            let (client, broker) = (listener.accept()?.0, TcpStream::connect(to)?);
            let (mut from, mut to) = (client.try_clone()?, broker.try_clone()?);
            thread::spawn(move || io::copy(&mut from, &mut to));
            thread::spawn(move || damage_reports(broker, client));
        }
    });
    address
}

#[test]
fn a_report_that_cannot_be_read_is_named_and_the_replicas_are_still_shown() {
    let (dir, (_port, server)) = (tempfile::tempdir().unwrap(), reserve_port());
    let proxy = start_proxy(server).to_string();
    let line = format!(
        "--topic t --override listeners=PLAINTEXT://{server} --override advertised.listeners=PLAINTEXT://{proxy}"
    );
    let mut command = highwater(&Vec::from_iter(line.split(' ')));
    command.current_dir(dir.path());
    let _broker = Running::start(command);
    let text = tool(&proxy, "replicas t").unwrap();
    assert!(text.starts_with("t-0   leader 1"), "{text}");
    assert!(
        text.contains(&format!("Broker 1 at {proxy} "))
            && text.contains("its report cannot be read"),
        "{text}"
    );
    let view: Value = serde_json::from_str(&tool(&proxy, "replicas t --json").unwrap()).unwrap();
    assert_eq!(view["unreadable"][0]["broker"], 1, "{view}");
}
