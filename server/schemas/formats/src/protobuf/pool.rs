//! Hands files to prost-reflect, without what it would refuse although Confluent's registry accepts it.

use std::collections::HashSet;
use std::sync::LazyLock;

use prost_reflect::prost_types::{FieldOptions, FileDescriptorSet};
use prost_reflect::{DescriptorPool, FieldDescriptor};

use super::error::{Error, Report};
use super::link::{self, BUILT_IN};
use super::model::{self, Field, File, Label, Message, Type};
use super::options::{self, WrittenOption, options_of};
use crate::Result;

const MAX_FILES: usize = 1100;

/// The standard options, and Confluent's.
pub(super) static BUILT_IN_OPTIONS: LazyLock<DescriptorPool> =
    LazyLock::new(|| build(&[], Purpose::Options).expect("the built-in files are valid"));

#[derive(Clone, Copy, PartialEq)]
enum Purpose {
    Records,
    /// A map is a list of entries, which keeps their order.
    Options,
}

pub(super) fn for_records(files: &[File]) -> Result<DescriptorPool> {
    build(files, Purpose::Records)
}

/// If `protoc` would refuse `files`, the options that they declare are kept as undeclared ones.
pub(super) fn for_options(files: &[File]) -> DescriptorPool {
    build(files, Purpose::Options).unwrap_or_else(|_| BUILT_IN_OPTIONS.clone())
}

/// Whether a record tells an absent field from one with the default value.
pub(super) fn has_presence(field: &FieldDescriptor) -> bool {
    field.supports_presence() && field.field_descriptor_proto().proto3_optional != Some(false)
}

/// prost-reflect panics if the well-known types are redefined, so they come first. It also recurses along public
/// imports, so each file imports a single one that exports all others.
fn build(files: &[File], purpose: Purpose) -> Result<DescriptorPool> {
    if files.len() > MAX_FILES {
        return Err(Error::TooManyFiles(MAX_FILES).into());
    }
    let (well_known, others) = BUILT_IN.split_at(BUILT_IN.partition_point(link::is_well_known));
    let mut files = [well_known, files, others].concat();
    if purpose == Purpose::Records {
        files[well_known.len()..].iter_mut().for_each(as_proto2);
    }
    let mut exports = File::default();
    let mut declared = HashSet::new();
    for (index, file) in (0..).zip(&mut files) {
        exports.dependency.push(index.to_string());
        exports.public_dependency.push(index);
        file.name = Some(index.to_string());
        file.dependency = vec![exports.name().to_owned()];
        file.public_dependency.clear();
        file.weak_dependency.clear();
        file.service.clear();
        file.options = None;
        model::change_scopes(file, |name, scope| {
            let mut is_first = |member: &str| declared.insert(format!("{name}.{member}"));
            scope.nested_type.retain(|it| is_first(it.name()));
            scope.enum_type.retain(|it| is_first(it.name()));
            scope.extension.retain(|it| is_first(it.name()));
            keep_only_encoding(scope, purpose);
        });
    }
    files.push(exports);
    DescriptorPool::from_file_descriptor_set(FileDescriptorSet { file: files })
        .map_err(|cause| Error::Unusable(Report::of(&cause)).into())
}

/// Removes what does not affect the encoding, since prost-reflect would refuse unknown options.
fn keep_only_encoding(message: &mut Message, purpose: Purpose) {
    let is_entry = purpose == Purpose::Records && model::map_entry(message).is_some();
    message.options.insert(Default::default()).map_entry = Some(is_entry);
    // A reserved name is to show that a field was removed. Without a reserved number, it may be a field's former name.
    if purpose == Purpose::Records && message.reserved_range.is_empty() {
        message.reserved_name.clear();
    }
    message.reserved_range.clear();
    for oneof in &mut message.oneof_decl {
        oneof.options = None;
    }
    for range in &mut message.extension_range {
        range.options = None;
    }
    for field in message.field.iter_mut().chain(&mut message.extension) {
        field.default_value = None;
        if let Some(options) = &mut field.options {
            options.uninterpreted_option.clear();
        }
    }
    for declared in &mut message.enum_type {
        declared.options.insert(Default::default()).allow_alias = Some(true);
        declared.reserved_range.clear();
        declared.value.iter_mut().for_each(|it| it.options = None);
    }
}

#[derive(Clone, Copy)]
enum Presence {
    Explicit,
    Implicit,
    Required,
}

/// How fields are encoded. The syntax decides that, or the features of an edition.
#[derive(Clone, Copy)]
struct Features {
    presence: Presence,
    is_packed: bool,
    /// Messages are encoded as groups.
    is_delimited: bool,
}

impl Features {
    const PROTO2: Self = Self {
        presence: Presence::Explicit,
        is_packed: false,
        is_delimited: false,
    };
    const PROTO3: Self = Self {
        presence: Presence::Implicit,
        is_packed: true,
        is_delimited: false,
    };

    fn overridden_by(self, written: &[WrittenOption]) -> Self {
        let feature = |name| options::feature(written, name);
        Self {
            presence: match feature("field_presence").as_deref() {
                Some("EXPLICIT") => Presence::Explicit,
                Some("IMPLICIT") => Presence::Implicit,
                Some("LEGACY_REQUIRED") => Presence::Required,
                _ => self.presence,
            },
            is_packed: match feature("repeated_field_encoding") {
                Some(encoding) => encoding == "PACKED",
                None => options::flag(written, "packed").unwrap_or(self.is_packed),
            },
            is_delimited: match feature("message_encoding") {
                Some(encoding) => encoding == "DELIMITED",
                None => self.is_delimited,
            },
        }
    }

    fn apply(self, field: &mut Field, belongs_to_map: bool) {
        let is_message = matches!(field.r#type(), Type::Message | Type::Group);
        if is_message && self.is_delimited && !belongs_to_map {
            field.set_type(Type::Group);
        }
        field.proto3_optional = None;
        match (field.label(), self.presence) {
            (Label::Repeated, _) => {
                field.options = Some(FieldOptions {
                    packed: Some(self.is_packed),
                    ..FieldOptions::default()
                });
            }
            (_, Presence::Required) => field.set_label(Label::Required),
            // proto2 cannot say this, so it is a mark that only `has_presence` reads.
            (_, Presence::Implicit) if !is_message && field.oneof_index.is_none() => {
                field.proto3_optional = Some(false);
            }
            _ => {}
        }
    }
}

/// Writes the encoding into each field. prost-reflect knows no editions, and refuses proto3 fields whose names differ
/// only in case or underscores.
fn as_proto2(file: &mut File) {
    let of_file = if model::is_proto3(file) {
        Features::PROTO3
    } else {
        Features::PROTO2.overridden_by(options_of!(file))
    };
    file.syntax = None;
    model::change_scopes(file, |name, scope| {
        let is_entry = model::map_entry(scope).is_some();
        let nested = scope.nested_type.iter();
        let entries = nested.filter(|it| model::map_entry(it).is_some());
        let entries: HashSet<_> = entries.map(|it| format!("{name}.{}", it.name())).collect();
        for field in scope.field.iter_mut().chain(&mut scope.extension) {
            let features = of_file.overridden_by(options_of!(field));
            features.apply(field, is_entry || entries.contains(field.type_name()));
        }
        separate_json_names(&mut scope.field);
        link::put_zero_first(scope);
    });
}

/// Of fields with one JSON name, such as `a_b` and `aB`, only the first keeps it. All have their own names too.
fn separate_json_names(fields: &mut [Field]) {
    let mut taken = HashSet::new();
    for field in fields {
        let json_name = field.json_name.clone();
        if !taken.insert(json_name.unwrap_or_else(|| camel_case(field.name()))) {
            field.json_name = Some(field.number().to_string());
        }
    }
}

pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut joined = String::from_iter(words.next());
    for mut letters in words.map(str::chars) {
        joined.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        joined.extend(letters);
    }
    joined
}
