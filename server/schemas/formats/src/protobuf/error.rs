//! Why a Protobuf schema or record is refused.

use prost_reflect::prost::DecodeError;

use super::strict::Mistake;
use crate::Excerpt;
use crate::json::{Found, Json};

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Error {
    // Schemas.
    #[error("invalid Protobuf at line {line}: {cause}")]
    Syntax { line: usize, cause: Report },
    #[error("neither Protobuf text nor a descriptor: {0}")]
    NotADescriptor(crate::Error),
    #[error("Protobuf editions are not supported as text: send the file's descriptor in Base64")]
    EditionAsText,
    #[error("the schema is empty")]
    Empty,
    #[error("{0} is defined twice")]
    DefinedTwice(Excerpt),
    #[error("unknown type {name} in the scope '{scope}'")]
    UnknownType { name: Excerpt, scope: Excerpt },
    #[error("the option {0} is invalid or nested too deeply")]
    InvalidOption(Excerpt),
    #[error("{0} is too long")]
    LongWord(Excerpt),
    #[error("the full names in {0} are too long")]
    LongNames(Excerpt),
    #[error("the schema is too large or nested too deeply to be parsed")]
    TooLarge,
    #[error("the schema has more than {0} files")]
    TooManyFiles(usize),
    #[error("the schema cannot describe records: {0}")]
    Unusable(Report),
    #[error("invalid Protobuf in {place}: {mistake}")]
    Forbidden { place: Excerpt, mistake: Mistake },

    // The choice of a message.
    #[error("the schema has no message")]
    NoMessages,
    #[error("the schema has no message {0}")]
    UnknownMessage(Excerpt),
    #[error("{0} is declared in another file")]
    ImportedMessage(Excerpt),
    #[error("the schema has no message at the record's path")]
    UnknownPath,

    // Binary data.
    #[error("the data is malformed: {0}")]
    Malformed(#[from] DecodeError),
    #[error("the data is malformed: it ends within a field")]
    Truncated,
    #[error("the data needs too much memory")]
    Memory,
    #[error("the data has no field of {0}")]
    OnlyUnknownFields(Excerpt),
    #[error("the required field {0} is missing")]
    MissingField(Excerpt),

    // JSON.
    #[error("{0} is expected, not {1}")]
    Mismatch(Expected, Found),
    #[error("{message} has no field `{field}`")]
    UnknownField { message: Excerpt, field: Excerpt },
    #[error("the field `{0}` is given under both of its names")]
    RepeatedField(Excerpt),
    #[error("several fields of the oneof `{0}` are given")]
    RepeatedOneof(Excerpt),
    #[error("the enum has no value `{0}`")]
    UnknownSymbol(Excerpt),
    #[error("{0} does not fit the field's type")]
    OutOfRange(Found),
    #[error("an object with only `@type` and `value` is expected")]
    NotTypeAndValue,
    #[error("invalid {kind}: {cause}")]
    InvalidWellKnown { kind: Excerpt, cause: Report },
}

#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Expected {
    #[error("an object")]
    Object,
    #[error("an array")]
    Array,
    #[error("a string")]
    String,
    #[error("a string in Base64")]
    Base64,
    #[error("a number")]
    Number,
    #[error("true or false")]
    Bool,
}

impl Expected {
    pub(super) fn but_found(self, value: &Json) -> crate::Error {
        Error::Mismatch(self, value.into()).into()
    }
}

/// The beginning of a library's message, which may quote any amount of the client's text.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Report(String);

impl Report {
    const MAX_CHARS: usize = 300;

    pub(super) fn of(error: &dyn std::error::Error) -> Self {
        Self(error.to_string().chars().take(Self::MAX_CHARS).collect())
    }

    pub(super) fn add(&mut self, advice: &str) {
        self.0.push_str(advice);
    }
}
