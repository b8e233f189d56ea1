//! Tells a schema's format by its text. The extension decides only what the text leaves open: `{"type": "string"}` is
//! both Avro and JSON Schema, and a malformed file should get the error of the format that was meant.

use std::path::Path;

use highwater_schema_formats::{Format, Names};
use serde_json::Value;

/// The extensions of the files that count in a folder.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Extension {
    Avsc,
    /// Also that of Avro's data files.
    Avro,
    Json,
    Proto,
}

impl Extension {
    pub(crate) fn of(path: &Path) -> Option<Self> {
        match &*path.extension()?.to_str()?.to_ascii_lowercase() {
            "avsc" => Some(Self::Avsc),
            "avro" => Some(Self::Avro),
            "json" => Some(Self::Json),
            "proto" => Some(Self::Proto),
            _ => None,
        }
    }

    /// Where to look for a definition, in order of preference.
    pub(crate) fn all_for(format: Format) -> &'static [Self] {
        match format {
            Format::Avro => &[Self::Avsc, Self::Avro, Self::Json],
            Format::Protobuf => &[Self::Proto],
            _ => &[Self::Json],
        }
    }

    pub(crate) fn format(self) -> Format {
        match self {
            Self::Avsc | Self::Avro => Format::Avro,
            Self::Json => Format::Json,
            Self::Proto => Format::Protobuf,
        }
    }
}

/// The format of `text`, or `None` if it looks like no schema and nothing is `presumed`.
pub(crate) fn detect(text: &str, presumed: Option<Format>) -> Option<Format> {
    let defines_types =
        |format| Names::of(format, text).is_ok_and(|names| !names.defined.is_empty());
    let json: Value = serde_json::from_str(text).unwrap_or_default();
    if is_record(&json) || defines_types(Format::Avro) {
        Some(Format::Avro)
    } else if json["type"] == "object" {
        Some(Format::Json)
    } else if text.trim_start().starts_with(['{', '[', '"']) {
        presumed.or(Some(Format::Json))
    } else if presumed == Some(Format::Protobuf)
        || text.lines().any(|line| line.starts_with("syntax"))
        || defines_types(Format::Protobuf)
    {
        Some(Format::Protobuf)
    } else {
        presumed
    }
}

/// Whether `json` is meant as the schema of an Avro record, even as a malformed one. Data can have these keys too.
fn is_record(json: &Value) -> bool {
    let has_type = |field: &Value| field.get("type").is_some();
    json["type"] == "record"
        && json["fields"]
            .as_array()
            .is_some_and(|fields| json["name"].is_string() || fields.iter().all(has_type))
}

/// Whether `text` is an Avro schema such as `"long"` or `["shop.Paid", "shop.Sent"]`, which could also be data.
pub(crate) fn may_be_avro(text: &str) -> bool {
    // Any word is the name of a type, and `{"type": "order.paid"}` is a common event.
    let is_union = text.trim_start().starts_with('[');
    let is_reference = |name: &String| is_union && !text.contains('{') && name.contains('.');
    text.contains('"')
        && Names::of(Format::Avro, text).is_ok_and(|names| names.needed.iter().all(is_reference))
}

/// Whether a `.avro` file with this text is meant as a schema, even as a malformed one.
pub(crate) fn is_meant_as_avro(text: &str) -> bool {
    let has_record = text.contains("\"record\"") && text.contains("\"fields\"");
    has_record || may_be_avro(text)
}
