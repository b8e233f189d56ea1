//! Turns lines into records, and decides which schema each key and value gets.

use std::io::Read;
use std::iter::from_fn;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};

use super::line::{Content, Field, FieldSchema, Line, Original, from_base64};
use super::target::Warning;
use super::{Choice, Entry, Part, SchemaName, Target};
use crate::input::{Format, Pieces};

/// The records of a file, which is read as they are taken. The caller must stop at the first error.
pub fn read(
    input: impl Read + Send + 'static,
    target: Target,
    warn: impl Fn(&str) + Send + Sync + 'static,
) -> impl Iterator<Item = Result<Entry>> + Send {
    let warn = Arc::new(warn);
    let mut lines = Pieces::new(Box::new(input), Format::Json, warn.clone());
    let (mut reader, mut number) = (Reader::new(target), 0);
    from_fn(move || {
        loop {
            number += 1;
            let entry = match lines.read().transpose()? {
                Ok(line) => reader.entry(number, line),
                Err(error) => Err(anyhow!("the file cannot be read: {error}")),
            };
            reader.target.warnings.drain(..).for_each(|it| warn(&it));
            if let Some(entry) = entry.transpose() {
                return Some(entry.map_err(|cause| anyhow!("Line {number}: {cause}")));
            }
        }
    })
}

pub struct Reader {
    pub target: Target,
    first_topic: Option<String>,
}

impl Reader {
    pub fn new(target: Target) -> Self {
        let first_topic = None;
        Reader {
            target,
            first_topic,
        }
    }

    /// The record of the line with this number, or `None` if the line is blank.
    pub fn entry(&mut self, number: u64, line: &[u8]) -> Result<Option<Entry>> {
        if line.trim_ascii_start().is_empty() {
            return Ok(None);
        }
        let line = Line::parse(str::from_utf8(line)?)?;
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
        Ok(Some(entry))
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
                    "`{0}_schema_message` needs `{0}_subject`",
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
