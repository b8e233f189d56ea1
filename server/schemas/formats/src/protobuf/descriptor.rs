//! Reads a binary `FileDescriptorProto`. It is printed and parsed again, so that the rules for texts apply to it.
//!
//! As in Confluent's registry, a file of an edition becomes a text without `syntax`, whose features are options.

use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, ReflectMessage as _, Value as Binary};

use super::layout::Layout;
use super::memory::{self, Memory};
use super::model::{self, File, Type};
use super::options::{Fields, Name, UNDECLARED, Value, WrittenOption};
use super::print::{self, Style};
use super::{Error, OWN_FILE, link, pool, text};
use crate::Result;

pub(super) const EDITIONS: &str = "editions";
/// The number of `uninterpreted_option` in all kinds of options.
const UNINTERPRETED: u32 = 999;
/// The memory for an option, and for a name and a scalar within it, besides their texts.
const OPTION_BYTES: usize = 2000;
const NAME_BYTES: usize = 100;
const SCALAR_BYTES: usize = 40;
const INDENTATION_BYTES: usize = 12;
/// The standard options that Confluent does not read from a descriptor.
const UNKNOWN_TO_CONFLUENT: [&str; 6] = [
    "deprecated_legacy_json_field_conflicts",
    "lazy",
    "message_set_wire_format",
    "php_generic_services",
    "unverified_lazy",
    "weak",
];

/// A descriptor with custom options is read twice, since it may declare them itself.
pub(super) fn parse(name: &str, data: &[u8], imports: &[File]) -> Result<File> {
    let read = |pool| -> Result<(File, bool)> {
        let mut reader = Reader::new(data, Reading::Complete);
        let text = print::in_proportion(&reader.file(data, &pool)?, Style::Descriptor, data.len())?;
        Ok((text::parse(name, &text)?, reader.met_undeclared))
    };
    let (mut file, has_custom_options) = read(DescriptorPool::global())?;
    if !has_custom_options {
        return Ok(file);
    }
    file.source_code_info = None;
    let mut files = vec![file];
    files.extend_from_slice(imports);
    link::resolve(&mut files)?;
    read(pool::for_options(&files)).map(|(file, _)| file)
}

/// The file that Confluent's registry stores for a descriptor. Groups and the entries of maps are plain messages.
pub(super) fn parse_as_confluent(data: &[u8]) -> Result<File> {
    let mut file = Reader::new(data, Reading::Confluent).file(data, &pool::BUILT_IN_OPTIONS)?;
    model::change_scopes(&mut file, |_, scope| {
        scope.extension = Vec::from_iter(model::by_extendee(&scope.extension).into_iter().cloned());
        for field in scope.field.iter_mut().chain(&mut scope.extension) {
            if field.r#type() == Type::Group {
                field.set_type(Type::Message);
            }
        }
    });
    let text = print::in_proportion(&file, Style::Written, data.len())?;
    text::parse(OWN_FILE, &text)
}

#[derive(Clone, Copy, PartialEq)]
enum Reading {
    /// All options, in the order of their numbers.
    Complete,
    /// No custom options, and the others in the order of their declarations.
    Confluent,
}

struct Reader {
    reading: Reading,
    memory: Memory,
    met_undeclared: bool,
}

impl Reader {
    fn new(data: &[u8], reading: Reading) -> Self {
        let length_in_base64 = data.len() / 3 * 4;
        Self {
            reading,
            memory: Memory(memory::for_file(length_in_base64)),
            met_undeclared: false,
        }
    }

    /// The file with written options in place of binary ones. It is fit only for printing.
    fn file(&mut self, data: &[u8], pool: &DescriptorPool) -> Result<File> {
        let kind = pool.get_message_by_name("google.protobuf.FileDescriptorProto");
        let decoded = self.memory.decode(&kind.expect("it is built in"), data, 0);
        let mut decoded = decoded.map_err(Error::NotADescriptor)?;
        for options in all_options(&mut decoded) {
            self.write_out(options)?;
        }
        decoded.clear_field_by_name("source_code_info");
        let mut file: File = decoded.transcode_to().map_err(Error::Malformed)?;
        file.syntax.take_if(|syntax| syntax == EDITIONS);
        // The printer builds full names, so they are limited first.
        link::messages([&file])?;
        Ok(file)
    }

    fn write_out(&mut self, options: &mut DynamicMessage) -> Result<()> {
        let written = take_written(options);
        let binary = self.fields(options, 0)?;
        *options = DynamicMessage::new(options.descriptor());
        for (name, values) in binary {
            for value in values.into_items() {
                self.memory.spend(OPTION_BYTES + 4 * name.as_str().len())?;
                add_written(options, &as_written(&name, &value)?);
            }
        }
        if self.reading == Reading::Complete {
            written.iter().for_each(|it| add_written(options, it));
        }
        Ok(())
    }

    fn fields(&mut self, message: &DynamicMessage, depth: usize) -> Result<Fields> {
        let mut present = Vec::from_iter(message.fields());
        if self.reading == Reading::Confluent {
            present.sort_by_key(|(field, _)| field.path().last().copied());
        }
        let mut fields = Fields::new();
        for (field, value) in present {
            let value = self.value(&field.kind(), value, depth)?;
            fields.insert(Name::Field(field.name().to_owned()), value);
        }
        for (extension, value) in message.extensions() {
            let value = self.value(&extension.kind(), value, depth)?;
            fields.insert(Name::Extension(extension.full_name().to_owned()), value);
        }
        let unknown = memory::unknown_fields(message);
        if !unknown.is_empty() {
            self.met_undeclared = true;
            let value = self.value(&Kind::Bytes, &Binary::Bytes(unknown.into()), depth)?;
            fields.insert(Name::Extension(UNDECLARED.to_owned()), value);
        }
        for name in fields.keys() {
            self.memory.spend(NAME_BYTES + 2 * name.as_str().len())?;
        }
        if self.reading == Reading::Confluent {
            reduce_as_confluent(message, &mut fields);
        }
        Ok(fields)
    }

    fn value(&mut self, kind: &Kind, value: &Binary, depth: usize) -> Result<Value> {
        self.memory
            .spend(SCALAR_BYTES + INDENTATION_BYTES * depth)?;
        let literal = match value {
            Binary::Message(inner) => {
                return Ok(Value::Message(self.fields(inner, depth + 1)?.into()));
            }
            Binary::List(items) => {
                let items = items.iter().map(|item| self.value(kind, item, depth));
                return items.collect::<Result<_>>().map(Value::List);
            }
            // No standard option is a map, and `pool::for_options` declares maps as lists.
            Binary::Map(_) => return Err(Error::InvalidOption(format!("{kind:?}").into()).into()),
            Binary::String(text) => return self.string(text.as_bytes()),
            Binary::Bytes(bytes) => return self.string(bytes),
            Binary::EnumNumber(number) => match kind.as_enum().and_then(|it| it.get_value(*number))
            {
                Some(symbol) => symbol.name().to_owned(),
                None => number.to_string(),
            },
            Binary::Bool(value) => value.to_string(),
            Binary::I32(number) => number.to_string(),
            Binary::I64(number) => number.to_string(),
            Binary::U32(number) => number.to_string(),
            Binary::U64(number) => number.to_string(),
            Binary::F32(number) => format!("{number:?}").to_lowercase(),
            Binary::F64(number) => format!("{number:?}").to_lowercase(),
        };
        self.memory.spend(2 * literal.len())?;
        Ok(Value::Literal(literal))
    }

    fn string(&mut self, bytes: &[u8]) -> Result<Value> {
        self.memory.spend(2 * bytes.escape_ascii().count())?;
        Ok(Value::String(bytes.to_vec()))
    }
}

fn reduce_as_confluent(message: &DynamicMessage, fields: &mut Fields) {
    fields.retain(|name, value| match (name, value) {
        (Name::Field(name), _) => !UNKNOWN_TO_CONFLUENT.contains(&name.as_str()),
        (Name::Extension(_), Value::Message(meta)) => !name.is_custom() && !meta.is_empty(),
        (Name::Extension(_), _) => false,
    });
    if message.descriptor().full_name() == "confluent.Meta.ParamsEntry" {
        // An empty key or value is written too, and the parameters of a decimal have their value first.
        for part in ["key", "value"] {
            let entry = fields.entry(Name::Field(part.to_owned()));
            entry.or_insert(Value::String(Vec::new()));
        }
        fields.sort_by_cached_key(|name, _| name.as_key());
        if matches!(&fields[0], Value::String(key) if key == b"precision" || key == b"scale") {
            fields.reverse();
        }
    }
}

/// The printer copies an identifier as it is, so that can carry the text of any value.
fn as_written(name: &Name, value: &Value) -> Result<WrittenOption> {
    let mut text = Layout::new(memory::MAX_FILE_BYTES);
    value.print(&mut text)?;
    Ok(WrittenOption {
        name: vec![NamePart {
            name_part: name.as_str().to_owned(),
            is_extension: matches!(name, Name::Extension(_)),
        }],
        identifier_value: Some(text.finish()),
        ..WrittenOption::default()
    })
}

/// The options of a declaration and of all that it contains.
pub(super) fn all_options(declaration: &mut DynamicMessage) -> Vec<&mut DynamicMessage> {
    let mut found = Vec::new();
    for (field, value) in declaration.fields_mut() {
        match value {
            Binary::Message(options) if field.name() == "options" => found.push(options),
            Binary::List(items) => {
                let nested = items.iter_mut().filter_map(Binary::as_message_mut);
                found.extend(nested.flat_map(all_options));
            }
            _ => {}
        }
    }
    found
}

pub(super) fn take_written(options: &mut DynamicMessage) -> Vec<WrittenOption> {
    let list = options.take_field_by_number(UNINTERPRETED);
    let items = list.iter().filter_map(Binary::as_list).flatten();
    Vec::from_iter(items.filter_map(|item| item.as_message()?.transcode_to().ok()))
}

pub(super) fn add_written(options: &mut DynamicMessage, option: &WrittenOption) {
    if let Some(Binary::List(list)) = options.get_field_by_number_mut(UNINTERPRETED) {
        list.push(Binary::Message(option.transcode_to_dynamic()));
    }
}
