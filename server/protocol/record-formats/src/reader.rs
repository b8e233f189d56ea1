//! Reads a message by its schema.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use highwater_wire::primitives;
use highwater_wire::primitives::{Prefix, Reader};

use super::json::Json;
use super::schema::{Default, Field, Kind, Message, has};

/// Why bytes are not the message they should be.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// They end too early.
    #[error("Buffer underflow while reading the message")]
    Truncated,
    /// The schema has no such version.
    #[error("Can't read version {version} of {name}")]
    UnknownVersion {
        /// The message.
        name: &'static str,
        /// The version that was asked for.
        version: i16,
    },
    /// A field is null that must not be.
    #[error("non-nullable field {0} was serialized as null")]
    Null(&'static str),
    /// A number of variable length has no end.
    #[error("a number of variable length is too long")]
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

/// How the fields of one message are read.
#[derive(Clone, Copy)]
struct Encoding {
    version: i16,
    is_flexible: bool,
}

impl Message {
    /// Reads the message in a version, into the JSON that Kafka's converters make of it.
    ///
    /// # Errors
    /// When the schema has no such version, or the bytes are not a message of it.
    pub fn read(&self, reader: &mut Reader<'_>, version: i16) -> Result<Json, ReadError> {
        if !has(self.versions, version) {
            return Err(ReadError::UnknownVersion {
                name: self.name,
                version,
            });
        }
        let encoding = Encoding {
            version,
            is_flexible: version >= self.flexible_from,
        };
        encoding.fields(self.fields, reader)
    }
}

impl Encoding {
    /// Whether the field is always there in this version.
    fn is_fixed(self, field: &Field) -> bool {
        has(field.versions, self.version) && field.tag.is_none()
    }

    fn fields(self, fields: &'static [Field], reader: &mut Reader<'_>) -> Result<Json, ReadError> {
        let mut values: Vec<Option<Json>> = Vec::with_capacity(fields.len());
        for field in fields {
            let value = self.is_fixed(field).then(|| self.field(field, reader));
            values.push(value.transpose()?);
        }
        if self.is_flexible {
            self.tagged_fields(fields, &mut values, reader)?;
        }
        let named = fields.iter().zip(values);
        Ok(Json::Object(
            named
                .filter_map(|(field, value)| Some((field.name, value?)))
                .collect(),
        ))
    }

    fn tagged_fields(
        self,
        fields: &'static [Field],
        values: &mut [Option<Json>],
        reader: &mut Reader<'_>,
    ) -> Result<(), ReadError> {
        reader.tagged_fields(|tag, mut content| {
            let known = fields
                .iter()
                .zip(values.iter_mut())
                .find(|(field, _)| field.tag == Some(tag) && has(field.versions, self.version));
            if let Some((field, value)) = known {
                let read = self.field(field, &mut content)?;
                *value = (read != self.default(field)).then_some(read);
            }
            Ok(())
        })
    }

    fn field(self, field: &Field, reader: &mut Reader<'_>) -> Result<Json, ReadError> {
        // A struct that may be null has a byte in front that says so.
        if field.is_nullable
            && matches!(field.kind, Kind::Struct)
            && i8::from_be_bytes(reader.array()?) < 0
        {
            return Ok(Json::Null);
        }
        match self.value(&field.kind, field, reader)? {
            Json::Null if !field.is_nullable => Err(ReadError::Null(field.name)),
            value => Ok(value),
        }
    }

    fn value(self, kind: &Kind, field: &Field, reader: &mut Reader<'_>) -> Result<Json, ReadError> {
        Ok(match kind {
            Kind::Bool => Json::Bool(reader.array::<1>()? != [0]),
            Kind::Int8 => Json::Number(i8::from_be_bytes(reader.array()?).into()),
            Kind::Int16 => Json::Number(reader.int16()?.into()),
            Kind::Uint16 => Json::Number(u16::from_be_bytes(reader.array()?).into()),
            Kind::Int32 => Json::Number(reader.int32()?.into()),
            Kind::Int64 => Json::Number(reader.int64()?),
            Kind::Float64 => Json::Double(f64::from_be_bytes(reader.array()?)),
            Kind::Uuid => Json::Text(URL_SAFE_NO_PAD.encode(reader.array::<16>()?)),
            Kind::Text => match reader.nullable_bytes(Prefix::of_string(self.is_flexible))? {
                Some(bytes) => Json::Text(String::from_utf8_lossy(bytes).into_owned()),
                None => Json::Null,
            },
            Kind::Binary => match reader.nullable_bytes(Prefix::of_array(self.is_flexible))? {
                Some(bytes) => Json::Binary(bytes.to_vec()),
                None => Json::Null,
            },
            Kind::Array(element) => match reader.length(Prefix::of_array(self.is_flexible))? {
                Some(count) => {
                    let mut elements = Vec::new();
                    for _ in 0..count {
                        elements.push(self.value(element, field, reader)?);
                    }
                    Json::Array(elements)
                }
                None => Json::Null,
            },
            Kind::Struct => self.fields(field.fields, reader)?,
        })
    }

    fn default(self, field: &Field) -> Json {
        match (field.default, &field.kind) {
            (Default::Null, _) => Json::Null,
            (Default::Number(number), _) => Json::Number(number),
            (Default::Zero, Kind::Bool) => Json::Bool(false),
            (Default::Zero, Kind::Float64) => Json::Double(0.0),
            (Default::Zero, Kind::Uuid) => Json::Text(URL_SAFE_NO_PAD.encode([0; 16])),
            (Default::Zero, Kind::Text) => Json::Text(String::new()),
            (Default::Zero, Kind::Binary) => Json::Binary(Vec::new()),
            (Default::Zero, Kind::Array(_)) => Json::Array(Vec::new()),
            (Default::Zero, Kind::Struct) => {
                let fixed = field.fields.iter().filter(|field| self.is_fixed(field));
                Json::Object(
                    fixed
                        .map(|field| (field.name, self.default(field)))
                        .collect(),
                )
            }
            (Default::Zero, _) => Json::Number(0),
        }
    }
}
