//! The command `secure` of the client programs; see `clients/README.md`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Child;

use compat_tests::clients::Client;
use compat_tests::process::eventually;
use compat_tests::security::Access;
use compat_tests::{java_tools, own_tools};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::admin;
use crate::secure_broker::{Listener, SecureBroker};
use crate::support::{LIMIT, unique};

/// A client writes to an empty topic and reads it in a group.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Trial {
    pub(crate) bootstrap: String,
    pub(crate) topic: String,
    pub(crate) group: String,
    #[serde(flatten)]
    pub(crate) access: Access,
    pub(crate) reauthentications: u32,
    pub(crate) stop_file: Option<PathBuf>,
    pub(crate) until_throttled: Option<&'static str>,
    pub(crate) by_delegation_token: bool,
    pub(crate) transactional_id: Option<String>,
}

impl Trial {
    /// With a topic and a group that `alice` may use.
    pub(crate) fn new(broker: &SecureBroker, listener: Listener, access: Access) -> Self {
        Self {
            bootstrap: broker.address(listener).to_string(),
            topic: unique("open"),
            group: unique("open"),
            access,
            ..Self::default()
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    /// So many were written, read once each, and committed.
    Records(i64),
    /// In the client's words.
    Error(String),
}

impl Outcome {
    /// Of a trial that ends after its first round.
    pub(crate) const ONE_ROUND: Self = Self::Records(3);

    pub(crate) fn is_error_with(&self, words: &str) -> bool {
        matches!(self, Self::Error(text) if text.contains(words))
    }
}

/// Creates the topics of the trials, and runs them.
pub(crate) fn run_on(broker: &SecureBroker, client: Client, trials: &[Trial]) -> Vec<Outcome> {
    let topics: Vec<&str> = trials.iter().map(|trial| trial.topic.as_str()).collect();
    admin::create_topics(&mut broker.admin(), &topics);
    run(client, trials)
}

/// Runs the trials one after the other in one process.
pub(crate) fn run(client: Client, trials: &[Trial]) -> Vec<Outcome> {
    let lines = trials
        .iter()
        .map(|trial| serde_json::to_string(trial).unwrap() + "\n");
    let input = lines.collect::<String>().into_bytes();
    let run = if client == Client::Java {
        java_tools::run_client_with_input(&["secure"], &input)
    } else {
        client.command().and_then(|mut command| {
            command.arg("secure");
            own_tools::output(command, &input)
        })
    };
    let run = run.unwrap_or_else(|error| panic!("{client:?}: {error:#}"));
    let outcomes: Vec<Outcome> = run
        .out
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect();
    assert_eq!(
        (run.status, outcomes.len()),
        (0, trials.len()),
        "{}\n{}",
        run.out,
        run.err
    );
    outcomes
}

/// A trial that goes on until it is stopped.
pub(crate) struct Load {
    child: Child,
    folder: TempDir,
}

impl Load {
    pub(crate) fn start(client: Client, trial: Trial) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = |name| folder.path().join(name);
        let trial = Trial {
            stop_file: Some(file("stop")),
            ..trial
        };
        fs::write(file("in"), serde_json::to_string(&trial).unwrap()).unwrap();
        let mut command = client.command().unwrap();
        command
            .arg("secure")
            .stdin(File::open(file("in")).unwrap())
            .stdout(File::create(file("out")).unwrap())
            .stderr(File::create(file("err")).unwrap());
        let child = command.spawn().unwrap();
        Self { child, folder }
    }

    fn printed(&self, output: &str) -> String {
        fs::read_to_string(self.folder.path().join(output)).unwrap()
    }

    #[track_caller]
    pub(crate) fn assert_running(&mut self) {
        let status = self.child.try_wait().unwrap();
        assert_eq!(
            status,
            None,
            "{}\n{}",
            self.printed("out"),
            self.printed("err")
        );
    }

    pub(crate) fn stop(mut self) -> Outcome {
        fs::write(self.folder.path().join("stop"), "").unwrap();
        eventually(LIMIT, "the load ends", || self.child.try_wait().unwrap());
        serde_json::from_str(&self.printed("out"))
            .unwrap_or_else(|_| panic!("{}", self.printed("err")))
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
