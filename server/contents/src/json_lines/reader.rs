//! Turns lines into records.

use std::collections::VecDeque;
use std::io::Read;
use std::iter::from_fn;

use anyhow::{Context as _, Result, anyhow, bail};
use encoding_rs::mem::decode_latin1;
use memchr::memmem::find_iter;
use serde::de::IgnoredAny;

use super::contents::{Certainty, as_values};
use super::exports::{Doubt, Object, Translated, Translator, looks_like_base64};
use super::line::{Content, Line, from_base64, parse_object};
use super::order::{Order, Position};
use super::target::{Harm, Warning};
use super::{Contents, Entry, Origin, Part, Target, values};
use crate::json_lines::input::{Format, Piece, Pieces, Reading, max_held_bytes};

/// The records of a file, which is read as they are taken. The caller must stop at the first error.
pub fn read(
    input: impl Read + Send + 'static,
    target: Target,
    warn: impl Fn(&str) + Send + 'static,
) -> Result<impl Iterator<Item = Result<Entry>> + Send> {
    let reading = Reading {
        format: match target.options.key_separator {
            Some(_) => Format::Text,
            None => Format::Json,
        },
        encoding: target.options.encoding,
        contents: target.options.contents,
        max_record_bytes: target.max_record_bytes,
        loader: target.loader,
    };
    let unreadable = |error| anyhow!("the file cannot be read: {error}");
    let mut pieces = Pieces::new(Box::new(input), reading).map_err(unreadable)?;
    let (mut reader, mut entries) = (Reader::new(target), VecDeque::new());
    Ok(from_fn(move || {
        while entries.is_empty() {
            let read = (pieces.read().transpose()?.map_err(unreadable))
                .and_then(|piece| reader.read(piece, &mut |it| entries.push_back(it)));
            reader.target.warnings.drain(..).for_each(|it| warn(&it));
            if let Err(error) = read {
                return Some(Err(error));
            }
        }
        entries.pop_front().map(Ok)
    }))
}

/// A first pass over a file, which looks for records whose load would do harm. It encodes nothing.
pub struct Survey(Reader);

impl Survey {
    /// Returns whether to go on. The load itself stops at an invalid record, and reports it.
    pub fn check(&mut self, piece: Piece<'_>) -> Result<bool> {
        match self.0.read(piece, &mut drop) {
            Err(error) if error.is::<Harm>() => Err(error),
            read => Ok(read.is_ok()),
        }
    }
}

pub struct Reader {
    pub target: Target,
    /// Whether strings in `key` and in `value` are Base64, although the file does not say so.
    pub is_base64: [bool; 2],
    is_survey: bool,
    first_topic: Option<String>,
    /// The latest line, and how many records have begun in it.
    place: (u64, u64),
    pub(crate) order: Order,
}

impl Reader {
    pub fn new(target: Target) -> Self {
        Reader {
            target,
            is_base64: [false; 2],
            is_survey: false,
            first_topic: None,
            place: (0, 0),
            order: Order::new(max_held_bytes()),
        }
    }

    pub fn survey(&self) -> Survey {
        Survey(Reader {
            is_base64: self.is_base64,
            is_survey: true,
            ..Reader::new(self.target.for_survey())
        })
    }

    /// Whether records that were read have not been passed on yet.
    pub fn is_holding(&self) -> bool {
        self.order.is_holding()
    }

    /// Passes records to `take`: none or several of this piece, and those of an array that were held until now. An
    /// error begins with its line.
    pub fn read(&mut self, piece: Piece<'_>, take: &mut dyn FnMut(Entry)) -> Result<()> {
        self.order.enter(piece.array, &mut self.target, take)?;
        let (number, object) = (piece.line, piece.bytes);
        if object.trim_ascii().is_empty() {
            return Ok(());
        }
        if self.place.0 != number {
            self.place = (number, 0);
        }
        let read = match str::from_utf8(object) {
            Ok(text) => self.read_text(number, text, take),
            Err(_) => self.read_of_kcat(number, object, take),
        };
        read.map_err(|cause| match self.place.1 {
            _ if cause.is::<Harm>() => cause,
            0 => anyhow!("Line {number}: {cause}"),
            before => anyhow!("Line {number}: in its record {}, {cause}", before + 1),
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

    /// Reads the only kind of piece that is not UTF-8.
    fn read_of_kcat(
        &mut self,
        number: u64,
        object: &[u8],
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        let latin1 = decode_latin1(object);
        self.contents(number, &latin1)?;
        self.target.doubt(number, Doubt::RawBytes);
        let mut translator = Translator::new(&self.target, self.is_base64);
        translator.is_latin1 = true;
        let lines = translator.translate(&latin1)?.unwrap_or_default();
        self.read_translated(number, &lines, translator.doubts, take)
    }

    fn read_text(&mut self, number: u64, text: &str, take: &mut dyn FnMut(Entry)) -> Result<()> {
        if self.contents(number, text)? == Contents::Values {
            if self.is_survey {
                return Ok(());
            }
            let line = values::line(text, number, &self.target)?;
            return self.add(number, line, None, false, take);
        }
        // Go writes this escape for bytes that are not UTF-8, and rpk's records have the same fields as ours.
        let is_escape =
            |at: usize| (at - text[..at].trim_end_matches('\\').len()).is_multiple_of(2);
        if find_iter(text.as_bytes(), br"\ufffd").any(is_escape) {
            self.target.doubt(number, Doubt::Replaced);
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
                let position = Position::of(&line, line.is_of_rpk_or_proxy());
                return self.add(number, line, position, is_of_rpk, take);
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
        for doubt in doubts {
            self.target.doubt(number, doubt);
        }
        for translated in lines {
            let mut line = Line::parse(&translated.text, number)?;
            [line.key.origin, line.value.origin] = translated.origins;
            let position = Position::of(&line, true);
            self.add(number, line, position, translated.is_of_rpk, take)?;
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
                self.target.doubt(number, Doubt::Base64(part));
            }
        }
        Ok(())
    }

    fn add(
        &mut self,
        number: u64,
        mut line: Line<'_>,
        position: Option<Position>,
        is_of_rpk: bool,
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        for field in [&mut line.key, &mut line.value] {
            field.origin = field.origin.with(self.target.options.decimals);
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
            timestamp: self.target.timestamp(number, line.timestamp)?,
            key: None,
            value: None,
            headers: line.headers,
        };
        if !self.is_survey {
            // Headers return in the reverse of the order in which the writer took them out.
            self.target
                .fill(&mut entry, Part::Value, line.value, is_of_rpk)?;
            self.target
                .fill(&mut entry, Part::Key, line.key, is_of_rpk)?;
            self.target.check_accepted(&entry)?;
        }
        self.place.1 += 1;
        self.order.push(entry, position, &mut self.target, take)
    }
}
