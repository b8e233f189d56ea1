//! `--tls`, `--sasl`, `certs`, and the variables of other images for stores.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use crate::child::{RunToEnd as _, Running};
use crate::process::{highwater, reserve_port, reserve_ports, run, stderr, tool};

/// With what properties files and JAAS entries must escape.
const PASSWORD: &str = r#"hunter2 "ü\:;"#;

fn command(line: &str) -> Command {
    highwater(&line.split_whitespace().collect::<Vec<_>>())
}

fn list_topics(server: &str, settings: &Path) -> Result<String, String> {
    tool(
        server,
        &format!("topics --list --command-config {}", settings.display()),
    )
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

fn assert_healthy(mut health: Command) {
    let output = health.args(["--timeout-ms", "60000"]).run_to_end();
    assert!(output.status.success(), "{}", stderr(&output));
}

#[test]
fn the_flags_secure_a_node_and_write_what_its_clients_need() {
    let dir = tempfile::tempdir().unwrap();
    let (_port, address) = reserve_port();
    let settings = format!(
        "--override log.dirs={} --override listeners=PLAINTEXT://{address} \
         --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        dir.path().display()
    );
    let (server, client) = (address.to_string(), dir.path().join("client.properties"));
    let mut authority = None;
    for (protocol, tls, sasl) in [
        ("SASL_PLAINTEXT", false, true),
        ("SSL", true, false),
        ("SASL_SSL", true, true),
    ] {
        let mut start = command(&settings);
        start.args((!sasl).then_some("--override=security.downgrade.enable=true"));
        start.args(tls.then_some("--tls"));
        if sasl {
            start.args([
                "--sasl",
                &format!("alice:{PASSWORD}"),
                "--sasl",
                "bob:other",
            ]);
        }
        let mut running = Running::start(start);
        assert_eq!(running.address(&format!(" {protocol}://")), server);
        let create = format!(
            "topics --create --topic {protocol} --command-config {}",
            client.display()
        );
        tool(&server, &create).unwrap();
        assert_healthy(command(&format!("health {settings}")));
        if sasl {
            let (copy, written) = (
                dir.path().join("copy"),
                std::fs::read_to_string(&client).unwrap(),
            );
            let as_bob = |password: &str| {
                let entry =
                    "org.apache.kafka.common.security.plain.PlainLoginModule required username=bob";
                let login =
                    format!("sasl.mechanism=PLAIN\nsasl.jaas.config={entry} password={password};");
                std::fs::write(&copy, format!("{written}{login}")).unwrap();
                list_topics(&server, &copy)
            };
            assert!(as_bob("other").unwrap().contains(protocol));
            assert!(
                as_bob("wrong")
                    .unwrap_err()
                    .contains("Authentication failed")
            );
        }
        if tls {
            let made = std::fs::read(dir.path().join("ca.pem")).unwrap();
            assert_eq!(authority.get_or_insert(made.clone()), &made);
        }
        running.signal("TERM");
        let (_, log) = running.wait();
        let printed: String = running.lines().collect();
        assert!(
            printed.contains(&format!("security.protocol={protocol}\n")),
            "{printed}"
        );
        assert!(
            !format!("{printed}{log}").contains("hunter2"),
            "{printed}{log}"
        );
    }
    for name in [
        "ca.key",
        "broker.pem",
        "broker.p12",
        "client.pem",
        "client.properties",
        "librdkafka.properties",
    ] {
        assert_eq!(mode(&dir.path().join(name)), 0o600, "{name}");
    }
}

#[test]
fn a_cluster_gets_both_from_its_variables() {
    let dir = tempfile::tempdir().unwrap();
    let (_ports, address) = reserve_ports(3);
    let mut cluster = command(&format!(
        "cluster --brokers 2 --port {} --data-dir {}",
        address.port(),
        dir.path().display()
    ));
    cluster
        .env("HIGHWATER_TLS", "true")
        .env("HIGHWATER_SASL", "alice:hunter2");
    // The brokers end with it.
    let mut cluster = Running::spawn(&mut cluster);
    let printed: String = cluster
        .lines()
        .take_while(|line| !line.contains("Ctrl-C") && !line.contains("ended"))
        .collect();
    let client = dir.path().join("client.properties");
    let create = format!(
        "topics --create --topic a --replication-factor 2 --command-config {}",
        client.display()
    );
    let created = tool(&address.to_string(), &create);
    assert!(created.is_ok(), "{created:?}\n{printed}");
    assert!(
        printed.contains("is ready on SASL_SSL://") && !printed.contains("hunter2"),
        "{printed}"
    );
    assert_eq!(mode(&dir.path().join("broker-2.properties")), 0o600);
}

#[test]
fn made_certificates_serve_under_the_variables_of_apaches_image() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name);
    let made = command(&format!(
        "certs {} --host kafka1,192.0.2.1 --client alice",
        dir.path().display()
    ))
    .run_to_end();
    assert!(made.status.success(), "{}", stderr(&made));
    std::fs::write(file("credentials"), "changeit\n").unwrap();
    let ((_port, address), (_http_port, http)) = (reserve_port(), reserve_port());
    let with_variables = |line: &str| {
        let mut command = command(line);
        command
            .env("KAFKA_LOG_DIRS", file("data"))
            .env("KAFKA_LISTENERS", format!("SSL://{address}"))
            .env("KAFKA_SSL_CLIENT_AUTH", "required")
            .env("KAFKA_SSL_KEYSTORE_FILENAME", file("kafka1.p12"))
            .env("KAFKA_SSL_KEYSTORE_CREDENTIALS", file("credentials"))
            .env("KAFKA_SSL_KEY_CREDENTIALS", file("credentials"))
            .env("KAFKA_SSL_TRUSTSTORE_FILENAME", file("truststore.p12"))
            .env("KAFKA_HTTP_LISTENERS", format!("https://{http}"))
            .env("KAFKA_HTTP_PASSWORD", "hunter2");
        command
    };
    let mut running = Running::start(with_variables("start --container"));
    assert!(
        running
            .line()
            .starts_with(&format!("Console on https://{http}/"))
    );
    list_topics(&address.to_string(), &file("client.properties")).unwrap();
    // Without a trust store a client trusts what the system does.
    let written = std::fs::read_to_string(file("client.properties")).unwrap();
    std::fs::write(file("copy"), written.replace("ssl.truststore", "#")).unwrap();
    for (bundle, is_trusted) in [("ca.pem", true), ("alice.pem", false)] {
        let mut list = command(&format!(
            "topics --list --bootstrap-server {address} --command-config"
        ));
        let listed = list
            .arg(file("copy"))
            .env("SSL_CERT_FILE", file(bundle))
            .run_to_end();
        assert_eq!(listed.status.success(), is_trusted, "{}", stderr(&listed));
    }
    assert_healthy(with_variables("health --container"));
    assert_healthy(with_variables(
        "health --container --override http.listeners=",
    ));
    running.stop();
}

/// No user is in the metadata before the controllers have logged in to each other.
#[test]
fn a_new_quorum_logs_in_by_scram_as_the_user_that_it_is_started_with() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).display().to_string();
    let made = run(&["certs", &file("certs"), "--host", "127.0.0.1"]);
    assert!(made.status.success(), "{}", stderr(&made));
    let nodes = [1, 2, 3].map(|id| (id, reserve_port(), reserve_port()));
    let voters = (nodes.each_ref()).map(|(id, _, (_, controller))| format!("{id}@{controller}"));
    let login = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
                 username=admin password=hunter2;";
    let trust = format!(
        "ssl.truststore.type=PEM\nssl.truststore.location={}",
        file("certs/ca.pem")
    );
    let commands = nodes.each_ref().map(|(id, (_, client), (_, controller))| {
        let settings = format!(
            "process.roles=broker,controller
             node.id={id}
             log.dirs={data}
             controller.quorum.voters={voters}
             controller.listener.names=CONTROLLER
             listeners=SASL_SSL://{client},CONTROLLER://{controller}
             listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL
             inter.broker.listener.name=SASL_SSL
             ssl.keystore.type=PEM
             ssl.keystore.location={keys}
             {trust}
             sasl.enabled.mechanisms=SCRAM-SHA-256
             sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
             sasl.mechanism.controller.protocol=SCRAM-SHA-256
             listener.name.sasl_ssl.scram-sha-256.{login}
             listener.name.controller.scram-sha-256.{login}
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
             super.users=User:admin",
            data = file(&format!("data-{id}")),
            voters = voters.join(","),
            keys = file("certs/127.0.0.1.pem"),
        );
        let properties = file(&format!("{id}.properties"));
        std::fs::write(&properties, settings).unwrap();
        let mut start = command(&format!(
            "start {properties} --add-scram SCRAM-SHA-256=[name=admin,password=hunter2]"
        ));
        start.env("CLUSTER_ID", "Highwater-with-scram-w");
        start
    });
    let _running = Running::start_all(commands);

    let settings =
        format!("security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n{trust}\n{login}");
    std::fs::write(file("admin"), settings).unwrap();
    for (id, (_, client), _) in &nodes {
        let line = format!(
            "topics --create --topic by-{id} --command-config {}",
            file("admin")
        );
        assert_eq!(
            tool(&client.to_string(), &line).unwrap(),
            format!("Created topic by-{id}.\n")
        );
    }
}

/// The failure of a start.
fn refusal(line: &str) -> String {
    let output = command(line).run_to_end();
    assert!(!output.status.success());
    stderr(&output)
}

#[test]
fn a_start_that_a_key_store_prevents_says_where_it_is_set_and_uses_nothing_up() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).display().to_string();
    assert!(
        run(&["certs", &file(""), "--host", "127.0.0.1"])
            .status
            .success()
    );
    let (_port, address) = reserve_port();
    let start = format!(
        "--override log.dirs={} --override listeners=SSL://{address} --override ssl.keystore.type=PEM \
         --override ssl.keystore.location={} --override ssl.truststore.type=PEM --override ssl.truststore.location={}",
        file("data"),
        file("keys.pem"),
        file("ca.pem")
    );
    let configs = |options: &str| {
        let line = format!(
            "configs {options} --command-config {}",
            file("client.properties")
        );
        tool(&address.to_string(), &line).unwrap()
    };
    let said = refusal(&start);
    assert!(
        said.contains("keys.pem") && !said.contains("`configs`"),
        "{said}"
    );

    for name in ["keys.pem", "later.pem"] {
        std::fs::copy(file("127.0.0.1.pem"), file(name)).unwrap();
    }
    let running = Running::start(command(&format!(
        "{start} --add-scram SCRAM-SHA-256=[name=admin,password=hunter2]"
    )));
    assert!(configs("--describe --entity-type users").contains("'admin'"));
    configs(&format!(
        "--alter --broker 1 --add-config listener.name.ssl.ssl.keystore.location={}",
        file("later.pem")
    ));
    running.stop();

    std::fs::remove_file(file("later.pem")).unwrap();
    let said = refusal(&start);
    assert!(
        said.contains("later.pem") && said.contains("set by `configs`"),
        "{said}"
    );
}

#[test]
fn what_cannot_work_is_refused_before_a_file_is_made() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data").display().to_string();
    let broker = "--override process.roles=broker --override controller.listener.names=C \
                  --override controller.quorum.voters=2@127.0.0.1:1";
    for (line, expected) in [
        (
            format!("--sasl hunter2 --override log.dirs={data}"),
            "--sasl: USER:PASSWORD is expected",
        ),
        (
            format!("--tls {broker} --override log.dirs={data}"),
            "`highwater certs`",
        ),
        (
            format!("certs {data} --host a/b"),
            "neither a host name nor an IP address",
        ),
        (format!("certs {data} --client ../a"), "may have letters"),
        (format!("certs {data} --host ca"), "is taken"),
    ] {
        let output = run(&line.split_whitespace().collect::<Vec<_>>());
        let said = stderr(&output);
        assert!(
            !output.status.success() && said.contains(expected) && !said.contains("hunter2"),
            "{said}"
        );
        assert!(!Path::new(&data).exists());
    }
}
