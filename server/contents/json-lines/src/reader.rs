//! Turns lines into records, and decides which schema each key and value gets.

use std::collections::VecDeque;
use std::io::Read;
use std::iter::from_fn;
use std::ops::Range;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use memchr::memmem::find_iter;

use super::exports::{Doubt, Translator, is_of_kcat, looks_like_base64};
use super::line::{Content, Field, FieldSchema, Line, Original, from_base64};
use super::target::Warning;
use super::{Choice, Entry, Part, SchemaName, Target};
use crate::input::{Format, Pieces, with_windows_1252};

/// The years 2001 to 2286 in seconds, which as milliseconds are early in 1970.
const SECONDS: Range<i64> = 1_000_000_000..10_000_000_000;

/// The records of a file, which is read as they are taken. The caller must stop at the first error.
pub fn read(
    input: impl Read + Send + 'static,
    target: Target,
    warn: impl Fn(&str) + Send + Sync + 'static,
) -> impl Iterator<Item = Result<Entry>> + Send {
    let warn = Arc::new(warn);
    let mut objects = Pieces::new(Box::new(input), Format::Json, warn.clone());
    let (mut reader, mut entries) = (Reader::new(target), VecDeque::new());
    from_fn(move || {
        while entries.is_empty() {
            let read = match objects.read().transpose()? {
                Ok((number, object)) => (reader
                    .read(number, object, &mut |it| entries.push_back(it)))
                .map_err(|cause| anyhow!("Line {number}: {cause}")),
                Err(error) => Err(anyhow!("the file cannot be read: {error}")),
            };
            reader.target.warnings.drain(..).for_each(|it| warn(&it));
            if let Err(error) = read {
                return Some(Err(error));
            }
        }
        entries.pop_front().map(Ok)
    })
}

pub struct Reader {
    pub target: Target,
    /// Whether strings in `key` and in `value` are Base64, although the file does not say so.
    pub is_base64: [bool; 2],
    first_topic: Option<String>,
    /// The latest line, and how many objects have begun in it.
    place: (u64, u64),
}

impl Reader {
    pub fn new(target: Target) -> Self {
        Reader {
            target,
            is_base64: [false; 2],
            first_topic: None,
            place: (0, 0),
        }
    }

    /// Passes the records of an object to `take`. Empty text has none, and another tool's list can have several.
    pub fn read(&mut self, number: u64, object: &[u8], take: &mut dyn FnMut(Entry)) -> Result<()> {
        if object.is_empty() {
            return Ok(());
        }
        let before = if self.place.0 == number {
            self.place.1
        } else {
            0
        };
        self.place = (number, before + 1);
        let read = match str::from_utf8(object) {
            Ok(text) => self.read_text(number, text, take),
            Err(_) => self.read_bytes(number, object, take),
        };
        read.map_err(|cause| match before {
            0 => cause,
            _ => anyhow!("in its record {}, {cause}", before + 1),
        })
    }

    /// Reads an object that is not UTF-8.
    fn read_bytes(
        &mut self,
        number: u64,
        object: &[u8],
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        let latin1 = String::from_iter(object.iter().copied().map(char::from));
        if !is_of_kcat(&latin1) {
            self.doubt(number, Doubt::Windows1252);
            return self.read_text(number, &with_windows_1252(object), take);
        }
        self.doubt(number, Doubt::RawBytes);
        let mut translator = Translator::new(&self.target, self.is_base64);
        translator.is_latin1 = true;
        let lines = translator.translate(&latin1)?.unwrap_or_default();
        self.read_translated(number, &lines, translator.doubts, take)
    }

    fn read_text(&mut self, number: u64, text: &str, take: &mut dyn FnMut(Entry)) -> Result<()> {
        // Go writes this escape for bytes that are not UTF-8, and rpk's records have the same fields as ours.
        let is_escape =
            |at: usize| (at - text[..at].trim_end_matches('\\').len()).is_multiple_of(2);
        if find_iter(text.as_bytes(), br"\ufffd").any(is_escape) {
            self.doubt(number, Doubt::Replaced);
        }
        let error = match Line::parse(text, number) {
            Ok(mut line) => {
                self.apply_base64(number, &mut line)?;
                take(self.entry(number, line)?);
                return Ok(());
            }
            Err(error) => error,
        };
        let mut translator = Translator::new(&self.target, self.is_base64);
        let lines = translator.translate(text)?.ok_or(error)?;
        self.read_translated(number, &lines, translator.doubts, take)
    }

    fn read_translated(
        &mut self,
        number: u64,
        lines: &[String],
        doubts: Vec<Doubt>,
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        doubts.into_iter().for_each(|it| self.doubt(number, it));
        for line in lines {
            take(self.entry(number, Line::parse(line, number)?)?);
        }
        Ok(())
    }

    /// The REST proxy's records have our fields except for the timestamp, and in its binary format they are in Base64.
    fn apply_base64(&mut self, number: u64, line: &mut Line<'_>) -> Result<()> {
        let is_of_proxy = line.has_offset && line.timestamp.is_none();
        for (part, field) in [(Part::Key, &mut line.key), (Part::Value, &mut line.value)] {
            let is_base64 = self.is_base64[part as usize];
            let json = match field.content {
                Some(Content::Json(json)) if (is_base64 || is_of_proxy) && json != "null" => json,
                _ => continue,
            };
            let text = serde_json::from_str::<String>(json).ok();
            if is_base64 {
                let text =
                    text.with_context(|| format!("the {} is no string of Base64", part.name()))?;
                field.content = Some(Content::Binary(from_base64(&text)?));
            } else if text.is_some_and(|it| looks_like_base64(&it)) {
                self.doubt(number, Doubt::Base64(part));
            }
        }
        Ok(())
    }

    fn doubt(&mut self, number: u64, doubt: Doubt) {
        self.target
            .warn(Warning::Doubt(doubt), number, |topic| doubt.text(topic));
    }

    fn entry(&mut self, number: u64, line: Line<'_>) -> Result<Entry> {
        if !self.target.ignores_timestamps && line.timestamp.is_some_and(|it| SECONDS.contains(&it))
        {
            self.doubt(number, Doubt::Seconds);
        }
        if let Some(topic) = line.topic
            && self.first_topic.get_or_insert_with(|| topic.to_owned()) != topic
        {
            self.target.warn(Warning::Topics, number, |own| {
                format!("the records come from several topics, and are all written to {own}.")
            });
        }
        let mut entry = Entry {
            line: number,
            partition: self.target.partition(number, line.partition),
            timestamp: self.target.timestamp(number, line.timestamp),
            key: None,
            value: None,
            headers: line.headers,
        };
        // Headers return in the reverse of the order in which the writer took them out.
        self.fill(&mut entry, Part::Value, line.value)?;
        self.fill(&mut entry, Part::Key, line.key)?;
        self.target.check_accepted(&entry)?;
        Ok(entry)
    }

    fn fill(&mut self, entry: &mut Entry, part: Part, field: Field<'_>) -> Result<()> {
        let Some(mut choice) = self.choice(part, &field)? else {
            *entry.part_mut(part) = field.plain()?;
            self.target.check_plain(entry, part);
            return Ok(());
        };
        let schema = field.schema.map(|it| *it).unwrap_or_default();
        let json = match field.content {
            None => return Ok(()),
            // A saved tombstone has no schema id, unlike a null that a schema allows.
            Some(Content::Json("null")) if schema.id.is_none() => return Ok(()),
            Some(Content::Json(json)) => json,
            Some(Content::Binary(_)) => bail!(
                "`{}_base64` cannot be encoded by a schema. Save the records with `consume --json --decode`",
                part.name()
            ),
        };
        let is_replaced = self.target.replace_missing(entry.line, part, &mut choice)?;
        let is_overridden = self
            .target
            .chosen(part)
            .is_some_and(|it| it.message.is_none());
        if is_replaced || (is_overridden && schema.guid.is_some()) {
            self.target.match_message(entry.line, part, &mut choice)?;
        }
        if let Some(original) = schema.original
            && self.restore(entry, part, &choice, json, original)?
        {
            self.target.check_encoded(entry, part, &choice);
            Ok(())
        } else if is_replaced {
            self.target.encode_earlier(entry, part, &choice, json)
        } else {
            self.target.encode(entry, part, &choice, json)
        }
    }

    fn choice(&self, part: Part, field: &Field<'_>) -> Result<Option<Choice>> {
        let (chosen, usual) = (
            self.target.chosen(part),
            &self.target.subjects[part as usize],
        );
        let schema = field.schema.as_deref();
        // Saved text is always a string, so the topic's subject never changes a copy.
        let is_text = !matches!(field.content, Some(Content::Json(it)) if !it.starts_with('"'));
        let name = match (chosen, schema, usual) {
            (Some(chosen), ..) => chosen.name.clone(),
            (
                _,
                Some(FieldSchema {
                    subject: Some(it), ..
                }),
                _,
            ) => SchemaName::Subject(it.clone(), None),
            (
                _,
                Some(FieldSchema {
                    guid: Some(it), id, ..
                }),
                _,
            ) => SchemaName::Guid(it.parse().context("the schema's guid is no UUID")?, *id),
            (_, Some(FieldSchema { id: Some(id), .. }), _) => SchemaName::Id(*id),
            (.., Some(subject)) if !is_text => SchemaName::Subject(subject.clone(), None),
            _ => {
                let has_message = schema.is_some_and(|it| it.message.is_some());
                ensure!(
                    !has_message,
                    "`{0}_schema_message` needs `{0}_subject`; remove it to write plain JSON",
                    part.name()
                );
                return Ok(None);
            }
        };
        let message = chosen.and_then(|it| it.message.clone());
        let message = message.or_else(|| schema?.message.clone());
        Ok(Some(Choice { name, message }))
    }

    /// Puts the original bytes and headers into `entry`, unless `json` was edited. Returns whether it did.
    fn restore(
        &mut self,
        entry: &mut Entry,
        part: Part,
        choice: &Choice,
        json: &str,
        original: Original,
    ) -> Result<bool> {
        let mut data = from_base64(&original.base64)?;
        let mut headers = Vec::new();
        for (at, value) in original.headers {
            headers.push((at, value.as_deref().map(from_base64).transpose()?));
        }
        let last = headers.last_mut().and_then(|(_, it)| it.as_deref_mut());
        if !self
            .target
            .schemas()?
            .restore(choice, json, &mut data, last)?
        {
            return Ok(false);
        }
        for (at, value) in headers {
            let header = (part.header().into(), value.map(Into::into));
            entry.headers.insert(at.min(entry.headers.len()), header);
        }
        *entry.part_mut(part) = Some(data.into());
        Ok(true)
    }
}
