//! JSON Schema, drafts 4 to 2020-12. A schema and what it references are loaded into one graph of subschemas, on which
//! both the comparison of schemas and the validation of records work.

mod compatibility;
mod error;
mod example;
mod graph;
mod keywords;
mod load;
mod look_ahead;
mod patterns;
mod references;
#[cfg(test)]
mod tests;
mod validation;
mod values;

use std::sync::{Mutex, PoisonError};

use serde::de::IgnoredAny;

use crate::json::Json;
use crate::{Import, Names, Number, Origin, Output, Policy, Result, Work};
pub(crate) use error::Error;
use graph::{Node, Part};
use patterns::Patterns;

pub(crate) struct Schema {
    text: String,
    nodes: Vec<Node>,
    pub(crate) steps: usize,
    /// Stay compiled from one record to the next.
    patterns: Mutex<Patterns>,
}

impl Schema {
    pub(crate) fn names(text: &str) -> Result<Names> {
        Ok(references::names(&Json::parse(strict_json(text)?)?)?)
    }

    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self> {
        let mut root = Json::parse(strict_json(text)?)?;
        root.respell(|digits| Some(digits.parse::<Number>().ok()?.to_string()));
        let mut work = Work::default();
        Ok(Self {
            nodes: load::load(&root, imports, origin, &mut work)?,
            steps: work.spent(),
            text: root.to_string(),
            patterns: Mutex::default(),
        })
    }

    pub(crate) fn text(&self, normalize: bool, max_bytes: usize) -> Result<String> {
        // Sorting keeps the length, so a text that is too long need not be parsed.
        if !normalize || self.text.len() > max_bytes {
            return Output::print(&self.text, max_bytes);
        }
        let mut root = Json::parse(&self.text)?;
        root.sort_keys();
        Output::print(root, max_bytes)
    }

    pub(crate) fn incompatibilities(
        &self,
        writer: &Self,
        policy: Policy,
        work: &mut Work,
    ) -> Result<Vec<String>> {
        let reason = compatibility::reason(writer.root(), self.root(), policy, work)?;
        Ok(reason.into_iter().collect())
    }

    pub(crate) fn encode(&self, json: &str) -> Result<Vec<u8>> {
        let value = Json::parse(strict_json(json)?)?;
        let mut patterns = self.patterns.lock().unwrap_or_else(PoisonError::into_inner);
        validation::validate(self.root(), &value, &mut patterns, Work::for_record(json))?;
        Ok(value.to_string().into_bytes())
    }

    pub(crate) fn example(&self) -> Option<Json> {
        example::record(self.root())
    }

    fn root(&self) -> Part<'_> {
        Part::root(&self.nodes)
    }
}

/// Removes the white space between the tokens of a record.
pub(crate) fn decode(data: &[u8], max_bytes: usize) -> Result<String> {
    let text = strict_json(str::from_utf8(data).map_err(Error::NotUtf8)?)?;
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_between_tokens = |next: char| {
        if next == '"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = next == '\\' && !is_escaped;
        !is_in_string && next.is_ascii_whitespace()
    };
    let mut line = Output::new(max_bytes);
    for tokens in text.split(is_between_tokens) {
        line.push(tokens)?;
    }
    Ok(line.finish())
}

/// `text` without a byte order mark, if it is JSON without comments. The check builds no tree and does not recurse.
fn strict_json(text: &str) -> Result<&str> {
    let text = text.trim_start_matches('\u{feff}');
    match serde_json::from_str(text) {
        Ok(IgnoredAny) => Ok(text),
        Err(cause) => Err(Error::NotJson(cause.into()).into()),
    }
}
