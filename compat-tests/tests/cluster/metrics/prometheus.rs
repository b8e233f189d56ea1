//! A Prometheus that scrapes the nodes of a test, with the project's alerts.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use compat_tests::cluster::Cluster;
use compat_tests::process::{ManagedProcess, eventually, free_port, poll};
use regex::Regex;
use serde_json::Value;
use tempfile::TempDir;

use super::page::get;

/// A file of `docker/monitoring`.
pub(super) fn shipped(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../docker/monitoring")
        .join(name)
}

/// The labels that tell clusters of one job apart: each with the dashboard's variable for it, and its value here.
const CLUSTER: [(&str, &str, &str); 3] = [
    ("env", "$env", "test"),
    ("namespace", "$namespace", "shop"),
    ("app_kubernetes_io_instance", "$release", "kafka"),
];

#[test]
fn every_panel_of_the_dashboard_shows_one_cluster() {
    let dashboard = fs::read_to_string(shipped("dashboard.json")).unwrap();
    let (_, panels) = dashboard.split_once(r#""panels""#).unwrap();
    let selectors = panels.matches("$job").count();
    assert!(selectors > 30);
    for (_, variable, _) in CLUSTER {
        assert_eq!(panels.matches(variable).count(), selectors, "{variable}");
    }
}

pub(super) struct Prometheus {
    process: ManagedProcess,
    port: u16,
    _folder: TempDir,
}

impl Prometheus {
    /// Scrapes these ports, and evaluates the alerts every second. No alert waits longer than that before it fires,
    /// and no record longer before it counts as lag.
    ///
    /// A scrape may take as long as its interval. A node waits for a second for each of two kinds of answer from a broker
    /// that is down, so the interval has to be longer than that.
    pub(super) fn start(targets: impl Iterator<Item = u16>) -> Self {
        let folder = tempfile::Builder::new()
            .prefix("compat-prometheus-")
            .tempdir()
            .unwrap();
        let at = |name| folder.path().join(name);
        let alerts = fs::read_to_string(shipped("alerts.yml")).unwrap();
        let alerts = alerts.replace("[5m])) > 5 * 60", "[5m])) > 1");
        let wait = Regex::new(r"(?m)^( +for:) .*$").unwrap();
        fs::write(at("alerts.yml"), &*wait.replace_all(&alerts, "$1 1s")).unwrap();
        let targets = Vec::from_iter(targets.map(|port| format!("127.0.0.1:{port}")));
        let labels = CLUSTER.map(|(label, _, value)| format!("{label}: {value}"));
        let labels = labels.join(", ");
        let config = format!(
            "global: {{scrape_interval: 3s, evaluation_interval: 1s}}\n\
             rule_files: [alerts.yml]\n\
             scrape_configs: [{{job_name: highwater, static_configs: [{{targets: {targets:?}, labels: {{{labels}}}}}]}}]\n"
        );
        fs::write(at("prometheus.yml"), config).unwrap();
        let port = free_port().unwrap();
        let mut command = Command::new("prometheus");
        command
            .current_dir(folder.path())
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"])
            .arg(format!("--web.listen-address=127.0.0.1:{port}"));
        let process = ManagedProcess::spawn(command, &at("log"), folder.path()).unwrap();
        let is_ready = poll(Cluster::PATIENCE, || get(port, "/-/ready").ok()).is_some();
        assert!(is_ready, "{}", process.log());
        Prometheus {
            process,
            port,
            _folder: folder,
        }
    }

    fn ask(&self, path: &str) -> Value {
        let answer = get(self.port, path)
            .unwrap_or_else(|error| panic!("{path}: {error}\n{}", self.process.log()));
        serde_json::from_str::<Value>(&answer).unwrap()["data"].take()
    }

    /// The series of a query's result. It may name the cluster by the dashboard's variables.
    pub(super) fn query(&self, query: &str) -> Vec<Value> {
        let mut query = query.to_owned();
        for (_, variable, value) in CLUSTER {
            query = query.replace(variable, value);
        }
        let encoded = String::from_iter(query.bytes().map(|byte| format!("%{byte:02X}")));
        let data = self.ask(&format!("/api/v1/query?query={encoded}"));
        data["result"].as_array().unwrap().clone()
    }

    /// Waits until a query has a result.
    #[track_caller]
    pub(super) fn wait_for(&self, query: &str) -> Vec<Value> {
        eventually(Cluster::PATIENCE, query, || {
            Some(self.query(query)).filter(|result| !result.is_empty())
        })
    }

    /// The names of all alerts.
    pub(super) fn alerts(&self) -> BTreeSet<String> {
        let data = self.ask("/api/v1/rules");
        let rules = data["groups"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|group| group["rules"].as_array().unwrap());
        rules
            .map(|rule| rule["name"].as_str().unwrap().to_owned())
            .collect()
    }
}
