//! The visitor that holds a request to its limits, notes what must be rewritten, and weighs it.

use bytes::Bytes;
use highwater_types::primitives::{Prefix, Reader, write_bytes, write_unsigned_varint};

use super::error::{MAX_ELEMENTS, MAX_TEXT_BYTES, ShapeError};
use super::rewrite::{self, Rewrite, decode_lossy};
use super::weight::Scale;
use crate::schema::{Encoding, Field, Kind, Visitor, walk_field, walk_value};

/// The only marker before a struct that the decoders take for "not null".
const PRESENT: &[u8] = &[1];

pub(super) struct Check<'a> {
    /// What is walked. Every reader that the walk hands over reads a part of it.
    body: &'a [u8],
    encoding: Encoding,
    /// The elements of arrays and the tagged fields so far.
    pub(super) elements: usize,
    /// In the order of their ranges.
    pub(super) rewrites: Vec<Rewrite>,
    /// Set if the request is being weighed; no rewrites are collected then.
    pub(super) scale: Option<Scale>,
}

impl<'a> Check<'a> {
    pub(super) fn new(body: &'a [u8], encoding: Encoding, scale: Option<Scale>) -> Self {
        Check {
            body,
            encoding,
            elements: 0,
            rewrites: Vec::new(),
            scale,
        }
    }

    /// Where a part of the body begins in it.
    fn position(&self, part: &[u8]) -> usize {
        part.as_ptr().addr() - self.body.as_ptr().addr()
    }

    /// Puts `bytes` in the place of what `reader` has read since `before` were its remaining bytes.
    fn replace(&mut self, before: &[u8], reader: &Reader<'_>, bytes: impl Into<Bytes>) {
        if self.scale.is_none() {
            let range = self.position(before)..self.position(reader.remaining());
            let bytes = bytes.into();
            self.rewrites.push(Rewrite { range, bytes });
        }
    }

    fn weigh(&mut self, put_on: impl FnOnce(&mut Scale)) {
        if let Some(scale) = &mut self.scale {
            put_on(scale);
        }
    }

    fn count(&mut self, elements: usize) -> Result<(), ShapeError> {
        self.elements += elements;
        if self.elements > MAX_ELEMENTS || self.scale.as_ref().is_some_and(Scale::is_above_limit) {
            return Err(ShapeError::TooManyElements);
        }
        Ok(())
    }

    /// Reads a length or a count. Null counts as zero: the decoder knows where it is allowed.
    #[inline(always)]
    fn length(&mut self, prefix: Prefix, reader: &mut Reader<'a>) -> Result<usize, ShapeError> {
        let before = reader.remaining();
        // Kafka reads a compact length into an int, where a large one is negative.
        let length = reader.raw_length(prefix)? as i32;
        if length < -1 {
            self.replace(before, reader, prefix.null());
        }
        Ok(usize::try_from(length).unwrap_or(0))
    }
}

impl<'a> Visitor<'a> for Check<'a> {
    // Nothing is built, so the walk does not allocate.
    type Value = ();
    type Member = ();
    type Struct = ();
    type Error = ShapeError;

    fn encoding(&self) -> Encoding {
        self.encoding
    }

    fn plain(&self, _: Kind, _: Option<&[u8]>) {}

    fn array(&self, _: Vec<()>) {}

    fn member(&self, _: &Field, (): ()) -> Result<(), ShapeError> {
        Ok(())
    }

    fn structure(&self, _: &[Field], _: Vec<()>, _: &[u8]) {}

    fn read_string(&mut self, reader: &mut Reader<'a>) -> Result<Option<&'a [u8]>, ShapeError> {
        let (before, prefix) = (
            reader.remaining(),
            Prefix::of_string(self.encoding.is_flexible),
        );
        let length = self.length(prefix, reader)?;
        if length > MAX_TEXT_BYTES {
            return Err(ShapeError::TextTooLong(length));
        }
        let bytes = reader.take(length)?;
        let is_valid = bytes.is_ascii() || str::from_utf8(bytes).is_ok();
        self.weigh(|scale| scale.text(length, is_valid));
        if !is_valid && self.scale.is_none() {
            let text = decode_lossy(bytes)?;
            let mut valid = Vec::new();
            write_bytes(text.as_bytes(), prefix, &mut valid);
            self.replace(before, reader, valid);
        }
        Ok(Some(bytes))
    }

    fn read_bytes(&mut self, reader: &mut Reader<'a>) -> Result<Option<&'a [u8]>, ShapeError> {
        let length = self.length(Prefix::of_array(self.encoding.is_flexible), reader)?;
        let bytes = reader.take(length)?;
        self.weigh(|scale| scale.binary(length));
        Ok(Some(bytes))
    }

    fn read_marker(&mut self, _: &Field, reader: &mut Reader<'a>) -> Result<bool, ShapeError> {
        let before = reader.remaining();
        let [marker] = reader.array()?;
        let is_present = marker.cast_signed() >= 0;
        if is_present && [marker] != PRESENT {
            self.replace(before, reader, PRESENT);
        }
        Ok(is_present)
    }

    fn read_array(
        &mut self,
        field: &'static Field,
        reader: &mut Reader<'a>,
    ) -> Result<(), ShapeError> {
        let count = self.length(Prefix::of_array(self.encoding.is_flexible), reader)?;
        // An element takes at least one byte.
        let left_bytes = reader.remaining().len();
        if count > left_bytes {
            return Err(ShapeError::ArrayTooLong { count, left_bytes });
        }
        self.weigh(|scale| scale.elements(count, field));
        self.count(count)?;
        if let Some(width) = field.kind.width() {
            reader.take(count * width)?;
            return Ok(());
        }
        let Some(outer) = self.scale.as_mut().map(Scale::enter) else {
            return (0..count).try_for_each(|_| walk_value(self, field, reader));
        };
        for _ in 0..count {
            walk_value(self, field, reader)?;
            self.weigh(|scale| scale.next_element(outer));
        }
        self.weigh(|scale| scale.leave(outer));
        Ok(())
    }

    fn read_tagged(
        &mut self,
        field: Option<&'static Field>,
        size: &'a [u8],
        mut value: Reader<'a>,
    ) -> Result<Option<()>, ShapeError> {
        self.weigh(Scale::tagged_field);
        self.count(1)?;
        let Some(field @ &Field { tag: Some(tag), .. }) = field else {
            return Ok(None);
        };
        let (bytes, first_rewrite) = (value.remaining().len(), self.rewrites.len());
        walk_field(self, field, &mut value)?;
        // The decoders ignore the size of a tag that they know: they would read the rest, unchecked, as the next field.
        if !value.remaining().is_empty() {
            return Err(ShapeError::TaggedFieldTooLong(tag));
        }
        let rewritten = rewrite::size_after(bytes, &self.rewrites[first_rewrite..]);
        if rewritten != bytes {
            let start = self.position(size);
            let mut varint = Vec::new();
            write_unsigned_varint(u32::try_from(rewritten).unwrap_or(u32::MAX), &mut varint);
            let (range, bytes) = (start..start + size.len(), varint.into());
            self.rewrites
                .insert(first_rewrite, Rewrite { range, bytes });
        }
        Ok(None)
    }
}
