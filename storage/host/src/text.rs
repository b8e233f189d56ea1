//! The encodings and line ends of text files as editors, shells and spreadsheets save them.

use encoding_rs::mem::decode_latin1;
use encoding_rs::{DecoderResult, Encoding, UTF_8};

/// What a NUL says about a file. UTF-16 without a byte-order mark is valid UTF-8, and UTF-32 is valid UTF-16.
pub const HAS_NUL: &str = "has a NUL byte, as in UTF-16 without a byte-order mark, UTF-32, an office document or \
                           other binary data";

/// Decodes the encoding that a byte-order mark names, and otherwise UTF-8.
///
/// # Errors
/// The line number and the reason, for bytes that are not plain text in that encoding.
pub fn decode_unicode(bytes: &[u8]) -> Result<String, (usize, String)> {
    let mut decoder = UTF_8.new_decoder();
    let room = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(room.unwrap_or_default());
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    let (at, cause) = if let Some(at) = text.find('\0') {
        (at, HAS_NUL.to_owned())
    } else if result != DecoderResult::InputEmpty {
        (text.len(), format!("is not {}", decoder.encoding().name()))
    } else if text.starts_with(r"{\rtf") {
        (0, "begins an office document".to_owned())
    } else {
        return Ok(text);
    };
    let line = numbered_lines(&format!("{}.", &text[..at])).count();
    let reason = format!("this line {cause}: save the file as plain text in UTF-8");
    Err((line, reason))
}

/// As [`decode_unicode`], but a file that has no byte-order mark and is not UTF-8 is ISO-8859-1, as in Java's
/// properties files.
///
/// # Errors
/// Those of [`decode_unicode`].
pub fn decode_text(bytes: &[u8]) -> Result<String, (usize, String)> {
    if Encoding::for_bom(bytes).is_some() || str::from_utf8(bytes).is_ok() {
        return decode_unicode(bytes);
    }
    // The library's encoding of that name is Windows-1252.
    decode_unicode(decode_latin1(bytes).as_bytes())
}

/// As [`decode_text`], for files that Java reads as UTF-8: only the bytes that are no UTF-8 are ISO-8859-1. A comment
/// that another editor added then leaves the passwords as they are.
///
/// # Errors
/// Those of [`decode_unicode`].
pub fn decode_mostly_utf8(bytes: &[u8]) -> Result<String, (usize, String)> {
    if Encoding::for_bom(bytes).is_some() {
        return decode_unicode(bytes);
    }
    let chunks = bytes.utf8_chunks();
    let parts = chunks.flat_map(|it| [it.valid().into(), decode_latin1(it.invalid())]);
    decode_unicode(String::from_iter(parts).as_bytes())
}

/// The lines of a text with their numbers, from 1. A line ends at `\n`, `\r` or `\r\n`.
pub fn numbered_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.split_terminator('\n');
    (1..).zip(lines.flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r')))
}

/// Each `${NAME}`, `${NAME:-default}`, `${provider:key}` or `$(NAME)` in `text`: what a shell, Kubernetes or a config
/// provider was meant to replace.
pub fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    [("${", '}'), ("$(", ')')]
        .into_iter()
        .flat_map(move |(open, close)| {
            text.split_inclusive(close).filter_map(move |part| {
                let placeholder = &part[part.rfind(open)?..];
                let name = placeholder[open.len()..]
                    .strip_suffix(close)?
                    .split([':', '?'])
                    .next()?;
                let is_name = name
                    .starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
                    && name
                        .chars()
                        .all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
                is_name.then_some(placeholder)
            })
        })
}

/// Whether `text` has one of the [`placeholders`]. As a password, its literal text would let others in.
pub fn has_placeholder(text: &str) -> bool {
    placeholders(text).next().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        let text = "a=é😀\r\n";
        let marked = format!("\u{feff}{text}");
        for file in [
            text.into(),
            marked.clone().into_bytes(),
            Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes)),
            Vec::from_iter(marked.encode_utf16().flat_map(u16::to_be_bytes)),
        ] {
            for decode in [decode_unicode, decode_text, decode_mostly_utf8] {
                assert_eq!(decode(&file).as_deref(), Ok(text), "{file:?}");
            }
        }
        assert_eq!(decode_text(b"a=\xe9\x80").as_deref(), Ok("a=é\u{80}"));
        let mixed = decode_mostly_utf8(b"\xc3\xa9 // \xe4");
        assert_eq!(mixed.as_deref(), Ok("é // ä"));
        assert_eq!(decode_unicode(b"a\r\xe9").unwrap_err().0, 2);
    }

    #[test]
    fn what_is_no_text_is_refused_with_its_line() {
        for (bytes, line, cause) in [
            (&b"\xff\xfea\0\n\0b"[..], 2, "not UTF-16LE"),
            (b"\xff\xfe\n\0\n\0\0\xd8a\0", 3, "not UTF-16LE"),
            (b"\xef\xbb\xbf\na=\xe9", 2, "not UTF-8"),
            (
                b"a=1\r\nb\0=\0\xe9\0",
                2,
                "UTF-16 without a byte-order mark",
            ),
            (b"\xff\xfe\0\0a\0\0\0", 1, "UTF-32"),
            (b"PK\x03\x04\x14\0", 1, "office document"),
            (br"{\rtf1", 1, "office document"),
        ] {
            for decode in [decode_text, decode_mostly_utf8] {
                let error = decode(bytes).unwrap_err();
                assert!(error.0 == line && error.1.contains(cause), "{error:?}");
            }
        }
    }

    #[test]
    fn lines_end_in_three_ways() {
        let lines: Vec<_> = numbered_lines("a\r\nb\r\rc\n\nd\r").collect();
        assert_eq!(
            lines,
            [(1, "a"), (2, "b"), (3, ""), (4, "c"), (5, ""), (6, "d")]
        );
    }
}
