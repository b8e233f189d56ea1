//! What a parsed file no longer shows directly: which messages are written within a field, and which reserved numbers
//! share a statement.

use std::collections::HashMap;

use super::Style;
use crate::protobuf::model::{self, Enum, Field, File, Label, Message, Type};

/// The numbers of fields in `descriptor.proto`. A source path alternates between them and indexes.
pub(super) mod tag {
    pub(crate) const FILE_MESSAGES: i32 = 4;
    pub(crate) const FILE_ENUMS: i32 = 5;
    pub(crate) const FILE_SYNTAX: i32 = 12;
    pub(crate) const NESTED_MESSAGES: i32 = 3;
    pub(crate) const NESTED_ENUMS: i32 = 4;
    /// The ranges, and the names.
    pub(crate) const MESSAGE_RESERVED: [i32; 2] = [9, 10];
    pub(crate) const ENUM_RESERVED: [i32; 2] = [4, 5];
}

/// For the source path of each item, the position of the statement that it is part of.
pub(super) fn statements(file: &File) -> HashMap<&[i32], usize> {
    let mut locations = Vec::from_iter(file.source_code_info.iter().flat_map(|it| &it.location));
    locations.sort_by_key(|location| (location.span.get(..2), location.path.len()));
    let mut statements = HashMap::new();
    let mut statement = 0;
    for (position, location) in locations.iter().enumerate() {
        // The path of a `reserved` statement ends in a tag, and those of its items go on.
        if let (_, [last]) = location.path.as_chunks::<2>()
            && (tag::MESSAGE_RESERVED.contains(last) || tag::ENUM_RESERVED.contains(last))
        {
            statement = position;
        }
        statements.insert(&location.path[..], statement);
    }
    statements
}

/// A file or a message, with the types that it declares.
pub(super) struct Scope<'a> {
    pub(super) full_name: String,
    pub(super) source_path: Vec<i32>,
    pub(super) messages: &'a [Message],
    pub(super) enums: &'a [Enum],
    /// The indexes of the messages that can be written within a field, by name.
    candidates: HashMap<&'a str, usize>,
    /// The map or group within which the message of an index is written.
    owners: HashMap<usize, &'a Field>,
}

impl<'a> Scope<'a> {
    pub(super) fn of_file(file: &'a File, style: Style<'_>) -> Self {
        let scope = Self {
            full_name: model::package(file),
            source_path: Vec::new(),
            messages: &file.message_type,
            enums: &file.enum_type,
            candidates: candidates(&file.message_type, style),
            owners: HashMap::new(),
        };
        scope.with_owners(file.extension.iter())
    }

    pub(super) fn of_message(&self, index: usize, style: Style<'_>) -> Self {
        let message = &self.messages[index];
        let scope = Self {
            full_name: format!("{}.{}", self.full_name, message.name()),
            source_path: self.path_to([tag::FILE_MESSAGES, tag::NESTED_MESSAGES], index),
            messages: &message.nested_type,
            enums: &message.enum_type,
            candidates: candidates(&message.nested_type, style),
            owners: HashMap::new(),
        };
        scope.with_owners(message.field.iter().chain(&message.extension))
    }

    pub(super) fn path_to_enum(&self, index: usize) -> Vec<i32> {
        self.path_to([tag::FILE_ENUMS, tag::NESTED_ENUMS], index)
    }

    fn path_to(&self, [in_file, in_message]: [i32; 2], index: usize) -> Vec<i32> {
        match &self.source_path[..] {
            [] => vec![in_file, index as i32],
            path => [path, &[in_message, index as i32]].concat(),
        }
    }

    fn with_owners(mut self, fields: impl Iterator<Item = &'a Field>) -> Self {
        for field in fields {
            if let Some(index) = self.candidate(field)
                && (field.r#type() == Type::Group || is_map(field, &self.messages[index]))
            {
                self.owners.entry(index).or_insert(field);
            }
        }
        self
    }

    fn candidate(&self, field: &Field) -> Option<usize> {
        let local_name = field.type_name().rsplit('.').next()?;
        self.candidates.get(local_name).copied()
    }

    /// The index of the message that is written within `field`.
    pub(super) fn owned_by(&self, field: &Field) -> Option<usize> {
        let index = self.candidate(field)?;
        std::ptr::eq(*self.owners.get(&index)?, field).then_some(index)
    }

    /// The indexes of the messages that are written by themselves.
    pub(super) fn unowned(&self) -> impl Iterator<Item = usize> {
        (0..self.messages.len()).filter(|index| !self.owners.contains_key(index))
    }
}

fn candidates<'a>(messages: &'a [Message], style: Style<'_>) -> HashMap<&'a str, usize> {
    let is_plain = |message| model::map_entry(message).is_none();
    let last_plain = messages.iter().rposition(is_plain);
    let indexes = (0..messages.len()).filter(|&index| match style {
        Style::Normalized(_) => true,
        Style::Descriptor if Some(index) > last_plain => true,
        _ => model::is_implicit_entry(&messages[index]) || is_plain(&messages[index]),
    });
    indexes.map(|it| (messages[it].name(), it)).collect()
}

fn is_map(field: &Field, entry: &Message) -> bool {
    let entry_name = field.name().replace('_', "") + "Entry";
    field.label() == Label::Repeated
        && field.extendee.is_none()
        && entry.name().eq_ignore_ascii_case(&entry_name)
        && model::map_entry(entry).is_some()
}
