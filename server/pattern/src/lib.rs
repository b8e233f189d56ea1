//! Regular expressions in the syntax of `java.util.regex`, as Kafka's settings and tools take them.
//!
//! A pattern is translated for the regex crate, which matches in linear time. What only a backtracking matcher can do is
//! refused by name: look-around, back references, atomic groups, and possessive quantifiers that change the result.
//!
//! Two anchors differ from Java's: `$` does not match before a final line break, and `\b` knows only ASCII letters.
//!
//! [`text`] finds a plain text, as the console's search does.

mod classes;
#[cfg(test)]
mod tests;
pub mod text;
mod translator;

use regex::{Error, Regex};

/// Compiles a pattern that is searched for, as by Java's `find`, `split` and `replaceAll`.
///
/// # Errors
/// One line that says what is wrong with the pattern, or what in it is not supported.
pub fn anywhere(pattern: &str) -> Result<Regex, Error> {
    compile(&translate(pattern)?)
}

/// Compiles a pattern that must match the whole text, as by Java's `matches`.
///
/// # Errors
/// Those of [`anywhere`].
pub fn whole(pattern: &str) -> Result<Regex, Error> {
    compile(&format!(r"\A(?:{})\z", translate(pattern)?))
}

fn translate(pattern: &str) -> Result<String, Error> {
    translator::translate(pattern).map_err(Error::Syntax)
}

/// The regex crate's own message draws the translated pattern, which the user has never seen.
fn compile(translated: &str) -> Result<Regex, Error> {
    Regex::new(translated).map_err(|error| {
        let text = error.to_string();
        let cause = text.lines().find_map(|line| line.strip_prefix("error: "));
        cause.map_or(error, |cause| Error::Syntax(cause.to_owned()))
    })
}
