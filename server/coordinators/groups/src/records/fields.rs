//! Strings, bytes and lengths in keys and values.

use bytes::{BufMut, Bytes};
use highwater_wire::primitives::{Prefix, ReadError, Reader, write_unsigned_varint};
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
    /// A string is not UTF-8.
    #[error("a string is not valid UTF-8")]
    InvalidUtf8,
    /// A variable-length integer is too long.
    #[error("a variable-length integer is too long")]
    InvalidVarint,
    /// A string or an array is longer than its field can say.
    #[error("a string or array is too long for its field")]
    TooLong,
    /// The value has a version that did not exist when this was written.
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

/// Of the negative lengths, only -1 is null.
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

pub(crate) fn put_string(out: &mut Vec<u8>, text: &str) -> Result<(), RecordError> {
    out.put_i16(i16::try_from(text.len()).map_err(|_| RecordError::TooLong)?);
    out.put_slice(text.as_bytes());
    Ok(())
}

pub(crate) fn put_nullable_string(
    out: &mut Vec<u8>,
    text: Option<&str>,
) -> Result<(), RecordError> {
    match text {
        Some(text) => put_string(out, text),
        None => {
            out.put_i16(-1);
            Ok(())
        }
    }
}

pub(crate) fn put_compact_string(out: &mut Vec<u8>, text: &str) -> Result<(), RecordError> {
    // Kafka refuses longer ones too: its string length is an i16 in every encoding it checks.
    let length = i16::try_from(text.len()).map_err(|_| RecordError::TooLong)?;
    write_unsigned_varint(length as u32 + 1, out);
    out.put_slice(text.as_bytes());
    Ok(())
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) -> Result<(), RecordError> {
    out.put_i32(i32::try_from(bytes.len()).map_err(|_| RecordError::TooLong)?);
    out.put_slice(bytes);
    Ok(())
}

pub(crate) fn put_compact_length(out: &mut Vec<u8>, length: usize) -> Result<(), RecordError> {
    let length = i32::try_from(length).map_err(|_| RecordError::TooLong)?;
    write_unsigned_varint(length as u32 + 1, out);
    Ok(())
}

pub(crate) fn put_compact_nullable_string(
    out: &mut Vec<u8>,
    text: Option<&str>,
) -> Result<(), RecordError> {
    match text {
        Some(text) => put_compact_string(out, text),
        None => {
            out.put_u8(0);
            Ok(())
        }
    }
}

/// Ends a flexible structure whose only tagged field has tag 0.
pub(crate) fn put_first_tag(out: &mut Vec<u8>, field: Option<&[u8]>) -> Result<(), RecordError> {
    let Some(field) = field else {
        out.put_u8(0);
        return Ok(());
    };
    out.put_slice(&[1, 0]);
    let length = u32::try_from(field.len()).map_err(|_| RecordError::TooLong)?;
    write_unsigned_varint(length, out);
    out.put_slice(field);
    Ok(())
}

/// Reads the end of a flexible structure: the field with tag 0 through `read`, and past all others.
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

/// Memory grows with the elements that are read, not with the count that is claimed.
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
