//! The compatibility levels: which versions a new schema is compared with, and in which direction.

use highwater_schema_formats::{Origin, Policy};
use serde_json::json;

use crate::call::Request;
use crate::content::Content;
use crate::error::*;
use crate::json::print;
use crate::parser::invalid;
use crate::state::Version;

/// A level's name, the directions that it checks, and against how many of the latest versions.
pub(crate) type Level = (&'static str, &'static [Direction], usize);

#[derive(Debug)]
pub(crate) enum Direction {
    Backward,
    Forward,
}
use Direction::{Backward, Forward};

pub(crate) const STRICTEST: Level = ("FULL_TRANSITIVE", &[Backward, Forward], usize::MAX);
pub(crate) const LEVELS: [Level; 7] = [
    ("NONE", &[], 0),
    ("BACKWARD", &[Backward], 1),
    ("FORWARD", &[Forward], 1),
    ("FULL", &[Backward, Forward], 1),
    ("BACKWARD_TRANSITIVE", &[Backward], usize::MAX),
    ("FORWARD_TRANSITIVE", &[Forward], usize::MAX),
    STRICTEST,
];

pub(crate) fn with_one(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    match subjects.find(&call.subject, call.version, false) {
        Err(error) if call.version.is_some() => refuse!(NO_VERSION, "{}", error.message),
        found => request.verdict(found.ok()),
    }
}

impl Request<'_> {
    pub(crate) fn verdict(&mut self, only: Option<&Version>) -> Result<String> {
        let messages = match (self.conflicts(only), self.call.flag("verbose")) {
            (found, false) => return Ok(print(&json!({"is_compatible": found?.is_empty()}))),
            (Err(error), _) if error.code == BAD_SCHEMA => vec![error.message],
            (found, _) => found?,
        };
        Ok(json!({"is_compatible": messages.is_empty(), "messages": messages}).to_string())
    }

    pub(crate) fn check_references(&self, content: &Content) -> Result<()> {
        for it in &content.references {
            if it.name.is_empty() {
                refuse!(BAD_SCHEMA, "Invalid schema: a reference needs a name");
            }
            let target = self.subjects.find(&it.subject, Some(it.version), false);
            target.map_err(|error| invalid(format!("reference {}: {}", it.name, error.message)))?;
        }
        Ok(())
    }

    /// Validates a new schema, and says how it conflicts with the newest version that it does not
    /// fit. Only two parsed schemas are in memory at a time.
    pub(crate) fn conflicts(&mut self, only: Option<&Version>) -> Result<Vec<String>> {
        let content = &self.content()?;
        self.check_references(content)?;
        let (new, bytes) = self.parser.parse(content, Origin::New)?;
        let (_, directions, count) = self.subjects.level(&self.call.subject);
        let live = self.subjects.get(&self.call.subject).visible(false).rev();
        let chosen = live.filter(|it| only.is_none_or(|only| only.number == it.number));
        let mut found = Vec::new();
        self.parser.free_bytes -= bytes;
        for version in chosen.take(count) {
            let (old, _) = self.parser.stored(version)?;
            for direction in directions {
                let causes = match direction {
                    Backward => new.incompatibilities(&old, Policy::Strict, &mut self.parser.work),
                    Forward => old.incompatibilities(&new, Policy::Strict, &mut self.parser.work),
                };
                let message =
                    |cause| format!("{direction:?} check of {}: {cause}", version.label());
                found.extend(causes.map_err(invalid)?.into_iter().map(message));
            }
            if !found.is_empty() {
                break;
            }
        }
        self.parser.free_bytes += bytes;
        Ok(found)
    }
}
