//! JSON as Confluent's registry reads it: a null counts as absent, and a scalar may be quoted.

use serde_json::Value;

use crate::error::*;

/// Bounds the memory of a parsed record. It leaves room for a request's body and what that inherits.
const MAX_VALUES: usize = 50_000;

pub(crate) fn parse(bytes: &[u8]) -> Result<Value> {
    if bytes.len() > MAX_VALUES && count_values(bytes) > MAX_VALUES {
        refuse!(BAD_REQUEST, "The JSON has over {MAX_VALUES} values");
    }
    match serde_json::from_slice(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes)) {
        Ok(object @ Value::Object(_)) => Ok(without_nulls(object)),
        Ok(_) => refuse!(BAD_REQUEST, "Expected a JSON object"),
        Err(cause) => refuse!(BAD_REQUEST, "Invalid JSON: {cause}"),
    }
}

fn without_nulls(mut value: Value) -> Value {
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

/// A string without its quotes, or any other value as JSON.
pub(crate) fn text(value: &Value) -> String {
    let string = value.as_str().map(str::to_owned);
    string.unwrap_or_else(|| value.to_string())
}

pub(crate) fn field<T: std::str::FromStr>(object: &Value, key: &str) -> Result<Option<T>> {
    let parsed = object.get(key).map(|it| text(it).parse()).transpose();
    parsed.map_err(|_| ApiError::new(BAD_REQUEST, format!("'{key}' has an invalid value")))
}

/// Refuses what is left out, but not the empty placeholders that clients send for it.
pub(crate) fn refuse_keys(object: &Value, keys: &[&str], code: u32) -> Result<()> {
    match keys.iter().find(|key| !is_blank(&object[key])) {
        Some(key) => refuse!(code, "Highwater does not support '{key}'"),
        None => Ok(()),
    }
}

fn is_blank(value: &Value) -> bool {
    match value {
        Value::Object(members) => members.values().all(is_blank),
        _ => matches!(&*text(value), "null" | "false" | "" | "[]"),
    }
}

pub(crate) fn print(value: &(impl serde::Serialize + ?Sized)) -> String {
    serde_json::to_string(value).expect("all keys are strings")
}

/// The members of `object` whose keys are chosen, each followed by a comma.
pub(crate) fn members(object: &Value, is_chosen: &dyn Fn(&str) -> bool) -> String {
    let all = object.as_object().into_iter().flatten();
    let member = |key, value| is_chosen(key).then(|| format!("{}:{value},", print(key)));
    all.filter_map(|(key, value)| member(key, value)).collect()
}
