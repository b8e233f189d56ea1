//! An [example](crate::example) of a Protobuf message. No value is its field's default, which a payload leaves out.

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::well_known::WellKnown;
use crate::example::{self, KEY, TEXT, TIME, number, object};
use crate::json::Json;

type ExampleBudget = example::ExampleBudget<MessageDescriptor>;

pub(super) fn record(kind: &MessageDescriptor) -> Option<Json> {
    message(kind, &mut ExampleBudget::new())
}

fn message(kind: &MessageDescriptor, room: &mut ExampleBudget) -> Option<Json> {
    room.within(kind.clone(), |room| match WellKnown::of(kind) {
        None => fields(kind, room),
        Some(WellKnown::Any | WellKnown::Empty | WellKnown::Struct) => Some(object([])),
        Some(WellKnown::List) => Some(Json::Array(Vec::new())),
        Some(WellKnown::Wrapper) => single(&kind.get_field_by_name("value")?.kind(), room),
        Some(WellKnown::Text | WellKnown::Value) => room.string(match kind.name() {
            "Timestamp" => TIME,
            "Duration" => "1s",
            _ => TEXT,
        }),
    })
}

fn fields(kind: &MessageDescriptor, room: &mut ExampleBudget) -> Option<Json> {
    let (mut members, mut oneofs) = (Vec::new(), Vec::new());
    for field in kind.fields() {
        let oneof = field.containing_oneof();
        if oneof.as_ref().is_some_and(|it| oneofs.contains(it)) {
            continue;
        }
        let value = if field.is_required() {
            Some(member(&field, room)?)
        } else {
            room.optional(|room| member(&field, room))
        };
        if let Some(value) = value {
            members.push((field.name().to_owned(), value));
            oneofs.extend(oneof);
        }
    }
    Some(object(members))
}

fn member(field: &FieldDescriptor, room: &mut ExampleBudget) -> Option<Json> {
    room.take(field.name().len())?;
    match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            let key = match entry.map_entry_key_field().kind() {
                Kind::String => KEY,
                Kind::Bool => "true",
                _ => "1",
            };
            let value = single(&entry.map_entry_value_field().kind(), room)?;
            Some(object([(key.to_owned(), value)]))
        }
        kind if field.is_list() => Some(Json::Array(vec![single(&kind, room)?])),
        kind => single(&kind, room),
    }
}

fn single(kind: &Kind, room: &mut ExampleBudget) -> Option<Json> {
    match kind {
        Kind::Message(kind) => message(kind, room),
        Kind::Enum(kind) => room.string(kind.values().take(2).last()?.name()),
        Kind::String => room.string(TEXT),
        Kind::Bytes => room.string("dGV4dA=="),
        Kind::Bool => Some(Json::Bool(true)),
        Kind::Float | Kind::Double => Some(number(1.5)),
        _ => Some(number(1)),
    }
}
