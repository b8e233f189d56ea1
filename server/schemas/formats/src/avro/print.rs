//! Prints a schema as Java does, because its guid and the look-ups of clients depend on the text.

use indexmap::IndexSet;

use super::{Field, Id, Kind, Name, PRIMITIVES, Schema, check_depth, is_double};
use crate::{json::Json, json::Object};
type Result<T> = crate::Result<T, String>;

impl Schema {
    pub(crate) fn text(&self, normalize: bool) -> String {
        let text = self.print(&self.referenced, normalize);
        text.expect("parsing has checked the depth")
    }

    pub(crate) fn resolved_text(&self, normalize: bool) -> Option<String> {
        self.print(&[], normalize).ok()
    }

    /// The `known` types appear only by name. Like Java, this writes out the types that are nested in a reference.
    pub(super) fn print(&self, known: &[Id], normalize: bool) -> Result<String> {
        let mut printer = Printer {
            schema: self,
            defined: known.iter().copied().collect(),
            normalize,
        };
        Ok(printer.any(self.root, "", 0)?.to_string())
    }
}

struct Printer<'a> {
    schema: &'a Schema,
    defined: IndexSet<Id>,
    normalize: bool,
}

impl Printer<'_> {
    fn any(&mut self, id: Id, space: &str, depth: usize) -> Result<Json> {
        check_depth(depth)?;
        let node = &self.schema.nodes[id];
        if let Some(name) = node.name.as_ref().filter(|_| !self.defined.insert(id)) {
            return Ok(Json::String(shortened(name, space)));
        }
        let (fields, is_array) = (&node.fields, node.keyword == "array");
        let own = match &node.kind {
            Kind::Primitive if node.properties.is_empty() => return Ok(Json::String(node.label())),
            Kind::Primitive => ("type", Json::String(node.label())),
            Kind::ArrayOrMap(id) if is_array => ("items", self.any(*id, space, depth + 1)?),
            Kind::ArrayOrMap(id) => ("values", self.any(*id, space, depth + 1)?),
            Kind::Fixed(size) => ("size", Json::Number(size.to_string())),
            Kind::Enum(symbols) => ("symbols", strings(symbols.clone())),
            Kind::Union(branches) => {
                let branches = branches.iter().map(|id| self.any(*id, space, depth + 1));
                return Ok(Json::Array(branches.collect::<Result<_>>()?));
            }
            Kind::Record => {
                let space = node.name.as_ref().map_or(space, |it| &it.space);
                let fields = fields.iter().map(|it| self.field(it.0, it.1, space, depth));
                ("fields", Json::Array(fields.collect::<Result<_>>()?))
            }
        };
        Ok(self.definition(id, space, own))
    }

    /// The object that defines a type, given the key that is specific to its kind.
    fn definition(&self, id: Id, space: &str, (key, value): (&str, Json)) -> Json {
        let node = &self.schema.nodes[id];
        let mut all = self.properties(&node.properties);
        all.insert("type".to_owned(), Json::String(node.keyword.clone()));
        all.shift_remove("size");
        all.retain(|key, value| !(self.normalize && key == "doc" && value.as_str() == Some("")));
        all.insert(key.to_owned(), value);
        if let Some(name) = &node.name {
            all.insert("name".to_owned(), Json::String(name.short.clone()));
            if *name.space != *space {
                all.insert("namespace".to_owned(), Json::String(name.space.to_string()));
            }
            let mut aliases = node.aliases.clone();
            aliases.sort_by_key(|it| self.normalize.then(|| it.full()));
            let aliases = aliases.iter().map(|it| shortened(it, &name.space));
            all.insert("aliases".to_owned(), strings(aliases.collect()));
        }
        let next = match node.logical_type().filter(|_| self.normalize) {
            Some("decimal") if node.scale() == 0 => "logicalType precision",
            Some("decimal") => "logicalType precision scale",
            Some(_) => "logicalType",
            None if node.keyword == "enum" => "default",
            None => "",
        };
        ordered(all, &format!("type name namespace doc {key} {next}"))
    }

    fn field(&mut self, name: &str, field: &Field, space: &str, depth: usize) -> Result<Json> {
        let mut all = self.properties(&field.properties);
        all.insert("name".to_owned(), Json::String(name.to_owned()));
        all.insert("type".to_owned(), self.any(field.id, space, depth + 3)?);
        let mut aliases = field.aliases.clone();
        aliases.sort_by_key(|it| self.normalize.then(|| it.clone()));
        all.insert("aliases".to_owned(), strings(aliases));
        let nodes = &self.schema.nodes;
        let first_branch = match (&nodes[field.id].kind, all.get("default")) {
            (Kind::Union(ids), Some(Json::Number(_))) => *ids.first().unwrap_or(&field.id),
            _ => field.id,
        };
        let double = match (&*nodes[first_branch].keyword, all.get("default")) {
            ("float" | "double", Some(Json::String(text))) => java_double(text),
            ("float" | "double", Some(Json::Number(text))) if self.normalize => java_double(text),
            _ => None,
        };
        all.extend(double.map(|it| ("default".to_owned(), Json::Number(it))));
        Ok(ordered(all, "name type doc default order aliases"))
    }

    fn properties(&self, sent: &Object) -> Object {
        let mut all = sent.clone();
        all.retain(|key, value| key != "aliases" && (key != "doc" || value.as_str().is_some()));
        all.values_mut().for_each(|it| it.respell(java_number));
        if self.normalize {
            all.sort_keys();
            all.values_mut().for_each(Json::sort_keys);
        }
        all
    }
}

/// Moves the `leading` keys to the front, and drops an empty list of aliases.
fn ordered(mut all: Object, leading: &str) -> Json {
    all.retain(|key, value| key != "aliases" || value.as_array() != Some(&[]));
    let leading = leading.split_whitespace();
    all.sort_by_key(|key, _| leading.clone().take_while(|it| it != key).count());
    Json::Object(all.into())
}

fn strings(items: IndexSet<String>) -> Json {
    Json::Array(items.into_iter().map(Json::String).collect())
}

fn shortened(name: &Name, space: &str) -> String {
    let complex = ["record", "enum", "array", "map", "union", "fixed"];
    let is_keyword = PRIMITIVES.contains(&&*name.short) || complex.contains(&&*name.short);
    let short = (*name.space == *space && !is_keyword).then_some(&name.short);
    short.map_or_else(|| name.full(), String::clone)
}

/// Java prints a double anew, so `1.50` becomes `1.5`.
fn java_number(digits: &str) -> Option<String> {
    java_double(digits).filter(|_| is_double(digits))
}

/// A finite number in the notation of Java's `Double.toString`.
fn java_double(text: &str) -> Option<String> {
    let value = text.parse().ok().filter(|it: &f64| it.is_finite())?;
    Some(match format!("{value:E}") {
        _ if value == 0.0 || (1e-3..1e7).contains(&value.abs()) => format!("{value:?}"),
        text if text.contains('.') => text,
        text => text.replace('E', ".0E"),
    })
}
