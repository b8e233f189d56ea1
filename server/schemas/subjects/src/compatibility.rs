//! The compatibility levels: which versions a new schema is compared with, and in which direction.

use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;

use highwater_schema_formats::{self as formats, Origin, Policy, Schema, Work};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::call::Request;
use crate::error::{Code, Error, Place, Result};
use crate::json::variant_named;
use crate::parser::Parser;
use crate::settings::Config;
use crate::state::{Version, Visibility};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Level {
    None,
    #[default]
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

#[derive(Debug)]
enum Direction {
    /// The new schema reads the old one's data.
    Backward,
    Forward,
}

impl Level {
    fn directions(self) -> &'static [Direction] {
        match self {
            Self::None => &[],
            Self::Backward | Self::BackwardTransitive => &[Direction::Backward],
            Self::Forward | Self::ForwardTransitive => &[Direction::Forward],
            Self::Full | Self::FullTransitive => &[Direction::Backward, Direction::Forward],
        }
    }

    /// Why `new` may not follow `old` at this level. The messages call that version `place`.
    pub fn conflicts(
        self,
        new: &Schema,
        (old, place): (&Schema, &dyn Display),
        policy: Policy,
        work: &mut Work,
    ) -> formats::Result<Vec<String>> {
        let mut messages = Vec::new();
        for direction in self.directions() {
            let (reader, writer) = match direction {
                Direction::Backward => (new, old),
                Direction::Forward => (old, new),
            };
            for cause in reader.incompatibilities(writer, policy, work)? {
                messages.push(format!("{direction:?} check of {place}: {cause}"));
            }
        }
        Ok(messages)
    }

    /// How many of the latest versions are compared.
    pub fn depth(self) -> usize {
        match self {
            Self::None => 0,
            Self::Backward | Self::Forward | Self::Full => 1,
            Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive => usize::MAX,
        }
    }
}

impl FromStr for Level {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self> {
        variant_named(name).ok_or_else(|| Error::InvalidLevel(name.to_owned()))
    }
}

pub(crate) fn with_all(request: &mut Request<'_>) -> Result<String> {
    request.verdict(None)
}

pub(crate) fn with_one(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    let found = subjects.find(&call.subject, call.version, Visibility::Live);
    if let (Err(_), Some(number)) = (&found, call.version) {
        let subject = Arc::clone(&call.subject);
        return Err(Error::NoVersion(Place { subject, number }));
    }
    request.verdict(found.ok())
}

impl Request<'_> {
    fn verdict(&mut self, only: Option<&Version>) -> Result<String> {
        let verbose = self.call.query.verbose;
        let messages = match self.conflicts(only) {
            Err(error) if verbose && error.code() == Code::InvalidSchema => {
                vec![error.to_string()].into()
            }
            found => found?,
        };
        let mut answer = json!({"is_compatible": messages.is_empty()});
        if verbose {
            answer["messages"] = messages.as_slice().into();
        }
        Ok(answer.to_string())
    }

    /// Validates the sent schema, and says how it conflicts with the newest version that it does not fit.
    pub(crate) fn conflicts(&mut self, only: Option<&Version>) -> Result<Arc<Vec<String>>> {
        let content = self.content()?;
        self.check_references(&content)?;
        let config = self.config();
        let live = self.subjects.get(&self.call.subject).live().rev();
        let chosen = live.filter(|it| only.is_none_or(|only| only.number == it.number));
        let versions = Vec::from_iter(chosen.take(config.level.depth()));

        let parser = &mut self.parser;
        let mut history = Vec::new();
        for version in &versions {
            let fingerprint = parser.fingerprint(&version.content, version.guid)?;
            history.push((&version.subject, version.number, fingerprint));
        }
        let cache = parser.cache;
        let key = cache.key((
            parser.fingerprint(&content, content.guid())?,
            config,
            history,
        ));
        cache.verdicts.get_or_compute(key, parser, |parser| {
            let new = parser.parse(&content, Origin::New)?;
            parser.budget.free_bytes -= new.bytes;
            let found = first_conflicts(parser, &new.schema, &versions, config);
            parser.budget.free_bytes += new.bytes;
            found
        })
    }
}

/// Holds only one parsed version at a time.
fn first_conflicts(
    parser: &mut Parser<'_>,
    new: &Schema,
    versions: &[&Version],
    config: Config,
) -> Result<Vec<String>> {
    let mut messages = Vec::new();
    for version in versions {
        let old = parser.stored(version)?;
        let work = &mut parser.budget.work;
        let found =
            config
                .level
                .conflicts(new, (&old.schema, &version.place()), config.policy, work);
        messages = found.map_err(|it| parser.budget.explain(it))?;
        if !messages.is_empty() {
            break;
        }
    }
    Ok(messages)
}
