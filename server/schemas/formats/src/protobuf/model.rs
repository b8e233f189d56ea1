//! A parsed file has the types of `descriptor.proto`. These functions say what they stand for in the text.

pub(super) use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
pub(super) use prost_reflect::prost_types::{
    DescriptorProto as Message, EnumDescriptorProto as Enum, FieldDescriptorProto as Field,
    FileDescriptorProto as File,
};

use super::options;

pub(super) fn is_proto3(file: &File) -> bool {
    file.syntax() == "proto3"
}

/// The full name of a file's package. Full names begin with a dot.
pub(super) fn package(file: &File) -> String {
    match &file.package {
        Some(name) => format!(".{name}"),
        None => String::new(),
    }
}

/// The index of a field's oneof, unless that only stands for `optional`.
pub(super) fn oneof(field: &Field) -> Option<usize> {
    let index = field.oneof_index.filter(|_| !field.proto3_optional())?;
    Some(index as usize)
}

/// The label that is written before a field.
pub(super) fn written_label(field: &Field, file: &File) -> Option<Label> {
    match field.label() {
        Label::Optional if field.proto3_optional() => Some(Label::Optional),
        Label::Optional if is_proto3(file) || field.oneof_index.is_some() => None,
        label => Some(label),
    }
}

/// The text before a field's type.
pub(super) fn label_prefix(label: Option<Label>) -> &'static str {
    match label {
        Some(Label::Optional) => "optional ",
        Some(Label::Required) => "required ",
        Some(Label::Repeated) => "repeated ",
        None => "",
    }
}

/// The keyword of a field's scalar type, or the name of its message or enum.
pub(super) fn type_name(field: &Field) -> String {
    match (field.type_name(), field.r#type.map(Type::try_from)) {
        ("", Some(Ok(scalar))) => scalar.as_str_name()["TYPE_".len()..].to_lowercase(),
        (name, _) => name.to_owned(),
    }
}

/// The key and the value, if `message` is a well-formed entry of a map.
pub(super) fn map_entry(message: &Message) -> Option<&[Field; 2]> {
    let options = message.options.as_ref()?;
    let fields @ [key, value] = message.field.as_array()?;
    let written = options::flag(&options.uninterpreted_option, "map_entry");
    let is_entry = options.map_entry.or(written)?
        && (key.name(), key.number(), key.label()) == ("key", 1, Label::Optional)
        && (value.name(), value.number(), value.label()) == ("value", 2, Label::Optional)
        && key.type_name.is_none()
        && !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes);
    is_entry.then_some(fields)
}

/// Whether the parser made `message` for a field that is written as `map<>`.
pub(super) fn is_implicit_entry(message: &Message) -> bool {
    message.options.as_ref().is_some_and(|it| it.map_entry())
}

/// Moves each extension up to the earlier ones of the same message.
pub(super) fn by_extendee(extensions: &[Field]) -> Vec<&Field> {
    let mut groups = indexmap::IndexMap::<_, Vec<_>>::new();
    for field in extensions {
        groups.entry(field.extendee()).or_default().push(field);
    }
    groups.into_values().flatten().collect()
}

/// Calls `change` with each message and its full name, and with the file's top level as a message.
pub(super) fn change_scopes(file: &mut File, mut change: impl FnMut(&str, &mut Message)) {
    let exchange = |file: &mut File, top: &mut Message| {
        std::mem::swap(&mut file.message_type, &mut top.nested_type);
        std::mem::swap(&mut file.enum_type, &mut top.enum_type);
        std::mem::swap(&mut file.extension, &mut top.extension);
    };
    let mut top = Message::default();
    exchange(file, &mut top);
    let mut scopes = vec![(package(file), &mut top)];
    while let Some((name, scope)) = scopes.pop() {
        change(&name, scope);
        for nested in &mut scope.nested_type {
            scopes.push((format!("{name}.{}", nested.name()), nested));
        }
    }
    exchange(file, &mut top);
}
