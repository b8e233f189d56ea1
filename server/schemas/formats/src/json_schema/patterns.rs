//! A short regular expression can compile to megabytes, so each is compiled only when needed, and charged by its size.

use std::collections::HashMap;

use regex::{Regex, RegexBuilder};

use super::look_ahead;
use crate::{Excerpt, Limit, Result, Work};

/// The compiler recurses, on top of the stack that a deep schema has used.
const MAX_NESTING: u32 = 50;
const MAX_LENGTH: usize = 8192;
/// The limits on the compiled size that are tried in turn, since the regex crate does not tell the size.
const SIZES_KIB: [usize; 6] = [4, 16, 64, 256, 1024, 4096];
const MAX_TOTAL_KIB: usize = 16 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    /// Java refuses the pattern too.
    #[error("{0}")]
    Malformed(Excerpt),
    #[error("{0}")]
    Unsupported(Excerpt),
    #[error("it is longer than {MAX_LENGTH} bytes")]
    TooLong,
    #[error("it is too large or too deeply nested")]
    TooLarge,
    #[error(transparent)]
    Limit(#[from] Limit),
}

impl From<regex::Error> for Error {
    /// The regex crate's error has nothing but its text.
    fn from(error: regex::Error) -> Self {
        const MALFORMED: [&str; 4] = ["unclosed", "unopened", "repetition", "class range"];
        let text = error.to_string();
        if MALFORMED.iter().any(|word| text.contains(word)) {
            Self::Malformed(text.into())
        } else {
            Self::Unsupported(text.into())
        }
    }
}

struct Compiled {
    regex: Regex,
    kib: usize,
}

#[derive(Default)]
pub(super) struct Patterns {
    compiled: HashMap<String, Compiled>,
    total_kib: usize,
}

impl Patterns {
    pub(super) fn is_match(&mut self, pattern: &str, text: &str, work: &mut Work) -> Result<bool> {
        if self.compiled.contains_key(pattern) || pattern.len() > MAX_LENGTH {
            return self.search(pattern, text, work);
        }
        work.spend(pattern.len() / 4)?;
        let Some(conditions) = look_ahead::conditions(pattern) else {
            return self.search(pattern, text, work);
        };
        for condition in conditions {
            if self.search(&condition.pattern, text, work)? != condition.must_match {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn search(&mut self, pattern: &str, text: &str, work: &mut Work) -> Result<bool> {
        if !self.compiled.contains_key(pattern) {
            self.add(pattern, work)?;
        }
        let Compiled { regex, kib } = &self.compiled[pattern];
        work.spend((1 + text.len()) * kib + pattern.len() / 64)?;
        Ok(regex.is_match(text))
    }

    fn add(&mut self, pattern: &str, work: &mut Work) -> Result<()> {
        if self.total_kib > MAX_TOTAL_KIB {
            *self = Self::default();
        }
        let compiled = match compile(pattern, work) {
            Ok(compiled) => compiled,
            Err(Error::Limit(limit)) => return Err(limit.into()),
            Err(cause) => return Err(super::Error::UnusablePattern(pattern.into(), cause).into()),
        };
        self.total_kib += compiled.kib;
        self.compiled.insert(pattern.to_owned(), compiled);
        Ok(())
    }
}

/// Fails where Java does. A pattern that is only unsupported here, or too costly to examine, is valid.
pub(super) fn check_syntax(pattern: &str, work: &mut Work) -> Result<(), Error> {
    // A quotation or a comment may run to the end, and so swallow the bracket that `translate` adds.
    let is_open_ended = pattern.contains(r"\Q") || pattern.contains("(?x");
    match translate(pattern, work) {
        Err(error @ Error::Malformed(_)) if !is_open_ended => Err(error),
        _ => Ok(()),
    }
}

fn compile(pattern: &str, work: &mut Work) -> Result<Compiled, Error> {
    for kib in SIZES_KIB {
        work.take(64 * kib)?;
        let mut builder = RegexBuilder::new(&translate(pattern, work)?);
        builder.nest_limit(MAX_NESTING).size_limit(kib << 10);
        if let Ok(regex) = builder.build() {
            return Ok(Compiled { regex, kib });
        }
    }
    Err(Error::TooLarge)
}

/// From Java's syntax to that of the regex crate. Repeated zero times, the pattern is parsed but not compiled.
fn translate(pattern: &str, work: &mut Work) -> Result<String, Error> {
    if pattern.len() > MAX_LENGTH {
        return Err(Error::TooLong);
    }
    let steps_per_byte = if has_unicode_flag(pattern) { 5000 } else { 30 };
    work.take(200 + pattern.len() * steps_per_byte)?;
    let parsed = highwater_pattern::anywhere(&format!("(?:{pattern}){{0}}"))?;
    Ok(parsed.as_str().trim_end_matches("{0}").to_owned())
}

/// With the flag `u`, the other case of each letter in a range is looked up.
fn has_unicode_flag(pattern: &str) -> bool {
    let groups = pattern.split("(?").skip(1);
    groups
        .filter_map(|group| group.split([':', ')', '<']).next())
        .any(|flags| flags.contains('u'))
}
