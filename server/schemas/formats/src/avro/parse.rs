//! Reads and validates a schema. As in Java, a name may be used before its definition.

use std::{iter::zip, sync::Arc};

use indexmap::{IndexMap, IndexSet};

use super::{Field, Id, Kind, Name, Node, PRIMITIVES, Schema, is_double, within};
use crate::{Import, Origin, json::Json, json::Object};
type Result<T> = crate::Result<T, String>;

/// A namespace is written once, but hashed for each name in it.
const MAX_NAME_BYTES: usize = 1000;
/// A name that awaits its definition takes a few bytes of text, but a whole node of memory.
const MAX_UNDEFINED: usize = 10_000;

impl Schema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self> {
        let json = Json::parse(text)?;
        let (mut parser, mut referenced) = (Parser::default(), Vec::new());
        for keyword in PRIMITIVES {
            parser.add(keyword, Kind::Primitive, &Json::Null);
        }
        for (name, text) in imports {
            let root = Json::parse(text)
                .map_err(String::from)
                .and_then(|it| parser.document(&it));
            referenced.push(root.map_err(|it| format!("in the reference `{name:.100}`: {it}"))?);
        }
        parser.is_new = origin == Origin::New;
        let schema = Self {
            first_own: parser.nodes.len(),
            root: parser.document(&json)?,
            nodes: parser.nodes,
            referenced,
        };
        // A type is printed at its first use, so one that is defined later or in a reference can deepen the nesting.
        if parser.has_forward_reference || !imports.is_empty() {
            Json::parse(&schema.print(&schema.referenced, false)?)?;
        }
        if parser.is_new {
            schema.check_defaults()?;
        }
        Ok(schema)
    }
}

#[derive(Default)]
struct Parser {
    nodes: Vec<Node>,
    ids: IndexMap<Name, Id>,
    defined: IndexSet<Id>,
    is_new: bool,
    has_forward_reference: bool,
}

impl Parser {
    fn document(&mut self, json: &Json) -> Result<Id> {
        let start = self.nodes.len();
        let root = self.any(json, &Arc::default())?;
        let undefined = self.nodes[start..].iter().find(|it| it.keyword.is_empty());
        let error = undefined.map(|it| format!("the type `{}` is not defined", it.label()));
        error.map_or(Ok(root), Err)
    }

    fn add(&mut self, keyword: &str, kind: Kind, json: &Json) -> Id {
        let reserved = "type name namespace doc aliases fields symbols items values size";
        let mut node = Node::default();
        (node.keyword, node.kind) = (keyword.to_owned(), kind);
        node.properties = without(json, reserved);
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    /// The node of a named type, which is created when the name first appears.
    fn declare(&mut self, name: &Name) -> Id {
        let id = *self.ids.entry(name.clone()).or_insert(self.nodes.len());
        let is_first = id == self.nodes.len();
        self.nodes.extend(is_first.then(Node::default));
        self.nodes[id].name = Some(name.clone());
        id
    }

    fn any(&mut self, json: &Json, space: &Arc<str>) -> Result<Id> {
        let keyword = match json {
            Json::String(name) => return self.reference(name, space),
            Json::Array(branches) => return self.union(branches, space),
            _ => text(json, "type")?,
        };
        let kind = match keyword {
            "record" | "error" | "enum" | "fixed" => return self.named(keyword, json, space),
            "array" => Kind::ArrayOrMap(self.any(member(json, "items")?, space)?),
            "map" => Kind::ArrayOrMap(self.any(member(json, "values")?, space)?),
            _ if PRIMITIVES.contains(&keyword) => Kind::Primitive,
            _ => return self.reference(keyword, space),
        };
        Ok(self.add(keyword, kind, json))
    }

    /// Looks for a name in the enclosing namespace, and then in the null namespace.
    fn reference(&mut self, written: &str, space: &Arc<str>) -> Result<Id> {
        if let Some(id) = PRIMITIVES.iter().position(|it| *it == written) {
            return Ok(id);
        }
        let (name, global) = (qualify(written, space)?, qualify(written, &Arc::default())?);
        let known = self.ids.get(&name).or(self.ids.get(&global)).copied();
        if self.ids.len() > self.defined.len() + MAX_UNDEFINED {
            return Err(format!("over {MAX_UNDEFINED} types are not defined yet"));
        }
        self.has_forward_reference |= known.is_none();
        Ok(known.unwrap_or_else(|| self.declare(&name)))
    }

    fn union(&mut self, branches: &[Json], space: &Arc<str>) -> Result<Id> {
        let (mut ids, mut seen) = (Vec::new(), IndexSet::new());
        for branch in branches {
            let id = self.any(branch, space)?;
            let node = &self.nodes[id];
            let identity = node.name.as_ref().map(|_| id).ok_or_else(|| node.label());
            if node.keyword == "union" || !seen.insert(identity) {
                return Err(format!("a union cannot contain another `{}`", node.label()));
            }
            ids.push(id);
        }
        Ok(self.add("union", Kind::Union(ids), &Json::Null))
    }

    fn named(&mut self, keyword: &str, json: &Json, space: &Arc<str>) -> Result<Id> {
        let space = text(json, "namespace").map_or_else(|_| Arc::clone(space), Arc::from);
        let name = qualify(text(json, "name")?, &space)?;
        let (first, full) = (self.declare(&name), name.full());
        full.split('.').try_for_each(|it| self.check_name(it))?;
        // Java accepts a definition that repeats an earlier one. It is read into a spare node, to compare the two.
        let is_first = !PRIMITIVES.contains(&full.as_str()) && self.defined.insert(first);
        let spare = (!is_first).then(|| self.add("", Kind::Primitive, &Json::Null));
        let id = spare.unwrap_or(first);
        self.nodes[id].kind = match keyword {
            "enum" => self.enumeration(json)?,
            "fixed" => match member(json, "size")?.to_string().parse::<i32>() {
                Ok(size @ 0..) => Kind::Fixed(size as usize),
                _ => return Err(format!("the size of `{full}` must be an int of at least 0")),
            },
            _ => self.record(id, json, &name.space)?,
        };
        let node = &mut self.nodes[id];
        node.keyword = keyword.to_owned();
        node.properties = without(json, "name namespace fields symbols items values");
        let aliases = aliases(json)?.into_iter();
        node.aliases = Result::from_iter(aliases.map(|it| qualify(it, &name.space)))?;
        let id = (is_first || self.is_alike(first, id)).then_some(first);
        id.ok_or_else(|| format!("the type `{full}` is already defined"))
    }

    /// Whether two definitions differ at most in docs, aliases and an enum's default. Named parts must be identical.
    fn is_alike(&self, a: Id, b: Id) -> bool {
        let (a, b) = (&self.nodes[a], &self.nodes[b]);
        let ignored = ["doc", "aliases", "default"];
        let is_unnamed = |id: Id| self.nodes[id].name.is_none();
        let same_type = |(a, b)| a == b || is_unnamed(a) && is_unnamed(b) && self.is_alike(a, b);
        let same_field = |(a, b): (&Field, &Field)| {
            same_type((a.id, b.id)) && same_properties(&a.properties, &b.properties, &ignored[..2])
        };
        let same_parts = match (&a.kind, &b.kind) {
            (Kind::ArrayOrMap(a), Kind::ArrayOrMap(b)) => same_type((*a, *b)),
            (Kind::Union(a), Kind::Union(b)) if a.len() != b.len() => false,
            (Kind::Union(a), Kind::Union(b)) => zip(a, b).all(|(a, b)| same_type((*a, *b))),
            (Kind::Enum(a), Kind::Enum(b)) => a.iter().eq(b),
            _ => zip(a.fields.values(), b.fields.values()).all(same_field),
        };
        let same_names = a.keyword == b.keyword && a.fields.keys().eq(b.fields.keys());
        same_names && same_parts && same_properties(&a.properties, &b.properties, &ignored)
    }

    fn enumeration(&self, json: &Json) -> Result<Kind> {
        let mut symbols = IndexSet::new();
        for symbol in list(json, "symbols")? {
            let symbol = symbol.as_str().ok_or("a symbol must be a string")?;
            self.check_name(symbol)?;
            if !symbols.insert(symbol.to_owned()) {
                return Err(format!("the symbol `{symbol:.100}` occurs twice"));
            }
        }
        if self.is_new && text(json, "default").is_ok_and(|it| !symbols.contains(it)) {
            return Err("the default of an enum must be one of its symbols".to_owned());
        }
        Ok(Kind::Enum(symbols))
    }

    fn record(&mut self, id: Id, json: &Json, space: &Arc<str>) -> Result<Kind> {
        for json in list(json, "fields")? {
            let name = text(json, "name")?;
            self.check_name(name)?;
            let field = self.field(json, space).map_err(|it| within(it, name))?;
            if self.nodes[id].fields.insert(name.into(), field).is_some() {
                return Err(within("it occurs twice".to_owned(), name));
            }
        }
        Ok(Kind::Record)
    }

    fn field(&mut self, json: &Json, space: &Arc<str>) -> Result<Field> {
        let mut properties = without(json, "name type order");
        if json.get("order").is_some() {
            let order = text(json, "order")?.to_ascii_lowercase();
            if order == "descending" || order == "ignore" {
                properties.insert("order".to_owned(), Json::String(order));
            } else if order != "ascending" && self.is_new {
                return Err("`order` must be ascending, descending or ignore".to_owned());
            }
        }
        Ok(Field {
            id: self.any(member(json, "type")?, space)?,
            aliases: aliases(json)?.into_iter().map(str::to_owned).collect(),
            properties,
        })
    }

    fn check_name(&self, name: &str) -> Result<()> {
        let is_letter = |it: char| it.is_ascii_alphabetic() || it == '_';
        let is_word = name.chars().all(|it| is_letter(it) || it.is_ascii_digit());
        let valid = (!self.is_new || is_word && name.starts_with(is_letter)).then_some(());
        valid.ok_or_else(|| format!("the name `{name:.100}` must match [A-Za-z_][A-Za-z0-9_]*"))
    }
}

fn qualify(written: &str, space: &Arc<str>) -> Result<Name> {
    let parts = written.rsplit_once('.');
    let space = parts.map_or_else(|| Arc::clone(space), |(space, _)| space.into());
    let short = parts.map_or(written, |(_, short)| short).to_owned();
    if short.len().max(space.len()) > MAX_NAME_BYTES {
        return Err(format!("a name is longer than {MAX_NAME_BYTES} bytes"));
    }
    Ok(Name { short, space })
}

/// Numbers are compared by value, because normalising turns the default `0` of a double into `0.0`.
fn same_properties(a: &Object, b: &Object, ignored: &[&str]) -> bool {
    let mut keys = a.keys().chain(b.keys());
    keys.all(|key| match (a.get(key), b.get(key)) {
        (Some(Json::Number(a)), Some(Json::Number(b))) if is_double(a) || is_double(b) => {
            a.parse::<f64>() == b.parse()
        }
        (a, b) => a == b || ignored.contains(&key.as_str()),
    })
}

fn without(json: &Json, keys: &str) -> Object {
    let all = json.as_object().into_iter().flatten();
    let kept = all.filter(|(key, _)| !keys.split(' ').any(|it| it == *key));
    kept.map(|it| (it.0.clone(), it.1.clone())).collect()
}

fn member<'a>(json: &'a Json, key: &str) -> Result<&'a Json> {
    json.get(key).ok_or_else(|| format!("`{key}` is missing"))
}

fn text<'a>(json: &'a Json, key: &str) -> Result<&'a str> {
    let text = member(json, key)?.as_str();
    text.ok_or_else(|| format!("`{key}` must be a string"))
}

fn list<'a>(json: &'a Json, key: &str) -> Result<&'a [Json]> {
    let list = member(json, key)?.as_array();
    list.ok_or_else(|| format!("`{key}` must be an array"))
}

fn aliases(json: &Json) -> Result<Vec<&str>> {
    let list = json.get("aliases").map_or(Some(&[][..]), Json::as_array);
    let aliases = list.and_then(|it| it.iter().map(Json::as_str).collect());
    aliases.ok_or_else(|| "`aliases` must be an array of strings".to_owned())
}
