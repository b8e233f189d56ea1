//! Finds the target of a `$ref` in the schema and its imports. A URL is only a name here, and is never fetched.

use std::{collections::HashMap, ptr::from_ref, rc::Rc};

use indexmap::IndexSet;
use percent_encoding::percent_decode_str;

use super::keywords::Draft;
use crate::json::Json;
use crate::{Limit, Names, Work};

/// A subschema as it was sent.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub json: &'a Json,
    pub draft: Draft,
}

impl<'a> Source<'a> {
    pub(super) fn document(json: &'a Json, default: Draft) -> Self {
        let url = json.get("$schema").and_then(Json::as_str);
        Self {
            json,
            draft: url.and_then(draft_named).unwrap_or(default),
        }
    }

    /// The URI and the fragment of its id, which are empty if it has none.
    fn id(self) -> (&'a str, &'a str) {
        let key = if self.draft == Draft::V4 { "id" } else { "$id" };
        split(
            self.json
                .get(key)
                .and_then(Json::as_str)
                .unwrap_or_default(),
        )
    }
}

/// The draft that a meta-schema's URL stands for.
pub(super) fn draft_named(url: &str) -> Option<Draft> {
    let (_scheme, path) = split(url).0.split_once("://json-schema.org/")?;
    match path {
        "schema" | "draft-04/schema" => Some(Draft::V4),
        "draft-06/schema" => Some(Draft::V6),
        "draft-07/schema" => Some(Draft::V7),
        _ if path.starts_with("draft/2019-09/") => Some(Draft::V2019),
        _ if path.starts_with("draft/2020-12/") => Some(Draft::V2020),
        _ => None,
    }
}

/// What a reference is relative to.
#[derive(Clone)]
struct Scope<'a> {
    base: Rc<str>,
    /// The nearest enclosing subschema with an id, or else the document.
    resource: Source<'a>,
    document: Source<'a>,
}

impl<'a> Scope<'a> {
    fn new(base: Rc<str>, document: Source<'a>) -> Self {
        Self {
            base,
            resource: document,
            document,
        }
    }
}

#[derive(Default)]
pub(super) struct Index<'a> {
    /// Documents and subschemas with an id, by URI.
    resources: HashMap<Rc<str>, Source<'a>>,
    /// By resource and name.
    anchors: HashMap<(*const Json, String), &'a Json>,
    /// For each object with a reference.
    scopes: HashMap<*const Json, Scope<'a>>,
}

impl<'a> Index<'a> {
    pub(super) fn new(
        root: Source<'a>,
        imports: &'a [(&str, Json)],
        work: &mut Work,
    ) -> Result<Self, Limit> {
        let mut index = Self::default();
        index.add(root.json, Scope::new("".into(), root), work)?;
        let (root_uri, _) = root.id();
        for (name, json) in imports {
            let (name, _) = split(name);
            let document = Source::document(json, root.draft);
            let uri = join(root_uri, name, work)?;
            index.resources.insert(name.into(), document);
            index.resources.insert(uri.clone(), document);
            index.add(json, Scope::new(uri, document), work)?;
        }
        Ok(index)
    }

    /// Records the ids, anchors and references in `json`.
    fn add(&mut self, json: &'a Json, mut scope: Scope<'a>, work: &mut Work) -> Result<(), Limit> {
        let source = Source {
            json,
            ..scope.resource
        };
        let (uri, fragment) = source.id();
        if !uri.is_empty() {
            scope.base = join(&scope.base, uri, work)?;
            scope.resource = source;
            self.resources.entry(scope.base.clone()).or_insert(source);
        }
        let anchor_in_id = Some(fragment).filter(|it| !it.is_empty());
        let anchors = ["$anchor", "$dynamicAnchor"].map(|it| json.get(it)?.as_str());
        for name in anchors.into_iter().flatten().chain(anchor_in_id) {
            self.anchors
                .insert((scope.resource.json, name.to_owned()), json);
        }
        if json.get("$ref").is_some() {
            self.scopes.insert(json, scope.clone());
        }
        for child in json.children() {
            self.add(child, scope.clone(), work)?;
        }
        Ok(())
    }

    /// Where the standard finds nothing, a fragment may start at the document, and a URI may be an import's plain name.
    pub(super) fn resolve(
        &self,
        holder: &Json,
        reference: &str,
        work: &mut Work,
    ) -> Result<Option<Source<'a>>, Limit> {
        let scope = &self.scopes[&from_ref(holder)];
        let (uri, fragment) = split(reference);
        let roots = if uri.is_empty() {
            [Some(&scope.resource), Some(&scope.document)]
        } else {
            let absolute = join(&scope.base, uri, work)?;
            [self.resources.get(&absolute), self.resources.get(uri)]
        };
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        Ok(roots
            .into_iter()
            .flatten()
            .find_map(|root| self.find(*root, &fragment)))
    }

    /// A fragment is a pointer or an anchor. A pointer may say `$defs` for `definitions`.
    fn find(&self, root: Source<'a>, fragment: &str) -> Option<Source<'a>> {
        let anchor = (from_ref(root.json), fragment.to_owned());
        let json = follow(root.json, fragment)
            .or_else(|| self.anchors.get(&anchor).copied())
            .or_else(|| follow(root.json, &fragment.replacen("/$defs/", "/definitions/", 1)))?;
        Some(Source { json, ..root })
    }
}

/// A document's id, and the other documents that it refers to. Unused definitions count, since others may use them.
pub(super) fn names(json: &Json) -> Result<Names, Limit> {
    let (root, work) = (Source::document(json, Draft::V7), &mut Work::default());
    let index = Index::new(root, &[], work)?;
    let (mut needed, mut waiting) = (IndexSet::new(), vec![json]);
    while let Some(holder) = waiting.pop() {
        waiting.extend(holder.as_array().unwrap_or_default().iter().rev());
        for (key, value) in holder.as_object().into_iter().flatten().rev() {
            match (key.as_str(), value) {
                ("$ref", Json::String(reference)) => {
                    let (uri, _) = split(reference);
                    if draft_named(uri).is_none() && index.resolve(holder, uri, work)?.is_none() {
                        needed.insert(uri.to_owned());
                    }
                }
                // These hold data, and the next hold subschemas under any name.
                ("const" | "default" | "enum" | "examples", _) => {}
                (
                    "properties" | "patternProperties" | "definitions" | "$defs" | "dependencies"
                    | "dependentSchemas",
                    Json::Object(members),
                ) => waiting.extend(members.values().rev()),
                _ => waiting.push(value),
            }
        }
    }
    let own = Some(root.id().0.to_owned()).filter(|it| !it.is_empty());
    Ok(Names {
        defined: Vec::from_iter(own.clone()),
        own,
        needed: Vec::from_iter(needed),
        title: json.get("title").and_then(Json::as_str).map(str::to_owned),
        package: None,
    })
}

/// `name` as a step of a JSON pointer in a message.
pub(super) fn pointer_step(name: &str) -> String {
    let step = name.replace('~', "~0").replace('/', "~1");
    format!("/{}", step.escape_debug())
}

fn follow<'a>(root: &'a Json, pointer: &str) -> Option<&'a Json> {
    let mut steps = pointer.split('/');
    steps.next().filter(|first| first.is_empty())?;
    steps.try_fold(root, |json, step| match json {
        Json::Array(items) => items.get(step.parse::<usize>().ok()?),
        _ => json.get(&step.replace("~1", "/").replace("~0", "~")),
    })
}

/// Splits off the fragment.
fn split(uri: &str) -> (&str, &str) {
    uri.split_once('#').unwrap_or((uri, ""))
}

/// Resolves `uri` against `base`, which may itself be relative.
fn join(base: &str, uri: &str, work: &mut Work) -> Result<Rc<str>, Limit> {
    work.take(base.len() + uri.len())?;
    let mut steps: Vec<_> = base.split('/').collect();
    let host_steps = if base.contains("://") { 3 } else { 0 };
    steps.truncate(match uri {
        _ if uri.split('/').take(1).any(|first| first.contains(':')) => 0,
        _ if uri.starts_with("//") => host_steps.min(1),
        _ if uri.starts_with('/') => host_steps,
        _ => host_steps.max(steps.len() - 1),
    });
    for step in uri.strip_prefix('/').unwrap_or(uri).split('/') {
        match step {
            "." => {}
            ".." if steps.len() > host_steps && steps.last() != Some(&"..") => _ = steps.pop(),
            _ => steps.push(step),
        }
    }
    Ok(steps.join("/").into())
}
