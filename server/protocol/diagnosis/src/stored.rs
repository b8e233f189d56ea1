//! What a log has at an offset, without its content. Only a caller who may read the topic is told.

use serde::{Deserialize, Serialize};

/// How many places a broker looks at for one query.
pub const MAX_PLACES: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
}

/// The first record at or after a place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    pub place: Place,
    pub content: Content,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    Data(Data),
    /// The end of a transaction.
    Marker,
    /// A record of an aborted transaction.
    Aborted,
    /// Compaction has removed it, with the rest of its batch.
    Compacted,
    /// With the reason.
    Unreadable(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Data {
    /// `None` if the batch is not compressed.
    pub codec: Option<String>,
    pub key: Framing,
    pub value: Framing,
    pub value_bytes: usize,
    /// By its timestamp. `None` if it has none, or one in the future.
    pub age_ms: Option<u64>,
    /// `None` if the topic deletes nothing for its age.
    pub retention_ms: Option<u64>,
}

/// How a key or a value names its schema in a registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Framing {
    Null,
    /// It begins with the magic byte 0 and this id.
    SchemaId(i32),
    /// A header of the record has the id.
    Header,
    Plain,
}

impl Framing {
    /// The magic byte and the id.
    pub const PREFIX_BYTES: usize = 5;

    /// `start` is `None` for a null.
    pub fn of(start: Option<&[u8]>, has_header: bool) -> Self {
        let id = match start {
            None => return Self::Null,
            Some(_) if has_header => return Self::Header,
            Some([0, rest @ ..]) => rest.first_chunk().copied().map(i32::from_be_bytes),
            Some(_) => None,
        };
        id.filter(|id| *id > 0).map_or(Self::Plain, Self::SchemaId)
    }
}
