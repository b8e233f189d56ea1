//! The macros that `generated.rs` is written in.

/// Declares structs whose fields are `name: Type = default, in [versions];`. The last two parts are optional. Tagged fields
/// follow in a block of their own, each behind its tag.
macro_rules! structs {
    ($($name:ident {
        $($field:ident: $type:ty $(= $default:expr)? $(, in [$versions:pat])?;)*
    } $([
        $($tag:literal => $tagged:ident: $tagged_type:ty $(= $tagged_default:expr)? $(, in [$tagged_versions:pat])?;)*
    ])?)*) => {$(
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $(pub $field: $type,)*
            $($(pub $tagged: $tagged_type,)*)?
        }

        impl Default for $name {
            fn default() -> Self {
                Self {
                    $($field: structs!(@default $($default)?),)*
                    $($($tagged: structs!(@default $($tagged_default)?),)*)?
                }
            }
        }

        impl Nullable for $name {}

        impl Field for $name {
            fn put(&self, output: &mut Output) {
                $(if structs!(@has output $($versions)?) {
                    self.$field.put(output);
                })*
                output.end_struct(&mut [$($({
                    let default: $tagged_type = structs!(@default $($tagged_default)?);
                    let is_sent = structs!(@has output $($tagged_versions)?) && self.$tagged != default;
                    is_sent.then(|| ($tag, Output::of(&self.$tagged, output.version)))
                },)*)?]);
            }

            #[allow(unused_mut, unused_variables, reason = "few structs have tagged fields")]
            fn read(input: &mut Input<'_>) -> anyhow::Result<Self> {
                let mut value = Self {
                    $($field: if structs!(@has input $($versions)?) {
                        Field::read(input)?
                    } else {
                        structs!(@default $($default)?)
                    },)*
                    $($($tagged: structs!(@default $($tagged_default)?),)*)?
                };
                input.end_struct(&mut |tag, input| {
                    $($(if tag == $tag && structs!(@has input $($tagged_versions)?) {
                        value.$tagged = Field::read(input)?;
                    })*)?
                    Ok(())
                })?;
                Ok(value)
            }
        }
    )*};
    (@default) => { Default::default() };
    (@default $value:expr) => { $value };
    (@has $message:ident) => { true };
    (@has $message:ident $versions:pat) => { matches!($message.version.number, $versions) };
}

/// Implements kafka-protocol's traits for a message. Its header has the first version before the message is flexible, and
/// the second from then on.
macro_rules! message {
    ($message:ty, $min:literal..=$max:literal, flexible $flexible:pat, header $old:literal $new:literal) => {
        const _: () = {
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{
                Decodable, Encodable, HeaderVersion, Message, VersionRange,
            };

            use crate::messages::fields::{Input, Output, Version};

            fn version(number: i16) -> anyhow::Result<Version> {
                anyhow::ensure!(
                    ($min..=$max).contains(&number),
                    "the message has no version {number}"
                );
                let is_flexible = matches!(number, $flexible);
                Ok(Version {
                    number,
                    is_flexible,
                })
            }

            impl Message for $message {
                const VERSIONS: VersionRange = VersionRange {
                    min: $min,
                    max: $max,
                };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $message {
                fn header_version(number: i16) -> i16 {
                    [$old, $new][usize::from(matches!(number, $flexible))]
                }
            }

            impl Encodable for $message {
                fn encode<B: ByteBufMut>(&self, buf: &mut B, number: i16) -> anyhow::Result<()> {
                    Output::of(self, version(number)?).copy_into(buf)
                }

                fn compute_size(&self, number: i16) -> anyhow::Result<usize> {
                    Ok(Output::of(self, version(number)?).len())
                }
            }

            impl Decodable for $message {
                fn decode<B: ByteBuf>(buf: &mut B, number: i16) -> anyhow::Result<Self> {
                    Input::message(buf, version(number)?)
                }
            }
        };
    };
}

/// Gives each request its api key and its response.
macro_rules! apis {
    ($($key:literal: $request:ty => $response:ty;)*) => {
        $(impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = $key;
            type Response = $response;
        })*

        /// Decodes a request and encodes it again; `None` if the API's request is not generated.
        #[cfg(test)]
        pub(crate) fn recoded(key: i16, version: i16, body: bytes::Bytes) -> Option<Result<Vec<u8>, crate::DecodeError>> {
            use kafka_protocol::protocol::Encodable;
            match key {
                $($key => Some(crate::decode::<$request>(version, body).map(|request| {
                    let mut bytes = Vec::new();
                    request.encode(&mut bytes, version).unwrap();
                    bytes
                })),)*
                _ => None,
            }
        }
    };
}
