//! The three nodes of examples/secure-node.properties, with the client of docs/security.md, on this machine's ports.

use std::fs;
use std::path::Path;

use compat_tests::broker::BrokerKind;
use compat_tests::each_broker::selected_brokers;
use compat_tests::own_tools;
use compat_tests::process::{ManagedProcess, eventually, free_port};

use crate::secure_broker::SECRET;
use crate::support::LIMIT;

const NODE: &str = include_str!("../../../examples/secure-node.properties");

/// The first block of properties behind `heading`.
fn example(heading: &str) -> String {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/security.md");
    let page = fs::read_to_string(page).unwrap();
    let (_, section) = page.split_once(heading).unwrap();
    let (_, block) = section.split_once("```properties\n").unwrap();
    block.split_once("```").unwrap().0.to_owned()
}

#[test]
fn its_topics_get_three_replicas() {
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let command = |line: &str| {
        let mut words = line.split(' ');
        let mut command = own_tools::command(words.next().unwrap()).unwrap();
        command.args(words).current_dir(folder.path());
        command
    };
    let run = |line: &str| own_tools::output(command(line), b"hello\n").unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let hosts = [1, 2, 3].map(|id| format!("--host kafka{id}.example.org,127.0.0.1"));
    assert_eq!(run(&format!("certs certs {}", hosts.join(" "))).status, 0);
    write(
        "users",
        &format!("SCRAM-SHA-256=[name=admin,password={SECRET}]\r\n"),
    );
    let client = example("a Java client needs")
        .replace("secured/", "certs/")
        .replace("alice-secret", SECRET)
        .replace("alice", "admin");
    write("admin", &client);

    let ports = [(); 3].map(|()| [9092, 9093, 9094].map(|port| (port, free_port().unwrap())));
    let mut running = [1, 2, 3].map(|id| {
        let own = |line: &str| match line.split_once('=') {
            Some(("node.id", _)) => format!("node.id={id}\n"),
            Some(("log.dirs", _)) => format!("log.dirs=data-{id}\n"),
            Some(("http.listeners", _)) => "http.listeners=127.0.0.1:0\n".to_owned(),
            Some(("listeners", _)) => {
                line.replace("://", &format!("://kafka{id}.example.org")) + "\n"
            }
            Some(("advertised.listeners" | "ssl.keystore.location", _)) => {
                line.replace("kafka1", &format!("kafka{id}")) + "\n"
            }
            _ => format!("{line}\n"),
        };
        let mut settings = String::from_iter(NODE.lines().map(own)).replace("/etc/highwater/", "");
        for (node, ports) in (1..).zip(ports) {
            for (documented, port) in ports {
                let address = format!("kafka{node}.example.org:{documented}");
                settings = settings.replace(&address, &format!("127.0.0.1:{port}"));
            }
        }
        write(&format!("{id}.properties"), &settings);
        let mut start = command(&format!("start {id}.properties --add-scram-file users"));
        start.env("CLUSTER_ID", "documented-cluster-id0");
        ManagedProcess::spawn(
            start,
            &folder.path().join(format!("{id}.log")),
            folder.path(),
        )
        .unwrap()
    });
    let port = ports[0][0].1;
    let admin = format!("--bootstrap-server 127.0.0.1:{port} --command-config admin");
    eventually(LIMIT, "a topic is created", || {
        for node in &mut running {
            assert_eq!(node.exited().unwrap(), None, "{}", node.log());
        }
        let created = run(&format!(
            "topics {admin} --create --if-not-exists --topic orders"
        ));
        (created.status == 0).then_some(())
    });
    assert_eq!(
        run(&format!("console-producer {admin} --topic orders")).status,
        0
    );
    let read = "--topic orders --group g --from-beginning --max-messages 1";
    assert_eq!(
        run(&format!("console-consumer {admin} {read}")).out,
        "hello\n"
    );
    let described = run(&format!("topics {admin} --describe")).out;
    let topics = Vec::from_iter(described.lines().filter(|line| line.starts_with("Topic:")));
    assert_eq!(topics.len(), 2, "{described}");
    for topic in topics {
        assert!(
            topic.contains("ReplicationFactor: 3") && topic.contains("min.insync.replicas=2"),
            "{topic}"
        );
    }
}
