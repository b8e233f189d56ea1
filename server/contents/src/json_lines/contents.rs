//! Decides whether a file has saved records or a user's own values.
//!
//! The first object decides alone, because a pipe may stay open after it. Only the names of its fields count, and
//! they may be misspelt. So a saved record with a mistake is an error, and is not written as a value.

use std::str::FromStr;

use anyhow::{Error, Result, bail};

use crate::json_lines::exports::{Object, array, signatures};
use crate::json_lines::line::FIELDS;
use crate::json_lines::{Encoding, Loader};

/// What the objects of a file are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    Records,
    Values,
}

impl FromStr for Contents {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        match text {
            "records" => Ok(Self::Records),
            "values" => Ok(Self::Values),
            _ => bail!("`records` or `values` is expected in place of `{text}`"),
        }
    }
}

/// What an Avro decimal in quotes has, where it could have either.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decimals {
    Digits,
    /// One character for each byte.
    Bytes,
}

impl FromStr for Decimals {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        match text {
            "digits" => Ok(Self::Digits),
            "bytes" => Ok(Self::Bytes),
            _ => bail!("`digits` or `bytes` is expected in place of `{text}`"),
        }
    }
}

/// What the user says about a file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    /// `None` leaves it to the first object.
    pub contents: Option<Contents>,
    /// The field of each value that is also its key. Dots lead into nested objects.
    pub key_field: Option<String>,
    /// What stands between the key and the value in lines of text.
    pub key_separator: Option<String>,
    /// `None` leaves it to the tool that has saved the file.
    pub decimals: Option<Decimals>,
    /// That of a file without a byte-order mark. `None` is UTF-8.
    pub encoding: Option<Encoding>,
}

impl Options {
    /// Splits `PATH[:NAME=VALUE]...` into the path and its options.
    pub fn split_off(mut path: &str) -> Result<(&str, Self)> {
        let mut options = Self::default();
        let names = [
            ":as=",
            ":decimals=",
            ":encoding=",
            ":key-field=",
            ":key-separator=",
        ];
        while let Some((start, name)) = names
            .iter()
            .filter_map(|name| Some((path.rfind(name)?, *name)))
            .max()
        {
            match (name, &path[start + name.len()..]) {
                (_, "") => bail!("{name} needs a value"),
                (":as=", contents) => options.contents = Some(contents.parse()?),
                (":decimals=", decimals) => options.decimals = Some(decimals.parse()?),
                (":encoding=", label) => options.encoding = Some(label.parse()?),
                (":key-field=", field) => options.key_field = Some(field.to_owned()),
                (_, separator) => options.key_separator = Some(separator.replace("\\t", "\t")),
            }
            path = &path[..start];
        }
        match (&options.key_field, &options.key_separator, options.contents) {
            (None, None, _) => {}
            (Some(_), Some(_), _) | (.., Some(Contents::Records)) => {
                bail!(
                    "only one of :as=records, :key-field and :key-separator can say where the keys are"
                )
            }
            _ => options.contents = Some(Contents::Values),
        }
        Ok((path, options))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Certainty {
    /// The user need not be told.
    Certain,
    Likely,
    /// The user is warned.
    Doubtful,
}

impl Contents {
    /// What a file has that begins with this object.
    pub(crate) fn of(object: &Object<'_>) -> (Self, Certainty) {
        let has_value = has_any(object, &["value", "payload"]);
        if is_list(object) {
            (Self::Records, Certainty::Certain)
        } else if is_record(object) {
            (Self::Records, certainty_of_record(object))
        } else if has_value && has_any(object, &["key", "headers", "partition", "offset"]) {
            (Self::Values, Certainty::Doubtful)
        } else {
            (Self::Values, Certainty::Likely)
        }
    }

    /// Says how the file is read, and how to choose the other way.
    pub(crate) fn notice(self, loader: Loader) -> String {
        match self {
            Self::Records => format!(
                "The objects are read as saved records, so only one of their fields is the value. {}.",
                as_values(loader)
            ),
            Self::Values => format!(
                "Each object is written whole, as a value without a key. For keys, {}. If the objects are saved \
                 records, {}.",
                loader.add_option("key-field", "NAME"),
                loader.add_option("as", "records")
            ),
        }
    }
}

/// The advice for a user whose own objects are taken for saved records.
pub(crate) fn as_values(loader: Loader) -> String {
    format!(
        "To write each object whole, {}",
        loader.add_option("as", "values")
    )
}

/// Whether this is an event of AWS Lambda, or a request to the REST proxy.
fn is_list(object: &Object<'_>) -> bool {
    let Some(records) = object.get(&["records"]) else {
        return false;
    };
    match array(records).as_deref() {
        None => object.has("eventSource"),
        Some([]) => object.0.len() == 1,
        Some([first, ..]) => Object::parse(first).is_some_and(|first| is_record(&first)),
    }
}

fn is_record(object: &Object<'_>) -> bool {
    let has = |field: &str| object.names().any(|name| resembles(name, field));
    // Beside `value`, the name `valve` is no misspelling.
    let is_ours = |name: &str| {
        FIELDS.contains(&name)
            || FIELDS
                .iter()
                .any(|field| resembles(name, field) && !object.has(field))
    };
    let has_data = ["key", "value", "key_base64", "value_base64"]
        .into_iter()
        .any(has);
    (has_data && object.names().all(is_ours))
        || signatures().any(|fields| fields.split(' ').all(has))
}

fn certainty_of_record(record: &Object<'_>) -> Certainty {
    let [has_topic, has_offset] = ["topic", "offset"].map(|field| has_any(record, &[field]));
    let has_time = has_any(record, &["timestamp", "ts"]);
    let has_key = has_any(record, &["key", "key_base64", "headers"]);
    let is_wrapper = record
        .get(&["value"])
        .is_some_and(|json| json.starts_with('{'));
    if has_offset && has_time && (has_topic || has_key) {
        Certainty::Certain
    } else if has_topic || has_offset || (has_time && !has_key && !is_wrapper) {
        Certainty::Doubtful
    } else if is_wrapper && !has_time {
        Certainty::Certain
    } else {
        Certainty::Likely
    }
}

fn has_any(object: &Object<'_>, fields: &[&str]) -> bool {
    object
        .names()
        .any(|name| fields.iter().any(|field| name.eq_ignore_ascii_case(field)))
}

/// Whether `name` is `field`, apart from capitals and one typing mistake, or two in a long name.
fn resembles(name: &str, field: &str) -> bool {
    let mistakes = if field.len() < 9 { 1 } else { 2 };
    name.len().abs_diff(field.len()) <= mistakes
        && strsim::osa_distance(&name.to_ascii_lowercase(), &field.to_ascii_lowercase()) <= mistakes
}
