//! The types of which a parsed schema consists.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};

use super::logical::Logical;
use crate::json::{Json, Object};

/// An index into a schema's nodes.
pub(super) type Id = usize;
pub(super) type Fields = IndexMap<String, Field>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

impl Primitive {
    /// In the order of declaration, so that `primitive as Id` is its node.
    pub(super) const ALL: [Self; 8] = [
        Self::Null,
        Self::Boolean,
        Self::Int,
        Self::Long,
        Self::Float,
        Self::Double,
        Self::Bytes,
        Self::String,
    ];

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
        }
    }
}

pub(super) enum Kind {
    /// A name whose definition the parser has not finished. No parsed schema has one.
    Undefined,
    Primitive(Primitive),
    Array(Id),
    Map(Id),
    Union(Vec<Id>),
    Record {
        fields: Fields,
        is_error: bool,
    },
    Enum(IndexSet<String>),
    Fixed(usize),
}

impl Kind {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Undefined => "undefined",
            Self::Primitive(primitive) => primitive.name(),
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record { is_error: true, .. } => "error",
            Self::Record { .. } => "record",
            Self::Enum(_) => "enum",
            Self::Fixed(_) => "fixed",
        }
    }
}

/// A type. It prints as what identifies it among the branches of a union: its full name, or its kind.
pub(super) struct Node {
    pub kind: Kind,
    pub logical: Option<Logical>,
    pub name: Option<Name>,
    pub aliases: Vec<Name>,
    pub doc: Option<String>,
    /// The other keys as they were sent: an enum's default, those of a logical type, and custom ones.
    pub properties: Object,
}

impl Node {
    pub(super) fn new(kind: Kind, properties: Object) -> Self {
        Self {
            logical: Logical::of(&kind, &properties),
            kind,
            name: None,
            aliases: Vec::new(),
            doc: None,
            properties,
        }
    }

    pub(super) fn is(&self, primitive: Primitive) -> bool {
        matches!(self.kind, Kind::Primitive(own) if own == primitive)
    }

    pub(super) fn is_floating_point(&self) -> bool {
        self.is(Primitive::Float) || self.is(Primitive::Double)
    }

    /// The symbol that an enum reads in place of those that it lacks.
    pub(super) fn default_symbol(&self) -> Option<&str> {
        self.properties.get("default")?.as_str()
    }
}

impl Display for Node {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => name.fmt(f),
            None => f.write_str(self.kind.name()),
        }
    }
}

pub(super) struct Field {
    pub id: Id,
    pub doc: Option<String>,
    pub default: Option<Json>,
    pub order: Order,
    pub aliases: IndexSet<String>,
    /// The custom keys as they were sent.
    pub properties: Object,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Ascending,
    Descending,
    Ignore,
}

/// It prints as the full name.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Name {
    pub short: String,
    /// Empty for the null namespace. Shared, since it is sent once for any number of names.
    pub space: Arc<str>,
}

impl Display for Name {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if !self.space.is_empty() {
            write!(f, "{}.", self.space)?;
        }
        f.write_str(&self.short)
    }
}
