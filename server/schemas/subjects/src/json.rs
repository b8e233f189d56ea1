//! JSON as Confluent's registry reads it: a null counts as absent, and a scalar may be quoted.

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::error::{Error, Result};

/// Bounds the memory of a parsed record. It leaves room for a request's body and what that inherits.
const MAX_VALUES: usize = 50_000;

/// Reads an object.
pub(crate) fn parse(bytes: &[u8]) -> Result<Value> {
    if bytes.len() > MAX_VALUES {
        count_values_up_to(bytes, MAX_VALUES)?;
    }
    Ok(without_nulls(parse_members(bytes)?.into()))
}

/// Reads an object of any size, with its nulls.
pub(crate) fn parse_members(bytes: &[u8]) -> Result<Map<String, Value>> {
    match serde_json::from_slice(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes))? {
        Value::Object(members) => Ok(members),
        _ => Err(Error::NotAnObject),
    }
}

pub(crate) fn without_nulls(mut value: Value) -> Value {
    match &mut value {
        Value::Object(members) => members.retain(|_, member| {
            *member = without_nulls(member.take());
            !member.is_null()
        }),
        Value::Array(items) => *items = items.drain(..).map(without_nulls).collect(),
        _ => {}
    }
    value
}

/// About how many values `bytes` has, which decides how much memory they take when parsed.
pub(crate) fn count_values(bytes: &[u8]) -> usize {
    let mut count = 0;
    let mut in_string = false;
    let mut is_escaped = false;
    for byte in bytes {
        in_string ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        count += usize::from(!in_string && matches!(byte, b'{' | b'[' | b','));
    }
    count
}

pub(crate) fn count_values_up_to(bytes: &[u8], limit: usize) -> Result<usize> {
    match count_values(bytes) {
        count if count > limit => Err(Error::TooManyValues(limit)),
        count => Ok(count),
    }
}

/// A string without its quotes, or any other value as JSON.
pub(crate) fn text(value: &Value) -> String {
    let string = value.as_str().map(str::to_owned);
    string.unwrap_or_else(|| value.to_string())
}

pub(crate) fn field<T: std::str::FromStr>(object: &Value, key: &'static str) -> Result<Option<T>> {
    let parsed = object.get(key).map(|it| text(it).parse()).transpose();
    parsed.map_err(|_| Error::InvalidValue(key))
}

/// The variant of an enum that has this name in JSON, in any case.
pub(crate) fn variant_named<T: DeserializeOwned>(name: &str) -> Option<T> {
    serde_json::from_value(name.to_uppercase().into()).ok()
}

/// Whether it is one of the placeholders that clients send for a feature that they do not use.
pub(crate) fn is_blank(value: &Value) -> bool {
    match value {
        Value::Object(members) => members.values().all(is_blank),
        Value::Array(items) => items.is_empty(),
        Value::String(text) => matches!(text.as_str(), "" | "false"),
        Value::Null | Value::Bool(false) => true,
        Value::Number(_) | Value::Bool(true) => false,
    }
}

pub(crate) fn print(value: &(impl serde::Serialize + ?Sized)) -> String {
    serde_json::to_string(value).expect("all keys are strings")
}

/// The members of `object` whose keys are chosen, each followed by a comma.
pub(crate) fn members(object: &Value, is_chosen: impl Fn(&str) -> bool) -> String {
    let all = object.as_object().into_iter().flatten();
    let member = |key, value| is_chosen(key).then(|| format!("{}:{value},", print(key)));
    all.filter_map(|(key, value)| member(key, value)).collect()
}
