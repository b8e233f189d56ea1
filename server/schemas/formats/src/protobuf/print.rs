//! Prints a file as Confluent's registry does, down to the white space, which the guid covers.

use std::cell::Cell;

use super::{types::EnumDescriptorProto as Enum, *};

/// Limits the sum of the texts of all messages, since each level of nesting indents them again.
const MAX_PRINTED: usize = 16 << 20;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    Written,
    /// Entry messages become `map<>`, unless that would change the path of a message after them.
    Descriptor,
    Normalized,
}

/// The options of any kind of declaration.
macro_rules! options {
    ($it:expr) => {
        $it.options.as_ref().map(|it| &it.uninterpreted_option[..])
    };
}
/// The first number of a range, and its text.
type Range = (i32, String);
type Options<'a> = Option<&'a [WrittenOption]>;

struct Printer<'a> {
    style: Style,
    file: &'a File,
    /// For the source path of each item, the position of the statement that it is part of.
    statements: HashMap<&'a [i32], usize>,
    printed: Cell<usize>,
    error: OnceLock<String>,
}

/// The messages of a file or a message.
struct Scope<'a> {
    /// The source path of the messages. Its numbers are those of the fields in `descriptor.proto`.
    path: Vec<i32>,
    /// A map or a group takes its message out, because it is printed with the field.
    all: Vec<Option<&'a Message>>,
    /// The indexes of the messages that may be taken.
    free: HashMap<&'a str, usize>,
}

pub(super) fn file(file: &File, style: Style) -> Result<String> {
    let mut locations = Vec::from_iter(file.source_code_info.iter().flat_map(|it| &it.location));
    locations.sort_by_key(|it| (it.span.get(..2), it.path.len()));
    let (mut statements, mut statement) = (HashMap::new(), 0);
    for (position, location) in locations.iter().enumerate() {
        // The path of `reserved` ends in a tag, and those of its items go on.
        if location.path.len() % 2 == 1 && location.path.last() > Some(&3) {
            statement = position;
        }
        statements.insert(&location.path[..], statement);
    }
    let printer = Printer {
        style,
        file,
        statements,
        printed: Cell::new(0),
        error: OnceLock::new(),
    };
    let text = printer.file(file);
    printer.error.into_inner().map_or(Ok(text), Err)
}

impl Printer<'_> {
    fn file(&self, file: &File) -> String {
        let (mut head, syntax) = (String::new(), file.syntax.as_deref().unwrap_or("proto2"));
        if !file.syntax().is_empty() || self.statements.contains_key(&[12][..]) {
            head += &format!("syntax = {syntax:?};\n");
        }
        let package = file.package.iter().filter(|it| !it.is_empty());
        head.extend(package.map(|it| format!("package {it};\n")));
        let public = file.public_dependency.iter().map(|it| (*it, "public "));
        let weak = file.weak_dependency.iter().map(|it| (*it, "weak "));
        let kinds: HashMap<_, _> = public.chain(weak).collect();
        let kinds = (0..).map(|index| *kinds.get(&index).unwrap_or(&""));
        let paths = file.dependency.iter().map(|it| quote(it.as_ref()));
        let mut imports = self.sorted(kinds.zip(paths), Clone::clone);
        imports.sort_by_key(|it| it.0);
        let import = |(kind, path)| format!("import {kind}{path};\n");
        let imports = String::from_iter(IndexSet::<_>::from_iter(imports).into_iter().map(import));
        let mut scope = self.scope(vec![4], &file.message_type);
        let extends = self.extends(&file.extension, &mut scope);
        let types = self.types(&scope, &file.enum_type, &[5]);
        let services = file.service.iter().map(|service| {
            let methods = service.method.iter().map(|it| self.method(it)).collect();
            let body = block(&[self.options(options!(service)), methods]);
            format!("service {} {body}\n", service.name())
        });
        let options = self.options(options!(file));
        let sections = [imports, options, types, extends, services.collect()];
        let sections = sections.iter().filter(|it| !it.is_empty());
        sections.fold(head, |text, section| text + "\n" + section)
    }

    /// Sorts only when normalising.
    fn sorted<T, K: Ord>(&self, items: impl IntoIterator<Item = T>, key: fn(&T) -> K) -> Vec<T> {
        let mut items = Vec::from_iter(items);
        if self.style == Style::Normalized {
            items.sort_by_key(key);
        }
        items
    }

    fn scope<'a>(&self, path: Vec<i32>, all: &'a [Message]) -> Scope<'a> {
        let last_plain = all.iter().rposition(|it| map_entry(it).is_none());
        let indexes = (0..all.len()).filter(|&index| match self.style {
            Style::Normalized => true,
            Style::Descriptor if Some(index) > last_plain => true,
            _ => is_implicit(&all[index]) || map_entry(&all[index]).is_none(),
        });
        let free = indexes.map(|index| (all[index].name(), index)).collect();
        let all = all.iter().map(Some).collect();
        Scope { path, all, free }
    }

    fn types(&self, scope: &Scope<'_>, enums: &[Enum], path: &[i32]) -> String {
        let all = scope.all.iter().zip(0..);
        let all = all.filter_map(|(&it, index)| Some((it?.name(), self.body(it?, scope, index))));
        let messages = all.map(|(name, body)| format!("message {name} {body}\n"));
        let print = |(it, index)| self.enumeration(it, &[path, &[index]].concat());
        messages.chain(enums.iter().zip(0..).map(print)).collect()
    }

    fn body(&self, message: &Message, parent: &Scope<'_>, index: usize) -> String {
        let path = |tag| [&parent.path[..], &[index as i32, tag]].concat();
        let scope = &mut self.scope(path(3), &message.nested_type);
        let mut members = IndexMap::<_, Vec<_>>::new();
        for field in self.sorted(&message.field, |it| it.number) {
            members.entry(oneof(field)).or_default().push(field);
        }
        let [fields, groups] = self.fields(members.shift_remove(&None).unwrap_or_default(), scope);
        let mut oneofs = String::new();
        for (index, members) in members {
            // Without a declaration the name is empty, and the text is refused when it is parsed.
            let oneof = index.and_then(|it| message.oneof_decl.get(it));
            let oneof = oneof.cloned().unwrap_or_default();
            let [fields, groups] = self.fields(members, scope);
            let body = block(&[self.options(options!(oneof)), fields, groups]);
            oneofs += &format!("oneof {} {body}\n", oneof.name());
        }
        let range = |start, end: i32| range(start, end.saturating_sub(1), (1 << 29) - 1);
        let numbers = message.reserved_range.iter();
        let numbers = numbers.map(|it| range(it.start(), it.end())).collect();
        let head = self.reserved([path(9), path(10)], numbers, &message.reserved_name);
        let ranges = self.sorted(&message.extension_range, |it| it.start);
        let ranges = String::from_iter(ranges.iter().map(|it| {
            let options = self.brackets(options!(it), Vec::new());
            format!("extensions {}{options};\n", range(it.start(), it.end()).1)
        }));
        let extends = self.extends(&message.extension, scope);
        let types = self.types(scope, &message.enum_type, &path(4));
        let rules = self.options(options!(message));
        let mut text = block(&[head, rules, fields, oneofs, groups, ranges, extends, types]);
        self.printed.set(self.printed.get() + text.len());
        if self.printed.get() > MAX_PRINTED && self.style != Style::Normalized {
            _ = self.error.set("the schema is too large to print".into());
            text.clear();
        }
        text
    }

    /// `paths` are those of the two lists. Items share a statement if they did in the source.
    fn reserved(&self, paths: [Vec<i32>; 2], ranges: Vec<Range>, names: &[String]) -> String {
        let names = names.iter().map(|it| (0, quote(it.as_ref()))).collect();
        let mut statements = BTreeMap::<_, Vec<_>>::new();
        for (path, items) in paths.iter().zip([ranges, names]) {
            for (index, (_, text)) in (0..).zip(self.sorted(items, Clone::clone)) {
                let position = self.statements.get(&[path, &[index][..]].concat()[..]);
                let position = position.copied().unwrap_or(statements.len());
                statements.entry(position).or_default().push(text);
            }
        }
        let print = |items: Vec<_>| format!("reserved {};\n", items.join(", "));
        statements.into_values().map(print).collect()
    }

    fn extends(&self, fields: &[Field], scope: &mut Scope<'_>) -> String {
        let runs = fields.chunk_by(|a, b| a.extendee == b.extendee);
        let mut body = |run: &[Field]| block(&self.fields(run.iter().collect(), scope));
        String::from_iter(runs.map(|it| format!("extend {} {}\n", it[0].extendee(), body(it))))
    }

    /// The text of the ordinary fields, and that of the groups.
    fn fields(&self, fields: Vec<&Field>, scope: &mut Scope<'_>) -> [String; 2] {
        let mut texts = [String::new(), String::new()];
        for field in self.sorted(fields, |it| it.number) {
            texts[usize::from(field.r#type() == Type::Group)] += &self.field(field, scope);
        }
        texts
    }

    fn field(&self, field: &Field, scope: &mut Scope<'_>) -> String {
        let (name, label, kind) = (field.name(), label(field, self.file), type_name(field));
        let default = field.default_value.iter().map(|it| match field.r#type() {
            Type::String => format!("default = {}", quote(it.as_ref())),
            Type::Bytes => format!("default = \"{it}\""),
            _ => format!("default = {it}"),
        });
        let json_name = field.json_name.iter();
        let json_name = json_name.map(|it| format!("json_name = {}", quote(it.as_ref())));
        let options = self.brackets(options!(field), default.chain(json_name).collect());
        let number = format!("{}{options}", field.number());
        let local = kind.rsplit('.').next().unwrap_or_default();
        if let Some(&index) = scope.free.get(local) {
            let message = &mut scope.all[index];
            if let Some(group) = message.take_if(|_| field.r#type() == Type::Group) {
                let body = self.body(group, scope, index);
                return format!("{label}group {local} = {number} {body}\n");
            }
            let is_map = local.eq_ignore_ascii_case(&(name.replace('_', "") + "Entry"));
            let is_map = is_map && label == "repeated " && field.extendee.is_none();
            if is_map && let Some(entry) = message.and_then(map_entry) {
                *message = None;
                let [key, value] = entry.each_ref().map(type_name);
                return format!("map<{key}, {value}> {name} = {number};\n");
            }
        }
        format!("{label}{kind} {name} = {number};\n")
    }

    fn enumeration(&self, it: &Enum, path: &[i32]) -> String {
        let paths = [4, 5].map(|tag| [path, &[tag]].concat());
        let ranges = it.reserved_range.iter();
        let all = Vec::from_iter(ranges.map(|it| range(it.start(), it.end(), i32::MAX)));
        let mut body = self.reserved(paths, all, &it.reserved_name) + &self.options(options!(it));
        for value in self.sorted(&it.value, |it| (it.number, it.name())) {
            let options = self.brackets(options!(value), Vec::new());
            body += &format!("{} = {}{options};\n", value.name(), value.number());
        }
        format!("enum {} {}\n", it.name(), block(&[body]))
    }

    fn method(&self, it: &types::MethodDescriptorProto) -> String {
        let side = |is_stream, name| format!("({}{name})", if is_stream { "stream " } else { "" });
        let input = side(it.client_streaming(), it.input_type());
        let output = side(it.server_streaming(), it.output_type());
        let body = block(&[self.options(options!(it))]);
        let text = format!("rpc {} {input} returns {output} {body}", it.name());
        format!("{};\n", text.trim_end_matches(" {}"))
    }

    fn assignments(&self, options: Options<'_>, more: Vec<String>) -> Vec<String> {
        let printed = options.into_iter().flatten().flat_map(|it| {
            let name = Vec::from_iter(options::parts(it)).join(".");
            let invalid = || format!("the option {name} is invalid or nested too deeply");
            let value = options::value(it).ok_or_else(|| self.error.set(invalid()));
            let normalize = self.style == Style::Normalized;
            value.map(|it| format!("{name} = {}", options::text(&it, normalize)))
        });
        let name = |it: &String| Some(it.split_once(' ')?.0.replace(['(', ')'], ""));
        self.sorted(printed.chain(more), name)
    }

    fn options(&self, options: Options<'_>) -> String {
        let all = self.assignments(options, Vec::new());
        all.iter().map(|it| format!("option {it};\n")).collect()
    }

    fn brackets(&self, options: Options<'_>, more: Vec<String>) -> String {
        match &self.assignments(options, more)[..] {
            [] => String::new(),
            [one] => format!(" [{one}]"),
            all => format!(" [{}]", indented(&all.join(",\n"))),
        }
    }
}

/// The label that is written before a field, if any, and a space.
pub(super) fn label(field: &Field, file: &File) -> &'static str {
    let is_proto3 = file.syntax() == "proto3";
    match field.label() {
        Label::Repeated => "repeated ",
        Label::Required => "required ",
        _ if field.proto3_optional() || (!is_proto3 && field.oneof_index.is_none()) => "optional ",
        _ => "",
    }
}

pub(super) fn type_name(field: &Field) -> String {
    match (field.type_name(), field.r#type.map(Type::try_from)) {
        ("", Some(Ok(scalar))) => scalar.as_str_name()["TYPE_".len()..].to_lowercase(),
        (name, _) => name.to_owned(),
    }
}

fn range(first: i32, last: i32, max: i32) -> Range {
    match last {
        _ if last == first => (first, first.to_string()),
        _ if last >= max => (first, format!("{first} to max")),
        _ => (first, format!("{first} to {last}")),
    }
}

pub(super) fn indented(text: &str) -> String {
    let lines = text.lines().flat_map(|line| ["\n  ", line]);
    lines.chain(["\n"]).collect()
}

fn block(sections: &[String]) -> String {
    let sections = sections.iter().filter(|it| !it.is_empty());
    format!("{{{}}}", String::from_iter(sections.map(|it| indented(it))))
}
