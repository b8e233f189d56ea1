//! What makes an output record the same as one of the reference.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde_json::Value;

use crate::input::Record;

/// A value of `--id`. The names are a path into JSON.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
    Key(Vec<String>),
    Value(Vec<String>),
    Header(String),
}

impl FromStr for Field {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut names = text.split('.').map(str::to_owned);
        let (first, path) = (names.next(), Vec::from_iter(names));
        match first.as_deref() {
            Some("key") => Ok(Self::Key(path)),
            Some("value") => Ok(Self::Value(path)),
            Some("header") if !path.is_empty() => Ok(Self::Header(path.join("."))),
            _ => Err("use key, value, a JSON field such as value.order.id, or header.NAME"),
        }
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, path) = match self {
            Self::Key(path) => ("key", &path[..]),
            Self::Value(path) => ("value", &path[..]),
            Self::Header(name) => ("header", std::slice::from_ref(name)),
        };
        f.write_str(first)?;
        path.iter().try_for_each(|name| write!(f, ".{name}"))
    }
}

impl Field {
    /// Whether the field has numbers that are too small for a time since 1970, as a count or a total has.
    pub(crate) fn is_amount(&self, records: &[&Record]) -> bool {
        const EARLIEST_SECONDS: f64 = 1e9;
        let is_small = |value: Value| {
            as_json(&value)
                .as_f64()
                .is_some_and(|number| number.abs() < EARLIEST_SECONDS)
        };
        records
            .iter()
            .filter_map(|record| self.of(record))
            .all(is_small)
    }

    pub(crate) fn of(&self, record: &Record) -> Option<Value> {
        let (whole, path) = match self {
            Self::Key(path) => (&record.key, path),
            Self::Value(path) => (&record.value, path),
            Self::Header(name) => {
                let header = record.headers.iter().rfind(|(it, _)| it == name);
                return header.map(|(_, value)| value.clone());
            }
        };
        if path.is_empty() {
            return Some(whole.clone());
        }
        let json = as_json(whole);
        let found = path.iter().try_fold(&*json, |value, name| {
            (value.get(name)).or_else(|| value.get(name.parse::<usize>().ok()?))
        });
        found.cloned()
    }
}

/// The JSON in a text. A record with a schema has been decoded already.
fn as_json(payload: &Value) -> Cow<'_, Value> {
    let parsed = payload.as_str().map(serde_json::from_str);
    (parsed.and_then(Result::ok)).map_or(Cow::Borrowed(payload), Cow::Owned)
}

/// The text by which a record is compared and shown, such as `key="k1" value.id=7`.
pub(crate) fn identity(record: &Record, fields: &[Field]) -> String {
    let whole = [Field::Key(Vec::new()), Field::Value(Vec::new())];
    let fields = if fields.is_empty() { &whole } else { fields };
    let shown = fields.iter().map(|field| match field.of(record) {
        Some(Value::String(text)) if text.starts_with('{') => format!("{field}={text}"),
        value => format!("{field}={}", value.unwrap_or_default()),
    });
    Vec::from_iter(shown).join(" ")
}

/// Divides the key and the value's top-level fields into those that are the same in two outputs, and the others.
pub(crate) fn stable_and_changing(outputs: [&[&Record]; 2]) -> (Vec<Field>, Vec<Field>) {
    let mut seen = BTreeMap::<Field, [BTreeSet<String>; 2]>::new();
    for (index, records) in outputs.into_iter().enumerate() {
        for record in records {
            let mut fields = match as_json(&record.value).as_object() {
                Some(object) => {
                    Vec::from_iter(object.keys().map(|it| Field::Value(vec![it.clone()])))
                }
                None => vec![Field::Value(Vec::new())],
            };
            fields.extend((!record.key.is_null()).then_some(Field::Key(Vec::new())));
            for field in fields {
                let value = field.of(record).unwrap_or_default().to_string();
                seen.entry(field).or_default()[index].insert(value);
            }
        }
    }
    let is_stable = |field: &Field| seen[field][0] == seen[field][1];
    seen.keys().cloned().partition(is_stable)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn record(value: Value) -> Record {
        Record {
            key: "k".into(),
            value,
            headers: vec![("trace.id".to_owned(), "t1".into())],
            ..Record::default()
        }
    }

    fn fields(names: &[&str]) -> Vec<Field> {
        names.iter().map(|name| name.parse().unwrap()).collect()
    }

    #[test]
    fn by_default_headers_do_not_count() {
        assert_eq!(identity(&record("v".into()), &[]), r#"key="k" value="v""#);
    }

    #[test]
    fn a_field_is_found_in_json_text_and_in_a_decoded_record() {
        let value = json!({"order": {"lines": [7]}, "at": 1});
        let fields = fields(&["value.order.lines.0", "header.trace.id", "value.none"]);
        for value in [value.to_string().into(), value] {
            assert_eq!(
                identity(&record(value), &fields),
                r#"value.order.lines.0=7 header.trace.id="t1" value.none=null"#
            );
        }
    }

    #[test]
    fn other_fields_are_rejected() {
        for text in ["", "id", "header", "values.id"] {
            assert!(text.parse::<Field>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_timestamp_is_told_from_the_stable_fields() {
        let [first, second] = [1, 2].map(|at| record(json!({"id": 7, "at": at})));
        assert_eq!(
            stable_and_changing([&[&first], &[&second]]),
            (fields(&["key", "value.id"]), fields(&["value.at"]))
        );
    }
}
