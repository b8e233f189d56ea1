//! Three nodes with `examples/secure-node.properties`, on this machine's ports.

use std::fs::{self, File};
use std::process::Command;

use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, reserve_port, stderr};

const EXAMPLE: &str = include_str!("../../../examples/secure-node.properties");
const ADMIN: &str = "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=certs/ca.pem\n\
    sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
    username=\"admin\" password=\"secret\";\n";
const PORTS: [u16; 4] = [9092, 9093, 9094, 9644];

/// The example for node `id`. `addresses` has those of each node that stand for [`PORTS`].
fn node_file(id: usize, addresses: &[[String; 4]]) -> String {
    let host = format!("kafka{id}.example.org");
    let own = |line: &str| match line.split_once('=') {
        Some(("node.id", _)) => format!("node.id={id}\n"),
        Some(("log.dirs", _)) => format!("log.dirs=data-{id}\n"),
        Some(("listeners" | "http.listeners", _)) => {
            line.replace("://", &format!("://{host}")) + "\n"
        }
        Some(("advertised.listeners" | "ssl.keystore.location", _)) => {
            line.replace("kafka1.example.org", &host) + "\n"
        }
        _ => format!("{line}\n"),
    };
    let mut file = String::from_iter(EXAMPLE.lines().map(own)).replace("/etc/highwater/", "");
    for (node, addresses) in (1..).zip(addresses) {
        for (port, address) in PORTS.iter().zip(addresses) {
            file = file.replace(&format!("kafka{node}.example.org:{port}"), address);
        }
    }
    file
}

#[test]
fn they_start_without_a_warning_and_keep_every_record_through_a_rolling_restart() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let command = |line: &str| -> Command {
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        command
            .current_dir(&folder)
            .env("CLUSTER_ID", "5L6g3nShT-eMCtK--X86sw");
        command
    };
    let run = |line: &str| {
        let input = File::open(folder.path().join("records")).unwrap();
        let output = command(line).stdin(input).run_to_end();
        assert!(output.status.success(), "{line}: {}", stderr(&output));
        String::from_utf8(output.stdout).unwrap()
    };
    let ports = [(); 3].map(|()| PORTS.map(|_| reserve_port()));
    let addresses = ports
        .each_ref()
        .map(|it| it.each_ref().map(|it| it.1.to_string()));
    write("records", "a:1\nb:2\nc:3\nd:4\n");
    write("users", "SCRAM-SHA-256=[name=admin,password=secret]\n");
    write("admin", ADMIN);
    let hosts = [1, 2, 3].map(|id| format!("--host kafka{id}.example.org,127.0.0.1"));
    run(&format!("certs certs {}", hosts.join(" ")));
    for id in 1..=3 {
        write(&format!("{id}.properties"), &node_file(id, &addresses));
    }
    let first_start = |id| command(&format!("start {id}.properties --add-scram-file users"));
    let nodes = Running::start_all([1, 2, 3].map(first_start));
    let servers = addresses.each_ref().map(|it| &*it[0]).join(",");
    let admin = format!("--bootstrap-server {servers} --command-config admin");
    run(&format!("topics create orders --partitions 3 {admin}"));

    let mut restarted = Vec::new();
    for (id, node) in (1..).zip(nodes) {
        node.stop();
        run(&format!("produce orders -K : {admin}"));
        let node = Running::start(command(&format!("start {id}.properties")));
        let mut health = command(&format!("health --caught-up {id}.properties"));
        until("the node has caught up", || {
            health.run_to_end().status.success()
        });
        let log = node.log();
        let mut warnings = log
            .lines()
            .filter(|it| it.contains(" WARN ") || it.contains(" ERROR "));
        assert_eq!(
            warnings.find(|it| !it.contains("this build is not optimised")),
            None
        );
        restarted.push(node);
    }
    assert_eq!(
        run(&format!("consume orders -e {admin}")).lines().count(),
        12
    );
    let described = run(&format!("topics describe orders {admin}"));
    assert!(described.contains("ReplicationFactor: 3"), "{described}");
}
