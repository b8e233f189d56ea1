//! The switches of the schema registry in the image and beside the compose files.

use compat_tests::cache::run;

use crate::daemon::{Container, Docker, MINIMAL, Project, second_docker};

/// Registers a schema through a published port, under the host name that another container would use.
fn register(docker: &Docker, port: u16) {
    let mut curl = docker.command("curl");
    curl.args(["-sS", "--noproxy", "*", "-H", "Host: kafka:8081"])
        .args(["-H", "Content-Type: application/json"])
        .args(["-d", r#"{"schema": "\"int\""}"#])
        .arg(format!("http://127.0.0.1:{port}/subjects/s{port}/versions"));
    let answer = run(&mut curl).unwrap();
    assert!(answer.contains(r#""id":1"#), "{answer}");
}

#[test]
fn the_flag_alone_serves_it_outside_the_container() {
    let Some(docker) = second_docker() else {
        return;
    };
    let _ports = docker.ports();
    let arguments = ["-p", "127.0.0.1:8081:8081", MINIMAL, "--schema-registry"];
    let container = Container::start(docker, "registry", &arguments);
    docker.until_healthy(container.name);
    register(docker, 8081);
    let log = String::from_utf8(docker.logs(container.name).stderr).unwrap();
    assert!(log.contains("change and delete schemas"), "{log}");
}

#[test]
fn only_the_second_compose_file_publishes_it() {
    let Some(docker) = second_docker() else {
        return;
    };
    let _ports = docker.ports();
    for (file, brokers) in [
        ("compose.single.yaml", &["kafka"][..]),
        ("compose.yaml", &["kafka1", "kafka2", "kafka3"]),
    ] {
        let project = Project::new(docker, file);
        assert!(!project.compose(&["config"]).unwrap().contains("8081"));
        let second = format!("schema-registry/{file}");
        project.compose(&["-f", &second, "up", "--detach"]).unwrap();
        brokers.iter().for_each(|name| docker.until_healthy(name));
        for port in (8081..).take(brokers.len()) {
            register(docker, port);
        }
        project.compose(&["kill"]).unwrap();
        project.down();
    }
}
