//! Drives a client's `transact` command step by step (`clients/README.md`).

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use compat_tests::clients::Client;
use compat_tests::raw::{Connection, code, group_id, topic_name};
use kafka_protocol::messages::OffsetFetchRequest;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;

use crate::support::{LIMIT, unique};

pub(crate) const COMMITTED: &str = "read_committed";
pub(crate) const UNCOMMITTED: &str = "read_uncommitted";

/// Longer than [`LIMIT`], so that no time-out ends a transaction in place of what is tested.
const TIMEOUT_MS: u32 = 600_000;

/// Each client has its own words for that.
fn says_fenced(error: &str) -> bool {
    let error = error.to_lowercase();
    ["fence", "epoch"].iter().any(|word| error.contains(word))
}

/// A running `transact`, killed when dropped.
pub(crate) struct Program {
    child: Child,
    answers: Receiver<Result<String, String>>,
    errors: tempfile::NamedTempFile,
    transcript: Vec<String>,
}

impl Program {
    pub(crate) fn of(client: Client, bootstrap: &str) -> Self {
        Self::start(client.command().unwrap(), bootstrap)
    }

    pub(crate) fn start(mut command: Command, bootstrap: &str) -> Self {
        let errors = tempfile::NamedTempFile::new().unwrap();
        let mut child = command
            .args(["transact", bootstrap])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(errors.path()).unwrap())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, answers) = channel();
        std::thread::spawn(move || {
            let mut lines = output.lines().map_while(Result::ok);
            lines.try_for_each(|line| match line.split_once(' ') {
                Some(("ok", value)) => sender.send(Ok(value.to_owned())),
                Some(("error", text)) => sender.send(Err(text.to_owned())),
                _ => Ok(()),
            })
        });
        Self {
            child,
            answers,
            errors,
            transcript: Vec::new(),
        }
    }

    #[track_caller]
    fn try_step(&mut self, words: &[&str]) -> Result<String, String> {
        let line = words.join(" ");
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
        let answer = self.answers.recv_timeout(LIMIT);
        self.transcript.push(format!("{line}: {answer:?}"));
        answer.expect(&line)
    }

    #[track_caller]
    pub(crate) fn step(&mut self, words: &[&str]) -> String {
        self.try_step(words).unwrap()
    }

    /// A step that must fail since the producer's epoch is over.
    #[track_caller]
    pub(crate) fn fenced(&mut self, words: &[&str]) {
        let error = self.try_step(words).unwrap_err();
        assert!(says_fenced(&error), "{error}");
    }

    /// A commit after the time-out must fail. Version 2 of the protocol takes it for a retry with the wrong result.
    #[track_caller]
    pub(crate) fn commits_too_late(&mut self, producer: &str) {
        let error = self.try_step(&["commit", producer]).unwrap_err();
        assert!(
            says_fenced(&error) || error.contains("invalid state"),
            "{error}"
        );
    }

    #[track_caller]
    pub(crate) fn init(&mut self, name: &str, id: &str) {
        self.step(&["init", name, id, &TIMEOUT_MS.to_string()]);
    }

    /// Makes a transactional producer and returns its name.
    #[track_caller]
    pub(crate) fn producer(&mut self, id: &str) -> String {
        let name = unique("producer");
        self.init(&name, id);
        name
    }

    /// Makes a consumer and returns its name.
    #[track_caller]
    pub(crate) fn member(&mut self, topic: &str, group: &str, isolation: &str) -> String {
        let name = unique("consumer");
        self.step(&["subscribe", &name, topic, group, isolation]);
        name
    }

    /// A consumer that reads `topic` from its start.
    #[track_caller]
    pub(crate) fn reader(&mut self, topic: &str, isolation: &str) -> String {
        self.member(topic, &unique("readers"), isolation)
    }

    /// Begins a transaction and writes `value` to each topic.
    #[track_caller]
    pub(crate) fn write(&mut self, producer: &str, topics: &[&str], value: &str) {
        self.step(&["begin", producer]);
        for topic in topics {
            self.step(&["send", producer, topic, value]);
        }
    }

    /// A whole transaction that writes `value` to each topic.
    #[track_caller]
    pub(crate) fn commit(&mut self, producer: &str, topics: &[&str], value: &str) {
        self.write(producer, topics, value);
        self.step(&["commit", producer]);
    }

    /// Leaves a transaction with one record to a short time-out, and returns the name of its producer.
    #[track_caller]
    pub(crate) fn abandon(&mut self, id: &str, topic: &str) -> String {
        // On a busy machine the time-out can come before the acknowledgement.
        for timeout_ms in ["3000", "10000", "60000"] {
            let name = unique("producer");
            self.step(&["init", &name, id, timeout_ms]);
            self.step(&["begin", &name]);
            if self.try_step(&["send", &name, topic, "abandoned"]).is_ok() {
                return name;
            }
        }
        panic!("no record was acknowledged");
    }

    /// The consumer's next records must have these values.
    #[track_caller]
    pub(crate) fn reads(&mut self, consumer: &str, values: &[&str]) {
        for value in values {
            assert_eq!(self.step(&["poll", consumer]), *value);
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        if std::thread::panicking() {
            let last = &self.transcript[self.transcript.len().saturating_sub(30)..];
            let errors = std::fs::read_to_string(self.errors.path()).unwrap_or_default();
            eprintln!(
                "the last steps:\n{}\non its stderr:\n{errors}",
                last.join("\n")
            );
        }
    }
}

/// A group's offset, for a consumer that requires a stable one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GroupOffset {
    Stable(i64),
    Pending,
    NoCoordinator,
}

/// The group's offset in partition 0, from that broker of `bootstrap` which coordinates it.
pub(crate) fn group_offset(bootstrap: &str, group: &str, topic: &str) -> GroupOffset {
    let topic = OffsetFetchRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partition_indexes(vec![0]);
    let request = OffsetFetchRequest::default()
        .with_group_id(group_id(group))
        .with_topics(Some(vec![topic]))
        .with_require_stable(true);
    let mut answers = bootstrap.split(',').map(|address| {
        let address: SocketAddr = address.parse().unwrap();
        Connection::open(address)
            .unwrap()
            .call(7, &request)
            .unwrap()
    });
    let Some(answer) = answers.find(|answer| answer.error_code == code::NONE) else {
        return GroupOffset::NoCoordinator;
    };
    let partition = &answer.topics[0].partitions[0];
    match partition.error_code {
        code::NONE => GroupOffset::Stable(partition.committed_offset),
        code::UNSTABLE_OFFSET_COMMIT => GroupOffset::Pending,
        other => panic!("error {other} for the offset of {group}"),
    }
}
