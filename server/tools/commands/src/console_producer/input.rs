//! How the input of `produce` is cut into records.

use std::io::{self, BufRead, Read as _};
use std::iter::from_fn;

use crate::error::warn;

/// The characters of Windows-1252's bytes 0x80 to 0x9f. For the others it agrees with Unicode.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

pub(super) type Pieces = Box<dyn Iterator<Item = io::Result<Vec<u8>>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// Lines of text in any usual encoding, which become UTF-8.
    Text,
    /// The bytes between line feeds.
    RawLines,
    /// All bytes, as one record of at most this size.
    Whole(u64),
}

/// The pieces of `input`. Each comes as soon as its end has been read, since a person may be typing them.
pub(super) fn cut(input: impl BufRead + 'static, format: Format) -> Pieces {
    match format {
        Format::Text => text(input).unwrap_or_else(|error| Box::new([Err(error)].into_iter())),
        Format::RawLines => Box::new(input.split(b'\n')),
        Format::Whole(most) => {
            let mut bytes = Vec::new();
            let read = match input.take(most + 1).read_to_end(&mut bytes) {
                Ok(size) if size as u64 > most => Err(io::Error::other(format!(
                    "it is larger than max.request.size, which is {most} bytes"
                ))),
                read => read.map(|_| bytes),
            };
            Box::new([read].into_iter())
        }
    }
}

fn text(mut input: impl BufRead + 'static) -> io::Result<Pieces> {
    let mut start = Vec::new();
    (&mut input).take(4).read_until(b'\n', &mut start)?;
    let (mark_bytes, utf16_unit): (_, Option<fn(_) -> _>) = match start[..] {
        [0xff, 0xfe, 0, 0] | [0, 0, 0xfe, 0xff] => return Err(no_text("UTF-32")),
        [b'P', b'K', 3, 4] | [0xd0, 0xcf, 0x11, 0xe0] => {
            return Err(no_text("an office document or an archive"));
        }
        [0xef, 0xbb, 0xbf, ..] => (3, None),
        [0xff, 0xfe, ..] => (2, Some(u16::from_le_bytes)),
        [0xfe, 0xff, ..] => (2, Some(u16::from_be_bytes)),
        [1..=255, 0, 1..=255, ..] if start.get(3).is_none_or(|it| *it == 0) => {
            (0, Some(u16::from_le_bytes))
        }
        [0, 1..=255, 0, 1..=255] => (0, Some(u16::from_be_bytes)),
        _ => (0, None),
    };
    let mut bytes = io::Cursor::new(start.split_off(mark_bytes))
        .chain(input)
        .bytes();
    let Some(unit) = utf16_unit else {
        let mut has_warned = false;
        let lines = lines(bytes).zip(1_u64..).map(move |(line, number)| {
            Ok(String::from_utf8(line?).unwrap_or_else(|error| {
                if !std::mem::replace(&mut has_warned, true) {
                    warn(&format!(
                        "Line {number} is not UTF-8, so such lines are read as Windows-1252. --raw sends bytes as they are."
                    ));
                }
                error.as_bytes().iter().copied().map(windows_1252).collect()
            }))
        });
        return Ok(Box::new(lines.map(|line| line.map(String::into_bytes))));
    };
    let damaged = || no_text("damaged UTF-16");
    let units = from_fn(move || {
        let (first, second) = (
            bytes.next()?,
            bytes.next().unwrap_or_else(|| Err(damaged())),
        );
        Some(first.and_then(|first| Ok(unit([first, second?]))))
    });
    Ok(Box::new(lines(units).map(move |line| {
        let text = String::from_utf16(&line?).map_err(|_| damaged())?;
        Ok(text.into_bytes())
    })))
}

fn no_text(what: &str) -> io::Error {
    io::Error::other(format!(
        "it is {what}. Save it as UTF-8 text, or send its bytes as they are with --raw or --whole"
    ))
}

fn windows_1252(byte: u8) -> char {
    let special = usize::from(byte).checked_sub(0x80);
    (special.and_then(|index| WINDOWS_1252.chars().nth(index))).unwrap_or(char::from(byte))
}

/// A line ends at LF, CR or CRLF.
fn lines<T: From<u8> + PartialEq>(
    mut units: impl Iterator<Item = io::Result<T>>,
) -> impl Iterator<Item = io::Result<Vec<T>>> {
    let mut is_after_cr = false;
    from_fn(move || {
        let mut line = Vec::new();
        for unit in &mut units {
            let unit = match unit {
                Ok(unit) => unit,
                Err(error) => return Some(Err(error)),
            };
            let was_after_cr = std::mem::replace(&mut is_after_cr, unit == b'\r'.into());
            if unit != b'\n'.into() && !is_after_cr {
                line.push(unit);
            } else if is_after_cr || !was_after_cr {
                return Some(Ok(line));
            }
        }
        (!line.is_empty()).then_some(Ok(line))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(bytes: &[u8], format: Format) -> Result<Vec<Vec<u8>>, String> {
        let input = io::BufReader::with_capacity(1, io::Cursor::new(bytes.to_vec()));
        let pieces: io::Result<_> = cut(input, format).collect();
        pieces.map_err(|error| error.to_string())
    }

    #[test]
    fn a_file_as_people_save_it_gives_the_lines_of_the_clean_one() {
        for lines in [&["Zoë: 5 €", "", "Bo"][..], &["a", "b"], &["only"]] {
            let clean = Vec::from_iter(lines.iter().map(|it| it.as_bytes().to_vec()));
            for (end, last) in [("\n", "\n"), ("\n", ""), ("\r\n", "\r\n"), ("\r", "\r")] {
                for mark in ["", "\u{feff}"] {
                    let text = format!("{mark}{}{last}", lines.join(end));
                    let little = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
                    let big = Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes));
                    for bytes in [text.as_bytes(), &little, &big] {
                        assert_eq!(pieces(bytes, Format::Text), Ok(clean.clone()), "{bytes:?}");
                    }
                }
            }
        }
        assert_eq!(pieces(b"", Format::Text), Ok(vec![]));
        let windows = pieces(b"Zo\xeb \x80\x9f\r\n", Format::Text);
        assert_eq!(windows, Ok(vec!["Zoë €Ÿ".into()]));
    }

    #[test]
    fn what_is_no_text_is_refused_unless_bytes_are_asked_for() {
        for (bytes, cause) in [
            (&b"PK\x03\x04\r\n"[..], "office document"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"\xff\xfea\0b", "damaged UTF-16"),
            (b"\xff\xfe\0\xd8a\0", "damaged UTF-16"),
        ] {
            assert!(pieces(bytes, Format::Text).unwrap_err().contains(cause));
            assert_eq!(pieces(bytes, Format::Whole(8)), Ok(vec![bytes.to_vec()]));
        }
        let raw = pieces(b"\xef\xbb\xbf\xff\r\nb", Format::RawLines);
        assert_eq!(raw, Ok(vec![b"\xef\xbb\xbf\xff\r".to_vec(), b"b".to_vec()]));
        assert!(pieces(b"123456789", Format::Whole(8)).is_err());
    }
}
