//! Reads the text of a schema with protox-parse. That needs hundreds of bytes for each token, recurses for each
//! character outside ASCII, and refuses some texts that Confluent accepts. So the text is measured and rewritten first:
//!
//! | written | given to the parser |
//! |---|---|
//! | comments | their line breaks |
//! | `"ä"` | `"\xc3\xa4"` |
//! | `import "./a.proto"`, `reserved "_id"` | `"n0"`, `"n1"`, which are replaced again afterwards |
//! | `(a) = [1]` | `(a) = {= [1]}` |
//! | `extensions 1 [a = 1]` | `extensions 1 to 1 [a = 1]` |
//! | `-inf` | `-1e999` |

use super::error::{Error, Report};
use super::model::{File, change_scopes};
use super::tokens::{next_token, unquote};
use super::{link, memory};
use crate::Result;

/// Stands in for a token that must be refused, so that the parser reports its line.
const INVALID: &str = "?";
/// The parser's memory for any token, and what it adds for each enclosing block and each byte.
const TOKEN_BYTES: usize = 250;
const BYTES_PER_LEVEL: usize = 8;
const BYTES_PER_BYTE: usize = 4;
/// The parser writes out all digits of a number with an exponent.
const EXPONENT_LENGTH: usize = 600;

pub(super) fn parse(name: &str, text: &str) -> Result<File> {
    let Rewriter { output, names, .. } = Rewriter::run(text)?;
    let mut file = protox_parse::parse(name, &output).map_err(|error| {
        let offset = error.span().map_or(output.len(), |span| span.start);
        let before = output.bytes().take(offset);
        Error::Syntax {
            line: 1 + before.filter(|byte| *byte == b'\n').count(),
            cause: Report::of(&error),
        }
    })?;
    // This limits the full names, which everything after it builds.
    link::messages([&file])?;
    restore_names(&mut file, &names);
    Ok(file)
}

fn restore_names(file: &mut File, names: &[String]) {
    // The parser joins adjacent literals, so a name can consist of several placeholders.
    let restore = |name: &mut String| {
        let original = |index: &str| names.get(index.parse::<usize>().ok()?);
        *name = name.split('n').filter_map(original).cloned().collect();
    };
    file.dependency.iter_mut().for_each(restore);
    change_scopes(file, |_, scope| {
        scope.reserved_name.iter_mut().for_each(restore);
        for nested in &mut scope.enum_type {
            nested.reserved_name.iter_mut().for_each(restore);
        }
    });
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Statement {
    /// `import` or `reserved`, whose strings get placeholders.
    Names,
    /// The parser copies the options to each range.
    Extensions { ranges: usize },
    /// The parser copies the extended name, which begins at this offset of the output, to each field.
    Extend { start: usize },
    #[default]
    Other,
}

/// An open bracket within options.
#[derive(Clone, Copy, PartialEq)]
enum Bracket {
    /// `[a = 1, b = 2]`
    Assignments,
    /// `a = {b: 1}`
    Message,
    /// `a = [1, 2]`
    List,
}

#[derive(Default)]
struct Rewriter<'a> {
    output: String,
    /// What the placeholders stand for.
    names: Vec<String>,
    statement: Statement,
    brackets: Vec<Bracket>,
    open_blocks: usize,
    previous: &'a str,
    before_previous: &'a str,
    free_memory: usize,
}

impl<'a> Rewriter<'a> {
    fn run(mut text: &'a str) -> Result<Self, Error> {
        let mut rewriter = Self {
            free_memory: memory::for_file(text.len()),
            ..Self::default()
        };
        while let Some(token) = next_token(&mut text) {
            let is_block_comment = token.starts_with("/*") && token.ends_with("*/");
            if token.trim().is_empty() || token.starts_with("//") || is_block_comment {
                rewriter.output.extend(token.matches('\n').chain([" "]));
            } else {
                rewriter.token(token)?;
            }
        }
        Ok(rewriter)
    }

    fn token(&mut self, token: &'a str) -> Result<(), Error> {
        if self.previous.is_empty() && token == "edition" {
            return Err(Error::EditionAsText);
        }
        if self.brackets.is_empty() {
            self.follow_statement(token);
        }
        let token = self.follow_brackets(token);
        self.measure(token)?;
        self.write(token)?;
        self.before_previous = std::mem::replace(&mut self.previous, token);
        Ok(())
    }

    fn follow_statement(&mut self, token: &str) {
        if matches!(self.previous, "" | ";" | "{" | "}") {
            let start = self.output.len();
            self.statement = match token {
                "import" | "reserved" => Statement::Names,
                "extensions" => Statement::Extensions { ranges: 1 },
                "extend" => Statement::Extend { start },
                _ => Statement::Other,
            };
        }
        if let Statement::Extensions { ranges } = &mut self.statement {
            match token {
                "," => *ranges += 1,
                "[" if self.before_previous != "to" => self.output.extend([" to ", self.previous]),
                _ => {}
            }
        }
    }

    /// Returns what the parser gets for `token`.
    fn follow_brackets(&mut self, token: &'a str) -> &'a str {
        let begins_value = self.previous == "=";
        match (token, self.brackets.last()) {
            ("{", None) if !begins_value => self.open_blocks += 1,
            ("}", None) => self.open_blocks = self.open_blocks.saturating_sub(1),
            ("{", _) => self.brackets.push(Bracket::Message),
            ("[", _) if begins_value => {
                self.brackets.push(Bracket::List);
                return "{= [";
            }
            ("]", Some(Bracket::List)) => {
                self.brackets.pop();
                return "]}";
            }
            ("[", None) => self.brackets.push(Bracket::Assignments),
            ("]", Some(Bracket::Assignments)) | ("}", Some(Bracket::Message)) => {
                self.brackets.pop();
            }
            // These would be mistaken for parts of a rewritten list.
            ("}", Some(Bracket::List)) | ("=", Some(Bracket::List | Bracket::Message)) => {
                return INVALID;
            }
            _ => {}
        }
        token
    }

    fn measure(&mut self, token: &str) -> Result<(), Error> {
        let length = match token.trim_matches(|it| "0123456789fF".contains(it)) {
            "e" | "E" => EXPONENT_LENGTH,
            _ => token.len(),
        };
        let copies = match self.statement {
            Statement::Extensions { ranges } if !self.brackets.is_empty() => ranges,
            Statement::Extend { start } if self.output.len() - start > link::MAX_NAME => {
                return Err(Error::TooLarge);
            }
            _ => 1,
        };
        let bytes = TOKEN_BYTES + BYTES_PER_LEVEL * self.open_blocks + BYTES_PER_BYTE * length;
        let left = self.free_memory.checked_sub(copies * bytes);
        self.free_memory = left.ok_or(Error::TooLarge)?;
        Ok(())
    }

    fn write(&mut self, token: &str) -> Result<(), Error> {
        let output = &mut self.output;
        match unquote(token) {
            Some(name) if self.brackets.is_empty() && self.statement == Statement::Names => {
                *output += &format!("\"n{}\"", self.names.len());
                self.names.push(String::from_utf8_lossy(&name).into_owned());
            }
            Some(bytes) => *output += &format!("\"{}\"", bytes.escape_ascii()),
            None if token.starts_with(['"', '\'', '#']) || token.starts_with("/*") => {
                *output += INVALID;
            }
            None if token.len() > link::MAX_NAME => return Err(Error::LongWord(token.into())),
            None if (self.previous, token) == ("-", "inf") => *output += "1e999",
            None => *output += token,
        }
        Ok(())
    }
}
