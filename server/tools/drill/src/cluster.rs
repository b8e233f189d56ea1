//! A `highwater test-cluster` process, and the calls that the drill makes to it.

use std::io::{BufRead as _, BufReader, Read as _, Seek as _};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use highwater_cluster_client::admin::{
    self, ClientProperties, Committer, KafkaError, REQUEST_TIMEOUT_MS, TopicPartition, requests,
};
use highwater_security::http_client::{self as http, StatusCode, Uri};
use highwater_storage::record_batch::RecordBatchBuilder;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::arguments::DrillArguments;
use crate::child::{Child, until_dropped_have_ended};
use crate::input::Record;
use crate::requests::Request;

const SETTINGS: [&str; 2] = [
    // The input may have old timestamps.
    "log.retention.ms=-1",
    // A busy machine must not add faults of its own. A killed broker is noticed by its closed connection.
    "broker.session.timeout.ms=120000",
];
/// Later versions name a topic by its id.
const PRODUCE_BY_NAME: RangeInclusive<i16> = 3..=12;
/// How often a call is sent whose connection ends without a response.
const EXCHANGE_ATTEMPTS: usize = 10;
/// How often, and at which interval, a query is tried while a leader or a coordinator is moving.
const QUERY_ATTEMPTS: u32 = 250;
const QUERY_INTERVAL: Duration = Duration::from_millis(100);

/// The line that the cluster prints when it is ready.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Addresses {
    pub(crate) bootstrap_servers: String,
    /// Requests to these addresses meet no faults, and are not logged.
    admin_servers: String,
    control_url: String,
    #[serde(default)]
    pub(crate) schema_registry_urls: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Partition {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) leader: Option<i32>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Group {
    pub(crate) group: String,
    pub(crate) stable: bool,
    pub(crate) members: Vec<Value>,
    pub(crate) offsets: Vec<Offset>,
}

/// A partition in a request or a group, with the offset that is given for it.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Offset {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: Option<i64>,
    /// The number of records in a Produce request, or in the response to a Fetch.
    pub(crate) records: Option<i64>,
}

pub(crate) struct Cluster {
    pub(crate) addresses: Addresses,
    admin: admin::Cluster,
    log: std::fs::File,
    _process: Child,
}

pub(crate) fn highwater() -> Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    // In a group of its own, Ctrl-C does not reach it before the drill has stopped the application.
    command.process_group(0);
    Ok(command)
}

/// Sends a request to the control API, and again if the connection ends without a whole response.
///
/// The cluster closes a connection whose request is late, or whose response is not read. Both happen when a busy machine
/// stalls the drill. A late request was not performed. Repeating any other at worst adds a fault, which a correct
/// application survives.
async fn exchange(method: &str, url: &Uri, body: &str) -> Result<http::Response, http::Error> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        let stream = http::connect(url, None).await?;
        let request = http::request(method, url);
        match http::exchange(stream, request, body.to_owned(), usize::MAX).await {
            Err(http::Error::Exchange(_)) if attempts < EXCHANGE_ATTEMPTS => {}
            outcome => return outcome,
        }
    }
}

impl Cluster {
    /// Starts three brokers, and fills topics from the files in `records`.
    pub(crate) async fn start(arguments: &DrillArguments, records: &[String]) -> Result<Self> {
        let mut command = highwater()?;
        command.args(["test-cluster", "--brokers=3"]);
        command.args(SETTINGS.map(|it| format!("--override={it}")));
        command.args(arguments.topic.iter().map(|it| format!("--topic={it}")));
        command.args(arguments.schemas.iter().map(|it| format!("--schemas={it}")));
        command.args(records.iter().map(|it| format!("--records={it}")));
        command.arg("--log=warn,highwater_assembly::initial=info");
        command.args(arguments.port.map(|it| format!("--port={it}")));
        let registry = arguments.schema_registry.map(Option::unwrap_or_default);
        command.args(registry.map(|port| format!("--schema-registry={port}")));
        for variable in ["STRICT", "KAFKA_TIMING", "LOG"] {
            command.env_remove(format!("HIGHWATER_{variable}"));
        }
        let mut log = tempfile::tempfile().context("cannot create a temporary file")?;
        until_dropped_have_ended().await;
        let mut process = Child::spawn(command.stderr(log.try_clone()?), None)?;
        let stdout = process.stdout.take().context("stdout is not piped")?;
        let line = tokio::task::spawn_blocking(|| BufReader::new(stdout).lines().next());
        let Some(line) = line.await?.transpose()? else {
            let mut text = String::new();
            log.rewind()?;
            log.read_to_string(&mut text)?;
            let cause = text.rsplit("highwater: ").next().unwrap_or_default();
            let cause = cause.trim().trim_start_matches("initial.records: ");
            bail!("cannot start a test cluster: {cause}");
        };
        let addresses: Addresses = serde_json::from_str(&line)?;
        let (servers, properties) = (&addresses.admin_servers, ClientProperties::default());
        Ok(Self {
            admin: admin::Cluster::new(servers, &properties, "highwater-drill")?,
            addresses,
            log,
            _process: process,
        })
    }

    /// What the cluster has said about its files of records.
    pub(crate) fn notes_on_files(&self) -> Result<Vec<String>> {
        // The cluster shares the file's position.
        let mut log = vec![0; self.log.metadata()?.len().try_into()?];
        self.log.read_exact_at(&mut log, 0)?;
        let note = |line: &str| Some(line.split_once("initial.records: ")?.1.to_owned());
        Ok(String::from_utf8_lossy(&log)
            .lines()
            .filter_map(note)
            .collect())
    }

    /// Makes a call of the control API, which is a GET if `body` is null. The inner error is a conflict.
    pub(crate) async fn attempt(&self, name: &str, body: Value) -> Result<Result<Value, String>> {
        let url: Uri = format!("{}/{name}", self.addresses.control_url).parse()?;
        let (method, body) = match body {
            Value::Null => ("GET", String::new()),
            body => ("POST", body.to_string()),
        };
        let silent = || format!("the test cluster has not answered the call {name}");
        let response = exchange(method, &url, &body).await.with_context(silent)?;
        let body: Value = serde_json::from_slice(&response.body).with_context(silent)?;
        let failure = || {
            let error = body["error"].as_str().unwrap_or_default();
            format!("the test cluster's call {name} failed: {error}")
        };
        match response.status {
            StatusCode::OK => Ok(Ok(body)),
            StatusCode::CONFLICT => Ok(Err(failure())),
            _ => bail!(failure()),
        }
    }

    pub(crate) async fn call(&self, name: &str, body: Value) -> Result<()> {
        let answer = self.attempt(name, body).await?;
        answer.map(drop).map_err(anyhow::Error::msg)
    }

    /// Returns the list `field` of a call's answer.
    pub(crate) async fn list<T: DeserializeOwned>(
        &self,
        name: &str,
        body: Value,
        field: &str,
    ) -> Result<Vec<T>> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match self.attempt(name, body.clone()).await? {
                Ok(mut answer) => return Ok(serde_json::from_value(answer[field].take())?),
                Err(conflict) if attempts == QUERY_ATTEMPTS => bail!(conflict),
                Err(_) => sleep(QUERY_INTERVAL).await,
            }
        }
    }

    pub(crate) async fn partitions(&self) -> Result<Vec<Partition>> {
        self.list("state", Value::Null, "partitions").await
    }

    pub(crate) async fn groups(&self) -> Result<Vec<Group>> {
        self.list("groups", Value::Null, "groups").await
    }

    /// The logged requests whose id is at least `first`.
    pub(crate) async fn requests(&self, first: u64) -> Result<Vec<Request>> {
        let name = format!("requests?from={first}");
        self.list(&name, Value::Null, "requests").await
    }

    /// What a `read_committed` consumer gets, by partition and offset.
    pub(crate) async fn records(&self, topic: &str) -> Result<Vec<Record>> {
        let body = json!({ "topic": topic });
        self.list("records", body, "records").await
    }

    /// Appends one batch, which must get the offset `expected`.
    pub(crate) async fn produce(
        &self,
        to: &TopicPartition,
        batch: RecordBatchBuilder,
        expected: i64,
    ) -> Result<()> {
        let partitions = self.partitions().await?;
        let is_it = |it: &&Partition| (&*it.topic, it.partition) == to.parts();
        let leader = partitions.iter().find(is_it).and_then(|it| it.leader);
        let leader = leader.with_context(|| format!("{to} has no leader"))?;
        let batches = [(to.partition, batch.build()?)];
        let request = requests::produce(&to.topic, batches, -1, REQUEST_TIMEOUT_MS);
        let written = self.admin.retry("produce", async || {
            let client = self.admin.client(leader).await?;
            let (_, response) = client
                .call_within(PRODUCE_BY_NAME, |_| request.clone())
                .await?;
            let mut results = (response.responses.iter()).flat_map(|it| &it.partition_responses);
            results.try_fold(-1, |_, it| {
                KafkaError::check(it.error_code, None).map(|()| it.base_offset)
            })
        });
        let offset = written.await.with_context(|| format!("cannot fill {to}"))?;
        ensure!(
            offset == expected,
            "{to} has records besides the input; the application must not write to a topic of --input"
        );
        Ok(())
    }

    /// Commits offset 0 of these partitions for a group that has no members.
    pub(crate) async fn commit_start(
        &self,
        group: &str,
        partitions: impl Iterator<Item = TopicPartition>,
    ) -> Result<()> {
        let offsets = partitions.map(|partition| (partition, 0)).collect();
        let committer = Committer {
            group: group.to_owned(),
            member_id: String::new(),
            generation: -1,
        };
        Ok(self.admin.commit(&committer, &offsets).await?)
    }

    pub(crate) async fn grow(&self, topic: &str, partitions: i32) -> Result<()> {
        let request = requests::create_partitions(&[(topic, None)], partitions, REQUEST_TIMEOUT_MS);
        let response = self.admin.call_controller("createPartitions", &request);
        for result in response.await?.results {
            KafkaError::check(result.error_code, result.error_message.as_deref())?;
        }
        Ok(())
    }

    /// Runs one of the binary's tools on this cluster, and returns the lines that it prints with `--json`.
    pub(crate) async fn tool(&self, words: &[&str]) -> Result<Vec<Value>> {
        let mut command = tokio::process::Command::from(highwater()?);
        command.args(words).kill_on_drop(true).stdin(Stdio::null());
        command.args(["--json", "-b", &self.addresses.admin_servers]);
        let output = command.output().await?;
        // The doctor exits with 1 if it has findings.
        ensure!(
            output.status.success() || !output.stdout.is_empty(),
            "highwater {} failed: {}",
            words.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        );
        let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        Ok(lines.collect::<Result<_, _>>()?)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_call_is_sent_again_if_its_connection_is_closed_but_not_for_ever() {
        for (closed, is_answered) in [(EXCHANGE_ATTEMPTS - 1, true), (EXCHANGE_ATTEMPTS, false)] {
            let server = TcpListener::bind("127.0.0.1:0").unwrap();
            let url = format!("http://{}/state", server.local_addr().unwrap());
            std::thread::spawn(move || {
                server.incoming().take(closed).for_each(drop);
                let (mut stream, _) = server.accept().unwrap();
                let mut lines = BufReader::new(&stream).lines();
                lines.find(|line| line.as_ref().unwrap().is_empty());
                let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
                stream.write_all(response).unwrap();
            });
            let response = exchange("GET", &url.parse().unwrap(), "").await;
            assert_eq!(response.is_ok(), is_answered);
        }
    }
}
