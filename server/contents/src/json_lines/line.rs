//! The syntax of a line. No tree is built: keys and values stay slices of the line, which also keeps numbers exact.

use std::borrow::Cow;
use std::fmt;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use memchr::memchr2;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use crate::json_lines::Origin;
use crate::json_lines::exports::timestamp;

/// The names that a line can have.
pub(super) const FIELDS: &[&str] = &[
    "topic",
    "partition",
    "offset",
    "timestamp",
    "headers",
    "key",
    "key_base64",
    "key_subject",
    "key_schema_id",
    "key_schema_guid",
    "key_schema_message",
    "key_original",
    "value",
    "value_base64",
    "value_subject",
    "value_schema_id",
    "value_schema_guid",
    "value_schema_message",
    "value_original",
];
const EXAMPLE: &str = r#"one object such as {"key":"a","value":"b"}"#;

#[derive(Default)]
pub(super) struct Line<'a> {
    /// As JSON.
    pub(super) topic: Option<&'a str>,
    pub(super) partition: Option<u32>,
    /// As JSON.
    pub(super) offset: Option<&'a str>,
    /// rpk and the REST proxy print this order, and Highwater the other.
    pub(super) has_value_before_offset: bool,
    pub(super) timestamp: Option<i64>,
    pub(super) headers: Vec<(Bytes, Option<Bytes>)>,
    pub(super) key: Field<'a>,
    pub(super) value: Field<'a>,
}

/// The members whose names begin with `key`, or with `value`.
#[derive(Default)]
pub(super) struct Field<'a> {
    pub(super) content: Option<Content<'a>>,
    pub(super) schema: Option<Box<FieldSchema>>,
    pub(super) origin: Origin,
}

pub(super) enum Content<'a> {
    Json(&'a str),
    Binary(Vec<u8>),
}

#[derive(Default)]
pub(super) struct FieldSchema {
    pub(super) subject: Option<String>,
    pub(super) id: Option<i32>,
    pub(super) guid: Option<String>,
    pub(super) message: Option<String>,
    pub(super) original: Option<Original>,
}

/// The stored form of a key or value that was decoded.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Original {
    pub(super) base64: String,
    /// The positions and the values, in Base64, of the headers that name the schema.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) headers: Vec<(usize, Option<String>)>,
}

impl<'a> Line<'a> {
    /// `number` is that of the line in which the text begins.
    pub(super) fn parse(text: &'a str, number: u64) -> Result<Self> {
        let line: Self = parse_object(text, number)?;
        ensure!(
            line.value.content.is_some(),
            "`value` is missing. For a tombstone, set it to null"
        );
        ensure!(
            line.timestamp.is_none_or(|it| it >= -1),
            "`timestamp` must be milliseconds since 1970, or an ISO time since then"
        );
        Ok(line)
    }

    /// The records that the REST proxy has fetched have our fields, except for the timestamp.
    pub(super) fn is_of_proxy(&self) -> bool {
        self.offset.is_some() && self.timestamp.is_none()
    }

    /// Both have our fields in another order.
    pub(super) fn is_of_rpk_or_proxy(&self) -> bool {
        self.topic.is_some() && self.partition.is_some() && self.has_value_before_offset
    }

    /// rpk's value is always a string.
    pub(super) fn is_of_rpk(&self) -> bool {
        self.is_of_rpk_or_proxy()
            && self.timestamp.is_some()
            && matches!(self.value.content, Some(Content::Json(json)) if json.starts_with('"'))
    }
}

/// An error names its place in the file, in whose line `number` the text begins.
pub(super) fn parse_object<'a, T: Deserialize<'a>>(text: &'a str, number: u64) -> Result<T> {
    ensure!(
        text.trim_ascii_start().starts_with('{'),
        "a record must be {EXAMPLE}"
    );
    serde_json::from_str(text).map_err(|error| {
        let place = match error.line() as u64 {
            0 | 1 => " at column".to_owned(),
            line => format!(" at line {} column", number + line - 1),
        };
        let own_place = format!(" at line {} column", error.line());
        if error.is_eof() {
            anyhow!("the JSON is cut off")
        } else {
            anyhow!(error.to_string().replace(&own_place, &place))
        }
    })
}

/// A string that is copied only if it has escapes.
#[derive(Deserialize)]
pub(super) struct Text<'a>(#[serde(borrow)] pub(super) Cow<'a, str>);

impl<'a> Deserialize<'a> for Line<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Members)
    }
}

struct Members;

impl<'a> Visitor<'a> for Members {
    type Value = Line<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(EXAMPLE)
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Line<'a>, A::Error> {
        let mut line = Line::default();
        while let Some(Text(name)) = map.next_key()? {
            match name.as_bytes() {
                b"topic" => line.topic = Some(map.next_value::<&RawValue>()?.get()),
                b"partition" => line.partition = map.next_value()?,
                b"offset" => {
                    line.offset = Some(map.next_value::<&RawValue>()?.get());
                    line.has_value_before_offset = line.value.content.is_some();
                }
                b"timestamp" => {
                    let json: Option<&RawValue> = map.next_value()?;
                    let millis = json.map(|json| timestamp(json.get())).transpose();
                    line.timestamp = millis.map_err(Error::custom)?;
                }
                b"headers" => Headers(line.headers) = map.next_value()?,
                [b'k', b'e', b'y', suffix @ ..] => line.key.take(&name, suffix, &mut map)?,
                [b'v', b'a', b'l', b'u', b'e', suffix @ ..] => {
                    line.value.take(&name, suffix, &mut map)?
                }
                _ => return Err(unknown(&name)),
            }
        }
        Ok(line)
    }
}

fn unknown<E: Error>(name: &str) -> E {
    E::custom(format!(
        "expected `value`, `key`, `headers`, `timestamp` or `partition`, but found `{name:.100}`"
    ))
}

impl<'a> Field<'a> {
    fn take<A: MapAccess<'a>>(
        &mut self,
        name: &str,
        suffix: &[u8],
        map: &mut A,
    ) -> Result<(), A::Error> {
        match suffix {
            b"" | b"_base64" if self.content.is_some() => {
                let part = &name[..name.len() - suffix.len()];
                return Err(Error::custom(format!("the {part} is given twice")));
            }
            b"" => self.content = Some(Content::Json(map.next_value::<&RawValue>()?.get())),
            b"_base64" => {
                let bytes = from_base64(&map.next_value::<Text<'_>>()?.0);
                self.content = Some(Content::Binary(bytes.map_err(Error::custom)?));
            }
            b"_subject" => self.schema().subject = map.next_value()?,
            b"_schema_id" => self.schema().id = map.next_value()?,
            b"_schema_guid" => self.schema().guid = map.next_value()?,
            b"_schema_message" => self.schema().message = map.next_value()?,
            b"_original" => self.schema().original = map.next_value()?,
            _ => return Err(unknown(name)),
        }
        Ok(())
    }

    pub(super) fn schema(&mut self) -> &mut FieldSchema {
        self.schema.get_or_insert_default()
    }

    /// The bytes without a schema.
    pub(super) fn plain(self) -> Result<Option<Bytes>> {
        match self.content {
            None => Ok(None),
            Some(Content::Binary(bytes)) => Ok(Some(bytes.into())),
            Some(Content::Json(json)) => plain(json),
        }
    }
}

pub(super) fn from_base64(text: &str) -> Result<Vec<u8>> {
    BASE64_STANDARD.decode(text).context("invalid Base64")
}

/// A string stands for its text, and any other value but null for its own JSON.
fn plain(json: &str) -> Result<Option<Bytes>> {
    Ok(Some(match json.as_bytes() {
        b"null" => return Ok(None),
        [b'"', text @ .., b'"'] if !text.contains(&b'\\') => Bytes::copy_from_slice(text),
        [b'"', text @ .., b'"'] => match without_simple_escapes(text) {
            Some(text) => text.into(),
            None => serde_json::from_str::<String>(json)
                .context("a string has half of a surrogate pair")?
                .into(),
        },
        other if memchr2(b'\n', b'\r', other).is_some() => without_layout(other).into(),
        other => Bytes::copy_from_slice(other),
    }))
}

/// JSON without the whitespace between its tokens, which in an indented file is not the record's own.
pub(super) fn without_layout(json: &[u8]) -> Vec<u8> {
    let (mut is_in_string, mut is_escaped) = (false, false);
    let mut bytes = json.to_vec();
    bytes.retain(|&byte| {
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_in_string || !byte.is_ascii_whitespace()
    });
    bytes
}

/// `None` if more than quotes and backslashes are escaped. Most values are JSON inside a string, for which serde_json
/// would grow a new buffer step by step.
fn without_simple_escapes(text: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = text.to_vec();
    let (mut length, mut follows_backslash) = (0, false);
    for &byte in text {
        if follows_backslash && !matches!(byte, b'"' | b'\\') {
            return None;
        }
        follows_backslash = !follows_backslash && byte == b'\\';
        // The next byte overwrites an escaping backslash.
        bytes[length] = byte;
        length += usize::from(!follows_backslash);
    }
    bytes.truncate(length);
    Some(bytes)
}

/// A list of keys and values, or an object as a person writes it.
struct Headers(Vec<(Bytes, Option<Bytes>)>);

impl<'a> Deserialize<'a> for Headers {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Headers(Vec::new()))
    }
}

impl<'a> Visitor<'a> for Headers {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"headers such as {"source":"shop"}"#)
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut pairs: A) -> Result<Self, A::Error> {
        while let Some(pair) = pairs.next_element()? {
            self.0.push(header(pair).map_err(Error::custom)?);
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((key, value)) = map.next_entry::<String, &RawValue>()? {
            self.0
                .push((key.into(), plain(value.get()).map_err(Error::custom)?));
        }
        Ok(self)
    }
}

fn header(pair: Line<'_>) -> Result<(Bytes, Option<Bytes>)> {
    let has_schema = pair.key.schema.is_some() || pair.value.schema.is_some();
    match pair.key.plain()? {
        Some(key) if !has_schema => Ok((key, pair.value.plain()?)),
        _ => bail!("a header needs a `key`, and cannot have a schema"),
    }
}
