//! The manual's command that adds Prometheus and Grafana to the three brokers.
//!
//! No image can be pulled, so two are made under the names that the compose file asks for. One has Debian's Prometheus.
//! Grafana has no package, and its stand-in only shows what is mounted.

use std::fs;
use std::process::Command;
use std::time::Duration;

use compat_tests::cache::{run, workspace_root};
use compat_tests::process::eventually;
use serde_json::Value;

use crate::daemon::{BASE, Docker, LIMIT};

const FILES: [&str; 5] = [
    "compose",
    "-f",
    "compose.yaml",
    "-f",
    "monitoring/compose.yaml",
];

/// Runs the command beside a cluster of `compose.yaml` that is up, checks what it has started, and removes that again.
pub(crate) fn watches_every_node(docker: &Docker, nodes: &[&str]) {
    let prometheus = r#"COPY prometheus /bin/
        ENTRYPOINT ["/bin/prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]"#;
    build_stand_in(docker, "prom/prometheus:", &["prometheus"], prometheus);
    build_stand_in(
        docker,
        "grafana/grafana:",
        &[],
        "CMD sleep infinity\nSTOPSIGNAL SIGKILL",
    );

    let manual = fs::read_to_string(workspace_root().join("docs/monitoring.md")).unwrap();
    let command = manual
        .lines()
        .find(|line| line.starts_with("docker compose "));
    let mut shell = docker.command("sh");
    shell.args(["-c", command.unwrap()]);
    run(shell.current_dir(docker.compose_folder())).unwrap();

    let ask = |path: &str| -> Option<Value> {
        let url = format!("http://127.0.0.1:9090/api/v1/{path}");
        let answer = run(docker
            .command("curl")
            .args(["-sSf", "--noproxy", "*", &url]));
        serde_json::from_str(&answer.ok()?).ok()
    };
    eventually(2 * LIMIT, "Prometheus has scraped every node", || {
        std::thread::sleep(Duration::from_millis(500));
        let scraped = ask("query?query=highwater_build_info")?["data"]["result"].to_string();
        let has = |node: &&str| scraped.contains(&format!("\"{node}:9644\""));
        nodes.iter().all(has).then_some(())
    });
    assert!(ask("rules").unwrap().to_string().contains("NodeDown"));

    let compose = |arguments: &[&str]| {
        let mut command = docker.docker(&FILES);
        run(command.args(arguments).current_dir(docker.compose_folder())).unwrap()
    };
    // Docker mounts an empty folder in place of a file that is missing.
    let mounted = "cd /etc/grafana/provisioning && cat datasources/*.yml dashboards/*.yml \
                   $GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH && getent hosts prometheus";
    let shown = compose(&["exec", "-T", "grafana", "sh", "-c", mounted]);
    for part in [
        "url: http://prometheus:9090",
        "path: /etc/grafana/dashboards",
        "\"panels\"",
    ] {
        assert!(shown.contains(part), "no {part}");
    }

    compose(&["rm", "--force", "--stop", "prometheus", "grafana"]);
    docker
        .run(&["volume", "rm", "highwater_prometheus"])
        .unwrap();
}

/// Builds the image of the compose file whose name begins with `name`, from the base and these `steps` of a Dockerfile.
/// The steps may copy `programs` of this machine.
fn build_stand_in(docker: &Docker, name: &str, programs: &[&str], steps: &str) {
    let file = fs::read_to_string(docker.compose_folder().join(FILES[4])).unwrap();
    let tag = file.split_whitespace().find(|word| word.starts_with(name));
    let context = tempfile::tempdir().unwrap();
    let dockerfile = format!("FROM {BASE}\n{steps}\n");
    fs::write(context.path().join("Dockerfile"), dockerfile).unwrap();
    for program in programs {
        let path = run(Command::new("sh").args(["-c", "command -v $0", program])).unwrap();
        fs::copy(path.trim(), context.path().join(program)).unwrap();
    }
    let mut build = docker.docker(&["build", "--tag", tag.unwrap()]);
    run(build.arg(context.path())).unwrap();
}
