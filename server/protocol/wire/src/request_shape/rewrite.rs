//! Changes to a request that put what Kafka accepts into the one form that kafka-protocol decodes.

use std::ops::Range;

use bytes::Bytes;

use super::error::{MAX_TEXT_BYTES, ShapeError};

/// Bytes that replace a range of the body.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Rewrite {
    pub(super) range: Range<usize>,
    pub(super) bytes: Bytes,
}

/// Applies rewrites that are in order and do not overlap. Copies only if there are any.
pub(super) fn apply(body: Bytes, rewrites: Vec<Rewrite>) -> Bytes {
    if rewrites.is_empty() {
        return body;
    }
    let mut out = Vec::with_capacity(size_after(body.len(), &rewrites));
    let mut position = 0;
    for Rewrite { range, bytes } in rewrites {
        out.extend_from_slice(&body[position..range.start]);
        out.extend_from_slice(&bytes);
        position = range.end;
    }
    out.extend_from_slice(&body[position..]);
    out.into()
}

/// The size of a value of `size` bytes after these rewrites within it.
pub(super) fn size_after(size: usize, rewrites: &[Rewrite]) -> usize {
    rewrites.iter().fold(size, |size, rewrite| {
        size + rewrite.bytes.len() - rewrite.range.len()
    })
}

/// Decodes UTF-8 as Java does, with U+FFFD for what is invalid. Fails if the result is too long for a string of the
/// protocol: it could be neither stored nor sent back.
pub(super) fn decode_lossy(mut bytes: &[u8]) -> Result<String, ShapeError> {
    let mut text = String::new();
    while let Some(chunk) = bytes.utf8_chunks().next() {
        text.push_str(chunk.valid());
        bytes = match &bytes[chunk.valid().len()..] {
            [] => break,
            // Java replaces an encoded surrogate as a whole, Rust byte by byte.
            [0xed, 0xa0..=0xbf, 0x80..=0xbf, rest @ ..] | [0xed, 0xa0..=0xbf, rest @ ..] => rest,
            rest => &rest[chunk.invalid().len()..],
        };
        text.push(char::REPLACEMENT_CHARACTER);
    }
    match text.len() {
        ..=MAX_TEXT_BYTES => Ok(text),
        length => Err(ShapeError::TextTooLong(length)),
    }
}
