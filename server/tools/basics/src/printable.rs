//! Escapes control characters in user-supplied text before it reaches a terminal.
//!
//! Clients choose the names of groups, clients and principals, and a control character in a name could move the cursor,
//! rewrite earlier lines or set the clipboard. Such characters are printed as `\u001b`, which is also valid inside a
//! JSON string. All output of the tools passes through [`Printable`], except the console consumers' records.

use std::borrow::Cow;
use std::io::{self, Write};

use highwater_diagnosis::text::{escaped, is_unprintable, printable};

/// Escapes a name for a table or list, including line breaks and tabs, which would fake a row or a column.
pub fn cell(text: &str) -> Cow<'_, str> {
    printable(text)
}

/// Escapes text, but keeps its line breaks and tabs.
pub fn lines(text: &str) -> Cow<'_, str> {
    escaped(text, |character| {
        is_unprintable(character) && !matches!(character, '\n' | '\t')
    })
}

/// A writer that escapes its input with [`lines`]. Each write must consist of whole characters, as with `write!`.
pub struct Printable<'a>(pub &'a mut dyn Write);

impl Write for Printable<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        self.0.write_all(lines(&text).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_terminal_acts_on_is_escaped() {
        let name = "é\\\u{1b}[2J\r\u{7f}\u{9b}\u{202e}";
        let shown = r"é\\u001b[2J\u000d\u007f\u009b\u202e";
        let mut out = Vec::new();
        writeln!(Printable(&mut out), "a\t{name}").expect("written");
        assert_eq!(out, format!("a\t{shown}\n").as_bytes());
        assert_eq!(cell("a\tb\nc"), r"a\u0009b\u000ac");
    }
}
