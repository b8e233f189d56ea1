//! The flags for a port and a folder, and the order in which the ports open.

use std::io::Write as _;
use std::net::TcpStream;
use std::time::Duration;

use test_kit::wait::{PATIENCE, poll_at_least_every};

use super::child::{RunToEnd as _, Running, is_alone_in_its_process};
use super::process::{highwater, reserve_port, stderr};
use super::running::api_versions;

#[test]
fn a_port_and_a_folder_are_chosen_by_flags() {
    let dir = tempfile::tempdir().expect("a directory");
    let (_reserved, address) = reserve_port();
    let mut command = highwater(&["--port", &address.port().to_string(), "--data-dir", "a b"]);
    command
        .env("KAFKA_LOG_DIRS", "other")
        .current_dir(dir.path());
    let running = Running::start(command);
    assert_eq!(running.address("PLAINTEXT://"), address.to_string());
    assert!(dir.path().join("a b/meta.properties").exists());
    assert!(!dir.path().join("other").exists());
    let health = highwater(&["health", "--port", &address.port().to_string()]).run_to_end();
    assert!(health.status.success());
    running.stop();
}

#[test]
fn the_flags_are_refused_where_they_would_mean_something_else() {
    let dir = tempfile::tempdir().expect("a directory");
    for (arguments, reason) in [
        (
            "--port 0 --override listeners=PLAINTEXT://127.0.0.1:0",
            "--port is for the default listener, but listeners is set",
        ),
        ("--port 0 --data-dir a,b", "--data-dir 'a,b': "),
    ] {
        let mut command = highwater(&Vec::from_iter(arguments.split(' ')));
        let output = command.current_dir(dir.path()).run_to_end();
        assert_eq!(output.status.code(), Some(1));
        assert!(stderr(&output).contains(reason), "{}", stderr(&output));
    }
    assert_eq!(dir.path().read_dir().expect("listed").count(), 0);
}

#[test]
fn a_file_that_can_be_read_only_once_counts_beside_the_flags() {
    let dir = tempfile::tempdir().expect("a directory");
    let (file, mut writer) = std::io::pipe().expect("a pipe");
    writer.write_all(b"node.id=7\n").expect("written");
    drop(writer);
    let mut command = highwater(&["start", "/dev/stdin", "--port", "0", "--tls"]);
    command.stdin(file).current_dir(dir.path());
    Running::start(command).stop();
    let meta = std::fs::read_to_string(dir.path().join("highwater-data/meta.properties"));
    assert!(meta.expect("formatted").contains("node.id=7"));
}

#[test]
fn whom_the_broker_has_answered_is_not_refused_by_its_http_port() {
    for _ in 0..5 {
        let dir = tempfile::tempdir().expect("a directory");
        let ((_first, kafka), (_second, http)) = (reserve_port(), reserve_port());
        let (port, listeners) = (kafka.port().to_string(), format!("http.listeners={http}"));
        let mut command = highwater(&["--port", &port, "--override", &listeners]);
        let mut broker = Running::spawn(command.current_dir(dir.path()));
        let connected = poll_at_least_every(Duration::from_millis(1), PATIENCE, || {
            assert!(!broker.has_ended());
            TcpStream::connect(kafka).ok()
        });
        connected.expect("the broker listens");
        assert_eq!(api_versions(&kafka.to_string()), (7, 0));
        TcpStream::connect(http).expect("the HTTP port listens");
    }
}

#[test]
fn embedded_brokers_raise_the_limit_of_open_files_as_the_command_does() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    if !is_alone_in_its_process() {
        return;
    }
    let starts: [fn(); 2] = [
        || drop(highwater::EmbeddedBroker::start().expect("started")),
        || drop(highwater::EmbeddedCluster::start(1).expect("started")),
    ];
    for start in starts {
        let maximum = getrlimit(Resource::Nofile).maximum;
        let current = Some(maximum.unwrap_or(u64::MAX).min(4096) - 1);
        setrlimit(Resource::Nofile, Rlimit { current, maximum }).expect("set");
        start();
        assert!(getrlimit(Resource::Nofile).current > current);
    }
}
