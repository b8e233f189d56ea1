//! Whether a record matches a search of the console or of `highwater consume --filter`, and where.
//!
//! A search has no modes. A field matches if it contains the text, if it is JSON for which the text holds as a filter, or
//! if it is the number or the UUID that the text names. A header also matches as the text `name=value`.

mod filter;

use std::ops::Range;
use std::str::FromStr;

use highwater_pattern::text::{MAX_MARKS, Text};
use highwater_storage::record_batch::{FieldKind, Keep};
use serde::Deserialize;
use uuid::Uuid;

use self::filter::{Filter, NoFilter, resembles_filter};

/// Bytes of a compressed field that are held at once. A filter needs its field whole, so it reads none that is larger.
const WINDOW_BYTES: usize = 2 << 20;
/// How much longer than the text a match may be, by escapes and blanks, if it lies across two windows.
const MAX_GROWTH_BYTES: usize = 16 << 10;
/// Bytes that an excerpt has on each side of a match, and at most of the match itself.
const CONTEXT_BYTES: usize = 80;
/// Confluent's serializers write a zero and a schema's id before JSON.
const SCHEMA_PREFIX_BYTES: usize = 5;
/// How many headers a reader keeps to search them as `name=value`, and how many bytes of each name and value.
const JOINED_HEADERS: usize = 1000;
const JOINED_HEADER_BYTES: usize = 1024;

/// A filter has an operand such as `5,000`. The comma may group digits, begin a fraction, or be part of a text.
#[derive(Debug, thiserror::Error)]
#[error(
    "The filter cannot compare with {0}. Write a number without a comma, such as 5000 or 1.5, or a text in quotes: '{0}'."
)]
pub struct AmbiguousNumber(String);

/// Where in a record a search looks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Place {
    #[default]
    Anywhere,
    Key,
    Value,
    /// Their names and their values, and both as `name=value`.
    Headers,
}

pub struct Search {
    text: Text,
    filter: Option<Filter>,
    /// Why the text is no filter, if it looks like one.
    slip: Option<NoFilter>,
    /// The text in binary, if it is a number or a UUID.
    numbers: Vec<Vec<u8>>,
    /// Bytes that one window shares with the next.
    overlap: usize,
    /// Whether a match can reach from the name of a header into its value.
    joins_headers: bool,
    place: Place,
}

impl Search {
    /// # Errors
    /// When `text` is a filter whose result would mislead.
    pub fn new(text: &[u8], ignores_case: bool, place: Place) -> Result<Self, AmbiguousNumber> {
        let words = str::from_utf8(text).unwrap_or_default();
        fn bytes<T: FromStr, const N: usize>(
            words: &str,
            write: fn(T) -> [u8; N],
        ) -> Option<Vec<u8>> {
            words.parse().ok().map(|parsed| write(parsed).into())
        }
        // As a Short, 17477 is the text DE, which is the likelier key.
        let is_no_text = |bytes: &Vec<u8>| !bytes.iter().all(u8::is_ascii_graphic);
        let numbers = [
            bytes(words, i16::to_be_bytes).filter(is_no_text),
            bytes(words, i32::to_be_bytes),
            bytes(words, i64::to_be_bytes),
            bytes(words, f32::to_be_bytes).filter(is_no_text),
            bytes(words, f64::to_be_bytes),
            bytes(words, Uuid::into_bytes),
        ];
        let (filter, slip) = match Filter::parse(words, ignores_case) {
            Ok(filter) => (Some(filter), None),
            Err(cause) => (None, resembles_filter(words).then_some(cause)),
        };
        // A bare `ids=1,2` is how headers, URLs and log lines have it.
        let is_pair = !words.contains(|it: char| it.is_whitespace() || "<>!".contains(it));
        if !is_pair && let Some(operand) = filter.as_ref().and_then(Filter::ambiguous_operand) {
            return Err(AmbiguousNumber(operand.to_owned()));
        }
        Ok(Search {
            text: Text::new(text, ignores_case),
            filter,
            slip,
            numbers: numbers.into_iter().flatten().collect(),
            overlap: text.len() + MAX_GROWTH_BYTES,
            joins_headers: text.contains(&b'=')
                && [Place::Anywhere, Place::Headers].contains(&place),
            place,
        })
    }

    /// `keep`, and what [`Searcher::take_header`] needs of a record.
    pub fn widen(&self, mut keep: Keep) -> Keep {
        if self.joins_headers {
            keep.headers = keep.headers.max(JOINED_HEADERS);
            keep.header_bytes = keep.header_bytes.max(JOINED_HEADER_BYTES);
        }
        keep
    }

    /// What to tell a user whose text looks like a condition, but is none.
    pub fn warning(&self) -> Option<String> {
        let cause = self.slip.as_ref()?;
        Some(format!(
            "The filter is searched for as plain text, because it is no condition: {cause}. A condition looks like: \
             status = 'ON HOLD' and (total > 100 or name contains tea)"
        ))
    }

    pub fn is_filter(&self) -> bool {
        self.filter.is_some()
    }
}

/// The text around the matches in a field, in parts of which every second one is a match.
pub type Excerpt = Vec<String>;

/// Whether one match covers the whole field, as when the field is the number or UUID that is searched for.
pub fn is_whole_match(excerpt: &[String]) -> bool {
    matches!(excerpt, [before, _, after] if before.is_empty() && after.is_empty())
}

/// What a search has found in one record.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Matches {
    pub key: Excerpt,
    pub value: Excerpt,
    /// An excerpt of the first header that matches.
    pub header: Excerpt,
    /// The filter could not read a field. The record is listed, so that it is not missed in silence.
    pub is_too_large: bool,
}

/// Searches records whose fields come piece by piece.
pub struct Searcher<'a> {
    search: &'a Search,
    /// The bytes of the present field that have not been searched, after the overlap.
    window: Vec<u8>,
    /// Whether the present field begins as JSON does; `None` before its first window.
    is_json: Option<bool>,
    normal: Vec<u8>,
    matches: Matches,
}

impl<'a> Searcher<'a> {
    pub fn new(search: &'a Search) -> Self {
        Searcher {
            search,
            window: Vec::new(),
            is_json: None,
            normal: Vec::new(),
            matches: Matches::default(),
        }
    }

    /// Ends a record.
    pub fn finish(&mut self) -> Option<Matches> {
        (self.matches != Matches::default()).then(|| std::mem::take(&mut self.matches))
    }

    /// Takes the next piece of a field.
    pub fn take(&mut self, kind: FieldKind, piece: &[u8], is_last: bool) {
        let place = match kind {
            FieldKind::Key => Place::Key,
            FieldKind::Value => Place::Value,
            FieldKind::Header => Place::Headers,
        };
        if ![Place::Anywhere, place].contains(&self.search.place) {
            return;
        }
        if is_last && self.window.is_empty() {
            return self.look(kind, piece, true);
        }
        self.window.extend_from_slice(piece);
        if is_last || self.window.len() >= WINDOW_BYTES + self.search.overlap {
            let mut window = std::mem::take(&mut self.window);
            self.look(kind, &window, is_last);
            window.drain(..window.len() - if is_last { 0 } else { self.search.overlap });
            self.window = window;
        }
    }

    /// Looks at the beginning of a header as lists show it. Its name and its value are [taken](Self::take) as fields too.
    pub fn take_header(&mut self, name: &[u8], value: Option<&[u8]>) {
        if !self.search.joins_headers || !self.matches.header.is_empty() {
            return;
        }
        let value = value.unwrap_or(b"null");
        let start = &value[..value.len().min(JOINED_HEADER_BYTES)];
        let joined = [name, b"=", start].concat();
        let marks = self.search.text.find(&joined, false, &mut self.normal);
        self.matches.header = excerpt(&joined, marks, (false, start.len() < value.len()));
    }

    fn look(&mut self, kind: FieldKind, bytes: &[u8], is_last: bool) {
        let (search, is_first) = (self.search, self.is_json.is_none());
        let skipped = if bytes.starts_with(&[0]) {
            SCHEMA_PREFIX_BYTES.min(bytes.len())
        } else {
            0
        };
        let body = &bytes[skipped..];
        let is_json = self.is_json.unwrap_or(matches!(
            body.trim_ascii_start().first(),
            Some(b'{' | b'[' | b'"')
        ));
        self.is_json = (!is_last).then_some(is_json);
        let found = match kind {
            FieldKind::Key => &mut self.matches.key,
            FieldKind::Value => &mut self.matches.value,
            FieldKind::Header => &mut self.matches.header,
        };
        if !found.is_empty() {
            return;
        }
        if is_first && is_last && search.numbers.iter().any(|number| number == bytes) {
            *found = excerpt(bytes, Vec::from_iter(Some(0..bytes.len())), (false, false));
            return;
        }
        if let Some(filter) = search.filter.as_ref().filter(|_| is_json && is_first) {
            let marks = is_last
                .then(|| filter.find(str::from_utf8(body).unwrap_or_default()))
                .flatten();
            self.matches.is_too_large |= marks.is_none();
            *found = excerpt(body, marks.unwrap_or_default(), (false, false));
        }
        for start in (0..bytes.len()).step_by(WINDOW_BYTES) {
            if !found.is_empty() {
                break;
            }
            let end = bytes.len().min(start + WINDOW_BYTES + search.overlap);
            let marks = search
                .text
                .find(&bytes[start..end], is_json, &mut self.normal);
            let is_cut = (!is_first || start > 0, !is_last || end < bytes.len());
            *found = excerpt(&bytes[start..end], marks, is_cut);
        }
    }
}

/// `is_cut` says whether the field has more before `bytes`, and more after them.
fn excerpt(bytes: &[u8], mut marks: Vec<Range<usize>>, is_cut: (bool, bool)) -> Excerpt {
    if marks.is_empty() {
        return Excerpt::new();
    }
    // Keeps so many bytes of each end of a part, and more where that would split a character.
    let shortened = |part: &[u8], head: usize, tail: usize| {
        let is_boundary = |at: &usize| part.get(*at).is_none_or(|byte| byte & 0xc0 != 0x80);
        let boundary = |at: usize| {
            (at..at + 3)
                .find(is_boundary)
                .unwrap_or(at + 3)
                .min(part.len())
        };
        let (head, tail) = (boundary(head), boundary(part.len().saturating_sub(tail)));
        let text = String::from_utf8_lossy;
        if head < tail {
            format!("{}…{}", text(&part[..head]), text(&part[tail..]))
        } else {
            text(part).into_owned()
        }
    };
    marks.sort_by_key(|mark| mark.start);
    let (mut parts, mut end) = (Excerpt::new(), 0);
    for mark in marks.into_iter().take(MAX_MARKS) {
        if mark.start >= end {
            let head = if parts.is_empty() {
                0
            } else {
                CONTEXT_BYTES / 2
            };
            parts.push(shortened(
                &bytes[end..mark.start],
                head,
                CONTEXT_BYTES - head,
            ));
            parts.push(shortened(&bytes[mark.clone()], CONTEXT_BYTES, 0));
            end = mark.end;
        }
    }
    let mut last = shortened(&bytes[end..], CONTEXT_BYTES, 0);
    last.extend((is_cut.1 && !last.ends_with('…')).then_some('…'));
    parts.push(last);
    if is_cut.0 && !parts[0].starts_with('…') {
        parts[0].insert(0, '…');
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value comes in pieces, as from a compressed batch.
    fn search(text: &str, value: &[u8], piece_bytes: usize) -> Option<Matches> {
        let search = Search::new(text.as_bytes(), true, Place::Anywhere).unwrap();
        let (mut searcher, count) = (Searcher::new(&search), value.len().div_ceil(piece_bytes));
        for (index, piece) in value.chunks(piece_bytes).enumerate() {
            searcher.take(FieldKind::Value, piece, index + 1 == count);
        }
        searcher.finish()
    }

    #[test]
    fn a_match_is_shown_with_its_surroundings_however_deep_it_lies() {
        for at in [
            0,
            200,
            WINDOW_BYTES - 3,
            WINDOW_BYTES + MAX_GROWTH_BYTES + 4090,
        ] {
            let value = ["x".repeat(at), "Needle".to_owned(), "é".repeat(20_000)].concat();
            let before = if at == 0 {
                String::new()
            } else {
                format!("…{}", "x".repeat(80))
            };
            for piece_bytes in [4096, usize::MAX] {
                let found = search("needle", value.as_bytes(), piece_bytes)
                    .unwrap()
                    .value;
                assert_eq!(found[..2], [&before, "Needle"], "{at}");
                assert!(found[2].ends_with('…') && found[2].len() <= 83, "{at}");
            }
        }
    }

    #[test]
    fn a_filter_reads_json_behind_a_schema_id_and_says_what_is_too_large() {
        let found = search("b = 2 and a = 1", b"\0\0\0\0\x07{\"a\":1,\"b\":2}", 3).unwrap();
        assert_eq!(found.value, ["{\"a\":", "1", ",\"b\":", "2", "}"]);
        let of_size = |bytes: usize| format!(r#"{{"pad":"{}","a":1}}"#, "x".repeat(bytes));
        assert_eq!(
            search("a = 2", of_size(WINDOW_BYTES).as_bytes(), 4096),
            None
        );
        let large = of_size(2 * WINDOW_BYTES);
        assert!(
            search("a = 2", large.as_bytes(), 4096)
                .unwrap()
                .is_too_large
        );
        assert_eq!(
            search("a = 1", large.as_bytes(), usize::MAX).unwrap().value[1],
            "1"
        );
    }

    #[test]
    fn what_reads_as_a_filter_is_still_found_as_a_text() {
        assert_eq!(
            search("level=warn", b"at=1 level=WARN", 99).unwrap().value[1],
            "level=WARN"
        );
    }

    #[test]
    fn digits_with_a_comma_are_refused_unless_they_are_quoted_or_no_operand() {
        let is_refused = |text: &str| Search::new(text.as_bytes(), true, Place::Anywhere).is_err();
        for text in [
            "a > 5,000",
            "a = x or (b<-1,234.50)",
            "a>1,5&&b=2",
            "a = 1,5",
        ] {
            assert!(is_refused(text), "{text}");
        }
        for text in [
            "a > '5,000'",
            "a = x,1",
            "a = 1,x",
            "a = ,",
            "ids=1,2",
            "csv contains 1,2",
            "5,000",
            "a = 1,5 b",
        ] {
            assert!(!is_refused(text), "{text}");
        }
    }

    #[test]
    fn a_header_is_found_as_lists_show_it() {
        let found = |text: &str, place, value: Option<&[u8]>| {
            let search = Search::new(text.as_bytes(), true, place).unwrap();
            let mut searcher = Searcher::new(&search);
            searcher.take_header(b"source", value);
            searcher.finish().map(|matches| matches.header.join("|"))
        };
        let web = Some(&b"website"[..]);
        assert_eq!(
            found("Source=web", Place::Headers, web).unwrap(),
            "|source=web|site"
        );
        assert_eq!(
            found("source=null", Place::Anywhere, None).unwrap(),
            "|source=null|"
        );
        assert_eq!(found("source=app", Place::Anywhere, web), None);
        assert_eq!(found("source=web", Place::Value, web), None);
    }

    #[test]
    fn a_number_finds_what_kafkas_serializers_make_of_it() {
        for bytes in [
            &42_i32.to_be_bytes()[..],
            &42_i64.to_be_bytes(),
            &42_f64.to_be_bytes(),
        ] {
            assert!(search("42", bytes, 99).is_some() && search("43", bytes, 99).is_none());
        }
        assert_eq!(search("17477", b"DE", 99), None);
        let id = Uuid::from_u128(u128::MAX / 7);
        assert!(search(&id.to_string(), id.as_bytes(), 99).is_some());
    }
}
