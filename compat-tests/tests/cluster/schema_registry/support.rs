//! Clusters with a registry on each broker, and the calls that most tests make.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use compat_tests::cache::workspace_root;
use compat_tests::cluster::{Cluster, ClusterOptions, Shape};
use compat_tests::http::{HttpClient, Response, client_on};
use compat_tests::own_tools;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::Connection;
use serde_json::{Value, json};

pub(super) const TOPIC: &str = "_schemas";
pub(super) const LISTENERS: &str = "schema.registry.listeners";
pub(super) const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
pub(super) const COMPACTED: (&str, &str) = ("cleanup.policy", "compact");
pub(super) const BROKERS: [i32; 3] = [1, 2, 3];

pub(super) fn free_address() -> SocketAddr {
    ([127, 0, 0, 1], free_port().unwrap()).into()
}

pub(super) fn one_broker() -> ClusterOptions {
    ClusterOptions::with_defaults(Shape::Combined(1))
        .set("offsets.topic.replication.factor", 1)
        .set(LISTENERS, free_address())
}

/// One broker with 256 MiB.
pub(super) fn small_broker() -> ClusterOptions {
    one_broker().with_memory_mib(1, 256)
}

pub(super) fn three_brokers() -> ClusterOptions {
    let listen = |options: ClusterOptions, id| options.set_on(id, LISTENERS, free_address());
    BROKERS.into_iter().fold(ClusterOptions::new(), listen)
}

/// A file in `compat-tests/schema-registry`.
pub(super) fn fixture(name: &str) -> PathBuf {
    workspace_root()
        .join("compat-tests/schema-registry")
        .join(name)
}

/// Runs a program, which must succeed, and returns its standard output.
#[track_caller]
pub(super) fn output(program: Command, input: &str) -> String {
    let run = own_tools::output(program, input.as_bytes()).unwrap();
    assert_eq!(run.status, 0, "{}{}", run.out, run.err);
    run.out
}

/// Runs one of Highwater's tools, whose name and arguments are separated by spaces.
#[track_caller]
pub(super) fn tool(cluster: &Cluster, line: &str) -> String {
    let mut words = line.split(' ');
    let mut program = own_tools::command(words.next().unwrap()).unwrap();
    program
        .args(words)
        .args(["--bootstrap-server", &cluster.bootstrap()]);
    output(program, "")
}

/// The request for an Avro schema. Schemas with different labels have different ids, and are compatible.
pub(super) fn labelled(label: &str) -> String {
    request("AVRO", &labelled_text(label))
}

/// The text that the registry stores for [`labelled`].
pub(super) fn labelled_text(label: &str) -> String {
    format!(r#"{{"type":"record","name":"R","doc":"{label}","fields":[]}}"#)
}

pub(super) fn request(format: &str, text: &str) -> String {
    json!({"schemaType": format, "schema": text}).to_string()
}

pub(super) fn registration(subject: &str) -> String {
    format!("POST /subjects/{subject}/versions")
}

/// Asserts that a response is Confluent's error with this code, and that its message contains `cause`.
#[track_caller]
pub(super) fn assert_refused(response: &Response, code: u16, cause: &str) {
    let status = if code < 1000 { code } else { code / 100 };
    assert_eq!(response.status, status, "{:.500}", response.body);
    assert_eq!(
        response.header("Content-Type"),
        Some(MEDIA_TYPE),
        "{response:?}"
    );
    let error: Value = serde_json::from_str(&response.body).unwrap();
    assert_eq!(error["error_code"], code, "{error}");
    assert!(
        error["message"].as_str().unwrap().contains(cause),
        "{error}"
    );
}

/// The registry of one broker. Each call opens a new connection, so the value stays usable after a restart.
#[derive(Clone, Copy)]
pub(super) struct Registry(pub(super) SocketAddr);

impl Registry {
    /// Waits until the registry listens, which may be a moment after its broker does.
    #[track_caller]
    pub(super) fn of(cluster: &Cluster, id: i32) -> Self {
        let listener = cluster.node(id).unwrap().property(LISTENERS).unwrap();
        let registry = Self(listener.trim_start_matches("https://").parse().unwrap());
        eventually(Cluster::PATIENCE, "the registry listens", || {
            registry.try_connect().ok()
        });
        registry
    }

    pub(super) fn of_each(cluster: &Cluster) -> [Self; 3] {
        BROKERS.map(|id| Self::of(cluster, id))
    }

    pub(super) fn url(self) -> String {
        format!("http://{}", self.0)
    }

    pub(super) fn try_connect(self) -> Result<HttpClient> {
        let connection = Connection::open(self.0)?;
        connection
            .stream()
            .set_read_timeout(Some(Cluster::PATIENCE))?;
        client_on(connection)
    }

    #[track_caller]
    pub(super) fn connect(self) -> HttpClient {
        self.try_connect().unwrap()
    }

    #[track_caller]
    pub(super) fn call(self, route: &str, body: &str) -> Response {
        self.connect().call(route, body).unwrap()
    }

    /// The answer to a call that must succeed.
    #[track_caller]
    pub(super) fn ok(self, route: &str, body: &str) -> Value {
        self.call(route, body).json().expect(route)
    }

    #[track_caller]
    pub(super) fn get(self, path: &str) -> Value {
        self.ok(&format!("GET {path}"), "")
    }

    /// Repeats a call until it gets this status, for a change of metadata that the broker may not have seen yet.
    #[track_caller]
    pub(super) fn wait_for_status(self, status: u16, route: &str, body: &str) -> Response {
        eventually(Cluster::PATIENCE, &format!("{route} gets {status}"), || {
            Some(self.call(route, body)).filter(|response| response.status == status)
        })
    }

    /// Registers the [`labelled`] schema under a subject of the same name, and returns its id.
    #[track_caller]
    pub(super) fn register(self, label: &str) -> i64 {
        self.ok(&registration(label), &labelled(label))["id"]
            .as_i64()
            .unwrap()
    }

    #[track_caller]
    pub(super) fn delete_permanently(self, subject: &str) {
        self.ok(&format!("DELETE /subjects/{subject}"), "");
        self.ok(&format!("DELETE /subjects/{subject}?permanent=true"), "");
    }
}
