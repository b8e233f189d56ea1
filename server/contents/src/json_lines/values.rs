//! Makes records of a user's own values.

use anyhow::{Context as _, Result, ensure};
use serde::de::IgnoredAny;

use crate::json_lines::exports::Object;
use crate::json_lines::line::{Content, Field, Line, parse_object};
use crate::json_lines::{Part, Target};

/// `number` is that of the line in which the text begins.
pub(super) fn line<'a>(text: &'a str, number: u64, target: &Target) -> Result<Line<'a>> {
    if let Some(separator) = &target.options.key_separator {
        return split(text, separator, target);
    }
    let mut line = Line {
        value: of_json(text, Part::Value, target),
        ..Line::default()
    };
    if let Some(path) = &target.options.key_field {
        let key = member(&parse_object(text, number)?, path)
            .with_context(|| format!("the key's field `{path}` is missing"))?;
        line.key = of_json(key, Part::Key, target);
    } else {
        IgnoredAny = parse_object(text, number)?;
    }
    ensure!(
        line.key.content.is_some() || !target.is_compacted,
        "the topic is compacted, so a record needs a key: {}",
        target.loader.add_option("key-field", "NAME")
    );
    Ok(line)
}

/// A field whose own name has dots goes before a nested one.
fn member<'a>(Object(members): &Object<'a>, path: &str) -> Option<&'a str> {
    let find = |wanted: &str| Some(members.iter().rfind(|(name, _)| name == wanted)?.1);
    find(path).or_else(|| {
        let (outer, inner) = path.split_once('.')?;
        member(&Object::parse(find(outer)?)?, inner)
    })
}

/// Unlike in a saved record, the topic's subject also encodes a string.
fn of_json<'a>(json: &'a str, part: Part, target: &Target) -> Field<'a> {
    let mut field = Field {
        content: Some(Content::Json(json)),
        ..Field::default()
    };
    if let Some(subject) = &target.subjects[part as usize] {
        field.schema().subject = Some(subject.clone());
    }
    field
}

/// As in `produce -K`, a key or value is JSON if it has a schema, and is otherwise written as it stands.
fn split<'a>(text: &'a str, separator: &str, target: &Target) -> Result<Line<'a>> {
    let has_schema = |part: Part| target.subjects[part as usize].is_some();
    // A key in JSON may itself contain the separator.
    let mut json = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let is_json = has_schema(Part::Key) && matches!(json.next(), Some(Ok(_)));
    let start = if is_json { json.byte_offset() } else { 0 };
    let found = text[start..].find(separator);
    let end =
        start + found.with_context(|| format!("the key separator {separator:?} is missing"))?;
    let field = |part, text: &'a str| {
        if has_schema(part) {
            of_json(text.trim(), part, target)
        } else {
            Field {
                content: Some(Content::Binary(text.into())),
                ..Field::default()
            }
        }
    };
    Ok(Line {
        key: field(Part::Key, &text[..end]),
        value: field(Part::Value, &text[end + separator.len()..]),
        ..Line::default()
    })
}
