//! Java's `.properties` format, as Kafka's configuration files use it.

use std::path::Path;

use crate::property::Property;
use crate::text::{Place, TextError, decode_text, is_invisible, numbered_lines, read_text};

/// Reads a properties text into its entries, in their order; of a key that is there twice the later one counts.
///
/// As in Java: `#` and `!` begin comment lines; key and value are separated by `=`, `:` or blanks; a backslash at the
/// end of a line joins it with the next; `\t`, `\n`, `\r`, `\f` and `\uXXXX` are escapes, and any other escaped
/// character stands for itself. Unlike in Java, UTF-8 and UTF-16 are read too ([`decode_text`]), and no-break spaces and
/// the like around a key are blanks.
///
/// # Errors
/// The line number (from 1) and the reason, for a `\u` without four hexadecimal digits or a damaged encoding.
pub fn parse_properties(bytes: &[u8]) -> Result<Vec<(String, String)>, (usize, String)> {
    let entries = parse_text(&decode_text(bytes)?, &[])?.into_iter();
    Ok(entries
        .map(|(_, property)| (property.key, property.written))
        .collect())
}

/// The entries of a file, read as by [`parse_properties`], with their places. The values of the `literal` keys have no
/// escapes, as in librdkafka's files.
///
/// # Errors
/// When the file cannot be read or parsed.
pub fn read_properties_file(path: &Path, literal: &[&str]) -> Result<Vec<Property>, TextError> {
    let entries = parse_text(&read_text(path)?, literal);
    let entries = entries.map_err(|error| TextError::at(path, error))?;
    let placed = entries.into_iter().map(|(line, property)| Property {
        place: Some(Place {
            path: path.to_owned(),
            line,
        }),
        ..property
    });
    Ok(placed.collect())
}

/// Each entry with the number of its first line.
fn parse_text(text: &str, literal: &[&str]) -> Result<Vec<(usize, Property)>, (usize, String)> {
    let mut entries = Vec::new();
    let mut lines = numbered_lines(text);
    while let Some((first, line)) = lines.next() {
        let line = line.trim_start_matches(is_invisible);
        if line.starts_with(['#', '!']) {
            continue;
        }
        if let Some((key, value)) = line.split_once('=')
            && literal.contains(&key.trim_end())
        {
            entries.push((first, Property::new(key.trim_end(), value)));
            continue;
        }
        let (mut line, mut last) = (line.to_owned(), first);
        while ends_with_open_backslash(&line) {
            line.pop();
            let Some((number, next)) = lines.next() else {
                break;
            };
            line.push_str(next.trim_start_matches(is_blank));
            last = number;
        }
        if let Some((key, value)) = parse_line(&line).map_err(|reason| (first, reason))? {
            let mut property = Property::new(key, value);
            let is_broken = ends_with_open_backslash(line.trim_end_matches(is_invisible));
            property.broken_line = is_broken.then_some(last);
            entries.push((first, property));
        }
    }
    Ok(entries)
}

fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\x0c')
}

/// An odd number of backslashes at the end: the last one is not escaped itself.
fn ends_with_open_backslash(line: &str) -> bool {
    line.chars()
        .rev()
        .take_while(|&character| character == '\\')
        .count()
        % 2
        == 1
}

fn parse_line(line: &str) -> Result<Option<(String, String)>, String> {
    let mut key_end = line.len();
    let mut escaped = false;
    for (index, character) in line.char_indices() {
        if escaped {
            escaped = false;
        } else if character == '\\' {
            escaped = true;
        } else if is_invisible(character) || matches!(character, '=' | ':') {
            key_end = index;
            break;
        }
    }
    let after_blanks = line[key_end..].trim_start_matches(is_blank);
    let value = after_blanks
        .trim_start_matches(is_invisible)
        .strip_prefix(['=', ':'])
        .map_or(after_blanks, |value| value.trim_start_matches(is_blank));
    let key = unescape(&line[..key_end])?;
    if key.is_empty() && value.is_empty() {
        return Ok(None);
    }
    Ok(Some((key, unescape(value)?)))
}

fn unescape(text: &str) -> Result<String, String> {
    if !text.contains('\\') {
        return Ok(text.to_owned());
    }
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut characters = text.chars();
    let mut buffer = [0u16; 2];
    while let Some(character) = characters.next() {
        let unescaped = match character {
            '\\' => match characters.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\x0c',
                Some('u') => {
                    units.push(hexadecimal(&mut characters)?);
                    continue;
                }
                Some(other) => other,
                None => break,
            },
            other => other,
        };
        units.extend_from_slice(unescaped.encode_utf16(&mut buffer));
    }
    Ok(String::from_utf16_lossy(&units))
}

fn hexadecimal(characters: &mut std::str::Chars<'_>) -> Result<u16, String> {
    let digits: String = characters.by_ref().take(4).collect();
    let valid = digits.len() == 4 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    match u16::from_str_radix(&digits, 16) {
        Ok(unit) if valid => Ok(unit),
        _ => Err(format!(
            "'\\u{digits}' is not an escape: \\u and four hexadecimal digits are expected"
        )),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(text: &str) -> Vec<(String, String)> {
        parse_properties(text.as_bytes()).expect("a well-formed text")
    }

    fn pairs(list: &[(&str, &str)]) -> Vec<(String, String)> {
        list.iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn separators_blanks_and_comments_are_read_as_java_reads_them() {
        assert_eq!(
            parse("# a comment\n! another\n\n a=1\nb : 2 \nc 3\r\nd\t=\t4\re\nf==5\ng=a b=c"),
            pairs(&[
                ("a", "1"),
                ("b", "2 "),
                ("c", "3"),
                ("d", "4"),
                ("e", ""),
                ("f", "=5"),
                ("g", "a b=c")
            ])
        );
    }

    #[test]
    fn a_backslash_joins_lines_and_a_pair_of_them_does_not() {
        assert_eq!(
            parse("a=1,\\\n   2,\\\n  3\nb=x\\\\\nc=y\\"),
            pairs(&[("a", "1,2,3"), ("b", "x\\"), ("c", "y")])
        );
        assert_eq!(
            parse("# comments do not go on\\\na=1"),
            pairs(&[("a", "1")])
        );
    }

    #[test]
    fn escapes_stand_for_their_characters() {
        assert_eq!(
            parse("a\\=b\\:c\\ d=\\tx\\n\\u00e9\\q\\ud83d\\ude00"),
            pairs(&[("a=b:c d", "\tx\n\u{e9}q\u{1f600}")])
        );
    }

    #[test]
    fn a_bad_unicode_escape_is_refused_with_its_line() {
        let (line, reason) = parse_properties(b"a=1\n\nb=\\u12g4").expect_err("a bad escape");
        assert_eq!(line, 3);
        assert!(reason.contains("\\u12g4"), "{reason}");
        assert!(parse_properties(b"b=\\u+123").is_err());
    }

    #[test]
    fn bytes_that_are_not_utf8_are_latin1() {
        assert_eq!(
            parse_properties(b"a=\xe9").expect("well-formed"),
            pairs(&[("a", "\u{e9}")])
        );
        assert_eq!(
            parse_properties("\u{feff}a=é".as_bytes()).expect("well-formed"),
            pairs(&[("a", "é")])
        );
    }

    #[test]
    fn invisible_characters_around_a_key_are_blanks_and_stay_in_a_value() {
        assert_eq!(
            parse("\u{a0}a=1\n\u{feff}b\u{a0}= 2\n\u{3000}# c\n\u{a0}\n\u{200b}d=\u{a0}"),
            pairs(&[("a", "1"), ("b", "2"), ("d", "\u{a0}")])
        );
        assert_eq!(parse_properties(b"\xa0a=1"), Ok(pairs(&[("a", "1")])));
    }

    /// Writes an entry the way `java.util.Properties.store` does.
    fn store(key: &str, value: &str) -> String {
        let escape = |text: &str, all_blanks: bool| {
            let mut out = String::new();
            for (index, character) in text.chars().enumerate() {
                match character {
                    ' ' if all_blanks || index == 0 => out.push_str("\\ "),
                    '\t' => out.push_str("\\t"),
                    '\n' => out.push_str("\\n"),
                    '\r' => out.push_str("\\r"),
                    '\x0c' => out.push_str("\\f"),
                    '=' | ':' | '#' | '!' | '\\' => {
                        out.push('\\');
                        out.push(character);
                    }
                    ' '..='~' => out.push(character),
                    other => {
                        for unit in other.encode_utf16(&mut [0; 2]) {
                            out.push_str(&format!("\\u{unit:04X}"));
                        }
                    }
                }
            }
            out
        };
        format!("{}={}\n", escape(key, true), escape(value, false))
    }

    proptest! {
        #[test]
        fn what_java_stores_is_read_again(entries in prop::collection::vec(("\\PC{1,12}", "[\\PC\\t\\n\\r]{0,20}"), 0..8)) {
            let text: String = entries.iter().map(|(key, value)| store(key, value)).collect();
            prop_assert_eq!(parse(&text), entries);
        }

        #[test]
        fn no_bytes_make_the_parser_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = parse_properties(&bytes);
        }
    }
}
