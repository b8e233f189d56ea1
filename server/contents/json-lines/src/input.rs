//! How an input is cut into records.

use std::collections::VecDeque;
use std::io::{self, BufRead as _, BufReader, Read};
use std::sync::Arc;

use highwater_host::process_memory;
use highwater_host::text::decode_text;
use memchr::memchr;

use crate::Contents;
use crate::objects::Objects;

const BUFFER_BYTES: usize = 128 << 10;
/// The largest JSON object, so that one without an end does not fill the memory.
const MAX_JSON_BYTES: usize = 256 << 20;
/// How many times a piece must fit into the memory, because it is copied on its way to a batch.
const COPIES: usize = 8;
/// The same for a line of text, and where the user has asked for large records.
const FEWEST_COPIES: usize = 4;
const BYTE_ORDER_MARK: char = '\u{feff}';

/// The characters of Windows-1252's bytes 0x80 to 0x9f. For the others it agrees with Unicode.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

pub type Warn = Arc<dyn Fn(&str) + Send + Sync>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Lines of text in any usual encoding, which become UTF-8.
    Text,
    /// JSON objects, for a [`Reader`](crate::Reader). UTF-16 becomes UTF-8, and other bytes are left as they are.
    /// A piece is empty if no object ends in the line that was read, so that a call waits for one line at most.
    Json,
    /// The bytes between line feeds.
    RawLines,
    /// All bytes, as one record of at most this size.
    Whole(u64),
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    Utf16(fn([u8; 2]) -> u16),
}

/// The pieces of an input. Each is returned as soon as it is complete, because a person may be typing the input.
pub struct Pieces {
    input: BufReader<Box<dyn Read + Send>>,
    format: Format,
    warn: Warn,
    memory: usize,
    max_record_bytes: usize,
    /// `None` before the first line.
    encoding: Option<Encoding>,
    /// For JSON, a line or a part of a long one, of which `objects` has `taken` some bytes.
    piece: Vec<u8>,
    taken: usize,
    objects: Objects,
    /// The remaining lines of an input whose lines end in CR.
    rest: VecDeque<Vec<u8>>,
    /// A terminal reports the end of its input only once.
    has_ended: bool,
    line_number: u64,
    has_met_invalid: bool,
    has_met_zero: bool,
}

impl Pieces {
    pub fn new(input: Box<dyn Read + Send>, format: Format, warn: Warn) -> Self {
        Pieces {
            input: BufReader::with_capacity(BUFFER_BYTES, input),
            format,
            warn,
            memory: process_memory(),
            max_record_bytes: 0,
            encoding: None,
            piece: Vec::new(),
            taken: 0,
            objects: Objects::default(),
            rest: VecDeque::new(),
            has_ended: false,
            line_number: 0,
            has_met_invalid: false,
            has_met_zero: false,
        }
    }

    /// Says what the user has declared the objects to be.
    pub fn with_contents(mut self, contents: Option<Contents>) -> Self {
        self.objects.contents = contents;
        self
    }

    /// Allows for records of this size, as far as the memory does.
    pub fn with_records_up_to(mut self, bytes: usize) -> Self {
        self.max_record_bytes = bytes;
        self
    }

    fn max_piece_bytes(&self) -> usize {
        let with_escapes = self.max_record_bytes.saturating_mul(2);
        let most = self.memory / FEWEST_COPIES;
        match self.format {
            Format::Json => with_escapes
                .clamp(self.memory / COPIES, most)
                .min(MAX_JSON_BYTES),
            // The producer reports a line that is too large for a record, and goes on with the next.
            _ => most,
        }
    }

    fn check_size(&self, line: u64, piece: &[u8]) -> io::Result<()> {
        let most = self.max_piece_bytes();
        if piece.len() <= most {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "the record in line {line} has more than {} MiB, which is too much to hold in memory",
            most >> 20
        )))
    }

    /// Whether the next piece is in the buffer, so that reading it does not wait.
    pub fn is_ready(&self) -> bool {
        if self.format == Format::Json && self.taken < self.piece.len() {
            return true;
        }
        let buffer = self.input.buffer();
        match self.encoding {
            Some(Encoding::Utf16(unit)) => buffer
                .as_chunks()
                .0
                .iter()
                .any(|it| unit(*it) == u16::from(b'\n')),
            _ => memchr(b'\n', buffer).is_some(),
        }
    }

    /// The next piece with the number of the line in which it begins, or `None` at the end. An error's text speaks of
    /// the input as "it".
    pub fn read(&mut self) -> io::Result<Option<(u64, &[u8])>> {
        if self.format == Format::Json {
            return self.read_object();
        }
        let number = self.line_number + 1;
        Ok(self.read_line()?.map(|line| (number, line)))
    }

    fn read_object(&mut self) -> io::Result<Option<(u64, &[u8])>> {
        if self.taken == self.piece.len() && !self.has_ended {
            self.piece.clear();
            self.taken = 0;
            self.read_text_line()?;
        }
        let is_complete = if self.taken < self.piece.len() {
            let (count, is_complete) = self.objects.take(&self.piece[self.taken..]);
            self.taken += count;
            is_complete
        } else if self.objects.finish() {
            true
        } else if self.objects.is_in_array() {
            return Err(io::Error::other("it is cut off: its JSON array has no end"));
        } else {
            return Ok(None);
        };
        let (line, text) = (self.objects.first_line, &self.objects.text);
        self.check_size(line, text)?;
        Ok(Some((line, if is_complete { text } else { &[] })))
    }

    fn read_line(&mut self) -> io::Result<Option<&[u8]>> {
        self.piece.clear();
        self.line_number += 1;
        if let Some(line) = self.rest.pop_front() {
            self.piece = line;
            return Ok(Some(self.text()));
        }
        if self.has_ended {
            return Ok(None);
        }
        match self.format {
            Format::Whole(most) => return self.read_whole(most).map(Some),
            Format::RawLines => self.read_past_line_feed()?,
            Format::Text | Format::Json => self.read_text_line()?,
        }
        if self.piece.is_empty() {
            return Ok(None);
        }
        self.piece.pop_if(|it| *it == b'\n');
        if self.format == Format::RawLines {
            return Ok(Some(&self.piece));
        }
        while self.piece.pop_if(|it| *it == b'\r').is_some() {}
        // A lone CR ends a line only in an input that has no LF at all.
        if self.has_ended && self.line_number == 1 {
            self.rest = self.piece.split(|it| *it == b'\r').map(Vec::from).collect();
            self.piece = self.rest.pop_front().unwrap_or_default();
        }
        Ok(Some(self.text()))
    }

    fn read_whole(&mut self, most: u64) -> io::Result<&[u8]> {
        self.has_ended = true;
        if (&mut self.input)
            .take(most + 1)
            .read_to_end(&mut self.piece)? as u64
            > most
        {
            let cause = format!("it is larger than max.request.size, which is {most} bytes");
            return Err(io::Error::other(cause));
        }
        Ok(&self.piece)
    }

    fn read_past_line_feed(&mut self) -> io::Result<()> {
        let room = match self.format {
            Format::Json => BUFFER_BYTES as u64,
            _ => self.max_piece_bytes() as u64 + 1,
        };
        // Most lines are in the buffer, and this search is several times as fast as that of `read_until`.
        let buffer = self.input.buffer();
        if let Some(end) = memchr(b'\n', buffer).filter(|end| (*end as u64) < room) {
            self.piece.extend_from_slice(&buffer[..=end]);
            self.input.consume(end + 1);
            return Ok(());
        }
        let count = (&mut self.input)
            .take(room)
            .read_until(b'\n', &mut self.piece)?;
        self.has_ended = count == 0 || (self.piece.last() != Some(&b'\n') && (count as u64) < room);
        self.check_size(self.line_number, &self.piece)
    }

    fn read_text_line(&mut self) -> io::Result<()> {
        self.read_past_line_feed()?;
        if self.encoding.is_none() {
            self.encoding = Some(self.detect_encoding()?);
        }
        let Some(Encoding::Utf16(unit)) = self.encoding else {
            return Ok(());
        };
        // The byte of a line feed can be either half of any unit.
        while !self.has_ended {
            let missing = self.piece.len() as u64 % 2;
            (&mut self.input)
                .take(missing)
                .read_to_end(&mut self.piece)?;
            let last = self.piece.last_chunk().map(|it| unit(*it));
            let is_part = self.format == Format::Json && self.piece.len() >= BUFFER_BYTES;
            let is_in_pair = matches!(last, Some(0xd800..=0xdbff));
            if last == Some(b'\n'.into()) || (is_part && !is_in_pair) {
                break;
            }
            if is_part {
                (&mut self.input).take(2).read_to_end(&mut self.piece)?;
                break;
            }
            self.read_past_line_feed()?;
        }
        let (units, odd) = self.piece.as_chunks();
        match char::decode_utf16(units.iter().map(|it| unit(*it))).collect() {
            Ok(line) if odd.is_empty() => self.piece = String::into_bytes(line),
            _ => return Err(self.no_text("damaged UTF-16")),
        }
        Ok(())
    }

    fn detect_encoding(&self) -> io::Result<Encoding> {
        let start = &self.piece[..self.piece.len().min(4)];
        let utf16_unit = [u16::from_le_bytes, u16::from_be_bytes]
            .into_iter()
            .find(|unit| start.first_chunk().map(|it| unit(*it)) == Some(BYTE_ORDER_MARK as u16));
        // The decoder of whole files knows the other signatures. Only UTF-32 has a byte-order mark of four bytes.
        match decode_text(start) {
            Ok(text) if text.is_empty() && start.len() == 4 => Err(self.no_text("UTF-32")),
            Err(_) if utf16_unit.is_none() => Err(self.no_text("an office document or an archive")),
            _ => Ok(utf16_unit.map_or(Encoding::Utf8, Encoding::Utf16)),
        }
    }

    /// The line in UTF-8. Warns once about invalid bytes, and once about zero bytes.
    fn text(&mut self) -> &[u8] {
        let number = self.line_number;
        let is_utf8 = matches!(self.encoding, Some(Encoding::Utf8));
        if is_utf8 && !self.has_met_zero && self.piece.contains(&0) {
            self.has_met_zero = true;
            (self.warn)(&format!(
                "Line {number} contains NUL (0x00) bytes. If the input is UTF-16, save it as UTF-8; \
                 if it is binary, use --raw or --whole."
            ));
        }
        if str::from_utf8(&self.piece).is_err() {
            if !std::mem::replace(&mut self.has_met_invalid, true) {
                (self.warn)(&format!(
                    "Line {number} has bytes that are not UTF-8, so such bytes are read as Windows-1252. \
                     Use --raw to send them unchanged."
                ));
            }
            self.piece = with_windows_1252(&self.piece).into_bytes();
        }
        let mut line = &self.piece[..];
        while let [0xef, 0xbb, 0xbf, after_mark @ ..] = line {
            line = after_mark;
        }
        line
    }

    fn no_text(&self, what: &str) -> io::Error {
        let otherwise = match self.format {
            Format::Json => "",
            _ => ", or send its bytes as they are with --raw or --whole",
        };
        io::Error::other(format!("it is {what}. Save it as UTF-8 text{otherwise}"))
    }
}

/// Reads the bytes that are not UTF-8 as Windows-1252.
pub(crate) fn with_windows_1252(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(windows_1252));
    }
    text
}

fn windows_1252(byte: u8) -> char {
    let special = usize::from(byte).checked_sub(0x80);
    (special.and_then(|index| WINDOWS_1252.chars().nth(index))).unwrap_or(char::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(bytes: &[u8], format: Format) -> Result<Vec<Vec<u8>>, String> {
        let input = Box::new(io::Cursor::new(bytes.to_vec()));
        let mut input = Pieces::new(input, format, Arc::new(|_| {}));
        let mut pieces = Vec::new();
        while let Some((_, piece)) = input.read().map_err(|error| error.to_string())? {
            pieces.push(piece.to_vec());
        }
        Ok(pieces)
    }

    #[test]
    fn a_piece_is_limited_by_the_memory_and_by_the_size_of_records() {
        for format in [Format::Json, Format::Text, Format::RawLines] {
            for (max_record_bytes, mebibytes) in [(0, 1), (1 << 20, 2), (usize::MAX, 3)] {
                let mebibytes = if format == Format::Json { mebibytes } else { 3 };
                let read = |length: u64| -> io::Result<()> {
                    let input = Box::new(io::repeat(b'a').take(length));
                    let mut input = Pieces::new(input, format, Arc::new(|_| {}))
                        .with_records_up_to(max_record_bytes);
                    input.memory = 12 << 20;
                    while input.read()?.is_some() {}
                    Ok(())
                };
                read(mebibytes << 20).unwrap();
                let error = read(u64::MAX).unwrap_err().to_string();
                assert!(
                    error.contains(&format!("line 1 has more than {mebibytes} MiB")),
                    "{error}"
                );
            }
        }
    }

    #[test]
    fn an_array_in_one_line_is_read_in_parts() {
        let object = format!(r#"{{"a":"{}"}}"#, "😀".repeat(100));
        for padding in 0..3 {
            let text = format!(
                "\u{feff}{:padding$}[{}]",
                "",
                vec![&*object; 2000].join(",")
            );
            let utf16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
            for bytes in [text.into_bytes(), utf16] {
                let input = Box::new(io::Cursor::new(bytes));
                let (mut input, mut count) =
                    (Pieces::new(input, Format::Json, Arc::new(|_| {})), 0);
                while let Some((_, piece)) = input.read().unwrap() {
                    count += usize::from(piece == object.as_bytes());
                    assert!(input.piece.len() <= 3 * BUFFER_BYTES);
                }
                assert_eq!(count, 2000);
            }
        }
        assert!(
            pieces(b"[{},{}", Format::Json)
                .unwrap_err()
                .contains("cut off")
        );
    }

    #[test]
    fn a_file_as_people_save_it_gives_the_lines_of_the_clean_one() {
        for lines in [
            &["Zoë: 5 €", "", "Bo"][..],
            &["a", "b"],
            &["only"],
            &["😀"],
            &["Ċਊ", "上"],
        ] {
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
