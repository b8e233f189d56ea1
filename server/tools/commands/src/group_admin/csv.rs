//! New offsets as CSV: `topic,partition,offset`, with the group in front where there are several.
//!
//! A spreadsheet treats a field that begins with `=`, `+`, `-` or `@` as a formula, even in quotes. Such a name is
//! prefixed with an apostrophe. So is a name with control characters, which are also escaped.

use std::collections::BTreeMap;
use std::io;

use csv::{ReaderBuilder, StringRecord, WriterBuilder};
use highwater_cluster_client::admin::TopicPartition;
use highwater_config::text::{is_invisible, numbered_lines};
use highwater_diagnosis::text::is_unprintable;
use highwater_tool_basics::printable::cell;

pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;

pub(super) fn write(
    plans: &BTreeMap<String, Offsets>,
    is_single_group: bool,
) -> io::Result<String> {
    // Spreadsheets in many countries also split at semicolons. A field with the comment character is quoted.
    let mut writer = WriterBuilder::new()
        .comment(Some(b';'))
        .from_writer(Vec::new());
    for (group, offsets) in plans {
        for (partition, offset) in offsets {
            if !is_single_group {
                writer.write_field(guarded(group))?;
            }
            let numbers = [partition.partition.to_string(), offset.to_string()];
            writer.write_field(guarded(&partition.topic))?;
            writer.write_record(numbers)?;
        }
    }
    writer.flush()?;
    Ok(String::from_utf8_lossy(writer.get_ref()).into_owned())
}

/// Escapes a name so that a spreadsheet treats it as text. A name that begins with an apostrophe gets a second one, so
/// that different names give different fields.
fn guarded(name: &str) -> String {
    const OPENERS: [char; 9] = ['=', '+', '-', '@', '＝', '＋', '－', '＠', '\''];
    if name.trim_start_matches(is_invisible).starts_with(OPENERS) || name.contains(is_unprintable) {
        format!("'{}", cell(&name.replace('\\', r"\u005c")))
    } else {
        name.to_owned()
    }
}

/// Reverses [`guarded`]. Returns `None` if `field` is not an escaped name.
pub(super) fn unguarded(field: &str) -> Option<String> {
    let mut parts = field.strip_prefix('\'')?.split(r"\u");
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (code, rest) = part.split_at_checked(4)?;
        name.push(char::from_u32(u32::from_str_radix(code, 16).ok()?)?);
        name.push_str(rest);
    }
    (guarded(&name) == field).then_some(name)
}

pub(super) struct Row<'a> {
    /// The number of its first line. A quoted field may span several.
    pub(super) line: usize,
    pub(super) text: &'a str,
    /// Without the empty ones at its end.
    pub(super) fields: Vec<String>,
}

/// `text` with the line ends that [`rows`] counts, and without the byte-order marks of files that were joined.
pub(super) fn normalised(text: &str) -> String {
    let lines = numbered_lines(text).map(|(_, line)| line.trim_start_matches('\u{feff}'));
    Vec::from_iter(lines).join("\n")
}

pub(super) fn rows(text: &str, separator: u8) -> impl Iterator<Item = Row<'_>> {
    let mut reader = ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text.as_bytes());
    std::iter::from_fn(move || {
        let (start, mut record) = (reader.position().clone(), StringRecord::new());
        // Rows of any length, split at ASCII characters of a text in memory, cause no error.
        reader.read_record(&mut record).ok()?.then_some(())?;
        let read = &text[start.byte() as usize..reader.position().byte() as usize];
        let empty_lines = read.len() - read.trim_start_matches('\n').len();
        let mut fields = Vec::from_iter(record.iter().map(str::to_owned));
        let last = fields.iter().rposition(|it| !it.chars().all(is_invisible));
        fields.truncate(last.map_or(0, |last| last + 1));
        Some(Row {
            line: start.line() as usize + empty_lines,
            text: read.trim_matches('\n'),
            fields,
        })
    })
}
