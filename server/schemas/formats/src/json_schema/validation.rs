//! Checks a record against a schema. `format` and `content…` are annotations, as the standard allows in every draft.

use std::collections::HashSet;

use super::graph::{Keyword, Outcome, Part, failure, require};
use super::values::{canonical, has_type, is_multiple, is_within};
use super::{patterns::Patterns, references::pointer_step};
use crate::{Work, json::Json};
type Result<T> = crate::Result<T, String>;

/// How many subschemas may apply inside each other. Each takes about 5 KiB of stack in an unoptimised build.
const MAX_DEPTH: usize = 200;

#[derive(Default)]
pub(super) struct Validator {
    patterns: Patterns,
    work: Work,
    depth: usize,
    /// The JSON pointer to the value that has failed. It grows as the failure is passed up.
    place: String,
}

impl<'a> Validator {
    pub(super) fn validate(&mut self, schema: Part<'a>, value: &Json) -> Result<()> {
        (self.work, self.place) = Default::default();
        failure(self.apply(schema, value))?.map_or(Ok(()), |(node, name, fault)| {
            let (place, path) = (&self.place, &node.path);
            Err(format!("#{place} {fault} {name:?} of the schema at {path}"))
        })
    }

    fn apply(&mut self, schema: Part<'a>, value: &Json) -> Outcome<'a> {
        self.work.spend(1 + schema.node.cost / 64)?;
        require(schema.kind != "false", (schema.node, "false", "violates"))?;
        if self.depth == MAX_DEPTH {
            return Err(format!("subschemas apply more than {MAX_DEPTH} levels deep").into());
        }
        self.depth += 1;
        let outcome = (schema.node.keywords.iter()).try_for_each(|it| {
            self.assertion(schema, it, value)?;
            self.subschemas(schema, it.name, value)
        });
        let outcome = outcome.and_then(|()| self.members(schema, value));
        self.depth -= 1;
        outcome
    }

    fn fits(&mut self, schema: Part<'a>, value: &Json) -> Result<bool> {
        let reason = failure(self.apply(schema, value))?;
        self.place.clear();
        Ok(reason.is_none())
    }

    /// The keywords without subschemas.
    fn assertion(&mut self, schema: Part<'a>, keyword: &'a Keyword, value: &Json) -> Outcome<'a> {
        let (name, node, work) = (keyword.name, schema.node, &mut self.work);
        if let Json::String(text) | Json::Number(text) = value {
            work.spend(text.len() / 32)?;
        }
        let refuse = |why: &str| Err(format!("cannot check {}: `{name}` {why}", node.path).into());
        let fits_size = |size: usize, bound| is_within(&size.to_string(), name, bound);
        let holds = match (name, keyword.text.as_deref(), value) {
            (_, Some(cause), _) if keyword.kind == "unusable" => return refuse(cause),
            ("$dynamicRef" | "$recursiveRef", ..) => return refuse("is not supported"),
            ("type", ..) => node.types.iter().any(|it| has_type(value, it)),
            ("enum" | "const", ..) => keyword.entries.contains_key(&canonical(value, work)?),
            _ if !has_type(value, keyword.kind) || name.ends_with("Contains") => true,
            _ if name.starts_with("unevaluated") => return refuse("is not supported"),
            ("required", ..) => {
                let absent = keyword.entries.keys().find(|it| value.get(it).is_none());
                return absent.map_or(Ok(()), |it| require(false, (node, it, "lacks")));
            }
            ("pattern", Some(it), Json::String(text)) => self.patterns.is_match(it, text, work)?,
            ("uniqueItems", Some("true"), Json::Array(items)) => {
                let all = items.iter().map(|it| canonical(it, work));
                all.collect::<Result<HashSet<_>>>()?.len() == items.len()
            }
            ("multipleOf", Some(divisor), Json::Number(it)) => is_multiple(it, divisor)?,
            (_, None | Some("false"), _) => true,
            ("exclusiveMinimum" | "exclusiveMaximum", Some(text), Json::Number(it)) => {
                // In draft 4, the keyword is a flag for the bound beside it.
                let beside = schema.text(&name.replace("exclusiveM", "m"));
                let bound = if text == "true" { beside } else { Some(text) };
                bound.is_none_or(|bound| !is_within(bound, name, it))
            }
            (_, Some(bound), Json::String(text)) => fits_size(text.chars().count(), bound),
            (_, Some(bound), Json::Array(items)) => fits_size(items.len(), bound),
            (_, Some(bound), Json::Object(object)) => fits_size(object.len(), bound),
            (_, Some(bound), number) => is_within(&number.to_string(), name, bound),
        };
        require(holds, (node, name, "violates"))
    }

    /// The keywords whose subschemas decide on the value as a whole.
    fn subschemas(&mut self, schema: Part<'a>, name: &'a str, value: &Json) -> Outcome<'a> {
        let branches = schema.members(name);
        let holds = match (name, schema.schema(name), value) {
            ("$ref", Some(target), _) => return self.apply(target, value),
            ("not", Some(inner), _) => !self.fits(inner, value)?,
            ("if", Some(condition), _) => {
                let holds = self.fits(condition, value)?;
                let branch = schema.schema(if holds { "then" } else { "else" });
                return branch.map_or(Ok(()), |it| self.apply(it, value));
            }
            ("allOf" | "dependencies" | "dependentRequired" | "dependentSchemas", ..) => {
                let mut due = branches.filter(|it| name == "allOf" || value.get(it.0).is_some());
                return due.try_for_each(|(_, branch)| self.apply(branch, value));
            }
            ("anyOf" | "oneOf", ..) => {
                let verdicts = branches.map(|(_, it)| self.fits(it, value).map(usize::from));
                let hits = verdicts.filter(|it| *it != Ok(0));
                let enough = if name == "anyOf" { 1 } else { 2 };
                hits.take(enough).sum::<Result<usize>>()? == 1
            }
            ("contains", Some(wanted), Json::Array(items)) => {
                let hits = (items.iter()).map(|it| self.fits(wanted, it).map(usize::from));
                let count = hits.sum::<Result<usize>>()?.to_string();
                is_within(&count, "min", schema.text("minContains").unwrap_or("1"))
                    && is_within(&count, "max", schema.text("maxContains").unwrap_or(&count))
            }
            _ => true,
        };
        require(holds, (schema.node, name, "violates"))
    }

    fn members(&mut self, schema: Part<'a>, value: &Json) -> Outcome<'a> {
        for (name, member) in value.as_object().into_iter().flatten() {
            let mut rest = schema.schema("additionalProperties");
            for (pattern, rule) in schema.members("patternProperties") {
                if self.patterns.is_match(pattern, name, &mut self.work)? {
                    self.member(Some(rule), name, member)?;
                    rest = None;
                }
            }
            self.member(schema.member("properties", name).or(rest), name, member)?;
            let key = Json::String(name.clone());
            self.member(schema.schema("propertyNames"), name, &key)?;
        }
        let rest = (schema.get("prefixItems")).map_or("items", |_| "additionalItems");
        for (at, item) in value.as_array().into_iter().flatten().enumerate() {
            let rule = schema.member("prefixItems", &at.to_string());
            self.member(rule.or(schema.schema(rest)), &at.to_string(), item)?;
        }
        Ok(())
    }

    fn member(&mut self, schema: Option<Part<'a>>, name: &str, value: &Json) -> Outcome<'a> {
        self.work.spend(1 + name.len() / 32)?;
        let outcome = schema.map_or(Ok(()), |it| self.apply(it, value));
        outcome.inspect_err(|_| self.place.insert_str(0, &pointer_step(name)))
    }
}
