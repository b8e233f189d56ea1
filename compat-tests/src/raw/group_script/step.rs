//! The words and fields of one line. Each is taken once, so that a misspelt one is noticed.

use std::collections::{BTreeMap, VecDeque};
use std::str::FromStr;

use anyhow::{Context, Result, ensure};

/// Partition numbers by topic name.
pub(super) type Partitions = BTreeMap<String, Vec<i32>>;

const NULL: &str = "null";

#[derive(Debug, Default)]
pub(super) struct Step {
    words: VecDeque<String>,
    fields: BTreeMap<String, String>,
}

impl Step {
    pub(super) fn parse(line: &str) -> Self {
        let mut step = Self::default();
        for word in line.split_whitespace() {
            match word.split_once('=') {
                Some((key, value)) => drop(step.fields.insert(key.to_owned(), value.to_owned())),
                None => step.words.push_back(word.to_owned()),
            }
        }
        step
    }

    pub(super) fn finish(&self) -> Result<()> {
        ensure!(
            self.words.is_empty() && self.fields.is_empty(),
            "not understood: {self:?}"
        );
        Ok(())
    }

    pub(super) fn word(&mut self) -> Result<String> {
        let word = self.words.pop_front().context("a word is missing")?;
        Ok(expanded(&word))
    }

    pub(super) fn other_words(&mut self) -> Vec<String> {
        self.words.drain(..).collect()
    }

    pub(super) fn words_with(&mut self, mark: char) -> Vec<String> {
        let (with, others): (Vec<_>, _) =
            self.words.drain(..).partition(|word| word.contains(mark));
        self.words = others.into();
        with
    }

    pub(super) fn other_fields(&mut self) -> BTreeMap<String, String> {
        std::mem::take(&mut self.fields)
    }

    /// Whether the step has this word.
    pub(super) fn flag(&mut self, name: &str) -> bool {
        let found = self.words.iter().position(|word| word == name);
        found.and_then(|at| self.words.remove(at)).is_some()
    }

    /// Gives the step this field unless it has it.
    pub(super) fn assume(&mut self, key: &str, value: impl ToString) {
        let field = self.fields.entry(key.to_owned());
        field.or_insert_with(|| value.to_string());
    }

    pub(super) fn text(&mut self, key: &str) -> Option<String> {
        self.nullable(key, None)
    }

    pub(super) fn nullable(&mut self, key: &str, default: Option<String>) -> Option<String> {
        match self.fields.remove(key) {
            Some(value) => (value != NULL).then(|| expanded(&value)),
            None => default,
        }
    }

    pub(super) fn number<T: FromStr>(&mut self, key: &str, default: T) -> Result<T> {
        match self.text(key) {
            Some(value) => value.parse().ok().context("no such number"),
            None => Ok(default),
        }
    }

    pub(super) fn list(&mut self, key: &str) -> Option<Vec<String>> {
        let value = self.fields.remove(key).filter(|value| value != NULL)?;
        Some(value.split_terminator(',').map(expanded).collect())
    }

    pub(super) fn partitions(&mut self, key: &str) -> Result<Option<Partitions>> {
        self.text(key).as_deref().map(partitions).transpose()
    }
}

/// Reads `t:0,1+u:2`.
pub(super) fn partitions(text: &str) -> Result<Partitions> {
    let topics = text.split_terminator('+').map(|topic| {
        let (name, numbers) = topic.split_once(':').context("a topic lacks its colon")?;
        let numbers = numbers.split_terminator(',').map(str::parse);
        Ok((name.to_owned(), numbers.collect::<Result<_, _>>()?))
    });
    topics.collect()
}

fn expanded(value: &str) -> String {
    let repeated = value
        .split_once('*')
        .and_then(|(piece, count)| Some(piece.repeat(count.parse().ok()?)));
    repeated.unwrap_or_else(|| value.replace(r"\s", " "))
}
