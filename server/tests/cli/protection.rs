//! A start is never more open than it was asked to be, and no error about an argument repeats a secret.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use crate::child::{RunToEnd as _, Running};
use crate::node::Node;
use crate::process::{highwater, reserve_port, run, stderr, tool};

#[test]
fn a_variable_that_asks_in_vain_stops_the_start_with_its_name() {
    let dir = tempfile::tempdir().unwrap();
    let log_dirs = format!("log.dirs={}", dir.path().display());
    for (name, value) in [
        ("HIGHWATER_SASL", &b""[..]),
        ("HIGHWATER_SASL", b"a:gr\xfcn"),
        ("HIGHWATER_TLS", b" "),
        ("HIGHWATER_SSL", b"true"),
        ("HIGHWATER_SASL_USERS", b"a:b"),
        ("KAFKA_TLS_CLIENT_AUTH", b"required"),
        ("KAFKA_CLIENT_PASSWORDS", b"secret"),
    ] {
        // Were it to start, it would end with its stdin.
        let mut start = highwater(&["--until-stdin-closes", "--override", &log_dirs]);
        start.args(["--override", "listeners=PLAINTEXT://127.0.0.1:0"]);
        let output = start.env(name, OsStr::from_bytes(value)).run_to_end();
        let said = stderr(&output);
        assert!(
            output.status.code() == Some(1) && said.contains(name),
            "{name}: {said}"
        );
    }
}

#[test]
fn client_auth_counts_beside_both_flags() {
    let dir = tempfile::tempdir().unwrap();
    let (_port, address) = reserve_port();
    let line = format!(
        "--tls --sasl a:b --override ssl.client.auth=required --override log.dirs={} --override listeners=PLAINTEXT://{address}",
        dir.path().display()
    );
    let mut running = Running::start(highwater(&Vec::from_iter(line.split(' '))));
    let file = dir.path().join("client.properties");
    let list = || {
        let line = format!("topics --list --command-config {}", file.display());
        tool(&address.to_string(), &line)
    };
    list().unwrap();
    let written = std::fs::read_to_string(&file).unwrap();
    let lines = written.lines().filter(|line| !line.starts_with("ssl.key"));
    std::fs::write(&file, Vec::from_iter(lines).join("\n")).unwrap();
    assert!(list().unwrap_err().contains("certificate"));
    running.signal("TERM");
    running.wait();
}

#[test]
fn a_tool_reads_the_options_that_its_script_would_hand_to_java() {
    let dir = tempfile::tempdir().unwrap();
    let (_port, address) = reserve_port();
    let folder = dir.path().display();
    let line = format!(
        "--sasl a:b --override log.dirs={folder}/data --override listeners=PLAINTEXT://{address}"
    );
    let mut running = Running::start(highwater(&Vec::from_iter(line.split(' '))));
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule";
    let section = format!("KafkaClient {{ {module} required username=a password=\"${{p}}\"; }};");
    std::fs::write(dir.path().join("jaas"), section).unwrap();
    let settings = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN";
    std::fs::write(dir.path().join("client"), settings).unwrap();
    let line =
        format!("topics --list --bootstrap-server {address} --command-config {folder}/client");
    let output = highwater(&Vec::from_iter(line.split(' ')))
        .env(
            "JAVA_TOOL_OPTIONS",
            format!("-Djava.security.auth.login.config={folder}/jaas -Dp=old"),
        )
        .env("KAFKA_OPTS", "-Dp=b")
        .env("EXTRA_ARGS", "-Dp=of-the-server")
        .run_to_end();
    assert!(output.status.success(), "{}", stderr(&output));
    running.signal("TERM");
    running.wait();
}

#[test]
fn a_mistyped_argument_is_not_repeated_with_its_secret() {
    for line in [
        "--sasl a:b c:hunter2 d:hunter2",
        "--sasl a:my hunter2",
        "--saslalice:hunter2",
        "--tls=alice:hunter2",
        "alice:hunter2",
        "--override ssl.key.password:hunter2",
        "--override ssl.key.password hunter2",
        "--override ssl.key.password= hunter2",
        "--override =hunter2",
        "--override num.partitions=3,ssl.key.password=hunter2",
        "start ssl.key.password=hunter2",
        "start SCRAM-SHA-256=[name=a,password=hunter2]",
        "start --log-format password=hunter2",
        "cluster --override ssl.key.password:hunter2",
        "cluster alice:hunter2",
        "configs --alter --add-config SCRAM-SHA-256=[name=a, password=hunter2]",
        "delegation-tokens --renew --hmac a hunter2",
    ] {
        let output = run(&Vec::from_iter(line.split(' ')));
        let said = stderr(&output);
        assert!(
            !output.status.success() && !said.contains("hunter2"),
            "{line}: {said}"
        );
    }
}

#[test]
fn an_acl_that_matches_no_client_is_added_with_a_warning() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let broker = Node::start(&[
        ("authorizer.class.name", authorizer),
        ("super.users", "User:ANONYMOUS"),
    ]);
    let server = broker.bootstrap_servers();
    let deny = |host: &str| {
        let line = format!(
            "acls --bootstrap-server {server} --add --topic t --deny-principal User:a --deny-host {host}"
        );
        let output = run(&Vec::from_iter(line.split(' ')));
        assert!(output.status.success(), "{output:?}");
        stderr(&output)
    };
    assert!(deny("::1").contains("ACLs for the host 0:0:0:0:0:0:0:1"));
    assert_eq!(deny("0:0:0:0:0:0:0:1"), "");
}
