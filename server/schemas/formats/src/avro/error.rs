//! Why an Avro schema or record is refused.

use super::Node;
use super::logical::Logical;
use super::parse::{MAX_NAME_BYTES, MAX_UNDEFINED};
use super::time::Time;
use crate::Excerpt;
use crate::json::{Found, Json};

/// A `String` in here is the name of a type, whose length the parser limits.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Error {
    // In a schema.
    #[error("`{0}` is missing")]
    MissingKey(&'static str),
    #[error("`{0}` must be a string")]
    NotString(&'static str),
    #[error("`{0}` must be an array")]
    NotArray(&'static str),
    #[error("`{0}` must be an array of strings")]
    NotStrings(&'static str),
    #[error("the name `{0}` must match [A-Za-z_][A-Za-z0-9_]*")]
    InvalidName(Excerpt),
    #[error("a name is longer than {MAX_NAME_BYTES} bytes")]
    LongName,
    #[error("the type `{0}` is not defined")]
    Undefined(String),
    #[error("over {MAX_UNDEFINED} types are not defined yet")]
    TooManyUndefined,
    #[error("the type `{0}` is already defined")]
    Redefined(String),
    #[error("a union cannot contain another `{0}`")]
    InvalidBranch(String),
    #[error("the size of `{0}` must be an int of at least 0")]
    InvalidSize(String),
    #[error("the symbol `{0}` occurs twice")]
    RepeatedSymbol(Excerpt),
    #[error("the default of an enum must be one of its symbols")]
    UnknownDefaultSymbol,
    #[error("it occurs twice")]
    RepeatedField,
    #[error("`order` must be ascending, descending or ignore")]
    InvalidOrder,
    #[error("invalid default: {0}")]
    InvalidDefault(crate::Error),

    // In the JSON of a record or a default.
    #[error("{value} does not fit the type {expected}")]
    Misfit { value: Found, expected: String },
    #[error("the schema has no such field")]
    UnknownField,
    #[error("it is missing and has no default")]
    MissingField,
    #[error("the union is empty")]
    EmptyUnion,
    #[error("{likeliest}; the union has {}", branches.join(", "))]
    NoBranch {
        likeliest: Box<Error>,
        branches: Vec<String>,
    },

    // In binary data.
    #[error("the data is cut off")]
    CutOff,
    #[error("{0} bytes are left after the value")]
    BytesLeft(usize),
    #[error("a number is cut off or too long")]
    InvalidLong,
    #[error("an int has more than 32 bits")]
    InvalidInt,
    #[error("a boolean is neither 0 nor 1")]
    InvalidBoolean,
    #[error("a string is not valid UTF-8")]
    InvalidString,
    #[error("the length {0} is out of range")]
    InvalidLength(i64),
    #[error("the union's branch {0} is out of range")]
    UnknownBranch(i64),
    #[error("the symbol {0} is out of range")]
    UnknownSymbol(i64),
}

impl Error {
    /// `value` is not of the type `node`.
    pub(super) fn misfit(node: &Node, value: &Json) -> Self {
        let expected = match node.logical {
            Some(Logical::Decimal { precision, scale }) => format!("decimal({precision}, {scale})"),
            Some(Logical::BigDecimal) => "big-decimal".to_owned(),
            Some(Logical::Uuid) => "uuid".to_owned(),
            Some(Logical::Plain) | None => match Time::of(node) {
                Some(time) => time.to_string(),
                None => node.to_string(),
            },
        };
        let value = value.into();
        Self::Misfit { value, expected }
    }
}
