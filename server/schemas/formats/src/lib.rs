//! Avro, Protobuf and JSON Schema as Confluent's Schema Registry treats them: which schemas are valid, which text is
//! stored for one, which changes are compatible, and how a record converts to and from JSON.
//!
//! Everything here is a pure function. A reference is resolved only against the [`Import`]s that the caller passes, and
//! is never fetched. Schemas and records come from clients, and a stack overflow would end the broker. So every
//! recursion has a depth limit, and everything that can take more than linear time spends from a [`Work`] budget.

mod adapted;
mod avro;
mod error;
mod example;
mod json;
mod json_schema;
mod names;
mod number;
mod output;
mod protobuf;
mod work;

pub use adapted::Adapted;
pub use avro::Spelling;
use error::{Cause, Excerpt};
pub use error::{Error, Limit, Result};
pub use names::{Names, Relation};
use number::Number;
use output::Output;
pub use work::Work;

/// A `schemaType`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Format {
    Avro,
    Json,
    Protobuf,
}

impl Format {
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }
}

impl std::str::FromStr for Format {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self> {
        match name {
            "AVRO" => Ok(Self::Avro),
            "JSON" => Ok(Self::Json),
            "PROTOBUF" => Ok(Self::Protobuf),
            _ => Err(Cause::UnknownFormat(name.into()).into()),
        }
    }
}

/// A `compatibilityPolicy`. It matters only to JSON Schema.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Policy {
    #[default]
    Strict,
    /// An object may also gain optional properties while open, lose properties while closed, and become closed.
    Lenient,
}

/// An encoded record, and what to warn of.
#[derive(Debug, Default)]
pub struct Checked {
    pub data: Vec<u8>,
    /// The first value that fits its Avro type, but not its logical type.
    pub misfit: Option<Error>,
    /// How the first string was read that has several meanings in its [`Spelling`].
    pub guess: Option<String>,
}

/// A referenced schema: the reference's name, and the stored text of its target.
pub type Import<'a> = (&'a str, &'a str);

/// Where the text of a schema comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A client wants to register it, so all rules apply.
    New,
    /// It is in the topic. Another registry may have accepted it by looser rules, such as an Avro default of the wrong
    /// type, so only what makes it unusable is an error.
    Stored,
}

/// Applies the rules of `protoc` that a registry lacks to a `.proto` text that [`Schema::parse`] has accepted.
///
/// # Errors
/// The first mistake in the text.
pub fn check_as_protoc(text: &str, imports: &[Import<'_>]) -> Result<()> {
    protobuf::strict::check(text, imports)
}

/// A valid schema with its references resolved.
pub struct Schema(Parsed);

enum Parsed {
    Avro(Box<avro::Schema>),
    Json(Box<json_schema::Schema>),
    Protobuf(Box<protobuf::Schema>),
}

impl Schema {
    /// `imports` has the direct and indirect references, each once, and each after those that it references itself.
    ///
    /// # Errors
    /// Why the schema is invalid.
    pub fn parse(
        format: Format,
        text: &str,
        imports: &[Import<'_>],
        origin: Origin,
    ) -> Result<Self> {
        let text = text.trim_start_matches('\u{feff}');
        Ok(Self(match format {
            Format::Avro => Parsed::Avro(avro::Schema::parse(text, imports, origin)?.into()),
            Format::Json => Parsed::Json(json_schema::Schema::parse(text, imports, origin)?.into()),
            Format::Protobuf => {
                Parsed::Protobuf(protobuf::Schema::parse(text, imports, origin)?.into())
            }
        }))
    }

    /// The steps of [`Work`] that parsing spent on constants and URIs, which overlapping subschemas can multiply.
    pub fn steps(&self) -> usize {
        match &self.0 {
            Parsed::Json(schema) => schema.steps,
            _ => 0,
        }
    }

    /// The text that is stored for this schema. Spellings that print alike are the same schema.
    ///
    /// # Errors
    /// When it would be longer than `max_bytes`.
    pub fn text(&self, normalize: bool, max_bytes: usize) -> Result<String> {
        match &self.0 {
            Parsed::Avro(schema) => schema.text(normalize, max_bytes),
            Parsed::Json(schema) => schema.text(normalize, max_bytes),
            Parsed::Protobuf(schema) => schema.text(normalize, max_bytes),
        }
    }

    /// The text of an Avro schema with the referenced types written out. `None` for other formats, or if that text
    /// would be nested too deeply.
    ///
    /// # Errors
    /// When it would be longer than `max_bytes`.
    pub fn resolved_text(&self, normalize: bool, max_bytes: usize) -> Result<Option<String>> {
        match &self.0 {
            Parsed::Avro(schema) => schema.resolved_text(normalize, max_bytes),
            _ => Ok(None),
        }
    }

    /// The texts besides `text(false)` by which a look-up finds this stored Protobuf schema.
    ///
    /// # Errors
    /// When together they would be longer than `max_bytes`.
    pub fn found_by(&self, max_bytes: usize) -> Result<Vec<String>> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.found_by(max_bytes),
            _ => Ok(Vec::new()),
        }
    }

    /// The texts besides `text(normalize)` that Confluent's registry or an earlier release may have stored for this
    /// Protobuf schema, the best match first. It must have been parsed from what the client sent.
    ///
    /// # Errors
    /// When together with that text they would be longer than `max_bytes`.
    pub fn stored_as(&self, normalize: bool, max_bytes: usize) -> Result<Vec<String>> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.stored_as(normalize, max_bytes),
            _ => Ok(Vec::new()),
        }
    }

    /// What release 0.1.17 stored for this Protobuf schema with `normalize`. `None` for other formats.
    ///
    /// # Errors
    /// When it would be longer than `max_bytes`.
    pub fn former_normal_form(&self, max_bytes: usize) -> Result<Option<String>> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.former_normal_form(max_bytes).map(Some),
            _ => Ok(None),
        }
    }

    /// The text of a Protobuf schema without its extensions and custom options. `None` for other formats.
    ///
    /// # Errors
    /// When it would be longer than `max_bytes`.
    pub fn text_without_extensions(&self, max_bytes: usize) -> Result<Option<String>> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.text_without_extensions(max_bytes).map(Some),
            _ => Ok(None),
        }
    }

    /// The `FileDescriptorProto` of a Protobuf schema, in Base64. `None` for other formats.
    ///
    /// # Errors
    /// When it would be longer than `max_bytes`.
    pub fn serialized(&self, max_bytes: usize) -> Result<Option<String>> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.serialized(max_bytes).map(Some),
            _ => Ok(None),
        }
    }

    /// Some of the reasons why this schema cannot read data of `writer`; none if it can.
    ///
    /// # Errors
    /// When the comparison exceeds `work` or a depth limit, so that the answer is unknown.
    pub fn incompatibilities(
        &self,
        writer: &Self,
        policy: Policy,
        work: &mut Work,
    ) -> Result<Vec<String>> {
        match (&self.0, &writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.incompatibilities(writer, work),
            (Parsed::Json(reader), Parsed::Json(writer)) => {
                reader.incompatibilities(writer, policy, work)
            }
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => {
                reader.incompatibilities(writer, work)
            }
            _ => Ok(vec!["the schemas differ in their schemaType".to_owned()]),
        }
    }

    /// Converts a record's key or value to one line of JSON. `data` is what follows the schema's id: for Protobuf, the
    /// path of the message and then the payload.
    ///
    /// # Errors
    /// When the data does not fit the schema, or the JSON would be longer than `max_bytes`.
    pub fn decode(&self, data: &[u8], max_bytes: usize) -> Result<String> {
        match &self.0 {
            Parsed::Avro(schema) => schema.decode(data, max_bytes),
            Parsed::Json(_) => json_schema::decode(data, max_bytes),
            Parsed::Protobuf(schema) => schema.decode(data, max_bytes),
        }
    }

    /// As [`decode`](Self::decode), and names the Protobuf message unless it is the first.
    ///
    /// # Errors
    /// Those of `decode`.
    pub fn decode_named(&self, data: &[u8], max_bytes: usize) -> Result<(String, Option<String>)> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.decode_named(data, max_bytes),
            _ => Ok((self.decode(data, max_bytes)?, None)),
        }
    }

    /// The name, within its package, of a Protobuf message or else of the first. `None` if there is no such message.
    pub fn message_name(&self, message: Option<&str>) -> Option<String> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.message_name(message),
            _ => None,
        }
    }

    /// As [`encode`](Self::encode), for JSON that another program may have printed. Reports a value that fits its Avro
    /// type but not its logical type.
    pub fn encode_spelt(
        &self,
        json: &str,
        message: Option<&str>,
        spelling: Spelling,
    ) -> Result<Checked> {
        match (&self.0, message) {
            (Parsed::Avro(schema), None) => schema.encode_spelt(json, spelling),
            _ => Ok(Checked {
                data: self.encode(json, message)?,
                ..Checked::default()
            }),
        }
    }

    /// Makes the JSON of an earlier version suit this one, as a consumer would read that record: removed fields are
    /// left out, and Avro's aliases and the defaults of its enums apply. `None` if that does not help.
    ///
    /// # Errors
    /// When `json` is malformed, or there is no such message.
    pub fn adapt(&self, json: &str, message: Option<&str>) -> Result<Option<Adapted>> {
        match &self.0 {
            Parsed::Avro(schema) => schema.adapt(json),
            Parsed::Json(_) => Ok(None),
            Parsed::Protobuf(schema) => schema.adapt(json, message),
        }
    }

    /// Made-up JSON for [`encode`](Self::encode), or `None` if the smallest record is too large or endless.
    ///
    /// # Errors
    /// When there is no such message.
    pub fn example(&self, message: Option<&str>) -> Result<Option<String>> {
        let example = match (&self.0, message) {
            (Parsed::Protobuf(schema), _) => schema.example(message)?,
            (_, Some(_)) => return Err(Cause::NoMessages.into()),
            (Parsed::Avro(schema), None) => schema.example(),
            (Parsed::Json(schema), None) => schema.example(),
        };
        Ok(example.map(|it| it.to_string()))
    }

    /// The reverse of [`decode`](Self::decode). `message` names a Protobuf message; the default is the first one.
    ///
    /// # Errors
    /// When `json` does not fit the schema, or there is no such message.
    pub fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>> {
        match (&self.0, message) {
            (Parsed::Protobuf(schema), _) => schema.encode(json, message),
            (_, Some(_)) => Err(Cause::NoMessages.into()),
            (Parsed::Avro(schema), None) => schema.encode(json),
            (Parsed::Json(schema), None) => schema.encode(json),
        }
    }
}
