//! Why a call is refused or a record is skipped, and Confluent's code for each cause.

use std::fmt;
use std::sync::Arc;

use highwater_schema_formats as formats;

use crate::settings::Mode;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// The `error_code` of a response, by which clients tell failures apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    BadRequest = 400,
    Unauthorized = 401,
    Forbidden = 403,
    NoRoute = 404,
    WrongMethod = 405,
    RequestTimeout = 408,
    WrongMediaType = 415,
    Unprocessable = 422,
    Internal = 500,
    Denied = 40301,
    NoSubject = 40401,
    NoVersion = 40402,
    NoSchema = 40403,
    SubjectDeleted = 40404,
    SubjectLive = 40405,
    VersionDeleted = 40406,
    VersionLive = 40407,
    NoConfig = 40408,
    NoMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidConfig = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
    StoreFailed = 50001,
    TimedOut = 50002,
}

impl Code {
    /// The HTTP status: the first three digits.
    pub fn status(self) -> u16 {
        match self as u16 {
            code @ ..1000 => code,
            code => code / 100,
        }
    }
}

/// Names a version in a message.
#[derive(Debug, Clone)]
pub struct Place {
    pub(crate) subject: Arc<str>,
    pub(crate) number: i32,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "version {} of subject '{}'", self.number, self.subject)
    }
}

#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    // The form of a request or a record.
    #[error("Highwater does not support {method} {path}")]
    NoRoute { method: String, path: String },
    #[error("Highwater does not support {method} {path}")]
    WrongMethod { method: String, path: String },
    #[error("'{0}' does not encode UTF-8")]
    NotUtf8(String),
    #[error("The URL has over {0} parameters")]
    TooManyParameters(usize),
    #[error("The JSON has over {0} values")]
    TooManyValues(usize),
    #[error("The request needs a body")]
    NoBody,
    #[error("Invalid JSON: {0}")]
    InvalidJson(Arc<serde_json::Error>),
    #[error("Expected a JSON object")]
    NotAnObject,
    #[error("'{0}' is missing or has an invalid value")]
    InvalidValue(&'static str),
    #[error("Malformed id")]
    InvalidId,
    #[error("{0:?} is not a valid subject")]
    InvalidSubject(String),
    #[error("Version '{0}' is not positive or 'latest'")]
    InvalidVersion(String),
    #[error("Invalid compatibility level '{0}'")]
    InvalidLevel(String),
    #[error("Compatibility policy '{0}' is not STRICT or LENIENT")]
    InvalidPolicy(String),
    #[error("Mode '{0}' is not READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")]
    InvalidMode(String),

    // What Highwater leaves out.
    #[error("Highwater does not support contexts: {0:?}")]
    UnsupportedContext(String),
    #[error("Highwater does not support '{0}'")]
    UnsupportedParameter(&'static str),
    #[error("Highwater does not support '{0}'")]
    UnsupportedSchemaKey(&'static str),
    #[error("Highwater does not support this value of '{0}'")]
    UnsupportedConfig(&'static str),
    #[error("The schema cannot be printed in this 'format'")]
    UnsupportedFormat,

    // What does not exist.
    #[error("Subject '{0}' not found.")]
    NoSubject(Arc<str>),
    #[error("Version {} of '{}' not found.", .0.number, .0.subject)]
    NoVersion(Place),
    #[error("Schema not found")]
    NoSchema,
    #[error("Subject '{0}' has no config of its own")]
    NoConfig(Arc<str>),
    #[error("Subject '{0}' has no mode of its own")]
    NoMode(Arc<str>),
    #[error("Subject '{0}' has no such setting")]
    NoSettingToDelete(Arc<str>),

    // Schemas.
    #[error("Empty schema: metadata alone is not supported")]
    EmptySchema,
    #[error("Invalid schema: {0}")]
    InvalidSchema(formats::Error),
    #[error("Invalid schema: {1} (in {0})")]
    InvalidStoredSchema(Place, formats::Error),
    #[error("Invalid schema: a reference needs a name")]
    NamelessReference,
    #[error("Invalid schema: reference {name}: {target} not found")]
    MissingReference { name: String, target: Place },
    #[error("The schema is incompatible: {}", .0.join("; "))]
    Incompatible(Arc<Vec<String>>),

    // Changes that the state does not allow.
    #[error("The mode is {0}, which allows no changes")]
    ReadOnly(Mode),
    #[error("A schema needs an id in IMPORT mode")]
    ImportWithoutId,
    #[error("An id can be chosen only in IMPORT mode")]
    IdWithoutImport,
    #[error("Use force=true, as {0} exists")]
    ImportNeedsForce(Place),
    #[error("Id {0} belongs to another schema")]
    IdTaken(i32),
    #[error("Version {0} already exists with another id")]
    VersionTaken(i32),
    #[error("Version {0} is not the next one")]
    VersionNotNext(i32),
    #[error("Subject '{0}' is already soft-deleted")]
    SubjectDeleted(Arc<str>),
    #[error("Version {0} is already soft-deleted")]
    VersionDeleted(i32),
    #[error("Soft-delete {0} first")]
    SubjectLive(Place),
    #[error("Soft-delete {0} first")]
    VersionLive(Place),
    #[error("{referrer} uses {target}")]
    Referenced { referrer: Place, target: Place },

    // Limits.
    #[error("There are no schema ids left")]
    NoIdsLeft,
    #[error("The subject has no version numbers left")]
    NoVersionsLeft,
    #[error("The schema is too large for a record of 1 MiB")]
    RecordTooLarge,
    #[error("The schema is too large: its printed text would have over {0} bytes")]
    TextTooLarge(usize),
    #[error("Invalid schema: {}", formats::Limit::Work)]
    TooComplex,
    #[error(
        "Not enough memory: at least {needed} bytes are needed, and {free} are free for schemas"
    )]
    OutOfMemory { needed: usize, free: usize },
    #[error("Not enough memory for the whole list: read it in pages, with 'offset' and 'limit'")]
    ListTooLarge,
    /// Not for clients: the call has to be decided again with the next [`Effort`](crate::Effort).
    #[error("The request needs more time or memory than it was given")]
    NeedsMoreEffort,

    // Keys and values of other topics.
    #[error("there is no schema with id {0}")]
    UnknownId(i32),
    #[error("there is no schema with the guid in the header")]
    UnknownGuid,
    #[error("schema {id}: {cause}")]
    Undecodable { id: i32, cause: formats::Error },
    #[error(
        "eight bytes may be a plain Long, as there is no subject {0}; `consume --decode` decodes them"
    )]
    MayBeLong(String),
}

impl Error {
    pub fn code(&self) -> Code {
        use Error::*;
        match self {
            NotUtf8(_) | TooManyParameters(_) | TooManyValues(_) | InvalidJson(_) | NotAnObject
            | InvalidValue(_) => Code::BadRequest,
            NoRoute { .. } | InvalidId => Code::NoRoute,
            WrongMethod { .. } => Code::WrongMethod,
            NoBody | UnsupportedParameter(_) | Undecodable { .. } | MayBeLong(_) => {
                Code::Unprocessable
            }
            NoSubject(_) | NoSettingToDelete(_) => Code::NoSubject,
            NoVersion(_) => Code::NoVersion,
            NoSchema | UnknownId(_) | UnknownGuid => Code::NoSchema,
            SubjectDeleted(_) => Code::SubjectDeleted,
            SubjectLive(_) => Code::SubjectLive,
            VersionDeleted(_) => Code::VersionDeleted,
            VersionLive(_) => Code::VersionLive,
            NoConfig(_) => Code::NoConfig,
            NoMode(_) => Code::NoMode,
            Incompatible(_) => Code::Incompatible,
            UnsupportedSchemaKey(_)
            | UnsupportedFormat
            | EmptySchema
            | InvalidSchema(_)
            | InvalidStoredSchema(..)
            | NamelessReference
            | MissingReference { .. }
            | VersionNotNext(_)
            | TooComplex => Code::InvalidSchema,
            InvalidVersion(_) | NoVersionsLeft => Code::InvalidVersion,
            InvalidLevel(_) | InvalidPolicy(_) | UnsupportedConfig(_) => Code::InvalidConfig,
            InvalidMode(_) => Code::InvalidMode,
            ReadOnly(_) | ImportWithoutId | IdWithoutImport | ImportNeedsForce(_) | IdTaken(_)
            | VersionTaken(_) => Code::NotPermitted,
            Referenced { .. } => Code::Referenced,
            InvalidSubject(_) | UnsupportedContext(_) => Code::InvalidSubject,
            RecordTooLarge | TextTooLarge(_) => Code::TooLarge,
            NoIdsLeft | OutOfMemory { .. } | ListTooLarge | NeedsMoreEffort => Code::StoreFailed,
        }
    }
}

impl From<serde_json::Error> for Error {
    fn from(cause: serde_json::Error) -> Self {
        Self::InvalidJson(cause.into())
    }
}
