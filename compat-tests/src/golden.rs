//! Answers of Apache Kafka, recorded in `compat-tests/golden` so that a test need not start it.
//!
//! A file has two header lines (the version that answered, a checksum of the rest), then a `## question` line before
//! each answer. Where `BROKER` selects Apache Kafka it is asked in place of the file, and `compat-tests/golden/record`
//! writes what it answers.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, ensure};

use crate::apache_kafka::VERSION;
use crate::broker::BrokerKind;
use crate::cache::{digest, workspace_root};
use crate::each_broker::selected_brokers;
use crate::java_tools;

const BEFORE_QUESTION: &str = "\n## ";
const HINT: &str = "run compat-tests/golden/record";

/// Answers by question.
pub type Answers = BTreeMap<String, String>;

/// One golden file, used by one test.
#[derive(Debug)]
pub struct Golden {
    path: PathBuf,
    recorded: Mutex<Answers>,
}

impl Golden {
    /// The file `compat-tests/golden/NAME.txt`.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self {
            path: workspace_root().join(format!("compat-tests/golden/{name}.txt")),
            recorded: Mutex::default(),
        }
    }

    /// All recorded answers, or those of `ask` where `BROKER` selects Apache Kafka.
    ///
    /// # Errors
    /// When the file is missing, was edited, comes from another version than [`VERSION`], or cannot be written.
    pub fn answers(&self, ask: impl FnOnce() -> Answers) -> Result<Answers> {
        if !selected_brokers().contains(&BrokerKind::ApacheKafka) {
            let read = || parse(&fs::read_to_string(&self.path)?);
            return read().with_context(|| format!("cannot use {}: {HINT}", self.path.display()));
        }
        let answers = ask();
        if std::env::var_os("HIGHWATER_RECORD").is_some() {
            self.record(&answers)?;
        }
        Ok(answers)
    }

    /// As [`answers`](Self::answers), for one question.
    ///
    /// # Errors
    /// As there, and when the file does not have the question.
    pub fn answer(&self, question: &str, ask: impl FnOnce() -> String) -> Result<String> {
        self.answers(|| [(question.to_owned(), ask())].into())?
            .remove(question)
            .with_context(|| format!("{} lacks `{question}`: {HINT}", self.path.display()))
    }

    fn record(&self, answers: &Answers) -> Result<()> {
        ensure!(
            selected_brokers() == [BrokerKind::ApacheKafka],
            "recording needs BROKER=kafka"
        );
        // The version is what the jars report, not what they are expected to be.
        let version = java_tools::run("topics", &["--version"], b"")?.out;
        let mut recorded = self.recorded.lock().unwrap_or_else(PoisonError::into_inner);
        recorded.extend(answers.clone());
        let text = render(version.trim(), &recorded);
        ensure!(
            parse(&text)? == *recorded,
            "an answer has a line that begins with ##"
        );
        Ok(fs::write(&self.path, text)?)
    }
}

fn header(version: &str, body: &str) -> String {
    let checksum = digest([body.as_bytes()]);
    format!("# Recorded from Apache Kafka {version}\n# Do not edit; checksum {checksum}\n")
}

fn render(version: &str, answers: &Answers) -> String {
    let section = |(question, answer)| format!("{BEFORE_QUESTION}{question}\n{answer}\n");
    let body: String = answers.iter().map(section).collect();
    header(version, &body) + &body
}

fn parse(text: &str) -> Result<Answers> {
    let (found, body) = text.split_at(text.find(BEFORE_QUESTION).context("it has no answers")?);
    ensure!(
        found == header(VERSION, body),
        "it was edited, or does not come from Apache Kafka {VERSION}:\n{found}"
    );
    let sections = body.split(BEFORE_QUESTION).skip(1).map(|section| {
        let (question, answer) = section.strip_suffix('\n')?.split_once('\n')?;
        Some((question.to_owned(), answer.to_owned()))
    });
    sections
        .collect::<Option<_>>()
        .context("a question has no answer")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> Answers {
        [("empty", ""), ("lines", "one\n\ntwo\n")]
            .map(|(question, answer)| (question.to_owned(), answer.to_owned()))
            .into()
    }

    #[test]
    fn answers_are_read_as_they_were_written() {
        assert_eq!(parse(&render(VERSION, &example())).unwrap(), example());
    }

    #[test]
    fn another_version_an_edit_and_an_empty_file_are_refused() {
        parse(&render("3.9.0", &example())).unwrap_err();
        parse(&render(VERSION, &example()).replace("two", "too")).unwrap_err();
        parse("").unwrap_err();
    }

    #[test]
    fn maven_fetches_the_version_that_the_files_name() {
        let pom = include_str!("../clients/java/pom.xml");
        let artifacts: Vec<_> = pom.split("<groupId>org.apache.kafka<").skip(1).collect();
        assert!(!artifacts.is_empty());
        for artifact in artifacts {
            let (_, version) = artifact.split_once("<version>").unwrap();
            assert!(version.starts_with(&format!("{VERSION}<")), "{artifact}");
        }
    }
}
