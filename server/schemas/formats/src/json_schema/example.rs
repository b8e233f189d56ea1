//! An [example](crate::example) for a JSON Schema. It follows types, constants and bounds, but not keywords such as
//! `pattern`, `not` and `if`, so it may need editing before it fits.
//!
//! A value is made for all the subschemas that apply to it at once: its own, those of `$ref` and `allOf`, and one branch
//! of each `anyOf` and `oneOf`. Values of different `variant`s differ where they can, for `uniqueItems`.

use indexmap::IndexSet;

use super::graph::{Id, Node, Operand, Part};
use super::keywords::{Combinator, Keyword, Kind, Measure, Side, Type};
use crate::example::{self, TEXT, TIME, UUID, number};
use crate::json::{Json, Object};

type ExampleBudget = example::ExampleBudget<Vec<*const Node>>;

/// The branches of an `anyOf` or a `oneOf`, and the subschema that has them.
type Choice<'a> = (Part<'a>, &'a [Id]);

pub(super) fn record(root: Part<'_>) -> Option<Json> {
    any(vec![root], 0, &mut ExampleBudget::new())
}

fn any(schemas: Vec<Part<'_>>, variant: usize, room: &mut ExampleBudget) -> Option<Json> {
    choose(Vec::new(), schemas, Vec::new(), variant, room)
}

/// Adds the subschemas `more` and what they include to `parts`, and takes the first branch that works of each choice.
fn choose<'a>(
    mut parts: Vec<Part<'a>>,
    mut more: Vec<Part<'a>>,
    mut choices: Vec<Choice<'a>>,
    variant: usize,
    room: &mut ExampleBudget,
) -> Option<Json> {
    more.reverse();
    while let Some(part) = more.pop() {
        room.take(part.node.cost + parts.len())?;
        if parts.iter().any(|it| std::ptr::eq(it.node, part.node)) {
            continue;
        }
        parts.push(part);
        let all = part.list(Keyword::Combined(Combinator::All)).iter();
        more.extend(all.rev().map(|id| part.at(*id)));
        more.extend(part.schema(Keyword::Ref));
        let lists = [Combinator::Any, Combinator::One].map(|it| part.list(Keyword::Combined(it)));
        choices.extend(
            lists
                .into_iter()
                .filter(|it| !it.is_empty())
                .map(|it| (part, it)),
        );
    }
    let defining = parts.iter().filter(|it| it.kind != Kind::Reference);
    let mut identity = Vec::from_iter(defining.map(|it| std::ptr::from_ref(it.node)));
    // A branch may add nothing new, and is still another step than the one that chose it.
    identity.extend(
        choices
            .iter()
            .map(|(part, _)| std::ptr::from_ref(part.node)),
    );
    room.within(identity, |room| {
        let Some((holder, ids)) = choices.pop() else {
            return value(&parts, variant, room);
        };
        room.take(ids.len())?;
        let mut branches = Vec::from_iter(ids.iter().map(|id| holder.at(*id)));
        branches.sort_by_key(|it| it.node.types() == [Type::Null]);
        branches.into_iter().find_map(|branch| {
            room.take(parts.len())?;
            choose(parts.clone(), vec![branch], choices.clone(), variant, room)
        })
    })
}

fn operands<'a>(parts: &[Part<'a>], keyword: Keyword) -> Vec<&'a Operand> {
    Vec::from_iter(parts.iter().filter_map(|it| it.node.get(keyword)))
}

fn sets<'a>(parts: &[Part<'a>], keyword: Keyword) -> Vec<&'a IndexSet<String>> {
    let sets = operands(parts, keyword)
        .into_iter()
        .filter_map(|it| match it {
            Operand::Set(set) => Some(set),
            _ => None,
        });
    sets.collect()
}

fn numbers(parts: &[Part<'_>], keyword: Keyword) -> Vec<f64> {
    let numbers = parts.iter().filter_map(|it| it.number(keyword));
    Vec::from_iter(numbers.filter_map(|it| it.to_string().parse().ok()))
}

fn value(parts: &[Part<'_>], variant: usize, room: &mut ExampleBudget) -> Option<Json> {
    if parts.iter().any(|it| it.kind == Kind::False) {
        return None;
    }
    let constants = [sets(parts, Keyword::Const), sets(parts, Keyword::Enum)].concat();
    if let Some(first) = constants.first() {
        room.take(first.len() * constants.len())?;
        let common = first
            .iter()
            .filter(|it| constants.iter().all(|set| set.contains(*it)));
        let mut common = Vec::from_iter(common);
        common.sort_by_key(|it| *it == "null");
        let text = common.get(variant).or(common.first())?;
        room.take(text.len())?;
        return Json::parse(text).ok();
    }
    match type_of(parts)? {
        Type::Null => Some(Json::Null),
        Type::Boolean => Some(Json::Bool(variant == 0)),
        kind @ (Type::Integer | Type::Number) => Some(numeric(parts, kind, variant)),
        Type::String => string(parts, variant, room),
        Type::Array => array(parts, variant, room),
        Type::Object => object(parts, variant, room),
    }
}

/// A type that all parts allow: one that they name, or else one that their keywords are about.
fn type_of(parts: &[Part<'_>]) -> Option<Type> {
    let is_allowed = |kind: &Type| {
        parts.iter().map(|it| it.node.types()).all(|types| {
            let is_number = *kind == Type::Integer && types.contains(&Type::Number);
            types.is_empty() || types.contains(kind) || is_number
        })
    };
    let named = parts.iter().flat_map(|it| it.node.types()).copied();
    let rules = parts.iter().flat_map(|it| &it.node.rules);
    let implied = rules.filter_map(|rule| match rule.kind() {
        Kind::Type(kind) => Some(kind),
        _ => None,
    });
    let mut kinds = Vec::from_iter(named.chain(implied).filter(|it| *it != Type::Null));
    kinds.dedup();
    kinds
        .into_iter()
        .chain([Type::String, Type::Null])
        .find(is_allowed)
}

/// The count nearest to `wanted` that the bounds on `measure` allow.
fn bounded(parts: &[Part<'_>], measure: Measure, wanted: usize) -> usize {
    let bounds = |side| numbers(parts, Keyword::Bound(side, measure)).into_iter();
    let count = bounds(Side::Max).fold(wanted as f64, f64::min);
    bounds(Side::Min).fold(count, f64::max) as usize
}

/// The first of a few likely numbers that lies within the bounds, or else 1.
fn numeric(parts: &[Part<'_>], kind: Type, variant: usize) -> Json {
    let bounds = |side| {
        let keywords = [
            Keyword::ExclusiveBound(side),
            Keyword::Bound(side, Measure::Number),
        ];
        keywords.into_iter().flat_map(|it| numbers(parts, it))
    };
    let min = bounds(Side::Min).fold(f64::MIN, f64::max);
    let max = bounds(Side::Max).fold(f64::MAX, f64::min);
    let is_inclusive = |side, bound: f64| {
        let is_flagged = operands(parts, Keyword::ExclusiveBound(side));
        let is_flagged = is_flagged
            .iter()
            .any(|it| matches!(it, Operand::Flag(true)));
        !is_flagged && !numbers(parts, Keyword::ExclusiveBound(side)).contains(&bound)
    };
    let fits = |it: &f64| {
        (*it > min || *it == min && is_inclusive(Side::Min, min))
            && (*it < max || *it == max && is_inclusive(Side::Max, max))
    };
    let step = numbers(parts, Keyword::MultipleOf).first().copied();
    let step = step.or((kind == Type::Integer).then_some(1.0));
    let unit = step.unwrap_or(1.0);
    let near = if min >= 1.0 { min } else { max };
    let stepped = |it: f64| step.map_or(it, |step| rounded(rounded(it / step).ceil() * step));
    let candidates = [1.0, near, near + unit, near - unit, min.midpoint(max)].map(stepped);
    let first = candidates.into_iter().find(fits).unwrap_or(1.0);
    let others = [unit, -unit].map(|it| rounded(first + it * variant as f64));
    number(others.into_iter().find(fits).unwrap_or(first))
}

/// Removes the error of binary arithmetic from a fraction, such as that of 23 × 0.1.
fn rounded(number: f64) -> f64 {
    if number.fract() == 0.0 {
        return number;
    }
    format!("{number:.14e}").parse().unwrap_or(number)
}

fn string(parts: &[Part<'_>], variant: usize, room: &mut ExampleBudget) -> Option<Json> {
    let format = match operands(parts, Keyword::Format).first() {
        Some(Operand::Text(format)) => format.as_str(),
        _ => "",
    };
    let text = match format {
        _ if variant > 0 => &format!("{variant}{TEXT}"),
        "date-time" => TIME,
        "date" => "2025-01-01",
        "time" => "12:00:00Z",
        "uuid" => UUID,
        "email" => "name@example.com",
        "uri" | "uri-reference" => "https://example.com/",
        "ipv4" => "192.0.2.1",
        _ => TEXT,
    };
    let length = bounded(parts, Measure::Length, text.len());
    room.take(length)?;
    Some(Json::String(text.chars().cycle().take(length).collect()))
}

fn array(parts: &[Part<'_>], variant: usize, room: &mut ExampleBudget) -> Option<Json> {
    let schemas_at = |index: usize| {
        Vec::from_iter(parts.iter().filter_map(|part| {
            let in_tuple = part.list(Keyword::PrefixItems).get(index);
            let rest = part
                .schema(Keyword::Items)
                .or(part.schema(Keyword::AdditionalItems));
            in_tuple.map(|id| part.at(*id)).or(rest)
        }))
    };
    let tuples = parts.iter().map(|it| it.list(Keyword::PrefixItems).len());
    let wanted = tuples.fold(usize::from(!schemas_at(0).is_empty()), usize::max);
    let flags = operands(parts, Keyword::UniqueItems);
    let is_unique = flags.iter().any(|it| matches!(it, Operand::Flag(true)));
    let required = bounded(parts, Measure::Items, 0);
    let mut items = Vec::new();
    for index in 0..bounded(parts, Measure::Items, wanted) {
        room.take(parts.len())?;
        let variant = variant + if is_unique { index } else { 0 };
        let item = |room: &mut ExampleBudget| any(schemas_at(index), variant, room);
        if index < required {
            items.push(item(room)?);
        } else if let Some(item) = room.optional(item) {
            items.push(item);
        } else {
            break;
        }
    }
    Some(Json::Array(items))
}

fn object(parts: &[Part<'_>], variant: usize, room: &mut ExampleBudget) -> Option<Json> {
    let required = sets(parts, Keyword::Required).into_iter().flatten();
    let required = IndexSet::<&str>::from_iter(required.map(String::as_str));
    let declared = parts.iter().flat_map(|it| it.members(Keyword::Properties));
    let mut names = IndexSet::<&str>::from_iter(declared.map(|(name, _)| name));
    names.extend(&required);
    let mut members = Object::new();
    for name in names {
        let member = |room: &mut ExampleBudget| {
            room.take(name.len() + parts.len())?;
            let schemas = parts.iter().filter_map(|part| {
                let own = part.member(Keyword::Properties, name);
                own.or(part.schema(Keyword::AdditionalProperties))
            });
            any(schemas.collect(), variant, room)
        };
        let value = if required.contains(name) {
            Some(member(room)?)
        } else {
            room.optional(member)
        };
        members.extend(value.map(|it| (name.to_owned(), it)));
    }
    Some(Json::Object(Box::new(members)))
}
