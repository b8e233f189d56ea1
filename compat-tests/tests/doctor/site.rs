//! A test cluster of three brokers whose broker 2 leads `orders`, and an operator who does what the doctor says.

use std::process::{Child, Command, Stdio};

use compat_tests::doctor::{Diagnosis, Doctor};
use compat_tests::http::HttpClient;
use compat_tests::process::{printed_lines, wait_for_exit};
use compat_tests::{highwater, own_tools};
use serde_json::{Value, json};

pub(crate) struct Site {
    /// It ends when its standard input closes, also if a test panics.
    process: Child,
    control: String,
    pub(crate) bootstrap: String,
    pub(crate) doctor: Doctor,
}

/// All that the doctor has said, as one text.
pub(crate) fn said(diagnosis: &Diagnosis) -> String {
    json!([diagnosis.findings, diagnosis.not_asked, diagnosis.notes]).to_string()
}

impl Site {
    pub(crate) fn start(overrides: &[&str]) -> Self {
        let mut process = Command::new(highwater::binary().unwrap())
            .args(["test-cluster", "--brokers=3", "--log=error"])
            .args(
                overrides
                    .iter()
                    .map(|setting| format!("--override={setting}")),
            )
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = printed_lines(process.stdout.take().unwrap(), "the test cluster");
        let ready: Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
        let [bootstrap, url] =
            ["bootstrap_servers", "control_url"].map(|key| ready[key].as_str().unwrap());
        Self {
            process,
            control: url.split('/').nth(2).unwrap().to_owned(),
            bootstrap: bootstrap.to_owned(),
            doctor: Doctor::new(bootstrap),
        }
    }

    pub(crate) fn create_orders(&self, partitions: usize, replicas: usize, min_isr: usize) {
        let assignment = vec![["2", "3", "1"][..replicas].join(":"); partitions].join(",");
        self.run(&format!(
            "topics create orders -b HOST:PORT --replica-assignment {assignment} --config min.insync.replicas={min_isr}"
        ));
    }

    /// A call of the control API.
    pub(crate) fn try_call(&self, name: &str, arguments: &str) -> anyhow::Result<Value> {
        let mut control = HttpClient::connect(&self.control).unwrap();
        control
            .call(&format!("POST /api/{name}"), arguments)?
            .json()
    }

    #[track_caller]
    pub(crate) fn call(&self, name: &str, arguments: &str) -> Value {
        self.try_call(name, arguments).expect(name)
    }

    /// Runs `highwater` with the words of `line`, and returns what it prints.
    #[track_caller]
    pub(crate) fn run(&self, line: &str) -> String {
        self.run_with(line, "")
    }

    #[track_caller]
    pub(crate) fn run_with(&self, line: &str, input: &str) -> String {
        let line = line.replace("HOST:PORT", &self.bootstrap);
        let words = Vec::from_iter(line.split(' '));
        let run = own_tools::run(words[0], &words[1..], input.as_bytes()).unwrap();
        assert_eq!(run.status, 0, "{line}: {run:?}");
        run.out
    }

    /// Writes `value` to partition 0 with `acks=all`.
    #[track_caller]
    pub(crate) fn write(&self, value: &str) {
        self.run_with(
            "produce orders -b HOST:PORT --partition 0 -X acks=all",
            value,
        );
    }

    pub(crate) fn values(&self) -> Vec<String> {
        let records = self.call("records", r#"{"topic": "orders"}"#);
        let records = records["records"].as_array().unwrap().iter();
        records
            .map(|record| record["value"].as_str().unwrap_or_default().to_owned())
            .collect()
    }

    /// Waits until the doctor says all `words`, and returns what it has said.
    #[track_caller]
    pub(crate) fn until_said(&self, words: &[&str]) -> String {
        self.doctor
            .wait(&format!("{words:?} are said"), |diagnosis| {
                Some(said(diagnosis)).filter(|said| words.iter().all(|word| said.contains(word)))
            })
    }

    /// Runs the command that begins with `start` among what the doctor has `said`.
    #[track_caller]
    pub(crate) fn run_printed(&self, said: &str, start: &str) {
        let (_, rest) = said.split_once(&format!("highwater {start}")).expect(said);
        self.run(&format!("{start}{}", rest.split('"').next().unwrap()));
    }

    pub(crate) fn stop(mut self) {
        drop(self.process.stdin.take());
        assert!(wait_for_exit(&mut self.process, "the test cluster").success());
    }
}
