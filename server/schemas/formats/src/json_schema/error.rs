//! Why a JSON Schema or a record is refused. A `path` is that of a subschema, such as `#/properties/name`.

use std::str::Utf8Error;
use std::sync::Arc;

use super::compatibility::MAX_PAIRS;
use super::keywords::{Form, Keyword};
use super::load::MAX_SUBSCHEMAS;
use super::patterns;
use crate::json::Found;
use crate::{Excerpt, Limit, number};

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Error {
    #[error("invalid JSON: {0}")]
    NotUtf8(Utf8Error),
    #[error("invalid JSON: {0}")]
    NotJson(Arc<serde_json::Error>),
    #[error("{path}: a schema must be an object or a boolean")]
    NotSchema { path: String },
    #[error("{path}: `{keyword}` {fault}")]
    InvalidKeyword {
        path: String,
        keyword: Keyword,
        fault: Fault,
    },
    #[error("cannot check {path}: `{keyword}` {fault}")]
    UnusableKeyword {
        path: String,
        keyword: Keyword,
        fault: Fault,
    },
    #[error("cannot check the pattern \"{0}\": {1}")]
    UnusablePattern(Excerpt, patterns::Error),
    #[error("the schemas have over {MAX_PAIRS} pairs of subschemas")]
    TooManyPairs,
    /// `pointer` leads to the value in the record.
    #[error("#{pointer} {violation} of the schema at {path}{}", violation.found())]
    InvalidRecord {
        pointer: String,
        violation: Violation,
        path: String,
    },
}

/// What is wrong with the value of a keyword.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    #[error("must be of the type {0}")]
    Form(Form),
    #[error("{0} is unknown")]
    UnknownType(Excerpt),
    #[error("must not be 0")]
    Zero,
    #[error("\"{0:.500}\" is not in the schema or its references")]
    Unresolved(String),
    #[error("is a meta-schema")]
    MetaSchema,
    #[error("is not supported")]
    Unsupported,
    #[error("\"{0}\" is invalid: {1}")]
    Pattern(Excerpt, patterns::Error),
    #[error("exceeds the limit of {MAX_SUBSCHEMAS} subschemas")]
    TooManySubschemas,
    #[error("cannot be read: {0}")]
    Number(#[from] number::Error),
    #[error("cannot be read: {0}")]
    Limit(#[from] Limit),
}

/// How a value fails a subschema.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Violation {
    #[error("violates \"false\"")]
    False,
    #[error("violates \"{0}\"")]
    Keyword(Keyword),
    #[error("violates \"{1}\"")]
    Value(Found, Keyword),
    #[error("lacks \"{0}\"")]
    MissingProperty(Excerpt),
}

impl Violation {
    /// The end of a message, if the value explains it.
    fn found(&self) -> String {
        match self {
            Self::Value(found, _) => format!(": it is {found}"),
            _ => String::new(),
        }
    }
}

/// Why a comparison or a validation ends early.
pub(super) enum Stop<F> {
    /// Another branch of a union may still pass.
    Failed(F),
    /// A limit or an unusable keyword leaves the whole question open.
    Undecided(crate::Error),
}

impl<F> From<crate::Error> for Stop<F> {
    fn from(error: crate::Error) -> Self {
        Self::Undecided(error)
    }
}

/// Catches a failure, and passes on what is undecided.
pub(super) fn failure<F>(outcome: Result<(), Stop<F>>) -> crate::Result<Option<F>> {
    match outcome {
        Ok(()) => Ok(None),
        Err(Stop::Failed(failure)) => Ok(Some(failure)),
        Err(Stop::Undecided(error)) => Err(error),
    }
}
