//! Runs `highwater doctor --json`, and waits for findings to come and go.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::own_tools;
use crate::process::poll;

/// The pause between attempts, each of which starts a process.
const INTERVAL: Duration = Duration::from_millis(500);

/// The command with its arguments. Its methods panic when they fail.
#[derive(Debug, Clone)]
pub struct Doctor {
    arguments: Vec<String>,
}

/// What the command prints.
#[derive(Debug, Deserialize)]
pub struct Diagnosis {
    pub findings: Vec<Value>,
    pub asked: Vec<i32>,
    /// The brokers that gave no report.
    pub not_asked: Vec<Value>,
    pub notes: Vec<String>,
    pub has_noted_problem: bool,
    pub facts: Vec<Value>,
}

impl Diagnosis {
    /// The first finding that has each of `words` in one of its fields.
    #[must_use]
    pub fn finding(&self, words: &[&str]) -> Option<&Value> {
        let mut findings = self.findings.iter();
        findings.find(|finding| words.iter().all(|word| mentions(finding, word)))
    }
}

fn mentions(value: &Value, word: &str) -> bool {
    match value {
        Value::String(text) => text.contains(word),
        Value::Array(values) => values.iter().any(|value| mentions(value, word)),
        Value::Object(fields) => fields.values().any(|value| mentions(value, word)),
        _ => false,
    }
}

impl Doctor {
    #[must_use]
    pub fn new(bootstrap: &str) -> Self {
        Self {
            arguments: ["--json", "-b", bootstrap].map(str::to_owned).into(),
        }
    }

    /// With further arguments, such as `--group` or a login.
    #[must_use]
    pub fn with(&self, arguments: &[&str]) -> Self {
        let mut doctor = self.clone();
        let arguments = arguments.iter().map(|&argument| argument.to_owned());
        doctor.arguments.extend(arguments);
        doctor
    }

    /// Runs the command once, and checks that its exit status fits its output.
    #[must_use]
    #[track_caller]
    pub fn ask(&self) -> Diagnosis {
        let arguments = Vec::from_iter(self.arguments.iter().map(String::as_str));
        let run = own_tools::run("doctor", &arguments, b"").expect("the command runs");
        let diagnosis: Diagnosis =
            serde_json::from_str(&run.out).unwrap_or_else(|error| panic!("{error}: {run:?}"));
        let is_well = diagnosis.findings.is_empty()
            && !diagnosis.has_noted_problem
            && (diagnosis.not_asked.iter()).all(|broker| broker["is_fenced"] == true);
        assert_eq!(run.status, i32::from(!is_well), "{run:?}");
        diagnosis
    }

    /// Waits for a finding with all of `words`.
    #[track_caller]
    pub fn wait_for(&self, words: &[&str]) -> Value {
        self.wait(&format!("a finding with {words:?}"), |diagnosis| {
            diagnosis.finding(words).cloned()
        })
    }

    /// Waits for one of the `notes` to have all of `words`.
    #[track_caller]
    pub fn wait_for_note(&self, words: &[&str]) {
        self.wait(&format!("a note with {words:?}"), |diagnosis| {
            let mut notes = diagnosis.notes.iter();
            (notes.any(|note| words.iter().all(|word| note.contains(word)))).then_some(())
        });
    }

    /// Waits until all brokers answer, and no finding has all of `words`.
    #[track_caller]
    pub fn wait_until_gone(&self, words: &[&str]) {
        self.wait(&format!("no finding with {words:?}"), |diagnosis| {
            (diagnosis.not_asked.is_empty() && diagnosis.finding(words).is_none()).then_some(())
        });
    }

    /// Checks that all brokers answer, and that there is no finding now.
    #[track_caller]
    pub fn assert_healthy(&self) {
        let diagnosis = self.ask();
        assert!(
            diagnosis.findings.is_empty() && diagnosis.not_asked.is_empty(),
            "{diagnosis:#?}"
        );
    }

    /// Checks that those brokers that answer have no finding now.
    #[track_caller]
    pub fn assert_no_finding(&self) {
        let diagnosis = self.ask();
        assert!(
            diagnosis.findings.is_empty() && !diagnosis.asked.is_empty(),
            "{diagnosis:#?}"
        );
    }

    /// Runs `work`, and checks that there is no finding meanwhile or afterwards.
    pub fn assert_no_finding_during<T>(&self, work: impl FnOnce() -> T) -> T {
        std::thread::scope(|scope| {
            let (_goes_on, ended) = channel::<()>();
            scope.spawn(move || {
                while ended.recv_timeout(2 * INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    self.assert_no_finding();
                }
            });
            let result = work();
            self.assert_no_finding();
            result
        })
    }

    /// Waits until `found` returns something.
    #[track_caller]
    pub fn wait<T>(&self, what: &str, found: impl Fn(&Diagnosis) -> Option<T>) -> T {
        let mut last = None;
        let attempt = || {
            if last.is_some() {
                std::thread::sleep(INTERVAL);
            }
            found(last.insert(self.ask()))
        };
        match poll(Cluster::PATIENCE, attempt) {
            Some(found) => found,
            None => panic!("not within {:?}: {what}\n{last:#?}", Cluster::PATIENCE),
        }
    }
}
