//! Gives options one spelling, so that a file as people write it equals the text that a serializer makes from its
//! descriptor. In the package `shop`:
//!
//! ```text
//! (limits).most = 9.0, (limits).among = ["a"]    becomes    (shop.limits) = {among: "a", most: 9}
//! ```
//!
//! An option without a declaration keeps its name and its path.

use std::collections::HashMap;

use indexmap::IndexMap;

use super::link::{self, BUILT_IN};
use super::model::{Field, File, Label, package};
use super::options::{Assignment, Fields, Name, Value};
use crate::Result;

/// The ways of normalising whose results can be in the topic.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Dialect {
    /// What this registry stores.
    Stored,
    /// Confluent rounds to three decimals, leaves the paths into an undeclared option unsorted, and keeps a
    /// list of one item if that is the whole value of an option.
    Confluent,
    /// Release 0.1.17 sorted options, but kept their names, paths and numbers, and did not join `extend` blocks.
    SortedOnly,
}

pub(super) struct Normalizer<'a> {
    pub(super) dialect: Dialect,
    /// By full name.
    extensions: HashMap<String, &'a Field>,
    /// By the full name of their message, and their own.
    fields: HashMap<String, HashMap<&'a str, &'a Field>>,
}

impl<'a> Normalizer<'a> {
    pub(super) fn new(files: &'a [File], dialect: Dialect) -> Result<Self> {
        let mut normalizer = Self {
            dialect,
            extensions: HashMap::new(),
            fields: HashMap::new(),
        };
        if dialect == Dialect::SortedOnly {
            return Ok(normalizer);
        }
        let files = files.iter().chain(&*BUILT_IN);
        for file in files.clone() {
            normalizer.declare(&package(file), &file.extension);
        }
        for (name, declared) in link::messages(files)? {
            normalizer.declare(&name, &declared.message.extension);
            let fields = declared.message.field.iter().map(|it| (it.name(), it));
            normalizer.fields.insert(name, fields.collect());
        }
        Ok(normalizer)
    }

    fn declare(&mut self, scope: &str, extensions: &'a [Field]) {
        for field in extensions {
            let full_name = format!("{scope}.{}", field.name());
            self.extensions.entry(full_name).or_insert(field);
        }
    }

    /// The options of one declaration in the message or package `scope`.
    pub(super) fn options(&self, scope: &str, written: Vec<Assignment>) -> Vec<Assignment> {
        let mut options = Vec::new();
        let mut parts_of_messages = IndexMap::new();
        for Assignment { mut path, value } in written {
            let Some((name, field)) = self.extension(scope, &path[0]) else {
                let value = self.whole_value(scope, None, value);
                options.push(Assignment { path, value });
                continue;
            };
            if self.dialect == Dialect::Confluent {
                // It forgets which parts of a path are extensions.
                for part in &mut path {
                    *part = Name::Field(part.as_str().to_owned());
                }
            }
            let value = value.nested_in(path.split_off(1));
            if is_part_of_message(field, &value) {
                let (_, parts) = parts_of_messages.entry(name).or_insert((field, Vec::new()));
                parts.push(value);
            } else {
                let value = self.whole_value(scope, Some(field), value);
                options.push(Assignment {
                    path: vec![name],
                    value,
                });
            }
        }
        for (name, (field, parts)) in parts_of_messages {
            let value = self.message(scope, Some(field), parts);
            options.push(Assignment {
                path: vec![name],
                value,
            });
        }
        options.sort_by_cached_key(|option| match self.dialect {
            Dialect::Confluent => option.path[0].as_str().to_owned(),
            _ => Vec::from_iter(option.path.iter().map(Name::as_str)).join("."),
        });
        options
    }

    /// The qualified name and the declaration, if `name` is a known extension.
    fn extension(&self, scope: &str, name: &Name) -> Option<(Name, &'a Field)> {
        let Name::Extension(name) = name else {
            return None;
        };
        link::candidates(scope, name).find_map(|full_name| {
            let field = self.extensions.get(&full_name)?;
            Some((Name::Extension(full_name[1..].to_owned()), *field))
        })
    }

    fn whole_value(&self, scope: &str, field: Option<&Field>, value: Value) -> Value {
        let stays_list = self.dialect == Dialect::Confluent && matches!(value, Value::List(_));
        match self.value(scope, field, value) {
            value if stays_list => Value::List(value.into_items()),
            value => value,
        }
    }

    fn value(&self, scope: &str, field: Option<&Field>, value: Value) -> Value {
        let is_part = |item: &Value| field.is_some_and(|field| is_part_of_message(field, item));
        match value {
            Value::Literal(text) => Value::Literal(self.float(&text).unwrap_or(text)),
            Value::String(_) => value,
            Value::Message(_) => self.message(scope, field, vec![value]),
            Value::List(mut items) if items.len() == 1 => self.value(scope, field, items.remove(0)),
            Value::List(items) if !items.is_empty() && items.iter().all(is_part) => {
                self.message(scope, field, items)
            }
            Value::List(items) => {
                let items = items.into_iter().map(|item| self.value(scope, field, item));
                Value::List(items.collect())
            }
        }
    }

    /// Joins `parts`, which are messages, into the one value of `field`.
    fn message(&self, scope: &str, field: Option<&Field>, parts: Vec<Value>) -> Value {
        let declared = field.and_then(|field| self.fields.get(field.type_name()));
        let mut members = IndexMap::new();
        for part in parts {
            let Value::Message(fields) = part else {
                continue;
            };
            for (name, value) in *fields {
                let member = declared.and_then(|all| all.get(name.as_str())).copied();
                let (name, member) = match self.extension(scope, &name) {
                    Some((qualified, extension)) => (qualified, Some(extension)),
                    None => (name, member),
                };
                let (_, items) = members.entry(name).or_insert((member, Vec::new()));
                items.extend(value.into_items());
            }
        }
        let mut joined = Fields::new();
        for (name, (member, items)) in members {
            if !items.is_empty() || self.dialect == Dialect::SortedOnly {
                joined.insert(name, self.value(scope, member, Value::List(items)));
            }
        }
        joined.sort_by_cached_key(|name, _| name.as_key());
        Value::Message(joined.into())
    }

    /// The plain digits of a literal with a fraction or an exponent.
    fn float(&self, literal: &str) -> Option<String> {
        if literal.parse::<i128>().is_ok() {
            return None;
        }
        let number = literal.parse().ok().filter(|it: &f64| it.is_finite())?;
        match self.dialect {
            Dialect::Stored => Some(float_literal(number)),
            Dialect::Confluent => format!("{number:.3}").parse().ok().map(float_literal),
            Dialect::SortedOnly => None,
        }
    }
}

/// Whether `value` is merged with the other values of `field`, as Protobuf does for a single message.
fn is_part_of_message(field: &Field, value: &Value) -> bool {
    field.label() != Label::Repeated && matches!(value, Value::Message(_))
}

/// A whole number is written as an integer, unless no 64-bit integer has that value.
fn float_literal(number: f64) -> String {
    let is_negative_zero = number == 0.0 && number.is_sign_negative();
    if is_negative_zero || number.abs() >= i64::MAX as f64 {
        format!("{number:.1}")
    } else {
        number.to_string()
    }
}
