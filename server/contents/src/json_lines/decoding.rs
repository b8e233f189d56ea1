//! Turns a stream of text into UTF-8.

use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::str::FromStr;

use anyhow::{Context as _, Error};
use encoding_rs::{Decoder, DecoderResult, UTF_8};

const MAX_MARK_BYTES: usize = 3;
/// Stands for bytes that the encoding lacks. It is never valid in UTF-8, so whoever checks a line finds it.
const MALFORMED: u8 = 0xff;

/// An encoding of the WHATWG's standard, which is parsed from any of its labels there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encoding(&'static encoding_rs::Encoding);

impl Encoding {
    pub(crate) const UTF_8: Self = Self(UTF_8);

    pub(crate) fn name(self) -> &'static str {
        self.0.name()
    }
}

impl FromStr for Encoding {
    type Err = Error;

    fn from_str(label: &str) -> Result<Self, Error> {
        let found = encoding_rs::Encoding::for_label_no_replacement(label.as_bytes());
        found.map(Self).with_context(|| {
            format!(
                "the encoding `{label}` is not supported: name one such as windows-1252, utf-16le or shift_jis, or \
                 convert the file with iconv"
            )
        })
    }
}

/// The input as UTF-8, which is not checked yet, and the encoding that it had: that of its byte-order mark, or else
/// `unmarked`. This waits for the first bytes, but for no more than a line.
pub(crate) fn as_utf8(
    input: Box<dyn Read + Send>,
    unmarked: Encoding,
) -> io::Result<(Box<dyn Read + Send>, Encoding)> {
    let (mut input, mut start) = (BufReader::new(input), Vec::new());
    (&mut input)
        .take(MAX_MARK_BYTES as u64)
        .read_until(b'\n', &mut start)?;
    // A terminal reports the end of its input only once.
    let has_ended = start.len() < MAX_MARK_BYTES && !start.ends_with(b"\n");
    let rest = input.take(if has_ended { 0 } else { u64::MAX });
    let (encoding, mark) = encoding_rs::Encoding::for_bom(&start).unwrap_or((unmarked.0, 0));
    let input = Cursor::new(start.split_off(mark)).chain(rest);
    if encoding == UTF_8 {
        return Ok((Box::new(input), Encoding::UTF_8));
    }
    let decoder = Some(encoding.new_decoder_without_bom_handling());
    Ok((Box::new(Decoding { input, decoder }), Encoding(encoding)))
}

/// Must be read through a buffer, which has room for a character.
struct Decoding<R> {
    input: R,
    /// `None` after the end.
    decoder: Option<Decoder>,
}

impl<R: BufRead> Read for Decoding<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while let Some(decoder) = &mut self.decoder {
            let (bytes, room) = (self.input.fill_buf()?, out.len() - 1);
            let is_last = bytes.is_empty();
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(bytes, &mut out[..room], is_last);
            self.input.consume(read);
            if is_last {
                self.decoder = None;
            }
            if let DecoderResult::Malformed(..) = result {
                out[written] = MALFORMED;
                return Ok(written + 1);
            }
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}
