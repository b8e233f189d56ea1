//! The rules of `protoc` that neither protox-parse nor prost-reflect has.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use prost_reflect::{DynamicMessage, FileDescriptor, Kind, MessageDescriptor};

use crate::protobuf::model::{self, Enum, Field, File, Label, Message, Type};
use crate::protobuf::options::{self, WrittenOption, options_of};
use crate::protobuf::pool::camel_case;
use crate::protobuf::{Error, link};
use crate::{Excerpt, Result};

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Mistake {
    #[error("'{0}' is imported twice")]
    RepeatedImport(Excerpt),
    #[error("the path '{0}' must not have `.`, `..`, `//` or a backslash")]
    ImportPath(Excerpt),
    #[error("only a file with optimize_for = LITE_RUNTIME may import '{0}', which has it")]
    LiteImport(Excerpt),
    #[error("within its service, '{0}' means the method and not the message")]
    HiddenByMethod(Excerpt),
    #[error("the range from {0} ends before it begins")]
    BackwardRange(i64),
    #[error("the number {0} is in two ranges")]
    OverlappingRanges(i64),
    #[error("the name '{0}' is reserved twice")]
    ReservedTwice(Excerpt),
    #[error("the name '{0}' is reserved")]
    ReservedName(Excerpt),
    #[error("the fields '{0}' and '{1}' have the same JSON name")]
    SameJsonName(Excerpt, Excerpt),
    #[error("'{0}' and '{1}' differ only in case or in the enum's name as a prefix")]
    SimilarValues(Excerpt, Excerpt),
    #[error("the first value of an enum in proto3 or in a map must be 0")]
    FirstValue,
    #[error("proto3 cannot use the proto2 enum {0}")]
    ClosedEnum(Excerpt),
    #[error("proto3 has extensions only for options")]
    Proto3Extension,
    #[error("the extension number {0} is already used")]
    RepeatedExtension(u32),
    #[error("the entry of a map cannot be declared or used by itself: write map<KEY, VALUE>")]
    MapEntry,
    #[error("the option {0} is not allowed here")]
    Option(&'static str),
    #[error("the option allow_alias must be true, and needs two values with one number")]
    UnusedAlias,
}

type Checked = Result<(), Mistake>;

/// For `map_err`.
fn within(place: &str) -> impl Fn(Mistake) -> Error {
    move |mistake| Error::Forbidden {
        place: place.trim_start_matches('.').into(),
        mistake,
    }
}

fn require(holds: bool, mistake: Mistake) -> Checked {
    holds.then_some(()).ok_or(mistake)
}

fn first_repeat<T: Eq + Hash + Copy>(items: impl IntoIterator<Item = T>) -> Option<T> {
    let mut seen = HashSet::new();
    items.into_iter().find(|it| !seen.insert(*it))
}

/// The rules that need no other file. They come first, since prost-reflect panics on a malformed entry of a map.
pub(super) fn before_linking(file: &File) -> Result<()> {
    let is_proto3 = model::is_proto3(file);
    check_file(file).map_err(within("the file"))?;
    let package = model::package(file);
    let messages = link::messages([file])?;
    let mut scopes = vec![(&package, &file.enum_type, &file.extension)];
    for (name, link::Declared { message, .. }) in &messages {
        check_message(message, is_proto3).map_err(within(name))?;
        scopes.push((name, &message.enum_type, &message.extension));
    }
    for (scope, enums, extensions) in scopes {
        for declared in enums {
            let name = format!("{scope}.{}", declared.name());
            check_enum(declared, is_proto3).map_err(within(&name))?;
        }
        for field in extensions {
            let is_default = |it: &String| *it == camel_case(field.name());
            require(
                field.json_name.as_ref().is_none_or(is_default),
                Mistake::Option("json_name"),
            )
            .map_err(within(field.name()))?;
        }
    }
    Ok(())
}

fn check_file(file: &File) -> Checked {
    if let Some(import) = first_repeat(&file.dependency) {
        return Err(Mistake::RepeatedImport(import.into()));
    }
    for import in &file.dependency {
        let has_odd_step = import.split('/').any(|it| matches!(it, "" | "." | ".."));
        let is_plain = !has_odd_step && !import.contains('\\');
        require(is_plain, Mistake::ImportPath(import.into()))?;
    }
    for service in &file.service {
        let methods = HashSet::<_>::from_iter(service.method.iter().map(|it| it.name()));
        let types = service
            .method
            .iter()
            .map(|it| [it.input_type(), it.output_type()]);
        if let Some(name) = types.flatten().find(|it| methods.contains(it)) {
            return Err(Mistake::HiddenByMethod(name.into()));
        }
    }
    let is_entry = |it: &Message| options::flag(options_of!(it), "map_entry") == Some(true);
    require(!file.message_type.iter().any(is_entry), Mistake::MapEntry)?;
    check_options(options_of!(file))
}

/// Refuses the options that prost-reflect knows, but that no proto2 or proto3 file may set.
fn check_options(written: &[WrittenOption]) -> Checked {
    let names = written.iter().filter_map(|it| it.name.first());
    for name in names.filter(|it| !it.is_extension) {
        for forbidden in ["features", "uninterpreted_option"] {
            require(name.name_part != forbidden, Mistake::Option(forbidden))?;
        }
    }
    Ok(())
}

fn check_message(message: &Message, is_proto3: bool) -> Checked {
    let written = options_of!(message);
    let is_set = |option| options::flag(written, option) == Some(true);
    check_options(written)?;
    // Registries print maps like this, and `protoc` 3 accepts it.
    let is_entry = model::map_entry(message).is_some();
    require(
        is_entry || options::flag(written, "map_entry").is_none(),
        Mistake::MapEntry,
    )?;
    let may_be_set = !is_proto3 && message.field.is_empty();
    require(
        may_be_set || !is_set("message_set_wire_format"),
        Mistake::Option("message_set_wire_format"),
    )?;
    let is_extensible = !message.extension_range.is_empty();
    require(!(is_proto3 && is_extensible), Mistake::Proto3Extension)?;

    let reserved = message.reserved_range.iter();
    let extensions = message.extension_range.iter();
    let ranges = (reserved.map(|it| (it.start(), it.end())))
        .chain(extensions.map(|it| (it.start(), it.end())));
    check_ranges(ranges.map(|(start, end)| (start.into(), i64::from(end) - 1)))?;
    check_reserved(
        &message.reserved_name,
        message.field.iter().map(Field::name),
    )?;
    for field in &message.field {
        check_options(options_of!(field))?;
    }
    for oneof in &message.oneof_decl {
        check_options(options_of!(oneof))?;
    }
    if is_set("deprecated_legacy_json_field_conflicts") {
        return Ok(());
    }
    check_json_names(&message.field, is_proto3)
}

/// Each range is its first and its last number.
fn check_ranges(ranges: impl Iterator<Item = (i64, i64)>) -> Checked {
    let (mut ranges, mut previous_last) = (Vec::from_iter(ranges), i64::MIN);
    ranges.sort_unstable();
    for (first, last) in ranges {
        require(first <= last, Mistake::BackwardRange(first))?;
        require(first > previous_last, Mistake::OverlappingRanges(first))?;
        previous_last = last;
    }
    Ok(())
}

fn check_reserved<'a>(reserved: &[String], mut used: impl Iterator<Item = &'a str>) -> Checked {
    if let Some(name) = first_repeat(reserved) {
        return Err(Mistake::ReservedTwice(name.into()));
    }
    let reserved = HashSet::<_>::from_iter(reserved.iter().map(String::as_str));
    let taken = used.find(|name| reserved.contains(name));
    taken.map_or(Ok(()), |name| Err(Mistake::ReservedName(name.into())))
}

/// In proto2, only two names that were chosen with `json_name` conflict.
fn check_json_names(fields: &[Field], is_proto3: bool) -> Checked {
    let (mut by_default, mut by_actual) = (HashMap::new(), HashMap::new());
    for field in fields {
        let (name, default) = (field.name(), camel_case(field.name()));
        let chosen = field.json_name.clone().filter(|it| *it != default);
        let is_bracketed = |it: &String| it.starts_with('[') && it.ends_with(']');
        let is_like_extension = chosen.as_ref().is_some_and(is_bracketed);
        require(!is_like_extension, Mistake::Option("json_name"))?;
        let other = if is_proto3 {
            let other = by_actual.insert(chosen.unwrap_or_else(|| default.clone()), name);
            other.or(by_default.insert(default, name))
        } else {
            chosen.and_then(|it| by_actual.insert(it, name))
        };
        // prost-reflect reports a repeated name, with its line.
        if let Some(other) = other.filter(|it| *it != name) {
            return Err(Mistake::SameJsonName(other.into(), name.into()));
        }
    }
    Ok(())
}

fn check_enum(declared: &Enum, is_proto3: bool) -> Checked {
    let (values, written) = (&declared.value, options_of!(declared));
    check_options(written)?;
    let begins_with_zero = values.first().is_none_or(|it| it.number() == 0);
    require(begins_with_zero || !is_proto3, Mistake::FirstValue)?;
    if let Some(is_allowed) = options::flag(written, "allow_alias") {
        let has_alias = first_repeat(values.iter().map(|it| it.number())).is_some();
        require(is_allowed && has_alias, Mistake::UnusedAlias)?;
    }
    let ranges = declared.reserved_range.iter();
    check_ranges(ranges.map(|it| (it.start().into(), it.end().into())))?;
    check_reserved(&declared.reserved_name, values.iter().map(|it| it.name()))?;

    if !is_proto3 && options::flag(written, "deprecated_legacy_json_field_conflicts") == Some(true)
    {
        return Ok(());
    }
    let mut by_generated = HashMap::new();
    for value in values {
        check_options(options_of!(value))?;
        let generated = generated_name(declared.name(), value.name());
        let first = *by_generated.entry(generated).or_insert(value);
        if first.name() != value.name() && first.number() != value.number() {
            let [first, second] = [first, value].map(|it| it.name().into());
            return Err(Mistake::SimilarValues(first, second));
        }
    }
    Ok(())
}

/// What generators make of an enum's value: `COLOR_DARK_RED` of `Color` is `DarkRed`.
fn generated_name(enum_name: &str, value: &str) -> String {
    let (prefix, value) = (enum_name.to_ascii_lowercase(), value.to_ascii_lowercase());
    let mut letters = prefix.chars().filter(|it| *it != '_');
    let rest = letters.try_fold(&*value, |rest, letter| {
        rest.trim_start_matches('_').strip_prefix(letter)
    });
    let rest = rest.filter(|it| !it.trim_matches('_').is_empty());
    camel_case(&format!("_{}", rest.unwrap_or(&value)))
}

/// The rules that need the types of fields. `proto3` has the names of the files with that syntax.
pub(super) fn after_linking(file: &FileDescriptor, proto3: &HashSet<String>) -> Result<()> {
    let is_lite = |file: &FileDescriptor| {
        const LITE_RUNTIME: i32 = 3;
        number_of(&file.options(), "optimize_for") == LITE_RUNTIME
    };
    if let Some(import) = file.dependencies().find(is_lite).filter(|_| !is_lite(file)) {
        return Err(within("the file")(Mistake::LiteImport(import.name().into())).into());
    }
    let is_proto3 = proto3.contains(file.name());
    let check_enum_use = |kind: &Kind| match kind {
        Kind::Enum(used) if is_proto3 => {
            let home = used.parent_file();
            let is_open =
                proto3.contains(home.name()) || model::is_proto3(home.file_descriptor_proto());
            require(is_open, Mistake::ClosedEnum(used.full_name().into()))
        }
        _ => Ok(()),
    };
    let pool = file.parent_pool();
    for message in pool.all_messages().filter(|it| it.parent_file() == *file) {
        for field in message.fields() {
            let (written, kind) = (field.field_descriptor_proto(), field.kind());
            check_field(written, &kind, &field.options())
                .and_then(|()| check_map(written, &kind, Some(&message)))
                .and_then(|()| check_enum_use(&kind))
                .map_err(within(field.full_name()))?;
        }
    }
    let mut numbers = HashSet::new();
    for field in pool.all_extensions().filter(|it| it.parent_file() == *file) {
        let (written, kind) = (field.field_descriptor_proto(), field.kind());
        let extended = field.containing_message();
        let is_option =
            extended.package_name() == "google.protobuf" && extended.name().ends_with("Options");
        let is_new = numbers.insert((extended.full_name().to_owned(), field.number()));
        check_field(written, &kind, &field.options())
            .and_then(|()| check_map(written, &kind, None))
            .and_then(|()| check_enum_use(&kind))
            .and_then(|()| require(is_option || !is_proto3, Mistake::Proto3Extension))
            .and_then(|()| require(is_new, Mistake::RepeatedExtension(field.number())))
            .map_err(within(field.full_name()))?;
    }
    Ok(())
}

/// The value of a standard option that is an enum, or 1 if it is `true`.
fn number_of(options: &DynamicMessage, name: &str) -> i32 {
    let value = options.get_field_by_name(name);
    let number = value.and_then(|it| it.as_enum_number().or(it.as_bool().map(i32::from)));
    number.unwrap_or(0)
}

fn check_field(field: &Field, kind: &Kind, options: &DynamicMessage) -> Checked {
    use Kind::{Bytes, Fixed64, Int64, Message, Sfixed64, Sint64, String, Uint64};
    let is_packable =
        field.label() == Label::Repeated && !matches!(kind, String | Bytes | Message(_));
    let is_message = matches!(kind, Message(_)) && field.r#type() != Type::Group;
    let is_long = matches!(kind, Int64 | Uint64 | Sint64 | Fixed64 | Sfixed64);
    for (option, is_allowed) in [
        ("packed", is_packable),
        ("lazy", is_message),
        ("unverified_lazy", is_message),
        ("jstype", is_long),
    ] {
        let is_set = number_of(options, option) != 0;
        require(is_allowed || !is_set, Mistake::Option(option))?;
    }
    Ok(())
}

/// An entry belongs to the one field of its `parent` after which it is named.
fn check_map(field: &Field, kind: &Kind, parent: Option<&MessageDescriptor>) -> Checked {
    let Some(entry) = kind.as_message().filter(|it| it.is_map_entry()) else {
        return Ok(());
    };
    let is_own = field.label() == Label::Repeated
        && entry.parent_message().as_ref() == parent
        && entry.name() == camel_case(&format!("_{}_Entry", field.name()));
    require(is_own, Mistake::MapEntry)?;
    let value = entry.map_entry_value_field().kind();
    let first = value
        .as_enum()
        .and_then(|it| it.enum_descriptor_proto().value.first());
    require(first.is_none_or(|it| it.number() == 0), Mistake::FirstValue)
}
