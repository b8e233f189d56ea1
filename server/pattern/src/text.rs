//! Finding a text in bytes, whatever its case and however JSON has written it.
//!
//! The text and the bytes are brought into one normal form, in which the text is then a plain substring:
//! `"Name": "Zo\u00EB"` and `"name":"zoë"` both become `"name":"zoë"`.

use std::ops::Range;

use memchr::memchr;
use memchr::memmem::Finder;

/// The most matches that are marked in one field.
pub const MAX_MARKS: usize = 8;

/// Which differences the normal form removes.
#[derive(Debug, Clone, Copy)]
struct Form {
    ignores_case: bool,
    undoes_escapes: bool,
    /// Whether blanks next to JSON's punctuation are dropped.
    drops_blanks: bool,
}

impl Form {
    /// Hands on the normal form piece by piece, each with the bytes of `raw` that it stands for. ASCII keeps its case
    /// here, so that a run of it is one piece.
    fn walk(self, raw: &[u8], mut emit: impl FnMut(Range<usize>, &[u8])) {
        let mut at = 0;
        while at < raw.len() {
            let rest = &raw[at..];
            let (letter, length) = match self.plain_bytes(rest) {
                0 if rest[0] == b'\\' => {
                    unescape(rest).map_or((None, 1), |(letter, length)| (Some(letter), length))
                }
                0 if rest[0].is_ascii_whitespace() => {
                    let length = rest.len() - rest.trim_ascii_start().len();
                    if [raw[..at].last(), rest.get(length)]
                        .into_iter()
                        .flatten()
                        .any(is_punctuation)
                    {
                        at += length;
                        continue;
                    }
                    (None, length)
                }
                0 => {
                    let chunk = rest[..rest.len().min(4)].utf8_chunks().next();
                    let letter = chunk.and_then(|chunk| chunk.valid().chars().next());
                    (letter, letter.map_or(1, char::len_utf8))
                }
                length => (None, length),
            };
            let mut emit_letter =
                |letter: char| emit(at..at + length, letter.encode_utf8(&mut [0; 4]).as_bytes());
            match letter {
                Some(letter) if self.ignores_case => fold(letter).for_each(emit_letter),
                Some(letter) => emit_letter(letter),
                None => emit(at..at + length, &rest[..length]),
            }
            at += length;
        }
    }

    /// The number of leading bytes that pass into the normal form as one piece. A search spends most of its time here.
    fn plain_bytes(self, raw: &[u8]) -> usize {
        const CHUNK: usize = 16;
        // Most records end here: the first form that is tried changes nothing in ASCII.
        if !self.undoes_escapes && !self.drops_blanks && raw.is_ascii() {
            return raw.len();
        }
        let is_special = |byte: &u8| {
            (self.ignores_case & !byte.is_ascii())
                | (self.undoes_escapes & (*byte == b'\\'))
                | (self.drops_blanks & byte.is_ascii_whitespace())
        };
        // Without a branch for each byte, a chunk is tested at once.
        let is_plain =
            |chunk: &&[u8; CHUNK]| !chunk.iter().fold(false, |any, byte| any | is_special(byte));
        let skipped = CHUNK * raw.as_chunks().0.iter().take_while(is_plain).count();
        raw[skipped..]
            .iter()
            .position(is_special)
            .map_or(raw.len(), |more| skipped + more)
    }

    fn write(self, raw: &[u8], normal: &mut Vec<u8>) {
        normal.clear();
        self.walk(raw, |_, piece| normal.extend_from_slice(piece));
        if self.ignores_case {
            normal.make_ascii_lowercase();
        }
    }
}

/// A letter without its case. The way through the upper case also joins ß with ss, and ς with σ.
pub fn fold(letter: char) -> impl Iterator<Item = char> {
    letter.to_uppercase().flat_map(char::to_lowercase)
}

fn is_punctuation(byte: &u8) -> bool {
    b"{}[]:,".contains(byte)
}

/// The character of the escape that `raw` begins with, and the length of that escape.
fn unescape(raw: &[u8]) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = raw.get(at..at + 6)?.strip_prefix(b"\\u")?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    if let Some(first) = unit(0) {
        let letter = char::decode_utf16([first, unit(6).unwrap_or(0)])
            .next()?
            .ok()?;
        return Some((letter, 6 * letter.len_utf16()));
    }
    let place = b"\"\\/bfnrt"
        .iter()
        .position(|name| Some(name) == raw.get(1))?;
    Some((b"\"\\/\x08\x0c\n\r\t"[place].into(), 2))
}

/// A text in one normal form.
#[derive(Debug)]
struct Needle(Form, Finder<'static>);

impl Needle {
    fn new(form: Form, text: &[u8]) -> Self {
        let mut normal = Vec::new();
        form.write(text, &mut normal);
        Needle(form, Finder::new(&normal).into_owned())
    }

    /// Leaves the normal form of `raw` in `normal`.
    fn find(&self, raw: &[u8], normal: &mut Vec<u8>) -> Vec<Range<usize>> {
        let Needle(form, finder) = self;
        form.write(raw, normal);
        let starts = Vec::from_iter(finder.find_iter(normal).take(MAX_MARKS));
        if starts.is_empty() {
            return Vec::new();
        }
        // The walk is repeated to learn which bytes the matches stand for.
        let (mut marks, mut at) = (vec![0..0; starts.len()], 0);
        form.walk(raw, |of_raw, piece| {
            let (is_copy, place) = (*piece == raw[of_raw.clone()], at..at + piece.len());
            for (mark, start) in marks.iter_mut().zip(&starts) {
                let last = start + finder.needle().len() - 1;
                if place.contains(start) {
                    mark.start = of_raw.start + if is_copy { start - at } else { 0 };
                }
                if place.contains(&last) {
                    mark.end = if is_copy {
                        of_raw.start + last - at + 1
                    } else {
                        of_raw.end
                    };
                }
            }
            at = place.end;
        });
        marks
    }
}

/// A text to find, which is not empty. Its forms are tried from the cheapest on, each only if it can find more.
#[derive(Debug)]
pub struct Text {
    plain: Needle,
    unescaped: Needle,
    /// For a text with punctuation: its form without blanks, and its longest word, which every match must contain.
    compact: Option<(Needle, Finder<'static>)>,
}

impl Text {
    /// Prepares the search for a text. Bytes that are not UTF-8 are looked for as they are.
    pub fn new(text: &[u8], ignores_case: bool) -> Self {
        let needle = |undoes_escapes, drops_blanks| {
            Needle::new(
                Form {
                    ignores_case,
                    undoes_escapes,
                    drops_blanks,
                },
                text,
            )
        };
        let unescaped = needle(true, false);
        let words = unescaped
            .1
            .needle()
            .split(|byte| is_punctuation(byte) || byte.is_ascii_whitespace());
        let word =
            Finder::new(words.max_by_key(|word| word.len()).unwrap_or_default()).into_owned();
        Text {
            plain: needle(false, false),
            compact: text
                .iter()
                .any(is_punctuation)
                .then(|| (needle(true, true), word)),
            unescaped,
        }
    }

    /// Where the text is in `raw`. `normal` is a buffer that is kept from one call to the next.
    pub fn find(&self, raw: &[u8], is_json: bool, normal: &mut Vec<u8>) -> Vec<Range<usize>> {
        let mut marks = self.plain.find(raw, normal);
        let has_escapes =
            || memchr(b'\\', raw).is_some() || self.plain.1.needle() != self.unescaped.1.needle();
        if marks.is_empty() && is_json && has_escapes() {
            marks = self.unescaped.find(raw, normal);
        }
        match &self.compact {
            Some((needle, word)) if marks.is_empty() && is_json && word.find(normal).is_some() => {
                needle.find(raw, normal)
            }
            _ => marks,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked<'a>(text: &str, ignores_case: bool, raw: &'a str) -> Vec<&'a str> {
        let marks = Text::new(text.as_bytes(), ignores_case).find(
            raw.as_bytes(),
            raw.starts_with('{'),
            &mut Vec::new(),
        );
        marks.into_iter().map(|mark| &raw[mark]).collect()
    }

    #[test]
    fn case_blanks_and_escapes_hide_nothing() {
        let raw = r#"{"status": "FAILED", "name": "Zo\u00EB \ud83d\ude00", "url": "a\/b", "in": "New York"}"#;
        for (text, found) in [
            ("failed", "FAILED"),
            (r#""status":"FAILED""#, r#""status": "FAILED""#),
            (r#""status"  :  "failed","#, r#""status": "FAILED","#),
            ("Zoë", r"Zo\u00EB"),
            ("ZOË 😀", r"Zo\u00EB \ud83d\ude00"),
            (r"\u00eb", r"\u00EB"),
            ("a/b", r"a\/b"),
            ("new york", "New York"),
        ] {
            assert_eq!(marked(text, true, raw), [found], "{text}");
        }
        assert_eq!(marked("newyork", true, raw), [""; 0]);
        assert_eq!(
            marked("strasse", true, "Straße, STRASSE"),
            ["Straße", "STRASSE"]
        );
        assert_eq!(marked("NEW", true, r"{C:\new"), ["new"]);
    }

    #[test]
    fn case_counts_when_that_is_asked_for() {
        let raw = r#"{"name": "Zo\u00eb", "other": "zoë"}"#;
        assert_eq!(marked("Zoë", false, raw), [r"Zo\u00eb"]);
        assert_eq!(marked("ZOË", false, raw), [""; 0]);
    }

    #[test]
    fn whatever_bytes_contain_is_found_in_them() {
        let alphabet: [&[u8]; 12] = [
            b" ",
            b"\\",
            b"u",
            b"00",
            b"d8",
            b":",
            b"\"",
            b"A",
            b"\xff",
            b"\xc3",
            "ß".as_bytes(),
            "İ".as_bytes(),
        ];
        for seed in 0..3000 {
            let random = &mut fastrand::Rng::with_seed(seed);
            let pieces =
                Vec::from_iter((0..random.usize(1..12)).map(|_| alphabet[random.usize(..12)]));
            let first = random.usize(..pieces.len());
            let (raw, text) = (
                pieces.concat(),
                pieces[first..=random.usize(first..pieces.len())].concat(),
            );
            let marks = Text::new(&text, random.bool()).find(&raw, random.bool(), &mut Vec::new());
            assert!(!marks.is_empty(), "seed {seed}");
            assert!(
                marks
                    .iter()
                    .all(|mark| !mark.is_empty() && mark.end <= raw.len()),
                "seed {seed}"
            );
        }
    }
}
