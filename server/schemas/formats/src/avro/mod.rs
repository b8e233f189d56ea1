//! Avro, as Apache Avro 1.12 for Java treats it in Confluent's registry.
//!
//! A schema is a flat list of types that refer to each other by [`Id`], since they may form cycles. A named type has
//! one node, however often it is used. For example, a record `List` with a field of the type `["null", "List"]` adds
//! two nodes to the primitives: the record, and a union that points back at it.
//!
//! No crate does the binary encoding. `apache-avro` brings 23 more crates and has only process-wide
//! limits. `serde_avro_fast` needs a crate under the LGPL, and some schemas take it exponential
//! time to load. The tests compare the encoding with fastavro's.

mod adapt;
mod binary;
mod compatibility;
mod decode;
mod defaults;
mod encode;
mod error;
mod example;
mod logical;
mod parse;
mod print;
mod redefinition;
mod spelling;
#[cfg(test)]
mod tests;
mod time;
mod types;
mod unions;

pub(crate) use error::Error;
pub use spelling::Spelling;
use types::{Field, Fields, Id, Kind, Name, Node, Primitive};

pub(crate) struct Schema {
    /// [`Primitive::ALL`], the types of the references, and then the schema's own.
    nodes: Vec<Node>,
    root: Id,
    /// The root of each reference.
    referenced: Vec<Id>,
}

impl Schema {
    /// Whether the whole schema is `bytes`, which Confluent's serializers write without a length.
    fn is_bare_bytes(&self) -> bool {
        self.nodes[self.root].is(Primitive::Bytes)
    }
}

/// Java reads a JSON number with a fraction or an exponent as a double.
fn is_double(digits: &str) -> bool {
    digits.contains(['.', 'e', 'E'])
}
