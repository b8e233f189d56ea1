//! Finds the target of a `$ref` in the schema and its imports. A URL is only a name here, and is never fetched.

use std::{collections::HashMap, ptr::from_ref, rc::Rc};

use crate::{Work, json::Json};
type Result<T> = crate::Result<T, String>;

/// A schema and its draft: 4, 6, 7, 2019 or 2020.
pub(super) type Source<'a> = (&'a Json, u16);

#[derive(Default)]
pub(super) struct Index<'a> {
    /// Documents and subschemas with an `$id`, by URI.
    resources: HashMap<Rc<str>, Source<'a>>,
    /// By resource and name.
    anchors: HashMap<(*const Json, String), &'a Json>,
    /// For each object with a reference: the base URI, the enclosing resource and the document.
    scopes: HashMap<*const Json, (Rc<str>, [Source<'a>; 2])>,
    pub work: Work,
}

/// The draft that a meta-schema's URL stands for.
pub(super) fn draft_named(url: &str) -> Option<u16> {
    match split(url).0.split_once("://json-schema.org/")?.1 {
        "schema" | "draft-04/schema" => Some(4),
        "draft-06/schema" => Some(6),
        "draft-07/schema" => Some(7),
        path if path.starts_with("draft/2019-09/") => Some(2019),
        path => path.starts_with("draft/2020-12/").then_some(2020),
    }
}

pub(super) fn with_draft(document: &Json, default: u16) -> Source<'_> {
    let url = document.get("$schema").and_then(Json::as_str);
    (document, url.and_then(draft_named).unwrap_or(default))
}

impl<'a> Index<'a> {
    pub(super) fn new(root: Source<'a>, imports: &'a [(&str, Json)]) -> Result<Self> {
        let mut index = Self::default();
        index.add(root.0, "".into(), [root; 2])?;
        for (name, document) in imports {
            let (name, document) = (split(name).0, with_draft(document, root.1));
            let uri = join(id(root).0, name, &mut index.work)?;
            index.resources.insert(name.into(), document);
            index.resources.insert(uri.clone(), document);
            index.add(document.0, uri, [document; 2])?;
        }
        Ok(index)
    }

    /// Records the ids, anchors and references in `json`. `roots` are the enclosing resource and the document.
    fn add(&mut self, json: &'a Json, mut base: Rc<str>, mut roots: [Source<'a>; 2]) -> Result<()> {
        let (uri, anchor) = id((json, roots[0].1));
        if !uri.is_empty() {
            base = join(&base, uri, &mut self.work)?;
            roots[0].0 = json;
            self.resources.entry(base.clone()).or_insert(roots[0]);
        }
        let anchor = Some(anchor).filter(|it| !it.is_empty());
        let anchors = ["$anchor", "$dynamicAnchor"].map(|it| json.get(it)?.as_str());
        for name in anchors.into_iter().flatten().chain(anchor) {
            self.anchors.insert((roots[0].0, name.to_owned()), json);
        }
        if json.get("$ref").is_some() {
            self.scopes.insert(json, (base.clone(), roots));
        }
        let values = json.as_object().into_iter().flat_map(|it| it.values());
        for child in values.chain(json.as_array().unwrap_or_default()) {
            self.add(child, base.clone(), roots)?;
        }
        Ok(())
    }

    /// Where the standard finds nothing, a fragment may start at the document or say `$defs` for `definitions`, and a
    /// URI may be an import's plain name.
    pub(super) fn resolve(&mut self, holder: &Json, reference: &str) -> Result<Option<Source<'a>>> {
        let (base, roots) = &self.scopes[&from_ref(holder)];
        let (uri, fragment) = split(reference);
        let mut roots = roots.each_ref().map(Some);
        if !uri.is_empty() {
            roots = [&*join(base, uri, &mut self.work)?, uri].map(|it| self.resources.get(it));
        }
        let fragment = percent_encoding::percent_decode_str(fragment).decode_utf8_lossy();
        Ok(roots.into_iter().flatten().find_map(|&(root, draft)| {
            let anchored = self.anchors.get(&(from_ref(root), fragment.to_string()));
            let found = follow(root, &fragment).or(anchored.copied());
            let renamed = || follow(root, &fragment.replacen("/$defs/", "/definitions/", 1));
            Some((found.or_else(renamed)?, draft))
        }))
    }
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

fn id((json, draft): Source<'_>) -> (&str, &str) {
    let id = json.get(if draft == 4 { "id" } else { "$id" });
    split(id.and_then(Json::as_str).unwrap_or_default())
}

/// Splits off the fragment.
fn split(uri: &str) -> (&str, &str) {
    uri.split_once('#').unwrap_or((uri, ""))
}

/// Resolves `uri` against `base`, which may itself be relative.
fn join(base: &str, uri: &str, work: &mut Work) -> Result<Rc<str>> {
    work.spend(base.len() + uri.len())?;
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
