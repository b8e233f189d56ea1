//! Commands, variables and volumes that were written for Apache's, Confluent's, Bitnami's and Redpanda's images.

use std::os::unix::fs::chown;
use std::time::Duration;

use compat_tests::process::eventually;

use crate::daemon::{Container, DEBIAN, Docker, LIMIT, MINIMAL, docker};

const RUNNING: &str = "Transitioning from RECOVERY to RUNNING";

fn start(docker: &'static Docker, name: &'static str, arguments: &str) -> Container {
    Container::start(
        docker,
        name,
        &arguments.split_whitespace().collect::<Vec<_>>(),
    )
}

/// Waits for a text in the container's log, and gives the log.
fn until_logged(docker: &Docker, container: &Container, text: &str) -> String {
    eventually(LIMIT, &format!("{} logs '{text}'", container.name), || {
        std::thread::sleep(Duration::from_millis(200));
        let is_running = docker.inspect(container.name)["State"]["Running"] == true;
        let log = docker.logs(container.name);
        let log = String::from_utf8([log.stderr, log.stdout].concat()).unwrap();
        assert!(is_running, "{log}");
        log.contains(text).then_some(log)
    })
}

fn shell(docker: &Docker, container: &Container, script: &str) -> String {
    docker
        .run(&["exec", container.name, "sh", "-ec", script])
        .unwrap()
}

#[test]
fn the_command_is_ours_or_any_program() {
    let Some(docker) = docker() else { return };
    for (command, code, text) in [
        (
            &[DEBIAN, "sh", "-c", "echo pid $$; exit 7"][..],
            7,
            "pid 1\n",
        ),
        (&[DEBIAN, "topics", "--help"], 0, "Usage: highwater topics"),
        (
            &[MINIMAL, "kafka-topics", "--help"],
            0,
            "Usage: kafka-topics",
        ),
        (&[DEBIAN, "strat"], 2, "highwater --help"),
        (&[DEBIAN, "/etc/hosts"], 126, "cannot run /etc/hosts"),
        (&[DEBIAN, "/init.sh"], 127, "cannot run /init.sh"),
    ] {
        let output = docker
            .docker(&["run", "--rm"])
            .args(command)
            .output()
            .unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{printed}");
        assert!(printed.contains(text), "{printed}");
    }
}

#[test]
fn the_usual_health_checks_pass_on_the_advertised_port() {
    let Some(docker) = docker() else { return };
    let arguments = format!(
        "-e KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092 -e CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk \
         -e KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT {DEBIAN} /etc/confluent/docker/run"
    );
    let node = start(docker, "checked", &arguments);
    until_logged(docker, &node, RUNNING);
    let script = "at='--bootstrap-server localhost:29092'
        nc -z localhost 29092
        nc -z localhost 1 || echo closed
        : </dev/tcp/localhost/29092
        cub kafka-ready -b localhost:29092 1 60
        ub kafka-ready 2 0 --bootstrap-servers=localhost:29092 || echo too few: $?
        /usr/bin/kafka-topics $at --create -topic a
        bash /opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list
        ./opt/kafka/bin/kafka-cluster.sh cluster-id $at
        stat -c '%a %u' /tmp /var/lib /";
    assert_eq!(
        shell(docker, &node, script),
        "closed\ntoo few: 1\nCreated topic a.\na\nCluster ID: MkU3OEVBNTcwNTJENDM2Qk\n1777 0\n755 0\n755 0\n"
    );
    docker.run(&["stop", "--time", "60", node.name]).unwrap();
    assert_eq!(docker.inspect(node.name)["State"]["ExitCode"], 0);
}

#[test]
fn bitnamis_variables_and_a_folder_of_its_user_start_a_node() {
    let Some(docker) = docker() else { return };
    let folder = docker.folder_of_root("of-bitnami");
    chown(&folder, Some(1001), None).unwrap();
    let mount = format!("{}:/bitnami/kafka", folder.display());
    let refused = docker
        .run(&["run", "--rm", "-v", &mount, DEBIAN])
        .unwrap_err();
    assert!(
        refused.to_string().contains("with --user 1001"),
        "{refused}"
    );

    let arguments = format!(
        "--user 1001 -v {mount} --hostname kafka -e ALLOW_PLAINTEXT_LISTENER=yes -e KAFKA_ENABLE_KRAFT=yes \
         -e KAFKA_KRAFT_CLUSTER_ID=Highwater-in-compose-w -e KAFKA_CFG_NODE_ID=0 \
         -e KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 -e KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092 \
         {DEBIAN} /opt/bitnami/scripts/kafka/entrypoint.sh /run.sh"
    );
    let log = until_logged(docker, &start(docker, "bitnami", &arguments), RUNNING);
    assert!(log.contains("ready on PLAINTEXT://kafka:9092"), "{log}");
    assert!(
        log.contains("node 0, cluster Highwater-in-compose-w"),
        "{log}"
    );
    assert!(!log.contains(" WARN "), "{log}");
    assert!(folder.join("data/meta.properties").is_file());
}

#[test]
fn a_volume_where_other_images_keep_data_holds_it() {
    let Some(docker) = docker() else { return };
    for (image, first, added) in [
        (DEBIAN, "-v confluent:/var/lib/kafka/data", ""),
        (DEBIAN, "-v bitnami:/bitnami --user 1001", ""),
        (MINIMAL, "-v apache:/tmp/kraft-combined-logs", ""),
        (
            DEBIAN,
            "-v ours:/var/lib/highwater",
            "-v new:/var/lib/kafka",
        ),
    ] {
        let topics = |arguments: String, action: &[&str]| {
            let node = start(docker, "on-a-volume", &arguments);
            until_logged(docker, &node, RUNNING);
            let tool = [
                "exec",
                node.name,
                "kafka-topics",
                "--bootstrap-server=localhost:9092",
            ];
            docker.run(&[&tool, action].concat()).unwrap()
        };
        topics(format!("{first} {image}"), &["--create", "--topic=kept"]);
        assert_eq!(
            topics(format!("{first} {added} {image}"), &["--list"]),
            "kept\n",
            "{first}"
        );
    }
}

#[test]
fn nodes_without_a_cluster_id_join_and_a_broker_is_running_only_then() {
    let Some(docker) = docker() else { return };
    let shared = format!(
        "-e KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093 -e KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
         {DEBIAN} /etc/kafka/docker/run"
    );
    let arguments = format!(
        "{shared} KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092"
    );
    let broker = start(docker, "early-broker", &arguments);
    let log = until_logged(docker, &broker, "formatted");
    assert!(!log.contains(RUNNING), "{log}");
    let arguments = format!(
        "--network container:early-broker {shared} KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS=CONTROLLER://:9093 \
         KAFKA_HTTP_LISTENERS="
    );
    let controller = start(docker, "late-controller", &arguments);
    until_logged(docker, &broker, RUNNING);
    shell(
        docker,
        &broker,
        "kafka-topics --bootstrap-server localhost:9092 --create --topic a",
    );
    let log = until_logged(docker, &controller, "Kafka Server started");
    assert!(!log.contains(RUNNING), "{log}");
}

/// As Testcontainers for Go does.
#[test]
fn a_step_added_to_confluents_scripts_may_format_with_its_own_id() {
    let Some(docker) = docker() else { return };
    let script = "cd /etc/confluent/docker; . ./bash-config
        export CLUSTER_ID=unused KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093 KAFKA_NODE_ID=1
        echo kafka-storage format -t Highwater-in-compose-w -c /etc/kafka/kafka.properties >>configure
        ./configure; ./launch";
    let node = Container::start(docker, "patched", &[DEBIAN, "sh", "-c", script]);
    let log = until_logged(docker, &node, RUNNING);
    assert!(
        log.contains("cluster Highwater-in-compose-w, data in /var/lib/highwater"),
        "{log}"
    );
}

#[test]
fn zookeeper_and_init_scripts_get_a_warning() {
    let Some(docker) = docker() else { return };
    let arguments = format!(
        "-e KAFKA_ZOOKEEPER_CONNECT=localhost:2181 -v /docker-entrypoint-initdb.d {MINIMAL}"
    );
    let node = start(docker, "warned", &arguments);
    for text in ["a cluster of its own", "initdb.d are not run", RUNNING] {
        until_logged(docker, &node, text);
    }
}

#[test]
fn zookeepers_authorizers_enforce_acls_and_say_that_none_have_moved() {
    let Some(docker) = docker() else { return };
    for (class, is_open, allowed) in [
        ("authorizer.AclAuthorizer", true, "every client"),
        ("auth.SimpleAclAuthorizer", false, "only super users"),
    ] {
        let arguments = format!(
            "-e KAFKA_ZOOKEEPER_CONNECT=localhost:2181 -e KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.{class} \
             -e KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND={is_open} {DEBIAN}"
        );
        let node = start(docker, "authorized", &arguments);
        let log = until_logged(docker, &node, RUNNING);
        assert!(log.contains("stored in ZooKeeper do not move"), "{log}");
        assert!(log.contains(&format!("is open to {allowed}")), "{log}");
        let create =
            "kafka-topics --bootstrap-server localhost:9092 --create --topic a 2>&1 || true";
        let said = shell(docker, &node, create);
        let expected = if is_open {
            "Created topic a"
        } else {
            "Authorization"
        };
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn a_volume_of_another_image_that_stays_unused_is_named() {
    let Some(docker) = docker() else { return };
    for (point, log_dirs, advice) in [
        ("/var/lib/redpanda/data", "", Some("Redpanda's files")),
        ("/var/lib/redpanda", "", Some("Redpanda's files")),
        ("/kafka", "", Some("KAFKA_LOG_DIRS")),
        ("/var/lib/kafka/data", "/tmp/logs", None),
        ("/var/lib/kafka", "/var/lib/kafka/logs", None),
    ] {
        let arguments = format!("-v {point} -e KAFKA_LOG_DIRS={log_dirs} {MINIMAL}");
        let log = until_logged(docker, &start(docker, "passed-over", &arguments), RUNNING);
        let unused = format!("the volume at {point} is not used");
        assert_eq!(log.contains(&unused), advice.is_some(), "{log}");
        assert!(advice.is_none_or(|advice| log.contains(advice)), "{log}");
    }
}

/// As in Docker Swarm, where the other nodes have no names until they are healthy.
#[test]
fn a_variable_makes_a_node_healthy_while_it_waits_for_the_quorum() {
    let Some(docker) = docker() else { return };
    for http in ["0.0.0.0:9644", ""] {
        let arguments = format!(
            "-e HIGHWATER_HEALTH_CHECK=live -e KAFKA_HTTP_LISTENERS={http} -e KAFKA_NODE_ID=1 \
             -e KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093,2@localhost:9094,3@localhost:9095 \
             -e KAFKA_PROCESS_ROLES=broker,controller -e KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 {DEBIAN}"
        );
        let node = start(docker, "alive", &arguments);
        docker.until_healthy(node.name);
        let script = "check='highwater health --container --timeout-ms 500'
            HIGHWATER_HEALTH_CHECK= $check || echo not ready
            $check --caught-up || echo not caught up";
        assert_eq!(shell(docker, &node, script), "not ready\nnot caught up\n");

        let without_a_node = format!("run --rm {arguments} health --container");
        let refused = docker
            .run(&Vec::from_iter(without_a_node.split_whitespace()))
            .unwrap_err();
        assert!(
            refused.to_string().contains("Connection refused"),
            "{refused}"
        );
    }
    let refused = docker
        .run(&["run", "--rm", "-e", "HIGHWATER_HEALTH_CHECK=yes", MINIMAL])
        .unwrap_err();
    assert!(refused.to_string().contains("live or ready"), "{refused}");
}
