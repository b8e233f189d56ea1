//! Resolves type names. As in Confluent's registry, a schema sees the types of all its references
//! and of the built-in files, whatever it imports.

use super::*;

/// Each member repeats the full name of its scope, so one such name and their sum are limited.
pub(super) const MAX_NAME: usize = 512;
const MAX_NAMES: usize = 8 << 20;
const MAX_FILES: usize = 1100;

pub(super) static BUILT_IN: LazyLock<Vec<File>> = LazyLock::new(|| {
    let global = DescriptorPool::global();
    let mut files: Vec<_> = global.file_descriptor_protos().cloned().collect();
    files.retain(|it| it.name().starts_with("google/protobuf/"));
    for text in include_str!("built_in.txt").split("\npackage").skip(1) {
        let file = text::parse("-", &format!("syntax = 'proto3'; package{text}"));
        files.push(file.expect("the built-in files are valid"));
    }
    resolve(&mut files, &[]).expect("the built-in names are short");
    files
});

pub(super) type Messages<'a> = IndexMap<String, (&'a File, &'a Message)>;

/// The first declaration of each message by its full name, or an error if names are too long.
pub(super) fn messages<'a>(files: impl IntoIterator<Item = &'a File>) -> Result<Messages<'a>> {
    let (mut found, mut bytes) = (Messages::new(), 0);
    for file in files {
        let fields = file.extension.len() + file.service.iter().flat_map(|it| &it.method).count();
        let mut scopes = vec![(package(file), &file.message_type, &file.enum_type, fields)];
        while let Some((scope, messages, enums, fields)) = scopes.pop() {
            let values: usize = enums.iter().map(|it| 1 + it.value.len()).sum();
            bytes += scope.len() * (messages.len() + values + fields);
            if scope.len() > MAX_NAME || bytes > MAX_NAMES {
                return Err(format!("the full names in {scope:.100} are too long"));
            }
            for message in messages {
                let name = format!("{scope}.{}", message.name());
                found.entry(name.clone()).or_insert((file, message));
                let fields = message.field.len() + message.extension.len();
                scopes.push((name, &message.nested_type, &message.enum_type, fields));
            }
        }
    }
    Ok(found)
}

/// Calls `change` with each message and its full name, and with the file's top level as a message.
pub(super) fn change_scopes(file: &mut File, change: &mut dyn FnMut(&str, &mut Message)) {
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
        let nested = scope.nested_type.iter_mut();
        scopes.extend(nested.map(|it| (format!("{name}.{}", it.name()), it)));
    }
    exchange(file, &mut top);
}

/// The full names that `name` can stand for in `scope`, innermost first.
pub(super) fn candidates(scope: &str, name: &str) -> impl Iterator<Item = String> {
    let (scope, name) = name.strip_prefix('.').map_or((scope, name), |it| ("", it));
    let scopes = std::iter::successors(Some(scope), |it| Some(it.rsplit_once('.')?.0));
    scopes.map(move |scope| format!("{scope}.{name}"))
}

/// Qualifies the type names in `files`. Returns a complaint if the first file has an unknown one.
pub(super) fn resolve(files: &mut [File], built_in: &[File]) -> Result<Option<String>> {
    let all = files.iter().chain(built_in);
    let (messages, mut types) = (messages(all.clone())?, HashMap::new());
    types.extend(messages.keys().map(|it| (it.clone(), Type::Message)));
    let nested = messages.into_iter().map(|it| (it.0, &it.1.1.enum_type));
    for (scope, enums) in all.map(|it| (package(it), &it.enum_type)).chain(nested) {
        let names = enums.iter().map(|it| format!("{scope}.{}", it.name()));
        types.extend(names.map(|name| (name, Type::Enum)));
    }
    let mut unknown = None;
    for file in files.iter_mut().rev() {
        let (package, is_proto3) = (package(file), file.syntax() == "proto3");
        unknown = None;
        let mut qualify = |scope: &str, name: &mut Option<String>| {
            let name = name.as_mut()?;
            let Some(full_name) = candidates(scope, name).find(|it| types.contains_key(it)) else {
                unknown = Some(format!("unknown type {name} in the scope '{scope}'"));
                return None;
            };
            *name = full_name;
            Some(types[name] as i32)
        };
        change_scopes(file, &mut |name, scope| {
            for field in scope.field.iter_mut().chain(&mut scope.extension) {
                field.r#type = field.r#type.or(qualify(name, &mut field.type_name));
                qualify(name, &mut field.extendee);
            }
            // A record's path does not count the entries of fields that are written as `map<>`.
            scope.nested_type.sort_by_key(is_implicit);
            // Normalising puts negative values first, where proto3 demands zero.
            for it in scope.enum_type.iter_mut().filter(|_| is_proto3) {
                it.value.sort_by_key(|it| it.number() != 0);
            }
        });
        for method in file.service.iter_mut().flat_map(|it| &mut it.method) {
            qualify(&package, &mut method.input_type);
            qualify(&package, &mut method.output_type);
        }
    }
    Ok(unknown)
}

/// Hands `files` to prost-reflect. That panics if the well-known types are redefined, so they come
/// first. It also recurses along public imports, so each file imports one that exports all others.
pub(super) fn pool(files: &[File], notation: Notation) -> Result<DescriptorPool> {
    if files.len() > MAX_FILES {
        return Err(format!("the schema has more than {MAX_FILES} files"));
    }
    let (well_known, others) = BUILT_IN.split_at(BUILT_IN.partition_point(|it| it.name() != "-"));
    let mut files = [well_known, files, others].concat();
    let (mut exports, mut declared) = (File::default(), HashSet::new());
    for (index, file) in (0..).zip(&mut files) {
        exports.dependency.push(index.to_string());
        exports.public_dependency.push(index);
        (file.name, file.dependency) = (Some(index.to_string()), vec![String::new()]);
        (file.public_dependency, file.weak_dependency) = Default::default();
        (file.service, file.options) = Default::default();
        change_scopes(file, &mut |name, scope| {
            let mut is_first = |member: &str| declared.insert(format!("{name}.{member}"));
            scope.nested_type.retain(|it| is_first(it.name()));
            scope.enum_type.retain(|it| is_first(it.name()));
            scope.extension.retain(|it| is_first(it.name()));
            keep_only_encoding(scope, notation);
        });
    }
    files.push(exports);
    DescriptorPool::from_file_descriptor_set(types::FileDescriptorSet { file: files })
        .map_err(|cause| format!("the schema cannot describe records: {cause}"))
}

/// Removes what does not affect the encoding, since prost-reflect would refuse unknown options.
fn keep_only_encoding(message: &mut Message, notation: Notation) {
    let is_entry = notation == Notation::Json && map_entry(message).is_some();
    message.options.insert(Default::default()).map_entry = Some(is_entry);
    message.reserved_range.clear();
    let (oneofs, ranges) = (&mut message.oneof_decl, &mut message.extension_range);
    oneofs.iter_mut().for_each(|it| it.options = None);
    ranges.iter_mut().for_each(|it| it.options = None);
    for field in message.field.iter_mut().chain(&mut message.extension) {
        field.default_value = None;
        if let Some(it) = &mut field.options {
            it.packed = options::flag(&std::mem::take(&mut it.uninterpreted_option), "packed");
        }
    }
    for it in &mut message.enum_type {
        it.options.insert(Default::default()).allow_alias = Some(true);
        it.reserved_range.clear();
        it.value.iter_mut().for_each(|it| it.options = None);
    }
}
