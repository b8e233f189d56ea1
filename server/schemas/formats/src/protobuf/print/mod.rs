//! Prints a file as Confluent's registry does, down to the white space, which the guid covers.

mod scope;

use std::collections::{BTreeMap, HashMap};

use indexmap::{IndexMap, IndexSet};
use prost_reflect::prost_types::{MethodDescriptorProto, ServiceDescriptorProto};

use super::Error;
use super::layout::Layout;
use super::model::{self, Field, File, Message, Type, type_name};
use super::normalize::{Dialect, Normalizer};
use super::options::{Assignment, Value, WrittenOption, options_of};
use super::tokens::quote;
use crate::{Limit, Result};
use scope::{Scope, tag};

const MAX_FIELD_NUMBER: i32 = (1 << 29) - 1;
/// A text may always be as long as a record of the topic, and grow by this factor beyond that.
const MAX_STORED_BYTES: usize = 1 << 20;
const MAX_GROWTH: usize = 10;

#[derive(Clone, Copy)]
pub(super) enum Style<'a> {
    Written,
    /// Entry messages become `map<>`, unless that would change the path of a message after them.
    Descriptor,
    /// Leaves out `extend`, `extensions` and custom options.
    WithoutExtensions,
    /// Sorts everything but messages, enums and services. All entry messages become `map<>`.
    Normalized(&'a Normalizer<'a>),
}

pub(super) fn file(file: &File, style: Style<'_>, max_bytes: usize) -> Result<String> {
    let printer = Printer {
        style,
        file,
        statements: scope::statements(file),
    };
    let mut out = Layout::new(max_bytes);
    printer.file(&mut out)?;
    Ok(out.finish())
}

/// Prints what was parsed from `sent_bytes`. The limit is a property of the schema, and not of the free memory.
pub(super) fn in_proportion(parsed: &File, style: Style<'_>, sent_bytes: usize) -> Result<String> {
    let text = file(parsed, style, MAX_STORED_BYTES + MAX_GROWTH * sent_bytes);
    text.map_err(|error| match error.limit() {
        Some(Limit::Output(_)) => Error::TooLarge.into(),
        _ => error,
    })
}

/// Prints the first of `files`, whose type names are resolved.
pub(super) fn normalized(files: &[File], dialect: Dialect, max_bytes: usize) -> Result<String> {
    let normalizer = Normalizer::new(files, dialect)?;
    file(&files[0], Style::Normalized(&normalizer), max_bytes)
}

/// In the order in which they are printed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Import {
    Plain,
    Public,
    Weak,
}

/// A range of numbers, or a reserved name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Item {
    first: Option<i32>,
    text: String,
}

impl Item {
    fn range(first: i32, last: i32, max: i32) -> Self {
        let text = match last {
            _ if last == first => first.to_string(),
            _ if last >= max => format!("{first} to max"),
            _ => format!("{first} to {last}"),
        };
        let first = Some(first);
        Self { first, text }
    }

    /// Unlike an enum's ranges, those of fields exclude their end.
    fn fields(start: i32, end: i32) -> Self {
        Self::range(start, end.saturating_sub(1), MAX_FIELD_NUMBER)
    }

    fn name(name: &str) -> Self {
        let text = quote(name.as_bytes());
        Self { first: None, text }
    }
}

struct Printer<'a> {
    style: Style<'a>,
    file: &'a File,
    statements: HashMap<&'a [i32], usize>,
}

impl Printer<'_> {
    /// Sorts only when normalising.
    fn sorted<T, K: Ord>(&self, items: impl IntoIterator<Item = T>, key: fn(&T) -> K) -> Vec<T> {
        let mut items = Vec::from_iter(items);
        if let Style::Normalized(_) = self.style {
            items.sort_by_key(key);
        }
        items
    }

    fn file(&self, out: &mut Layout) -> Result<()> {
        let file = self.file;
        let scope = &Scope::of_file(file, self.style);
        // Only the source shows whether proto2 was declared.
        if !file.syntax().is_empty() || self.statements.contains_key(&[tag::FILE_SYNTAX][..]) {
            let syntax = file.syntax.as_deref().unwrap_or("proto2");
            writeln!(out, "syntax = {syntax:?};")?;
        }
        if !file.package().is_empty() {
            writeln!(out, "package {};", file.package())?;
        }
        out.separate();
        self.imports(out)?;
        out.separate();
        self.option_statements(out, scope, options_of!(file))?;
        out.separate();
        self.types(out, scope)?;
        out.separate();
        self.extends(out, scope, &file.extension)?;
        out.separate();
        let mut services = file.service.iter();
        services.try_for_each(|service| self.service(out, scope, service))
    }

    fn imports(&self, out: &mut Layout) -> Result<()> {
        let file = self.file;
        let public = file.public_dependency.iter().map(|it| (it, Import::Public));
        let weak = file.weak_dependency.iter().map(|it| (it, Import::Weak));
        let kinds: HashMap<_, _> = public.chain(weak).collect();
        let imports = (0..).zip(&file.dependency).map(|(index, path)| {
            let kind = kinds.get(&index).copied().unwrap_or(Import::Plain);
            (kind, quote(path.as_bytes()))
        });
        let mut imports = self.sorted(imports, Clone::clone);
        imports.sort_by_key(|(kind, _)| *kind);
        for (kind, path) in IndexSet::<_>::from_iter(imports) {
            match kind {
                Import::Plain => writeln!(out, "import {path};")?,
                Import::Public => writeln!(out, "import public {path};")?,
                Import::Weak => writeln!(out, "import weak {path};")?,
            }
        }
        Ok(())
    }

    fn types(&self, out: &mut Layout, scope: &Scope<'_>) -> Result<()> {
        for index in scope.unowned() {
            write!(out, "message {}", scope.messages[index].name())?;
            self.message_body(out, scope, index)?;
        }
        (0..scope.enums.len()).try_for_each(|index| self.enumeration(out, scope, index))
    }

    fn message_body(&self, out: &mut Layout, parent: &Scope<'_>, index: usize) -> Result<()> {
        let message = &parent.messages[index];
        let scope = &parent.of_message(index, self.style);
        let mut fields = Vec::new();
        let mut oneofs = IndexMap::<_, Vec<_>>::new();
        for field in self.sorted(&message.field, |field| field.number) {
            match model::oneof(field) {
                Some(index) => oneofs.entry(index).or_default().push(field),
                None => fields.push(field),
            }
        }
        let ranges = message.reserved_range.iter();
        let reserved = [
            Vec::from_iter(ranges.map(|it| Item::fields(it.start(), it.end()))),
            Vec::from_iter(message.reserved_name.iter().map(|it| Item::name(it))),
        ];
        out.push(" {")?;
        out.section(|out| self.reserved(out, &scope.source_path, tag::MESSAGE_RESERVED, reserved))?;
        out.section(|out| self.option_statements(out, scope, options_of!(message)))?;
        out.section(|out| self.plain_fields(out, scope, &fields))?;
        out.section(|out| self.oneofs(out, scope, message, oneofs))?;
        out.section(|out| self.groups(out, scope, &fields))?;
        out.section(|out| self.extension_ranges(out, scope, message))?;
        out.section(|out| self.extends(out, scope, &message.extension))?;
        out.section(|out| self.types(out, scope))?;
        out.push("}\n")
    }

    /// `lists` has the ranges and the names. Items share a statement if they did in the source.
    fn reserved(
        &self,
        out: &mut Layout,
        path: &[i32],
        tags: [i32; 2],
        lists: [Vec<Item>; 2],
    ) -> Result<()> {
        let mut statements = BTreeMap::<_, Vec<_>>::new();
        for (tag, items) in tags.into_iter().zip(lists) {
            for (index, item) in (0..).zip(self.sorted(items, Item::clone)) {
                let in_source = self.statements.get(&[path, &[tag, index]].concat()[..]);
                let position = in_source.copied().unwrap_or(statements.len());
                statements.entry(position).or_default().push(item.text);
            }
        }
        for items in statements.values() {
            writeln!(out, "reserved {};", items.join(", "))?;
        }
        Ok(())
    }

    fn oneofs(
        &self,
        out: &mut Layout,
        scope: &Scope<'_>,
        message: &Message,
        members: IndexMap<usize, Vec<&Field>>,
    ) -> Result<()> {
        for (index, fields) in members {
            // Without a declaration the name is empty, and the text is refused when it is parsed.
            let oneof = message.oneof_decl.get(index).cloned().unwrap_or_default();
            write!(out, "oneof {} {{", oneof.name())?;
            out.section(|out| self.option_statements(out, scope, options_of!(oneof)))?;
            out.section(|out| self.plain_fields(out, scope, &fields))?;
            out.section(|out| self.groups(out, scope, &fields))?;
            out.push("}\n")?;
        }
        Ok(())
    }

    fn extension_ranges(&self, out: &mut Layout, scope: &Scope<'_>, of: &Message) -> Result<()> {
        if let Style::WithoutExtensions = self.style {
            return Ok(());
        }
        for range in self.sorted(&of.extension_range, |range| range.start) {
            let numbers = Item::fields(range.start(), range.end());
            write!(out, "extensions {}", numbers.text)?;
            brackets(out, &self.options(scope, options_of!(range), Vec::new())?)?;
            out.push(";\n")?;
        }
        Ok(())
    }

    fn extends(&self, out: &mut Layout, scope: &Scope<'_>, extensions: &[Field]) -> Result<()> {
        let extensions = match self.style {
            Style::WithoutExtensions => Vec::new(),
            Style::Normalized(normalizer) if normalizer.dialect != Dialect::SortedOnly => {
                model::by_extendee(extensions)
            }
            _ => extensions.iter().collect(),
        };
        for block in extensions.chunk_by(|a, b| a.extendee == b.extendee) {
            let fields = self.sorted(block.iter().copied(), |field| field.number);
            write!(out, "extend {} {{", block[0].extendee())?;
            out.section(|out| self.plain_fields(out, scope, &fields))?;
            out.section(|out| self.groups(out, scope, &fields))?;
            out.push("}\n")?;
        }
        Ok(())
    }

    fn plain_fields(&self, out: &mut Layout, scope: &Scope<'_>, fields: &[&Field]) -> Result<()> {
        let mut plain = fields.iter().filter(|field| field.r#type() != Type::Group);
        plain.try_for_each(|field| self.field(out, scope, field))
    }

    fn groups(&self, out: &mut Layout, scope: &Scope<'_>, fields: &[&Field]) -> Result<()> {
        let mut groups = fields.iter().filter(|field| field.r#type() == Type::Group);
        groups.try_for_each(|field| self.field(out, scope, field))
    }

    fn field(&self, out: &mut Layout, scope: &Scope<'_>, field: &Field) -> Result<()> {
        let name = field.name();
        let label = model::label_prefix(model::written_label(field, self.file));
        let owned = scope.owned_by(field);
        let group = owned.filter(|_| field.r#type() == Type::Group);
        let entry = owned.and_then(|index| model::map_entry(&scope.messages[index]));
        if let Some(index) = group {
            write!(out, "{label}group {}", scope.messages[index].name())?;
        } else if let Some([key, value]) = entry {
            write!(out, "map<{}, {}> {name}", type_name(key), type_name(value))?;
        } else {
            write!(out, "{label}{} {name}", type_name(field))?;
        }
        write!(out, " = {}", field.number())?;
        let options = self.options(scope, options_of!(field), pseudo_options(field))?;
        brackets(out, &options)?;
        match group {
            Some(index) => self.message_body(out, scope, index),
            None => out.push(";\n"),
        }
    }

    fn enumeration(&self, out: &mut Layout, scope: &Scope<'_>, index: usize) -> Result<()> {
        let declared = &scope.enums[index];
        let path = scope.path_to_enum(index);
        let ranges = declared.reserved_range.iter();
        let reserved = [
            Vec::from_iter(ranges.map(|it| Item::range(it.start(), it.end(), i32::MAX))),
            Vec::from_iter(declared.reserved_name.iter().map(|it| Item::name(it))),
        ];
        write!(out, "enum {} {{", declared.name())?;
        out.section(|out| {
            self.reserved(out, &path, tag::ENUM_RESERVED, reserved)?;
            self.option_statements(out, scope, options_of!(declared))?;
            for value in self.sorted(&declared.value, |value| (value.number, value.name())) {
                write!(out, "{} = {}", value.name(), value.number())?;
                brackets(out, &self.options(scope, options_of!(value), Vec::new())?)?;
                out.push(";\n")?;
            }
            Ok(())
        })?;
        out.push("}\n")
    }

    fn service(
        &self,
        out: &mut Layout,
        scope: &Scope<'_>,
        service: &ServiceDescriptorProto,
    ) -> Result<()> {
        let mut methods = service.method.iter();
        write!(out, "service {} {{", service.name())?;
        out.section(|out| self.option_statements(out, scope, options_of!(service)))?;
        out.section(|out| methods.try_for_each(|method| self.method(out, scope, method)))?;
        out.push("}\n")
    }

    fn method(
        &self,
        out: &mut Layout,
        scope: &Scope<'_>,
        method: &MethodDescriptorProto,
    ) -> Result<()> {
        let side = |is_stream, name| format!("({}{name})", if is_stream { "stream " } else { "" });
        let input = side(method.client_streaming(), method.input_type());
        let output = side(method.server_streaming(), method.output_type());
        write!(out, "rpc {} {input} returns {output}", method.name())?;
        let options = self.options(scope, options_of!(method), Vec::new())?;
        if !options.is_empty() {
            out.push(" {")?;
            out.section(|out| statements(out, &options))?;
            out.push("}")?;
        }
        out.push(";\n")
    }

    fn option_statements(
        &self,
        out: &mut Layout,
        scope: &Scope<'_>,
        written: &[WrittenOption],
    ) -> Result<()> {
        statements(out, &self.options(scope, written, Vec::new())?)
    }

    /// The options to print in this style.
    fn options(
        &self,
        scope: &Scope<'_>,
        written: &[WrittenOption],
        pseudo_options: Vec<Assignment>,
    ) -> Result<Vec<Assignment>> {
        let mut options = Result::<Vec<_>>::from_iter(written.iter().map(Assignment::read))?;
        options.extend(pseudo_options);
        match self.style {
            Style::Normalized(normalizer) => {
                options = normalizer.options(&scope.full_name, options)
            }
            Style::WithoutExtensions => options.retain(|option| !option.path[0].is_custom()),
            Style::Written | Style::Descriptor => {}
        }
        Ok(options)
    }
}

/// The properties of a field that are written like options.
fn pseudo_options(field: &Field) -> Vec<Assignment> {
    let mut options = Vec::new();
    if let Some(text) = field.default_value.clone() {
        let value = match field.r#type() {
            Type::String => Value::String(text.into_bytes()),
            // These are escaped already.
            Type::Bytes => Value::Literal(format!("\"{text}\"")),
            Type::Float | Type::Double if is_oversized_integer(&text) => {
                Value::Literal(text + ".0")
            }
            _ => Value::Literal(text),
        };
        options.push(Assignment::standard("default", value));
    }
    if let Some(name) = field.json_name.clone() {
        let value = Value::String(name.into_bytes());
        options.push(Assignment::standard("json_name", value));
    }
    options
}

/// The parser writes `1e30` with all its digits, and would not read that again.
fn is_oversized_integer(text: &str) -> bool {
    let digits = text.trim_start_matches('-');
    digits.bytes().all(|byte| byte.is_ascii_digit()) && digits.parse::<u64>().is_err()
}

fn statements(out: &mut Layout, options: &[Assignment]) -> Result<()> {
    for option in options {
        out.push("option ")?;
        option.print(out)?;
        out.push(";\n")?;
    }
    Ok(())
}

fn brackets(out: &mut Layout, options: &[Assignment]) -> Result<()> {
    match options {
        [] => Ok(()),
        [single] => {
            out.push(" [")?;
            single.print(out)?;
            out.push("]")
        }
        _ => out.list([" [", "]"], options, Assignment::print),
    }
}
