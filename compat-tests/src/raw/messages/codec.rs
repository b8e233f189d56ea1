//! The encoding of flexible messages without tagged fields, and the macros that declare them.

use anyhow::{Context, Result, ensure};
use bytes::{Buf, BufMut};
use uuid::Uuid;

pub(super) trait Field: Sized {
    fn put(&self, out: &mut impl BufMut, version: i16);
    fn get(input: &mut impl Buf, version: i16) -> Result<Self>;
}

/// Declares structures. `[1..]` after a field's type are its versions, and `= -1` is its default.
macro_rules! structures {
    ($(
        $(#[$doc:meta])*
        $name:ident { $($field:ident: $type:ty $([$versions:expr])? $(= $default:expr)?,)* }
    )*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name {
            $(pub $field: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: None$(.or(Some($default)))?.unwrap_or_default(),)* }
            }
        }

        impl $crate::raw::messages::codec::Field for $name {
            fn put(&self, out: &mut impl bytes::BufMut, version: i16) {
                $(if true $(&& ($versions).contains(&version))? {
                    self.$field.put(out, version);
                })*
                out.put_u8(0);
            }

            fn get(input: &mut impl bytes::Buf, version: i16) -> anyhow::Result<Self> {
                let mut read = Self::default();
                $(if true $(&& ($versions).contains(&version))? {
                    read.$field = <$type>::get(input, version)?;
                })*
                anyhow::ensure!(input.try_get_u8()? == 0, "tagged fields after {read:?}");
                Ok(read)
            }
        }

        impl $crate::raw::messages::codec::Field for Option<$name> {
            fn put(&self, out: &mut impl bytes::BufMut, version: i16) {
                out.put_i8(if self.is_some() { 1 } else { -1 });
                self.iter().for_each(|present| present.put(out, version));
            }

            fn get(input: &mut impl bytes::Buf, version: i16) -> anyhow::Result<Self> {
                let is_present = input.try_get_i8()? >= 0;
                is_present.then(|| $name::get(input, version)).transpose()
            }
        }
    )*};
}

/// Makes two structures the request and the response of an API, in these versions.
macro_rules! api {
    ($key:literal, $versions:expr, $request:ident => $response:ident) => {
        api!(@message $request, $versions, 2);
        api!(@message $response, $versions, 1);

        impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = $key;
            type Response = $response;
        }
    };
    (@message $name:ident, $versions:expr, $header:literal) => {
        const _: () = {
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{
                Decodable, Encodable, HeaderVersion, Message, VersionRange,
            };

            impl Message for $name {
                const VERSIONS: VersionRange = VersionRange {
                    min: *$versions.start(),
                    max: *$versions.end(),
                };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $name {
                fn header_version(_: i16) -> i16 {
                    $header
                }
            }

            impl Encodable for $name {
                fn encode<B: ByteBufMut>(&self, out: &mut B, version: i16) -> anyhow::Result<()> {
                    anyhow::ensure!($versions.contains(&version), "no version {version}");
                    self.put(out, version);
                    Ok(())
                }

                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    let mut out = Vec::new();
                    self.encode(&mut out, version)?;
                    Ok(out.len())
                }
            }

            impl Decodable for $name {
                fn decode<B: ByteBuf>(input: &mut B, version: i16) -> anyhow::Result<Self> {
                    Self::get(input, version)
                }
            }
        };
    };
}

pub(super) use {api, structures};

macro_rules! numbers {
    ($($type:ty),*) => {$(
        impl Field for $type {
            fn put(&self, out: &mut impl BufMut, _: i16) {
                out.put_slice(&self.to_be_bytes());
            }

            fn get(input: &mut impl Buf, _: i16) -> Result<Self> {
                let mut bytes = [0; size_of::<Self>()];
                input.try_copy_to_slice(&mut bytes)?;
                Ok(Self::from_be_bytes(bytes))
            }
        }
    )*};
}

numbers!(u8, i8, u16, i16, i32, i64, u128);

impl Field for bool {
    fn put(&self, out: &mut impl BufMut, _: i16) {
        out.put_u8((*self).into());
    }

    fn get(input: &mut impl Buf, _: i16) -> Result<Self> {
        Ok(input.try_get_u8()? != 0)
    }
}

impl Field for Uuid {
    fn put(&self, out: &mut impl BufMut, version: i16) {
        self.as_u128().put(out, version);
    }

    fn get(input: &mut impl Buf, version: i16) -> Result<Self> {
        u128::get(input, version).map(Self::from_u128)
    }
}

impl<T: Field> Field for Option<Vec<T>> {
    fn put(&self, out: &mut impl BufMut, version: i16) {
        put_list(self.as_deref(), out, version);
    }

    fn get(input: &mut impl Buf, version: i16) -> Result<Self> {
        let length = get_varint(input)?.checked_sub(1);
        let list = |length| (0..length).map(|_| T::get(input, version)).collect();
        length.map(list).transpose()
    }
}

impl<T: Field> Field for Vec<T> {
    fn put(&self, out: &mut impl BufMut, version: i16) {
        put_list(Some(self), out, version);
    }

    fn get(input: &mut impl Buf, version: i16) -> Result<Self> {
        Option::<Self>::get(input, version)?.context("a list is null")
    }
}

impl Field for Option<String> {
    fn put(&self, out: &mut impl BufMut, version: i16) {
        put_list(self.as_deref().map(str::as_bytes), out, version);
    }

    fn get(input: &mut impl Buf, version: i16) -> Result<Self> {
        let bytes = Option::<Vec<u8>>::get(input, version)?;
        let length = bytes.as_ref().map_or(0, Vec::len);
        ensure!(
            i16::try_from(length).is_ok(),
            "a text of {length} bytes is longer than Java clients can read"
        );
        Ok(bytes.map(String::from_utf8).transpose()?)
    }
}

impl Field for String {
    fn put(&self, out: &mut impl BufMut, version: i16) {
        put_list(Some(self.as_bytes()), out, version);
    }

    fn get(input: &mut impl Buf, version: i16) -> Result<Self> {
        Option::<Self>::get(input, version)?.context("a text is null")
    }
}

fn put_list<T: Field>(list: Option<&[T]>, out: &mut impl BufMut, version: i16) {
    let mut number = list.map_or(0, |list| list.len() + 1);
    while number >= 0x80 {
        out.put_u8(number as u8 | 0x80);
        number >>= 7;
    }
    out.put_u8(number as u8);
    for each in list.unwrap_or_default() {
        each.put(out, version);
    }
}

fn get_varint(input: &mut impl Buf) -> Result<usize> {
    let byte = input.try_get_u8()?;
    let more = if byte < 0x80 { 0 } else { get_varint(input)? };
    Ok(usize::from(byte & 0x7f) | more << 7)
}
