//! A generic tree representation of requests and responses, so that the same code can inspect and answer requests of
//! every API.

use bytes::{Buf as _, BufMut as _, Bytes};
use highwater_wire::primitives::{
    Prefix, ReadError, Reader, write_bytes, write_length, write_null, write_tagged_fields,
};
use highwater_wire::schema::{Encoding, Field, Kind, Role, Visitor, walk_struct};

#[derive(Debug, Clone)]
pub(super) struct Struct {
    /// The fields that are not tagged.
    pub(super) fields: Vec<(&'static Field, Value)>,
    /// The tagged fields, still encoded.
    pub(super) tags: Bytes,
}

#[derive(Debug, Clone)]
pub(super) enum Value {
    Null,
    /// The bytes of a number or UUID, or of a string or byte array without its length prefix.
    Plain(Bytes),
    Array(Vec<Value>),
    Struct(Struct),
}

impl Struct {
    /// Decodes a struct whose values are slices of `body`.
    pub(super) fn decode(
        fields: &'static [Field],
        encoding: Encoding,
        body: &Bytes,
    ) -> Result<Self, ReadError> {
        walk_struct(
            &mut ToTree { encoding, body },
            fields,
            &mut Reader::new(body),
        )
    }

    /// Appends the encoded struct to `out`. No length can overflow its prefix: each value was either decoded with the
    /// same kind of prefix, or is a short text.
    pub(super) fn encode(&self, encoding: Encoding, out: &mut Vec<u8>) {
        for (field, value) in &self.fields {
            value.encode(field, field.is_array, encoding, out);
        }
        if encoding.is_flexible && self.tags.is_empty() {
            write_tagged_fields(&[], out);
        }
        out.extend_from_slice(&self.tags);
    }

    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.fields
            .iter()
            .find(|(field, _)| field.name == name)
            .map(|(_, value)| value)
    }

    pub(super) fn set(&mut self, name: &str, new: Value) {
        if let Some((_, value)) = self.fields.iter_mut().find(|(field, _)| field.name == name) {
            *value = new;
        }
    }

    /// Calls `visit` with each value whose field has this role, in wire order.
    pub(super) fn for_each(&self, role: Role, visit: &mut dyn FnMut(&Field, &Bytes)) {
        for (field, value) in &self.fields {
            for value in value.elements() {
                match value {
                    Value::Struct(inner) => inner.for_each(role, visit),
                    Value::Plain(bytes) if field.role == role => visit(field, bytes),
                    _ => {}
                }
            }
        }
    }

    /// The first error code that is not 0.
    pub(super) fn first_error(&self) -> Option<i16> {
        let mut first = None;
        self.for_each(Role::ErrorCode, &mut |_, bytes| {
            first = first.or(Reader::new(bytes).int16().ok().filter(|code| *code != 0));
        });
        first
    }
}

impl Value {
    /// `number` as an integer of `width` bytes; a width of 16 makes a UUID.
    pub(super) fn number(number: i64, width: usize) -> Self {
        Self::Plain(Bytes::copy_from_slice(
            &i128::from(number).to_be_bytes()[16 - width..],
        ))
    }

    /// The value of an integer or a bool.
    pub(super) fn as_number(&self) -> Option<i64> {
        match self {
            Self::Plain(bytes) if (1..=8).contains(&bytes.len()) => {
                Some((&bytes[..]).get_int(bytes.len()))
            }
            _ => None,
        }
    }

    /// The elements of an array, or else the value itself.
    pub(super) fn elements(&self) -> &[Value] {
        match self {
            Self::Array(values) => values,
            value => std::slice::from_ref(value),
        }
    }

    pub(super) fn is(&self, bytes: &[u8]) -> bool {
        matches!(self, Self::Plain(own) if own == bytes)
    }

    /// `is_array` is false for the elements of an array, which have the same `field`.
    fn encode(&self, field: &Field, is_array: bool, encoding: Encoding, out: &mut Vec<u8>) {
        let prefix = match field.kind {
            Kind::String if !is_array => Prefix::of_string(encoding.is_flexible),
            _ => Prefix::of_array(encoding.is_flexible),
        };
        match self {
            Self::Null if field.has_null_marker() => out.put_i8(-1),
            Self::Null => write_null(prefix, out),
            Self::Plain(bytes) if field.kind.width().is_some() => out.extend_from_slice(bytes),
            Self::Plain(bytes) => write_bytes(bytes, prefix, out),
            Self::Array(elements) => {
                write_length(elements.len(), prefix, out);
                for element in elements {
                    element.encode(field, false, encoding, out);
                }
            }
            Self::Struct(inner) => {
                out.extend(field.has_null_marker().then_some(1));
                inner.encode(encoding, out);
            }
        }
    }
}

impl From<Struct> for Value {
    fn from(inner: Struct) -> Self {
        Self::Struct(inner)
    }
}

struct ToTree<'a> {
    encoding: Encoding,
    body: &'a Bytes,
}

impl<'a> Visitor<'a> for ToTree<'a> {
    type Value = Value;
    type Member = (&'static Field, Value);
    type Struct = Struct;
    type Error = ReadError;

    fn encoding(&self) -> Encoding {
        self.encoding
    }

    fn plain(&self, _: Kind, bytes: Option<&[u8]>) -> Value {
        bytes.map_or(Value::Null, |bytes| {
            Value::Plain(self.body.slice_ref(bytes))
        })
    }

    fn array(&self, elements: Vec<Value>) -> Value {
        Value::Array(elements)
    }

    fn member(&self, field: &'static Field, value: Value) -> Result<Self::Member, ReadError> {
        Ok((field, value))
    }

    fn structure(&self, _: &[Field], fields: Vec<Self::Member>, tags: &[u8]) -> Struct {
        let tags = self.body.slice_ref(tags);
        Struct { fields, tags }
    }
}
