//! The fields of requests and responses, as Kafka's schemas declare them. Tagged fields are left out.

use std::sync::OnceLock;

use highwater_wire::API_KEYS;
use serde::Deserialize;

/// A line for each API key, written by generate.py: a [`Schema`] with its structs as arrays, or null.
const MESSAGES: &str = include_str!("messages.jsonl");

#[derive(Debug, Deserialize)]
pub(super) struct Schema {
    /// The first version with compact lengths and tagged fields.
    pub(super) flexible_from: i16,
    pub(super) request: Vec<Field>,
    pub(super) response: Vec<Field>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Field {
    pub(super) name: String,
    /// Of the elements, for an array.
    pub(super) kind: Kind,
    pub(super) is_array: bool,
    versions: (i16, i16),
    pub(super) nullable_from: i16,
    pub(super) role: Role,
    /// Of an integer.
    pub(super) default: i64,
    /// Of a struct.
    pub(super) fields: Vec<Field>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Int8,
    Int16,
    Int32,
    Int64,
    Uuid,
    String,
    Bytes,
    Struct,
}

/// What a field means to a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Role {
    /// A topic's name or id.
    Topic,
    /// A partition's index.
    Partition,
    Group,
    /// A transactional id.
    Transaction,
    /// A group id or a transactional id, in FindCoordinator.
    Key,
    Error,
    /// The text beside an error code.
    Message,
    Other,
}

impl Schema {
    /// Each line is parsed when its API is first used.
    pub(super) fn of(api_key: i16) -> Option<&'static Self> {
        static PARSED: [OnceLock<Option<Schema>>; API_KEYS] = [const { OnceLock::new() }; API_KEYS];
        let index = usize::try_from(api_key).ok()?;
        let parse = || serde_json::from_str(MESSAGES.lines().nth(index)?).ok()?;
        PARSED.get(index)?.get_or_init(parse).as_ref()
    }
}

impl Kind {
    /// `None` where the length is on the wire.
    pub(super) fn width(self) -> Option<usize> {
        match self {
            Self::Int8 => Some(1),
            Self::Int16 => Some(2),
            Self::Int32 => Some(4),
            Self::Int64 => Some(8),
            Self::Uuid => Some(16),
            Self::String | Self::Bytes | Self::Struct => None,
        }
    }
}

impl Field {
    pub(super) fn is_in(&self, version: i16) -> bool {
        (self.versions.0..=self.versions.1).contains(&version)
    }

    /// Whether it, or a field within it, has this role.
    pub(super) fn has(&self, role: Role) -> bool {
        self.role == role || self.fields.iter().any(|field| field.has(role))
    }
}
