//! Why a file cannot be used.

use std::io;
use std::path::{Path, PathBuf};

use crate::files::CallError;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// A cause, with the file or folder that has it.
#[derive(Debug, thiserror::Error)]
#[error("{}: {cause}", path.display())]
pub struct Error {
    path: PathBuf,
    cause: Box<Cause>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Cause {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("line {0}: {1}")]
    Encoding(usize, String),
    #[error("this is not a schema in Avro's JSON form, Protobuf or JSON Schema")]
    UnknownFormat,
    #[error("a schema is read more than once, so it must be in a regular file")]
    NotRegular,
    #[error("the folder has no .avsc, .avro, .proto or .json file with a schema")]
    NoSchemas,
    #[error("the file is larger than {0} bytes")]
    TooLarge(u64),
    #[error(transparent)]
    Invalid(#[from] highwater_schema_formats::Error),
    #[error("this is an Avro data file, not a schema: `avro-tools getschema` prints its schema")]
    AvroData,
    #[error(
        "this looks like data, not like a schema. If it is a JSON Schema, give it a \"$schema\" or a \"type\""
    )]
    Data,
    #[error(
        "this is a list of a registry's schemas: save each in a file of its own, as `schemas get --json` prints it"
    )]
    ListOfExports,
    #[error("this is a malformed export of a registry: {0}")]
    MalformedExport(serde_json::Error),
    #[error("in the exported schema: {0}")]
    InvalidExport(highwater_schema_formats::Error),
    #[error(
        "it refers to version {1} of {0}: save that beside it, as `schemas get {0} {1} --json` prints it"
    )]
    MissingExport(String, i32),
    #[error("it refers to '{name}', which was not found in {places}")]
    NotFound { name: String, places: String },
    #[error("it refers to '{0}', which may be in a file that cannot be read: {1}")]
    MaybeUnreadable(String, String),
    #[error("'{}' stands for both {} and {}: rename one of them", .0, .1.display(), .2.display())]
    Ambiguous(String, PathBuf, PathBuf),
    #[error("a registry cannot store files that refer to each other: {0}")]
    Cycle(String),
    #[error("references are nested more than {0} files deep")]
    TooDeep(usize),
    #[error("its subject '{}' is also that of {}: rename one, or register them one by one", .0, .1.display())]
    SameSubject(String, PathBuf),
    #[error("a subject can be named only for a single file")]
    SubjectOfMany,
    #[error("it is bound to a topic, so it cannot get another subject")]
    BoundTwice,
    #[error("it is incompatible, so nothing was registered: {}", .0.join("; "))]
    Incompatible(Vec<String>),
    #[error("it would be refused, so nothing was registered: {0}")]
    Refused(String),
    #[error("it refers to a deleted version of {0}")]
    DeletedReference(String),
    #[error("{0}. The files before it are registered; repeating the registration adds the rest")]
    Interrupted(Box<Cause>),
    #[error(transparent)]
    Rule(#[from] crate::Error),
    #[error(transparent)]
    Registry(#[from] CallError),
}

impl Cause {
    pub(crate) fn at(self, path: &Path) -> Error {
        Error {
            path: path.to_owned(),
            cause: Box::new(self),
        }
    }
}

/// For `map_err`.
pub(crate) fn at<E: Into<Cause>>(path: &Path) -> impl Fn(E) -> Error {
    move |cause| cause.into().at(path)
}
