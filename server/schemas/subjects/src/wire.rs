//! Keys and values as Confluent's serializers frame them: byte 0 and a schema's id before the
//! payload, or byte 1 and its guid in a header.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use crate::budget::{Allowance, Budget, Effort};
use crate::cache::Cache;
use crate::error::{Error, Result};
use crate::parser::{Parsed, Parser};
use crate::sent::LATEST;
use crate::state::{Link, Subjects, Version, Visibility};

pub const KEY_HEADER: &str = "__key_schema_id";
pub const VALUE_HEADER: &str = "__value_schema_id";

/// The limit on the estimated memory of a decoder's or an encoder's parsed schemas.
const MAX_SCHEMA_BYTES: usize = 128 << 20;
/// The least that a cached schema or failure counts for.
const MIN_ENTRY_BYTES: usize = 16 << 10;

/// Converts keys and values to JSON.
#[derive(Default)]
pub struct Decoder {
    subjects: Subjects,
    cache: HashMap<(i32, uuid::Uuid), Result<Arc<Parsed>>>,
    cached_bytes: usize,
    /// Replaces the default limit on the memory of parsed schemas.
    pub max_memory: Option<usize>,
}

#[derive(Debug)]
pub struct Decoded {
    pub json: String,
    pub id: i32,
    /// For the same schema and message.
    pub encoder: Encoder,
}

#[derive(Debug)]
pub struct Undecoded {
    pub reason: Error,
    /// Newer [`Subjects`] may have the schema, or the subject.
    pub is_unknown_schema: bool,
}

impl Decoder {
    pub fn new(subjects: Subjects) -> Self {
        let empty = Self::default();
        Self { subjects, ..empty }
    }

    /// Whether a key or value names a schema. `header` is the value of the record's last
    /// [`KEY_HEADER`] or [`VALUE_HEADER`].
    pub fn is_framed(data: &[u8], header: Option<&[u8]>) -> bool {
        frame(data, header).is_some()
    }

    /// `None` if it is not framed. `max_bytes` limits the JSON.
    pub fn decode(
        &mut self,
        data: &[u8],
        header: Option<&[u8]>,
        max_bytes: usize,
    ) -> Option<Result<Decoded, Undecoded>> {
        let (link, parts) = frame(data, header)?;
        let version = self.subjects.linked(link.clone()).next().cloned();
        let decoded = match (&version, link) {
            (Some(version), _) => self.decode_by(version, &parts.concat(), max_bytes),
            (_, Link::Id(id)) => Err(Error::UnknownId(id)),
            _ => Err(Error::UnknownGuid),
        };
        Some(decoded.map_err(|reason| Undecoded {
            reason,
            is_unknown_schema: version.is_none(),
        }))
    }

    /// As [`decode`](Self::decode), for a reader who has not said that `data` has a schema. `subject` is `TOPIC-key`
    /// or `TOPIC-value`, which need not exist.
    ///
    /// Many a Long has the bytes of a short record, so eight bytes need a header or a subject to vouch for them.
    pub fn decode_unasked(
        &mut self,
        subject: &str,
        data: &[u8],
        header: Option<&[u8]>,
        max_bytes: usize,
    ) -> Option<Result<Decoded, Undecoded>> {
        let may_be_long = data.len() == size_of::<i64>() && !Self::is_framed(&[], header);
        Some(match self.decode(data, header, max_bytes)? {
            Ok(it) if may_be_long && !self.subjects.expects(subject, it.id) => Err(Undecoded {
                reason: Error::MayBeLong(subject.to_owned()),
                is_unknown_schema: true,
            }),
            decoded => decoded,
        })
    }

    /// As [`Encoder::new`], with this decoder's subjects and limit on memory.
    pub fn encoder(
        &self,
        subject: &str,
        version: Option<i32>,
        message: Option<&str>,
    ) -> Result<Encoder> {
        let number = version.filter(|it| *it != LATEST);
        let version = self.subjects.find(subject, number, Visibility::Live)?;
        let limit = self.max_memory.unwrap_or(MAX_SCHEMA_BYTES);
        Encoder::of(&self.subjects, version, message, limit)
    }

    fn decode_by(&mut self, version: &Version, data: &[u8], max: usize) -> Result<Decoded> {
        let key @ (id, guid) = (version.id, version.guid);
        if !self.cache.contains_key(&key) {
            let limit = self.max_memory.unwrap_or(MAX_SCHEMA_BYTES);
            let free = limit.saturating_sub(self.cached_bytes);
            let mut parsed = parse(&self.subjects, version, free);
            if parsed.is_err() && self.cached_bytes > limit / 16 {
                (self.cache, self.cached_bytes) = Default::default();
                parsed = parse(&self.subjects, version, limit);
            }
            self.cached_bytes += parsed
                .as_ref()
                .map_or(0, |it| it.bytes)
                .max(MIN_ENTRY_BYTES);
            self.cache.insert(key, parsed);
        }
        let parsed = self.cache[&key].as_ref().map_err(Error::clone)?;
        let decoded = parsed.schema.decode_named(data, max);
        let (json, message) = decoded.map_err(|cause| Error::Undecodable { id, cause })?;
        let parsed = Arc::clone(parsed);
        let encoder = Encoder {
            parsed,
            id,
            guid,
            message,
        };
        Ok(Decoded { json, id, encoder })
    }
}

/// The schema's id or guid, and what follows it in the header and in the data.
fn frame<'a>(data: &'a [u8], header: Option<&'a [u8]>) -> Option<(Link, [&'a [u8]; 2])> {
    let (framed, payload) = match (header, data) {
        (Some([1, rest @ ..]), _) if rest.len() >= 16 => {
            let (guid, path) = rest.split_first_chunk()?;
            return Some((Link::Guid(uuid::Uuid::from_bytes(*guid)), [path, data]));
        }
        (Some([0, rest @ ..]), _) if rest.len() >= 4 => (rest, data),
        (_, [0, rest @ ..]) => (rest, &[][..]),
        _ => return None,
    };
    let (id, rest) = framed.split_first_chunk()?;
    Some((Link::Id(i32::from_be_bytes(*id)), [rest, payload]))
}

fn parse(subjects: &Subjects, version: &Version, free_bytes: usize) -> Result<Arc<Parsed>> {
    let mut parser = Parser {
        subjects,
        cache: &Cache::new(0),
        budget: Budget::new(Allowance::new(Effort::Full, free_bytes), 0),
    };
    parser.stored(version)
}

/// Converts JSON to keys or values of one schema.
#[derive(Clone)]
pub struct Encoder {
    parsed: Arc<Parsed>,
    id: i32,
    pub guid: uuid::Uuid,
    pub message: Option<String>,
}

impl fmt::Debug for Encoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Encoder({})", self.id)
    }
}

impl Encoder {
    /// The defaults are the latest version, and a Protobuf schema's first message.
    pub fn new(
        subjects: &Subjects,
        subject: &str,
        version: Option<i32>,
        message: Option<&str>,
    ) -> Result<Self> {
        Decoder::new(subjects.clone()).encoder(subject, version, message)
    }

    pub(crate) fn of_id(subjects: &Subjects, id: i32, message: Option<&str>) -> Result<Self> {
        let version = subjects.owner(id).ok_or(Error::UnknownId(id))?;
        Self::of(subjects, version, message, MAX_SCHEMA_BYTES)
    }

    fn of(
        subjects: &Subjects,
        version: &Version,
        message: Option<&str>,
        max_bytes: usize,
    ) -> Result<Self> {
        Ok(Self {
            parsed: parse(subjects, version, max_bytes)?,
            id: version.id,
            guid: version.guid,
            message: message.map(str::to_owned),
        })
    }

    /// The name of the Protobuf message, even if it is the first. `None` if the schema has no such message.
    pub(crate) fn message_name(&self) -> Option<String> {
        self.parsed.schema.message_name(self.message.as_deref())
    }

    /// Byte 0, the id and the payload, or why `json` does not fit the schema.
    pub fn encode(&self, json: &str) -> highwater_schema_formats::Result<Vec<u8>> {
        Ok(self
            .encode_spelt(json, highwater_schema_formats::Spelling::Own)?
            .data)
    }

    /// As [`encode`](Self::encode), for JSON that another program may have printed, with a warning if a value does
    /// not fit its logical type.
    pub fn encode_spelt(
        &self,
        json: &str,
        spelling: highwater_schema_formats::Spelling,
    ) -> highwater_schema_formats::Result<highwater_schema_formats::Checked> {
        let schema = &self.parsed.schema;
        let mut checked = schema.encode_spelt(json, self.message.as_deref(), spelling)?;
        checked.data = [&[0][..], &self.id.to_be_bytes(), &checked.data].concat();
        Ok(checked)
    }

    /// The JSON of an earlier version, changed to suit this schema. `None` if that does not help.
    pub(crate) fn adapt(&self, json: &str) -> Option<highwater_schema_formats::Adapted> {
        let adapted = self.parsed.schema.adapt(json, self.message.as_deref());
        adapted.ok().flatten()
    }

    /// Made-up JSON for this schema, if there is any of a reasonable size.
    pub fn example(&self) -> highwater_schema_formats::Result<Option<String>> {
        self.parsed.schema.example(self.message.as_deref())
    }

    /// Replaces the id or guid of a framed key or value with that of this schema.
    pub(crate) fn reframe(&self, data: &mut [u8], header: Option<&mut [u8]>) {
        match (header, data) {
            (Some([1, rest @ ..]), _) if rest.len() >= 16 => {
                rest[..16].copy_from_slice(self.guid.as_bytes())
            }
            (Some([0, rest @ ..]), _) | (_, [0, rest @ ..]) if rest.len() >= 4 => {
                rest[..4].copy_from_slice(&self.id.to_be_bytes());
            }
            _ => {}
        }
    }
}

impl Subjects {
    /// Whether `subject`, which is `TOPIC-key` or `TOPIC-value`, exists, or else `TOPIC-RECORD` has the schema `id`, as
    /// under the serializers' TopicRecordNameStrategy.
    fn expects(&self, subject: &str, id: i32) -> bool {
        let topic = subject.rsplit_once('-').map(|(topic, _)| topic);
        let is_of_record = |version: &Version| match version.subject.rsplit_once('-') {
            None | Some((_, "key" | "value")) => false,
            Some((prefix, _)) => Some(prefix) == topic,
        };
        self.versions(subject).next().is_some() || self.linked(Link::Id(id)).any(is_of_record)
    }

    /// The id of a schema with this guid. That is `preferred`, if it is among several.
    pub(crate) fn id_of(&self, guid: uuid::Uuid, preferred: Option<i32>) -> Option<i32> {
        let ids = self.linked(Link::Guid(guid)).map(|it| it.id);
        ids.min_by_key(|id| Some(*id) != preferred)
    }

    /// A version with this id, of the subject `preferred` if that has one.
    pub fn version_with_id(&self, id: i32, preferred: &str) -> Option<&Version> {
        self.linked_in(&Link::Id(id), preferred)
    }

    /// Whether a key or value names a version of `subject`.
    pub(crate) fn is_named_by(&self, subject: &str, data: &[u8], header: Option<&[u8]>) -> bool {
        let version = frame(data, header).and_then(|(link, _)| self.linked_in(&link, subject));
        version.is_some_and(|it| &*it.subject == subject)
    }
}
