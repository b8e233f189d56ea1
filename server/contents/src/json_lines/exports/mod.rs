//! Translates the exports of other tools into our own lines.
//!
//! An object comes here only if it is not valid in our format, so no file of ours changes its meaning. A record is
//! never guessed at in silence: an unknown field is an error, and what the export leaves open is a [`Doubt`].
//!
//! The schema ids in an export are those of another cluster. So what a tool has decoded is encoded by the topic's
//! subject.

mod doubt;
mod fields;
mod shapes;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use serde_json::value::RawValue;

pub(super) use self::doubt::Doubt;
pub(super) use self::fields::{Object, array, looks_like_base64, timestamp};
use self::fields::{Shown, base64, looks_like_binary, string};
pub(super) use self::shapes::signatures;
use self::shapes::{LAMBDA, REST_PROXY, RPK, SHAPES, Shape, Tool};
use super::line::without_layout;
use super::{Origin, Part, Target};

/// A key or a value.
enum Data {
    Null,
    Bytes(Vec<u8>),
    /// A string stands for its text, as in our format.
    Json(String),
    /// What the tool has decoded by a schema.
    Decoded(String),
}

/// A record as a line of ours.
pub(super) struct Translated {
    pub(super) text: String,
    /// Of the key and the value.
    pub(super) origins: [Origin; 2],
    pub(super) is_of_rpk: bool,
}

/// The names of a record's key or value, and those of its schema's id.
fn names_of(part: Part) -> (&'static [&'static str], [&'static str; 2]) {
    match part {
        Part::Key => (&["key", "Key"], ["key_schema_id", "keySchemaId"]),
        Part::Value => (
            &["value", "Value", "payload", "message"],
            ["value_schema_id", "valueSchemaId"],
        ),
    }
}

fn origin_of(tool: Tool, record: &Object<'_>, part: Part, data: &Data) -> Origin {
    let (names, ids) = names_of(part);
    let has_id = record.get(&ids).is_some();
    match tool {
        Tool::RedpandaConsole if matches!(data, Data::Decoded(_)) => Origin::RedpandaConsole,
        Tool::Akhq if has_id => Origin::Akhq,
        _ if has_id => Origin::Decoded,
        // What kcat has not decoded is a string, unless the user has parsed that with jq.
        Tool::Kcat if record.get(names).is_some_and(|json| !json.starts_with('"')) => {
            Origin::PossiblyDecoded
        }
        // Kafka UI begins with the value. Only its early releases print a decimal as bytes.
        Tool::Kafkactl if record.names().next() == Some("Value") => Origin::ProbablyOwn,
        // A request that names no schema has plain JSON.
        Tool::RestProxy => Origin::ProbablyOwn,
        Tool::Kcat | Tool::Akhq | Tool::RedpandaConsole | Tool::Lambda => Origin::Own,
        _ => Origin::PossiblyDecoded,
    }
}

/// Whether a line is a record that Highwater or another tool has saved.
pub fn is_export(line: &[u8]) -> bool {
    let object = str::from_utf8(line).ok().and_then(Object::parse);
    object.is_some_and(|it| shape_of(&it).is_some() || (fits(&RPK, &it) && it.has("value")))
}

pub(super) fn is_of_kcat(text: &str) -> bool {
    let shape = Object::parse(text).and_then(|it| shape_of(&it));
    shape.is_some_and(|it| it.tool == Tool::Kcat)
}

fn fits(shape: &Shape, record: &Object<'_>) -> bool {
    shape.required.split_whitespace().all(|it| record.has(it))
}

fn shape_of(record: &Object<'_>) -> Option<&'static Shape> {
    // rpk leaves out whatever is null or empty, so with anything else this is our own line with a mistake.
    let is_of_rpk =
        |(name, json): &(Cow<'_, str>, &str)| RPK.knows(name) && !["null", "[]"].contains(json);
    let rpk = || (fits(&RPK, record) && record.0.iter().all(is_of_rpk)).then_some(&RPK);
    SHAPES.iter().find(|it| fits(it, record)).or_else(rpk)
}

/// Translates one object.
pub(super) struct Translator {
    subjects: [Option<String>; 2],
    /// Whether an option names the schema.
    is_chosen: [bool; 2],
    is_base64: [bool; 2],
    /// Whether each character stands for a byte. kcat prints binary data as it is, which no JSON parser takes.
    pub(super) is_latin1: bool,
    pub(super) doubts: Vec<Doubt>,
}

impl Translator {
    pub(super) fn new(target: &Target, is_base64: [bool; 2]) -> Self {
        Translator {
            subjects: target.subjects.clone(),
            is_chosen: Part::BOTH.map(|part| target.chosen(part).is_some()),
            is_base64,
            is_latin1: false,
            doubts: Vec::new(),
        }
    }

    /// The lines for an object, or `None` if it is of no known tool.
    pub(super) fn translate(&mut self, text: &str) -> Result<Option<Vec<Translated>>> {
        let Some(object) = Object::parse(text) else {
            return Ok(None);
        };
        let (shape, records) = match (shape_of(&object), object.get(&["records"])) {
            (Some(shape), _) => (shape, vec![object]),
            (None, Some(records)) => match listed(&object, records) {
                Some(listed) => listed,
                None => return Ok(None),
            },
            (None, None) => return Ok(None),
        };
        if text.contains('\u{fffd}') {
            self.doubts.push(Doubt::Replaced);
        }
        let lines = records.iter().map(|record| self.line(shape, record));
        let lines = lines.collect::<Result<_>>().map(Some);
        lines.map_err(|cause| anyhow!("this looks like an export of {}, but {cause}", shape.name))
    }

    fn line(&mut self, shape: &Shape, record: &Object<'_>) -> Result<Translated> {
        if let Some((name, json)) = record.0.iter().find(|(name, _)| !shape.knows(name)) {
            bail!("it has the unknown field `{name:.100}`: {json:.100}");
        }
        ensure!(fits(shape, record), "a record has no value");
        if let Some(fields) = record.get(&["exceededFields"]) {
            ensure!(
                ["\"\"", "[]"].contains(&fields),
                "it has cut off {fields:.100}"
            );
        }
        let mut members = Vec::new();
        members.extend(record.get(&["topic"]).map(|it| format!("\"topic\":{it}")));
        if let Some(json) = record.get(&["partition", "Partition", "partitionID"]) {
            let number = json.trim_matches('"').parse::<u32>();
            let number = number.with_context(|| format!("{json:.100} is no partition"))?;
            members.push(format!("\"partition\":{number}"));
        }
        members.extend(
            record
                .get(&["offset", "Offset"])
                .map(|json| format!("\"offset\":{json}")),
        );
        // Without a timestamp, kcat may print 0.
        let has_time = record.string("tstype").is_none_or(|it| it != "unknown");
        if let Some(json) = record
            .get(&["timestamp", "Timestamp", "ts"])
            .filter(|_| has_time)
        {
            members.push(format!(
                "\"timestamp\":{}",
                fields::timestamp_of(shape.tool, json)?
            ));
        }
        if let Some(json) = record.get(&["headers", "Headers"]) {
            let mut headers = Vec::new();
            for (name, value) in fields::headers(shape.tool, json)? {
                if shape.tool == Tool::Kafkactl && value.as_deref().is_some_and(looks_like_binary) {
                    self.doubts.push(Doubt::Base64Header);
                }
                let name = BASE64_STANDARD.encode(self.bytes(name)?);
                headers.push(match value {
                    Some(it) => json!({"key_base64": name, "value_base64": BASE64_STANDARD.encode(self.bytes(it)?)}),
                    None => json!({"key_base64": name}),
                });
            }
            members.push(format!("\"headers\":{}", json!(headers)));
        }
        let mut origins = [Origin::Own; 2];
        for part in Part::BOTH {
            let data = self.data(shape, record, part)?;
            origins[part as usize] = origin_of(shape.tool, record, part, &data);
            members.push(self.members(part, data));
        }
        Ok(Translated {
            text: format!("{{{}}}", members.join(",")),
            origins,
            is_of_rpk: shape.tool == Tool::Rpk,
        })
    }

    fn data(&mut self, shape: &Shape, record: &Object<'_>, part: Part) -> Result<Data> {
        let tool = shape.tool;
        let (names, ids) = names_of(part);
        let Some(json) = record.get(names) else {
            if part == Part::Value && !names.iter().any(|it| record.has(it)) {
                self.doubts.push(Doubt::NoValue(shape.name));
            }
            return Ok(Data::Null);
        };
        let is_decoded = record.get(&ids).is_some();
        let text = string(json);
        match (tool, part, text.as_deref()) {
            (Tool::RedpandaConsole, ..) => return self.shown(part, serde_json::from_str(json)?),
            (Tool::Lambda, ..) => return Ok(Data::Bytes(base64(json)?)),
            (Tool::ConfluentConsole, _, None)
                if Object::parse(json).is_some_and(|it| it.has("__raw__")) =>
            {
                bail!("it could not decode the {}", part.name())
            }
            (Tool::Kafdrop, _, Some("empty")) => return Ok(self.null(Doubt::WordEmpty)),
            (Tool::Kaf, Part::Key, Some("")) => return Ok(self.null(Doubt::TakenForNull)),
            (Tool::Kaf, Part::Value, Some("")) => self.doubts.push(Doubt::TakenForEmpty),
            _ if self.is_base64[part as usize] => {
                return Ok(Data::Bytes(base64(json)?));
            }
            (Tool::Kcat, _, Some(text)) if self.is_latin1 => {
                return Ok(Data::Bytes(self.bytes(text.into())?));
            }
            (Tool::Kcat, _, None) if self.is_latin1 => {
                return Ok(Data::Decoded(String::from_utf8(self.bytes(json.into())?)?));
            }
            (Tool::Kafkactl | Tool::ConfluentConsole | Tool::RestProxy, _, Some(text))
                if !is_decoded && looks_like_base64(text) =>
            {
                self.doubts.push(Doubt::Base64(part));
            }
            _ => {}
        }
        // Except for kcat, the tools put the JSON that they have decoded into a string, and not all say that they did.
        let may_be_decoded =
            is_decoded || (tool != Tool::Kcat && self.subjects[part as usize].is_some());
        let inner = text.filter(|it| {
            (may_be_decoded || self.is_chosen[part as usize])
                && it.trim_start().starts_with(['{', '['])
                && serde_json::from_str::<&RawValue>(it).is_ok()
        });
        Ok(match inner {
            Some(inner) => Data::Decoded(inner),
            None if is_decoded => Data::Decoded(json.to_owned()),
            None => Data::Json(json.to_owned()),
        })
    }

    fn shown(&mut self, part: Part, shown: Shown<'_>) -> Result<Data> {
        let payload = shown.payload.map_or("null", RawValue::get).to_owned();
        let by_schema = ["avro", "protobuf", "protobufSchema", "jsonSchema"];
        let is_decoded = shown.schema_id != 0 || by_schema.contains(&&*shown.encoding);
        if shown.is_payload_null || ["null", "none"].contains(&&*shown.encoding) {
            return Ok(Data::Null);
        }
        if let Some(raw) = shown
            .raw_payload
            .filter(|_| !is_decoded || !self.has_schema(part))
        {
            self.doubts
                .extend((shown.schema_id != 0).then_some(Doubt::NotEncoded(part)));
            return Ok(Data::Bytes(base64(raw.get())?));
        }
        if self.is_base64[part as usize] {
            return Ok(Data::Bytes(base64(&payload)?));
        }
        // It leaves out a large text, and parses one that is JSON, which can lose quotes or digits.
        let length = string(&payload).map_or(payload.len(), |it| it.len());
        ensure!(
            (shown.encoding != "text" && length > 0) || shown.size.is_none_or(|it| it == length),
            "it has changed the {} or left it out as too large. Save the messages with their raw data",
            part.name()
        );
        ensure!(
            is_decoded || ["text", "json"].contains(&&*shown.encoding),
            "the {} is shown as {:.100}, so its bytes are unknown. Save the messages with their raw data",
            part.name(),
            shown.encoding
        );
        if is_decoded {
            return Ok(Data::Decoded(payload));
        }
        let is_json = shown.encoding == "json";
        let compact = without_layout(payload.as_bytes());
        if is_json && shown.size.is_some_and(|it| it != compact.len()) {
            self.doubts.push(Doubt::Reprinted(part));
        }
        // In our format, these would stand for a tombstone and for text without its quotes.
        Ok(
            if payload == "null" || (is_json && payload.starts_with('"')) {
                Data::Bytes(compact)
            } else {
                Data::Json(payload)
            },
        )
    }

    /// The members of our line for a key or a value.
    fn members(&mut self, part: Part, data: Data) -> String {
        let name = part.name();
        match (data, &self.subjects[part as usize]) {
            (Data::Null, _) => format!("\"{name}\":null"),
            (Data::Bytes(it), _) => format!("\"{name}_base64\":\"{}\"", BASE64_STANDARD.encode(it)),
            (Data::Json(json), _) => format!("\"{name}\":{json}"),
            (Data::Decoded(json), Some(subject)) => {
                format!("\"{name}\":{json},\"{name}_subject\":{}", json!(subject))
            }
            (Data::Decoded(json), None) => {
                if !self.has_schema(part) {
                    self.doubts.push(Doubt::NotEncoded(part));
                }
                format!("\"{name}\":{json}")
            }
        }
    }

    fn has_schema(&self, part: Part) -> bool {
        self.is_chosen[part as usize] || self.subjects[part as usize].is_some()
    }

    fn null(&mut self, doubt: Doubt) -> Data {
        self.doubts.push(doubt);
        Data::Null
    }

    /// The bytes that were in the file, for the UTF-8 of a parsed string.
    fn bytes(&self, text: Vec<u8>) -> Result<Vec<u8>> {
        if !self.is_latin1 {
            return Ok(text);
        }
        let bytes = String::from_utf8(text)?
            .chars()
            .map(u8::try_from)
            .collect::<Result<_, _>>();
        bytes.context("it has both binary data and Unicode escapes")
    }
}

/// The records of a Lambda event, which lists them by partition, or of a request to the REST proxy.
fn listed<'a>(outer: &Object<'_>, json: &'a str) -> Option<(&'static Shape, Vec<Object<'a>>)> {
    let (shape, lists) = match Object::parse(json) {
        Some(Object(partitions)) if outer.has("eventSource") => {
            (&LAMBDA, partitions.into_iter().map(|(_, it)| it).collect())
        }
        None if outer.0.len() == 1 => (&REST_PROXY, vec![json]),
        _ => return None,
    };
    let lists: Vec<_> = lists.into_iter().map(array).collect::<Option<_>>()?;
    let records = lists.into_iter().flatten().map(Object::parse);
    Some((shape, records.collect::<Option<_>>()?))
}
