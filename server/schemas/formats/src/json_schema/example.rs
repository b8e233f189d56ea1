//! An [example](crate::example) for a JSON Schema. It follows types, constants and bounds, but not keywords such as
//! `pattern`, `not` and `if`, so it may need editing before it fits.
//!
//! A subschema that says nothing has the example `null`, which gives way to what the other subschemas say.

use super::graph::{Node, Operand, Part};
use super::keywords::{Combinator, Keyword, Kind, Measure, Side, Type};
use crate::example::{self, TEXT, TIME, UUID, number};
use crate::json::{Json, Object};

type Room = example::Room<*const Node>;

pub(super) fn record(root: Part<'_>) -> Option<Json> {
    any(root, &mut Room::new())
}

fn any(part: Part<'_>, room: &mut Room) -> Option<Json> {
    room.take(part.node.cost)?;
    room.within(std::ptr::from_ref(part.node), |room| {
        let constants = part.node.get(Keyword::Const);
        if let Some(Operand::Set(texts)) = constants.or(part.node.get(Keyword::Enum)) {
            let text = texts.iter().find(|it| *it != "null").or(texts.first())?;
            room.take(text.len())?;
            return Json::parse(text).ok();
        }
        let mut value = own(part, room)?;
        let all = part.list(Keyword::Combined(Combinator::All)).iter();
        let all = all.map(|id| part.at(*id));
        for other in part.schema(Keyword::Ref).into_iter().chain(all) {
            merge(&mut value, any(other, room)?);
        }
        for combinator in [Combinator::Any, Combinator::One] {
            let branches = part.list(Keyword::Combined(combinator)).iter();
            let mut branches = Vec::from_iter(branches.map(|id| part.at(*id)));
            branches.sort_by_key(|it| it.node.types() == [Type::Null]);
            if !branches.is_empty() {
                merge(&mut value, branches.iter().find_map(|it| any(*it, room))?);
            }
        }
        Some(value)
    })
}

fn merge(value: &mut Json, other: Json) {
    match (value, other) {
        (_, Json::Null) => {}
        (Json::Object(members), Json::Object(others)) => {
            for (name, other) in *others {
                merge(members.entry(name).or_insert(Json::Null), other);
            }
        }
        (value, other) => *value = other,
    }
}

/// A value of the type that the subschema names, or that its keywords are about.
fn own(part: Part<'_>, room: &mut Room) -> Option<Json> {
    let named = part.node.types().iter().find(|it| **it != Type::Null);
    let implied = part.node.rules.iter().find_map(|rule| match rule.kind() {
        Kind::Type(kind) => Some(kind),
        _ => None,
    });
    match named.copied().or(implied) {
        _ if part.kind == Kind::False => None,
        None | Some(Type::Null) => Some(Json::Null),
        Some(Type::Boolean) => Some(Json::Bool(true)),
        Some(kind @ (Type::Integer | Type::Number)) => Some(numeric(part, kind)),
        Some(Type::String) => string(part, room),
        Some(Type::Array) => array(part, room),
        Some(Type::Object) => object(part, room),
    }
}

fn operand(part: Part<'_>, keyword: Keyword) -> Option<f64> {
    part.number(keyword)?.to_string().parse().ok()
}

/// The count nearest to `wanted` that the bounds on `measure` allow.
fn bounded(part: Part<'_>, measure: Measure, wanted: usize) -> usize {
    let bound = |side| operand(part, Keyword::Bound(side, measure)).map(|it| it as usize);
    let count = wanted.min(bound(Side::Max).unwrap_or(usize::MAX));
    count.max(bound(Side::Min).unwrap_or(0))
}

/// The first of a few likely numbers that lies within the bounds, or else 1.
fn numeric(part: Part<'_>, kind: Type) -> Json {
    let inclusive = |side| operand(part, Keyword::Bound(side, Measure::Number));
    let exclusive = |side| operand(part, Keyword::ExclusiveBound(side));
    let min = exclusive(Side::Min).or(inclusive(Side::Min));
    let max = exclusive(Side::Max).or(inclusive(Side::Max));
    let (min, max) = (min.unwrap_or(f64::MIN), max.unwrap_or(f64::MAX));
    let is_inclusive = |side| !part.has(Keyword::ExclusiveBound(side));
    let fits = |it: &f64| {
        (*it > min || *it == min && is_inclusive(Side::Min))
            && (*it < max || *it == max && is_inclusive(Side::Max))
    };
    let step = operand(part, Keyword::MultipleOf).or((kind == Type::Integer).then_some(1.0));
    let near = if min >= 1.0 { min } else { max };
    let candidates = [1.0, near, near + 1.0, near - 1.0, min.midpoint(max)];
    let candidates = candidates.map(|it| step.map_or(it, |step| (it / step).ceil() * step));
    number(candidates.into_iter().find(fits).unwrap_or(1.0))
}

fn string(part: Part<'_>, room: &mut Room) -> Option<Json> {
    let format = match part.node.get(Keyword::Format) {
        Some(Operand::Text(format)) => format.as_str(),
        _ => "",
    };
    let text = match format {
        "date-time" => TIME,
        "date" => "2025-01-01",
        "time" => "12:00:00Z",
        "uuid" => UUID,
        "email" => "name@example.com",
        "uri" | "uri-reference" => "https://example.com/",
        "ipv4" => "192.0.2.1",
        _ => TEXT,
    };
    let length = bounded(part, Measure::Length, text.len());
    room.take(length)?;
    Some(Json::String(text.chars().cycle().take(length).collect()))
}

fn array(part: Part<'_>, room: &mut Room) -> Option<Json> {
    let tuple = part.list(Keyword::PrefixItems);
    let rest = part.schema(Keyword::Items);
    let rest = rest.or(part.schema(Keyword::AdditionalItems));
    let required = bounded(part, Measure::Items, 0);
    let wanted = tuple.len().max(usize::from(rest.is_some()));
    let mut items = Vec::new();
    for index in 0..bounded(part, Measure::Items, wanted) {
        let schema = tuple.get(index).map(|id| part.at(*id)).or(rest);
        let item = |room: &mut Room| match schema {
            Some(schema) => any(schema, room),
            None => room.string(TEXT),
        };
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

fn object(part: Part<'_>, room: &mut Room) -> Option<Json> {
    let mut members = Object::new();
    for (name, schema) in part.members(Keyword::Properties) {
        let member = |room: &mut Room| room.take(name.len()).and_then(|()| any(schema, room));
        let value = if part.requires(name) {
            Some(member(room)?)
        } else {
            room.optional(member)
        };
        members.extend(value.map(|it| (name.to_owned(), it)));
    }
    if let Some(Operand::Set(names)) = part.node.get(Keyword::Required) {
        for name in names {
            room.take(name.len())?;
            members.entry(name.clone()).or_insert(Json::Null);
        }
    }
    Some(Json::Object(Box::new(members)))
}
