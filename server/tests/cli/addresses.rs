//! The addresses on which ports are open, on machines with different hosts files. Each test has a network and a hosts
//! file of its own, so it may use fixed ports.

use std::net::{TcpListener, TcpStream};

use highwater::{EmbeddedBroker, EmbeddedCluster};
use kafka_protocol::messages::{ApiVersionsRequest, MetadataRequest};
use tempfile::TempDir;
use test_kit::http::get;
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running, program};
use super::client::Client;
use super::process::{highwater, printed, tool};

const DEBIAN: &str =
    "127.0.0.1 localhost\n127.0.1.1 box\n::1 localhost ip6-localhost ip6-loopback\n";
const DOCKER: &str = "127.0.0.1 localhost\n::1 localhost ip6-localhost\n172.17.0.2 box\n172.18.0.2 box\n172.19.0.2 box\n";
const MACOS: &str =
    "127.0.0.1 localhost\n255.255.255.255 broadcasthost\n::1 localhost\nfe80::1%lo0 localhost\n";
const BY_NAME: &str = "listeners=PLAINTEXT://localhost:9092";
const BOTH: [&str; 2] = ["127.0.0.1", "::1"];

/// Returns `true` on a machine with these `hosts`, on which the shell command `setup` has run. Otherwise it runs the
/// calling test in such namespaces, checks that it has passed, and returns `false`.
fn is_on_machine(hosts: &str, setup: &str) -> bool {
    const IS_INSIDE: &str = "HIGHWATER_TEST_HAS_OWN_MACHINE";
    if std::env::var_os(IS_INSIDE).is_some() {
        return true;
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("hosts"), hosts).unwrap();
    let script = format!(
        "PATH=$PATH:/usr/sbin; mount --bind hosts /etc/hosts; ip link set lo up; ip address | grep -q ::1; {setup}
         exec \"$@\""
    );
    let inside = || {
        let mut command = program("unshare");
        command
            .args(["-rmn", "sh", "-ec", &script, "sh"])
            .current_dir(dir.path());
        command.env(IS_INSIDE, "1").env("RESOLV_MULTI", "on");
        command
    };
    let is_possible = inside()
        .arg("true")
        .output()
        .is_ok_and(|it| it.status.success());
    if !is_possible && compat_tests::may_skip() {
        compat_tests::report_skipped("it needs user namespaces, IPv6 and the program ip");
        return false;
    }
    let output = inside()
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", std::thread::current().name().unwrap()])
        .run_to_end();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(printed.contains("ok. 1 passed"), "{printed}");
    false
}

fn spawn(flags: &str, settings: &str) -> (Running, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let mut command = highwater(&Vec::from_iter(flags.split_whitespace()));
    command.args(
        settings
            .split_whitespace()
            .flat_map(|it| ["--override", it]),
    );
    (
        Running::spawn(command.current_dir(dir.path()).env("TMPDIR", dir.path())),
        dir,
    )
}

fn start(flags: &str, settings: &str) -> (Running, TempDir) {
    let (mut node, dir) = spawn(flags, settings);
    let line = node.lines().find(|line| line.contains(" ready"));
    node.ready_line = line.expect("it gets ready");
    (node, dir)
}

fn port_of(address: &str) -> u16 {
    address.rsplit_once(':').unwrap().1.parse().unwrap()
}

fn assert_served(ips: &[&str], kafka: &[u16], http: &[(u16, &str)]) {
    for &ip in ips {
        for &port in kafka {
            let answer = Client::to((ip, port)).call(&ApiVersionsRequest::default(), 0);
            assert_eq!(answer.error_code, 0);
        }
        for &(port, path) in http {
            assert_eq!(get((ip, port), path).unwrap().status, 200, "{ip} {port}");
        }
    }
}

fn assert_every_port_is_on(name: &str, ips: &[&str]) {
    let listeners = format!("PLAINTEXT://{name}:9092,FREE://{name}:0,CONTROLLER://{name}:9093");
    let (node, _dir) = start(
        "",
        &format!(
            "listeners={listeners} controller.listener.names=CONTROLLER \
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FREE:PLAINTEXT,CONTROLLER:PLAINTEXT,ADDED:PLAINTEXT \
         http.listeners={name}:9644 schema.registry.listeners={name}:8081"
        ),
    );
    let free = port_of(&node.address("FREE://"));
    assert_served(
        ips,
        &[9092, 9093, free],
        &[(9644, "/ready"), (8081, "/subjects")],
    );
    let add = format!(
        "configs --alter --broker 1 --add-config listeners=[{listeners},ADDED://{name}:9094]"
    );
    tool(&format!("{name}:9092"), &add).unwrap();
    node.until_logged("listener added");
    assert_served(ips, &[9094], &[]);
    assert_eq!(node.log().contains(":9092 as well as"), name != "localhost");
    assert!(!node.log().contains("but not on"));
}

fn assert_defaults_are_on(ips: &[&str]) {
    let (node, _dir) = start("--console --schema-registry", "");
    assert_eq!(node.address("PLAINTEXT://"), "127.0.0.1:9092");
    assert_served(ips, &[9092], &[(9644, "/"), (8081, "/subjects")]);
    assert!(!node.log().contains("but not on"));
    let (node, _dir) = start("--port 0", "");
    assert_served(ips, &[port_of(&node.address("PLAINTEXT://"))], &[]);
    let broker = EmbeddedBroker::start().unwrap();
    assert_served(ips, &[port_of(&broker.bootstrap_servers())], &[]);
    let cluster = EmbeddedCluster::start(1).unwrap();
    assert_served(ips, &[port_of(&cluster.bootstrap_servers())], &[]);
    assert_eq!(cluster.requests().len(), ips.len());
}

#[test]
fn on_debian() {
    if is_on_machine(DEBIAN, "") {
        assert_every_port_is_on("localhost", &BOTH);
        assert_defaults_are_on(&BOTH);
    }
}

#[test]
fn in_a_container_with_two_networks() {
    if is_on_machine(
        DOCKER,
        "for n in 18 19; do ip address add 172.$n.0.2 dev lo; done",
    ) {
        assert_every_port_is_on("localhost", &BOTH);
        assert_every_port_is_on("box", &["172.18.0.2", "172.19.0.2"]);
    }
}

#[test]
fn a_name_whose_ipv4_address_is_elsewhere_starts_with_a_warning() {
    let hosts = "127.0.0.1 localhost\n192.0.2.7 box inner\nfd00::1 box\n127.0.1.1 inner\n";
    if is_on_machine(hosts, "ip address add fd00::1/128 dev lo") {
        for name in ["box", "inner"] {
            let (node, _dir) = start("", &format!("listeners=PLAINTEXT://{name}:9092"));
            node.until_logged("but not on 192.0.2.7");
        }
    }
}

#[test]
fn with_the_hosts_file_of_macos() {
    if is_on_machine(MACOS, "") {
        assert_every_port_is_on("localhost", &BOTH);
    }
}

#[test]
fn without_ipv6() {
    if is_on_machine(DEBIAN, "ip address del ::1/128 dev lo") {
        assert_every_port_is_on("localhost", &["127.0.0.1"]);
        assert_defaults_are_on(&["127.0.0.1"]);
    }
}

#[test]
fn the_local_cluster_and_the_playground_are_on_both_loopbacks() {
    if is_on_machine(DEBIAN, "") {
        let (cluster, _dir) = start("cluster --brokers 1", "");
        assert_served(&BOTH, &[9092, 9093], &[]);
        cluster.stop();
        let (mut playground, _dir) = start("playground --no-open --port 0", "");
        let url = playground.line();
        let (address, page) = url.trim().split_once("/?").unwrap();
        let first = port_of(address);
        assert_served(
            &BOTH,
            &[first + 1],
            &[(first, &format!("/?{page}")), (first + 8, "/")],
        );
    }
}

#[test]
fn only_a_port_in_use_for_ipv4_stops_the_start() {
    if is_on_machine(DEBIAN, "") {
        for settings in ["", BY_NAME] {
            let other = TcpListener::bind("127.0.0.1:9092").unwrap();
            let (status, log) = spawn("", settings).0.wait();
            assert!(
                !status.success() && log.contains("cannot be bound"),
                "{log}"
            );
            drop(other);
            let _other = TcpListener::bind("[::1]:9092").unwrap();
            let (node, _dir) = start("", settings);
            node.until_logged("but not on [::1]:9092");
            assert_served(&["127.0.0.1"], &[9092], &[]);
        }
    }
}

#[test]
fn an_address_that_the_user_wrote_is_bound_alone_and_our_tools_find_it_by_name() {
    if is_on_machine(DEBIAN, "") {
        for (own, other) in [("127.0.0.1", "::1"), ("[::1]", "127.0.0.1")] {
            let _node = start("", &format!("listeners=PLAINTEXT://{own}:9092"));
            assert!(TcpStream::connect((other, 9092)).is_err());
            tool("localhost:9092", "topics --list").unwrap();
            printed("health --override listeners=PLAINTEXT://localhost:9092").unwrap();
        }
        let _node = start("", "http.listeners=localhost:9644,127.0.0.1:9644");
        assert_served(&BOTH, &[], &[(9644, "/ready")]);
    }
}

/// The topics that each loopback sees, where one is allowed only to `host` and one is denied only to it.
fn assert_acls_show(listeners: &str, host: &str, expected: [&str; 2]) {
    let _node = start(
        "--topic allowed --topic denied",
        &format!(
            "{listeners} authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
             allow.everyone.if.no.acl.found=true"
        ),
    );
    for acl in [
        "allowed --allow-host",
        "denied --deny-principal User:* --deny-host",
    ] {
        let add =
            format!("acls --add --allow-principal User:* --operation All --topic {acl} {host}");
        tool("127.0.0.1:9092", &add).unwrap();
    }
    let seen = |ip| {
        let all = MetadataRequest::default().with_topics(None);
        let topics = Client::to((ip, 9092)).call(&all, 9).topics;
        String::from_iter(topics.into_iter().map(|it| it.name.unwrap().to_string()))
    };
    until("the ACLs apply", || BOTH.map(seen) == expected);
}

#[test]
fn a_rule_for_one_loopback_holds_on_both_where_clients_do_not_choose() {
    // As in Kafka, an ACL must spell it out.
    const IPV6: &str = "0:0:0:0:0:0:0:1";
    if !is_on_machine(DEBIAN, "") {
        return;
    }
    for (listeners, host) in [("", "127.0.0.1"), (BY_NAME, "127.0.0.1"), (BY_NAME, IPV6)] {
        let limited = start(
            "",
            &format!("{listeners} max.connections.per.ip.overrides={host}:1"),
        );
        let mut first = Client::to("[::1]:9092");
        first.call(&ApiVersionsRequest::default(), 0);
        assert!(BOTH.iter().all(|&ip| Client::to((ip, 9092)).is_closed()));
        drop(limited);
        assert_acls_show(listeners, host, ["allowed"; 2]);
    }
    let on_all = "listeners=PLAINTEXT://:9092 advertised.listeners=PLAINTEXT://localhost:9092";
    assert_acls_show(on_all, IPV6, ["denied", "allowed"]);
}

#[test]
fn a_node_without_an_http_port_is_ready_only_with_its_registry() {
    if is_on_machine(DEBIAN, "") {
        let node = start("", "");
        let error = printed("health --schema-registry").unwrap_err();
        assert!(error.contains("the schema registry is not open"), "{error}");
        printed("health --schema-registry --live").unwrap();
        drop(node);
        let _node = start("--schema-registry", "");
        printed("health --schema-registry").unwrap();
    }
}

#[test]
fn a_tool_without_an_address_uses_the_default_unless_its_properties_name_other_brokers() {
    if !is_on_machine(DEBIAN, "") {
        return;
    }
    for offline in [
        "features version-mapping",
        "consumer-groups --validate-regex a.*",
    ] {
        printed(offline).unwrap();
    }
    let refusal = printed("transactions list").unwrap_err();
    assert!(refusal.contains("no broker at 127.0.0.1:9092"), "{refusal}");
    let (_node, dir) = start("--topic orders", "");
    for line in [
        "transactions list",
        "topics --describe",
        "features upgrade --feature eligible.leader.replicas.version=1",
        "rebalance",
    ] {
        printed(line).unwrap();
    }
    let file = dir.path().join("client.properties");
    let _other = start("--port 19092 --topic trial", "");
    std::fs::write(&file, "bootstrap.servers=127.0.0.1:19092").unwrap();
    for list in ["topics --list", "topics list"] {
        let listed = printed(&format!("{list} -F {}", file.display()));
        assert_eq!(listed.unwrap(), "trial\n");
    }
}
