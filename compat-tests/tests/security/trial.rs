//! The command `secure` of the client programs; see `clients/README.md`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Child;
use std::sync::{Mutex, PoisonError};

use compat_tests::clients::Client;
use compat_tests::java_tools;
use compat_tests::process::poll;
use compat_tests::security::Access;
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

    fn line(&self) -> String {
        serde_json::to_string(self).unwrap() + "\n"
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

/// Runs the trials one after the other, each with its own limit of time.
fn run(client: Client, trials: &[Trial]) -> Vec<Outcome> {
    if client == Client::Java {
        return trials.iter().map(run_in_kept_jvm).collect();
    }
    let mut program = Program::start(client, trials);
    (0..trials.len()).map(|i| program.outcome(i)).collect()
}

/// Trials take turns, so that one JVM is started and warmed.
fn run_in_kept_jvm(trial: &Trial) -> Outcome {
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let run = java_tools::run_client_with_input(&["secure"], trial.line().as_bytes());
    let run = run.unwrap_or_else(|error| panic!("{trial:?}: {error:#}"));
    serde_json::from_str(&run.out).unwrap_or_else(|_| panic!("{trial:?}: {run:?}"))
}

/// A client's process, ended when dropped.
struct Program {
    child: Child,
    folder: TempDir,
}

impl Program {
    fn start(client: Client, trials: &[Trial]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = |name| folder.path().join(name);
        fs::write(
            file("in"),
            String::from_iter(trials.iter().map(Trial::line)),
        )
        .unwrap();
        let mut command = client.command().unwrap_or_else(|error| panic!("{error:#}"));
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

    fn has_ended(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// Waits for the outcome of the trial with this number.
    fn outcome(&mut self, number: usize) -> Outcome {
        let found = poll(LIMIT, || {
            let has_ended = self.has_ended();
            let printed = self.printed("out");
            let line = printed.lines().nth(number);
            let outcome = line.and_then(|line| serde_json::from_str(line).ok());
            (has_ended || outcome.is_some()).then_some(outcome)
        });
        let found = found.flatten();
        found.unwrap_or_else(|| {
            panic!(
                "no outcome {number}:\n{}{}",
                self.printed("out"),
                self.printed("err")
            )
        })
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// A trial that goes on until it is stopped.
pub(crate) struct Load {
    program: Program,
    folder: TempDir,
}

impl Load {
    pub(crate) fn start(client: Client, trial: Trial) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let stop_file = Some(folder.path().join("stop"));
        let program = Program::start(client, &[Trial { stop_file, ..trial }]);
        Self { program, folder }
    }

    #[track_caller]
    pub(crate) fn assert_running(&mut self) {
        assert!(!self.program.has_ended(), "{:?}", self.program.outcome(0));
    }

    pub(crate) fn stop(mut self) -> Outcome {
        fs::write(self.folder.path().join("stop"), "").unwrap();
        self.program.outcome(0)
    }
}
