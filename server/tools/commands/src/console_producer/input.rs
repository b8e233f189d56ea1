//! How the input of `produce` is cut into records.

use std::io::{self, BufRead, BufReader, Read as _};
use std::iter::from_fn;

use highwater_host::text::decode_text;

use crate::error::warn;

const BYTE_ORDER_MARK: char = '\u{feff}';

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

/// Splits `input` into records. Each is returned as soon as it is complete, because a person may be typing the input.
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
    let utf16_unit = [u16::from_le_bytes, u16::from_be_bytes]
        .into_iter()
        .find(|unit| start.first_chunk().map(|bytes| unit(*bytes)) == Some(BYTE_ORDER_MARK as u16));
    // The decoder of whole files knows the other signatures. Only UTF-32 has a byte-order mark of four bytes.
    match decode_text(&start) {
        Ok(text) if text.is_empty() && start.len() == 4 => return Err(no_text("UTF-32")),
        Err(_) if utf16_unit.is_none() => return Err(no_text("an office document or an archive")),
        _ => {}
    }
    // A terminal reports the end of its input only once.
    let has_ended = start.len() < 4 && !start.ends_with(b"\n");
    let input = input.take(if has_ended { 0 } else { u64::MAX });
    let mut bytes = BufReader::new(io::Cursor::new(start).chain(input)).bytes();
    let without_mark = |line: String| line.trim_start_matches(BYTE_ORDER_MARK).into();
    let Some(unit) = utf16_unit else {
        let mut decoder = Utf8Decoder::default();
        return Ok(Box::new(
            lines(bytes).map(move |line| Ok(without_mark(decoder.decode(line?)))),
        ));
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
        String::from_utf16(&line?)
            .map(without_mark)
            .map_err(|_| damaged())
    })))
}

/// Decodes lines as UTF-8. Warns once about invalid bytes, and once about zero bytes.
#[derive(Default)]
struct Utf8Decoder {
    line_number: u64,
    has_met_invalid: bool,
    has_met_zero: bool,
}

impl Utf8Decoder {
    fn decode(&mut self, line: Vec<u8>) -> String {
        self.line_number += 1;
        let number = self.line_number;
        if !self.has_met_zero && line.contains(&0) {
            self.has_met_zero = true;
            warn(&format!(
                "Line {number} contains NUL (0x00) bytes. If the input is UTF-16, save it as UTF-8; \
                 if it is binary, use --raw or --whole."
            ));
        }
        String::from_utf8(line).unwrap_or_else(|error| {
            if !std::mem::replace(&mut self.has_met_invalid, true) {
                warn(&format!(
                    "Line {number} has bytes that are not UTF-8, so such bytes are read as Windows-1252. \
                     Use --raw to send them unchanged."
                ));
            }
            let chunks = error.as_bytes().utf8_chunks();
            let characters = chunks.flat_map(|it| it.valid().chars().chain(it.invalid().iter().copied().map(windows_1252)));
            characters.collect()
        })
    }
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

/// A line ends at LF, without the CRs before it. A lone CR ends one only in an input that has no LF at all.
fn lines<T: From<u8> + PartialEq + Clone>(
    units: impl Iterator<Item = io::Result<T>>,
) -> impl Iterator<Item = io::Result<Vec<T>>> {
    let (mut units, mut has_lf) = (units.fuse(), false);
    let [cr, lf] = [b'\r', b'\n'].map(T::from);
    let groups = from_fn(move || {
        let (mut line, mut is_ended) = (Vec::new(), false);
        for unit in &mut units {
            match unit {
                Ok(unit) if unit == lf => is_ended = true,
                Ok(unit) => line.push(unit),
                Err(error) => return Some(vec![Err(error)]),
            }
            if is_ended {
                break;
            }
        }
        has_lf |= is_ended;
        if !is_ended && line.is_empty() {
            return None;
        }
        while line.pop_if(|it| *it == cr).is_some() {}
        Some(if has_lf {
            vec![Ok(line)]
        } else {
            line.split(|it| *it == cr)
                .map(|it| Ok(it.to_vec()))
                .collect()
        })
    });
    groups.flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(bytes: &[u8], format: Format) -> Result<Vec<Vec<u8>>, String> {
        let input = BufReader::with_capacity(1, io::Cursor::new(bytes.to_vec()));
        let pieces: io::Result<_> = cut(input, format).collect();
        pieces.map_err(|error| error.to_string())
    }

    #[test]
    fn a_file_as_people_save_it_gives_the_lines_of_the_clean_one() {
        for lines in [&["Zoë: 5 €", "", "Bo"][..], &["a", "b"], &["only"], &["😀"]] {
            let clean = Vec::from_iter(lines.iter().map(|it| it.as_bytes().to_vec()));
            for (end, last) in [
                ("\n", "\n"),
                ("\n", ""),
                ("\r\n", "\r\n"),
                ("\r\r\n", ""),
                ("\r", "\r"),
            ] {
                let text = format!("\u{feff}{}{last}", lines.join(end));
                let little = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
                let big = Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes));
                for bytes in [text.as_bytes(), &text.as_bytes()[3..], &little, &big] {
                    assert_eq!(pieces(bytes, Format::Text), Ok(clean.clone()), "{bytes:?}");
                }
            }
        }
        assert_eq!(pieces(b"", Format::Text), Ok(vec![]));
        let windows = pieces(b"Zo\xeb \x80\x9f\r\n", Format::Text);
        assert_eq!(windows, Ok(vec!["Zoë €Ÿ".into()]));
    }

    #[test]
    fn what_is_right_in_a_line_stays_as_it_is() {
        let input = [&b"k\0v\0\n1\r2\n"[..], "\u{feff}東京".as_bytes(), b"\xe9\n"].concat();
        let expected = ["k\0v\0", "1\r2", "東京é"].map(Vec::from);
        assert_eq!(pieces(&input, Format::Text), Ok(expected.into()));
    }

    #[test]
    fn what_is_no_text_is_refused_unless_bytes_are_asked_for() {
        for (bytes, cause) in [
            (&b"PK\x03\x04\r\n"[..], "office document"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"\0\0\xfe\xff", "UTF-32"),
            (b"\xd0\xcf\x11\xe0", "office document"),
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
