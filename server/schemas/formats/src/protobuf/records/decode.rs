//! Prints a payload as JSON.

use std::collections::BTreeMap;

use base64::display::Base64Display;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage as _, Value};

use super::UNKNOWN_FIELDS;
use super::well_known::{self, FIELDS, TYPE, WellKnown};
use crate::json::{self, quoted};
use crate::protobuf::memory::{self, Memory};
use crate::protobuf::{Error, pool};
use crate::{Cause, Output, Result};

pub(super) struct Record {
    pub(super) json: String,
    /// At any depth.
    pub(super) has_unknown_fields: bool,
}

pub(super) fn record(kind: &MessageDescriptor, payload: &[u8], max_bytes: usize) -> Result<Record> {
    let mut printer = Printer {
        out: Output::new(max_bytes),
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
    out: Output,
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
                write!(self.out, "{{\"{FIELDS}\":")?;
                self.object(message, depth)?;
                self.out.push("}")
            }
            None | Some(WellKnown::Empty) => self.object(message, depth),
            _ if message.unknown_fields().next().is_some() => self.object(message, depth),
            Some(WellKnown::Any) => self.any(message, depth),
            Some(WellKnown::Text) => match well_known::to_text(message) {
                Some(text) => self.out.push(&quoted(&text)),
                None => self.object(message, depth),
            },
            Some(WellKnown::Value) => match message.fields().next() {
                Some((_, Value::EnumNumber(_))) | None => self.out.push("null"),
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
        write!(self.out, "{{\"{TYPE}\":{}", quoted(&any.type_url))?;
        if WellKnown::of(&kind).is_some() {
            self.key("value")?;
            self.message(&content, depth + 1)?;
        } else {
            self.fields(&content, depth + 1)?;
        }
        self.out.push("}")
    }

    fn object(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        self.out.push("{")?;
        self.fields(message, depth)?;
        self.out.push("}")
    }

    fn fields(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let kind = message.descriptor();
        self.memory.spend(kind.fields().len())?;
        for field in kind.fields() {
            if message.has_field(&field) || !pool::has_presence(&field) {
                self.key(field.name())?;
                self.value(&field.kind(), &message.get_field(&field), depth)?;
            } else if field.is_required() {
                return Err(Error::MissingField(field.full_name().into()).into());
            }
        }
        for (extension, value) in message.extensions() {
            self.key(extension.json_name())?;
            self.value(&extension.kind(), value, depth)?;
        }
        let unknown = memory::unknown_fields(message);
        if !unknown.is_empty() {
            self.has_unknown_fields = true;
            self.key(UNKNOWN_FIELDS)?;
            self.bytes(&unknown)?;
        }
        Ok(())
    }

    /// `depth` is that of the message which has the value.
    fn value(&mut self, kind: &Kind, value: &Value, depth: usize) -> Result<()> {
        match value {
            Value::Message(message) => self.message(message, depth + 1),
            Value::List(items) => {
                self.out.push("[")?;
                for item in items {
                    self.comma()?;
                    self.value(kind, item, depth)?;
                }
                self.out.push("]")
            }
            Value::Map(entries) => {
                let entry = kind.as_message().expect("an entry is a message");
                let kind = entry.map_entry_value_field().kind();
                self.out.push("{")?;
                for (key, value) in BTreeMap::from_iter(entries) {
                    self.key(&key_text(key))?;
                    self.value(&kind, value, depth + 1)?;
                }
                self.out.push("}")
            }
            Value::EnumNumber(number) => {
                match kind.as_enum().and_then(|it| it.get_value(*number)) {
                    Some(symbol) => self.out.push(&quoted(symbol.name())),
                    None => write!(self.out, "{number}"),
                }
            }
            Value::String(text) => self.out.push(&quoted(text)),
            Value::Bytes(bytes) => self.bytes(bytes),
            Value::Bool(value) => write!(self.out, "{value}"),
            Value::I32(number) => write!(self.out, "{number}"),
            Value::I64(number) => write!(self.out, "{number}"),
            Value::U32(number) => write!(self.out, "{number}"),
            Value::U64(number) => write!(self.out, "{number}"),
            Value::F32(number) => self.out.push(&json::float(&format!("{number:?}"))),
            Value::F64(number) => self.out.push(&json::float(&format!("{number:?}"))),
        }
    }

    fn bytes(&mut self, bytes: &[u8]) -> Result<()> {
        let base64 = Base64Display::new(bytes, &BASE64_STANDARD);
        write!(self.out, "\"{base64}\"")
    }

    fn key(&mut self, key: &str) -> Result<()> {
        self.comma()?;
        write!(self.out, "{}:", quoted(key))
    }

    /// Separates the next item from the one before it, if there is one.
    fn comma(&mut self) -> Result<()> {
        if self.out.as_str().ends_with(['{', '[']) {
            return Ok(());
        }
        self.out.push(",")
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
