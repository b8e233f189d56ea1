//! Reads the timestamps and headers of other tools.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Context as _, Result, bail, ensure};
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::PAD;
use base64::engine::{Engine as _, GeneralPurpose};
use chrono::{DateTime, FixedOffset};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::shapes::Tool;
use crate::json_lines::line::Text;

/// The key in AWS's sample events has trailing bits.
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, PAD.with_decode_allow_trailing_bits(true));

pub(super) type Header = (Vec<u8>, Option<Vec<u8>>);

/// The members of an object, in their order and with their JSON.
pub(crate) struct Object<'a>(pub(crate) Vec<(Cow<'a, str>, &'a str)>);

impl<'a> Object<'a> {
    pub(crate) fn parse(json: &'a str) -> Option<Self> {
        Self::deserialize(&mut serde_json::Deserializer::from_str(json)).ok()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| &**name)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(it, _)| it == name)
    }

    /// The JSON of the first of these members that is there and not null.
    pub(crate) fn get(&self, names: &[&str]) -> Option<&'a str> {
        let mut members = self.0.iter();
        let found = members.find(|(name, json)| names.contains(&&**name) && *json != "null");
        found.map(|(_, json)| *json)
    }

    pub(super) fn string(&self, name: &str) -> Option<String> {
        string(self.get(&[name])?)
    }
}

impl<'a> Deserialize<'a> for Object<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Object(Vec::new()))
    }
}

impl<'a> Visitor<'a> for Object<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((Text(name), json)) = map.next_entry::<_, &RawValue>()? {
            self.0.push((name, json.get()));
        }
        Ok(self)
    }
}

pub(super) fn string(json: &str) -> Option<String> {
    serde_json::from_str(json).ok()
}

pub(crate) fn array(json: &str) -> Option<Vec<&str>> {
    let items: Vec<&RawValue> = serde_json::from_str(json).ok()?;
    Some(items.into_iter().map(RawValue::get).collect())
}

/// The bytes of a JSON string in Base64.
pub(super) fn base64(json: &str) -> Result<Vec<u8>> {
    let bytes = string(json).and_then(|text| BASE64.decode(text).ok());
    bytes.with_context(|| format!("Base64 is expected in place of {json:.100}"))
}

pub(crate) fn looks_like_base64(text: &str) -> bool {
    // Short words and numbers are valid Base64 too often.
    let is_word = text.bytes().all(|it| it.is_ascii_lowercase());
    let is_number = text.bytes().all(|it| it.is_ascii_digit());
    !is_word && !is_number && BASE64.decode(text).is_ok()
}

/// Whether this may be what kafkactl makes of bytes that are not UTF-8. Ids in hexadecimal are far more common.
pub(super) fn looks_like_binary(text: &[u8]) -> bool {
    let is_encoded = str::from_utf8(text).is_ok_and(looks_like_base64)
        && !text.iter().all(u8::is_ascii_hexdigit);
    is_encoded
        && BASE64
            .decode(text)
            .is_ok_and(|it| str::from_utf8(&it).is_err())
}

/// As [`timestamp`], except that AKHQ has seconds with a fraction. A double has these to a microsecond.
pub(super) fn timestamp_of(tool: Tool, json: &str) -> Result<i64> {
    match json.parse::<f64>() {
        Ok(seconds) if tool == Tool::Akhq => Ok((seconds * 1000.0).round() as i64),
        _ => timestamp(json),
    }
}

/// Milliseconds since 1970.
pub(crate) fn timestamp(json: &str) -> Result<i64> {
    let millis = json.parse().ok().or_else(|| {
        let time: DateTime<FixedOffset> = string(json)?.parse().ok()?;
        Some(time.timestamp_millis())
    });
    millis.with_context(|| {
        format!("the timestamp {json:.100} is neither milliseconds since 1970 nor an ISO time with a time zone")
    })
}

pub(super) fn headers(tool: Tool, json: &str) -> Result<Vec<Header>> {
    let mut headers = Vec::new();
    if let Some(Object(members)) = Object::parse(json) {
        for (name, values) in members {
            // kcat can list all values of a name.
            for value in array(values).unwrap_or_else(|| vec![values]) {
                headers.push((name.as_bytes().to_vec(), text(value)?));
            }
        }
        return Ok(headers);
    }
    let items = array(json).context("the headers are neither a list nor an object")?;
    if tool == Tool::Kcat {
        let (pairs, []) = items.as_chunks() else {
            bail!("the last header has no value");
        };
        for [name, value] in pairs {
            headers.push((text(name)?.context("a header has no name")?, text(value)?));
        }
        return Ok(headers);
    }
    for item in items {
        // Lambda has an object from names to signed bytes.
        if let Ok(signed) = serde_json::from_str::<BTreeMap<String, Option<Vec<i16>>>>(item) {
            for (name, bytes) in signed {
                let is_byte = |it: &i16| (-128..=255).contains(it);
                ensure!(
                    bytes.iter().flatten().all(is_byte),
                    "a header has a number that is no byte"
                );
                let unsigned = |bytes: Vec<i16>| bytes.into_iter().map(|it| it as u8).collect();
                headers.push((name.into_bytes(), bytes.map(unsigned)));
            }
        } else {
            headers.push(pair(
                tool,
                &Object::parse(item).context("a header is no object")?,
            )?);
        }
    }
    Ok(headers)
}

fn pair(tool: Tool, pair: &Object<'_>) -> Result<Header> {
    let known = ["key", "value", "stringValue", "Key", "Value"];
    if let Some((name, _)) = pair.0.iter().find(|(name, _)| !known.contains(&&**name)) {
        bail!("a header has the unknown field `{name:.100}`");
    }
    if let Some(name) = pair.get(&["Key"]) {
        ensure!(tool == Tool::Kaf, "a header has `Key` in place of `key`");
        return Ok((base64(name)?, pair.get(&["Value"]).map(base64).transpose()?));
    }
    let name = pair.string("key").context("a header has no name")?;
    let value = match pair.get(&["value", "stringValue"]) {
        None => None,
        Some(json) if tool == Tool::RedpandaConsole => shown_header(json)?,
        Some(json) => text(json)?,
    };
    Ok((name.into_bytes(), value))
}

/// What Redpanda Console shows of a key, a value or a header.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Shown<'a> {
    #[serde(borrow)]
    pub(super) payload: Option<&'a RawValue>,
    #[serde(borrow)]
    pub(super) raw_payload: Option<&'a RawValue>,
    pub(super) encoding: String,
    #[serde(default)]
    pub(super) is_payload_null: bool,
    #[serde(default, alias = "avroSchemaId")]
    pub(super) schema_id: i64,
    pub(super) size: Option<usize>,
}

fn shown_header(json: &str) -> Result<Option<Vec<u8>>> {
    let shown: Shown<'_> = serde_json::from_str(json)?;
    let Some(payload) = shown.payload.filter(|_| !shown.is_payload_null) else {
        return Ok(None);
    };
    ensure!(
        ["text", "json"].contains(&&*shown.encoding),
        "a header is shown as {:.100}, so its bytes are unknown",
        shown.encoding
    );
    let text = string(payload.get()).unwrap_or_else(|| payload.get().to_owned());
    // Newer releases quote the text twice.
    let unquoted = string(&text).filter(|_| shown.size != Some(text.len()));
    Ok(Some(unquoted.unwrap_or(text).into_bytes()))
}

fn text(json: &str) -> Result<Option<Vec<u8>>> {
    let text: Option<String> = serde_json::from_str(json)
        .with_context(|| format!("a header's text is expected in place of {json:.100}"))?;
    Ok(text.map(String::into_bytes))
}
