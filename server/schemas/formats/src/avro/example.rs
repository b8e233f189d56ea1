//! An [example](crate::example) of an Avro record.

use super::logical::Logical;
use super::unions::{Wrapping, wrapping};
use super::{Id, Kind, Node, Primitive, Schema};
use crate::example::{ExampleBudget, KEY, SECONDS, TEXT, UUID, number, object};
use crate::json::Json;

impl Schema {
    pub(crate) fn example(&self) -> Option<Json> {
        self.example_of(self.root, &mut ExampleBudget::new())
    }

    fn example_of(&self, id: Id, room: &mut ExampleBudget<Id>) -> Option<Json> {
        let node = &self.nodes[id];
        room.within(id, |room| match &node.kind {
            Kind::Record { fields, .. } => {
                let members = fields.iter().map(|(name, field)| {
                    room.take(name.len())?;
                    Some((name.clone(), self.example_of(field.id, room)?))
                });
                members.collect::<Option<Vec<_>>>().map(object)
            }
            Kind::Array(item) => {
                let item = room.optional(|room| self.example_of(*item, room));
                Some(Json::Array(Vec::from_iter(item)))
            }
            Kind::Map(value) => {
                let value = room.optional(|room| self.example_of(*value, room));
                Some(object(value.map(|it| (KEY.to_owned(), it))))
            }
            Kind::Union(branches) => self.example_of_union(branches, room),
            Kind::Enum(symbols) => room.string(symbols.first()?),
            _ => logical(node).or_else(|| scalar(&node.kind, room)),
        })
    }

    /// A null shows nothing of the type, so it is the last choice.
    fn example_of_union(&self, branches: &[Id], room: &mut ExampleBudget<Id>) -> Option<Json> {
        room.take(branches.len())?;
        let is_null = |id: &Id| self.nodes[*id].is(Primitive::Null);
        let is_wrapped = wrapping(&self.nodes, branches) == Wrapping::AllButNull;
        let first = |room: &mut ExampleBudget<Id>| {
            branches.iter().filter(|id| !is_null(id)).find_map(|id| {
                let value = self.example_of(*id, room)?;
                if !is_wrapped {
                    return Some(value);
                }
                let name = self.nodes[*id].to_string();
                room.take(name.len())?;
                Some(object([(name, value)]))
            })
        };
        if branches.iter().any(is_null) {
            room.optional(first).or(Some(Json::Null))
        } else {
            first(room)
        }
    }
}

fn logical(node: &Node) -> Option<Json> {
    const DAY: i64 = 86_400;
    if let Logical::Decimal { precision, scale } = node.logical? {
        return Some(number(u8::from(precision > scale)));
    }
    let name = node.properties.get("logicalType")?.as_str()?;
    Some(match name.trim_start_matches("local-") {
        "big-decimal" => number(1.5),
        "uuid" => Json::String(UUID.to_owned()),
        "date" => number(SECONDS / DAY),
        "time-millis" => number(SECONDS % DAY * 1_000),
        "time-micros" => number(SECONDS % DAY * 1_000_000),
        "timestamp-millis" => number(SECONDS * 1_000),
        "timestamp-micros" => number(SECONDS * 1_000_000),
        "timestamp-nanos" => number(SECONDS * 1_000_000_000),
        _ => return None,
    })
}

fn scalar(kind: &Kind, room: &mut ExampleBudget<Id>) -> Option<Json> {
    use Primitive::{Boolean, Bytes, Double, Float, Int, Long, String};
    match kind {
        Kind::Primitive(Boolean) => Some(Json::Bool(true)),
        Kind::Primitive(Int | Long) => Some(number(1)),
        Kind::Primitive(Float | Double) => Some(number(1.5)),
        Kind::Primitive(Bytes | String) => room.string(TEXT),
        Kind::Fixed(size) => room.take(*size).map(|()| Json::String("x".repeat(*size))),
        _ => Some(Json::Null),
    }
}
