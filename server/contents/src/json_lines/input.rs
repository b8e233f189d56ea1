//! How an input is cut into records.

use std::collections::VecDeque;
use std::io::{self, BufRead as _, BufReader, Read};
use std::sync::Arc;

use encoding_rs::mem::decode_latin1;
use highwater_host::process_memory;
use highwater_host::text::HAS_NUL;
use memchr::{memchr, memchr_iter, memmem};

use crate::json_lines::decoding::as_utf8;
use crate::json_lines::exports::is_of_kcat;
use crate::json_lines::objects::Objects;
use crate::json_lines::{Contents, Encoding, Loader};

const BUFFER_BYTES: usize = 128 << 10;
/// The largest JSON object, so that one without an end does not fill the memory.
const MAX_JSON_BYTES: usize = 256 << 20;
/// How many times a piece must fit into the memory, because it is copied on its way to a batch.
const COPIES: usize = 8;
/// The same for a line of text, and where the user has asked for large records.
const FEWEST_COPIES: usize = 4;

/// What the end of a line becomes that `>>` has appended to a file in UTF-16, at an even offset. No character has it.
const CR_LF_AS_UTF_16: &str = "\u{a0d}";

pub type Warn = Arc<dyn Fn(&str) + Send + Sync>;

/// The most that the records of an array may take while they are held.
pub(crate) fn max_held_bytes() -> usize {
    (process_memory() / COPIES).min(MAX_JSON_BYTES)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Lines of text, which become UTF-8.
    Text,
    /// JSON objects, for a [`Reader`](crate::json_lines::Reader). They become UTF-8, but the binary data of kcat stays as it is.
    /// A piece is empty if no object ends in the line that was read, so that a call waits for one line at most.
    Json,
    /// The bytes between line feeds.
    RawLines,
    /// All bytes, as one record of at most this size.
    Whole(u64),
    /// The same for text, which becomes UTF-8.
    WholeText(u64),
}

/// How an input is read.
#[derive(Debug, Clone, Copy)]
pub struct Reading {
    pub format: Format,
    /// That of text without a byte-order mark. `None` is UTF-8.
    pub encoding: Option<Encoding>,
    /// What the user has declared the objects to be.
    pub contents: Option<Contents>,
    /// Records of this size are allowed for, as far as the memory does.
    pub max_record_bytes: usize,
    pub loader: Loader,
}

impl Reading {
    pub fn of(format: Format) -> Self {
        Reading {
            format,
            encoding: None,
            contents: None,
            max_record_bytes: 0,
            loader: Loader::Produce,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Piece<'a> {
    /// The number of the line in which it begins.
    pub line: u64,
    pub bytes: &'a [u8],
    /// The number of the JSON array that it is in.
    pub(crate) array: Option<u64>,
}

/// The pieces of an input. Each is returned as soon as it is complete, because a person may be typing the input.
pub struct Pieces {
    input: BufReader<Box<dyn Read + Send>>,
    format: Format,
    loader: Loader,
    memory: usize,
    max_record_bytes: usize,
    /// `None` for bytes that need not be text.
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
}

impl Pieces {
    /// For text, this waits for the first bytes.
    pub fn new(input: Box<dyn Read + Send>, reading: Reading) -> io::Result<Self> {
        let (input, encoding) = match reading.format {
            Format::RawLines | Format::Whole(_) => (input, None),
            Format::Text | Format::Json | Format::WholeText(_) => {
                let unmarked = reading.encoding.unwrap_or(Encoding::UTF_8);
                let (input, encoding) = as_utf8(input, unmarked)?;
                (input, Some(encoding))
            }
        };
        let mut objects = Objects::default();
        objects.contents = reading.contents;
        Ok(Pieces {
            input: BufReader::with_capacity(BUFFER_BYTES, input),
            format: reading.format,
            loader: reading.loader,
            memory: process_memory(),
            max_record_bytes: reading.max_record_bytes,
            encoding,
            piece: Vec::new(),
            taken: 0,
            objects,
            rest: VecDeque::new(),
            has_ended: false,
            line_number: 0,
        })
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

    fn check_text(&self, piece: Piece<'_>) -> io::Result<()> {
        let Some(encoding) = self.encoding else {
            return Ok(());
        };
        let valid = encoding_rs::Encoding::utf8_valid_up_to(piece.bytes);
        let is_binary_of_kcat = || {
            (self.format, encoding) == (Format::Json, Encoding::UTF_8)
                && self.objects.contents == Some(Contents::Records)
                && is_of_kcat(&decode_latin1(piece.bytes))
        };
        if encoding != Encoding::UTF_8
            && memmem::find(piece.bytes, CR_LF_AS_UTF_16.as_bytes()).is_some()
        {
            return Err(io::Error::other(format!(
                "line {} is not UTF-16 like the lines before it. Save it all in one encoding",
                piece.line
            )));
        }
        let (at, cause, example) = match memchr(0, piece.bytes) {
            Some(at) => (at, HAS_NUL.to_owned(), "utf-16le"),
            None if valid == piece.bytes.len() || is_binary_of_kcat() => return Ok(()),
            None => (valid, format!("is not {}", encoding.name()), "windows-1252"),
        };
        let line = piece.line + memchr_iter(b'\n', &piece.bytes[..at]).count() as u64;
        let named = self.loader.add_option("encoding", "NAME");
        let unchanged = match (self.loader, self.format) {
            (Loader::Startup { .. }, _) => "value_base64 in a saved record",
            (_, Format::Json) => "value_base64 in a saved record, or --raw in place of --json",
            _ => "--raw",
        };
        Err(io::Error::other(format!(
            "line {line} {cause}. Save it as text in UTF-8, or, if it is text without a byte-order mark, {named}, \
             with a name such as {example}. To keep bytes as they are, use {unchanged}"
        )))
    }

    /// Whether the next piece is in the buffer, so that reading it does not wait.
    pub fn is_ready(&self) -> bool {
        (self.format == Format::Json && self.taken < self.piece.len())
            || memchr(b'\n', self.input.buffer()).is_some()
    }

    /// The next piece, or `None` at the end. An error's text speaks of the input as "it".
    pub fn read(&mut self) -> io::Result<Option<Piece<'_>>> {
        let (line, mut bytes) = if self.format == Format::Json {
            let Some(is_complete) = self.read_object()? else {
                return Ok(None);
            };
            let (line, text) = (self.objects.first_line, &self.objects.text[..]);
            self.check_size(line, text)?;
            (line, if is_complete { text } else { &[] })
        } else if self.read_line()? {
            (self.line_number, &self.piece[..])
        } else {
            return Ok(None);
        };
        // Files that were joined have a byte-order mark each.
        while let (Some(_), [0xef, 0xbb, 0xbf, after_mark @ ..]) = (self.encoding, bytes) {
            bytes = after_mark;
        }
        let array = self.objects.array();
        let piece = Piece { line, bytes, array };
        self.check_text(piece)?;
        Ok(Some(piece))
    }

    /// Whether `objects` has a complete one now, or `None` at the end.
    fn read_object(&mut self) -> io::Result<Option<bool>> {
        if self.taken == self.piece.len() && !self.has_ended {
            self.piece.clear();
            self.taken = 0;
            self.read_past_line_feed()?;
        }
        if self.taken < self.piece.len() {
            let (count, is_complete) = self.objects.take(&self.piece[self.taken..]);
            self.taken += count;
            Ok(Some(is_complete))
        } else if self.objects.finish() {
            Ok(Some(true))
        } else if self.objects.array().is_some() {
            Err(io::Error::other("it is cut off: its JSON array has no end"))
        } else {
            Ok(None)
        }
    }

    /// Returns whether `piece` has a further line.
    fn read_line(&mut self) -> io::Result<bool> {
        self.piece.clear();
        self.line_number += 1;
        if let Some(line) = self.rest.pop_front() {
            self.piece = line;
            return Ok(true);
        }
        if self.has_ended {
            return Ok(false);
        }
        if let Format::Whole(most) | Format::WholeText(most) = self.format {
            return self.read_whole(most).map(|()| true);
        }
        self.read_past_line_feed()?;
        if self.piece.is_empty() {
            return Ok(false);
        }
        self.piece.pop_if(|it| *it == b'\n');
        if self.format == Format::RawLines {
            return Ok(true);
        }
        while self.piece.pop_if(|it| *it == b'\r').is_some() {}
        // A lone CR ends a line only in an input that has no LF at all.
        if self.has_ended && self.line_number == 1 {
            self.rest = self.piece.split(|it| *it == b'\r').map(Vec::from).collect();
            self.piece = self.rest.pop_front().unwrap_or_default();
        }
        Ok(true)
    }

    fn read_whole(&mut self, most: u64) -> io::Result<()> {
        self.has_ended = true;
        if (&mut self.input)
            .take(most + 1)
            .read_to_end(&mut self.piece)? as u64
            > most
        {
            let cause = format!("it is larger than max.request.size, which is {most} bytes");
            return Err(io::Error::other(cause));
        }
        Ok(())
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
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pipe that delivers one byte at a time.
    struct Slow(io::Cursor<Vec<u8>>);

    impl Read for Slow {
        fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
            self.0.read(&mut out[..1])
        }
    }

    fn pieces(bytes: &[u8], format: Format) -> Result<Vec<Vec<u8>>, String> {
        pieces_in("utf-8", bytes, format)
    }

    fn pieces_in(label: &str, bytes: &[u8], format: Format) -> Result<Vec<Vec<u8>>, String> {
        let reading = Reading {
            encoding: Some(label.parse().unwrap()),
            ..Reading::of(format)
        };
        let read = |input: Box<dyn Read + Send>| {
            let (mut input, mut pieces) = (Pieces::new(input, reading).unwrap(), Vec::new());
            while let Some(piece) = input.read().map_err(|error| error.to_string())? {
                pieces.push(piece.bytes.to_vec());
            }
            Ok(pieces)
        };
        let input = io::Cursor::new(bytes.to_vec());
        let at_once = read(Box::new(input.clone()));
        assert_eq!(read(Box::new(Slow(input))), at_once);
        at_once
    }

    #[test]
    fn a_piece_is_limited_by_the_memory_and_by_the_size_of_records() {
        for format in [Format::Json, Format::Text, Format::RawLines] {
            for (max_record_bytes, mebibytes) in [(0, 1), (1 << 20, 2), (usize::MAX, 3)] {
                let mebibytes = if format == Format::Json { mebibytes } else { 3 };
                let read = |length: u64| -> io::Result<()> {
                    let input = Box::new(io::repeat(b'a').take(length));
                    let reading = Reading {
                        max_record_bytes,
                        ..Reading::of(format)
                    };
                    let mut input = Pieces::new(input, reading)?;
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
                    (Pieces::new(input, Reading::of(Format::Json)).unwrap(), 0);
                while let Some(piece) = input.read().unwrap() {
                    count += usize::from(piece.bytes == object.as_bytes());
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
        let joined = pieces("1\r2\n\u{feff}東京\n".as_bytes(), Format::Text);
        assert_eq!(joined, Ok(["1\r2", "東京"].map(Vec::from).into()));
    }

    #[test]
    fn a_named_encoding_counts_unless_a_byte_order_mark_names_another() {
        for (label, bytes, text) in [
            ("windows-1250", &b"\xa3\xf3d\x9f\r\n"[..], "Łódź"),
            ("latin1", b"Zo\xeb \x80", "Zoë €"),
            ("shift_jis", b"\x95\x5c\n", "表"),
            ("utf-16be", b"\0a\0\n", "a"),
            ("windows-1250", "\u{feff}é".as_bytes(), "é"),
            ("windows-1250", b"\xff\xfe\xe9\0", "é"),
        ] {
            assert_eq!(pieces_in(label, bytes, Format::Text), Ok(vec![text.into()]));
        }
        let cut_off = pieces_in("shift_jis", b"a\n\x95", Format::Text).unwrap_err();
        assert!(cut_off.starts_with("line 2 is not Shift_JIS"), "{cut_off}");
        for label in ["utf-32", "replacement", "iso-2022-kr"] {
            assert!(label.parse::<Encoding>().is_err(), "{label}");
        }
    }

    #[test]
    fn what_is_no_text_is_refused_unless_bytes_are_asked_for() {
        for (bytes, cause) in [
            (&b"PK\x03\x04\x14\0\r\n"[..], "office document"),
            (b"\xd0\xcf\x11\xe0\0", "office document"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"\0\0\xfe\xff", "UTF-32"),
            (b"a\nb\0\n\0", "line 2 has a NUL byte, as in UTF-16"),
            (b"{\n\n\"\xe9\"}", "line 3 is not UTF-8"),
            (b"\xff\xfea\0b", "line 1 is not UTF-16LE"),
            (b"\xff\xfe\n\0\0\xd8a\0", "line 2 is not UTF-16LE"),
        ] {
            for format in [Format::Text, Format::Json, Format::WholeText(99)] {
                let error = pieces(bytes, format).unwrap_err();
                assert!(error.contains(cause), "{format:?}: {error}");
            }
            assert_eq!(pieces(bytes, Format::Whole(8)), Ok(vec![bytes.to_vec()]));
        }
        let raw = pieces(b"\xef\xbb\xbf\xff\r\nb", Format::RawLines);
        assert_eq!(raw, Ok(vec![b"\xef\xbb\xbf\xff\r".to_vec(), b"b".to_vec()]));
        assert!(pieces(b"123456789", Format::Whole(8)).is_err());
    }
}
