//! Writes JSON as a payload. Fields go in the order of their numbers, as in Protobuf's libraries, so that a key gets
//! the same partition as from an application.

use std::collections::{BTreeMap, HashSet};

use prost_reflect::prost::Message as _;
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::prost_types::Any;
use prost_reflect::{
    ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor,
};

use super::UNKNOWN_FIELDS;
use super::scalars::{self, float, integer};
use super::well_known::{self, FIELDS, TYPE, WellKnown};
use crate::json::{Json, Object};
use crate::protobuf::error::{Error, Expected};
use crate::protobuf::memory::{self, Memory};
use crate::protobuf::pool;
use crate::{Adapted, Result};

/// A message that lies within `depth` others.
pub(super) fn message(kind: &MessageDescriptor, json: &Json, depth: usize) -> Result<Vec<u8>> {
    memory::check_depth(depth)?;
    let single = |name| Slot::named(kind, name)?.encode(json, depth);
    match (WellKnown::of(kind), json) {
        (Some(WellKnown::Struct | WellKnown::List | WellKnown::Value), Json::Object(object))
            if object.keys().eq([FIELDS]) =>
        {
            let marked = object[FIELDS]
                .as_object()
                .ok_or_else(|| Expected::Object.but_found(&object[FIELDS]))?;
            fields(kind, marked.iter(), depth)
        }
        (Some(WellKnown::Struct), _) => single("fields"),
        (Some(WellKnown::List), _) => single("values"),
        (Some(WellKnown::Value), _) => single(match json {
            Json::Null => "null_value",
            Json::Bool(_) => "bool_value",
            Json::Number(_) => "number_value",
            Json::String(_) => "string_value",
            Json::Array(_) => "list_value",
            Json::Object(_) => "struct_value",
        }),
        (Some(WellKnown::Any), Json::Object(object)) if object.contains_key(TYPE) => {
            any(kind, object, depth)
        }
        (_, Json::Object(object)) => fields(kind, object.iter(), depth),
        (Some(WellKnown::Wrapper), _) => single("value"),
        (Some(WellKnown::Text), _) => well_known::from_text(
            kind,
            json.as_str()
                .ok_or_else(|| Expected::String.but_found(json))?,
        ),
        (None | Some(WellKnown::Any | WellKnown::Empty), _) => {
            Err(Expected::Object.but_found(json))
        }
    }
}

fn any(kind: &MessageDescriptor, object: &Object, depth: usize) -> Result<Vec<u8>> {
    memory::check_depth(depth + 1)?;
    let url = object[TYPE]
        .as_str()
        .ok_or_else(|| Expected::String.but_found(&object[TYPE]))?;
    let packed = well_known::packed_type(kind, url);
    let packed = packed.ok_or_else(|| Error::UnknownMessage(url.into()))?;
    let value = match (WellKnown::of(&packed), object.get("value")) {
        (None, _) | (Some(WellKnown::Empty), None) => {
            let members = object.iter().filter(|(key, _)| *key != TYPE);
            fields(&packed, members, depth + 1)?
        }
        (Some(_), Some(value)) if object.len() == 2 => message(&packed, value, depth + 1)?,
        (Some(_), _) => return Err(Error::NotTypeAndValue.into()),
    };
    let type_url = url.to_owned();
    Ok(Any { type_url, value }.encode_to_vec())
}

fn fields<'a>(
    kind: &MessageDescriptor,
    members: impl Iterator<Item = (&'a String, &'a Json)>,
    depth: usize,
) -> Result<Vec<u8>> {
    let mut by_number = BTreeMap::new();
    let mut oneofs = HashSet::new();
    let mut unknown = Vec::new();
    for (key, json) in members {
        if key == UNKNOWN_FIELDS {
            unknown = unknown_fields(kind, json, depth).map_err(|error| error.in_field(key))?;
            continue;
        }
        let slot = Slot::named(kind, key)?;
        if matches!(json, Json::Null) && !slot.holds_null() {
            continue;
        }
        let data = slot.encode(json, depth).map_err(|it| it.in_field(key))?;
        if by_number.insert(slot.number, data).is_some() {
            return Err(Error::RepeatedField(key.into()).into());
        }
        if let Some(oneof) = slot.oneof
            && !oneofs.insert(oneof.name().to_owned())
        {
            return Err(Error::RepeatedOneof(oneof.name().into()).into());
        }
    }
    let mut required = kind.fields().filter(FieldDescriptor::is_required);
    if let Some(missing) = required.find(|field| !by_number.contains_key(&field.number())) {
        return Err(Error::MissingField(missing.full_name().into()).into());
    }
    Ok(Vec::from_iter(by_number.into_values().chain([unknown])).concat())
}

/// `json` without the fields that were removed from `kind`, which a reserved name shows too.
pub(super) fn pruned(
    kind: &MessageDescriptor,
    json: &Json,
    path: &str,
    notes: &mut Adapted,
) -> Json {
    let members = match json {
        Json::Array(items) => {
            return Json::Array(
                items
                    .iter()
                    .map(|it| pruned(kind, it, path, notes))
                    .collect(),
            );
        }
        Json::Object(members) if WellKnown::of(kind).is_none() => members,
        _ => return json.clone(),
    };
    let is_complete =
        kind.fields().len() > 0 && kind.fields().all(|it| members.contains_key(it.name()));
    let mut kept = Object::new();
    for (key, member) in members.iter() {
        let (slot, path) = if kind.is_map_entry() {
            (
                Ok(Slot::from(kind.map_entry_value_field())),
                path.to_owned(),
            )
        } else {
            (Slot::named(kind, key), format!("{path}.{key}"))
        };
        let is_removed = || is_complete || kind.reserved_names().any(|it| it == key);
        let member = match slot.map(|it| it.kind) {
            Ok(Kind::Message(inner)) => pruned(&inner, member, &path, notes),
            Err(_) if key != UNKNOWN_FIELDS && is_removed() => {
                notes.leave_out(&path);
                continue;
            }
            _ => member.clone(),
        };
        kept.insert(key.clone(), member);
    }
    Json::Object(kept.into())
}

/// The bytes must be whole fields. A newer schema than the one that printed them may know some of them.
fn unknown_fields(kind: &MessageDescriptor, json: &Json, depth: usize) -> Result<Vec<u8>> {
    let data = scalars::bytes(json)?;
    Memory(usize::MAX).decode(kind, &data, depth)?;
    Ok(data)
}

#[derive(Clone, Copy, PartialEq)]
enum Shape {
    Single,
    /// A single value that is left out if it is the default.
    Implicit,
    List,
    Packed,
    Map,
}

/// A field or an extension.
struct Slot {
    number: u32,
    kind: Kind,
    shape: Shape,
    is_group: bool,
    oneof: Option<OneofDescriptor>,
}

impl From<FieldDescriptor> for Slot {
    fn from(field: FieldDescriptor) -> Self {
        Self {
            number: field.number(),
            kind: field.kind(),
            shape: match &field {
                field if field.is_map() => Shape::Map,
                field if field.is_packed() => Shape::Packed,
                field if field.is_list() => Shape::List,
                field if pool::has_presence(field) => Shape::Single,
                _ => Shape::Implicit,
            },
            is_group: field.is_group(),
            oneof: field.containing_oneof(),
        }
    }
}

impl From<ExtensionDescriptor> for Slot {
    fn from(field: ExtensionDescriptor) -> Self {
        Self {
            number: field.number(),
            kind: field.kind(),
            shape: match &field {
                field if field.is_map() => Shape::Map,
                field if field.is_packed() => Shape::Packed,
                field if field.is_list() => Shape::List,
                _ => Shape::Single,
            },
            is_group: field.is_group(),
            oneof: None,
        }
    }
}

impl Slot {
    /// Names are what `decode` prints, so one field's name wins over another's JSON name.
    fn named(message: &MessageDescriptor, key: &str) -> Result<Self, Error> {
        message
            .get_field_by_name(key)
            .or_else(|| message.get_field_by_json_name(key))
            .map(Self::from)
            .or_else(|| message.get_extension_by_json_name(key).map(Self::from))
            .ok_or_else(|| Error::UnknownField {
                message: message.full_name().into(),
                field: key.into(),
            })
    }

    /// For all other fields, `null` means that they are absent.
    fn holds_null(&self) -> bool {
        match (&self.kind, self.shape) {
            (Kind::Message(kind), Shape::Single) => WellKnown::of(kind) == Some(WellKnown::Value),
            (Kind::Enum(kind), Shape::Single) => scalars::is_null_value(kind),
            _ => false,
        }
    }

    fn encode(&self, json: &Json, depth: usize) -> Result<Vec<u8>> {
        let items = || {
            json.as_array()
                .ok_or_else(|| Expected::Array.but_found(json))
        };
        let mut out = Vec::new();
        match self.shape {
            Shape::Single => self.put(json, depth, &mut out)?,
            Shape::Implicit => {
                let mut bare = Vec::new();
                value(&self.kind, json, depth, &mut bare)?;
                // Each default is encoded as zeros, and -0.0 is not.
                if bare.iter().any(|byte| *byte != 0) {
                    encode_key(self.number, self.kind.wire_type(), &mut out);
                    out.extend(bare);
                }
            }
            Shape::List => {
                for item in items()? {
                    self.put(item, depth, &mut out)?;
                }
            }
            Shape::Packed => {
                let mut packed = Vec::new();
                for item in items()? {
                    value(&self.kind, item, depth, &mut packed)?;
                }
                if !packed.is_empty() {
                    encode_key(self.number, WireType::LengthDelimited, &mut out);
                    delimited(&packed, &mut out);
                }
            }
            Shape::Map => {
                for (key, json) in json
                    .as_object()
                    .ok_or_else(|| Expected::Object.but_found(json))?
                {
                    let entry = self.entry(key, json, depth + 1);
                    encode_key(self.number, WireType::LengthDelimited, &mut out);
                    delimited(&entry.map_err(|error| error.in_field(key))?, &mut out);
                }
            }
        }
        Ok(out)
    }

    /// Writes one value with the field's number.
    fn put(&self, json: &Json, depth: usize, out: &mut Vec<u8>) -> Result<()> {
        match &self.kind {
            Kind::Message(group) if self.is_group => {
                encode_key(self.number, WireType::StartGroup, out);
                out.extend(message(group, json, depth + 1)?);
                encode_key(self.number, WireType::EndGroup, out);
                Ok(())
            }
            kind => {
                encode_key(self.number, kind.wire_type(), out);
                value(kind, json, depth, out)
            }
        }
    }

    fn entry(&self, key: &str, json: &Json, depth: usize) -> Result<Vec<u8>> {
        memory::check_depth(depth)?;
        let entry = self.kind.as_message().expect("an entry is a message");
        let key_slot = Self::from(entry.map_entry_key_field());
        let key = match (&key_slot.kind, key.parse()) {
            (Kind::Bool, Ok(flag)) => Json::Bool(flag),
            _ => Json::String(key.to_owned()),
        };
        let mut out = Vec::new();
        key_slot.put(&key, depth, &mut out)?;
        Self::from(entry.map_entry_value_field()).put(json, depth, &mut out)?;
        Ok(out)
    }
}

/// Writes one value without a field's number.
fn value(kind: &Kind, json: &Json, depth: usize, out: &mut Vec<u8>) -> Result<()> {
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)) as u64;
    match kind {
        Kind::Message(kind) => delimited(&message(kind, json, depth + 1)?, out),
        Kind::String => delimited(
            json.as_str()
                .ok_or_else(|| Expected::String.but_found(json))?
                .as_bytes(),
            out,
        ),
        Kind::Bytes => delimited(&scalars::bytes(json)?, out),
        Kind::Bool => out.push(scalars::boolean(json)?.into()),
        Kind::Enum(kind) => encode_varint(scalars::enum_number(kind, json)? as u64, out),
        Kind::Int32 => encode_varint(integer::<i32>(json)? as u64, out),
        Kind::Int64 => encode_varint(integer::<i64>(json)? as u64, out),
        Kind::Uint32 => encode_varint(integer::<u32>(json)?.into(), out),
        Kind::Uint64 => encode_varint(integer(json)?, out),
        Kind::Sint32 => encode_varint(zigzag(integer::<i32>(json)?.into()), out),
        Kind::Sint64 => encode_varint(zigzag(integer(json)?), out),
        Kind::Fixed32 => out.extend(integer::<u32>(json)?.to_le_bytes()),
        Kind::Fixed64 => out.extend(integer::<u64>(json)?.to_le_bytes()),
        Kind::Sfixed32 => out.extend(integer::<i32>(json)?.to_le_bytes()),
        Kind::Sfixed64 => out.extend(integer::<i64>(json)?.to_le_bytes()),
        Kind::Float => out.extend(float::<f32>(json)?.to_le_bytes()),
        Kind::Double => out.extend(float::<f64>(json)?.to_le_bytes()),
    }
    Ok(())
}

fn delimited(content: &[u8], out: &mut Vec<u8>) {
    encode_varint(content.len() as u64, out);
    out.extend_from_slice(content);
}
