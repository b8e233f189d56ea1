//! Prints a payload as JSON.

use std::collections::BTreeMap;

use base64::display::Base64Display;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage as _, Value};

use super::UNKNOWN_FIELDS;
use super::well_known::{self, FIELDS, TYPE, WellKnown};
use crate::json::{self, Writer};
use crate::protobuf::memory::{self, Memory};
use crate::protobuf::{Error, pool};
use crate::{Cause, Result};

pub(super) struct Record {
    pub(super) json: String,
    /// At any depth.
    pub(super) has_unknown_fields: bool,
}

pub(super) fn record(kind: &MessageDescriptor, payload: &[u8], max_bytes: usize) -> Result<Record> {
    let mut printer = Printer {
        out: Writer::new(max_bytes),
        memory: Memory(max_bytes.max(memory::RECORD_BYTES)),
        has_unknown_fields: false,
    };
    let message = printer.memory.decode(kind, payload, 0)?;
    if !payload.is_empty() && memory::unknown_fields(&message).len() == payload.len() {
        return Err(Error::OnlyUnknownFields(kind.full_name().into()).into());
    }
    printer.message(&message, 0)?;
    Ok(Record {
        json: printer.out.finish(),
        has_unknown_fields: printer.has_unknown_fields,
    })
}

/// Whether the data is not of the type that it was read as. Reaching a limit does not show that.
pub(super) fn is_misfit(error: &crate::Error) -> bool {
    use Error::{Malformed, MissingField, OnlyUnknownFields, Truncated};
    matches!(
        error.cause(),
        Cause::Protobuf(Malformed(_) | Truncated | OnlyUnknownFields(_) | MissingField(_))
    )
}

struct Printer {
    out: Writer,
    memory: Memory,
    has_unknown_fields: bool,
}

impl Printer {
    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        memory::check_depth(depth)?;
        match WellKnown::of(&message.descriptor()) {
            Some(WellKnown::Struct | WellKnown::List | WellKnown::Value)
                if !well_known::is_plain_json(message) =>
            {
                self.out.open('{')?;
                self.out.key(FIELDS)?;
                self.object(message, depth)?;
                self.out.close('}')
            }
            None | Some(WellKnown::Empty) => self.object(message, depth),
            _ if message.unknown_fields().next().is_some() => self.object(message, depth),
            Some(WellKnown::Any) => self.any(message, depth),
            Some(WellKnown::Text) => match well_known::to_text(message) {
                Some(text) => self.out.string(text),
                None => self.object(message, depth),
            },
            Some(WellKnown::Value) => match message.fields().next() {
                Some((_, Value::EnumNumber(_))) | None => self.out.literal("null"),
                Some((field, value)) => self.value(&field.kind(), value, depth),
            },
            Some(WellKnown::Wrapper | WellKnown::Struct | WellKnown::List) => {
                let only = message.descriptor().get_field(1).expect("it is built in");
                self.value(&only.kind(), &message.get_field(&only), depth)
            }
        }
    }

    fn any(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let any: Any = message.transcode_to().map_err(Error::Malformed)?;
        let Some(kind) = well_known::packed_type(&message.descriptor(), &any.type_url) else {
            return self.object(message, depth);
        };
        let content = match self.memory.decode(&kind, &any.value, depth + 1) {
            Err(error) if is_misfit(&error) => return self.object(message, depth),
            content => content?,
        };
        self.out.open('{')?;
        self.out.key(TYPE)?.string(&any.type_url)?;
        if WellKnown::of(&kind).is_some() {
            self.out.key("value")?;
            self.message(&content, depth + 1)?;
        } else {
            self.fields(&content, depth + 1)?;
        }
        self.out.close('}')
    }

    fn object(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        self.out.open('{')?;
        self.fields(message, depth)?;
        self.out.close('}')
    }

    fn fields(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let kind = message.descriptor();
        self.memory.spend(kind.fields().len())?;
        for field in kind.fields() {
            if message.has_field(&field) || !pool::has_presence(&field) {
                self.out.key(field.name())?;
                self.value(&field.kind(), &message.get_field(&field), depth)?;
            } else if field.is_required() {
                return Err(Error::MissingField(field.full_name().into()).into());
            }
        }
        for (extension, value) in message.extensions() {
            self.out.key(extension.json_name())?;
            self.value(&extension.kind(), value, depth)?;
        }
        let unknown = memory::unknown_fields(message);
        if !unknown.is_empty() {
            self.has_unknown_fields = true;
            self.out.key(UNKNOWN_FIELDS)?;
            self.bytes(&unknown)?;
        }
        Ok(())
    }

    /// `depth` is that of the message which has the value.
    fn value(&mut self, kind: &Kind, value: &Value, depth: usize) -> Result<()> {
        match value {
            Value::Message(message) => self.message(message, depth + 1),
            Value::List(items) => {
                self.out.open('[')?;
                for item in items {
                    self.value(kind, item, depth)?;
                }
                self.out.close(']')
            }
            Value::Map(entries) => {
                let entry = kind.as_message().expect("an entry is a message");
                let kind = entry.map_entry_value_field().kind();
                self.out.open('{')?;
                for (key, value) in BTreeMap::from_iter(entries) {
                    self.out.key(key_text(key))?;
                    self.value(&kind, value, depth + 1)?;
                }
                self.out.close('}')
            }
            Value::EnumNumber(number) => {
                match kind.as_enum().and_then(|it| it.get_value(*number)) {
                    Some(symbol) => self.out.string(symbol.name()),
                    None => self.out.literal(number),
                }
            }
            Value::String(text) => self.out.string(text),
            Value::Bytes(bytes) => self.bytes(bytes),
            Value::Bool(value) => self.out.literal(value),
            Value::I32(number) => self.out.literal(number),
            Value::I64(number) => self.out.literal(number),
            Value::U32(number) => self.out.literal(number),
            Value::U64(number) => self.out.literal(number),
            Value::F32(number) => self.out.literal(json::float(&format!("{number:?}"))),
            Value::F64(number) => self.out.literal(json::float(&format!("{number:?}"))),
        }
    }

    fn bytes(&mut self, bytes: &[u8]) -> Result<()> {
        let base64 = Base64Display::new(bytes, &BASE64_STANDARD);
        self.out.string(base64)
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::String(text) => text.clone(),
        MapKey::Bool(value) => value.to_string(),
        MapKey::I32(number) => number.to_string(),
        MapKey::I64(number) => number.to_string(),
        MapKey::U32(number) => number.to_string(),
        MapKey::U64(number) => number.to_string(),
    }
}
