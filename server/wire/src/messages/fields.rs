//! How each type of field is encoded in a flexible version, and the macros that make messages of fields.

use anyhow::{Context, Result};
pub(super) use bytes::Bytes;
use highwater_types::primitives::{Prefix, Reader, write_unsigned_varint};
pub(super) use kafka_protocol::protocol::StrBytes;
use kafka_protocol::protocol::buf::ByteBufMut;
pub(super) use uuid::Uuid;

use crate::{ResponseWriter, flexible};

/// An encoded message, with its records kept apart so that they need not be copied.
#[derive(Default)]
pub(super) struct Output {
    pub(super) bytes: Vec<u8>,
    /// Each with the position in `bytes` where it belongs.
    records: Vec<(usize, Bytes)>,
}

impl Output {
    pub(super) fn of(message: &impl Field, version: i16) -> Self {
        let mut output = Self::default();
        output.bytes.reserve(128);
        message.put(&mut output, version);
        output
    }

    pub(super) fn len(&self) -> usize {
        let records = self.records.iter().map(|(_, records)| records.len());
        self.bytes.len() + records.sum::<usize>()
    }

    pub(super) fn copy_into(self, buf: &mut impl ByteBufMut) {
        let mut done = 0;
        for (position, records) in self.records {
            buf.put_slice(&self.bytes[done..position]);
            buf.put_slice(&records);
            done = position;
        }
        buf.put_slice(&self.bytes[done..]);
    }

    pub(super) fn splice_into(self, writer: &mut ResponseWriter) {
        let mut done = 0;
        for (position, records) in self.records {
            writer.buffer().extend(&self.bytes[done..position]);
            writer.splice(records);
            done = position;
        }
        writer.buffer().extend(&self.bytes[done..]);
    }

    /// A length too large for its prefix is also too large for a frame, and is refused there.
    fn put_length(&mut self, length: usize) {
        let prefix = u32::try_from(length + 1).unwrap_or(u32::MAX);
        write_unsigned_varint(prefix, &mut self.bytes);
    }
}

/// A value in a message. `body` is what `reader` reads, so that strings and records can share its memory.
pub(super) trait Field: Sized {
    fn put(&self, output: &mut Output, version: i16);
    fn read(reader: &mut Reader<'_>, body: &Bytes, version: i16) -> Result<Self>;
}

/// A value that begins with its length, which can also say null.
pub(super) trait Prefixed: Sized {
    fn put_whole(&self, output: &mut Output, version: i16);
    fn read_nullable(reader: &mut Reader<'_>, body: &Bytes, version: i16) -> Result<Option<Self>>;
}

impl<T: Prefixed> Field for T {
    fn put(&self, output: &mut Output, version: i16) {
        self.put_whole(output, version);
    }

    fn read(reader: &mut Reader<'_>, body: &Bytes, version: i16) -> Result<Self> {
        Self::read_nullable(reader, body, version)?.context("a field that cannot be null is null")
    }
}

impl<T: Prefixed> Field for Option<T> {
    fn put(&self, output: &mut Output, version: i16) {
        match self {
            Some(value) => value.put_whole(output, version),
            None => output.bytes.push(0),
        }
    }

    fn read(reader: &mut Reader<'_>, body: &Bytes, version: i16) -> Result<Self> {
        T::read_nullable(reader, body, version)
    }
}

impl Prefixed for StrBytes {
    fn put_whole(&self, output: &mut Output, _: i16) {
        output.put_length(self.len());
        output.bytes.extend(self.as_bytes());
    }

    fn read_nullable(reader: &mut Reader<'_>, body: &Bytes, _: i16) -> Result<Option<Self>> {
        flexible::nullable_string(reader, body)
    }
}

impl Prefixed for Bytes {
    fn put_whole(&self, output: &mut Output, _: i16) {
        output.put_length(self.len());
        if !self.is_empty() {
            output.records.push((output.bytes.len(), self.clone()));
        }
    }

    fn read_nullable(reader: &mut Reader<'_>, body: &Bytes, _: i16) -> Result<Option<Self>> {
        let bytes = reader.nullable_bytes(Prefix::Compact)?;
        Ok(bytes.map(|bytes| body.slice_ref(bytes)))
    }
}

impl<T: Field> Prefixed for Vec<T> {
    fn put_whole(&self, output: &mut Output, version: i16) {
        output.put_length(self.len());
        self.iter().for_each(|element| element.put(output, version));
    }

    fn read_nullable(reader: &mut Reader<'_>, body: &Bytes, version: i16) -> Result<Option<Self>> {
        flexible::nullable_array(reader, |reader| T::read(reader, body, version))
    }
}

/// `Type: to its bytes, from its bytes;`
macro_rules! of_fixed_size {
    ($($type:ty: $to_bytes:expr, $from_bytes:expr;)*) => {$(
        impl Field for $type {
            fn put(&self, output: &mut Output, _: i16) {
                output.bytes.extend($to_bytes(*self));
            }

            fn read(reader: &mut Reader<'_>, _: &Bytes, _: i16) -> Result<Self> {
                Ok(reader.array().map($from_bytes)?)
            }
        }
    )*};
}

of_fixed_size! {
    i8: i8::to_be_bytes, i8::from_be_bytes;
    i16: i16::to_be_bytes, i16::from_be_bytes;
    i32: i32::to_be_bytes, i32::from_be_bytes;
    i64: i64::to_be_bytes, i64::from_be_bytes;
    Uuid: Uuid::into_bytes, Uuid::from_bytes;
    bool: |value| [u8::from(value)], |[byte]: [u8; 1]| byte != 0;
}

/// Declares structs whose fields are `name: Type = default, from first_version;`. The last two parts are optional.
macro_rules! structs {
    ($($name:ident { $($field:ident: $type:ty $(= $default:expr)? $(, from $first:literal)?;)* })*) => {$(
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $(pub $field: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: structs!(@default $($default)?),)* }
            }
        }

        impl Field for $name {
            fn put(&self, output: &mut Output, version: i16) {
                $(if version >= structs!(@default $($first)?) {
                    self.$field.put(output, version);
                })*
                output.bytes.push(crate::flexible::NO_TAGGED_FIELDS);
            }

            fn read(
                reader: &mut crate::primitives::Reader<'_>,
                body: &Bytes,
                version: i16,
            ) -> anyhow::Result<Self> {
                let value = Self {$($field: match version >= structs!(@default $($first)?) {
                    true => Field::read(reader, body, version)?,
                    false => structs!(@default $($default)?),
                },)*};
                reader.skip_tagged_fields()?;
                Ok(value)
            }
        }
    )*};
    (@default) => { Default::default() };
    (@default $value:expr) => { $value };
}

/// Implements kafka-protocol's traits for the two messages of an API.
macro_rules! api {
    ($key:literal, $min:literal..=$max:literal, $request:ty, $response:ty) => {
        impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = $key;
            type Response = $response;
        }
        api!(@message $request, $min, $max, 2);
        api!(@message $response, $min, $max, 1);
    };
    (@message $message:ty, $min:literal, $max:literal, $header_version:literal) => {
        const _: () = {
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, VersionRange};

            use crate::messages::fields::{Field, Output};

            impl Message for $message {
                const VERSIONS: VersionRange = VersionRange { min: $min, max: $max };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $message {
                fn header_version(_: i16) -> i16 {
                    $header_version
                }
            }

            impl Encodable for $message {
                fn encode<B: ByteBufMut>(&self, buf: &mut B, version: i16) -> anyhow::Result<()> {
                    Output::of(self, version).copy_into(buf);
                    Ok(())
                }

                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    Ok(Output::of(self, version).len())
                }
            }

            impl Decodable for $message {
                fn decode<B: ByteBuf>(buf: &mut B, version: i16) -> anyhow::Result<Self> {
                    crate::flexible::read_from(buf, |reader, body| Field::read(reader, body, version))
                }
            }
        };
    };
}
