//! Reads the JSON input files of the tools.

use std::path::Path;

use anyhow::{Context as _, Result, anyhow, bail};
use highwater_cluster_client::admin::TopicPartition;
use highwater_config::text::{TextError, is_invisible, numbered_lines, read_text};
use serde_json::Value;

/// The only version of the formats.
const VERSION: i64 = 1;

/// Reads a file and checks its syntax. What an empty one means is left to the tool.
///
/// # Errors
/// When the file cannot be read or is not valid JSON. The message names the file.
pub(super) fn read_file(file: &Path) -> Result<String> {
    let text = with_plain_blanks(&read_text(file)?);
    if !text.trim().is_empty() {
        check_syntax(&text).map_err(|error| TextError::at(file, error))?;
    }
    Ok(text)
}

/// Ends lines with `\n`, and turns no-break spaces and the like outside of strings into blanks.
fn with_plain_blanks(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for (number, line) in numbered_lines(text) {
        if number > 1 {
            plain.push('\n');
        }
        let (mut in_string, mut is_escaped) = (false, false);
        for character in line.chars() {
            in_string ^= character == '"' && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
            let is_blank = !in_string && is_invisible(character);
            plain.push(if is_blank { ' ' } else { character });
        }
    }
    plain
}

fn check_syntax(text: &str) -> Result<(), (usize, String)> {
    let Err(error) = serde_json::from_str::<Value>(text) else {
        return Ok(());
    };
    let line = text.lines().nth(error.line().saturating_sub(1));
    let rest = line.and_then(|line| line.get(error.column().saturating_sub(1)..));
    let cause = match rest
        .and_then(|rest| rest.chars().next())
        .filter(|_| !error.is_eof())
    {
        Some('/' | '#') => "; JSON has no comments",
        Some('\'' | '“' | '”' | '„' | '‘' | '’') => "; JSON needs plain double quotes",
        Some('$') => "; variables are not expanded",
        Some('`') => "; remove the code fence",
        _ => "",
    };
    Err((
        error.line(),
        format!("The input string is not a valid JSON: {error}{cause}"),
    ))
}

/// Parses a document of version 1. A document without a version counts as version 1.
///
/// # Errors
/// When the input is invalid. The message is the same as Kafka's.
pub(super) fn parse(text: &str) -> Result<Value> {
    let document: Value = serde_json::from_str(text)
        .map_err(|error| anyhow!("The input string is not a valid JSON: {error}"))?;
    match document.get("version") {
        None => Ok(document),
        Some(version) if version.as_i64() == Some(VERSION) => Ok(document),
        Some(version) => {
            bail!("Not supported version field value {version}")
        }
    }
}

/// The elements of the required array `key`.
///
/// # Errors
/// When `key` is missing or is not an array.
pub(super) fn array<'a>(value: &'a Value, key: &str) -> Result<&'a [Value]> {
    let value = value
        .get(key)
        .with_context(|| format!("Missing {key} field"))?;
    let array = value.as_array().map(Vec::as_slice);
    array.with_context(|| format!("{key} is no array: {value}"))
}

/// The required string `key`.
///
/// # Errors
/// When `key` is missing or is not a string.
pub(super) fn text<'a>(value: &'a Value, key: &str) -> Result<&'a str> {
    let found = value.get(key).and_then(Value::as_str);
    found.with_context(|| format!("{key} must be a string in {value}"))
}

/// The required integer `key`.
///
/// # Errors
/// When `key` is missing or is not an integer that fits in `N`.
pub(super) fn integer<N: TryFrom<i64>>(value: &Value, key: &str) -> Result<N> {
    let found = value.get(key).and_then(Value::as_i64);
    let found = found.and_then(|number| N::try_from(number).ok());
    found.with_context(|| format!("{key} must be an integer in {value}"))
}

/// The partition that an entry names by `topic` and `partition`.
pub(super) fn partition(entry: &Value) -> Result<TopicPartition> {
    let topic = text(entry, "topic")?;
    Ok(TopicPartition::new(topic, integer(entry, "partition")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_version_1_is_read() {
        assert!(parse("{}").is_ok());
        assert!(parse(r#"{"version":1}"#).is_ok());
        let error = |text| parse(text).expect_err(text).to_string();
        assert_eq!(
            error(r#"{"version":2}"#),
            "Not supported version field value 2"
        );
        assert!(error("{").starts_with("The input string is not a valid JSON"));
    }

    #[test]
    fn fields_are_checked() {
        let value = parse(r#"{"a":[1],"t":"x","n":4294967296}"#).expect("parses");
        assert_eq!(array(&value, "a").expect("an array").len(), 1);
        assert_eq!(
            array(&value, "partitions").expect_err("none").to_string(),
            "Missing partitions field"
        );
        assert_eq!(text(&value, "t").expect("a text"), "x");
        assert!(text(&value, "a").is_err());
        assert_eq!(integer::<i64>(&value, "n").expect("fits"), 1 << 32);
        assert!(integer::<i32>(&value, "n").is_err(), "does not fit");
    }

    #[test]
    fn pasted_blanks_count_only_in_strings() {
        let plain = with_plain_blanks("{\r\u{a0}\"a\\\"\u{a0}\":\u{200b}1}");
        assert_eq!(plain, "{\n \"a\\\"\u{a0}\": 1}");
    }

    #[test]
    fn a_syntax_error_has_its_line_and_cause() {
        for (text, cause) in [
            ("{\n// a\n}", "no comments"),
            ("{\n“a”:1}", "double quotes"),
            ("{\n\"a\":${N}}", "not expanded"),
            ("[\n1,]", "trailing comma"),
        ] {
            let (line, reason) = check_syntax(text).expect_err(text);
            assert!(line == 2 && reason.contains(cause), "{line}: {reason}");
        }
    }
}
