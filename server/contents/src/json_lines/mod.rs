//! Records as lines of JSON, which `consume --json` and the console write, and `produce --json` and a starting broker
//! read. They also read indented objects and arrays, the `exports` of other tools, and a user's own `values`.
//! [`input`] cuts a file into lines or JSON objects.
//!
//! # Invariants
//! - Reading a written line gives the same bytes, apart from the id that its schema has in another cluster.
//! - What a line shows is what is loaded. JSON does not always determine the bytes, as with the order of Protobuf's
//!   fields, so such a line also has the original bytes. They are used only while they still decode to the line's JSON.
//! - A line outlives its schema. If the cluster lacks that, the topic's latest schema encodes the line's JSON.

mod contents;
mod decoding;
mod exports;
mod filling;
pub mod input;
mod line;
mod objects;
mod order;
mod reader;
mod schemas;
mod target;
#[cfg(test)]
mod tests;
mod values;
mod writer;

use bytes::Bytes;
pub use contents::{Contents, Decimals, Options};
pub use decoding::Encoding;
pub use exports::is_export;
pub use reader::{Reader, Survey, read};
pub use schemas::{Choice, Encoded, Origin, SchemaName, Schemas};
pub use target::{Loader, Target};
pub use writer::{Decoded, write};

/// A record to be written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Entry {
    /// The number of its line, from 1.
    pub line: u64,
    /// A partition that the topic has, or `None` to go by the key.
    pub partition: Option<u32>,
    /// `None` for the time of writing.
    pub timestamp: Option<i64>,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

/// A part of a record that can have a schema. As a number, it indexes a pair of key and value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    pub const BOTH: [Part; 2] = [Part::Key, Part::Value];

    pub fn name(self) -> &'static str {
        ["key", "value"][self as usize]
    }

    /// The header that can name the schema.
    pub fn header(self) -> &'static str {
        ["__key_schema_id", "__value_schema_id"][self as usize]
    }
}

impl Entry {
    pub fn part_mut(&mut self, part: Part) -> &mut Option<Bytes> {
        match part {
            Part::Key => &mut self.key,
            Part::Value => &mut self.value,
        }
    }

    /// The key, the value, and each header's name and value.
    pub fn fields(&self) -> impl Iterator<Item = Option<&[u8]>> {
        let headers = self
            .headers
            .iter()
            .flat_map(|(name, value)| [Some(&name[..]), value.as_deref()]);
        [self.key.as_deref(), self.value.as_deref()]
            .into_iter()
            .chain(headers)
    }

    /// At least the size of a batch with only this record, and about its size in memory.
    pub fn max_bytes(&self) -> usize {
        const PER_FIELD: usize = 50;
        self.fields()
            .map(|it| PER_FIELD + it.map_or(0, <[u8]>::len))
            .sum()
    }
}
