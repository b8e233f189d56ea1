//! The regular expressions by which members of a group subscribe to topics (KIP-848): RE2's syntax as RE2/J 1.8 reads it.
//!
//! They are only ever matched against names of topics, which are ASCII and have no line break. So a class is the set of
//! its ASCII characters, and no Unicode table is needed. One fault of RE2/J is not copied: its `(?i)\p{Ll}` misses most
//! capitals.

mod classes;
mod parser;
#[cfg(test)]
mod tests;

use regex_automata::meta::Regex;
use regex_syntax::hir::{Hir, Look};

/// The most characters, classes and operators of an expression once its counts are written out (`a{3}` as `aaa`). A match
/// takes at most about this many steps for each character of the name.
pub(crate) const MAX_SIZE: usize = 32_768;

/// How deep groups and repetitions may be nested.
pub const MAX_DEPTH: usize = 100;

/// Why an expression is refused. It displays as RE2/J describes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Re2Error {
    /// A range is backwards, or a class has an unknown name.
    #[error("invalid character class range")]
    InvalidRange,
    /// Such as `\1` or `\y`.
    #[error("invalid escape sequence")]
    InvalidEscape,
    /// A group's name is empty, unclosed or has other characters than letters, digits and `_`.
    #[error("invalid named capture")]
    InvalidName,
    /// Two groups have one name.
    #[error("duplicate capture group name")]
    DuplicateName,
    /// Such as a look-ahead or an unknown flag.
    #[error("invalid or unsupported Perl syntax")]
    InvalidPerlSyntax,
    /// Such as `a**`.
    #[error("invalid nested repetition operator")]
    NestedRepetition,
    /// A count is above 1000, or the first is above the second.
    #[error("invalid repeat count")]
    InvalidCount,
    /// A class is not closed.
    #[error("missing closing ]")]
    UnclosedClass,
    /// A group is not closed.
    #[error("missing closing )")]
    UnclosedGroup,
    /// A `)` closes nothing.
    #[error("regexp/syntax: internal error")]
    UnopenedGroup,
    /// Nothing stands before a repetition.
    #[error("missing argument to repetition operator")]
    NothingToRepeat,
    /// The last character begins an escape.
    #[error("trailing backslash at end of expression")]
    TrailingBackslash,
    /// Above `MAX_SIZE`. RE2/J has no such limit.
    #[error("expression too large")]
    TooLarge,
    /// Above [`MAX_DEPTH`]. RE2/J has no such limit.
    #[error("expression nests too deeply")]
    TooDeep,
}

/// Whether [`Pattern::new`] takes the expression, in time that is linear in its length.
///
/// # Errors
/// The first fault of the expression.
pub fn check(regex: &str) -> Result<(), Re2Error> {
    parser::parse(regex).map(drop)
}

#[derive(Debug, Clone)]
pub struct Pattern(Regex);

impl Pattern {
    /// Compiles the expression, anchored at both ends.
    ///
    /// # Errors
    /// Those of [`check`].
    pub fn new(regex: &str) -> Result<Pattern, Re2Error> {
        let whole = vec![
            Hir::look(Look::Start),
            parser::parse(regex)?,
            Hir::look(Look::End),
        ];
        // The parser has bounded the size.
        let config = Regex::config().nfa_size_limit(None).utf8_empty(false);
        let compiled = Regex::builder()
            .configure(config)
            .build_from_hir(&Hir::concat(whole));
        compiled.map(Pattern).map_err(|_| Re2Error::TooLarge)
    }

    /// Whether the whole name matches.
    pub fn matches(&self, topic: &str) -> bool {
        self.0.is_match(topic)
    }
}
