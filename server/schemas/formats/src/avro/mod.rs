//! Avro, as Apache Avro 1.12 for Java treats it in Confluent's registry.
//!
//! A schema is a flat list of types that refer to each other by [`Id`], since they may form cycles.
//!
//! No crate does the binary encoding. `apache-avro` brings 23 more crates and has only process-wide
//! limits. `serde_avro_fast` needs a crate under the LGPL, and some schemas take it exponential
//! time to load. The tests compare the encoding with fastavro's.

mod compare;
mod decode;
mod encode;
mod logical;
mod parse;
mod print;
#[cfg(test)]
mod tests;

use indexmap::{IndexMap, IndexSet};

use crate::json::{Object, check_depth};

/// An index into [`Schema::nodes`].
type Id = usize;
type Fields = IndexMap<String, Field>;

const PRIMITIVES: [&str; 8] = [
    "null", "boolean", "int", "long", "float", "double", "bytes", "string",
];

pub(crate) struct Schema {
    /// The [`PRIMITIVES`], the types of the references, and from `first_own` the schema's own.
    nodes: Vec<Node>,
    first_own: Id,
    root: Id,
    /// The root of each reference.
    referenced: Vec<Id>,
}

#[derive(Default)]
struct Node {
    /// The value of `type`, or `union`. Empty until the parser has read the type's definition.
    keyword: String,
    kind: Kind,
    fields: Fields,
    name: Option<Name>,
    aliases: Vec<Name>,
    /// The keys that are printed as they were sent, such as `doc` and the custom properties.
    properties: Object,
}

#[derive(Default)]
enum Kind {
    #[default]
    Primitive,
    ArrayOrMap(Id),
    Union(Vec<Id>),
    Record,
    Enum(IndexSet<String>),
    Fixed(usize),
}

struct Field {
    aliases: IndexSet<String>,
    id: Id,
    properties: Object,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Name {
    short: String,
    /// Empty for the null namespace.
    space: std::sync::Arc<str>,
}

impl Name {
    fn full(&self) -> String {
        let dot = if self.space.is_empty() { "" } else { "." };
        format!("{}{dot}{}", self.space, self.short)
    }
}

impl Node {
    /// What identifies the type among the branches of a union, and in messages.
    fn label(&self) -> String {
        let name = self.name.as_ref();
        name.map_or_else(|| self.keyword.clone(), Name::full)
    }
}

/// Whether two branches of a union are the same kind of JSON, so that a value must name its branch.
fn is_ambiguous(nodes: &[Node], branches: &[Id]) -> bool {
    let kind = |id: Id| match (nodes[id].keyword.as_str(), nodes[id].logical_type()) {
        ("int" | "long" | "float" | "double", _) | (_, Some("decimal")) => "number",
        ("bytes" | "fixed" | "enum", _) => "string",
        ("record" | "error", _) => "map",
        (keyword, _) => keyword,
    };
    (1..branches.len()).any(|at| (0..at).any(|it| kind(branches[it]) == kind(branches[at])))
}

/// Prefixes the path in an error message with the enclosing `field`. A very long path is cut.
fn within(message: String, field: &str) -> String {
    match message.strip_prefix("field `") {
        Some(rest) if rest.len() > 500 => message,
        Some(rest) => format!("field `{field:.100}.{rest}"),
        None => format!("field `{field:.100}`: {message}"),
    }
}

/// Java reads a JSON number with a fraction or an exponent as a double.
fn is_double(digits: &str) -> bool {
    digits.contains(['.', 'e', 'E'])
}
