//! Which changes keep a new schema from reading the data of an old one. Messages are matched by name, and fields by
//! number. Every change is compatible, except those that [`Break`] and [`FieldBreak`] list.
//!
//! So `int32 a = 1` may become `bool b = 1`, which has the same number and [`Encoding`], but not `sint32 a = 1`.
//! The rules apply to the schema's own messages, and to those of its references that a field uses.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::{self, Display, Formatter};

use indexmap::IndexSet;

use super::link::{self, BUILT_IN, Declared, Messages};
use super::model::{self, Field, File, Label, Type};
use crate::{Result, Work};

const MAX_REASONS: usize = 20;
const STEPS_PER_MEMBER: usize = 10;

enum Break<'a> {
    PackageChanged {
        old: &'a str,
        new: &'a str,
    },
    MessageRemoved(&'a str),
    Field {
        message: &'a str,
        field: &'a Field,
        change: FieldBreak<'a>,
    },
}

enum FieldBreak<'a> {
    RequiredAdded,
    RequiredRemoved,
    /// The field has left a oneof that remains.
    RemovedFromOneof,
    /// Old data can have both this field and another member of its new oneof.
    JoinedInOneof,
    EncodingChanged {
        old: Member<'a>,
        new: Member<'a>,
    },
    /// A list of numbers may be packed, which a single number cannot read. Only written labels count.
    NumberRelabelled {
        old: Member<'a>,
        new: Member<'a>,
    },
}

/// Types can read each other if they have the same encoding.
#[derive(Clone, Copy, PartialEq)]
enum Encoding<'a> {
    Number(NumberEncoding),
    Bytes,
    /// The keys and values are compared as the fields of a message.
    Map,
    /// With its name within its package.
    Message(&'a str),
    Group(&'a str),
    /// A stored schema can use a type that it does not declare.
    Unknown(&'a str),
}

#[derive(Clone, Copy, PartialEq)]
enum NumberEncoding {
    Varint,
    ZigZag,
    Fixed32,
    Fixed64,
    Float,
    Double,
}

impl<'a> Encoding<'a> {
    fn of(field: &'a Field, messages: &Messages<'_>) -> Self {
        use NumberEncoding::{Double, Fixed32, Fixed64, Float, Varint, ZigZag};

        let full_name = field.type_name();
        if let Some(Declared { file, message }) = messages.get(full_name) {
            let name = &full_name[model::package(file).len()..];
            return match field.r#type() {
                Type::Group => Self::Group(name),
                _ if model::map_entry(message).is_some() => Self::Map,
                _ => Self::Message(name),
            };
        }
        match field.r#type() {
            _ if field.r#type.is_none() => Self::Unknown(full_name),
            Type::Message | Type::Group => Self::Unknown(full_name),
            Type::Int32 | Type::Int64 | Type::Uint32 | Type::Uint64 => Self::Number(Varint),
            Type::Bool | Type::Enum => Self::Number(Varint),
            Type::Sint32 | Type::Sint64 => Self::Number(ZigZag),
            Type::Fixed32 | Type::Sfixed32 => Self::Number(Fixed32),
            Type::Fixed64 | Type::Sfixed64 => Self::Number(Fixed64),
            Type::Float => Self::Number(Float),
            Type::Double => Self::Number(Double),
            Type::String | Type::Bytes => Self::Bytes,
        }
    }
}

/// What the rules need to know of a field.
#[derive(Clone, Copy)]
struct Member<'a> {
    field: &'a Field,
    label: Option<Label>,
    oneof: Option<&'a str>,
    encoding: Encoding<'a>,
}

/// A message's fields by number.
type Members<'a> = BTreeMap<i32, Member<'a>>;
type FieldBreaks<'a> = Vec<(&'a Field, FieldBreak<'a>)>;

fn members<'a>(Declared { file, message }: Declared<'a>, messages: &Messages<'_>) -> Members<'a> {
    let member = |field| Member {
        field,
        label: model::written_label(field, file),
        oneof: model::oneof(field).map(|index| message.oneof_decl[index].name()),
        encoding: Encoding::of(field, messages),
    };
    Members::from_iter(message.field.iter().map(|it| (it.number(), member(it))))
}

/// The fields that both messages have, each as the old and the new one.
fn kept<'a>(old: &Members<'a>, new: &Members<'a>) -> impl Iterator<Item = [Member<'a>; 2]> {
    old.iter()
        .filter_map(|(number, old)| Some([*old, *new.get(number)?]))
}

fn check_required<'a>(old: &Members<'a>, new: &Members<'a>, breaks: &mut FieldBreaks<'a>) {
    for (number, member) in new {
        let was_plain_field = old.get(number).is_some_and(|old| old.oneof.is_none());
        if member.label == Some(Label::Required) && !was_plain_field {
            breaks.push((member.field, FieldBreak::RequiredAdded));
        }
    }
    for (number, member) in old {
        if member.label == Some(Label::Required) && !new.contains_key(number) {
            breaks.push((member.field, FieldBreak::RequiredRemoved));
        }
    }
}

fn check_oneofs<'a>(old: &Members<'a>, new: &Members<'a>, breaks: &mut FieldBreaks<'a>) {
    /// Old data has at most one value from each source, so a new oneof may draw on only one.
    #[derive(Clone, Copy, PartialEq)]
    enum Source<'a> {
        Oneof(&'a str),
        Field(i32),
    }

    let new_oneofs: HashSet<_> = new.values().filter_map(|member| member.oneof).collect();
    let mut sources = HashMap::new();
    for (number, member) in old {
        let new_oneof = new.get(number).and_then(|new| new.oneof);
        let old_oneof_remains = member.oneof.is_some_and(|name| new_oneofs.contains(name));
        let source = member.oneof.map_or(Source::Field(*number), Source::Oneof);
        if old_oneof_remains && new_oneof != member.oneof {
            breaks.push((member.field, FieldBreak::RemovedFromOneof));
        } else if let Some(name) = new_oneof
            && *sources.entry(name).or_insert(source) != source
        {
            breaks.push((member.field, FieldBreak::JoinedInOneof));
        }
    }
}

fn check_types<'a>(old: &Members<'a>, new: &Members<'a>, breaks: &mut FieldBreaks<'a>) {
    for [old, new] in kept(old, new) {
        let is_relabelled = matches!((old.label, new.label), (Some(old), Some(new)) if old != new);
        if old.encoding != new.encoding {
            breaks.push((old.field, FieldBreak::EncodingChanged { old, new }));
        } else if is_relabelled && matches!(old.encoding, Encoding::Number(_)) {
            breaks.push((old.field, FieldBreak::NumberRelabelled { old, new }));
        }
    }
}

/// Some of the reasons why the files of `reader` cannot read data of those of `writer`.
pub(super) fn reasons(reader: &[File], writer: &[File], work: &mut Work) -> Result<Vec<String>> {
    let (old, new) = (writer[0].package(), reader[0].package());
    if old != new {
        return Ok(vec![Break::PackageChanged { old, new }.to_string()]);
    }
    let (old, new) = (Side::new(writer)?, Side::new(reader)?);
    work.spend(old.visible.len() + new.visible.len())?;
    let mut comparison = Comparison {
        old: &old,
        new: &new,
        pairs: IndexSet::new(),
        reasons: Vec::new(),
    };
    comparison.pair_own_messages();
    let mut compared = 0;
    while let Some(&pair) = comparison.pairs.get_index(compared) {
        comparison.compare(pair, work)?;
        compared += 1;
    }
    Ok(comparison.reasons)
}

/// The messages of one of the two schemas.
struct Side<'a> {
    own: Messages<'a>,
    /// With those of the references and the built-in files.
    visible: Messages<'a>,
}

impl<'a> Side<'a> {
    fn new(files: &'a [File]) -> Result<Self> {
        Ok(Self {
            own: link::messages(&files[..1])?,
            visible: link::messages(files.iter().chain(&*BUILT_IN))?,
        })
    }

    fn nested(&self, scope: &str, name: &str) -> Option<&str> {
        let (full_name, _) = self.visible.get_key_value(&format!("{scope}.{name}"))?;
        Some(full_name)
    }
}

struct Comparison<'a> {
    old: &'a Side<'a>,
    new: &'a Side<'a>,
    /// The old and the new full name of the messages to compare. Each pair is added once, which ends recursion.
    pairs: IndexSet<[&'a str; 2]>,
    reasons: Vec<String>,
}

impl<'a> Comparison<'a> {
    fn report(&mut self, found: &Break<'_>) {
        if self.reasons.len() < MAX_REASONS {
            self.reasons.push(found.to_string());
        }
    }

    /// The entry of a map is paired only through its field, which may be renamed or removed.
    fn pair_own_messages(&mut self) {
        for (name, declared) in &self.old.own {
            if model::map_entry(declared.message).is_none() {
                self.pairs.insert([name, name]);
                if !self.new.own.contains_key(name) {
                    self.report(&Break::MessageRemoved(name));
                }
            }
        }
    }

    fn pair_nested_messages(&mut self, [old_scope, new_scope]: [&str; 2], old: Declared<'_>) {
        for nested in &old.message.nested_type {
            if model::map_entry(nested).is_none()
                && let Some(old_name) = self.old.nested(old_scope, nested.name())
            {
                match self.new.nested(new_scope, nested.name()) {
                    Some(new_name) => _ = self.pairs.insert([old_name, new_name]),
                    None => self.report(&Break::MessageRemoved(old_name)),
                }
            }
        }
    }

    fn compare(
        &mut self,
        names @ [old_name, new_name]: [&'a str; 2],
        work: &mut Work,
    ) -> Result<()> {
        let (old_messages, new_messages) = (&self.old.visible, &self.new.visible);
        let Some((&old, &new)) = old_messages.get(old_name).zip(new_messages.get(new_name)) else {
            return Ok(());
        };
        let fields = old.message.field.len() + new.message.field.len();
        work.spend(STEPS_PER_MEMBER * (fields + old.message.nested_type.len()))?;
        if !self.old.own.contains_key(old_name) {
            self.pair_nested_messages(names, old);
        }
        let (old, new) = (members(old, old_messages), members(new, new_messages));
        for pair in kept(&old, &new).filter(|[old, new]| old.encoding == new.encoding) {
            self.pairs.insert(pair.map(|it| it.field.type_name()));
        }
        let mut breaks = Vec::new();
        check_required(&old, &new, &mut breaks);
        check_oneofs(&old, &new, &mut breaks);
        check_types(&old, &new, &mut breaks);
        for (field, change) in breaks {
            self.report(&Break::Field {
                message: old_name,
                field,
                change,
            });
        }
        Ok(())
    }
}

impl Display for Break<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::PackageChanged { old, new } => {
                write!(f, "the package changes from '{old}' to '{new}'")
            }
            Self::MessageRemoved(name) => write!(f, "the message {} is removed", &name[1..]),
            Self::Field {
                message,
                field,
                change,
            } => {
                let (name, number) = (field.name(), field.number());
                write!(f, "the field {}.{name} ({number}) {change}", &message[1..])
            }
        }
    }
}

impl Display for FieldBreak<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::RequiredAdded => f.write_str("is required, so it cannot be added"),
            Self::RequiredRemoved => f.write_str("is required, so it cannot be removed"),
            Self::RemovedFromOneof => f.write_str("is removed from its oneof"),
            Self::JoinedInOneof => f.write_str("now shares a oneof with another existing field"),
            Self::EncodingChanged { old, new } | Self::NumberRelabelled { old, new } => {
                write!(f, "changes from {old} to {new}")
            }
        }
    }
}

impl Display for Member<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let kind = crate::Excerpt::from(model::type_name(self.field));
        write!(f, "{}{kind}", model::label_prefix(self.label))
    }
}
