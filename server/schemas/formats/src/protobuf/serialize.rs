//! Writes a `FileDescriptorProto`, whose options are binary. A written option that fits no declaration stays an
//! `uninterpreted_option`.

use prost_reflect::prost::{Message as _, encoding as wire};
use prost_reflect::{Kind, MessageDescriptor, ReflectMessage as _, Value as Binary};

use super::descriptor::{EDITIONS, add_written, all_options, take_written};
use super::memory::{MAX_FILE_BYTES, Memory};
use super::model::{self, File};
use super::options::{self, Assignment, Name, UNDECLARED, Value};
use super::{link, pool};
use crate::{Limit, Result};

/// `FileDescriptorProto.edition`, and its value for 2023. Later editions encode records in the same way.
const EDITION_FIELD: u32 = 14;
const EDITION_2023: i32 = 1000;

/// The descriptor of the first of `files`.
pub(super) fn descriptor(files: &[File], max_bytes: usize) -> Result<Vec<u8>> {
    let file = &files[0];
    if type_name_bytes(file)? > max_bytes {
        return Err(Limit::Output(max_bytes).into());
    }
    let pool = pool::for_options(files);
    let scope = model::package(file);
    let mut memory = Memory(MAX_FILE_BYTES);
    let mut descriptor = file.transcode_to_dynamic();
    let mut has_features = false;
    for options in all_options(&mut descriptor) {
        let standard = options.descriptor();
        let extended = pool.get_message_by_name(standard.full_name());
        let extended = extended.expect("all kinds of options are built in");
        for option in take_written(options) {
            has_features |= options::is_standard(&option, "features");
            let Assignment { path, value } = Assignment::read(&option)?;
            let is_merged = message(&extended, &scope, value.nested_in(path)).is_some_and(|data| {
                memory.decode(&standard, &data, 0).is_ok() && options.merge(&data[..]).is_ok()
            });
            if !is_merged {
                add_written(options, &option);
            }
        }
    }
    if !has_features || model::is_proto3(file) {
        return Ok(descriptor.encode_to_vec());
    }
    // Protobuf's libraries refuse features outside of an edition.
    descriptor.set_field_by_name("syntax", Binary::String(EDITIONS.to_owned()));
    let mut data = descriptor.encode_to_vec();
    wire::int32::encode(EDITION_FIELD, &EDITION_2023, &mut data);
    Ok(data)
}

/// Qualified names are what can make a descriptor much longer than its text.
fn type_name_bytes(file: &File) -> Result<usize> {
    let messages = link::messages([file])?.into_values().map(|it| it.message);
    let nested = messages.flat_map(|message| message.field.iter().chain(&message.extension));
    let fields = nested.chain(&file.extension);
    let methods = file.service.iter().flat_map(|service| &service.method);
    let of_fields = fields.flat_map(|field| [field.type_name(), field.extendee()]);
    let of_methods = methods.flat_map(|method| [method.input_type(), method.output_type()]);
    Ok(of_fields.chain(of_methods).map(str::len).sum())
}

/// The binary form of `value`, or `None` if it does not fit `kind`.
fn message(kind: &MessageDescriptor, scope: &str, value: Value) -> Option<Vec<u8>> {
    let Value::Message(fields) = value else {
        return None;
    };
    let mut data = Vec::new();
    for (name, values) in *fields {
        if let (Name::Extension(name), Value::String(bytes)) = (&name, &values)
            && name == UNDECLARED
        {
            data.extend(bytes);
            continue;
        }
        let (number, kind) = declaration(kind, scope, &name)?;
        for value in values.into_items() {
            match (&kind, value) {
                (Kind::Message(inner), value) => {
                    wire::bytes::encode(number, &message(inner, scope, value)?, &mut data);
                }
                (Kind::String | Kind::Bytes, Value::String(bytes)) => {
                    wire::bytes::encode(number, &bytes, &mut data);
                }
                (_, Value::Literal(text)) => literal(number, &kind, &text, &mut data)?,
                _ => return None,
            }
        }
    }
    Some(data)
}

/// The number and the type of a field or an extension, unless it is a group.
fn declaration(message: &MessageDescriptor, scope: &str, name: &Name) -> Option<(u32, Kind)> {
    match name {
        Name::Field(name) => message
            .get_field_by_name(name)
            .filter(|field| !field.is_group())
            .map(|field| (field.number(), field.kind())),
        Name::Extension(name) => link::candidates(scope, name)
            .find_map(|full_name| message.parent_pool().get_extension_by_name(&full_name))
            .filter(|field| field.containing_message() == *message && !field.is_group())
            .map(|field| (field.number(), field.kind())),
    }
}

fn literal(number: u32, kind: &Kind, text: &str, out: &mut Vec<u8>) -> Option<()> {
    match kind {
        Kind::Bool => wire::bool::encode(number, &text.parse().ok()?, out),
        Kind::Float => wire::float::encode(number, &text.parse().ok()?, out),
        Kind::Double => wire::double::encode(number, &text.parse().ok()?, out),
        Kind::Int32 => wire::int32::encode(number, &text.parse().ok()?, out),
        Kind::Int64 => wire::int64::encode(number, &text.parse().ok()?, out),
        Kind::Uint32 => wire::uint32::encode(number, &text.parse().ok()?, out),
        Kind::Uint64 => wire::uint64::encode(number, &text.parse().ok()?, out),
        Kind::Sint32 => wire::sint32::encode(number, &text.parse().ok()?, out),
        Kind::Sint64 => wire::sint64::encode(number, &text.parse().ok()?, out),
        Kind::Fixed32 => wire::fixed32::encode(number, &text.parse().ok()?, out),
        Kind::Fixed64 => wire::fixed64::encode(number, &text.parse().ok()?, out),
        Kind::Sfixed32 => wire::sfixed32::encode(number, &text.parse().ok()?, out),
        Kind::Sfixed64 => wire::sfixed64::encode(number, &text.parse().ok()?, out),
        Kind::Enum(symbols) => {
            let by_name = symbols.get_value_by_name(text).map(|it| it.number());
            wire::int32::encode(number, &by_name.or(text.parse().ok())?, out);
        }
        Kind::String | Kind::Bytes | Kind::Message(_) => return None,
    }
    Some(())
}
