//! The walk over an encoded message, field by field.
//!
//! The functions here know what comes next in a version. A [`Visitor`] makes a value of each part, from the innermost
//! outwards. The walk collects those values in `Vec`s, so it allocates nothing for a visitor whose values are `()`.

use highwater_types::primitives::{Prefix, ReadError, Reader};

use super::model::{Encoding, Field, Kind};

/// What a walk makes of a message. The provided methods read as Kafka's protocol says; a visitor replaces those where
/// it has limits of its own.
pub trait Visitor<'a>: Sized {
    type Value;
    /// A field with its value.
    type Member;
    type Struct: Into<Self::Value>;
    type Error: From<ReadError>;

    fn encoding(&self) -> Encoding;

    /// The value of a number, an id, a string or bytes, which come without their length. `None` is a null of any type.
    fn plain(&self, kind: Kind, bytes: Option<&'a [u8]>) -> Self::Value;

    fn array(&self, elements: Vec<Self::Value>) -> Self::Value;

    fn member(
        &self,
        field: &'static Field,
        value: Self::Value,
    ) -> Result<Self::Member, Self::Error>;

    /// The value of a struct of `fields`. `tags` are its tagged fields as they were encoded, with their count.
    fn structure(
        &self,
        fields: &'static [Field],
        members: Vec<Self::Member>,
        tags: &'a [u8],
    ) -> Self::Struct;

    fn read_string(&mut self, reader: &mut Reader<'a>) -> Result<Option<&'a [u8]>, Self::Error> {
        Ok(reader.nullable_bytes(Prefix::of_string(self.encoding().is_flexible))?)
    }

    fn read_bytes(&mut self, reader: &mut Reader<'a>) -> Result<Option<&'a [u8]>, Self::Error> {
        Ok(reader.nullable_bytes(Prefix::of_array(self.encoding().is_flexible))?)
    }

    /// Reads the [marker](Field::has_null_marker) of a struct, and returns whether the struct follows. Null is
    /// a negative byte, but in a tagged field it is the varint 0.
    fn read_marker(&mut self, field: &Field, reader: &mut Reader<'a>) -> Result<bool, Self::Error> {
        if field.tag.is_some() {
            return Ok(reader.unsigned_varint()? != 0);
        }
        Ok(i8::from_be_bytes(reader.array()?) >= 0)
    }

    /// Reads the count of an array, and each element with `walk_value`.
    fn read_array(
        &mut self,
        field: &'static Field,
        reader: &mut Reader<'a>,
    ) -> Result<Self::Value, Self::Error> {
        let Some(count) = reader.length(Prefix::of_array(self.encoding().is_flexible))? else {
            return Ok(self.plain(field.kind, None));
        };
        let mut elements = Vec::new();
        for _ in 0..count {
            elements.push(walk_value(self, field, reader)?);
        }
        Ok(self.array(elements))
    }

    /// Reads a tagged field with [`walk_field`], or skips it as this method does. `field` is the one that has the tag
    /// in any version, `size` is the varint in front of the value, and `value` ends with the value.
    fn read_tagged(
        &mut self,
        _field: Option<&'static Field>,
        _size: &'a [u8],
        _value: Reader<'a>,
    ) -> Result<Option<Self::Member>, Self::Error> {
        Ok(None)
    }
}

/// Walks a message or a struct: its mandatory fields, and in a flexible version its tagged fields.
pub fn walk_struct<'a, V: Visitor<'a>>(
    visitor: &mut V,
    fields: &'static [Field],
    reader: &mut Reader<'a>,
) -> Result<V::Struct, V::Error> {
    let encoding = visitor.encoding();
    let mut members = Vec::with_capacity(fields.len());
    for field in fields {
        if field.is_mandatory_in(encoding.version) {
            members.push(walk_field(visitor, field, reader)?);
        }
    }
    let tags = reader.remaining();
    if encoding.is_flexible {
        for _ in 0..reader.unsigned_varint()? {
            let tag = reader.unsigned_varint()?;
            let before_size = reader.remaining();
            let bytes = reader.unsigned_varint()? as usize;
            let size = read_since(before_size, reader);
            let field = fields.iter().find(|field| field.tag == Some(tag));
            if let Some(member) = visitor.read_tagged(field, size, reader.split(bytes)?)? {
                members.push(member);
            }
        }
    }
    Ok(visitor.structure(fields, members, read_since(tags, reader)))
}

/// Walks a field, be it an array or a single value.
#[inline(always)]
pub fn walk_field<'a, V: Visitor<'a>>(
    visitor: &mut V,
    field: &'static Field,
    reader: &mut Reader<'a>,
) -> Result<V::Member, V::Error> {
    let value = if field.is_array {
        visitor.read_array(field, reader)?
    } else {
        walk_value(visitor, field, reader)?
    };
    visitor.member(field, value)
}

/// Walks the single value of a field, or one element of its array.
// Always inlined, like `walk_field`, so that a number costs no call: the check of every request runs through here.
#[inline(always)]
pub(crate) fn walk_value<'a, V: Visitor<'a>>(
    visitor: &mut V,
    field: &'static Field,
    reader: &mut Reader<'a>,
) -> Result<V::Value, V::Error> {
    let bytes = match (field.kind.width(), field.kind) {
        (Some(width), _) => Some(reader.take(width)?),
        (None, Kind::String) => visitor.read_string(reader)?,
        (None, Kind::Bytes) => visitor.read_bytes(reader)?,
        _ if field.has_null_marker() && !visitor.read_marker(field, reader)? => None,
        _ => return walk_struct(visitor, field.fields, reader).map(Into::into),
    };
    Ok(visitor.plain(field.kind, bytes))
}

/// The bytes that `reader` has passed since `before` were its remaining ones.
#[inline]
fn read_since<'a>(before: &'a [u8], reader: &Reader<'a>) -> &'a [u8] {
    &before[..before.len() - reader.remaining().len()]
}
