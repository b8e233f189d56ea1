//! Keys and values as Confluent's serializers frame them: byte 0 and a schema's id before the
//! payload, or byte 1 and its guid in a header.

use std::collections::HashMap;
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
#[non_exhaustive]
pub struct Decoded {
    pub json: String,
    pub id: i32,
}

#[derive(Debug)]
#[non_exhaustive]
pub struct Undecoded {
    pub reason: Error,
    /// Newer [`Subjects`] may have the schema.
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

    fn decode_by(&mut self, version: &Version, data: &[u8], max: usize) -> Result<Decoded> {
        let key @ (id, _) = (version.id, version.guid);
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
        let json = parsed.schema.decode(data, max);
        let json = json.map_err(|cause| Error::Undecodable { id, cause })?;
        Ok(Decoded { json, id })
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
pub struct Encoder {
    parsed: Arc<Parsed>,
    id: i32,
    message: Option<String>,
}

impl Encoder {
    /// The defaults are the latest version, and a Protobuf schema's first message.
    pub fn new(
        subjects: &Subjects,
        subject: &str,
        version: Option<i32>,
        message: Option<&str>,
    ) -> Result<Self> {
        let number = version.filter(|it| *it != LATEST);
        let version = subjects.find(subject, number, Visibility::Live)?;
        Ok(Self {
            parsed: parse(subjects, version, MAX_SCHEMA_BYTES)?,
            id: version.id,
            message: message.map(str::to_owned),
        })
    }

    /// Byte 0, the id and the payload, or why `json` does not fit the schema.
    pub fn encode(&self, json: &str) -> highwater_schema_formats::Result<Vec<u8>> {
        let payload = self.parsed.schema.encode(json, self.message.as_deref())?;
        Ok([&[0][..], &self.id.to_be_bytes(), &payload].concat())
    }
}
