//! Keys and values that have a schema, as JSON.
//!
//! The header that names a schema comes after the value. So a record is read whole, decoded and searched, and then cut
//! to what its page shows. Only one record at a time is whole.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use highwater_record_formats::search::{Matches, Searcher, is_whole_match};
use highwater_storage::record_batch::{Field, FieldKind, Keep, KeptRecord};
use parking_lot::Mutex;

use crate::caller::Caller;
use crate::schemas::{self, Decode, Schemas};

const MAX_FIELD_BYTES: usize = 2 << 20;
const MAX_JSON_BYTES: usize = 8 << 20;
const MAX_HEADERS: usize = 1000;
const TOO_LARGE: &str = "the console decodes at most 2 MiB; use highwater consume";
const DENIED: &str = "the console's principal needs Read on the topic _schemas";

/// What became of a key or value that names a schema.
pub(super) enum Outcome {
    /// The schema's id, and the JSON.
    Json(i32, Field),
    Failed(String),
    /// Failed, but has the size of a Long or a UUID, which can begin with byte 0 too.
    MaybePlain(String),
}

/// Decodes the records of one call.
pub(super) struct Decoding {
    schemas: Arc<dyn Schemas>,
    /// `None` if the caller may not read schemas.
    decode: Option<Mutex<Decode>>,
    /// Whether a record has named a schema. Until then, the topic is read as without a registry.
    pub(super) is_used: AtomicBool,
    /// The first reason why a record did not decode.
    pub(super) failure: OnceLock<String>,
    /// Follows each reason if the newest schemas may be missing.
    warning: String,
}

impl Decoding {
    /// Knows the schemas of all records written so far.
    pub(super) async fn new(caller: &Caller<'_>, schemas: &Arc<dyn Schemas>) -> Self {
        let warning = schemas::catch_up(caller, &**schemas).await;
        let is_allowed = caller.may_read(schemas::TOPIC);
        Decoding {
            schemas: Arc::clone(schemas),
            decode: is_allowed.then(|| schemas.decoder().into()),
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
                FieldKind::Key => (&record.key, "__key_schema_id", &mut matches.key),
                _ => (&record.value, "__value_schema_id", &mut matches.value),
            };
            let (field, header) = (field.as_ref()?, last_header(record, header));
            // A search for a number or a UUID has matched the whole field, so that is what the field is.
            if header.is_none() && is_whole_match(excerpt) {
                return None;
            }
            let mut outcome = self.outcome(field, header)?;
            if let Outcome::Json(_, json) = &mut outcome {
                if let Some(searcher) = searcher {
                    searcher.take(kind, &json.start, true);
                    let found = searcher.finish().unwrap_or_default();
                    matches.is_too_large |= found.is_too_large;
                    *excerpt = [found.key, found.value].concat();
                }
                shorten(json, keep);
            }
            Some(outcome)
        })
    }

    fn outcome(&self, field: &Field, header: Option<&[u8]>) -> Option<Outcome> {
        let decoded = match &self.decode {
            _ if !self.schemas.is_framed(&field.start, header) => return None,
            None => Err(DENIED.to_owned()),
            Some(_) if field.size > MAX_FIELD_BYTES => Err(TOO_LARGE.to_owned()),
            Some(decode) => decode.lock()(&field.start, header, MAX_JSON_BYTES)?,
        };
        let may_be_plain = header.is_none() && [8, 16].contains(&field.size);
        self.is_used.store(true, Ordering::Relaxed);
        Some(match decoded.map_err(|reason| reason + &self.warning) {
            Ok((id, json)) => {
                let (size, start) = (json.len(), json.into());
                Outcome::Json(id, Field { start, size })
            }
            Err(_) if header.is_none() && field.start.starts_with(&[0; 5]) => return None,
            Err(reason) if may_be_plain => Outcome::MaybePlain(reason),
            Err(reason) => {
                self.failure.get_or_init(|| reason.clone());
                Outcome::Failed(reason)
            }
        })
    }
}

/// What decoding needs of a record.
pub(super) fn widen(mut keep: Keep) -> Keep {
    (keep.field_bytes, keep.headers) = (MAX_FIELD_BYTES, MAX_HEADERS);
    keep
}

/// Frees what was kept only because of [`widen`].
pub(super) fn narrow(record: &mut KeptRecord, keep: Keep) {
    record.headers.truncate(keep.headers);
    for field in record.key.iter_mut().chain(&mut record.value) {
        shorten(field, keep);
    }
}

fn shorten(field: &mut Field, keep: Keep) {
    field.start = Bytes::copy_from_slice(&field.start[..field.size.min(keep.field_bytes)]);
}

fn last_header<'a>(record: &'a KeptRecord, name: &str) -> Option<&'a [u8]> {
    let is_wanted = |key: &Option<Field>| key.as_ref().is_some_and(|key| key.start == name);
    let [_, value] = record.headers.iter().rfind(|[key, _]| is_wanted(key))?;
    Some(&value.as_ref()?.start)
}
