//! Finding a text in bytes, whatever its case and however JSON has written it.
//!
//! The text and the bytes are brought into one normal form, in which the text is then a plain substring:
//! `"Name": "Zo\u00EB"` and `"name":"zoë"` both become `"name":"zoë"`.

use std::ops::Range;

use memchr::memmem::Finder;

/// Matches in one field that are marked.
pub(super) const MAX_MARKS: usize = 8;

/// Which differences the normal form removes.
#[derive(Debug, Clone, Copy)]
struct Form {
    ignores_case: bool,
    /// Escapes are undone, and blanks beside JSON's punctuation are dropped.
    is_json: bool,
}

impl Form {
    /// Hands on the normal form piece by piece, each with the bytes of `raw` that it stands for.
    fn walk(self, raw: &[u8], mut emit: impl FnMut(Range<usize>, &[u8])) {
        let mut at = 0;
        while let Some(&byte) = raw.get(at) {
            let rest = &raw[at..];
            let (letter, length) = match byte {
                b'\\' if self.is_json => unescape(rest).unwrap_or(('\\', 1)),
                _ if self.is_json && byte.is_ascii_whitespace() => {
                    let end = raw.len() - rest.trim_ascii_start().len();
                    let neighbours = [raw[..at].last(), raw.get(end)];
                    if !neighbours.into_iter().flatten().any(is_punctuation) {
                        (at..end).for_each(|at| emit(at..at + 1, &raw[at..=at]));
                    }
                    at = end;
                    continue;
                }
                ..0x80 => (char::from(byte), 1),
                _ => {
                    let chunk = rest[..rest.len().min(4)].utf8_chunks().next();
                    let Some(letter) = chunk.and_then(|chunk| chunk.valid().chars().next()) else {
                        emit(at..at + 1, &[byte]);
                        at += 1;
                        continue;
                    };
                    (letter, letter.len_utf8())
                }
            };
            let mut emit =
                |letter: char| emit(at..at + length, letter.encode_utf8(&mut [0; 4]).as_bytes());
            match letter {
                _ if !self.ignores_case => emit(letter),
                '\0'..='\x7f' => emit(letter.to_ascii_lowercase()),
                _ => fold(letter).for_each(emit),
            }
            at += length;
        }
    }

    fn write(self, raw: &[u8], normal: &mut Vec<u8>) {
        normal.clear();
        if !self.is_json && (!self.ignores_case || raw.is_ascii()) {
            normal.extend_from_slice(raw);
            if self.ignores_case {
                normal.make_ascii_lowercase();
            }
        } else {
            self.walk(raw, |_, piece| normal.extend_from_slice(piece));
        }
    }
}

/// The way through the upper case also joins ß with ss, and ς with σ.
pub(super) fn fold(letter: char) -> impl Iterator<Item = char> {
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

/// A text to find.
pub(super) struct Text {
    /// Its normal form for any bytes, and that for JSON.
    needles: [(Form, Finder<'static>); 2],
    /// Whether blanks or punctuation can make the second find more than the first.
    has_layout: bool,
}

impl Text {
    pub(super) fn new(text: &[u8], ignores_case: bool) -> Self {
        let needles = [false, true].map(|is_json| {
            let (form, mut normal) = (
                Form {
                    ignores_case,
                    is_json,
                },
                Vec::new(),
            );
            form.write(text, &mut normal);
            (form, Finder::new(&normal).into_owned())
        });
        let has_layout = text
            .iter()
            .any(|byte| is_punctuation(byte) || *byte == b'\\');
        Text {
            needles,
            has_layout,
        }
    }

    /// Where the text is in `raw`. `normal` is a buffer that is kept from one call to the next.
    pub(super) fn find(
        &self,
        raw: &[u8],
        is_json: bool,
        normal: &mut Vec<u8>,
    ) -> Vec<Range<usize>> {
        for (form, finder) in &self.needles {
            if form.is_json && !(is_json && (self.has_layout || raw.contains(&b'\\'))) {
                break;
            }
            form.write(raw, normal);
            let starts = Vec::from_iter(finder.find_iter(normal).take(MAX_MARKS));
            if starts.is_empty() {
                continue;
            }
            // The walk is repeated to learn which bytes the matches stand for.
            let (mut marks, mut at) = (Vec::<Range<usize>>::new(), 0);
            form.walk(raw, |of_raw, piece| {
                let piece = at..at + piece.len();
                at = piece.end;
                let begun = marks.len();
                if let Some(last) = marks.last_mut()
                    && piece.start < starts[begun - 1] + finder.needle().len()
                {
                    last.end = of_raw.end;
                }
                if starts.get(begun).is_some_and(|start| *start < piece.end) {
                    marks.push(of_raw);
                }
            });
            return marks;
        }
        Vec::new()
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
