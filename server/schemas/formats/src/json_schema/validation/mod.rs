//! Checks a record against a schema. `format` and `content…` are annotations, as the standard allows in every draft.
//!
//! This file has the keywords that apply subschemas, to the value itself or to its members.

mod assertions;

use std::collections::HashSet;

use super::error::{Error, Stop, Violation, failure};
use super::graph::{Node, Operand, Part, Rule};
use super::keywords::{Combinator, Draft, Keyword, Kind, Measure, Side};
use super::patterns::Patterns;
use super::references::pointer_step;
use crate::json::{Json, Object};
use crate::{Excerpt, Limit, Result, Work};

/// How many subschemas may apply inside each other. Each takes about 5 KiB of stack in an unoptimised build.
const MAX_DEPTH: usize = 200;

type Outcome<'a> = Result<(), Stop<Box<Failure<'a>>>>;

struct Failure<'a> {
    schema: &'a Node,
    violation: Violation,
    /// The JSON pointer to the value. It grows as the failure is passed up.
    pointer: String,
}

/// The way from a value to one of its members.
#[derive(Clone, Copy)]
enum Step<'a> {
    Property(&'a str),
    Item(usize),
}

/// A value that is being checked.
struct Instance<'v> {
    value: &'v Json,
    /// The positions of the members to which a subschema has applied. `None` unless `unevaluatedProperties` or
    /// `unevaluatedItems` will ask.
    evaluated: Option<HashSet<usize>>,
}

impl<'v> Instance<'v> {
    fn new(value: &'v Json) -> Self {
        Self {
            value,
            evaluated: None,
        }
    }

    fn mark(&mut self, positions: impl IntoIterator<Item = usize>) {
        if let Some(evaluated) = &mut self.evaluated {
            evaluated.extend(positions);
        }
    }
}

pub(super) fn validate(
    schema: Part<'_>,
    value: &Json,
    patterns: &mut Patterns,
    work: Work,
) -> Result<()> {
    let mut validator = Validator {
        patterns,
        work,
        depth: 0,
    };
    match failure(validator.apply(schema, &mut Instance::new(value)))? {
        None => Ok(()),
        Some(failed) => Err(Error::InvalidRecord {
            pointer: failed.pointer,
            violation: failed.violation,
            path: failed.schema.path.clone(),
        }
        .into()),
    }
}

struct Validator<'a> {
    patterns: &'a mut Patterns,
    work: Work,
    depth: usize,
}

impl<'a> Validator<'a> {
    /// What `schema` has evaluated counts for `instance` only if the value fits.
    fn apply(&mut self, schema: Part<'a>, instance: &mut Instance<'_>) -> Outcome<'a> {
        self.work.spend(1 + schema.node.cost / 64)?;
        if schema.kind == Kind::False {
            return fail(schema, Violation::False);
        }
        if self.depth == MAX_DEPTH {
            return Err(Stop::Undecided(Limit::Depth(MAX_DEPTH).into()));
        }
        let is_tracked =
            instance.evaluated.is_some() || for_unevaluated(schema, instance.value).is_some();
        let mut own = Instance {
            value: instance.value,
            evaluated: is_tracked.then(HashSet::new),
        };
        self.depth += 1;
        let outcome = self.keywords(schema, &mut own);
        self.depth -= 1;
        if let (Ok(()), Some(evaluated)) = (&outcome, own.evaluated) {
            self.work.spend(evaluated.len())?;
            instance.mark(evaluated);
        }
        outcome
    }

    fn fits(&mut self, schema: Part<'a>, instance: &mut Instance<'_>) -> Result<bool> {
        Ok(failure(self.apply(schema, instance))?.is_none())
    }

    fn keywords(&mut self, schema: Part<'a>, instance: &mut Instance<'_>) -> Outcome<'a> {
        for rule in &schema.node.rules {
            if let Some(violation) = self.violation(schema, rule, instance.value)? {
                return fail(schema, violation);
            }
            self.in_place(schema, rule, instance)?;
        }
        match instance.value {
            Json::Object(object) => self.properties(schema, object, instance)?,
            Json::Array(items) => self.items(schema, items, instance)?,
            _ => {}
        }
        self.unevaluated(schema, instance)
    }

    /// The keywords whose subschemas decide on the value as a whole.
    fn in_place(
        &mut self,
        schema: Part<'a>,
        rule: &Rule,
        instance: &mut Instance<'_>,
    ) -> Outcome<'a> {
        let holds = match (rule.keyword, &rule.operand) {
            (Keyword::Ref, Operand::Schema(target)) => {
                return self.apply(schema.at(*target), instance);
            }
            (Keyword::Combined(combinator), _) => {
                return self.combined(schema, combinator, instance);
            }
            (Keyword::If, Operand::Schema(condition)) => {
                let branch = if self.fits(schema.at(*condition), instance)? {
                    schema.schema(Keyword::Then)
                } else {
                    schema.schema(Keyword::Else)
                };
                return branch.map_or(Ok(()), |it| self.apply(it, instance));
            }
            (keyword, _) if Keyword::DEPENDENCIES.contains(&keyword) => {
                for (property, dependent) in schema.members(keyword) {
                    if instance.value.get(property).is_some() {
                        self.apply(dependent, instance)?;
                    }
                }
                true
            }
            (Keyword::Not, Operand::Schema(forbidden)) => {
                !self.fits(schema.at(*forbidden), instance)?
            }
            (Keyword::Contains, Operand::Schema(wanted)) => {
                self.contains(schema, schema.at(*wanted), instance)?
            }
            _ => true,
        };
        require(holds, schema, rule.keyword)
    }

    fn combined(
        &mut self,
        schema: Part<'a>,
        combinator: Combinator,
        instance: &mut Instance<'_>,
    ) -> Outcome<'a> {
        let keyword = Keyword::Combined(combinator);
        let mut has_fit = false;
        for branch in schema.list(keyword) {
            match (
                combinator,
                failure(self.apply(schema.at(*branch), instance))?,
            ) {
                (Combinator::All, Some(failed)) => return Err(Stop::Failed(failed)),
                (Combinator::Any, None) if instance.evaluated.is_none() => return Ok(()),
                (Combinator::One, None) if has_fit => {
                    return fail(schema, Violation::Keyword(keyword));
                }
                (_, None) => has_fit = true,
                (_, Some(_)) => {}
            }
        }
        require(has_fit || combinator == Combinator::All, schema, keyword)
    }

    fn contains(
        &mut self,
        schema: Part<'a>,
        wanted: Part<'a>,
        instance: &mut Instance<'_>,
    ) -> Result<bool> {
        let Json::Array(items) = instance.value else {
            return Ok(true);
        };
        let mut count = 0;
        for (position, item) in items.iter().enumerate() {
            if self.fits(wanted, &mut Instance::new(item))? {
                count += 1;
                if schema.node.draft >= Draft::V2020 {
                    instance.mark([position]);
                }
            }
        }
        let is_within = |side: Side| {
            let bound = schema.number(Keyword::Bound(side, Measure::Contains))?;
            Some(side.admits(&count.into(), bound))
        };
        Ok(is_within(Side::Min).unwrap_or(count > 0) && is_within(Side::Max).unwrap_or(true))
    }

    fn properties(
        &mut self,
        schema: Part<'a>,
        object: &Object,
        instance: &mut Instance<'_>,
    ) -> Outcome<'a> {
        self.work.spend_on_names(object.keys())?;
        for (position, (name, value)) in object.iter().enumerate() {
            let step = Step::Property(name);
            for applying in self.for_property(schema, name)? {
                self.member(applying, step, value)?;
                instance.mark([position]);
            }
            if let Some(for_names) = schema.schema(Keyword::PropertyNames) {
                self.member(for_names, step, &Json::String(name.clone()))?;
            }
        }
        Ok(())
    }

    /// The subschemas that apply to a property.
    fn for_property(&mut self, schema: Part<'a>, name: &str) -> Result<Vec<Part<'a>>> {
        let mut applying = Vec::new();
        for (pattern, subschema) in schema.members(Keyword::PatternProperties) {
            if self.patterns.is_match(pattern, name, &mut self.work)? {
                applying.push(subschema);
            }
        }
        applying.extend(schema.member(Keyword::Properties, name));
        if applying.is_empty() {
            applying.extend(schema.schema(Keyword::AdditionalProperties));
        }
        Ok(applying)
    }

    fn items(
        &mut self,
        schema: Part<'a>,
        items: &[Json],
        instance: &mut Instance<'_>,
    ) -> Outcome<'a> {
        let tuple = schema.list(Keyword::PrefixItems);
        let for_rest = if schema.has(Keyword::PrefixItems) {
            schema.schema(Keyword::AdditionalItems)
        } else {
            schema.schema(Keyword::Items)
        };
        for (position, item) in items.iter().enumerate() {
            let listed = tuple.get(position).map(|id| schema.at(*id));
            let Some(applying) = listed.or(for_rest) else {
                break;
            };
            self.member(applying, Step::Item(position), item)?;
            instance.mark([position]);
        }
        Ok(())
    }

    fn unevaluated(&mut self, schema: Part<'a>, instance: &mut Instance<'_>) -> Outcome<'a> {
        let (Some(applying), Some(evaluated)) = (
            for_unevaluated(schema, instance.value),
            &mut instance.evaluated,
        ) else {
            return Ok(());
        };
        for (position, member) in instance.value.children().enumerate() {
            if evaluated.insert(position) {
                let property = instance
                    .value
                    .as_object()
                    .and_then(|it| it.get_index(position));
                let step = property.map_or(Step::Item(position), |(name, _)| Step::Property(name));
                self.member(applying, step, member)?;
            }
        }
        Ok(())
    }

    fn member(&mut self, schema: Part<'a>, step: Step<'_>, value: &Json) -> Outcome<'a> {
        let mut outcome = self.apply(schema, &mut Instance::new(value));
        if let Err(Stop::Failed(failed)) = &mut outcome {
            let step = match step {
                Step::Property(name) => Excerpt::from(name).to_string(),
                Step::Item(position) => position.to_string(),
            };
            failed.pointer.insert_str(0, &pointer_step(&step));
        }
        outcome
    }
}

/// The subschema for the members of `value` that no other keyword evaluates.
fn for_unevaluated<'a>(schema: Part<'a>, value: &Json) -> Option<Part<'a>> {
    match value {
        Json::Object(_) => schema.schema(Keyword::UnevaluatedProperties),
        Json::Array(_) => schema.schema(Keyword::UnevaluatedItems),
        _ => None,
    }
}

fn require(holds: bool, schema: Part<'_>, keyword: Keyword) -> Outcome<'_> {
    if holds {
        Ok(())
    } else {
        fail(schema, Violation::Keyword(keyword))
    }
}

fn fail(schema: Part<'_>, violation: Violation) -> Outcome<'_> {
    Err(Stop::Failed(Box::new(Failure {
        schema: schema.node,
        violation,
        pointer: String::new(),
    })))
}
