//! Strings, bytes and lengths in keys and values.

use bytes::Bytes;
use highwater_wire::primitives::{
    Prefix, ReadError, Reader, write_bytes, write_length, write_null, write_tagged_fields,
};
use thiserror::Error;

/// A record of `__consumer_offsets` that cannot be read.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum RecordError {
    /// The key or value ends before its last field.
    #[error("key or value ends too early")]
    TooShort,
    /// A length is negative where the field is not nullable.
    #[error("a length is negative")]
    NegativeLength,
    #[error("a string in a stored record is not valid UTF-8")]
    InvalidUtf8,
    #[error("a variable-length integer is too long")]
    InvalidVarint,
    /// A string or an array is too long for its length prefix.
    #[error("a string or array is too long for its field")]
    TooLong,
    /// The value has a version that this release does not know.
    #[error("unknown value version {0}")]
    UnknownVersion(i16),
}

impl From<ReadError> for RecordError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Truncated => Self::TooShort,
            ReadError::VarintTooLong | ReadError::VarintOverflow => Self::InvalidVarint,
        }
    }
}

/// Reads a nullable string. A length of -1 means null, and any other negative length is an error.
pub(crate) fn read_nullable_string(
    reader: &mut Reader<'_>,
    flexible: bool,
) -> Result<Option<String>, RecordError> {
    let length = match reader.raw_length(Prefix::of_string(flexible))? {
        -1 => return Ok(None),
        length => usize::try_from(length).map_err(|_| RecordError::NegativeLength)?,
    };
    let text = str::from_utf8(reader.take(length)?).map_err(|_| RecordError::InvalidUtf8)?;
    Ok(Some(text.to_owned()))
}

pub(crate) fn read_string(reader: &mut Reader<'_>, flexible: bool) -> Result<String, RecordError> {
    read_nullable_string(reader, flexible)?.ok_or(RecordError::NegativeLength)
}

pub(crate) fn read_bytes(reader: &mut Reader<'_>, flexible: bool) -> Result<Bytes, RecordError> {
    let length = read_array_length(reader, flexible)?;
    Ok(Bytes::copy_from_slice(reader.take(length)?))
}

pub(crate) fn read_array_length(
    reader: &mut Reader<'_>,
    flexible: bool,
) -> Result<usize, RecordError> {
    reader
        .length(Prefix::of_array(flexible))?
        .ok_or(RecordError::NegativeLength)
}

pub(crate) fn put_length(
    out: &mut Vec<u8>,
    length: usize,
    prefix: Prefix,
) -> Result<(), RecordError> {
    if !prefix.holds(length) {
        return Err(RecordError::TooLong);
    }
    write_length(length, prefix, out);
    Ok(())
}

pub(crate) fn put_compact_length(out: &mut Vec<u8>, length: usize) -> Result<(), RecordError> {
    put_length(out, length, Prefix::Compact)
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) -> Result<(), RecordError> {
    put_length(out, bytes.len(), Prefix::Int32)?;
    out.extend_from_slice(bytes);
    Ok(())
}

fn put_text(out: &mut Vec<u8>, text: Option<&str>, prefix: Prefix) -> Result<(), RecordError> {
    match text {
        None => write_null(prefix, out),
        // Kafka holds a compact string to the same limit.
        Some(text) if !Prefix::Int16.holds(text.len()) => return Err(RecordError::TooLong),
        Some(text) => write_bytes(text.as_bytes(), prefix, out),
    }
    Ok(())
}

pub(crate) fn put_string(out: &mut Vec<u8>, text: &str) -> Result<(), RecordError> {
    put_text(out, Some(text), Prefix::Int16)
}

pub(crate) fn put_nullable_string(
    out: &mut Vec<u8>,
    text: Option<&str>,
) -> Result<(), RecordError> {
    put_text(out, text, Prefix::Int16)
}

pub(crate) fn put_compact_string(out: &mut Vec<u8>, text: &str) -> Result<(), RecordError> {
    put_text(out, Some(text), Prefix::Compact)
}

pub(crate) fn put_compact_nullable_string(
    out: &mut Vec<u8>,
    text: Option<&str>,
) -> Result<(), RecordError> {
    put_text(out, text, Prefix::Compact)
}

/// Ends a flexible structure whose only tagged field has tag 0.
pub(crate) fn put_first_tag(out: &mut Vec<u8>, field: Option<&[u8]>) -> Result<(), RecordError> {
    if field.is_some_and(|field| !Prefix::Compact.holds(field.len())) {
        return Err(RecordError::TooLong);
    }
    write_tagged_fields(&[(0, field)], out);
    Ok(())
}

/// Reads the tagged fields of a flexible structure. Tag 0 is decoded by `read`, and all other tags are skipped.
pub(crate) fn read_first_tag<T>(
    reader: &mut Reader<'_>,
    read: impl Fn(&mut Reader<'_>) -> Result<T, RecordError>,
) -> Result<Option<T>, RecordError> {
    let mut first = None;
    reader.tagged_fields::<RecordError>(|tag, mut field| {
        if tag == 0 {
            first = Some(read(&mut field)?);
        }
        Ok(())
    })?;
    Ok(first)
}

/// Reads an array. It does not preallocate, so a corrupt element count cannot exhaust memory.
pub(crate) fn read_array<T, C: FromIterator<T>>(
    reader: &mut Reader<'_>,
    flexible: bool,
    read: impl Fn(&mut Reader<'_>) -> Result<T, RecordError>,
) -> Result<C, RecordError> {
    let count = read_array_length(reader, flexible)?;
    (0..count).map(|_| read(reader)).collect()
}

pub(crate) fn read_uuid(reader: &mut Reader<'_>) -> Result<uuid::Uuid, RecordError> {
    Ok(uuid::Uuid::from_bytes(reader.array()?))
}
