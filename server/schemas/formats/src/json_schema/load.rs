//! Builds the graph of a schema, and so decides whether it is valid. As in Confluent, known keywords need values of the
//! right type, others are annotations, and definitions are read when they are referenced.

use super::graph::{Keyword, Kind, Node};
use super::references::{Index, Source, draft_named, pointer_step, with_draft};
use super::{patterns::check_syntax, values};
use crate::{Import, Origin, Work, json::Json};
type Result<T> = crate::Result<T, String>;

const MAX_SUBSCHEMAS: usize = 100_000;
/// Each subschema has its own copy of its path, so only the end of a long one is kept.
const MAX_PATH_CHARS: usize = 200;
const TYPES: [Kind; 7] = [
    "array", "boolean", "integer", "null", "number", "object", "string",
];
/// Keywords, their first and last draft, their kind if it is not their name, and what their value is.
const KEYWORDS: &[(&str, u16, u16, Kind, &str)] = &[
    ("title description format", 4, 2020, "any", "string"),
    ("default connect.type", 4, 2020, "any", "any"),
    ("$ref", 4, 2020, "", "reference"),
    ("$dynamicRef $recursiveRef", 2019, 2020, "any", "string"),
    ("type", 4, 2020, "types", "types"),
    ("enum", 4, 2020, "", "array"),
    ("const", 6, 2020, "", "constant"),
    ("allOf anyOf oneOf", 4, 2020, "", "array of schemas"),
    ("not", 4, 2020, "", "schema"),
    ("if then else", 7, 2020, "if", "schema"),
    ("minimum maximum multipleOf", 4, 2020, "number", "number"),
    (EXCLUSIVE, 4, 4, "number", "boolean"),
    (EXCLUSIVE, 6, 2020, "number", "number"),
    ("minLength maxLength", 4, 2020, "string", "integer"),
    ("pattern", 4, 2020, "string", "string"),
    ("minItems maxItems", 4, 2020, "array", "integer"),
    ("uniqueItems", 4, 2020, "array", "boolean"),
    ("items additionalItems", 4, 2020, "array", "schema"),
    ("prefixItems", 4, 2020, "array", "array of schemas"),
    ("contains", 6, 2020, "array", "schema"),
    ("minContains maxContains", 2019, 2020, "array", "integer"),
    ("unevaluatedItems", 2019, 2020, "array", "schema"),
    ("minProperties maxProperties", 4, 2020, "object", "integer"),
    ("required", 4, 2020, "object", "array of strings"),
    ("properties patternProperties", 4, 2020, "object", "object"),
    ("additionalProperties", 4, 2020, "object", "schema"),
    ("propertyNames", 6, 2020, "object", "schema"),
    ("dependencies", 4, 7, "object", "object"),
    ("dependentRequired", 2019, 2020, "object", "object"),
    ("dependentSchemas", 2019, 2020, "object", "object"),
    ("unevaluatedProperties", 2019, 2020, "object", "schema"),
];
const EXCLUSIVE: &str = "exclusiveMinimum exclusiveMaximum";
static ONE: std::sync::LazyLock<Json> = std::sync::LazyLock::new(|| Json::Number("1".to_owned()));

#[derive(Default)]
struct Loader<'a> {
    index: Index<'a>,
    /// Each subschema that is found, with its path and keyword. They are read in turn, so no recursion is needed.
    found: indexmap::IndexMap<*const Json, (Source<'a>, String, &'static str)>,
    /// The subschema that is being read.
    node: Node,
    is_new: bool,
    digests: values::Digests,
    pattern_work: Work,
}

/// The nodes, of which the first is the root, and the steps of work that they took.
pub(super) fn load(
    root: &Json,
    imports: &[Import<'_>],
    origin: Origin,
) -> Result<(Vec<Node>, usize)> {
    let (root, mut documents) = (with_draft(root, 7), Vec::new());
    for (name, text) in imports {
        let invalid = |cause| format!("the reference {name:?} is {cause}");
        documents.push((*name, Json::parse(text).map_err(invalid)?));
    }
    let (mut loader, mut nodes) = (Loader::default(), Vec::new());
    loader.index = Index::new(root, &documents)?;
    loader.is_new = origin == Origin::New;
    loader.add(root, "$ref", "#")?;
    while let Some((_, (source, path, keyword))) = loader.found.get_index_mut(nodes.len()) {
        let (source, keyword) = (*source, *keyword);
        loader.node.path = std::mem::take(path);
        let kind = loader.subschema(source, keyword);
        loader.node.kind = kind.map_err(|cause| format!("{}: {cause}", loader.node.path))?;
        loader.node.keywords.shrink_to_fit();
        nodes.push(std::mem::take(&mut loader.node));
    }
    Ok((nodes, loader.index.work.spent()))
}

impl<'a> Loader<'a> {
    /// Returns the index that the subschema has, or will have once it is read.
    fn add(&mut self, source: Source<'a>, keyword: &'static str, step: &str) -> Result<usize> {
        if self.found.len() == MAX_SUBSCHEMAS {
            return Err(format!("exceeds the limit of {MAX_SUBSCHEMAS} subschemas"));
        }
        let mut path = match keyword {
            "$ref" => step.escape_debug().to_string(),
            _ => format!("{}/{keyword}{step}", self.node.path),
        };
        if let Some((start, _)) = path.char_indices().nth_back(MAX_PATH_CHARS) {
            path = format!("…{}", &path[start..]);
        }
        Ok(self.found.insert_full(source.0, (source, path, keyword)).0)
    }

    fn subschema(&mut self, source @ (json, draft): Source<'a>, keyword: &str) -> Result<Kind> {
        let object = match (json, keyword) {
            (Json::Object(object), _) => object,
            (Json::Bool(allows), _) => return Ok(if *allows { "true" } else { "false" }),
            (_, "dependencies" | "dependentRequired") => {
                return self.keyword(source, "required", json).map(|()| "names");
            }
            _ => return Err("a schema must be an object or a boolean".to_owned()),
        };
        for (name, value) in object.iter() {
            // In the graph, a tuple is `prefixItems` and what follows it is `additionalItems`, in every draft.
            let name = match (name.as_str(), draft) {
                ("$ref" | "default", _) => name.as_str(),
                (_, ..=7) if object.contains_key("$ref") => continue,
                ("prefixItems", ..=7) | ("additionalItems", 2020) => continue,
                ("items", ..=2019) if value.as_array().is_some() => "prefixItems",
                ("items", 2019 | 2020) if object.contains_key("prefixItems") => "additionalItems",
                _ => name,
            };
            self.keyword(source, name, value)?;
        }
        if object.contains_key("contains") && !object.contains_key("minContains") {
            self.keyword(source, "minContains", &ONE)?;
        }
        Ok(self.kind())
    }

    /// Collects the kinds of the keywords that were read. Those for a type that `type` names belong to `type`.
    fn kind(&mut self) -> Kind {
        let (types, kinds) = (&self.node.types, &mut self.node.kinds);
        for Keyword { name, kind, .. } in &self.node.keywords {
            let is_named = types.contains(kind) || *kind == "number" && types.contains(&"integer");
            let is_new = *kind != "any" && !kinds.contains(kind) && (*name == "type" || !is_named);
            kinds.extend(is_new.then_some(*kind));
        }
        let first = kinds.first().unwrap_or(&"any");
        if kinds.len() > 1 { "mixed" } else { first }
    }

    /// Skips a keyword that the draft lacks. In a stored schema, a malformed one is kept as `unusable`.
    fn keyword(&mut self, (holder, draft): Source<'a>, name: &str, json: &'a Json) -> Result<()> {
        for &(names, first_draft, last_draft, kind, form) in KEYWORDS {
            let known = names.split(' ').find(|known| *known == name);
            let Some(name) = known.filter(|_| (first_draft..=last_draft).contains(&draft)) else {
                continue;
            };
            let mut new = Keyword::default();
            (new.name, new.kind) = (name, if kind.is_empty() { name } else { kind });
            match self.fill((holder, draft), form, json, &mut new) {
                Err(cause) if self.is_new => return Err(format!("`{name}` {cause}")),
                Err(cause) if kind != "any" => (new.kind, new.text) = ("unusable", Some(cause)),
                _ => {}
            }
            let texts = new.entries.keys().chain(&new.text);
            self.node.cost += texts.map(|it| 1 + it.len() / 32).sum::<usize>();
            self.node.keywords.push(new);
        }
        Ok(())
    }

    /// Checks that `json` has the `form` that its keyword demands, and stores it.
    fn fill(&mut self, at: Source<'a>, form: &str, json: &'a Json, to: &mut Keyword) -> Result<()> {
        let (holder, draft) = at;
        let name = to.name;
        let one = std::slice::from_ref(json);
        match (form, json, json.as_array().filter(|_| form != "constant")) {
            ("schema", ..) => to.schema = Some(self.add((json, draft), name, "")?),
            ("reference", Json::String(uri), _) => match self.index.resolve(holder, uri)? {
                Some(target) => to.schema = Some(self.add(target, name, uri)?),
                None if draft_named(uri).is_some() => {
                    (to.kind, to.text) = ("unusable", Some("is a meta-schema".to_owned()))
                }
                None => return Err(format!("{uri:?} is not in the schema or its references")),
            },
            ("types", _, items) => {
                for item in items.unwrap_or(one) {
                    let kind = TYPES.into_iter().find(|it| item.as_str() == Some(it));
                    let kind = kind.ok_or_else(|| format!("{item} is unknown"))?;
                    let types = &mut self.node.types;
                    types.extend((!types.contains(&kind)).then_some(kind));
                    to.kind = if items.is_some() { "types" } else { kind };
                }
            }
            ("constant", _, items) | ("array", _, items @ Some(_)) => {
                for item in items.unwrap_or(one) {
                    (to.entries).insert(values::canonical(item, &mut self.index.work)?, None);
                }
            }
            ("array of strings", _, Some(items)) => {
                let names = items.iter().map(|it| Some((it.as_str()?.to_owned(), None)));
                to.entries = names.collect::<Option<_>>().ok_or("must list strings")?;
            }
            ("array of schemas", _, Some(items)) => {
                // Equal branches share a node, so that a comparison can count them once.
                let mut distinct = std::collections::HashMap::new();
                for (at, item) in items.iter().enumerate() {
                    let first = distinct.entry(values::digest(item, &mut self.digests));
                    let id = self.add((*first.or_insert(item), draft), name, &format!("/{at}"))?;
                    to.entries.insert(at.to_string(), Some(id));
                }
            }
            ("object", Json::Object(object), _) => {
                for (key, member) in object.iter() {
                    let id = self.add((member, draft), name, &pointer_step(key))?;
                    to.entries.insert(key.clone(), Some(id));
                }
            }
            (_, Json::Number(it), _) if name == "multipleOf" && it.parse() == Ok(0.0) => {
                return Err("must not be 0".to_owned());
            }
            ("any", ..) => to.text = json.as_str().map(str::to_owned),
            ("string", Json::String(text), _) => to.text = Some(text.clone()),
            _ if values::has_type(json, form) => to.text = Some(json.to_string()),
            _ => return Err(format!("must be of the type {form}")),
        }
        let texts = to.entries.keys().chain(&to.text);
        let mut patterns = texts.filter(|_| self.is_new && name.starts_with("pattern"));
        patterns.try_for_each(|it| check_syntax(it, &mut self.pattern_work))
    }
}
