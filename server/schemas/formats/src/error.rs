//! Why a schema or a record is refused. Each format has its own list of causes.

use std::fmt::{self, Display, Formatter};

use crate::{json, number, protobuf};

/// How many characters of a client's text a message repeats.
const EXCERPT_CHARS: usize = 100;
/// Of a longer path, a message has only the innermost fields.
const MAX_PATH_BYTES: usize = 500;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A cause and its place. It prints as a sentence for the client.
#[derive(Debug, Clone)]
pub struct Error(Box<Placed>);

#[derive(Debug, Clone)]
struct Placed {
    cause: Cause,
    reference: Option<Excerpt>,
    /// From the innermost to the outermost.
    fields: Vec<Excerpt>,
}

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Cause {
    #[error("the type {0} is not AVRO, JSON or PROTOBUF")]
    UnknownFormat(Excerpt),
    #[error("only a Protobuf schema has messages to choose from")]
    NoMessages,
    #[error(transparent)]
    Limit(#[from] Limit),
    #[error(transparent)]
    Syntax(#[from] json::SyntaxError),
    #[error(transparent)]
    Number(#[from] number::Error),
    #[error(transparent)]
    Protobuf(#[from] protobuf::Error),
    #[error("{0}")]
    Untyped(String),
}

/// A limit that was reached. It says nothing about whether the schema or the record is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Limit {
    #[error("the schemas are too complex to be checked within the limit on work")]
    Work,
    #[error("it is nested more than {0} levels deep")]
    Depth(usize),
    #[error("the text would be longer than {0} bytes")]
    Output(usize),
}

impl Error {
    /// The limit that caused this error, if one did.
    pub fn limit(&self) -> Option<Limit> {
        match self.cause() {
            Cause::Limit(limit) => Some(*limit),
            _ => None,
        }
    }

    pub(crate) fn cause(&self) -> &Cause {
        &self.0.cause
    }

    /// Adds the field that encloses the place so far.
    pub(crate) fn in_field(mut self, name: &str) -> Self {
        let fields = &mut self.0.fields;
        if fields.iter().map(|it| it.0.len() + 1).sum::<usize>() <= MAX_PATH_BYTES {
            fields.push(name.into());
        }
        self
    }

    pub(crate) fn in_reference(mut self, name: &str) -> Self {
        self.0.reference = Some(name.into());
        self
    }
}

impl<T: Into<Cause>> From<T> for Error {
    fn from(cause: T) -> Self {
        Self(Box::new(Placed {
            cause: cause.into(),
            reference: None,
            fields: Vec::new(),
        }))
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(name) = &self.0.reference {
            write!(f, "in the reference `{name}`: ")?;
        }
        if !self.0.fields.is_empty() {
            let path: Vec<_> = self.0.fields.iter().rev().map(|it| &*it.0).collect();
            write!(f, "field `{}`: ", path.join("."))?;
        }
        self.0.cause.fmt(f)
    }
}

impl std::error::Error for Error {}

/// The beginning of a client's text, so that a message stays short whatever was sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Excerpt(String);

impl<T: AsRef<str>> From<T> for Excerpt {
    fn from(text: T) -> Self {
        let text = text.as_ref();
        match text.char_indices().nth(EXCERPT_CHARS) {
            Some((end, _)) => Self(format!("{}…", &text[..end])),
            None => Self(text.to_owned()),
        }
    }
}

impl Display for Excerpt {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<String> for Cause {
    fn from(sentence: String) -> Self {
        Self::Untyped(sentence)
    }
}

impl From<Error> for String {
    fn from(error: Error) -> Self {
        error.to_string()
    }
}
