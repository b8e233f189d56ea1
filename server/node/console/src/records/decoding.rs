//! Keys and values that have a schema, as JSON.
//!
//! The header that names a schema comes after the value. So a record is read whole, decoded and searched, and then cut
//! to what its page shows. Only one record at a time is whole.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use highwater_contents::json_lines;
use highwater_contents::search::{Matches, Searcher, is_whole_match};
use highwater_storage::record_batch::{Field, FieldKind, Keep, KeptRecord, Record};
use parking_lot::Mutex;
use serde_json::Value;

use crate::caller::Caller;
use crate::schemas::{self, Decode, Decoded, KEY_HEADER, NamedSchema, Schemas, VALUE_HEADER};

const MAX_FIELD_BYTES: usize = 2 << 20;
pub(super) const MAX_JSON_BYTES: usize = 8 << 20;
const MAX_HEADERS: usize = 1000;
const TOO_LARGE: &str = "the console decodes at most 2 MiB; use highwater consume";
const DENIED: &str = "the console's principal needs Read on the topic _schemas";

/// What became of a key or value that names a schema, or should.
pub(super) enum Outcome {
    Json(NamedSchema, Field),
    Failed(String),
    /// Failed, but has the size of a Long or a UUID, which can begin with byte 0 too.
    MaybePlain(String),
    /// It names no schema, although its topic has this subject.
    Missing(String),
}

/// Decodes the records of one call.
pub(super) struct Decoding {
    schemas: Arc<dyn Schemas>,
    /// The names of the topic's subjects for keys and for values.
    subject_names: [String; 2],
    /// Those that exist.
    subjects: [Option<String>; 2],
    /// `None` if the caller may not read schemas.
    decoder: Option<Mutex<Box<dyn Decode>>>,
    /// Whether a record has named a schema. Until then, the topic is read as without a registry.
    pub(super) is_used: AtomicBool,
    /// The first reason why a record did not decode.
    pub(super) failure: OnceLock<String>,
    /// Follows each reason if the newest schemas may be missing.
    warning: String,
}

impl Decoding {
    /// Knows the schemas of all records written so far.
    pub(super) async fn new(caller: &Caller<'_>, schemas: &Arc<dyn Schemas>, topic: &str) -> Self {
        let warning = schemas::catch_up(caller, &**schemas).await;
        let is_allowed = caller.may_read(schemas::TOPIC);
        Decoding {
            schemas: Arc::clone(schemas),
            subject_names: schemas::subject_names(topic),
            subjects: schemas::of_topic(&**schemas, topic).map(|it| it.filter(|_| is_allowed)),
            decoder: is_allowed.then(|| schemas.decoder().into()),
            is_used: AtomicBool::new(false),
            failure: OnceLock::new(),
            warning: warning.map_or_else(String::new, |text| format!(". {text}")),
        }
    }

    /// Decodes the key and the value. What `searcher` finds in their JSON replaces the `matches` in their bytes.
    pub(super) fn apply(
        &self,
        record: &KeptRecord,
        keep: Keep,
        searcher: &mut Option<Searcher<'_>>,
        matches: &mut Matches,
    ) -> [Option<Outcome>; 2] {
        [FieldKind::Key, FieldKind::Value].map(|kind| {
            let (field, header, excerpt) = match kind {
                FieldKind::Key => (&record.key, KEY_HEADER, &mut matches.key),
                _ => (&record.value, VALUE_HEADER, &mut matches.value),
            };
            let (field, header) = (field.as_ref()?, last_header(record, header));
            // A search for a number or a UUID has matched the whole field, so that is what the field is.
            if header.is_none() && is_whole_match(excerpt) {
                return None;
            }
            let index = usize::from(kind == FieldKind::Value);
            let has_all_headers = record.headers.len() == record.header_count;
            let mut outcome =
                match self.decode(index, &field.start, field.size, header, Decode::json) {
                    None => {
                        return self.subjects[index]
                            .clone()
                            .filter(|_| has_all_headers)
                            .map(Outcome::Missing);
                    }
                    Some(Ok((schema, json))) => {
                        let (size, start) = (json.len(), json.into());
                        Outcome::Json(schema, Field { start, size })
                    }
                    Some(Err(failed)) => failed,
                };
            if let Outcome::Json(_, json) = &mut outcome {
                if let Some(searcher) = searcher {
                    searcher.take(kind, &json.start, true);
                    let found = searcher.finish().unwrap_or_default();
                    matches.is_too_large |= found.is_too_large;
                    *excerpt = [found.key, found.value].concat();
                }
                shorten(json, keep.field_bytes);
            }
            Some(outcome)
        })
    }

    /// The subject and version by which to call a schema of a key (`index` 0) or a value: the topic's own, if it can be.
    pub(super) fn version_with_id(&self, id: i32, index: usize) -> Option<Value> {
        let preferred = self.subjects[index].as_deref().unwrap_or_default();
        self.schemas.version_with_id(id, preferred)
    }

    /// The JSON of a whole record's key and value, where they decode.
    pub(super) fn whole(&self, record: &Record) -> [Option<json_lines::Decoded>; 2] {
        [
            (0, &record.key, KEY_HEADER),
            (1, &record.value, VALUE_HEADER),
        ]
        .map(|(index, data, name)| {
            let (data, header) = (
                data.as_ref()?,
                record.headers.iter().rfind(|it| it.key == name),
            );
            let header = header.and_then(|it| it.value.as_deref());
            self.decode(index, data, data.len(), header, Decode::for_line)?
                .ok()
        })
    }

    /// `data` is the start of a key (`index` 0) or value of this `size`. `None` if it names no schema.
    fn decode<T>(
        &self,
        index: usize,
        data: &[u8],
        size: usize,
        header: Option<&[u8]>,
        method: impl Fn(&mut (dyn Decode + 'static), &str, &[u8], Option<&[u8]>, usize) -> Decoded<T>,
    ) -> Option<Result<T, Outcome>> {
        let subject = &self.subject_names[index];
        let decoded = match &self.decoder {
            _ if !self.schemas.is_framed(data, header) => return None,
            None => Err(DENIED.to_owned()),
            Some(_) if size > MAX_FIELD_BYTES => Err(TOO_LARGE.to_owned()),
            Some(decoder) => method(&mut **decoder.lock(), subject, data, header, MAX_JSON_BYTES)?,
        };
        let may_be_plain = header.is_none() && [8, 16].contains(&size);
        self.is_used.store(true, Ordering::Relaxed);
        Some(match decoded.map_err(|reason| reason + &self.warning) {
            Ok(decoded) => Ok(decoded),
            Err(_) if header.is_none() && data.starts_with(&[0; 5]) => return None,
            Err(reason) if may_be_plain => Err(Outcome::MaybePlain(reason)),
            Err(reason) => {
                self.failure.get_or_init(|| reason.clone());
                Err(Outcome::Failed(reason))
            }
        })
    }
}

/// What decoding needs of a record.
pub(super) fn widen(mut keep: Keep) -> Keep {
    (keep.field_bytes, keep.headers) = (MAX_FIELD_BYTES, MAX_HEADERS);
    keep
}

/// Frees what was kept only because of [`widen`] or a search.
pub(super) fn narrow(record: &mut KeptRecord, keep: Keep) {
    record.headers.truncate(keep.headers);
    for field in record.key.iter_mut().chain(&mut record.value) {
        shorten(field, keep.field_bytes);
    }
    for field in record.headers.iter_mut().flatten().flatten() {
        shorten(field, keep.header_bytes);
    }
}

fn shorten(field: &mut Field, max_bytes: usize) {
    field.start = Bytes::copy_from_slice(&field.start[..field.start.len().min(max_bytes)]);
}

fn last_header<'a>(record: &'a KeptRecord, name: &str) -> Option<&'a [u8]> {
    let is_wanted = |key: &Option<Field>| key.as_ref().is_some_and(|key| key.start == name);
    let [_, value] = record.headers.iter().rfind(|[key, _]| is_wanted(key))?;
    Some(&value.as_ref()?.start)
}
