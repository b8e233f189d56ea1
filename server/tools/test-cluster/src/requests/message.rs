//! Any request or response as a tree, so that one piece of code can take apart and answer those of every API.

use bytes::Bytes;
use highwater_wire::primitives::{Prefix, ReadError, Reader, write_unsigned_varint};

use super::schema::{Field, Kind, Role};

/// How a message is encoded.
#[derive(Debug, Clone, Copy)]
pub(super) struct Encoding {
    pub(super) version: i16,
    pub(super) is_flexible: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Struct {
    pub(super) fields: Vec<(&'static Field, Value)>,
    /// Its tagged fields as they were encoded.
    pub(super) tags: Bytes,
}

#[derive(Debug, Clone)]
pub(super) enum Value {
    Null,
    /// A number or an id, or a string or bytes without their length.
    Plain(Bytes),
    Array(Vec<Value>),
    Struct(Struct),
}

impl Struct {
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

    /// Calls `visit` with each value of this role, in the order of the wire.
    pub(super) fn for_each(&self, role: Role, visit: &mut dyn FnMut(&Field, &Bytes)) {
        for (field, value) in &self.fields {
            let values = match value {
                Value::Array(values) => values,
                value => std::slice::from_ref(value),
            };
            for value in values {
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
        self.for_each(Role::Error, &mut |_, bytes| {
            first = first.or(Reader::new(bytes).int16().ok().filter(|code| *code != 0));
        });
        first
    }
}

impl Value {
    /// `number` as an integer of `width` bytes; 16 make an id.
    pub(super) fn number(number: i64, width: usize) -> Self {
        Self::Plain(Bytes::copy_from_slice(
            &i128::from(number).to_be_bytes()[16 - width..],
        ))
    }

    pub(super) fn is(&self, bytes: &[u8]) -> bool {
        matches!(self, Self::Plain(own) if own == bytes)
    }
}

impl Encoding {
    fn prefix(self, kind: Kind) -> Prefix {
        match kind {
            Kind::String => Prefix::of_string(self.is_flexible),
            _ => Prefix::of_array(self.is_flexible),
        }
    }

    /// A struct of this kind has a byte in front that says whether it is null.
    fn has_marker(self, field: &Field) -> bool {
        field.kind == Kind::Struct && !field.is_array && self.version >= field.nullable_from
    }

    /// The values are slices of `body`.
    pub(super) fn decode(
        self,
        fields: &'static [Field],
        body: &Bytes,
    ) -> Result<Struct, ReadError> {
        self.read_struct(fields, body, &mut Reader::new(body))
    }

    fn read_struct(
        self,
        fields: &'static [Field],
        body: &Bytes,
        reader: &mut Reader<'_>,
    ) -> Result<Struct, ReadError> {
        let mut values = Vec::with_capacity(fields.len());
        for field in fields.iter().filter(|field| field.is_in(self.version)) {
            let value = if !field.is_array {
                self.read_one(field, body, reader)?
            } else if let Some(count) = reader.length(Prefix::of_array(self.is_flexible))? {
                let elements = (0..count).map(|_| self.read_one(field, body, reader));
                Value::Array(elements.collect::<Result<_, _>>()?)
            } else {
                Value::Null
            };
            values.push((field, value));
        }
        let before = reader.remaining();
        if self.is_flexible {
            reader.skip_tagged_fields()?;
        }
        let tags = body.slice_ref(&before[..before.len() - reader.remaining().len()]);
        Ok(Struct {
            fields: values,
            tags,
        })
    }

    fn read_one(
        self,
        field: &'static Field,
        body: &Bytes,
        reader: &mut Reader<'_>,
    ) -> Result<Value, ReadError> {
        if self.has_marker(field) && i8::from_be_bytes(reader.array()?) < 0 {
            return Ok(Value::Null);
        }
        let bytes = match field.kind.width() {
            _ if field.kind == Kind::Struct => {
                return self
                    .read_struct(&field.fields, body, reader)
                    .map(Value::Struct);
            }
            Some(width) => Some(reader.take(width)?),
            None => reader.nullable_bytes(self.prefix(field.kind))?,
        };
        Ok(bytes.map_or(Value::Null, |bytes| Value::Plain(body.slice_ref(bytes))))
    }

    pub(super) fn encode(self, message: &Struct, out: &mut Vec<u8>) {
        for (field, value) in &message.fields {
            let of_array = Prefix::of_array(self.is_flexible);
            match value {
                Value::Array(elements) => {
                    write_length(of_array, Some(elements.len()), out);
                    elements
                        .iter()
                        .for_each(|element| self.write_one(field, element, out));
                }
                Value::Null if field.is_array => write_length(of_array, None, out),
                value => self.write_one(field, value, out),
            }
        }
        if self.is_flexible && message.tags.is_empty() {
            out.push(0)
        } else {
            out.extend_from_slice(&message.tags)
        }
    }

    fn write_one(self, field: &Field, value: &Value, out: &mut Vec<u8>) {
        if self.has_marker(field) {
            out.push(if matches!(value, Value::Null) {
                0xff
            } else {
                1
            });
        }
        match value {
            Value::Struct(inner) => self.encode(inner, out),
            Value::Plain(bytes) => {
                if field.kind.width().is_none() {
                    write_length(self.prefix(field.kind), Some(bytes.len()), out);
                }
                out.extend_from_slice(bytes);
            }
            _ if field.kind == Kind::Struct => {}
            _ => write_length(self.prefix(field.kind), None, out),
        }
    }
}

/// Every length was read with the same prefix, or is that of a short text, so it fits.
fn write_length(prefix: Prefix, length: Option<usize>, out: &mut Vec<u8>) {
    let length = length.map_or(-1, |length| length as i32);
    match prefix {
        Prefix::Int16 => out.extend((length as i16).to_be_bytes()),
        Prefix::Int32 => out.extend(length.to_be_bytes()),
        Prefix::Compact => write_unsigned_varint((length + 1) as u32, out),
    }
}
