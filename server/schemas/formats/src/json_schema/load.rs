//! Builds the graph of a schema, and so decides whether it is valid. As in Confluent, known keywords need values of the
//! right type, others are annotations, and definitions are read when they are referenced.

use std::collections::HashMap;

use indexmap::IndexMap;

use super::error::{Error, Fault};
use super::graph::{Id, Node, Operand, Rule};
use super::keywords::{Draft, Form, Keyword, Kind, Measure, Side, Type};
use super::patterns;
use super::references::{Index, Source, draft_named, pointer_step};
use super::values::{Digests, canonical};
use crate::json::{Json, Object};
use crate::{Import, Number, Origin, Result, Work};

pub(super) const MAX_SUBSCHEMAS: usize = 100_000;
/// Each subschema has its own copy of its path, so only the end of a long one is kept.
const MAX_PATH_CHARS: usize = 200;

/// The nodes, of which the first is the root. Constants and URIs are paid from `work`.
pub(super) fn load(
    root: &Json,
    imports: &[Import<'_>],
    origin: Origin,
    work: &mut Work,
) -> Result<Vec<Node>> {
    let root = Source::document(root, Draft::V7);
    let mut documents = Vec::new();
    for (name, text) in imports {
        let document = Json::parse(text).map_err(|it| it.in_reference(name))?;
        documents.push((*name, document));
    }
    let first = Found {
        source: root,
        path: "#".to_owned(),
        under: Keyword::Ref,
    };
    let mut loader = Loader {
        index: Index::new(root, &documents, work)?,
        found: IndexMap::from([(&raw const *root.json, first)]),
        origin,
        digests: Digests::default(),
        work,
        pattern_work: Work::default(),
    };
    let mut nodes = Vec::new();
    while let Some((_, next)) = loader.found.get_index_mut(nodes.len()) {
        let next = Found {
            path: std::mem::take(&mut next.path),
            ..*next
        };
        nodes.push(loader.node(next)?);
    }
    Ok(nodes)
}

/// A subschema before it is read.
struct Found<'a> {
    source: Source<'a>,
    path: String,
    /// The keyword that leads to it.
    under: Keyword,
}

impl<'a> Found<'a> {
    fn child(&self, json: &'a Json, under: Keyword, step: &str) -> Self {
        Self {
            source: Source {
                json,
                ..self.source
            },
            path: format!("{}/{under}{step}", self.path),
            under,
        }
    }
}

struct Loader<'a> {
    index: Index<'a>,
    /// In the order of their ids. They are read in turn, so no recursion is needed.
    found: IndexMap<*const Json, Found<'a>>,
    origin: Origin,
    digests: Digests,
    work: &'a mut Work,
    pattern_work: Work,
}

impl<'a> Loader<'a> {
    /// Returns the id that the subschema has, or will have once it is read.
    fn add(&mut self, mut found: Found<'a>) -> Result<Id, Fault> {
        if self.found.len() == MAX_SUBSCHEMAS {
            return Err(Fault::TooManySubschemas);
        }
        if let Some((start, _)) = found.path.char_indices().nth_back(MAX_PATH_CHARS) {
            found.path = format!("…{}", &found.path[start..]);
        }
        Ok(self.found.insert_full(found.source.json, found).0)
    }

    fn node(&mut self, found: Found<'a>) -> Result<Node> {
        let rules = match (found.source.json, found.under) {
            (Json::Object(object), _) => self.rules(&found, object)?,
            (Json::Bool(_), _) => Vec::new(),
            (names, Keyword::Dependencies | Keyword::DependentRequired) => {
                vec![self.rule(&found, Keyword::Required, names)?]
            }
            _ => return Err(Error::NotSchema { path: found.path }.into()),
        };
        let mut node = Node {
            path: found.path,
            draft: found.source.draft,
            kind: Kind::Any,
            cost: rules.iter().map(|rule| cost(&rule.operand)).sum(),
            rules,
        };
        node.kind = match (found.source.json, &node.kinds()[..]) {
            (Json::Bool(true), _) => Kind::True,
            (Json::Bool(false), _) => Kind::False,
            (Json::Object(_), []) => Kind::Any,
            (Json::Object(_), [only]) => *only,
            (Json::Object(_), _) => Kind::Mixed,
            _ => Kind::Names,
        };
        Ok(node)
    }

    fn rules(&mut self, holder: &Found<'a>, object: &'a Object) -> Result<Vec<Rule>> {
        let draft = holder.source.draft;
        let mut rules = Vec::new();
        for (name, value) in object {
            if let Some(keyword) = meaning(name, value, object, draft) {
                rules.push(self.rule(holder, keyword, value)?);
            }
        }
        let has = |keyword| rules.iter().any(|rule| rule.keyword == keyword);
        let min_contains = Keyword::Bound(Side::Min, Measure::Contains);
        if draft >= Draft::V2019 && has(Keyword::Contains) && !has(min_contains) {
            rules.push(Rule {
                keyword: min_contains,
                operand: Operand::Number(Number::from(1)),
            });
        }
        rules.shrink_to_fit();
        Ok(rules)
    }

    /// In a stored schema, a malformed keyword is kept as unusable.
    fn rule(&mut self, holder: &Found<'a>, keyword: Keyword, json: &'a Json) -> Result<Rule> {
        let operand = match self.operand(holder, keyword, json) {
            Ok(operand) => operand,
            Err(fault) if self.origin == Origin::New => {
                let path = holder.path.clone();
                return Err(Error::InvalidKeyword {
                    path,
                    keyword,
                    fault,
                }
                .into());
            }
            Err(_) if keyword.kind() == Kind::Any => Operand::Unread,
            Err(fault) => Operand::Unusable(fault),
        };
        Ok(Rule { keyword, operand })
    }

    fn operand(
        &mut self,
        holder: &Found<'a>,
        keyword: Keyword,
        json: &'a Json,
    ) -> Result<Operand, Fault> {
        let form = keyword.form(holder.source.draft);
        match (form, json) {
            (Form::String | Form::Anything, Json::String(text)) => {
                if keyword == Keyword::Pattern {
                    self.check_pattern(text)?;
                }
                Ok(Operand::Text(text.clone()))
            }
            (Form::Anything, _) => Ok(Operand::Unread),
            (Form::Boolean, Json::Bool(flag)) => Ok(Operand::Flag(*flag)),
            (Form::Number | Form::Integer, Json::Number(digits)) => match digits
                .parse::<Number>()?
            {
                number if form == Form::Integer && !number.is_integer() => Err(Fault::Form(form)),
                number if keyword == Keyword::MultipleOf && number.is_zero() => Err(Fault::Zero),
                number => Ok(Operand::Number(number)),
            },
            (Form::Strings, _) => {
                let names = json.as_strings().ok_or(Fault::Form(form))?;
                Ok(Operand::Set(names.into_iter().map(str::to_owned).collect()))
            }
            (Form::Types, Json::Array(names)) => distinct_types(names).map(Operand::Types),
            (Form::Types, name) => type_named(name).map(Operand::Type),
            (Form::Constant, _) => self.constants(std::slice::from_ref(json)),
            (Form::Constants, Json::Array(values)) => self.constants(values),
            (Form::Reference, Json::String(uri)) => self.reference(holder, uri),
            (Form::Schema, _) => self
                .add(holder.child(json, keyword, ""))
                .map(Operand::Schema),
            (Form::SchemaList, Json::Array(items)) => self.list(holder, keyword, items),
            (Form::SchemaMap, Json::Object(members)) => self.map(holder, keyword, members),
            _ => Err(Fault::Form(form)),
        }
    }

    fn constants(&mut self, values: &[Json]) -> Result<Operand, Fault> {
        let texts = values.iter().map(|value| canonical(value, self.work));
        Ok(Operand::Set(texts.collect::<Result<_, _>>()?))
    }

    fn reference(&mut self, holder: &Found<'a>, uri: &str) -> Result<Operand, Fault> {
        match self.index.resolve(holder.source.json, uri, self.work)? {
            Some(source) => {
                let target = Found {
                    source,
                    path: uri.escape_debug().to_string(),
                    under: Keyword::Ref,
                };
                self.add(target).map(Operand::Schema)
            }
            None if draft_named(uri).is_some() => Ok(Operand::Unusable(Fault::MetaSchema)),
            None => Err(Fault::Unresolved(uri.to_owned())),
        }
    }

    /// Equal items share a node, so that a comparison can count equal branches once.
    fn list(
        &mut self,
        holder: &Found<'a>,
        keyword: Keyword,
        items: &'a [Json],
    ) -> Result<Operand, Fault> {
        let mut distinct = HashMap::new();
        let mut ids = Vec::new();
        for (position, item) in items.iter().enumerate() {
            let first = *distinct.entry(self.digests.of(item)).or_insert(item);
            ids.push(self.add(holder.child(first, keyword, &format!("/{position}")))?);
        }
        Ok(Operand::List(ids))
    }

    fn map(
        &mut self,
        holder: &Found<'a>,
        keyword: Keyword,
        members: &'a Object,
    ) -> Result<Operand, Fault> {
        let mut ids = IndexMap::new();
        for (name, member) in members {
            if keyword == Keyword::PatternProperties {
                self.check_pattern(name)?;
            }
            let id = self.add(holder.child(member, keyword, &pointer_step(name)))?;
            ids.insert(name.clone(), id);
        }
        Ok(Operand::Map(ids))
    }

    fn check_pattern(&mut self, pattern: &str) -> Result<(), Fault> {
        match self.origin {
            Origin::New => patterns::check_syntax(pattern, &mut self.pattern_work)
                .map_err(|cause| Fault::Pattern(pattern.into(), cause)),
            Origin::Stored => Ok(()),
        }
    }
}

/// What a key of `schema` means in its draft; `None` if it has no effect.
fn meaning(name: &str, value: &Json, schema: &Object, draft: Draft) -> Option<Keyword> {
    match Keyword::named(name, draft)? {
        keyword @ (Keyword::Ref | Keyword::Default) => Some(keyword),
        _ if draft <= Draft::V7 && schema.contains_key("$ref") => None,
        Keyword::Items if draft <= Draft::V2019 && value.as_array().is_some() => {
            Some(Keyword::PrefixItems)
        }
        Keyword::Items if draft >= Draft::V2019 && schema.contains_key("prefixItems") => {
            Some(Keyword::AdditionalItems)
        }
        keyword => Some(keyword),
    }
}

fn type_named(name: &Json) -> Result<Type, Fault> {
    name.as_str()
        .and_then(Type::named)
        .ok_or_else(|| Fault::UnknownType(name.to_string().into()))
}

fn distinct_types(names: &[Json]) -> Result<Vec<Type>, Fault> {
    let mut types = Vec::new();
    for name in names {
        let named = type_named(name)?;
        if !types.contains(&named) {
            types.push(named);
        }
    }
    Ok(types)
}

fn cost(operand: &Operand) -> usize {
    match operand {
        Operand::Unread | Operand::Type(_) | Operand::Types(_) | Operand::Schema(_) => 0,
        Operand::Number(number) => number.steps(),
        Operand::Text(text) | Operand::Unusable(Fault::Unresolved(text)) => {
            Work::steps_for_names([text])
        }
        Operand::Flag(_) | Operand::Unusable(_) => 1,
        Operand::Set(names) => Work::steps_for_names(names),
        Operand::List(ids) => ids.len(),
        Operand::Map(members) => Work::steps_for_names(members.keys()),
    }
}
