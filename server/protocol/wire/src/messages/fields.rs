//! How each type of field is encoded.

use anyhow::{Context, Result, ensure};
pub(super) use bytes::Bytes;
use highwater_types::primitives::{
    Prefix, Reader, write_length, write_null, write_unsigned_varint,
};
pub(super) use kafka_protocol::protocol::StrBytes;
use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
pub(super) use uuid::Uuid;

use crate::ResponseWriter;

#[derive(Clone, Copy)]
pub(super) struct Version {
    pub(super) number: i16,
    /// Whether it has compact lengths and tagged fields.
    pub(super) is_flexible: bool,
}

/// An encoded message, with its records kept apart so that they need not be copied.
pub(super) struct Output {
    pub(super) version: Version,
    bytes: Vec<u8>,
    /// Each with the position in `bytes` where it belongs.
    records: Vec<(usize, Bytes)>,
    /// Whether a length was too large for its prefix.
    has_overflow: bool,
}

impl Output {
    pub(super) fn of(value: &impl Field, version: Version) -> Self {
        let mut output = Self {
            version,
            bytes: Vec::with_capacity(128),
            records: Vec::new(),
            has_overflow: false,
        };
        value.put(&mut output);
        output
    }

    pub(super) fn len(&self) -> usize {
        let records = self.records.iter().map(|(_, records)| records.len());
        self.bytes.len() + records.sum::<usize>()
    }

    pub(super) fn copy_into(self, buf: &mut impl ByteBufMut) -> Result<()> {
        ensure!(
            !self.has_overflow,
            "a value is too long for this version of the message"
        );
        let mut done = 0;
        for (position, records) in self.records {
            buf.put_slice(&self.bytes[done..position]);
            buf.put_slice(&records);
            done = position;
        }
        buf.put_slice(&self.bytes[done..]);
        Ok(())
    }

    /// Only for flexible versions. There a length too large for its prefix is also too large for a frame, and is refused.
    pub(super) fn splice_into(self, writer: &mut ResponseWriter) {
        let mut done = 0;
        for (position, records) in self.records {
            writer.buffer().extend(&self.bytes[done..position]);
            writer.splice(records);
            done = position;
        }
        writer.buffer().extend(&self.bytes[done..]);
    }

    /// `None` is null.
    fn put_length(&mut self, length: Option<usize>, prefix: Prefix) {
        match length {
            None => write_null(prefix, &mut self.bytes),
            Some(length) if prefix.holds(length) => write_length(length, prefix, &mut self.bytes),
            Some(_) => self.has_overflow = true,
        }
    }

    fn put_varint(&mut self, value: u32) {
        write_unsigned_varint(value, &mut self.bytes);
    }

    /// Ends a struct with its tagged fields, which are given by ascending tag.
    pub(super) fn end_struct(&mut self, tagged: &mut [Option<(u32, Output)>]) {
        if !self.version.is_flexible {
            return;
        }
        self.put_varint(tagged.iter().flatten().count() as u32);
        for (tag, value) in tagged.iter_mut().filter_map(Option::take) {
            self.put_varint(tag);
            self.put_varint(value.len() as u32);
            self.has_overflow |= value.copy_into(&mut self.bytes).is_err();
        }
    }
}

/// A message that is being decoded.
pub(super) struct Input<'a> {
    pub(super) version: Version,
    reader: Reader<'a>,
    /// What `reader` reads, so that strings and records can share its memory.
    body: &'a Bytes,
}

impl Input<'_> {
    /// Reads a message, and advances `buf` past it.
    pub(super) fn message<T: Field>(buf: &mut impl ByteBuf, version: Version) -> Result<T> {
        let body = buf.peek_bytes(0..buf.remaining());
        let mut input = Input {
            version,
            reader: Reader::new(&body),
            body: &body,
        };
        let message = T::read(&mut input)?;
        buf.advance(body.len() - input.reader.remaining().len());
        Ok(message)
    }

    fn bytes(&mut self, prefix: Prefix) -> Result<Option<Bytes>> {
        let bytes = self.reader.nullable_bytes(prefix)?;
        Ok(bytes.map(|bytes| self.body.slice_ref(bytes)))
    }

    /// Reads the tagged fields that end a struct.
    pub(super) fn end_struct(
        &mut self,
        on_field: &mut dyn FnMut(u32, &mut Input<'_>) -> Result<()>,
    ) -> Result<()> {
        let Self { version, body, .. } = *self;
        if !version.is_flexible {
            return Ok(());
        }
        self.reader.tagged_fields(|tag, reader| {
            on_field(
                tag,
                &mut Input {
                    version,
                    reader,
                    body,
                },
            )
        })
    }
}

pub(super) trait Field: Sized {
    fn put(&self, output: &mut Output);
    fn read(input: &mut Input<'_>) -> Result<Self>;
}

/// A value that may be null. The provided methods are for structs, which then begin with a byte that says so.
pub(super) trait Nullable: Field {
    fn put_nullable(value: Option<&Self>, output: &mut Output) {
        value.map_or(-1_i8, |_| 1).put(output);
        if let Some(value) = value {
            value.put(output);
        }
    }

    fn read_nullable(input: &mut Input<'_>) -> Result<Option<Self>> {
        let is_present = i8::read(input)? >= 0;
        is_present.then(|| Self::read(input)).transpose()
    }
}

impl<T: Nullable> Field for Option<T> {
    fn put(&self, output: &mut Output) {
        T::put_nullable(self.as_ref(), output);
    }

    fn read(input: &mut Input<'_>) -> Result<Self> {
        T::read_nullable(input)
    }
}

/// Implements [`Field`] for values that begin with their length, which can also say null.
macro_rules! prefixed {
    ($($type:ty $(where $element:ident)?),*) => {$(
        impl$(<$element: Field>)? Field for $type {
            fn put(&self, output: &mut Output) {
                Self::put_nullable(Some(self), output);
            }

            fn read(input: &mut Input<'_>) -> Result<Self> {
                Self::read_nullable(input)?.context("a field that cannot be null is null")
            }
        }
    )*};
}

prefixed!(StrBytes, Bytes, Opaque, Vec<T> where T);

impl Nullable for StrBytes {
    fn put_nullable(value: Option<&Self>, output: &mut Output) {
        let bytes = value.map(|text| text.as_bytes());
        let prefix = Prefix::of_string(output.version.is_flexible);
        output.put_length(bytes.map(<[u8]>::len), prefix);
        output.bytes.extend(bytes.unwrap_or_default());
    }

    fn read_nullable(input: &mut Input<'_>) -> Result<Option<Self>> {
        let bytes = input.bytes(Prefix::of_string(input.version.is_flexible))?;
        Ok(bytes.map(StrBytes::from_utf8).transpose()?)
    }
}

impl Nullable for Bytes {
    fn put_nullable(value: Option<&Self>, output: &mut Output) {
        let prefix = Prefix::of_array(output.version.is_flexible);
        output.put_length(value.map(Bytes::len), prefix);
        if let Some(records) = value.filter(|records| !records.is_empty()) {
            output.records.push((output.bytes.len(), records.clone()));
        }
    }

    fn read_nullable(input: &mut Input<'_>) -> Result<Option<Self>> {
        input.bytes(Prefix::of_array(input.version.is_flexible))
    }
}

impl<T: Field> Nullable for Vec<T> {
    fn put_nullable(value: Option<&Self>, output: &mut Output) {
        let prefix = Prefix::of_array(output.version.is_flexible);
        output.put_length(value.map(Vec::len), prefix);
        for element in value.into_iter().flatten() {
            element.put(output);
        }
    }

    fn read_nullable(input: &mut Input<'_>) -> Result<Option<Self>> {
        let prefix = Prefix::of_array(input.version.is_flexible);
        let count = input.reader.length(prefix)?;
        let elements = count.map(|count| (0..count).map(|_| T::read(input)).collect());
        elements.transpose()
    }
}

/// All the bytes of a tagged field that only Highwater knows.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Opaque(pub Bytes);

/// Null is the default, with which a tagged field is left out.
impl Nullable for Opaque {
    fn put_nullable(value: Option<&Self>, output: &mut Output) {
        if let Some(Opaque(bytes)) = value {
            output.bytes.extend(bytes);
        }
    }

    fn read_nullable(input: &mut Input<'_>) -> Result<Option<Self>> {
        Ok(Some(Opaque(input.body.slice_ref(input.reader.remaining()))))
    }
}

/// `Type: to its bytes, from its bytes;`
macro_rules! of_fixed_size {
    ($($type:ty: $to_bytes:expr, $from_bytes:expr;)*) => {$(
        impl Field for $type {
            fn put(&self, output: &mut Output) {
                output.bytes.extend($to_bytes(*self));
            }

            fn read(input: &mut Input<'_>) -> Result<Self> {
                Ok(input.reader.array().map($from_bytes)?)
            }
        }
    )*};
}

of_fixed_size! {
    i8: i8::to_be_bytes, i8::from_be_bytes;
    i16: i16::to_be_bytes, i16::from_be_bytes;
    u16: u16::to_be_bytes, u16::from_be_bytes;
    i32: i32::to_be_bytes, i32::from_be_bytes;
    i64: i64::to_be_bytes, i64::from_be_bytes;
    Uuid: Uuid::into_bytes, Uuid::from_bytes;
    bool: |value| [u8::from(value)], |[byte]: [u8; 1]| byte != 0;
}
