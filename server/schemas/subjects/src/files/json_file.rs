//! Tells apart what a file of JSON can hold: a schema, a registry's export of one, or data.

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::files::error::Cause;
use crate::{Reference, VERSION_KEY};

const TYPES: [&str; 7] = [
    "array", "boolean", "integer", "null", "number", "object", "string",
];
/// The keywords of JSON Schema that are not typical of it, apart from those that begin with `min` or `max`.
const KEYWORDS: &str = "$comment $id $schema default deprecated description examples id readOnly title writeOnly \
    additionalItems additionalProperties const contains dependencies dependentRequired \
    dependentSchemas else exclusiveMaximum exclusiveMinimum format if items multipleOf not pattern patternProperties \
    prefixItems properties propertyNames required then type unevaluatedItems unevaluatedProperties uniqueItems";

/// A version as the API returns it, or as a request to register it has it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Export {
    pub(crate) schema: String,
    pub(crate) schema_type: Option<String>,
    pub(crate) subject: Option<String>,
    id: Option<Value>,
    guid: Option<Value>,
    pub(crate) version: Option<i32>,
    pub(crate) references: Option<Vec<Reference>>,
    metadata: Option<Map<String, Value>>,
    pub(crate) rule_set: Option<Value>,
}

impl Export {
    /// Whether a registry has stored it, unlike the body of a request.
    pub(crate) fn is_stored(&self) -> bool {
        self.subject.is_some() || self.id.is_some() || self.guid.is_some()
    }

    /// The metadata without its empty parts, and without the version's number, which another subject gives anew.
    pub(crate) fn metadata(&self) -> Map<String, Value> {
        let mut metadata = self.metadata.clone().unwrap_or_default();
        if let Some(Value::Object(properties)) = metadata.get_mut("properties") {
            properties.remove(VERSION_KEY);
        }
        metadata.retain(|name, part| match name.as_str() {
            "tags" | "properties" => part.as_object().is_some_and(|it| !it.is_empty()),
            "sensitive" => part.as_array().is_some_and(|it| !it.is_empty()),
            _ => false,
        });
        metadata
    }

    /// `None` if `text` is something else.
    pub(crate) fn parse(text: &str) -> Result<Option<Self>, Cause> {
        // Data has the key too, as in `{"schema": "public"}`. Only Avro, whose text is JSON, needs no type.
        let is_export = |it: &Value| {
            let is_schema = |text: &str| {
                it["schemaType"].is_string() || text.trim_start().starts_with(['{', '[', '"'])
            };
            it["schema"].as_str().is_some_and(is_schema)
                && it.get("type").is_none()
                && it.get("$schema").is_none()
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
    /// A schema without a `type`, or data with keys such as `items` and `title`.
    Doubtful,
    Data,
}

impl Meaning {
    pub(crate) fn of(text: &str) -> Self {
        let members = match serde_json::from_str(text) {
            Ok(Value::Object(members)) => members,
            // The parser of schemas reports what is malformed.
            Ok(Value::Bool(_)) | Err(_) => return Self::Schema,
            Ok(_) => return Self::Data,
        };
        if members.iter().any(|(key, it)| is_typical(key, it)) {
            return Self::Schema;
        }
        let is_among = |list: &str, key: &str| list.split_whitespace().any(|it| it == key);
        let is_bound = |key: &str| {
            let measure = key.strip_prefix("min").or(key.strip_prefix("max"));
            measure.is_some_and(|it| is_among("imum Length Items Contains Properties", it))
        };
        let properties = members.get("properties").and_then(Value::as_object);
        let has_subschema = properties.is_some_and(|it| it.values().any(Value::is_object));
        if has_subschema
            || members
                .keys()
                .all(|key| is_among(KEYWORDS, key) || is_bound(key))
        {
            Self::Doubtful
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
        ("$ref" | "$dynamicRef", Value::String(_))
        | ("$defs" | "definitions", Value::Object(_))
        | ("allOf" | "anyOf" | "oneOf" | "enum", Value::Array(_)) => true,
        _ => false,
    }
}
