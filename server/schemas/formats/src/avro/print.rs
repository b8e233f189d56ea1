//! Prints a schema as Java does, because its guid and the look-ups of clients depend on the text.
//!
//! A named type is written out at its first use, and appears by name afterwards.

use std::cmp::Ordering;
use std::collections::HashSet;
use std::fmt::{self, Display, Formatter};

use indexmap::IndexSet;

use super::types::Order;
use super::{Field, Id, Kind, Name, Node, Primitive, Schema, is_double};
use crate::json::{Json, Object, Writer, check_depth};
use crate::{Limit, Result};

impl Schema {
    pub(crate) fn text(&self, normalize: bool, max_bytes: usize) -> Result<String> {
        let json = self.print(&self.referenced, normalize, Writer::new(max_bytes))?;
        Ok(json.finish())
    }

    pub(crate) fn resolved_text(
        &self,
        normalize: bool,
        max_bytes: usize,
    ) -> Result<Option<String>> {
        match self.print(&[], normalize, Writer::new(max_bytes)) {
            Ok(json) => Ok(Some(json.finish())),
            Err(error) if matches!(error.limit(), Some(Limit::Depth(_))) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Fails if the stored text would be nested too deeply to be parsed again.
    pub(super) fn check_printed_depth(&self) -> Result<()> {
        let json = self.print(&self.referenced, false, Writer::discarding())?;
        check_depth(json.deepest())
    }

    /// The `known` types appear only by name. Like Java, this writes out the types that are nested in a reference.
    fn print(&self, known: &[Id], normalize: bool, json: Writer) -> Result<Writer> {
        let mut printer = Printer {
            nodes: &self.nodes,
            defined: known.iter().copied().collect(),
            normalize,
            json,
        };
        printer.any(self.root, "")?;
        Ok(printer.json)
    }
}

struct Printer<'a> {
    nodes: &'a [Node],
    defined: HashSet<Id>,
    normalize: bool,
    json: Writer,
}

impl Printer<'_> {
    /// Prints any type. `space` is the enclosing namespace.
    fn any(&mut self, id: Id, space: &str) -> Result<()> {
        check_depth(self.json.depth())?;
        let node = &self.nodes[id];
        if let Some(name) = &node.name
            && !self.defined.insert(id)
        {
            return self.json.string(Spelling::of(name, space));
        }
        match &node.kind {
            Kind::Primitive(primitive) if node.properties.is_empty() => {
                self.json.string(primitive.name())
            }
            Kind::Union(branches) => {
                self.json.open('[')?;
                for branch in branches {
                    self.any(*branch, space)?;
                }
                self.json.close(']')
            }
            _ => {
                self.json.open('{')?;
                self.heading(node, space)?;
                self.content(node, node.name.as_ref().map_or(space, |it| &it.space))?;
                self.properties(&node.properties, self.leading_properties(node))?;
                self.aliases(node)?;
                self.json.close('}')
            }
        }
    }

    fn heading(&mut self, node: &Node, space: &str) -> Result<()> {
        self.json.key("type")?.string(node.kind.name())?;
        if let Some(name) = &node.name {
            self.json.key("name")?.string(&name.short)?;
            if *name.space != *space {
                self.json.key("namespace")?.string(&name.space)?;
            }
        }
        if let Some(doc) = &node.doc
            && !(self.normalize && doc.is_empty())
        {
            self.json.key("doc")?.string(doc)?;
        }
        Ok(())
    }

    /// The key that is specific to the type's kind.
    fn content(&mut self, node: &Node, space: &str) -> Result<()> {
        match &node.kind {
            Kind::Array(item) => self.member_type("items", *item, space),
            Kind::Map(value) => self.member_type("values", *value, space),
            Kind::Fixed(size) => self.json.key("size")?.literal(size),
            Kind::Enum(symbols) => self.json.key("symbols")?.strings(symbols),
            Kind::Record { fields, .. } => {
                self.json.key("fields")?.open('[')?;
                for (name, field) in fields {
                    self.field(name, field, space)?;
                }
                self.json.close(']')
            }
            Kind::Primitive(_) | Kind::Union(_) | Kind::Undefined => Ok(()),
        }
    }

    fn member_type(&mut self, key: &str, id: Id, space: &str) -> Result<()> {
        self.json.key(key)?;
        self.any(id, space)
    }

    fn aliases(&mut self, node: &Node) -> Result<()> {
        let Some(name) = node.name.as_ref().filter(|_| !node.aliases.is_empty()) else {
            return Ok(());
        };
        let mut aliases: Vec<_> = node.aliases.iter().collect();
        if self.normalize {
            aliases.sort_by(|a, b| by_full_name(a, b));
        }
        let distinct: IndexSet<_> = aliases
            .into_iter()
            .map(|alias| Spelling::of(alias, &name.space))
            .collect();
        self.json.key("aliases")?.strings(distinct)
    }

    fn field(&mut self, name: &str, field: &Field, space: &str) -> Result<()> {
        self.json.open('{')?;
        self.json.key("name")?.string(name)?;
        self.member_type("type", field.id, space)?;
        if let Some(doc) = &field.doc {
            self.json.key("doc")?.string(doc)?;
        }
        if let Some(default) = &field.default {
            match self.default_as_double(field.id, default) {
                Some(double) => self.json.key("default")?.literal(double)?,
                None => self.property("default", default)?,
            }
        }
        match field.order {
            Order::Ascending => {}
            Order::Descending => self.json.key("order")?.string("descending")?,
            Order::Ignore => self.json.key("order")?.string("ignore")?,
        }
        if !field.aliases.is_empty() {
            let mut aliases: Vec<_> = field.aliases.iter().collect();
            if self.normalize {
                aliases.sort();
            }
            self.json.key("aliases")?.strings(aliases)?;
        }
        self.properties(&field.properties, &[])?;
        self.json.close('}')
    }

    /// A float's default `"1"` becomes `1.0`. In the normal form `1` does too, also for the first branch of a union.
    fn default_as_double(&self, id: Id, default: &Json) -> Option<String> {
        let (id, text) = match (&self.nodes[id].kind, default) {
            (_, Json::String(text)) => (id, text),
            (Kind::Union(branches), Json::Number(text)) if self.normalize => {
                (*branches.first()?, text)
            }
            (_, Json::Number(text)) if self.normalize => (id, text),
            _ => return None,
        };
        java_double(text).filter(|_| self.nodes[id].is_floating_point())
    }

    /// The properties that come before the custom ones.
    fn leading_properties(&self, node: &Node) -> &'static [&'static str] {
        let logical_name = node.properties.get("logicalType").and_then(Json::as_str);
        match node.kind {
            Kind::Enum(_) => &["default"],
            _ if !self.normalize => &[],
            Kind::Primitive(Primitive::Bytes) | Kind::Fixed(_)
                if logical_name == Some("decimal") =>
            {
                decimal_properties(&node.properties)
            }
            _ if node.logical.is_some() => &["logicalType"],
            _ => &[],
        }
    }

    fn properties(&mut self, properties: &Object, leading: &[&str]) -> Result<()> {
        let mut sorted: Vec<_> = properties.iter().collect();
        if self.normalize {
            sorted.sort_by_key(|(key, _)| *key);
        }
        sorted.sort_by_key(|(key, _)| {
            leading
                .iter()
                .position(|it| it == key)
                .unwrap_or(leading.len())
        });
        sorted
            .into_iter()
            .try_for_each(|(key, value)| self.property(key, value))
    }

    fn property(&mut self, key: &str, sent: &Json) -> Result<()> {
        let mut value = sent.clone();
        value.respell(java_number);
        if self.normalize {
            value.sort_keys();
        }
        self.json.key(key)?.value(&value)
    }
}

/// The leading properties of a decimal in the normal form. Stored texts depend on how this reads a malformed or huge
/// precision or scale, so it does not ask whether the decimal is valid.
fn decimal_properties(properties: &Object) -> &'static [&'static str] {
    let number = |key: &str| properties.get(key)?.parse_number::<u16>();
    match (number("precision"), number("scale").unwrap_or(0)) {
        (Some(_), 0) => &["logicalType", "precision"],
        (Some(precision), scale) if scale <= precision => &["logicalType", "precision", "scale"],
        _ => &[],
    }
}

/// How a name is written inside a namespace.
#[derive(PartialEq, Eq, Hash)]
enum Spelling<'a> {
    Short(&'a str),
    Full(&'a Name),
}

impl<'a> Spelling<'a> {
    fn of(name: &'a Name, space: &str) -> Self {
        const COMPLEX: [&str; 6] = ["record", "enum", "array", "map", "union", "fixed"];
        let short = name.short.as_str();
        let is_reserved = Primitive::named(short).is_some() || COMPLEX.contains(&short);
        if name.space.is_empty() || *name.space == *space && !is_reserved {
            Self::Short(short)
        } else {
            Self::Full(name)
        }
    }
}

impl Display for Spelling<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Short(name) => name.fmt(f),
            Self::Full(name) => name.fmt(f),
        }
    }
}

fn by_full_name(a: &Name, b: &Name) -> Ordering {
    if a.space == b.space {
        a.short.cmp(&b.short)
    } else {
        a.to_string().cmp(&b.to_string())
    }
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
