//! Why a configuration is refused.

use std::path::PathBuf;

#[derive(Debug, thiserror::Error, PartialEq, Eq, Clone)]
pub enum ConfigError {
    /// The value of one key cannot be used.
    #[error("invalid value '{value}' for {key}: {allowed}")]
    InvalidValue {
        key: String,
        /// The value as given; hidden when the key is sensitive.
        value: String,
        /// What would be accepted instead.
        allowed: String,
    },
    /// A key whose effect this version does not have, where going on without it would be dangerous.
    #[error("{key}={value} is not supported yet: {reason}")]
    NotSupported {
        key: String,
        /// The value as given; hidden when the key is sensitive.
        value: String,
        /// What is supported.
        reason: String,
    },
    /// Two keys contradict each other.
    #[error("{0}")]
    Conflict(String),
    /// `--override` without an equals sign.
    #[error("--override {0}: key=value is expected")]
    MalformedOverride(String),
    /// The properties file cannot be read.
    #[error("cannot read the configuration file {path}: {reason}")]
    UnreadableFile {
        path: PathBuf,
        /// The operating system's reason.
        reason: String,
    },
    /// In a container, two places have a properties file.
    #[error("both {first} and {second} are there: mount one of them", first = first.display(), second = second.display())]
    TwoFiles {
        /// One of them.
        first: PathBuf,
        /// The other.
        second: PathBuf,
    },
    /// The value of a variable that sets a key is not text.
    #[error("the value of {0} is not UTF-8")]
    VariableIsNotText(String),
    /// A line of the properties file cannot be used.
    #[error("{path}, line {line}: {reason}")]
    MalformedFile {
        path: PathBuf,
        /// Line number, from 1.
        line: usize,
        reason: String,
    },
}

/// What stops a start, and what is only logged.
#[derive(Debug, Clone, Default)]
pub(crate) struct Findings {
    pub(crate) refusals: Vec<String>,
    pub(crate) warnings: Vec<String>,
}
