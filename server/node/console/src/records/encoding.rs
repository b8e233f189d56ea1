//! A record as the page's form describes it: its bytes, and what the topic's consumers would stumble over.

use std::sync::Arc;

use highwater_host::task;
use hyper::StatusCode;
use serde::Deserialize;
use serde_json::json;

use super::decoding::MAX_JSON_BYTES;
use crate::base64;
use crate::caller::Caller;
use crate::failure::{Failure, Result};
use crate::schemas::{self, ChosenSchema, FIELDS, Schemas};

/// A record to write. Key, value and the values of headers are in Base64, or null.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewRecord {
    pub(crate) topic: String,
    /// For a record that is sent again: the topic that it was read from.
    pub(crate) topic_id: Option<String>,
    /// By default that of the key, as Java's producer chooses it, or without a key any that takes writes.
    pub(crate) partition: Option<i32>,
    key: Option<String>,
    value: Option<String>,
    #[serde(default)]
    headers: Vec<(String, Option<String>)>,
    key_schema: Option<ChosenSchema>,
    value_schema: Option<ChosenSchema>,
    /// If there are warnings, they are returned and nothing is written.
    #[serde(default)]
    pub(crate) unless_warned: bool,
}

pub(crate) struct Encoded {
    /// The key and the value.
    pub(crate) fields: [Option<Vec<u8>>; 2],
    pub(crate) headers: Vec<(String, Option<Vec<u8>>)>,
    pub(crate) warnings: Vec<String>,
}

impl NewRecord {
    pub(crate) async fn encode(&self, caller: &Caller<'_>) -> Result<Encoded> {
        let bytes = |field: &Option<String>| field.as_deref().map(base64::decode).transpose();
        let headers = self.headers.iter();
        let headers = headers.map(|(name, value)| Ok((name.clone(), bytes(value)?)));
        let mut record = Encoded {
            fields: [bytes(&self.key)?, bytes(&self.value)?],
            headers: headers.collect::<Result<_>>()?,
            warnings: Vec::new(),
        };
        let chosen = [self.key_schema.clone(), self.value_schema.clone()];
        let has_choice = chosen.iter().any(Option::is_some);
        let schemas = match schemas::readable(caller) {
            Some(schemas) => Arc::clone(schemas),
            None if has_choice => Arc::clone(schemas::permitted(caller)?),
            None => return Ok(record),
        };
        let problem = schemas::catch_up(caller, &*schemas).await;
        let expected = schemas::of_topic(&*schemas, &self.topic);
        if !has_choice && expected == [None, None] {
            return Ok(record);
        }
        record.warnings.extend(problem);
        let work = move || record.apply(&*schemas, chosen, expected).map(|()| record);
        with_schemas(caller, work).await
    }
}

/// The `problem` that keeps a key or value from being encoded, or else the `warnings` about their schemas. Whether the
/// topic would take the record is not checked.
pub(crate) async fn check_record(caller: &Caller<'_>, record: NewRecord) -> Result {
    match record.encode(caller).await {
        Ok(encoded) => Ok(json!({"warnings": encoded.warnings})),
        Err(failure) if failure.status == StatusCode::BAD_REQUEST => {
            Ok(json!({"problem": failure.text}))
        }
        Err(failure) => Err(failure),
    }
}

/// Made-up `json` for a schema.
pub(crate) async fn example(caller: &Caller<'_>, chosen: ChosenSchema) -> Result {
    let schemas = Arc::clone(schemas::permitted(caller)?);
    let problem = schemas::catch_up(caller, &*schemas).await;
    let work = move || {
        let example = schemas.example(&chosen).and_then(|it| {
            it.ok_or_else(|| "its smallest record is too large, or has no end".to_owned())
        });
        let example = example.map_err(|cause| {
            let text = format!("There is no example for {}: {cause}", chosen.subject);
            Failure::invalid(Vec::from_iter([text].into_iter().chain(problem)).join(". "))
        })?;
        Ok(json!({"json": example}))
    };
    with_schemas(caller, work).await
}

/// Runs work that parses a schema, which takes as much time and memory here as for decoding.
async fn with_schemas<T: Send + 'static>(
    caller: &Caller<'_>,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let place = super::reader_place(caller).await?;
    let work = task::spawn_blocking(move || (work(), place).0);
    work.await.map_err(Failure::unavailable)?
}

impl Encoded {
    /// Encodes each field by its `chosen` schema, or else checks it if the topic has an `expected` subject for it.
    fn apply(
        &mut self,
        schemas: &dyn Schemas,
        chosen: [Option<ChosenSchema>; 2],
        expected: [Option<String>; 2],
    ) -> Result<()> {
        for (index, (name, header_key)) in FIELDS.into_iter().enumerate() {
            let Some(data) = &mut self.fields[index] else {
                continue;
            };
            let header = self.headers.iter().rfind(|(key, _)| key == header_key);
            let header = header.and_then(|(_, value)| value.as_deref());
            let warning = match (&chosen[index], &expected[index]) {
                (Some(_), _) if header.is_some() => {
                    let text = format!(
                        "The header {header_key} would override the schema. Remove it to encode the {name}."
                    );
                    return Err(Failure::invalid(text));
                }
                (Some(schema), _) => encode(schemas, schema, name, data)?,
                (None, Some(subject)) => {
                    match schemas
                        .decoder()
                        .json(subject, data, header, MAX_JSON_BYTES)
                    {
                        None => Some(format!(
                            "The {name} has no schema, but the subject {subject} exists."
                        )),
                        Some(Err(reason)) => {
                            Some(format!("The {name} cannot be decoded: {reason}"))
                        }
                        Some(Ok(_)) => None,
                    }
                }
                (None, None) => None,
            };
            self.warnings.extend(warning);
        }
        Ok(())
    }
}

/// Replaces the JSON in `data`, which is the field called `name`. Returns a warning if a logical type does not fit.
fn encode(
    schemas: &dyn Schemas,
    schema: &ChosenSchema,
    name: &str,
    data: &mut Vec<u8>,
) -> Result<Option<String>> {
    let subject = &schema.subject;
    let json = std::str::from_utf8(data).map_err(|it| it.to_string());
    let encoded = json.and_then(|json| schemas.encode(schema, json.trim_start_matches('\u{feff}')));
    let (bytes, misfit) = encoded.map_err(|cause| {
        Failure::invalid(format!(
            "The {name} cannot be encoded by {subject}: {cause}"
        ))
    })?;
    *data = bytes;
    Ok(misfit.map(|cause| format!("The {name} does not fit a logical type of {subject}: {cause}")))
}
