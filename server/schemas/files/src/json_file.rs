//! Tells apart what a file of JSON can hold: a schema, a registry's export of one, or data.

use highwater_subjects::Reference;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::error::Cause;

const TYPES: [&str; 7] = [
    "array", "boolean", "integer", "null", "number", "object", "string",
];
/// The keywords of JSON Schema that allow every value.
const ANNOTATIONS: &str =
    "$comment $id $schema default deprecated description examples id readOnly title writeOnly";
/// The other keywords, apart from those that begin with `min` or `max`.
const CONSTRAINTS: &str = "additionalItems additionalProperties const contains dependencies dependentRequired \
    dependentSchemas else exclusiveMaximum exclusiveMinimum format if items multipleOf not pattern patternProperties \
    prefixItems properties propertyNames required then type unevaluatedItems unevaluatedProperties uniqueItems";

/// A version as the API returns it, or as a request to register it has it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Export {
    pub(crate) schema: String,
    pub(crate) schema_type: Option<String>,
    pub(crate) subject: Option<String>,
    pub(crate) version: Option<i32>,
    pub(crate) references: Option<Vec<Reference>>,
    pub(crate) metadata: Option<Value>,
    pub(crate) rule_set: Option<Value>,
}

impl Export {
    /// `None` if `text` is something else.
    pub(crate) fn parse(text: &str) -> Result<Option<Self>, Cause> {
        let is_export = |it: &Value| {
            it["schema"].is_string() && it.get("type").is_none() && it.get("$schema").is_none()
        };
        match serde_json::from_str(text) {
            Ok(Value::Array(items)) if items.first().is_some_and(is_export) => {
                Err(Cause::ListOfExports)
            }
            Ok(value) if is_export(&value) => {
                serde_json::from_value(value).map_err(Cause::MalformedExport)
            }
            _ => Ok(None),
        }
    }
}

/// Every object is a valid JSON Schema, since unknown keywords are ignored. So its keys have to tell what was meant.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    Schema,
    /// A schema with only annotations, or data with keys such as `id` and `title`.
    Unconstrained,
    Data,
}

impl Meaning {
    pub(crate) fn of(text: &str) -> Self {
        // The parser of schemas reports what is malformed.
        let Ok(members) = serde_json::from_str::<Map<String, Value>>(text) else {
            return Self::Schema;
        };
        if members.iter().any(|(key, it)| is_typical(key, it)) {
            return Self::Schema;
        }
        let is_among = |list: &str, key: &str| list.split_whitespace().any(|it| it == key);
        let is_bound = |key: &str| {
            let measure = key.strip_prefix("min").or(key.strip_prefix("max"));
            measure.is_some_and(|it| is_among("imum Length Items Contains Properties", it))
        };
        let mut others = members.keys().filter(|it| !is_among(ANNOTATIONS, it));
        if others.clone().next().is_none() {
            Self::Unconstrained
        } else if others.all(|key| is_among(CONSTRAINTS, key) || is_bound(key)) {
            Self::Schema
        } else {
            Self::Data
        }
    }
}

/// Whether data hardly ever has such a member.
fn is_typical(key: &str, value: &Value) -> bool {
    let is_type = |it: &Value| it.as_str().is_some_and(|name| TYPES.contains(&name));
    match (key, value) {
        ("$schema", Value::String(url)) => url.contains("json-schema.org"),
        ("type", Value::Array(names)) => names.iter().any(is_type),
        ("type", name) => is_type(name),
        ("properties", Value::Object(members)) => members.values().any(Value::is_object),
        ("$ref" | "$dynamicRef", Value::String(_))
        | ("$defs" | "definitions", Value::Object(_))
        | ("allOf" | "anyOf" | "oneOf" | "enum", Value::Array(_)) => true,
        _ => false,
    }
}
