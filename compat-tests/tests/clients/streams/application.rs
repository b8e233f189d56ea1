//! A running `Streams.java`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use compat_tests::apache_kafka;
use compat_tests::clients::java_classes;
use compat_tests::process::{eventually, poll};
use serde::Deserialize;

use super::{APPLICATION, TOPIC};
use crate::support::LIMIT;

/// The last count of each key.
pub(super) type Counts = BTreeMap<String, i64>;

/// What interactive queries tell about a key: the ports in `application.server` of the active instance and of the
/// standbys, and its count in the store of the instance that was asked.
pub(super) type Sighting = (i32, Vec<i32>, Option<i64>);

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Line {
    Count(String, i64),
    Look(Vec<Sighting>),
}

/// One instance, killed when dropped.
pub(super) struct Application {
    child: Child,
    counts: Arc<Mutex<Counts>>,
    looks: Receiver<Vec<Sighting>>,
    reader: Option<JoinHandle<()>>,
    errors: tempfile::NamedTempFile,
}

impl Application {
    pub(super) fn start(bootstrap: &str, state: &Path, settings: &[&str]) -> Self {
        let errors = tempfile::NamedTempFile::new().unwrap();
        let mut child = apache_kafka::java(256, &[&java_classes().unwrap()])
            .unwrap()
            .args(["Streams", bootstrap, APPLICATION, TOPIC])
            .arg(state)
            .args(settings)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(errors.path()).unwrap())
            .spawn()
            .unwrap();
        let counts = Arc::new(Mutex::new(Counts::new()));
        let output = BufReader::new(child.stdout.take().unwrap());
        let (shared, (sender, looks)) = (Arc::clone(&counts), channel());
        let reader = std::thread::spawn(move || {
            let lines = output.lines().map_while(Result::ok);
            for line in lines.filter(|line| line.starts_with('{')) {
                match serde_json::from_str(&line).expect(&line) {
                    Line::Count(key, count) => drop(shared.lock().unwrap().insert(key, count)),
                    Line::Look(keys) => drop(sender.send(keys)),
                }
            }
        });
        Self {
            child,
            counts,
            looks,
            reader: Some(reader),
            errors,
        }
    }

    pub(super) fn counts(&self) -> Counts {
        self.counts.lock().unwrap().clone()
    }

    /// Waits until the counts of the ten keys are as they should be, and gives them.
    #[track_caller]
    pub(super) fn until_counted(&self, what: &str, holds: impl Fn(&str, i64) -> bool) -> Counts {
        until_counted_by(&[self], what, holds)
    }

    pub(super) fn tell(&self, step: &str) {
        let mut input = self.child.stdin.as_ref().expect("it is open");
        writeln!(input, "{step}").expect("the instance runs");
    }

    /// The ten keys, or none amid a rebalance.
    pub(super) fn look(&self) -> Vec<Sighting> {
        self.tell("look");
        self.looks.recv_timeout(LIMIT).expect("the instance runs")
    }

    /// Waits for its end, and gives its last counts too.
    #[track_caller]
    pub(super) fn until_ended(mut self) -> (ExitStatus, Counts) {
        let status = eventually(LIMIT, "it ends", || self.child.try_wait().unwrap());
        self.reader.take().unwrap().join().unwrap();
        (status, self.counts())
    }

    /// Lets it leave its group, and gives its last counts.
    #[track_caller]
    pub(super) fn end(mut self) -> Counts {
        drop(self.child.stdin.take());
        let errors = self.errors.reopen().unwrap();
        let (status, counts) = self.until_ended();
        assert!(
            status.success(),
            "{status}: {:?}",
            std::io::read_to_string(errors)
        );
        counts
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        if std::thread::panicking() {
            let errors = std::fs::read_to_string(self.errors.path());
            eprintln!("on its stderr:\n{}", errors.unwrap_or_default());
        }
    }
}

/// As [`Application::until_counted`], with the highest count that one of the instances has for each key.
#[track_caller]
pub(super) fn until_counted_by(
    instances: &[&Application],
    what: &str,
    holds: impl Fn(&str, i64) -> bool,
) -> Counts {
    let counts = || {
        let mut highest = Counts::new();
        for (key, count) in instances.iter().flat_map(|instance| instance.counts()) {
            let known = highest.entry(key).or_default();
            *known = count.max(*known);
        }
        highest
    };
    let is_done = |counts: &Counts| {
        let mut counted = counts.iter();
        counts.len() == 10 && counted.all(|(key, count)| holds(key, *count))
    };
    let done = poll(LIMIT, || Some(counts()).filter(is_done));
    done.unwrap_or_else(|| panic!("not {what}: {:?}", counts()))
}
