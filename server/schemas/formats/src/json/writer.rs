//! Prints JSON piece by piece, so that no tree is built for a text that turns out to be too long.

use std::fmt::{self, Display, Formatter, Write};

use super::Json;
use crate::{Output, Result};

/// Puts in the commas, and no white space.
#[derive(Default)]
pub(crate) struct Writer {
    output: Option<Output>,
    follows_value: bool,
    depth: usize,
    deepest: usize,
}

impl Writer {
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self {
            output: Some(Output::new(max_bytes)),
            ..Self::default()
        }
    }

    /// A writer that keeps no text, and only measures the nesting.
    pub(crate) fn discarding() -> Self {
        Self::default()
    }

    /// How many arrays and objects are open.
    pub(crate) fn depth(&self) -> usize {
        self.depth
    }

    /// The greatest depth at which a value was written.
    pub(crate) fn deepest(&self) -> usize {
        self.deepest
    }

    pub(crate) fn finish(self) -> String {
        self.output.map(Output::finish).unwrap_or_default()
    }

    /// Writes a value that prints as JSON, such as a number.
    pub(crate) fn literal(&mut self, value: impl Display) -> Result<()> {
        if self.follows_value {
            self.write(',')?;
        }
        self.follows_value = true;
        self.deepest = self.deepest.max(self.depth);
        self.write(value)
    }

    pub(crate) fn string(&mut self, text: impl Display) -> Result<()> {
        self.literal(Quoted(text))
    }

    pub(crate) fn strings(&mut self, texts: impl IntoIterator<Item: Display>) -> Result<()> {
        self.open('[')?;
        texts.into_iter().try_for_each(|text| self.string(text))?;
        self.close(']')
    }

    pub(crate) fn value(&mut self, value: &Json) -> Result<()> {
        self.deepest = self.deepest.max(self.depth + nesting(value));
        self.literal(value)
    }

    pub(crate) fn key(&mut self, key: impl Display) -> Result<&mut Self> {
        self.string(key)?;
        self.write(':')?;
        self.follows_value = false;
        Ok(self)
    }

    pub(crate) fn open(&mut self, bracket: char) -> Result<()> {
        self.literal(bracket)?;
        self.follows_value = false;
        self.depth += 1;
        Ok(())
    }

    pub(crate) fn close(&mut self, bracket: char) -> Result<()> {
        self.follows_value = true;
        self.depth -= 1;
        self.write(bracket)
    }

    fn write(&mut self, text: impl Display) -> Result<()> {
        match &mut self.output {
            Some(output) => write!(output, "{text}"),
            None => Ok(()),
        }
    }
}

fn nesting(value: &Json) -> usize {
    let mut deepest = 0;
    for child in value.children() {
        deepest = deepest.max(1 + nesting(child));
    }
    deepest
}

/// Prints as a JSON string. Unlike serde_json, Confluent writes hexadecimal escapes in upper case, and the guid
/// depends on that.
pub(super) struct Quoted<T>(pub T);

impl<T: Display> Display for Quoted<T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        write!(Escaper(f), "{}", self.0)?;
        f.write_char('"')
    }
}

struct Escaper<'a, 'b>(&'a mut Formatter<'b>);

impl Write for Escaper<'_, '_> {
    fn write_str(&mut self, mut text: &str) -> fmt::Result {
        while let Some(at) = text
            .bytes()
            .position(|it| matches!(it, ..b' ' | b'"' | b'\\'))
        {
            self.0.write_str(&text[..at])?;
            match text.as_bytes()[at] {
                b'"' => self.0.write_str(r#"\""#),
                b'\\' => self.0.write_str(r"\\"),
                b'\n' => self.0.write_str(r"\n"),
                b'\r' => self.0.write_str(r"\r"),
                b'\t' => self.0.write_str(r"\t"),
                0x08 => self.0.write_str(r"\b"),
                0x0c => self.0.write_str(r"\f"),
                control => write!(self.0, r"\u{control:04X}"),
            }?;
            text = &text[at + 1..];
        }
        self.0.write_str(text)
    }
}
