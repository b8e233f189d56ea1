//! The encodings and line ends of text files as editors, shells and spreadsheets save them.

/// Decodes UTF-8 or UTF-16 with or without a byte-order mark, or UTF-32 with one. Anything else is ISO-8859-1, as in
/// Java's properties files.
///
/// # Errors
/// The line number and the reason, for damaged UTF-16 or UTF-32 and for an office document.
pub fn decode_text(bytes: &[u8]) -> Result<String, (usize, String)> {
    decode(bytes, |bytes| latin1(bytes).collect())
}

/// As [`decode_text`], for files that Java reads as UTF-8: only the bytes that are no UTF-8 are ISO-8859-1. A comment
/// that another editor added then leaves the passwords as they are.
///
/// # Errors
/// Those of [`decode_text`].
pub fn decode_mostly_utf8(bytes: &[u8]) -> Result<String, (usize, String)> {
    decode(bytes, |bytes| {
        let chunks = bytes.utf8_chunks();
        (chunks.flat_map(|chunk| chunk.valid().chars().chain(latin1(chunk.invalid())))).collect()
    })
}

fn latin1(bytes: &[u8]) -> impl Iterator<Item = char> {
    bytes.iter().copied().map(char::from)
}

/// Decodes `bytes` in the encoding that their beginning shows. Text that should be UTF-8 and is not goes to `not_utf8`.
fn decode(bytes: &[u8], not_utf8: fn(&[u8]) -> String) -> Result<String, (usize, String)> {
    match bytes {
        [0xff, 0xfe, 0, 0, rest @ ..] => utf32(rest, u32::from_le_bytes),
        [0, 0, 0xfe, 0xff, rest @ ..] => utf32(rest, u32::from_be_bytes),
        [0xff, 0xfe, rest @ ..] | rest @ [1..=255, 0, 1..=255, 0, ..] => {
            utf16(rest, u16::from_le_bytes)
        }
        [0xfe, 0xff, rest @ ..] | rest @ [0, 1..=255, 0, 1..=255, ..] => {
            utf16(rest, u16::from_be_bytes)
        }
        [b'P', b'K', 3, 4, ..]
        | [0xd0, 0xcf, 0x11, 0xe0, ..]
        | [b'{', b'\\', b'r', b't', b'f', ..] => Err((
            1,
            "this is an office document or an archive: save it as plain text".to_owned(),
        )),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => Ok(match std::str::from_utf8(rest) {
            Ok(text) => text.to_owned(),
            Err(_) => not_utf8(rest),
        }),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, (usize, String)> {
    let (units, rest) = bytes.as_chunks();
    let characters = char::decode_utf16(units.iter().copied().map(unit)).map(Result::ok);
    collect(characters.chain(rest.first().map(|_| None)), "UTF-16")
}

fn utf32(bytes: &[u8], unit: fn([u8; 4]) -> u32) -> Result<String, (usize, String)> {
    let (units, rest) = bytes.as_chunks();
    let characters = units.iter().copied().map(unit).map(char::from_u32);
    collect(characters.chain(rest.first().map(|_| None)), "UTF-32")
}

/// Collects decoded characters. At the first `None` it fails with that line's number and a reason that names
/// `encoding`.
fn collect(
    characters: impl Iterator<Item = Option<char>>,
    encoding: &str,
) -> Result<String, (usize, String)> {
    let mut text = String::new();
    for character in characters {
        text.push(character.unwrap_or(char::REPLACEMENT_CHARACTER));
        if character.is_none() {
            let reason = format!(
                "the file begins as {encoding}, but this line is not valid in that encoding: save it as UTF-8"
            );
            return Err((numbered_lines(&text).count(), reason));
        }
    }
    Ok(text)
}

/// The lines of a text with their numbers, from 1. A line ends at `\n`, `\r` or `\r\n`.
pub fn numbered_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.split_terminator('\n');
    (1..).zip(lines.flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        let text = "a=é😀\r\n";
        let marked = format!("\u{feff}{text}");
        let mut files: Vec<Vec<u8>> = Vec::new();
        for text in [text, &marked] {
            files.push(text.into());
            files.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
            files.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
        }
        for bytes in [u32::to_le_bytes, u32::to_be_bytes] {
            files.push(marked.chars().map(u32::from).flat_map(bytes).collect());
        }
        for file in files {
            assert_eq!(decode_text(&file).as_deref(), Ok(text), "{file:?}");
        }
        assert_eq!(decode_text(b"\xef\xbb\xbfa=\xe9").as_deref(), Ok("a=é"));
        let mixed = decode_mostly_utf8(b"\xc3\xa9 // \xe4");
        assert_eq!(mixed.as_deref(), Ok("é // ä"));
    }

    #[test]
    fn what_is_no_text_is_refused_with_its_line() {
        let line = |bytes: &[u8]| decode_text(bytes).unwrap_err().0;
        assert_eq!(line(b"\xff\xfea\0\n\0b"), 2);
        assert_eq!(line(b"\xff\xfe\n\0\n\0\0\xd8a\0"), 3);
        assert_eq!(line(b"PK\x03\x04"), 1);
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
