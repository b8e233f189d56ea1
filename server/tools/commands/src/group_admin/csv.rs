//! New offsets as CSV: `topic,partition,offset`, with the group in front where there are several.
//!
//! A spreadsheet treats a field that begins with `=`, `+`, `-` or `@` as a formula, even in quotes. Such a name is
//! prefixed with an apostrophe. So is a name with control characters, which are also escaped.

use std::collections::BTreeMap;

use highwater_cluster_client::admin::TopicPartition;
use highwater_config::text::{is_invisible, numbered_lines};
use highwater_diagnosis::text::is_unprintable;

use crate::printable::cell;

pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;

pub(super) fn write(plans: &BTreeMap<String, Offsets>, is_single_group: bool) -> String {
    let mut text = String::new();
    for (group, offsets) in plans {
        for (partition, offset) in offsets {
            if !is_single_group {
                text.push_str(&format!("{},", quoted(&guarded(group))));
            }
            let (topic, index) = (quoted(&guarded(&partition.topic)), partition.partition);
            text.push_str(&format!("{topic},{index},{offset}\n"));
        }
    }
    text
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

/// Quotes a field if it would otherwise be misread. Spreadsheets in many countries also split at semicolons.
fn quoted(field: &str) -> String {
    if field.contains([',', ';', '"']) {
        format!("\"{}\"", field.replace('"', "\"\""))
    } else {
        field.to_owned()
    }
}

/// The rows with the numbers of their first lines. A quoted field may span several lines.
pub(super) fn rows(text: &str) -> Result<Vec<(usize, String)>, (usize, String)> {
    let has_odd_quotes = |line: &str| line.matches('"').count() % 2 == 1;
    let mut rows = Vec::new();
    let mut lines = numbered_lines(text);
    while let Some((number, line)) = lines.next() {
        let mut row = line.trim_start_matches('\u{feff}').to_owned();
        let mut is_open = has_odd_quotes(line);
        while is_open {
            let (_, next) = lines
                .next()
                .ok_or_else(|| (number, "a quote is not closed".to_owned()))?;
            row.extend(["\n", next]);
            is_open = !has_odd_quotes(next);
        }
        rows.push((number, row));
    }
    Ok(rows)
}

/// The fields of a row, without the empty ones at its end.
pub(super) fn fields(line: &str, separator: char) -> Vec<String> {
    let mut fields = vec![String::new()];
    let mut is_quoted = false;
    let mut characters = line.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if is_quoted && characters.peek() == Some(&'"') => {
                characters.next();
                push(&mut fields, '"');
            }
            '"' => is_quoted = !is_quoted,
            _ if character == separator && !is_quoted => fields.push(String::new()),
            other => push(&mut fields, other),
        }
    }
    while fields
        .pop_if(|field| field.chars().all(is_invisible))
        .is_some()
    {}
    fields
}

fn push(fields: &mut [String], character: char) {
    if let Some(field) = fields.last_mut() {
        field.push(character);
    }
}
