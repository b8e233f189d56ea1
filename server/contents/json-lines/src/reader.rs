//! Turns lines into records.

use std::collections::{HashMap, VecDeque};
use std::hash::BuildHasher as _;
use std::io::Read;
use std::iter::from_fn;
use std::ops::Range;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail};
use memchr::memmem::find_iter;
use serde::de::IgnoredAny;

use super::contents::{Certainty, as_values};
use super::exports::{Doubt, Object, Translated, Translator, is_of_kcat, looks_like_base64};
use super::line::{Content, Line, from_base64, parse_object};
use super::target::Warning;
use super::{Contents, Entry, Origin, Part, Target, values};
use crate::input::{Format, Pieces, with_windows_1252};

/// The years 2001 to 2286 in seconds, which as milliseconds are early in 1970.
const SECONDS: Range<i64> = 1_000_000_000..10_000_000_000;
const MAX_WATCHED_PARTITIONS: usize = 100_000;

/// The records of a file, which is read as they are taken. The caller must stop at the first error.
pub fn read(
    input: impl Read + Send + 'static,
    target: Target,
    warn: impl Fn(&str) + Send + Sync + 'static,
) -> impl Iterator<Item = Result<Entry>> + Send {
    let warn = Arc::new(warn);
    let format = match target.options.key_separator {
        Some(_) => Format::Text,
        None => Format::Json,
    };
    let mut objects = Pieces::new(Box::new(input), format, warn.clone())
        .with_contents(target.options.contents)
        .with_records_up_to(target.max_record_bytes);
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
    /// The latest line, and how many records have begun in it.
    place: (u64, u64),
    /// The latest offset, by the hash of its topic and partition.
    offsets: HashMap<u64, u64>,
}

impl Reader {
    pub fn new(target: Target) -> Self {
        Reader {
            target,
            is_base64: [false; 2],
            first_topic: None,
            place: (0, 0),
            offsets: HashMap::new(),
        }
    }

    /// Passes the records of an object to `take`. Empty text has none, and another tool's list can have several.
    pub fn read(&mut self, number: u64, object: &[u8], take: &mut dyn FnMut(Entry)) -> Result<()> {
        if object.trim_ascii().is_empty() {
            return Ok(());
        }
        if self.place.0 != number {
            self.place = (number, 0);
        }
        let read = match str::from_utf8(object) {
            Ok(text) => self.read_text(number, text, take),
            Err(_) => self.read_bytes(number, object, take),
        };
        read.map_err(|cause| match self.place.1 {
            0 => cause,
            before => anyhow!("in its record {}, {cause}", before + 1),
        })
    }

    /// What the file has. If `text` is its first object, this decides, and tells the user.
    fn contents(&mut self, number: u64, text: &str) -> Result<Contents> {
        let target = &mut self.target;
        if let Some(contents) = target.options.contents {
            return Ok(contents);
        }
        if !text.starts_with('{') {
            let advice = target.advice(
                "use -K SEPARATOR in place of --json",
                "add :key-separator=TEXT to the path",
            );
            bail!("a record must be one object of JSON. If each line begins with a key, {advice}");
        }
        IgnoredAny = parse_object(text, number)?;
        let object = Object::parse(text).context("a name has half of a surrogate pair")?;
        let (contents, certainty) = Contents::of(&object);
        match (certainty, &target.inform) {
            (Certainty::Doubtful, _) => target.warnings.push(contents.notice(target.loader)),
            (Certainty::Likely, Some(inform)) => inform(&contents.notice(target.loader)),
            _ => {}
        }
        Ok(*target.options.contents.insert(contents))
    }

    /// Reads an object that is not UTF-8.
    fn read_bytes(
        &mut self,
        number: u64,
        object: &[u8],
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        let latin1 = String::from_iter(object.iter().copied().map(char::from));
        if !is_of_kcat(&latin1) || self.contents(number, &latin1)? == Contents::Values {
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
        if self.contents(number, text)? == Contents::Values {
            let line = values::line(text, number, &self.target)?;
            take(self.entry(number, line, false)?);
            return Ok(());
        }
        // Go writes this escape for bytes that are not UTF-8, and rpk's records have the same fields as ours.
        let is_escape =
            |at: usize| (at - text[..at].trim_end_matches('\\').len()).is_multiple_of(2);
        if find_iter(text.as_bytes(), br"\ufffd").any(is_escape) {
            self.doubt(number, Doubt::Replaced);
        }
        let error = match Line::parse(text, number) {
            Ok(mut line) => {
                self.apply_base64(number, &mut line)?;
                let is_of_rpk = line.is_of_rpk();
                let origin = if is_of_rpk {
                    Origin::PossiblyDecoded
                } else if line.is_of_proxy() && line.has_value_before_offset {
                    Origin::OwnOrProxy
                } else {
                    Origin::Own
                };
                for field in [&mut line.key, &mut line.value] {
                    if field.schema.is_none() {
                        field.origin = origin;
                    }
                }
                take(self.entry(number, line, is_of_rpk)?);
                return Ok(());
            }
            Err(error) => error,
        };
        let mut translator = Translator::new(&self.target, self.is_base64);
        let lines = translator
            .translate(text)
            .and_then(|lines| lines.ok_or(error));
        let lines = lines.map_err(|cause| match parse_object(text, number) {
            Ok(IgnoredAny) => anyhow!("{cause}. {}", as_values(self.target.loader)),
            Err(malformed) => malformed,
        })?;
        self.read_translated(number, &lines, translator.doubts, take)
    }

    fn read_translated(
        &mut self,
        number: u64,
        lines: &[Translated],
        doubts: Vec<Doubt>,
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        doubts.into_iter().for_each(|it| self.doubt(number, it));
        for translated in lines {
            let mut line = Line::parse(&translated.text, number)?;
            [line.key.origin, line.value.origin] = translated.origins;
            take(self.entry(number, line, translated.is_of_rpk)?);
        }
        Ok(())
    }

    /// In the REST proxy's binary format, keys and values are in Base64.
    fn apply_base64(&mut self, number: u64, line: &mut Line<'_>) -> Result<()> {
        let is_of_proxy = line.is_of_proxy();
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

    fn entry(&mut self, number: u64, mut line: Line<'_>, is_of_rpk: bool) -> Result<Entry> {
        for field in [&mut line.key, &mut line.value] {
            field.origin = field.origin.with(self.target.options.decimals);
        }
        self.check_order(number, &line);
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
        self.target
            .fill(&mut entry, Part::Value, line.value, is_of_rpk)?;
        self.target
            .fill(&mut entry, Part::Key, line.key, is_of_rpk)?;
        self.target.check_accepted(&entry)?;
        self.place.1 += 1;
        Ok(entry)
    }

    /// Warns if the offset is below that of the partition's previous record.
    fn check_order(&mut self, number: u64, line: &Line<'_>) {
        let Some(offset) = line
            .offset
            .and_then(|json| json.trim_matches('"').parse().ok())
        else {
            return;
        };
        if self.offsets.len() == MAX_WATCHED_PARTITIONS {
            self.offsets.clear();
        }
        let partition = self.offsets.hasher().hash_one((line.topic, line.partition));
        if self.offsets.insert(partition, offset) > Some(offset) {
            self.doubt(number, Doubt::FallingOffsets);
        }
    }
}
