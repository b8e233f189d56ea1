//! What makes up a schema's identity. The fields are in the order in which Confluent writes them.

use std::collections::{BTreeMap, BTreeSet};

use highwater_schema_formats::Format;
use md5::{Digest as _, Md5};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::{Error, Place, Result};
use crate::json::{count_values, print};

/// The parts of a rule set and of a rule, in the order in which a guid covers them.
const RULE_LISTS: [&str; 3] = ["migrationRules", "domainRules", "encodingRules"];
const RULE_KEYS: [&str; 11] = [
    "name",
    "doc",
    "kind",
    "mode",
    "type",
    "tags",
    "params",
    "expr",
    "onSuccess",
    "onFailure",
    "disabled",
];

#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE", from = "String")]
pub enum SchemaType {
    #[default]
    Avro,
    Json,
    Protobuf,
    /// That of another registry's plug-in. Such a schema is served, but cannot be parsed.
    #[serde(untagged)]
    Other(String),
}

impl From<String> for SchemaType {
    fn from(name: String) -> Self {
        match name.as_str() {
            "" | "AVRO" => Self::Avro,
            "JSON" => Self::Json,
            "PROTOBUF" => Self::Protobuf,
            _ => Self::Other(name),
        }
    }
}

impl SchemaType {
    pub(crate) fn format(&self) -> Result<Format> {
        match self {
            Self::Avro => Ok(Format::Avro),
            Self::Json => Ok(Format::Json),
            Self::Protobuf => Ok(Format::Protobuf),
            Self::Other(name) => name.parse().map_err(Error::InvalidSchema),
        }
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Content {
    pub schema_type: SchemaType,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(crate) rule_set: Value,
    pub schema: String,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

impl Reference {
    pub(crate) fn missing(&self) -> Error {
        Error::MissingReference {
            name: self.name.clone(),
            target: Place {
                subject: self.subject.as_str().into(),
                number: self.version,
            },
        }
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    sensitive: BTreeSet<String>,
}

impl Content {
    /// Reads a request's body or a record's value.
    pub(crate) fn read(object: &Value) -> Result<Self> {
        Ok(Self::deserialize(object)?)
    }

    pub(crate) fn property(&self, key: &str) -> Option<&str> {
        Some(self.metadata.as_ref()?.properties.get(key)?)
    }

    /// As JSON without the outer braces.
    pub(crate) fn members(&self) -> String {
        let mut object = Vec::with_capacity(100 + self.schema.len() * 5 / 4);
        serde_json::to_writer(&mut object, self).expect("all keys are strings");
        object.pop();
        object.remove(0);
        String::from_utf8(object).expect("JSON is UTF-8")
    }

    /// An estimate of its memory.
    pub(crate) fn bytes(&self) -> usize {
        let rest = print(&(&self.references, &self.metadata, &self.rule_set));
        self.schema.len() + rest.len() + 120 * count_values(rest.as_bytes())
    }

    /// Different contents can have the same guid, which does not cover the type, for example.
    pub(crate) fn guid(&self) -> uuid::Uuid {
        let mut md5 = Md5::new_with_prefix(&self.schema);
        for reference in &self.references {
            md5.update(reference.name.clone() + &reference.subject);
            md5.update(reference.version.to_be_bytes());
        }
        if let Some(it) = &self.metadata {
            md5.update(flat(&json!([true, it.tags, it.properties, it.sensitive])));
        }
        if let rules @ Value::Object(_) = &self.rule_set {
            md5.update([1]);
            let lists = RULE_LISTS.iter().filter_map(|it| rules[it].as_array());
            for rule in lists.flatten() {
                md5.update(RULE_KEYS.map(|key| flat(&rule[key])).concat());
            }
        }
        uuid::Uuid::from_bytes(md5.finalize().into())
    }
}

/// A quick hash of the words in a text. It ignores their order, white space and punctuation,
/// in which registries differ, and so finds other spellings without parsing them.
pub(crate) fn words(text: &str) -> u64 {
    let mut sum = 0_u64;
    let mut word = 0_u64;
    for byte in text.bytes() {
        let longer = (word ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        word = std::hint::select_unpredictable(byte.is_ascii_alphanumeric(), longer, 0);
        sum = sum.wrapping_add(word.wrapping_mul(word));
    }
    sum
}

/// What a guid covers of `value`: its keys and strings, and byte 1 for `true`.
fn flat(value: &Value) -> String {
    match value {
        Value::Bool(true) => "\u{1}".to_owned(),
        Value::Array(items) => items.iter().map(flat).collect(),
        Value::Object(map) => {
            let member = |(key, value)| format!("{key}{}", flat(value));
            map.iter().map(member).collect()
        }
        _ => value.as_str().unwrap_or_default().to_owned(),
    }
}
