//! Why a schema or a record is refused. Each format has its own list of causes.

use std::fmt::{self, Display, Formatter};

use crate::{avro, json, json_schema, number, protobuf};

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
    fields: FieldPath,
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
    Avro(#[from] avro::Error),
    #[error(transparent)]
    JsonSchema(#[from] json_schema::Error),
    #[error(transparent)]
    Protobuf(#[from] protobuf::Error),
}

/// A limit that was reached. It says nothing about whether the schema or the record is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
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

    /// Another cause at the same place.
    pub(crate) fn map_cause(mut self, change: impl FnOnce(Cause) -> Cause) -> Self {
        self.0.cause = change(self.0.cause);
        self
    }

    /// Adds the field that encloses the place so far.
    pub(crate) fn in_field(mut self, name: &str) -> Self {
        self.0.fields.enclose(name);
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
            fields: FieldPath::default(),
        }))
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(name) = &self.0.reference {
            write!(f, "in the reference `{name}`: ")?;
        }
        write!(f, "{}{}", self.0.fields, self.0.cause)
    }
}

impl std::error::Error for Error {}

/// Names of fields, from the innermost to the outermost. It prints as the beginning of a message.
#[derive(Debug, Clone, Default)]
pub(crate) struct FieldPath {
    names: Vec<Excerpt>,
    bytes: usize,
}

impl FieldPath {
    pub(crate) fn enclose(&mut self, name: &str) {
        if self.bytes <= MAX_PATH_BYTES {
            let name = Excerpt::from(name);
            self.bytes += name.0.len() + 1;
            self.names.push(name);
        }
    }
}

impl Display for FieldPath {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.names.is_empty() {
            return Ok(());
        }
        let names: Vec<_> = self.names.iter().rev().map(|it| &*it.0).collect();
        write!(f, "field `{}`: ", names.join("."))
    }
}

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
