//! The names by which schemas refer to each other.

use crate::{Format, Result, avro, json_schema, protobuf};

/// What a schema offers to others and needs from them, which can be read before its references are known.
#[derive(Debug, Clone, Default)]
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

/// How two schemas are related, going by their names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// They are versions of one type, or of one union.
    Same,
    /// Unrelated JSON Schemas can have that too.
    SameTitle,
    /// One is an Avro type within the other, so they cannot be compared as wholes.
    Part,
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

    /// What this schema has to do with a `stored` one of the same `format`, and the name that shows it.
    pub fn relation(&self, stored: &Self, format: Format) -> Option<(Relation, String)> {
        let in_both = |name: &&String| self.defined.contains(name) && stored.defined.contains(name);
        let (relation, name) = match (format, &self.own, &stored.own) {
            // Serializers write the first message by default. Files often share others, such as a `Header`.
            (Format::Protobuf, ..) => {
                let firsts = [stored, self].map(|it| it.defined.first());
                (Relation::Same, firsts.into_iter().flatten().find(in_both)?)
            }
            (_, Some(own), Some(other)) if own == other => (Relation::Same, own),
            (Format::Avro, None, None) => (Relation::Same, self.defined.iter().find(in_both)?),
            (Format::Avro, Some(own), _) => (Relation::Part, Some(own).filter(in_both)?),
            (Format::Avro, None, Some(other)) => (Relation::Part, Some(other).filter(in_both)?),
            (_, Some(_), Some(_)) => return None,
            _ => (
                Relation::SameTitle,
                self.title.as_ref().filter(|_| self.title == stored.title)?,
            ),
        };
        Some((relation, name.trim_start_matches('.').to_owned()))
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
