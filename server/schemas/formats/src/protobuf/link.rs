//! Resolves type names. As in Confluent's registry, a schema sees the types of all its references
//! and of the built-in files, whatever it imports.

use std::collections::HashMap;
use std::sync::LazyLock;

use indexmap::IndexMap;
use prost_reflect::DescriptorPool;

use super::model::{self, File, Message, Type, package};
use super::{Error, text};
use crate::Result;

/// Each member repeats the full name of its scope, so one such name and their sum are limited.
pub(super) const MAX_NAME: usize = 512;
const MAX_NAMES: usize = 8 << 20;

/// The files in `google/protobuf`, and then the others that need no reference.
pub(super) static BUILT_IN: LazyLock<Vec<File>> = LazyLock::new(|| {
    let global = DescriptorPool::global();
    let mut files: Vec<_> = global.file_descriptor_protos().cloned().collect();
    files.retain(is_well_known);
    for text in include_str!("built_in.txt").split("\npackage").skip(1) {
        let file = text::parse("-", &format!("syntax = 'proto3'; package{text}"));
        files.push(file.expect("the built-in files are valid"));
    }
    let types = types(files.iter()).expect("the built-in names are short");
    for file in &mut files {
        qualify(file, &types);
    }
    files
});

pub(super) fn is_well_known(file: &File) -> bool {
    file.name().starts_with("google/protobuf/")
}

#[derive(Clone, Copy)]
pub(super) struct Declared<'a> {
    pub(super) file: &'a File,
    pub(super) message: &'a Message,
}

pub(super) type Messages<'a> = IndexMap<String, Declared<'a>>;

/// The first declaration of each message by its full name, or an error if names are too long.
pub(super) fn messages<'a>(files: impl IntoIterator<Item = &'a File>) -> Result<Messages<'a>> {
    let mut found = Messages::new();
    let mut name_bytes = 0;
    for file in files {
        let methods = file.service.iter().flat_map(|service| &service.method);
        let members = file.extension.len() + methods.count();
        let mut scopes = vec![(package(file), &file.message_type, &file.enum_type, members)];
        while let Some((scope, messages, enums, members)) = scopes.pop() {
            let symbols: usize = enums.iter().map(|it| 1 + it.value.len()).sum();
            name_bytes += scope.len() * (messages.len() + symbols + members);
            if scope.len() > MAX_NAME || name_bytes > MAX_NAMES {
                return Err(Error::LongNames(scope.into()).into());
            }
            for message in messages {
                let name = format!("{scope}.{}", message.name());
                let declared = Declared { file, message };
                found.entry(name.clone()).or_insert(declared);
                let members = message.field.len() + message.extension.len();
                scopes.push((name, &message.nested_type, &message.enum_type, members));
            }
        }
    }
    Ok(found)
}

/// The full names that `name` can stand for in `scope`, innermost first.
pub(super) fn candidates(scope: &str, name: &str) -> impl Iterator<Item = String> {
    let (scope, name) = match name.strip_prefix('.') {
        Some(absolute) => ("", absolute),
        None => (scope, name),
    };
    let scopes = std::iter::successors(Some(scope), |inner| Some(inner.rsplit_once('.')?.0));
    scopes.map(move |scope| format!("{scope}.{name}"))
}

/// Qualifies the type names in `files`. Returns a complaint if the first file has an unknown one.
pub(super) fn resolve(files: &mut [File]) -> Result<Option<Error>> {
    let types = types(files.iter().chain(&*BUILT_IN))?;
    for reference in &mut files[1..] {
        qualify(reference, &types);
    }
    Ok(qualify(&mut files[0], &types))
}

/// Whether each full name is that of a message or an enum.
fn types<'a>(files: impl Iterator<Item = &'a File> + Clone) -> Result<HashMap<String, Type>> {
    let mut types = HashMap::new();
    let mut scopes = Vec::from_iter(files.clone().map(|file| (package(file), &file.enum_type)));
    for (name, declared) in messages(files)? {
        types.insert(name.clone(), Type::Message);
        scopes.push((name, &declared.message.enum_type));
    }
    for (scope, enums) in scopes {
        for declared in enums {
            types.insert(format!("{scope}.{}", declared.name()), Type::Enum);
        }
    }
    Ok(types)
}

/// Unknown names stay as they are, and one of them is returned.
fn qualify(file: &mut File, types: &HashMap<String, Type>) -> Option<Error> {
    let mut unknown = None;
    let mut qualify_name = |scope: &str, name: &mut Option<String>| {
        let name = name.as_mut()?;
        let Some(full_name) = candidates(scope, name).find(|it| types.contains_key(it)) else {
            unknown = Some(Error::UnknownType {
                name: name.into(),
                scope: scope.into(),
            });
            return None;
        };
        *name = full_name;
        Some(types[name])
    };
    let is_proto3 = model::is_proto3(file);
    model::change_scopes(file, |scope_name, scope| {
        for field in scope.field.iter_mut().chain(&mut scope.extension) {
            let kind = qualify_name(scope_name, &mut field.type_name);
            field.r#type = field.r#type.or(kind.map(i32::from));
            qualify_name(scope_name, &mut field.extendee);
        }
        // A record's path does not count the entries of fields that are written as `map<>`.
        scope.nested_type.sort_by_key(model::is_implicit_entry);
        if is_proto3 {
            put_zero_first(scope);
        }
    });
    let package = package(file);
    for method in file.service.iter_mut().flat_map(|it| &mut it.method) {
        qualify_name(&package, &mut method.input_type);
        qualify_name(&package, &mut method.output_type);
    }
    unknown
}

/// An enum's first value is its default, but normalising has put negative values before zero.
pub(super) fn put_zero_first(scope: &mut Message) {
    for declared in &mut scope.enum_type {
        declared.value.sort_by_key(|value| value.number() != 0);
    }
}
