//! The flexible encoding of Kafka's metadata records.
//!
//! Every metadata record is flexible from version 0, so strings and arrays are compact, and each struct ends with
//! its tagged fields. A length that is read is checked against the bytes that remain before anything is reserved.

use uuid::Uuid;

pub use highwater_types::primitives::write_unsigned_varint;
use highwater_types::primitives::{self, Prefix, ReadError, write_bytes, write_length, write_null};

/// Why a metadata record could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The record ends in the middle of a field.
    #[error("metadata record ends inside a field")]
    Truncated,
    /// Bytes follow the last field.
    #[error("{0} bytes follow the end of the metadata record")]
    TrailingBytes(usize),
    /// A variable-length integer has more than 5 bytes.
    #[error("variable-length integer is too long")]
    VarintTooLong,
    /// A length, a count or a number is outside what the field allows.
    #[error("{0} is out of range")]
    OutOfRange(&'static str),
    /// A field that may not be null is null.
    #[error("non-nullable field is null")]
    UnexpectedNull,
    #[error("string is not valid UTF-8")]
    InvalidUtf8,
    /// The frame around the record has a version other than 1.
    #[error("unknown frame version {0}")]
    UnknownFrameVersion(u32),
    /// This release knows no record of that type.
    #[error("unknown metadata record type {0}")]
    UnknownType(u32),
    /// The record's type is known, the version is not.
    #[error("unknown version {version} of metadata record type {api_key}")]
    UnknownVersion {
        /// Type of the record.
        api_key: i16,
        /// Version that was read.
        version: u32,
    },
}

impl From<ReadError> for RecordError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Truncated => Self::Truncated,
            ReadError::VarintTooLong => Self::VarintTooLong,
            ReadError::VarintOverflow => Self::OutOfRange("variable-length integer"),
        }
    }
}

/// A [`primitives::Reader`] with the errors of metadata records.
#[derive(Debug)]
pub struct Reader<'a>(primitives::Reader<'a>);

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Self(primitives::Reader::strict(bytes))
    }

    pub(crate) fn remaining_bytes(&self) -> usize {
        self.0.remaining().len()
    }

    /// The next `count` bytes.
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], RecordError> {
        Ok(self.0.take(count)?)
    }

    /// An unsigned variable-length integer of at most 5 bytes.
    pub fn unsigned_varint(&mut self) -> Result<u32, RecordError> {
        Ok(self.0.unsigned_varint()?)
    }

    /// Calls `on_field` for each tagged field; it returns false for an unknown tag, which is skipped.
    pub fn tagged_fields(
        &mut self,
        mut on_field: impl FnMut(u32, &mut Reader<'a>) -> Result<bool, RecordError>,
    ) -> Result<(), RecordError> {
        self.0.tagged_fields(|tag, field| {
            let mut field = Reader(field);
            if on_field(tag, &mut field)? && field.remaining_bytes() > 0 {
                return Err(RecordError::TrailingBytes(field.remaining_bytes()));
            }
            Ok(())
        })
    }
}

/// Appends the tagged fields of a struct, in the order given (ascending tags).
pub fn write_tagged_fields(fields: &[(u32, Vec<u8>)], out: &mut Vec<u8>) {
    let fields = fields.iter().map(|(tag, value)| (*tag, Some(&value[..])));
    primitives::write_tagged_fields(&Vec::from_iter(fields), out);
}

/// Adds a field to those for [`write_tagged_fields`], at the place of its tag: a schema may declare tags in any order.
pub(crate) fn insert_tagged_field(fields: &mut Vec<(u32, Vec<u8>)>, tag: u32, value: Vec<u8>) {
    let place = fields.partition_point(|(other, _)| *other < tag);
    fields.insert(place, (tag, value));
}

/// A value that can be a field of a metadata record.
pub trait Field: Sized {
    /// Appends the value as `version` of its record has it.
    fn encode(&self, version: i16, out: &mut Vec<u8>);
    /// Reads the value as `version` of its record has it.
    fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError>;
}

macro_rules! number_field {
    ($($number:ty),*) => {$(
        impl Field for $number {
            fn encode(&self, _version: i16, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_be_bytes());
            }
            fn decode(_version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
                Ok(Self::from_be_bytes(reader.0.array()?))
            }
        }
    )*};
}
number_field!(i8, u8, i16, u16, i32, i64, f64);

impl Field for bool {
    fn encode(&self, _version: i16, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
    fn decode(_version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Ok(reader.0.array::<1>()?[0] != 0)
    }
}

impl Field for Uuid {
    fn encode(&self, _version: i16, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_bytes());
    }
    fn decode(_version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Ok(Uuid::from_bytes(reader.0.array()?))
    }
}

impl Field for Option<String> {
    fn encode(&self, version: i16, out: &mut Vec<u8>) {
        match self {
            None => write_null(Prefix::Compact, out),
            Some(text) => text.encode(version, out),
        }
    }
    fn decode(_version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let Some(length) = reader.0.length(Prefix::Compact)? else {
            return Ok(None);
        };
        if length > i16::MAX as usize {
            return Err(RecordError::OutOfRange("string length"));
        }
        let text =
            std::str::from_utf8(reader.take(length)?).map_err(|_| RecordError::InvalidUtf8)?;
        Ok(Some(text.to_owned()))
    }
}

impl Field for String {
    fn encode(&self, _version: i16, out: &mut Vec<u8>) {
        write_bytes(self.as_bytes(), Prefix::Compact, out);
    }
    fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Option::<String>::decode(version, reader)?.ok_or(RecordError::UnexpectedNull)
    }
}

impl<T: Field> Field for Option<Vec<T>> {
    fn encode(&self, version: i16, out: &mut Vec<u8>) {
        match self {
            None => write_null(Prefix::Compact, out),
            Some(elements) => elements.encode(version, out),
        }
    }
    fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let Some(length) = reader.0.length(Prefix::Compact)? else {
            return Ok(None);
        };
        let mut elements = Vec::with_capacity(length.min(1024));
        for _ in 0..length {
            elements.push(T::decode(version, reader)?);
        }
        Ok(Some(elements))
    }
}

impl<T: Field> Field for Vec<T> {
    fn encode(&self, version: i16, out: &mut Vec<u8>) {
        write_length(self.len(), Prefix::Compact, out);
        for element in self {
            element.encode(version, out);
        }
    }
    fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Option::<Vec<T>>::decode(version, reader)?.ok_or(RecordError::UnexpectedNull)
    }
}
