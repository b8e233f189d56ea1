//! Reads a message by its schema, into the JSON that Kafka's converters make of it.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use highwater_wire::primitives::{self, Reader};
use highwater_wire::schema::{Encoding, Field, Kind, Message, Visitor, walk_field, walk_struct};

use super::json::Json;

/// Why a message cannot be read. The texts follow those of Kafka's tools.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The bytes end inside a field.
    #[error("Buffer underflow while reading the message")]
    Truncated,
    /// The schema has no such version.
    #[error("Can't read version {version} of {name}")]
    UnknownVersion { name: &'static str, version: i16 },
    /// A field is null that must not be.
    #[error("non-nullable field {0} was serialized as null")]
    Null(&'static str),
    /// A varint has more than 32 bits.
    #[error("a variable-length integer is too long")]
    Varint,
}

impl From<primitives::ReadError> for ReadError {
    fn from(error: primitives::ReadError) -> Self {
        match error {
            primitives::ReadError::Truncated => Self::Truncated,
            primitives::ReadError::VarintTooLong | primitives::ReadError::VarintOverflow => {
                Self::Varint
            }
        }
    }
}

/// Reads a message of `schema` in `version`.
///
/// # Errors
/// When the schema has no such version, or the bytes are not a message of it.
pub fn read_message(
    schema: &Message,
    version: i16,
    reader: &mut Reader<'_>,
) -> Result<Json, ReadError> {
    if !(schema.versions.0..=schema.versions.1).contains(&version) {
        let name = schema.name;
        return Err(ReadError::UnknownVersion { name, version });
    }
    walk_struct(&mut ToJson(schema.encoding(version)), schema.fields, reader)
}

struct ToJson(Encoding);

impl<'a> Visitor<'a> for ToJson {
    type Value = Json;
    type Member = (&'static str, Json);
    type Struct = Json;
    type Error = ReadError;

    fn encoding(&self) -> Encoding {
        self.0
    }

    fn plain(&self, kind: Kind, bytes: Option<&[u8]>) -> Json {
        let Some(bytes) = bytes else {
            return Json::Null;
        };
        let append = |number: i64, byte: &u8| number << 8 | i64::from(*byte);
        let unsigned = || bytes.iter().fold(0, append);
        match kind {
            Kind::Bool => Json::Bool(unsigned() != 0),
            Kind::Int8 => Json::Number((unsigned() as i8).into()),
            Kind::Int16 => Json::Number((unsigned() as i16).into()),
            Kind::Int32 => Json::Number((unsigned() as i32).into()),
            Kind::Uint16 | Kind::Int64 => Json::Number(unsigned()),
            Kind::Float64 => Json::Double(f64::from_bits(unsigned().cast_unsigned())),
            Kind::Uuid => Json::Text(URL_SAFE_NO_PAD.encode(bytes)),
            Kind::String => Json::Text(String::from_utf8_lossy(bytes).into_owned()),
            Kind::Bytes | Kind::Struct => Json::Binary(bytes.to_vec()),
        }
    }

    fn array(&self, elements: Vec<Json>) -> Json {
        Json::Array(elements)
    }

    fn member(&self, field: &'static Field, value: Json) -> Result<Self::Member, ReadError> {
        match value {
            Json::Null if self.0.version < field.nullable_from => Err(ReadError::Null(field.name)),
            value => Ok((field.name, value)),
        }
    }

    /// Puts each tagged field at its place in the schema, and leaves it out if it has its default. Of a tag that is
    /// repeated, the last value counts.
    fn structure(
        &self,
        fields: &'static [Field],
        mut members: Vec<Self::Member>,
        _: &[u8],
    ) -> Json {
        let mut object = Vec::with_capacity(fields.len());
        for field in fields {
            let place = members.iter().rposition(|(name, _)| *name == field.name);
            let member = place.map(|place| members.remove(place));
            object.extend(
                member.filter(|(_, value)| field.tag.is_none() || *value != self.default(field)),
            );
        }
        Json::Object(object)
    }

    fn read_tagged(
        &mut self,
        field: Option<&'static Field>,
        _: &[u8],
        mut value: Reader<'a>,
    ) -> Result<Option<Self::Member>, ReadError> {
        let field = field.filter(|field| field.is_in(self.0.version));
        field
            .map(|field| walk_field(self, field, &mut value))
            .transpose()
    }
}

impl ToJson {
    fn default(&self, field: &Field) -> Json {
        match field.kind {
            _ if field.is_null_by_default => Json::Null,
            _ if field.is_array => Json::Array(Vec::new()),
            Kind::Struct => {
                let fields = field
                    .fields
                    .iter()
                    .filter(|field| field.is_mandatory_in(self.0.version));
                Json::Object(
                    fields
                        .map(|field| (field.name, self.default(field)))
                        .collect(),
                )
            }
            kind => {
                let bytes = i128::from(field.default).to_be_bytes();
                self.plain(kind, Some(&bytes[16 - kind.width().unwrap_or(0)..]))
            }
        }
    }
}
