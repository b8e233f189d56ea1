//! Replaces keys and values that have a schema with JSON, before `consume` filters and prints them.
//!
//! A schema is registered before its records are written, so one reading of the schemas after a fetch serves all
//! records of that fetch. This matters because a plain big-endian number looks like a record with an unknown schema.

use std::collections::BTreeSet;
use std::io::{IsTerminal as _, stdout};
use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail};
use highwater_cluster_client::{admin::ClientProperties, consumer::Received};
use highwater_contents::search::{Search, Searcher, is_whole_match};
use highwater_storage::record_batch::{FieldKind, Record};
use highwater_subjects::{Decoded, Decoder};
use highwater_tool_basics::{error::warn, printable};

use super::formatter::Decodings;
use crate::schemas::{FIELDS, NO_TOPIC, Schemas, UNREADABLE, has_class, is_denial, is_refusal};

const MAX_JSON_BYTES: usize = 256 << 20;
/// How many different reasons are reported for keys, and how many for values.
const MAX_REASONS: usize = 10;
const HINT: &str = "add --decode for JSON. Cannot tell if the cluster runs the schema registry";

/// The bootstrap servers and the client's properties.
type Login<'a> = (&'a str, &'a ClientProperties);

pub(super) struct Decoding<'a> {
    login: Login<'a>,
    /// `--timeout-ms`.
    timeout: Option<Duration>,
    schemas: Option<Schemas>,
    decoder: Decoder,
    /// Whether keys, and whether values, may be decoded.
    fields: [bool; 2],
    /// `None` until the brokers have been asked whether they run the registry.
    is_on: Option<bool>,
    /// Whether `--decode` was given.
    is_demanded: bool,
    search: Option<&'a Search>,
    is_topic_missing: bool,
    /// Set after each fetch whose records may be newer than what is known of the schemas' topic.
    pub(super) is_stale: bool,
    /// Whether the schemas have been read since then.
    is_caught_up: bool,
    /// Whether the last check for a recreated topic has failed.
    is_unchecked: bool,
    reported: [BTreeSet<String>; 2],
}

impl<'a> Decoding<'a> {
    pub(super) fn new(
        login: Login<'a>,
        fields: [bool; 2],
        is_on: Option<bool>,
        search: Option<&'a Search>,
        timeout: Option<Duration>,
    ) -> Self {
        Decoding {
            login,
            timeout,
            schemas: None,
            decoder: Decoder::default(),
            fields,
            is_on: is_on.or(stdout().is_terminal().then_some(true)),
            is_demanded: is_on == Some(true),
            search,
            is_topic_missing: false,
            is_stale: true,
            is_caught_up: false,
            is_unchecked: false,
            reported: Default::default(),
        }
    }

    /// False for most records that [`decode`](Self::decode) would leave as they are, and much cheaper.
    pub(super) fn may_decode(&self, record: &Record) -> bool {
        let is_framed = |field: Option<&[u8]>| field.is_some_and(|it| Decoder::is_framed(it, None));
        self.is_on != Some(false)
            && (!record.headers.is_empty()
                || is_framed(record.key.as_deref())
                || is_framed(record.value.as_deref()))
    }

    pub(super) async fn decode(&mut self, received: &mut Received) -> Result<Decodings> {
        let (partition, record) = (&received.partition, &mut received.fetched.record);
        let mut decodings = Decodings::default();
        for (index, field) in [&mut record.key, &mut record.value].into_iter().enumerate() {
            let Some(data) = field.as_mut().filter(|_| self.fields[index]) else {
                continue;
            };
            let (name, header_key) = FIELDS[index];
            let header = record.headers.iter().rfind(|it| it.key == header_key);
            let header = header.and_then(|it| it.value.as_deref());
            match self.json((&partition.topic, name), data, header).await {
                Ok(None) => {}
                Ok(Some(decoded)) => {
                    *data = printable::lines(&decoded.json).into_owned().into();
                    decodings[index] = Some(decoded);
                    // Like the prefix, the header describes bytes that are no longer there.
                    record.headers.retain(|it| it.key != header_key);
                }
                Err(error) if self.is_fatal(&error) => bail!("{error:#} (--no-decode reads bytes)"),
                Err(_) if self.is_topic_missing => {}
                Err(error) => {
                    let reason = format!("{error:#}");
                    let (reported, offset) = (&mut self.reported[index], record.offset);
                    if reported.len() < MAX_REASONS && reported.insert(reason.clone()) {
                        warn(&format!(
                            "The {name} at offset {offset} of {partition}, and any like it, is not decoded: {reason}"
                        ));
                    }
                }
            }
        }
        Ok(decodings)
    }

    /// A record's own fault is not fatal. A client that may not find out whether there is a registry gets bytes.
    /// Only a broker's refusal has that effect, and no outage, so that the output's format does not depend on luck.
    fn is_fatal(&self, error: &Error) -> bool {
        if error.is::<highwater_subjects::Error>() {
            return false;
        }
        let is_usual = self.is_topic_missing || self.is_on == Some(false) && is_denial(error);
        self.is_demanded || !is_usual && (self.search.is_some() || !is_refusal(error))
    }

    /// `data` is the key or the value, as `name` says, of a record of `topic`.
    async fn json(
        &mut self,
        (topic, name): (&str, &str),
        data: &[u8],
        id: Option<&[u8]>,
    ) -> Result<Option<Decoded>> {
        let is_plain = || id.is_none() && self.search.is_some_and(|it| is_sought(data, it));
        if self.is_on == Some(false) || !Decoder::is_framed(data, id) || is_plain() {
            return Ok(None);
        }
        let schemas = match &mut self.schemas {
            Some(schemas) => schemas,
            none => none.insert(Schemas::with_timeout(
                self.login.0,
                self.login.1,
                self.timeout,
            )?),
        };
        if self.is_on.is_none() {
            let answer = Box::pin(schemas.is_built_in()).await;
            self.is_on = Some(matches!(answer, Ok(true)));
            if !answer.context(HINT)? {
                return Ok(None);
            }
        }
        if std::mem::take(&mut self.is_stale) {
            self.is_caught_up = false;
            let checked = Box::pin(schemas.forget_if_recreated()).await;
            let was_unchecked = std::mem::replace(&mut self.is_unchecked, checked.is_err());
            match checked {
                Ok(false) => {}
                Ok(true) => {
                    warn(
                        "The topic _schemas was recreated. Records are now decoded by its new schemas.",
                    );
                    self.decoder = Decoder::default();
                }
                // Like any consumer, this one outlasts an outage while it needs no new schema.
                Err(error) if !was_unchecked => warn(&format!(
                    "Using the schemas that were read earlier: {error:#}"
                )),
                Err(_) => {}
            }
        }
        let subject = (!self.is_demanded).then(|| format!("{topic}-{name}"));
        let decode = |decoder: &mut Decoder| match &subject {
            Some(subject) => decoder.decode_unasked(subject, data, id, MAX_JSON_BYTES),
            None => decoder.decode(data, id, MAX_JSON_BYTES),
        };
        let mut decoded = decode(&mut self.decoder);
        let is_unknown = matches!(&decoded, Some(Err(it)) if it.is_unknown_schema);
        if is_unknown && !std::mem::replace(&mut self.is_caught_up, true) {
            let read = Box::pin(schemas.catch_up()).await;
            self.is_topic_missing = matches!(&read, Err(it) if has_class(it, NO_TOPIC));
            // A terminal gets JSON unasked, and ACLs deny `_schemas` whether or not it exists.
            if stdout().is_terminal() && read.as_ref().is_err_and(is_denial) {
                self.is_on = Some(false);
            }
            if read.context(UNREADABLE)? {
                self.decoder = Decoder::new(schemas.subjects.clone());
                decoded = decode(&mut self.decoder);
            }
        }
        decoded.transpose().map_err(|it| it.reason.into())
    }
}

/// Whether all of `data` is the number or UUID that is searched for, and so has no schema.
fn is_sought(data: &[u8], search: &Search) -> bool {
    let mut searcher = Searcher::new(search);
    searcher.take(FieldKind::Value, data, true);
    is_whole_match(&searcher.finish().unwrap_or_default().value)
}
