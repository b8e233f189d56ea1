//! The messages in `google.protobuf` that have a special form in JSON.
//!
//! A value that its form cannot hold is written by its fields, like any other message: a `Timestamp` beyond the year
//! 9999, or an `Any` of a type that the schema lacks. Every object is a valid `Struct` or `Value`, so their fields are
//! marked, as in `{"[fields]": {"number_value": "NaN"}}`.

use prost_reflect::prost::Message as _;
use prost_reflect::{DynamicMessage, MapKey, MessageDescriptor, ReflectMessage as _, Value};

use crate::Result;
use crate::protobuf::error::{Error, Report};

pub(super) const FIELDS: &str = "[fields]";
pub(super) const TYPE: &str = "@type";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum WellKnown {
    /// `{"@type": URL, …}`
    Any,
    Empty,
    /// A string: `Timestamp`, `Duration` and `FieldMask`.
    Text,
    /// Its only field: `DoubleValue` and the like.
    Wrapper,
    /// Any object.
    Struct,
    /// Any array.
    List,
    /// Any JSON.
    Value,
}

impl WellKnown {
    pub(super) fn of(kind: &MessageDescriptor) -> Option<Self> {
        Some(match kind.full_name().strip_prefix("google.protobuf.")? {
            "Any" => Self::Any,
            "Empty" => Self::Empty,
            "Timestamp" | "Duration" | "FieldMask" => Self::Text,
            "BoolValue" | "BytesValue" | "StringValue" | "FloatValue" | "DoubleValue"
            | "Int32Value" | "Int64Value" | "UInt32Value" | "UInt64Value" => Self::Wrapper,
            "Struct" => Self::Struct,
            "ListValue" => Self::List,
            "Value" => Self::Value,
            _ => return None,
        })
    }
}

/// The type that the URL in an `Any` names.
pub(super) fn packed_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    let name = url.rsplit('/').next()?;
    any.parent_pool().get_message_by_name(name)
}

/// The string for a [`WellKnown::Text`], if reading it gives the same message again.
pub(super) fn to_text(message: &DynamicMessage) -> Option<String> {
    let json = serde_json::to_value(message).ok()?;
    let text = json.as_str()?;
    let read_back = from_text(&message.descriptor(), text).ok()?;
    (read_back == message.encode_to_vec()).then(|| text.to_owned())
}

pub(super) fn from_text(kind: &MessageDescriptor, text: &str) -> Result<Vec<u8>> {
    let message = DynamicMessage::deserialize(kind.clone(), serde_json::Value::from(text));
    let message = message.map_err(|cause| Error::InvalidWellKnown {
        kind: kind.name().into(),
        cause: Report::of(&cause),
    })?;
    Ok(message.encode_to_vec())
}

/// Whether the outermost level of a `Struct`, `ListValue` or `Value` can be written as plain JSON.
pub(super) fn is_plain_json(message: &DynamicMessage) -> bool {
    if message.unknown_fields().next().is_some() {
        return false;
    }
    match message.fields().next().map(|(_, value)| value) {
        None => WellKnown::of(&message.descriptor()) != Some(WellKnown::Value),
        Some(Value::F64(number)) => number.is_finite(),
        Some(Value::EnumNumber(null)) => *null == 0,
        Some(Value::Message(struct_or_list)) => is_plain_json(struct_or_list),
        Some(Value::Map(members)) => !members.keys().map(MapKey::as_str).eq([Some(FIELDS)]),
        Some(_) => true,
    }
}
