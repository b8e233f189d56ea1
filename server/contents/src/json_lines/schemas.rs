//! What loading needs of a schema registry.

use anyhow::Result;
use uuid::Uuid;

use crate::json_lines::Decimals;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SchemaName {
    /// With a version, or else the latest.
    Subject(String, Option<i32>),
    Id(i32),
    /// A hash of the schema, which is the same in every cluster, and the id to prefer if several have that hash.
    Guid(Uuid, Option<i32>),
}

/// How a key or value is to be encoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice {
    pub name: SchemaName,
    /// The Protobuf message, or else the schema's first.
    pub message: Option<String>,
}

/// What has printed the JSON of a key or value. That decides how Avro's decimals and bytes are spelt.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Origin {
    /// A person, an application or Highwater.
    #[default]
    Own,
    /// A tool that prints Avro's JSON encoding, and says that it has decoded this.
    Decoded,
    /// Such a tool, if it does not say so.
    PossiblyDecoded,
    /// A source that has a decimal's digits more often than its bytes.
    ProbablyOwn,
    /// A person, or the REST proxy, whose records have our fields. No decimal is guessed.
    OwnOrProxy,
    /// Its spelling depends on its release, which the export does not name.
    RedpandaConsole,
    Akhq,
}

impl Origin {
    /// The origin that spells as the user has said.
    pub(crate) fn with(self, decimals: Option<Decimals>) -> Self {
        match (decimals, self) {
            (None, _) | (_, Self::Akhq) => self,
            (Some(Decimals::Digits), Self::Own | Self::RedpandaConsole) => self,
            (Some(Decimals::Digits), Self::OwnOrProxy) => Self::Own,
            (Some(Decimals::Digits), _) => Self::ProbablyOwn,
            (Some(Decimals::Bytes), _) => Self::Decoded,
        }
    }
}

pub struct Encoded {
    pub data: Vec<u8>,
    /// A value that fits its type, but not its logical type.
    pub misfit: Option<String>,
}

pub trait Schemas: Send {
    fn has_subject(&self, subject: &str) -> bool;

    /// Whether `data` or its header names a version of `subject`.
    fn is_of_subject(&self, subject: &str, data: &[u8], header: Option<&[u8]>) -> bool;

    /// Whether `name` is a guid that no schema has.
    fn is_missing(&self, name: &SchemaName) -> bool;

    /// The JSON of an earlier version as it suits the chosen schema, and what it has lost, in words. `None` if
    /// that does not help.
    fn adapt(&mut self, choice: &Choice, json: &str) -> Result<Option<(String, Vec<String>)>>;

    /// The name of the chosen Protobuf message. `None` if the schema lacks it, or is of another format.
    fn message(&mut self, choice: &Choice) -> Result<Option<String>>;

    /// Fails if there is no such schema.
    fn check(&mut self, choice: &Choice) -> Result<()>;

    fn encode(&mut self, choice: &Choice, json: &str) -> Result<Encoded>;

    /// Also says how a string was read that its origin may have meant otherwise.
    fn encode_from(
        &mut self,
        origin: Origin,
        choice: &Choice,
        json: &str,
    ) -> Result<(Encoded, Option<String>)>;

    /// The JSON of a key or value, or `None` if neither it nor its header names a schema.
    fn decode(&mut self, data: &[u8], header: Option<&[u8]>) -> Option<Result<String>>;

    /// Makes saved bytes name the chosen schema, and returns whether they then are the chosen message with
    /// `json`.
    fn restore(
        &mut self,
        choice: &Choice,
        json: &str,
        data: &mut [u8],
        header: Option<&mut [u8]>,
    ) -> Result<bool>;
}
