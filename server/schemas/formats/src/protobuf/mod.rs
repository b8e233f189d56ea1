//! Protobuf schemas. Confluent's registry demands only that a schema parses and that its type names
//! resolve. So prost-reflect, which is as strict as `protoc`, is used only for binary data.

mod binary;
mod compatibility;
mod descriptor;
mod link;
mod options;
mod print;
mod records;
#[cfg(test)]
mod tests;
mod text;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{LazyLock, OnceLock};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use indexmap::{IndexMap, IndexSet};
use prost_reflect::prost::encoding::{self as wire, WireType, decode_varint, encode_varint};
use prost_reflect::{DescriptorPool, DynamicMessage as Dynamic, MessageDescriptor as MessageType};
use prost_reflect::{Kind, ReflectMessage, Value, prost::Message as _, prost_types as types};
use types::field_descriptor_proto::{Label, Type};
use types::{DescriptorProto as Message, FieldDescriptorProto as Field};
use types::{FileDescriptorProto as File, UninterpretedOption as WrittenOption};

use crate::json::{self, Json, Object, check_length, quoted};
use crate::{Import, Origin, Work};
type Result<T> = crate::Result<T, String>;
use text::{next_token, quote, unquote};
use {binary::Notation, binary::Reader, link::BUILT_IN, print::Style};

/// The key for the bytes of a record's fields, or a descriptor's options, that are not declared.
const UNDECLARED: &str = "[unknown_fields]";
/// How much memory the libraries may need to parse one file. A record gets half as much.
const MAX_MEMORY: usize = 80 << 20;

/// The memory for a file of `length` bytes. The registry judges by the length whether it has room.
fn allowance(length: usize) -> usize {
    MAX_MEMORY.min((24 << 20) + 60 * length)
}

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Error {}

pub(crate) struct Schema {
    text: String,
    /// The schema's own file and then its references, with fully qualified type names.
    files: Vec<File>,
    pool: OnceLock<Result<DescriptorPool>>,
}

impl Schema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self> {
        let mut files = vec![File::default()];
        for (name, text) in imports {
            let mut file = read(name, text, &[]).map_err(|it| format!("in {name}: {it}"))?;
            file.source_code_info = None;
            files.push(file);
        }
        files[0] = read("default", text, &files[1..])?;
        let text = print::file(&files[0], Style::Written)?;
        files[0].source_code_info = None;
        let (unknown, pool) = (link::resolve(&mut files, &BUILT_IN)?, OnceLock::new());
        let (own, mut seen) = (&files[0], HashSet::new());
        let enums = own.enum_type.iter().map(|it| it.name());
        let mut names = own.message_type.iter().map(Message::name).chain(enums);
        let repeated = names.find(|it| !seen.insert(*it));
        let repeated = repeated.map(|name| format!("{name} is defined twice"));
        let empty = text.is_empty().then(|| "the schema is empty".to_owned());
        match unknown.or(repeated).or(empty) {
            Some(cause) if origin == Origin::New => Err(cause),
            _ => Ok(Self { text, files, pool }),
        }
    }

    pub(crate) fn text(&self, normalize: bool, max_bytes: usize) -> crate::Result<String> {
        if !normalize {
            return crate::Output::print(&self.text, max_bytes);
        }
        crate::Output::print(print::file(&self.files[0], Style::Normalized)?, max_bytes)
    }

    pub(crate) fn serialized(&self, max_bytes: usize) -> crate::Result<String> {
        let pool = option_declarations(&self.files);
        crate::Output::print(
            BASE64_STANDARD.encode(descriptor::to_binary(&self.files[0], &pool)),
            max_bytes,
        )
    }

    pub(crate) fn incompatibilities(&self, writer: &Self, work: &mut Work) -> Result<Vec<String>> {
        compatibility::reasons(&self.files, &writer.files, work)
    }
}

/// Reads text, or a descriptor in Base64. A descriptor with custom options is read twice, since it
/// may declare them itself.
fn read(name: &str, text: &str, imports: &[File]) -> Result<File> {
    let Ok(data) = BASE64_STANDARD.decode(text.trim()) else {
        return text::parse(name, text);
    };
    let mut text = descriptor::to_text(&data, &DescriptorPool::global())?;
    if text.contains(UNDECLARED.trim_matches(['[', ']'])) {
        let mut files = [&[text::parse(name, &text)?], imports].concat();
        link::resolve(&mut files, &BUILT_IN)?;
        text = descriptor::to_text(&data, &option_declarations(&files))?;
    }
    text::parse(name, &text)
}

/// If `protoc` would refuse `files`, the options that they declare are kept as undeclared ones.
fn option_declarations(files: &[File]) -> DescriptorPool {
    let pool = link::pool(files, Notation::Options).or_else(|_| link::pool(&[], Notation::Options));
    pool.expect("the built-in files are valid")
}

/// The index of a field's oneof, unless that only stands for `optional`.
fn oneof(field: &Field) -> Option<usize> {
    Some(field.oneof_index.filter(|_| !field.proto3_optional())? as usize)
}

/// The full name of a file's package. Full names begin with a dot.
fn package(file: &File) -> String {
    file.package.iter().map(|it| format!(".{it}")).collect()
}

/// The key and the value, if `message` is a well-formed entry of a map.
fn map_entry(message: &Message) -> Option<&[Field; 2]> {
    let options = message.options.as_ref()?;
    let fields @ [key, value] = message.field.as_array()?;
    let written = options::flag(&options.uninterpreted_option, "map_entry");
    let is_entry = options.map_entry.or(written)?
        && [key, value].map(|it| (it.name(), it.number())) == [("key", 1), ("value", 2)]
        && [key.label(), value.label()] == [Label::Optional; 2]
        && key.type_name.is_none()
        && !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes);
    is_entry.then_some(fields)
}

/// Whether the parser made `message` for a field that is written as `map<>`.
fn is_implicit(message: &Message) -> bool {
    message.options.as_ref().is_some_and(|it| it.map_entry())
}
