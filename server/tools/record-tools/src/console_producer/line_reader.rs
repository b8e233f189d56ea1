//! Parses lines of headers, key and value, as Kafka's LineMessageReader does. Unlike that, it keeps bytes that are not
//! UTF-8.

use bytes::Bytes;
use highwater_contents::json_lines::Entry;
use highwater_tool_basics::properties::Properties;
use regex::bytes::Regex;

const KNOWN: &[&str] = &[
    "topic",
    "parse.key",
    "key.separator",
    "parse.headers",
    "headers.delimiter",
    "headers.separator",
    "headers.key.separator",
    "ignore.error",
    "null.marker",
];

/// Splits a line into headers, key and value.
#[derive(Debug)]
pub(super) struct LineReader {
    parses_key: bool,
    key_separator: String,
    parses_headers: bool,
    headers_delimiter: String,
    headers_separator: Regex,
    headers_key_separator: String,
    ignores_errors: bool,
    null_marker: Option<String>,
    pub(super) line_number: u64,
}

impl LineReader {
    /// Creates the reader from its properties, or returns an error message for the user.
    pub(super) fn new(properties: &Properties) -> Result<Self, String> {
        properties.check_known("reader", KNOWN)?;
        let text = |key: &str, default: &str| properties.text(key, default);
        let flag = |key: &str| properties.flag(key, false);
        let separators = [
            ("key.separator", text("key.separator", "\t")),
            ("headers.delimiter", text("headers.delimiter", "\t")),
            ("headers.separator", text("headers.separator", ",")),
            ("headers.key.separator", text("headers.key.separator", ":")),
        ];
        let null_marker = properties.get("null.marker");
        check(&separators, null_marker)?;
        let [
            key_separator,
            headers_delimiter,
            headers,
            headers_key_separator,
        ] = separators.map(|(_, text)| text);
        Ok(LineReader {
            parses_key: flag("parse.key"),
            key_separator,
            parses_headers: flag("parse.headers"),
            headers_delimiter,
            headers_separator: highwater_pattern::anywhere(&headers)
                .and_then(|translated| Regex::new(translated.as_str()))
                .map_err(|error| {
                    format!("headers.separator is not a valid regular expression: {error}.")
                })?,
            headers_key_separator,
            ignores_errors: flag("ignore.error"),
            null_marker: null_marker.map(str::to_owned),
            line_number: 0,
        })
    }

    /// The record of a line, without a timestamp. The text of an error is Kafka's.
    pub(super) fn record(&mut self, line: &[u8]) -> Result<Entry, String> {
        self.line_number += 1;
        let (delimiter, separator) = (&self.headers_delimiter, &self.key_separator);
        let (mut headers, mut key, mut value) = (None, None, line);
        if self.parses_headers {
            (headers, value) = self.part(line, value, delimiter, "headers delimiter")?;
        }
        if self.parses_key {
            (key, value) = self.part(line, value, separator, "key separator")?;
        }
        let headers = match headers {
            Some(headers) if !self.is_null(headers) => self.headers(headers)?,
            _ => Vec::new(),
        };
        Ok(Entry {
            key: key.and_then(|key| self.bytes(key)),
            value: self.bytes(value),
            headers,
            line: self.line_number,
            ..Entry::default()
        })
    }

    fn is_null(&self, text: &[u8]) -> bool {
        self.null_marker.as_deref().map(str::as_bytes) == Some(text)
    }

    fn bytes(&self, text: &[u8]) -> Option<Bytes> {
        (!self.is_null(text)).then(|| Bytes::copy_from_slice(text))
    }

    /// Splits the text into the parts before and after the separator.
    fn part<'a>(
        &self,
        line: &[u8],
        rest: &'a [u8],
        separator: &str,
        name: &str,
    ) -> Result<(Option<&'a [u8]>, &'a [u8]), String> {
        match split_once(rest, separator) {
            Some((part, rest)) => Ok((Some(part), rest)),
            None if self.ignores_errors => Ok((None, rest)),
            None => Err(format!(
                "No {name} found on line number {}: '{}'",
                self.line_number,
                String::from_utf8_lossy(line)
            )),
        }
    }

    fn headers(&self, headers: &[u8]) -> Result<Vec<(Bytes, Option<Bytes>)>, String> {
        let mut pairs = Vec::from_iter(self.headers_separator.split(headers));
        // Java's `split` drops trailing empty strings.
        while pairs.len() > 1 && pairs.pop_if(|it| it.is_empty()).is_some() {}
        let header = |pair: &[u8]| match split_once(pair, &self.headers_key_separator) {
            Some((key, _)) if self.is_null(key) => Err(format!(
                "Header keys should not be equal to the null marker '{}' as they can't be null",
                String::from_utf8_lossy(key)
            )),
            Some((key, value)) => Ok((Bytes::copy_from_slice(key), self.bytes(value))),
            None if self.ignores_errors => Ok((Bytes::copy_from_slice(pair), None)),
            None => Err(format!(
                "No header key separator found in pair '{}' on line number {}",
                String::from_utf8_lossy(pair),
                self.line_number
            )),
        };
        pairs.into_iter().map(header).collect()
    }
}

fn split_once<'a>(text: &'a [u8], separator: &str) -> Option<(&'a [u8], &'a [u8])> {
    let at = memchr::memmem::find(text, separator.as_bytes())?;
    Some((&text[..at], &text[at + separator.len()..]))
}

fn check(separators: &[(&str, String); 4], null_marker: Option<&str>) -> Result<(), String> {
    let [key, delimiter, separator, key_separator] = separators;
    for (first, second) in [
        (delimiter, separator),
        (delimiter, key_separator),
        (separator, key_separator),
    ] {
        if first.1 == second.1 {
            return Err(format!("{} and {} may not be equal", first.0, second.0));
        }
    }
    for (name, separator) in [key, separator, delimiter, key_separator] {
        if null_marker == Some(separator) {
            return Err(format!("null.marker and {name} may not be equal"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(properties: &[(&str, &str)]) -> Result<LineReader, String> {
        LineReader::new(&Properties::from(properties))
    }

    fn text(bytes: &Option<Bytes>) -> Option<&str> {
        bytes
            .as_deref()
            .map(|bytes| std::str::from_utf8(bytes).expect("text"))
    }

    #[test]
    fn headers_key_and_value() {
        let properties = [
            ("parse.key", "true"),
            ("parse.headers", "true"),
            ("key.separator", "="),
            ("null.marker", "NULL"),
        ];
        let mut reader = reader(&properties).expect("sound");
        let record = reader.record(b"a:1,b:NULL\tk=v=w").expect("a record");
        assert_eq!(text(&record.key), Some("k"));
        assert_eq!(text(&record.value), Some("v=w"));
        assert_eq!(record.headers[0], ("a".into(), Some("1".into())));
        assert_eq!(record.headers[1], ("b".into(), None));
        let record = reader.record(b"NULL\tNULL=NULL").expect("a record");
        assert_eq!((record.key, record.value), (None, None));
        assert!(record.headers.is_empty());
    }

    #[test]
    fn a_line_without_a_separator_is_an_error_or_a_value() {
        let mut strict = reader(&[("parse.key", "true")]).expect("sound");
        assert_eq!(
            strict.record(b"x"),
            Err("No key separator found on line number 1: 'x'".to_owned())
        );
        let properties = [("parse.key", "true"), ("ignore.error", "true")];
        let mut lenient = reader(&properties).expect("sound");
        let record = lenient.record(b"x").expect("a record");
        assert_eq!((record.key, text(&record.value)), (None, Some("x")));
    }

    #[test]
    fn separators_differ_and_properties_are_known() {
        for properties in [
            [("headers.separator", ":")],
            [("null.marker", ",")],
            [("parse.value", "true")],
        ] {
            assert!(reader(&properties).is_err(), "{properties:?}");
        }
    }
}
