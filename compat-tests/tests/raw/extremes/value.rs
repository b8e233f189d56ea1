//! A request as a tree of values, by the broker's own table of schemas, and all that one odd value makes of it.

use bytes::{Buf, BufMut, Bytes};
use fastrand::Rng;
use uuid::Uuid;

use super::model::{Field, Kind, Message};

const LONGEST_TEXT: usize = i16::MAX as usize;
const LONG_LIST: usize = 1_000;
/// A long list of large elements is shorter.
const LONG_LIST_BYTES: usize = 200_000;
/// The elements of a long list repeat after so many, which bounds the topics that it can create.
const DISTINCT: usize = 10;

#[derive(Clone, Debug)]
pub(super) enum Value {
    Null,
    /// A number, a text or bytes.
    Bytes(Bytes),
    List(Vec<Value>),
    /// [`LONG_LIST`] elements like this one.
    LongList(Box<Value>),
    /// One for each field of any version. One that is missing is written as [`Usual`] has it, unless it is tagged.
    Struct(Vec<Option<Value>>),
}

/// How a value is encoded: an array and its elements have a shape each, where they share a [`Field`].
enum Shape {
    Fixed(usize),
    Text,
    Binary,
    Array(Box<Shape>),
    Struct(&'static [Field]),
    /// A struct behind a byte that says whether it is null.
    Nullable(&'static [Field]),
}

fn shape_of(field: &Field) -> Shape {
    let one = match (field.kind.width(), field.kind) {
        (Some(width), _) => Shape::Fixed(width),
        (_, Kind::String) => Shape::Text,
        (_, Kind::Bytes) => Shape::Binary,
        _ if field.has_null_marker() => Shape::Nullable(field.fields),
        _ => Shape::Struct(field.fields),
    };
    if field.is_array {
        Shape::Array(Box::new(one))
    } else {
        one
    }
}

/// What a field holds that no valid request has filled.
#[derive(Clone, Default)]
pub(super) struct Usual {
    pub(super) text: String,
    pub(super) id: Uuid,
    pub(super) int32: i32,
    pub(super) int64: i64,
}

/// Reads, changes and writes the requests of one API in one version.
pub(super) struct Codec<'a> {
    shape: Shape,
    version: i16,
    is_flexible: bool,
    usual: &'a Usual,
}

impl<'a> Codec<'a> {
    pub(super) fn new(api_key: i16, version: i16, usual: &'a Usual) -> Self {
        let api = Message::find(super::schemas::APIS, api_key).expect("a schema");
        Self {
            shape: Shape::Struct(api.fields),
            version,
            is_flexible: version >= api.flexible_from,
            usual,
        }
    }

    pub(super) fn parse(&self, mut body: Bytes) -> Value {
        self.read(&self.shape, &mut body)
    }

    pub(super) fn usual_request(&self) -> Value {
        self.usual(&self.shape)
    }

    pub(super) fn encode(&self, request: &Value) -> Vec<u8> {
        let mut body = Vec::new();
        self.write(&self.shape, request, &mut body);
        body
    }

    /// The request with each odd value in each of its places, and the way to that place.
    pub(super) fn odd_requests(&self, request: &Value) -> Vec<(String, Value)> {
        self.odd(&self.shape, request)
    }

    /// The request with up to `count` odd values at once, and their places.
    pub(super) fn with_odd_values(
        &self,
        request: &Value,
        count: u8,
        random: &mut Rng,
    ) -> (String, Value) {
        let (mut places, mut request) = (Vec::new(), request.clone());
        for _ in 0..count {
            let mut odd = self.odd_requests(&request);
            // Most nulls are refused by the decoder, which would hide the other values.
            odd.retain(|(place, _)| !place.ends_with("null"));
            if let Some((place, odd)) = random.choice(odd) {
                places.push(place);
                request = odd;
            }
        }
        (places.join(", "), request)
    }

    fn has(&self, field: &Field) -> bool {
        // A tagged field is tried in every flexible version, also in those before its first.
        field.is_mandatory_in(self.version) || (field.tag.is_some() && self.is_flexible)
    }

    fn usual(&self, shape: &Shape) -> Value {
        let bytes = |bytes: &[u8]| Value::Bytes(Bytes::copy_from_slice(bytes));
        match shape {
            Shape::Fixed(4) => bytes(&self.usual.int32.to_be_bytes()),
            Shape::Fixed(8) => bytes(&self.usual.int64.to_be_bytes()),
            Shape::Fixed(16) => bytes(self.usual.id.as_bytes()),
            Shape::Fixed(size) => bytes(&vec![0; *size]),
            Shape::Text | Shape::Binary => bytes(self.usual.text.as_bytes()),
            Shape::Array(element) => Value::List(vec![self.usual(element)]),
            Shape::Struct(fields) | Shape::Nullable(fields) => {
                Value::Struct(vec![None; fields.len()])
            }
        }
    }

    fn odd(&self, shape: &Shape, value: &Value) -> Vec<(String, Value)> {
        let named = |name: &str, value| (name.to_owned(), value);
        let bytes = |name, bytes: Vec<u8>| named(name, Value::Bytes(bytes.into()));
        let mut odd = Vec::new();
        if !matches!(shape, Shape::Fixed(_) | Shape::Struct(_)) {
            odd.push(named("null", Value::Null));
        }
        match (shape, value) {
            (Shape::Fixed(size), _) => {
                let number = |name, first, middle, last| {
                    let mut number = vec![middle; *size];
                    number[size - 1] = last;
                    number[0] = if *size == 1 && name == "1" { 1 } else { first };
                    bytes(name, number)
                };
                odd.extend([
                    number("0", 0, 0, 0),
                    number("1", 0, 0, 1),
                    number("-1", 0xff, 0xff, 0xff),
                    number("least", 0x80, 0, 0),
                    number("greatest", 0x7f, 0xff, 0xff),
                ]);
            }
            (Shape::Text | Shape::Binary, _) => odd.extend([
                bytes("empty", Vec::new()),
                bytes("longest", vec![b'x'; LONGEST_TEXT]),
            ]),
            (Shape::Array(element), Value::List(list)) if !list.is_empty() => {
                odd.extend([
                    named("empty", Value::List(Vec::new())),
                    named("repeated", Value::List([&list[..], list].concat())),
                    named("long", Value::LongList(Box::new(list[0].clone()))),
                ]);
                for (place, first) in self.odd(element, &list[0]) {
                    let list = [&[first], &list[1..]].concat();
                    odd.push((format!("[] {place}"), Value::List(list)));
                }
            }
            (Shape::Struct(fields) | Shape::Nullable(fields), Value::Struct(values)) => {
                for (index, field) in fields.iter().enumerate().filter(|(_, f)| self.has(f)) {
                    let old = values[index]
                        .clone()
                        .unwrap_or(self.usual(&shape_of(field)));
                    for (place, new) in self.odd(&shape_of(field), &old) {
                        let mut values = values.clone();
                        values[index] = Some(new);
                        odd.push((format!("field {index} {place}"), Value::Struct(values)));
                    }
                }
            }
            _ => return self.odd(shape, &self.usual(shape)),
        }
        odd
    }

    fn read(&self, shape: &Shape, body: &mut Bytes) -> Value {
        match shape {
            Shape::Fixed(size) => Value::Bytes(body.split_to(*size)),
            Shape::Text | Shape::Binary | Shape::Array(_) => {
                let length = match shape {
                    _ if self.is_flexible => read_varint(body) as i32 - 1,
                    Shape::Text => body.get_i16().into(),
                    _ => body.get_i32(),
                };
                match (usize::try_from(length), shape) {
                    (Err(_), _) => Value::Null,
                    (Ok(count), Shape::Array(element)) => {
                        Value::List((0..count).map(|_| self.read(element, body)).collect())
                    }
                    (Ok(length), _) => Value::Bytes(body.split_to(length)),
                }
            }
            Shape::Nullable(_) if body.get_i8() < 0 => Value::Null,
            Shape::Struct(fields) | Shape::Nullable(fields) => {
                let read = |field: &Field| {
                    (self.has(field) && field.tag.is_none())
                        .then(|| self.read(&shape_of(field), body))
                };
                let mut values = Vec::from_iter(fields.iter().map(read));
                let tags = self.is_flexible.then(|| read_varint(body));
                for _ in 0..tags.unwrap_or(0) {
                    let tag = Some(read_varint(body));
                    read_varint(body);
                    let index = fields.iter().position(|field| field.tag == tag);
                    let index = index.expect("a known tag");
                    values[index] = Some(self.read(&shape_of(&fields[index]), body));
                }
                Value::Struct(values)
            }
        }
    }

    fn write(&self, shape: &Shape, value: &Value, out: &mut Vec<u8>) {
        let mut distinct = Vec::new();
        if let (Shape::Array(element), Value::LongList(first)) = (shape, value) {
            (0..DISTINCT).for_each(|by| self.write(element, &varied(first, by), &mut distinct));
        }
        let repeats = (LONG_LIST_BYTES / distinct.len().max(1)).clamp(1, LONG_LIST / DISTINCT);
        let length = match value {
            Value::Null | Value::Struct(_) => -1,
            Value::Bytes(bytes) => bytes.len() as i32,
            Value::List(list) => list.len() as i32,
            Value::LongList(_) => (repeats * DISTINCT) as i32,
        };
        match shape {
            Shape::Fixed(_) | Shape::Struct(_) => {}
            Shape::Nullable(_) => out.put_i8(if matches!(value, Value::Null) { -1 } else { 1 }),
            _ if self.is_flexible => write_varint((length + 1) as usize, out),
            Shape::Text => out.put_i16(length as i16),
            Shape::Binary | Shape::Array(_) => out.put_i32(length),
        }
        match (shape, value) {
            (_, Value::Bytes(bytes)) => out.put_slice(bytes),
            (Shape::Array(element), Value::List(list)) => {
                list.iter().for_each(|each| self.write(element, each, out));
            }
            (_, Value::LongList(_)) => out.extend(distinct.repeat(repeats)),
            (Shape::Struct(fields) | Shape::Nullable(fields), Value::Struct(values)) => {
                self.write_fields(fields, values, out);
            }
            _ => {}
        }
    }

    fn write_fields(&self, fields: &[Field], values: &[Option<Value>], out: &mut Vec<u8>) {
        let mut tagged = Vec::new();
        for (field, value) in fields.iter().zip(values).filter(|(f, _)| self.has(f)) {
            match (field.tag, value) {
                (None, Some(value)) => self.write(&shape_of(field), value, out),
                (None, None) => self.write(&shape_of(field), &self.usual(&shape_of(field)), out),
                (Some(tag), Some(value)) => {
                    let mut bytes = Vec::new();
                    self.write(&shape_of(field), value, &mut bytes);
                    tagged.push((tag, bytes));
                }
                (Some(_), None) => {}
            }
        }
        if self.is_flexible {
            write_varint(tagged.len(), out);
            for (tag, bytes) in tagged {
                write_varint(tag as usize, out);
                write_varint(bytes.len(), out);
                out.extend(bytes);
            }
        }
    }
}

/// With another last byte in its first number or name.
fn varied(value: &Value, by: usize) -> Value {
    match value {
        Value::Bytes(bytes) if !bytes.is_empty() => {
            let mut bytes = bytes.to_vec();
            *bytes.last_mut().expect("not empty") ^= by as u8;
            Value::Bytes(bytes.into())
        }
        Value::Struct(values) => {
            let mut values = values.clone();
            if let Some(first) = values.iter_mut().flatten().next() {
                *first = varied(first, by);
            }
            Value::Struct(values)
        }
        other => other.clone(),
    }
}

fn read_varint(body: &mut Bytes) -> u32 {
    let byte = body.get_u8();
    let more = if byte < 0x80 { 0 } else { read_varint(body) };
    u32::from(byte & 0x7f) | more << 7
}

fn write_varint(mut number: usize, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}
