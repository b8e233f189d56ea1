//! The primitives of Avro's binary encoding.

use prost_reflect::prost::encoding::{decode_varint, encode_varint};

use super::Error;
use crate::Result;

pub(super) fn write_long(value: i64, data: &mut Vec<u8>) {
    let zigzag = (value << 1) ^ (value >> 63);
    encode_varint(zigzag.cast_unsigned(), data);
}

/// Writes a length, a count or an index.
pub(super) fn write_size(size: usize, data: &mut Vec<u8>) {
    write_long(size as i64, data);
}

pub(super) fn write_bytes(bytes: &[u8], data: &mut Vec<u8>) {
    write_size(bytes.len(), data);
    data.extend(bytes);
}

/// The data that is left.
#[derive(Clone)]
pub(super) struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn boolean(&mut self) -> Result<bool> {
        match self.array()? {
            [0] => Ok(false),
            [1] => Ok(true),
            _ => Err(Error::InvalidBoolean.into()),
        }
    }

    pub(super) fn int(&mut self) -> Result<i32> {
        Ok(self.long()?.try_into().map_err(|_| Error::InvalidInt)?)
    }

    pub(super) fn long(&mut self) -> Result<i64> {
        let zigzag = decode_varint(&mut self.0).map_err(|_| Error::InvalidLong)?;
        Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    pub(super) fn float(&mut self) -> Result<f32> {
        self.array().map(f32::from_le_bytes)
    }

    pub(super) fn double(&mut self) -> Result<f64> {
        self.array().map(f64::from_le_bytes)
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.below(usize::MAX, Error::InvalidLength)?;
        self.fixed(length)
    }

    pub(super) fn string(&mut self) -> Result<&'a str> {
        Ok(str::from_utf8(self.bytes()?).map_err(|_| Error::InvalidString)?)
    }

    pub(super) fn fixed(&mut self, size: usize) -> Result<&'a [u8]> {
        Ok(self.0.split_off(..size).ok_or(Error::CutOff)?)
    }

    /// Reads an index or a length.
    pub(super) fn below(&mut self, limit: usize, error: fn(i64) -> Error) -> Result<usize> {
        let number = self.long()?;
        match usize::try_from(number) {
            Ok(valid) if valid < limit => Ok(valid),
            _ => Err(error(number).into()),
        }
    }

    /// The number of items in the next block of an array or a map. An empty block is the last.
    pub(super) fn block(&mut self) -> Result<u64> {
        let count = self.long()?;
        if count < 0 {
            let _size_in_bytes = self.long()?;
        }
        Ok(count.unsigned_abs())
    }

    pub(super) fn finish(self) -> Result<()> {
        match self.0.len() {
            0 => Ok(()),
            left => Err(Error::BytesLeft(left).into()),
        }
    }

    fn array<const SIZE: usize>(&mut self) -> Result<[u8; SIZE]> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or(Error::CutOff)?;
        self.0 = rest;
        Ok(*bytes)
    }
}
