//! The loaded form of a schema: a list of subschemas that refer to each other by index, so that cycles cost nothing.

use indexmap::{IndexMap, IndexSet};

use super::error::Fault;
use super::keywords::{Draft, Keyword, Kind, Type};
use crate::Number;

/// An index into the list of subschemas, of which the first is the root.
pub(super) type Id = usize;

pub(super) struct Node {
    /// For messages, such as `#/properties/name`.
    pub path: String,
    pub draft: Draft,
    pub kind: Kind,
    pub rules: Vec<Rule>,
    /// The steps of work that reading the rules takes.
    pub cost: usize,
}

pub(super) struct Rule {
    pub keyword: Keyword,
    pub operand: Operand,
}

/// The value of a keyword.
pub(super) enum Operand {
    /// That of an annotation, which no rule reads.
    Unread,
    Flag(bool),
    Number(Number),
    Text(String),
    Type(Type),
    Types(Vec<Type>),
    /// Property names, or the canonical texts of constants.
    Set(IndexSet<String>),
    Schema(Id),
    List(Vec<Id>),
    Map(IndexMap<String, Id>),
    Unusable(Fault),
}

impl Rule {
    pub(super) fn kind(&self) -> Kind {
        match self.operand {
            Operand::Type(only) => Kind::Type(only),
            Operand::Unusable(_) => Kind::Unusable,
            _ => self.keyword.kind(),
        }
    }
}

impl Node {
    pub(super) fn get(&self, keyword: Keyword) -> Option<&Operand> {
        let rule = self.rules.iter().find(|rule| rule.keyword == keyword)?;
        Some(&rule.operand)
    }

    pub(super) fn types(&self) -> &[Type] {
        match self.get(Keyword::Type) {
            Some(Operand::Type(only)) => std::slice::from_ref(only),
            Some(Operand::Types(types)) => types,
            _ => &[],
        }
    }

    /// The distinct kinds of the rules. Those for a type that `type` names belong to `type`.
    pub(super) fn kinds(&self) -> Vec<Kind> {
        let types = self.types();
        let mut kinds = Vec::new();
        for rule in &self.rules {
            let is_separate = match rule.keyword.kind() {
                _ if rule.kind() == Kind::Unusable => true,
                Kind::Any => false,
                Kind::Type(Type::Number) if types.contains(&Type::Integer) => false,
                Kind::Type(constrained) => !types.contains(&constrained),
                _ => true,
            };
            if is_separate && !kinds.contains(&rule.kind()) {
                kinds.push(rule.kind());
            }
        }
        kinds
    }
}

/// A subschema, or those of its rules that are of one kind.
#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    nodes: &'a [Node],
    pub node: &'a Node,
    pub kind: Kind,
}

impl<'a> Part<'a> {
    pub(super) fn root(nodes: &'a [Node]) -> Self {
        Self {
            nodes,
            node: &nodes[0],
            kind: nodes[0].kind,
        }
    }

    /// Another subschema of the same schema.
    pub(super) fn at(self, id: Id) -> Self {
        let node = &self.nodes[id];
        Self {
            node,
            kind: node.kind,
            ..self
        }
    }

    pub(super) fn only(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    /// Follows one reference, if this part is nothing else.
    pub(super) fn target(self) -> Self {
        match self.kind {
            Kind::Reference => self.schema(Keyword::Ref).unwrap_or(self),
            _ => self,
        }
    }

    pub(super) fn allows_anything(self) -> bool {
        matches!(self.kind, Kind::Any | Kind::True)
    }

    pub(super) fn has(self, keyword: Keyword) -> bool {
        self.node.get(keyword).is_some()
    }

    pub(super) fn requires(self, property: &str) -> bool {
        matches!(self.node.get(Keyword::Required), Some(Operand::Set(names)) if names.contains(property))
    }

    pub(super) fn number(self, keyword: Keyword) -> Option<&'a Number> {
        match self.node.get(keyword)? {
            Operand::Number(number) => Some(number),
            _ => None,
        }
    }

    pub(super) fn schema(self, keyword: Keyword) -> Option<Self> {
        match self.node.get(keyword)? {
            Operand::Schema(id) => Some(self.at(*id)),
            _ => None,
        }
    }

    pub(super) fn list(self, keyword: Keyword) -> &'a [Id] {
        match self.node.get(keyword) {
            Some(Operand::List(ids)) => ids,
            _ => &[],
        }
    }

    pub(super) fn member(self, keyword: Keyword, name: &str) -> Option<Self> {
        Some(self.at(*self.map(keyword)?.get(name)?))
    }

    pub(super) fn members(self, keyword: Keyword) -> impl Iterator<Item = (&'a str, Self)> {
        let entries = self.map(keyword).into_iter().flatten();
        entries.map(move |(name, id)| (name.as_str(), self.at(*id)))
    }

    fn map(self, keyword: Keyword) -> Option<&'a IndexMap<String, Id>> {
        match self.node.get(keyword)? {
            Operand::Map(members) => Some(members),
            _ => None,
        }
    }
}
