//! Parts of answers as text.

use std::fmt::Display;

use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::step::Partitions;

/// A run of one character that is longer than this is written as in a script.
const LONGEST_RUN: usize = 40;
/// In place of a message of more than 32767 bytes.
pub(super) const TOO_LONG: &str = "the error message is longer than Java clients can read";

/// `ok`, or the error's name.
pub(super) fn error(code: i16) -> String {
    ResponseError::try_from_code(code).map_or_else(|| "ok".to_owned(), |error| format!("{error:?}"))
}

/// As [`error`], with the message unless that is null.
pub(super) fn error_with(code: i16, message: Option<&StrBytes>) -> String {
    match message {
        Some(message) if i16::try_from(message.len()).is_err() => TOO_LONG.to_owned(),
        Some(message) => format!("{} {:?}", error(code), message.as_str()),
        None => error(code),
    }
}

pub(super) fn nullable(text: Option<&StrBytes>) -> &str {
    text.map_or("null", StrBytes::as_str)
}

/// In order, since the protocol leaves that free. A topic that comes twice has its partitions twice.
pub(super) fn sorted(topics: impl IntoIterator<Item = (String, Vec<i32>)>) -> Partitions {
    let mut sorted = Partitions::new();
    for (topic, numbers) in topics {
        let all = sorted.entry(topic).or_default();
        all.extend(numbers);
        all.sort_unstable();
    }
    sorted
}

/// Writes `t:0,1+u:2`.
pub(super) fn partitions(partitions: &Partitions) -> String {
    let topics = partitions.iter().map(|(topic, numbers)| {
        let numbers = Vec::from_iter(numbers.iter().map(i32::to_string));
        format!("{topic}:{}", numbers.join(","))
    });
    Vec::from_iter(topics).join("+")
}

pub(super) fn bracketed(assigned: &Partitions) -> String {
    format!("[{}]", partitions(assigned))
}

/// Reads `0-9` or `4`.
pub(super) fn range(text: &str) -> Option<(i64, i64)> {
    if let Ok(offset) = text.parse() {
        return Some((offset, offset));
    }
    let (first, last) = text.rsplit_once('-')?;
    Some((first.parse().ok()?, last.parse().ok()?))
}

/// Writes `0-9,12`, each range with its own ending.
pub(super) fn ranges(ranges: impl IntoIterator<Item = ((i64, i64), impl Display)>) -> String {
    let ranges = ranges.into_iter().map(|((first, last), ending)| {
        if first == last {
            format!("{first}{ending}")
        } else {
            format!("{first}-{last}{ending}")
        }
    });
    Vec::from_iter(ranges).join(",")
}

/// In order, with line breaks.
pub(super) fn lines(lines: impl IntoIterator<Item = String>) -> String {
    let mut lines = Vec::from_iter(lines);
    lines.sort();
    lines.join("\n")
}

/// In order, with commas.
pub(super) fn names<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let mut names = Vec::from_iter(names);
    names.sort_unstable();
    names.join(",")
}

pub(super) fn shortened(text: &str) -> String {
    let characters = Vec::from_iter(text.chars());
    let runs = characters.chunk_by(|a, b| a == b).map(|run| match run {
        [first, ..] if run.len() > LONGEST_RUN => format!("{first}*{}", run.len()),
        _ => String::from_iter(run),
    });
    runs.collect()
}
