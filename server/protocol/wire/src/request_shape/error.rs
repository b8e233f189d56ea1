//! The limits of a request, and why one is rejected.

use highwater_types::primitives::ReadError;

/// Elements of arrays that one request may have, all together. Decoded they take a few hundred bytes each; Kafka's own
/// largest requests name a partition per element.
pub(super) const MAX_ELEMENTS: usize = 1_000_000;

/// The longest string in bytes, also where its length is a varint.
pub(super) const MAX_TEXT_BYTES: usize = i16::MAX as usize;

/// Why a request cannot be what it claims to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ShapeError {
    /// A field reaches past the end.
    #[error("the request is truncated in the middle of a field")]
    TooShort,
    /// A count that the rest of the request cannot hold.
    #[error("an array claims {count} elements, but only {left_bytes} bytes remain")]
    ArrayTooLong {
        /// Elements claimed.
        count: usize,
        left_bytes: usize,
    },
    /// More than the elements that one request may have.
    #[error("more than {MAX_ELEMENTS} array elements")]
    TooManyElements,
    /// More than the bytes that a string may have.
    #[error("a string of {0} bytes is too long")]
    TextTooLong(usize),
    /// A varint of more than five bytes.
    #[error("varint is too long")]
    VarintTooLong,
    /// The tagged field with this number has bytes left after its value.
    #[error("tagged field {0} is longer than its value")]
    TaggedFieldTooLong(u32),
}

impl From<ReadError> for ShapeError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Truncated => Self::TooShort,
            ReadError::VarintTooLong | ReadError::VarintOverflow => Self::VarintTooLong,
        }
    }
}
