//! Kafka's primitive types: integers, unsigned varints, lengths and tagged fields.
//!
//! Requests, metadata records and the records of internal topics are all read with [`Reader`] and written with the
//! functions beside it. Each format decides what a null or invalid UTF-8 means, and converts [`ReadError`] to its own
//! error. Nothing is allocated while reading.

mod writer;

pub use self::writer::write_unsigned_varint;
pub use self::writer::{write_bytes, write_length, write_null, write_tagged_fields};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The bytes end inside the value.
    #[error("length is larger than the remaining data")]
    Truncated,
    /// A varint has more than five bytes.
    #[error("variable-length integer is too long")]
    VarintTooLong,
    /// A varint has more than 32 bits; only from a [strict](Reader::strict) reader.
    #[error("variable-length integer is out of range")]
    VarintOverflow,
}

/// The encoding of the length in front of a string, bytes or an array.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefix {
    /// Two bytes.
    Int16,
    /// Four bytes.
    Int32,
    /// An unsigned varint of the length plus one.
    Compact,
}

impl Prefix {
    /// The prefix of a string.
    #[inline]
    pub fn of_string(is_flexible: bool) -> Self {
        if is_flexible {
            Self::Compact
        } else {
            Self::Int16
        }
    }

    /// The prefix of an array or of bytes.
    #[inline]
    pub fn of_array(is_flexible: bool) -> Self {
        if is_flexible {
            Self::Compact
        } else {
            Self::Int32
        }
    }

    /// The length -1, which stands for null.
    #[inline]
    pub fn null(self) -> &'static [u8] {
        match self {
            Self::Int16 => &[0xff; 2],
            Self::Int32 => &[0xff; 4],
            Self::Compact => &[0],
        }
    }

    /// Whether this prefix can hold `length`. Kafka reads a compact length into an INT32.
    #[inline]
    pub fn holds(self, length: usize) -> bool {
        match self {
            Self::Int16 => i16::try_from(length).is_ok(),
            Self::Int32 | Self::Compact => i32::try_from(length).is_ok(),
        }
    }
}

/// A cursor over untrusted bytes.
#[derive(Debug)]
pub struct Reader<'a> {
    remaining: &'a [u8],
    is_strict: bool,
}

impl<'a> Reader<'a> {
    /// A reader that drops the bits of a varint beyond 32, as Kafka does.
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Self {
        Reader {
            remaining: bytes,
            is_strict: false,
        }
    }

    /// A reader that rejects a varint of more than 32 bits.
    #[inline]
    pub fn strict(bytes: &'a [u8]) -> Self {
        Reader {
            remaining: bytes,
            is_strict: true,
        }
    }

    /// The bytes not read yet.
    #[inline]
    pub fn remaining(&self) -> &'a [u8] {
        self.remaining
    }

    /// Reads `count` bytes.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], ReadError> {
        self.remaining
            .split_off(..count)
            .ok_or(ReadError::Truncated)
    }

    /// Reads `count` bytes, and returns a reader of them that is as strict as this one.
    #[inline]
    pub fn split(&mut self, count: usize) -> Result<Self, ReadError> {
        let remaining = self.take(count)?;
        Ok(Reader { remaining, ..*self })
    }

    /// Reads `N` bytes.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let (taken, rest) = self
            .remaining
            .split_first_chunk()
            .ok_or(ReadError::Truncated)?;
        self.remaining = rest;
        Ok(*taken)
    }

    #[inline]
    pub fn int16(&mut self) -> Result<i16, ReadError> {
        self.array().map(i16::from_be_bytes)
    }

    #[inline]
    pub fn int32(&mut self) -> Result<i32, ReadError> {
        self.array().map(i32::from_be_bytes)
    }

    #[inline]
    pub fn int64(&mut self) -> Result<i64, ReadError> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads an UNSIGNED_VARINT of at most five bytes.
    #[inline]
    pub fn unsigned_varint(&mut self) -> Result<u32, ReadError> {
        let mut value = 0;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.array()?;
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                if shift == 28 && byte > 0x0f && self.is_strict {
                    return Err(ReadError::VarintOverflow);
                }
                return Ok(value);
            }
        }
        Err(ReadError::VarintTooLong)
    }

    /// Reads a length or count without checking it; -1 is null.
    #[inline]
    pub fn raw_length(&mut self, prefix: Prefix) -> Result<i64, ReadError> {
        Ok(match prefix {
            Prefix::Int16 => self.int16()?.into(),
            Prefix::Int32 => self.int32()?.into(),
            Prefix::Compact => i64::from(self.unsigned_varint()?) - 1,
        })
    }

    /// Reads a length or count; `None` if it is negative. It never exceeds the remaining bytes, since an element takes at
    /// least one.
    #[inline]
    pub fn length(&mut self, prefix: Prefix) -> Result<Option<usize>, ReadError> {
        match usize::try_from(self.raw_length(prefix)?) {
            Ok(length) if length > self.remaining.len() => Err(ReadError::Truncated),
            length => Ok(length.ok()),
        }
    }

    /// Reads a length and that many bytes; `None` is null.
    #[inline]
    pub fn nullable_bytes(&mut self, prefix: Prefix) -> Result<Option<&'a [u8]>, ReadError> {
        self.length(prefix)?
            .map(|length| self.take(length))
            .transpose()
    }

    /// Calls `on_field` with the tag and the value of each tagged field.
    pub fn tagged_fields<E: From<ReadError>>(
        &mut self,
        mut on_field: impl FnMut(u32, Reader<'a>) -> Result<(), E>,
    ) -> Result<(), E> {
        for _ in 0..self.unsigned_varint()? {
            let tag = self.unsigned_varint()?;
            let size = self.unsigned_varint()? as usize;
            on_field(tag, self.split(size)?)?;
        }
        Ok(())
    }

    /// Skips the tagged fields at the end of a struct.
    pub fn skip_tagged_fields(&mut self) -> Result<(), ReadError> {
        self.tagged_fields(|_, _| Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn varints_round_trip_and_fail_when_truncated() {
        for value in (0..32).flat_map(|bit| [1 << bit, u32::MAX >> bit]) {
            let mut bytes = Vec::new();
            write_unsigned_varint(value, &mut bytes);
            assert_eq!(Reader::strict(&bytes).unsigned_varint(), Ok(value));
            bytes.pop();
            assert_eq!(
                Reader::new(&bytes).unsigned_varint(),
                Err(ReadError::Truncated)
            );
        }
    }

    #[test]
    fn only_a_strict_reader_rejects_bits_beyond_32() {
        let bytes = [0x81, 0x80, 0x80, 0x80, 0x10];
        assert_eq!(Reader::new(&bytes).unsigned_varint(), Ok(1));
        assert_eq!(
            Reader::strict(&bytes).unsigned_varint(),
            Err(ReadError::VarintOverflow)
        );
        assert_eq!(
            Reader::new(&[0x80; 6]).unsigned_varint(),
            Err(ReadError::VarintTooLong)
        );
    }

    #[test]
    fn a_length_is_null_or_within_the_remaining_bytes() {
        let length = |bytes: &[u8], prefix| Reader::new(bytes).length(prefix);
        assert_eq!(length(&[0], Prefix::Compact), Ok(None));
        assert_eq!(length(&[0xff, 0xfe], Prefix::Int16), Ok(None));
        assert_eq!(length(&[0, 0, 0, 1, 7], Prefix::Int32), Ok(Some(1)));
        assert_eq!(length(&[3, 7], Prefix::Compact), Err(ReadError::Truncated));
    }
}
