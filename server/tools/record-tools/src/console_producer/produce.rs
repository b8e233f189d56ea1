//! `highwater produce`: `console-producer` with kcat's options for keys, headers, a partition and a file.

use std::io::{self, IsTerminal as _, Write};
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Error, Result, anyhow, bail};
use bytes::Bytes;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use highwater_cluster_client::producer::Record;
use highwater_contents::json_lines::input::{Format, Reading};
use highwater_contents::json_lines::{
    Contents, Decimals, Encoding, Entry, Part, Reader, Target, is_export,
};
use highwater_tool_basics::error::{Exit, in_full, warn};
use memchr::memmem::Finder;
use serde::de::IgnoredAny;

use super::encoding::{SchemaOptions, encode};
use super::input::{Input, is_large_file};
use super::progress::Progress;
use super::{ConsoleProducerArguments, LineReader, Mode, Work, record_of};
use crate::schemas::FIELDS;

/// The options that make Kafka's line reader parse the input.
const READER: [&str; 3] = ["reader_property", "property", "reader_config"];
const EARLIER_LINES: &str = " The lines before it were sent.";

#[derive(Debug, Args)]
pub(crate) struct ProduceArguments {
    /// Key of every record
    #[arg(short, long, value_name = "KEY", conflicts_with = "key_separator")]
    key: Option<String>,

    /// Split each line into key and value at the first occurrence of this separator; \t means a tab
    #[arg(short = 'K', long, value_name = "TEXT", conflicts_with_all = READER, value_parser = NonEmptyStringValueParser::new())]
    key_separator: Option<String>,

    /// Header of every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE")]
    header: Vec<String>,

    /// Write to this partition, regardless of the key
    #[arg(short, long, value_name = "PARTITION")]
    partition: Option<u32>,

    /// Read this file instead of standard input
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,

    /// Read JSON objects: your own values, records such as {"key":"a","value":{"total":5}}, or what `consume --json`, kcat, rpk or a Kafka console has saved
    #[arg(short, long, short_alias = 'J', conflicts_with_all = READER, conflicts_with_all = ["key", "key_separator", "raw", "whole"])]
    json: bool,

    /// With --json: whether the objects are saved records, or values to write whole [default: the first object decides]
    #[arg(long = "as", value_name = "records|values", requires = "json")]
    contents: Option<Contents>,

    /// With --json: write each object whole, with this field as its key, such as id or customer.id
    #[arg(long, value_name = "NAME", requires = "json", value_parser = NonEmptyStringValueParser::new())]
    key_field: Option<String>,

    /// With --json: ignore this field, so that records are placed by key, or get the current time
    #[arg(long, value_name = "FIELD", requires = "json", value_delimiter = ',')]
    ignore: Vec<Ignored>,

    /// With --json: the strings in this field are Base64, as in the REST proxy's binary format
    #[arg(long, value_name = "FIELD", requires = "json", value_delimiter = ',', value_parser = ["key", "value"])]
    base64: Vec<String>,

    /// With --json: whether an Avro decimal in quotes, such as "20", has digits, or one character for each byte [default: the tool that has saved the records decides]
    #[arg(long, value_name = "digits|bytes", requires = "json")]
    decimals: Option<Decimals>,

    /// Encoding of an input without a byte-order mark, such as windows-1252 or utf-16le [default: utf-8]
    #[arg(long, value_name = "NAME", conflicts_with = "raw")]
    encoding: Option<Encoding>,

    /// Send the bytes between line feeds as they are, without converting text to UTF-8
    #[arg(long, conflicts_with_all = READER)]
    raw: bool,

    /// Send all the input as one record; byte for byte, unless --encoding or --schema makes it text
    #[arg(long, conflicts_with_all = READER, conflicts_with = "raw")]
    whole: bool,

    #[command(flatten)]
    schemas: SchemaOptions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Ignored {
    Partition,
    Timestamp,
}

impl ProduceArguments {
    /// What the options say that the objects are.
    fn contents(&self) -> Result<Option<Contents>> {
        let has_values = self.contents == Some(Contents::Values) || self.key_field.is_some();
        let has_records = self.contents == Some(Contents::Records)
            || !self.ignore.is_empty()
            || !self.base64.is_empty();
        Ok(match (has_values, has_records) {
            (true, true) => bail!(
                "--as values and --key-field write each object whole, but --as records, --ignore and --base64 are for \
                 saved records."
            ),
            (true, false) => Some(Contents::Values),
            (false, true) => Some(Contents::Records),
            (false, false) => None,
        })
    }
}

pub(crate) async fn run(
    console: ConsoleProducerArguments,
    arguments: ProduceArguments,
    out: &mut dyn Write,
) -> Result<()> {
    let properties = console.reader_properties()?;
    let contents = arguments.contents()?;
    let has_json_key = arguments.schemas.key_schema.is_some();
    let has_key = arguments.json || arguments.key.is_some() || arguments.key_separator.is_some();
    if has_json_key && !has_key && !properties.flag("parse.key", false) {
        bail!("--key-schema needs keys: add -K SEPARATOR or -k KEY.");
    }
    let headers = Vec::from_iter(arguments.header.iter().map(|it| header(it)));
    for (_, name) in FIELDS {
        if arguments.json && headers.iter().any(|(key, _)| key == name) {
            bail!("With --json, the header {name} would override the schemas of the lines.");
        }
    }
    let reader = LineReader::new(&properties).map_err(Error::msg)?;
    let mode = if arguments.json {
        Mode::Json
    } else if is_large_file(arguments.file.as_deref()) {
        Mode::LargeFile
    } else {
        Mode::Lines
    };
    let mut work = Work::new(console, mode, out)?;
    work.partition = arguments.partition;
    let choices = arguments.schemas.choices();
    let is_text = arguments.encoding.is_some() || choices.iter().any(|it| it.0 == Part::Value);
    let max_record_bytes = work.config.max_request_size;
    let format = match (arguments.json, arguments.whole, arguments.raw) {
        (true, ..) => Format::Json,
        (_, true, _) if is_text => Format::WholeText(max_record_bytes as u64),
        (_, true, _) => Format::Whole(max_record_bytes as u64),
        (.., true) => Format::RawLines,
        _ => Format::Text,
    };
    let reading = Reading {
        encoding: arguments.encoding,
        contents,
        max_record_bytes,
        ..Reading::of(format)
    };
    let mut input = Input::open(arguments.file.as_deref(), reading)?;
    let has_file = arguments.file.is_some();
    work.is_typed &= !has_file;
    if !work.is_typed && io::stderr().is_terminal() && (has_file || arguments.json) {
        work.progress = Some(Progress::new(input.handle()?));
    }
    work.check_connection().await?;
    let mut target = work.target(!choices.is_empty()).await?;
    for (part, choice) in choices {
        target.choose(part, choice)?;
    }
    let chunks = if arguments.json {
        target.ignores_partitions =
            arguments.partition.is_some() || arguments.ignore.contains(&Ignored::Partition);
        target.ignores_timestamps = arguments.ignore.contains(&Ignored::Timestamp);
        target.options.contents = contents;
        target.options.key_field = arguments.key_field;
        target.options.decimals = arguments.decimals;
        target.inform = Some(Arc::new(warn));
        Box::pin(work.begin_loading(&mut target)).await?;
        let mut reader = Reader::new(target);
        reader.is_base64 =
            Part::BOTH.map(|part| arguments.base64.iter().any(|it| it == part.name()));
        input.survey = Some(reader.survey());
        input.read(move |object, records| {
            let read = reader.read(object, &mut |mut entry| {
                entry.headers.extend_from_slice(&headers);
                records.push(record_of(entry));
            });
            print_warnings(&mut reader.target);
            read.map_err(|cause| {
                let rest = if reader.is_holding() {
                    ""
                } else {
                    EARLIER_LINES
                };
                anyhow!("{}.{rest}", cause.to_string().trim_end_matches('.'))
            })
        })?
    } else {
        let mut parser = LineParser {
            format,
            reader,
            target,
            has_null_marker: properties.get("null.marker").is_some(),
            key: arguments.key.map(Bytes::from),
            key_separator: arguments
                .key_separator
                .map(|it| Finder::new(&it.replace("\\t", "\t")).into_owned()),
            headers,
            has_hinted: false,
        };
        input.read(move |piece, records| {
            records.extend(parser.record(piece.line, piece.bytes)?);
            Ok(())
        })?
    };
    let result = work.run(chunks, out).await;
    let summary = work.counts.summary();
    match result {
        Err(error) if error.is::<Exit>() => return Err(error),
        Err(error) => bail!("{}\n{summary}", in_full(&error)),
        Ok(()) if work.counts.failed > 0 => bail!(summary),
        Ok(()) if arguments.json => warn(&summary),
        Ok(()) => {}
    }
    Ok(())
}

fn bad_line(number: u64, cause: &Error) -> Error {
    let cause = cause.to_string();
    anyhow!(
        "Line {number}: {}.{EARLIER_LINES}",
        cause.trim_end_matches('.')
    )
}

fn print_warnings(target: &mut Target) {
    if !target.warnings.is_empty() {
        warn(&std::mem::take(&mut target.warnings).join("\n"));
    }
}

/// Makes records of the input without `--json`.
struct LineParser {
    format: Format,
    reader: LineReader,
    target: Target,
    has_null_marker: bool,
    key: Option<Bytes>,
    key_separator: Option<Finder<'static>>,
    headers: Vec<(Bytes, Option<Bytes>)>,
    has_hinted: bool,
}

impl LineParser {
    fn record(&mut self, number: u64, line: &[u8]) -> Result<Option<Record>> {
        let is_line = !matches!(self.format, Format::Whole(_) | Format::WholeText(_));
        let is_blank = is_line && line.trim_ascii().is_empty();
        if is_blank && self.target.chosen(Part::Value).is_some() {
            self.reader.line_number += 1;
            return Ok(None);
        }
        if is_line
            && !self.has_hinted
            && let Some(hint) = hint(number, line)
        {
            warn(&format!("Line {number} {hint}"));
            self.has_hinted = true;
        }
        let mut entry = match self.split(number, line) {
            // It lacks a separator, like the one that an editor leaves at the end of a file.
            Err(_) if is_blank => return Ok(None),
            entry => entry?,
        };
        entry.key = self.key.clone().or(entry.key);
        entry.headers.extend_from_slice(&self.headers);
        encode(&mut entry, &mut self.target, self.has_null_marker)
            .map_err(|cause| bad_line(number, &cause))?;
        print_warnings(&mut self.target);
        Ok(Some(record_of(entry)))
    }

    fn split(&mut self, number: u64, line: &[u8]) -> Result<Entry> {
        let mut entry = match self.format {
            Format::Text => self.reader.record(line).map_err(Error::msg)?,
            _ => Entry {
                line: number,
                value: Some(Bytes::copy_from_slice(line)),
                ..Entry::default()
            },
        };
        self.split_off_key(&mut entry)?;
        Ok(entry)
    }

    fn split_off_key(&self, entry: &mut Entry) -> Result<()> {
        let (Some(separator), Some(line)) = (&self.key_separator, &entry.value) else {
            return Ok(());
        };
        // A key in JSON may itself contain the separator.
        let mut start = 0;
        if self.target.chosen(Part::Key).is_some() {
            let mut json = serde_json::Deserializer::from_slice(line).into_iter::<IgnoredAny>();
            if let Some(Ok(_)) = json.next() {
                start = json.byte_offset();
            }
        }
        let Some(at) = separator.find(&line[start..]).map(|at| start + at) else {
            let separator = String::from_utf8_lossy(separator.needle());
            bail!(
                "Line {} has no key separator {separator:?}.{EARLIER_LINES}",
                entry.line
            );
        };
        (entry.key, entry.value) = (
            Some(line.slice(..at)),
            Some(line.slice(at + separator.needle().len()..)),
        );
        Ok(())
    }
}

/// What to say about a line that is probably not meant as a value.
fn hint(number: u64, line: &[u8]) -> Option<&'static str> {
    let line = line.trim_ascii();
    let is_unfinished = || {
        let parsed = serde_json::from_slice::<IgnoredAny>(line);
        matches!(line, [b'{' | b'[', ..]) && parsed.is_err_and(|error| error.is_eof())
    };
    if number == 1 && is_export(line) {
        Some("looks like a saved record, but is written as a value. To load it, add --json.")
    } else if (number == 1 || matches!(line, b"{" | b"[" | b"[{")) && is_unfinished() {
        Some(
            "begins JSON that goes on in the next line, but each line is a record of its own. To send the input as \
             one record, add --whole. For a record of each object, add --json.",
        )
    } else {
        None
    }
}

/// A name without `=` gives a header whose value is null, as in kcat.
fn header(text: &str) -> (Bytes, Option<Bytes>) {
    let bytes = |text: &str| Bytes::from(text.to_owned());
    match text.split_once('=') {
        Some((name, value)) => (bytes(name), Some(bytes(value))),
        None => (bytes(text), None),
    }
}
