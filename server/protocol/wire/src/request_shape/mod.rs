//! How requests are encoded, and a walk over one that takes no memory.
//!
//! kafka-protocol's decoders reserve an array by the count on the wire before they read its first element. The walk
//! goes over a request first and fails where a count or a length exceeds what is there, so that the decoder sees only
//! counts whose elements have arrived.
//!
//! Kafka reads every negative length of a nullable value as null, the decoders only -1; it replaces invalid UTF-8, the
//! decoders refuse it. What Kafka reads more widely is put into the decoders' form, in a copy.

mod api;
mod error;
mod refusal;
mod rewrite;
mod schema;
mod shapes;
mod weight;

use std::mem;

use bytes::{Buf as _, Bytes};
pub use error::ShapeError;
use highwater_types::primitives::{Prefix, Reader};
use kafka_protocol::protocol::StrBytes;

#[doc(hidden)]
pub use self::api::Api;
#[doc(hidden)]
pub use self::refusal::refusal;
#[doc(hidden)]
pub use self::weight::weight;

use self::error::{MAX_ELEMENTS, MAX_TEXT_BYTES};
use self::rewrite::{Rewrite, decode_lossy, encode_varint};
use self::schema::{Field, Shape};
use self::weight::Scale;

/// Goes over the body of a request and returns it in the form that kafka-protocol's decoders read; an api key without a
/// shape is an error of the program and passes.
pub(crate) fn checked(api_key: i16, api_version: i16, body: Bytes) -> Result<Bytes, ShapeError> {
    let rewrites = walk(api_key, api_version, &body)?;
    Ok(rewrite::apply(body, rewrites))
}

/// Takes what follows the correlation id of a request header off `frame`, and returns the client id. Tagged fields,
/// of which a header defines none, are skipped.
pub fn take_client_id(
    frame: &mut Bytes,
    is_flexible: bool,
) -> Result<Option<StrBytes>, ShapeError> {
    let mut walk = Walk::new(frame, 0, is_flexible);
    // The length is not compact in any version.
    let client_id = match usize::try_from(walk.reader.int16()?) {
        Ok(length) => {
            let bytes = walk.reader.take(length)?;
            Some(match StrBytes::from_utf8(frame.slice_ref(bytes)) {
                Ok(text) => text,
                Err(_) => StrBytes::from_string(decode_lossy(bytes)?),
            })
        }
        Err(_) => None,
    };
    walk.fields(&[])?;
    let end = walk.position();
    frame.advance(end);
    Ok(client_id)
}

fn walk(api_key: i16, api_version: i16, body: &[u8]) -> Result<Vec<Rewrite>, ShapeError> {
    let Some(api) = Api::of(api_key) else {
        debug_assert!(false, "api key {api_key} has no shape");
        return Ok(Vec::new());
    };
    let mut walk = Walk::new(body, api_version, api.is_flexible(api_version));
    walk.fields(api.0.fields)?;
    Ok(walk.rewrites)
}

const NULL_INT16: &[u8] = &[0xff; 2];
const NULL_INT32: &[u8] = &[0xff; 4];
const NULL_VARINT: &[u8] = &[0];
const PRESENT: &[u8] = &[1];

struct Walk<'a> {
    reader: Reader<'a>,
    /// Where `reader` ends in the body.
    end: usize,
    api_version: i16,
    is_flexible: bool,
    elements: usize,
    rewrites: Vec<Rewrite>,
    /// Set if the walk weighs the request; it then collects no rewrites.
    scale: Option<Scale>,
}

impl<'a> Walk<'a> {
    fn new(body: &'a [u8], api_version: i16, is_flexible: bool) -> Self {
        Walk {
            reader: Reader::new(body),
            end: body.len(),
            api_version,
            is_flexible,
            elements: 0,
            rewrites: Vec::new(),
            scale: None,
        }
    }

    /// Replaces what was read since `start`.
    fn replace(&mut self, start: usize, bytes: impl Into<Bytes>) {
        if self.scale.is_some() {
            return;
        }
        self.rewrites.push(Rewrite {
            range: start..self.position(),
            bytes: bytes.into(),
        });
    }

    /// Where `reader` is in the body.
    fn position(&self) -> usize {
        self.end - self.reader.remaining().len()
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

    fn skip(&mut self, bytes: usize) -> Result<(), ShapeError> {
        self.reader.take(bytes)?;
        Ok(())
    }

    /// A length or count; null is zero.
    fn length(&mut self, prefix: Prefix) -> Result<usize, ShapeError> {
        let position = self.position();
        // Kafka reads a compact length into an int, where a large one is negative.
        let length = self.reader.raw_length(prefix)? as i32;
        if length < -1 {
            let null = match prefix {
                Prefix::Int16 => NULL_INT16,
                Prefix::Int32 => NULL_INT32,
                Prefix::Compact => NULL_VARINT,
            };
            self.replace(position, null);
        }
        Ok(usize::try_from(length).unwrap_or(0))
    }

    fn shape(&mut self, shape: &Shape) -> Result<(), ShapeError> {
        match shape {
            Shape::Fixed(bytes) => self.skip(*bytes),
            Shape::Text => self.text(),
            Shape::Binary => {
                let bytes = self.length(Prefix::of_array(self.is_flexible))?;
                self.skip(bytes)?;
                self.weigh(|scale| scale.binary(bytes));
                Ok(())
            }
            Shape::Array(element) => self.elements(element),
            Shape::Struct(fields) => self.fields(fields),
            Shape::Nullable(fields) => {
                let position = self.position();
                let [marker] = self.reader.array()?;
                let marker = i8::from_be_bytes([marker]);
                if marker < 0 {
                    return Ok(());
                }
                if marker != 1 {
                    self.replace(position, PRESENT);
                }
                self.fields(fields)
            }
        }
    }

    fn text(&mut self) -> Result<(), ShapeError> {
        let position = self.position();
        let length = self.length(Prefix::of_string(self.is_flexible))?;
        if length > MAX_TEXT_BYTES {
            return Err(ShapeError::TextTooLong(length));
        }
        let bytes = self.reader.take(length)?;
        let is_valid = bytes.is_ascii() || str::from_utf8(bytes).is_ok();
        self.weigh(|scale| scale.text(length, is_valid));
        if is_valid || self.scale.is_some() {
            return Ok(());
        }
        let text = decode_lossy(bytes)?;
        let length = if self.is_flexible {
            encode_varint(text.len() + 1)
        } else {
            (text.len() as u16).to_be_bytes().to_vec()
        };
        self.replace(position, [&length, text.as_bytes()].concat());
        Ok(())
    }

    fn elements(&mut self, element: &Shape) -> Result<(), ShapeError> {
        let count = self.length(Prefix::of_array(self.is_flexible))?;
        // An element takes at least one byte.
        if count > self.reader.remaining().len() {
            return Err(ShapeError::ArrayTooLong {
                count,
                left_bytes: self.reader.remaining().len(),
            });
        }
        self.weigh(|scale| scale.elements(count, element));
        self.count(count)?;
        if let Shape::Fixed(bytes) = element {
            return self.skip(count * bytes);
        }
        let Some(outer) = self.scale.as_mut().map(Scale::enter) else {
            return (0..count).try_for_each(|_| self.shape(element));
        };
        for _ in 0..count {
            self.shape(element)?;
            self.weigh(|scale| scale.next_element(outer));
        }
        self.weigh(|scale| scale.leave(outer));
        Ok(())
    }

    fn fields(&mut self, fields: &'static [Field]) -> Result<(), ShapeError> {
        for field in fields {
            let (first, last) = field.versions;
            if field.tag.is_none() && (first..=last).contains(&self.api_version) {
                self.shape(&field.shape)?;
            }
        }
        if self.is_flexible {
            self.tagged_fields(fields)
        } else {
            Ok(())
        }
    }

    fn tagged_fields(&mut self, fields: &'static [Field]) -> Result<(), ShapeError> {
        for _ in 0..self.reader.unsigned_varint()? {
            let tag = self.reader.unsigned_varint()?;
            let size_start = self.position();
            let bytes = self.reader.unsigned_varint()? as usize;
            let size_range = size_start..self.position();
            let value = self.reader.take(bytes)?;
            self.weigh(Scale::tagged_field);
            self.count(1)?;
            if let Some(field) = fields.iter().find(|field| field.tag == Some(tag)) {
                let end = self.position();
                let outer = (
                    mem::replace(&mut self.reader, Reader::new(value)),
                    mem::replace(&mut self.end, end),
                );
                let before = self.rewrites.len();
                self.shape(&field.shape)?;
                // The decoders ignore the size of a tag that they know: they would read the rest, unchecked, as the
                // next field.
                if !self.reader.remaining().is_empty() {
                    return Err(ShapeError::TaggedFieldTooLong(tag));
                }
                let size = rewrite::size_after(bytes, &self.rewrites[before..]);
                if size != bytes {
                    let resize = Rewrite {
                        range: size_range,
                        bytes: encode_varint(size).into(),
                    };
                    self.rewrites.insert(before, resize);
                }
                (self.reader, self.end) = outer;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
