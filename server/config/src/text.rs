//! Text files as editors, shells and spreadsheets save them. The broker and all tools read theirs through this.

use std::fmt;
use std::path::{Path, PathBuf};

#[doc(inline)]
pub use highwater_host::text::{decode_text, numbered_lines};

/// A line of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub path: PathBuf,
    /// Line number, from 1.
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}", self.path.display(), self.line)
    }
}

/// Why a text file cannot be used.
#[derive(Debug, thiserror::Error, Clone, PartialEq, Eq)]
pub enum TextError {
    /// The file, and the operating system's reason.
    #[error("{0}: {1}")]
    Unreadable(PathBuf, String),
    /// The line, and what is wrong with it.
    #[error("{0}: {1}")]
    Malformed(Place, String),
}

impl TextError {
    /// Adds the file to a parser's line number and reason.
    pub fn at(path: &Path, (line, reason): (usize, String)) -> Self {
        let path = path.to_owned();
        TextError::Malformed(Place { path, line }, reason)
    }
}

/// The text of a file, decoded by [`decode_text`].
///
/// # Errors
/// When it cannot be read or decoded.
pub fn read_text(path: &Path) -> Result<String, TextError> {
    let bytes = highwater_host::fs::read(path)
        .map_err(|error| TextError::Unreadable(path.to_owned(), error.to_string()))?;
    decode_text(&bytes).map_err(|error| TextError::at(path, error))
}

/// White space of any kind, and the characters without width that come with pasted or concatenated text.
pub fn is_invisible(character: char) -> bool {
    character.is_whitespace()
        || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}
