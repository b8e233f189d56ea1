//! The names by which schemas refer to each other.

use std::collections::HashSet;

use crate::{Format, Result, avro, json_schema, protobuf};

/// What a schema offers to others and needs from them, which can be read before its references are known.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Names {
    /// The full name of an Avro schema's outermost type, or the `$id` of a JSON Schema.
    pub own: Option<String>,
    /// All named types of an Avro schema, the outermost types of a Protobuf file, or the `$id` of a JSON Schema.
    pub defined: Vec<String>,
    /// Avro's undefined types, the documents of `$ref`s, or Protobuf's imports that are not built in.
    pub needed: Vec<String>,
    /// The `title` of a JSON Schema, which serializers take for the name of its type.
    pub title: Option<String>,
    /// The package of a Protobuf file.
    pub package: Option<String>,
}

impl Names {
    /// # Errors
    /// When the text is malformed.
    pub fn of(format: Format, text: &str) -> Result<Self> {
        match format {
            Format::Avro => avro::Schema::names(text),
            Format::Json => json_schema::Schema::names(text),
            Format::Protobuf => protobuf::Schema::names(text),
        }
    }

    /// Of how many types both schemas are versions, going by the names. They must have the same `format`.
    pub fn types_in_common(&self, other: &Self, format: Format) -> usize {
        match (format, &self.own, &other.own) {
            (Format::Protobuf, ..) => {
                let own = HashSet::<_>::from_iter(&self.defined);
                other.defined.iter().filter(|it| own.contains(it)).count()
            }
            (_, Some(own), Some(other)) => (own == other).into(),
            _ => (self.title.is_some() && self.title == other.title).into(),
        }
    }

    /// Whether every registry and serializer knows the Protobuf file with this import path.
    pub fn is_built_in(import: &str) -> bool {
        let known = [
            "google/protobuf/",
            "google/type/",
            "confluent/type/",
            "confluent/types/",
            "confluent/meta.proto",
        ];
        known.iter().any(|start| import.starts_with(start))
    }
}
