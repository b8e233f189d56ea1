//! Finds the objects in a stream of JSON that arrives in parts. They may be indented, share a line, or be in arrays.
//!
//! Only brackets and strings are followed, and the parser judges the rest. So whatever is malformed is still returned
//! as an object, and as early as possible, so that one bad line does not swallow the file.
//!
//! A request to the REST proxy has all its records in one object. A long one is returned as several such objects.

use memchr::{memchr, memchr_iter};

use crate::json_lines::Contents;
use crate::json_lines::exports::Object;
use crate::json_lines::line::without_layout;

const LIST_START: &[u8] = br#"{"records":["#;
const LIST_END: &[u8] = b"]}";
/// A shorter list stays whole, so that none of it is written if it is malformed.
const LONG_LIST_BYTES: usize = 128 << 10;

/// Whether the latest object is a long list of records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum List {
    #[default]
    Unknown,
    No,
    /// Each further record is returned as a list of its own.
    Yes,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Between,
    /// In an object, where a nested value may or may not begin.
    Object {
        expects_value: bool,
    },
    String,
    Escape,
    /// After a comma at which a list may be cut.
    Cut,
    /// In something that is no object, which ends with its line.
    Stray,
}

#[derive(Default)]
pub(crate) struct Objects {
    state: State,
    list: List,
    /// A value is never cut, so this follows the same decision as the reader.
    pub(crate) contents: Option<Contents>,
    /// The open brackets of the object.
    depth: usize,
    is_in_array: bool,
    /// How many arrays have begun.
    arrays: u64,
    follows_carriage_return: bool,
    line_ends: u64,
    /// The line in which the latest object began, from 1.
    pub(crate) first_line: u64,
    /// The latest object, as far as it has come.
    pub(crate) text: Vec<u8>,
}

impl Objects {
    /// Takes bytes until an object ends, and returns how many it took and whether `text` is complete now.
    pub(crate) fn take(&mut self, bytes: &[u8]) -> (usize, bool) {
        let mut start = 0;
        if self.state == State::Between {
            self.text.clear();
            self.list = List::Unknown;
            start = self.skip(bytes);
        } else if self.state == State::Cut {
            start = bytes.len() - bytes.trim_ascii_start().len();
            self.line_ends += memchr_iter(b'\n', &bytes[..start]).count() as u64;
            if start == bytes.len() {
                return (start, false);
            }
            self.resume_list();
        }
        let (count, is_complete) = match self.state {
            State::Between => (0, false),
            State::Stray => memchr(b'\n', &bytes[start..])
                .map_or((bytes.len() - start, false), |end| (end, true)),
            _ => self.follow(&bytes[start..]),
        };
        self.text.extend_from_slice(&bytes[start..start + count]);
        if self.state == State::Cut {
            return (start + count, self.cut_list());
        }
        if is_complete {
            self.state = State::Between;
            self.contents = self.contents.or_else(|| contents_of(&self.text));
        }
        (start + count, is_complete)
    }

    /// If `text` is the start of a list of records, ends the list in place of its last comma, and returns `true`.
    fn cut_list(&mut self) -> bool {
        let closed = [&self.text[..self.text.len() - 1], LIST_END].concat();
        if self.list == List::Unknown {
            let contents = || self.contents.or_else(|| contents_of(&closed));
            if !without_layout(&closed).starts_with(LIST_START)
                || contents() != Some(Contents::Records)
            {
                (self.list, self.state) = (
                    List::No,
                    State::Object {
                        expects_value: true,
                    },
                );
                return false;
            }
            (self.list, self.contents) = (List::Yes, Some(Contents::Records));
        }
        self.text = closed;
        true
    }

    fn resume_list(&mut self) {
        self.text = LIST_START.to_vec();
        self.first_line = self.line_ends + 1;
        self.state = State::Object {
            expects_value: true,
        };
    }

    /// Whether a comma after so many further bytes may be between the records of a long list.
    fn may_cut(&self, count: usize) -> bool {
        self.depth == 2
            && match self.list {
                List::Unknown => self.text.len() + count >= LONG_LIST_BYTES,
                List::No => false,
                List::Yes => true,
            }
    }

    /// At the end of the input: whether `text` is an object that was cut off.
    pub(crate) fn finish(&mut self) -> bool {
        if self.state == State::Cut {
            self.resume_list();
        }
        std::mem::take(&mut self.state) != State::Between
    }

    /// The number of the array that is open.
    pub(crate) fn array(&self) -> Option<u64> {
        self.is_in_array.then_some(self.arrays)
    }

    /// Passes over what is between objects, and returns its length.
    fn skip(&mut self, bytes: &[u8]) -> usize {
        for (index, &byte) in bytes.iter().enumerate() {
            let is_return = byte == b'\r';
            let followed_return = std::mem::replace(&mut self.follows_carriage_return, is_return);
            self.line_ends += u64::from(byte == b'\n' || (followed_return && !is_return));
            match byte {
                // Files that were joined have a byte-order mark each.
                b' ' | b'\t' | b'\r' | b'\n' | 0xef | 0xbb | 0xbf => {}
                b'[' if !self.is_in_array => {
                    (self.is_in_array, self.arrays) = (true, self.arrays + 1)
                }
                b']' if self.is_in_array => self.is_in_array = false,
                b',' if self.is_in_array => {}
                _ => {
                    (self.first_line, self.depth) = (self.line_ends + 1, 0);
                    self.state = match byte {
                        b'{' => State::Object {
                            expects_value: true,
                        },
                        _ => State::Stray,
                    };
                    return index;
                }
            }
        }
        bytes.len()
    }

    fn follow(&mut self, bytes: &[u8]) -> (usize, bool) {
        let object = |expects_value| State::Object { expects_value };
        // Each byte of a file passes here, so the state stays in a register meanwhile.
        let (mut state, mut index) = (self.state, 0);
        while let Some(&byte) = bytes.get(index) {
            state = match (state, byte) {
                (State::String | State::Escape, b'\n') => return (index, true),
                (State::String, b'"') => object(false),
                (State::String, b'\\') => State::Escape,
                (State::String | State::Escape, _) | (_, b'"') => {
                    index += ordinary_len(&bytes[index + 1..]);
                    State::String
                }
                (state, b' ' | b'\t' | b'\r' | b'\n') => {
                    self.line_ends += u64::from(byte == b'\n');
                    state
                }
                (state, b'{' | b'[') if state == object(false) => return (index, true),
                (_, b'{' | b'[') => {
                    self.depth += 1;
                    object(true)
                }
                (_, b'}' | b']') if self.depth == 1 => return (index + 1, true),
                (_, b'}' | b']') => {
                    self.depth -= 1;
                    object(false)
                }
                (_, b',') if self.may_cut(index) => {
                    self.state = State::Cut;
                    return (index + 1, false);
                }
                _ => object(matches!(byte, b':' | b',')),
            };
            index += 1;
        }
        self.state = state;
        (bytes.len(), false)
    }
}

/// The number of leading bytes that neither end a string nor begin an escape. Most strings are too short for `memchr`.
fn ordinary_len(string: &[u8]) -> usize {
    let is_special = |byte: &u8| matches!(byte, b'"' | b'\\' | b'\n');
    string.iter().position(is_special).unwrap_or(string.len())
}

fn contents_of(object: &[u8]) -> Option<Contents> {
    Some(Contents::of(&Object::parse(&String::from_utf8_lossy(object))?).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The objects with their lines, from parts of `size` bytes.
    fn objects(text: &str, size: usize) -> Vec<(u64, String)> {
        let (mut objects, mut found) = (Objects::default(), Vec::new());
        let latest = |it: &Objects| (it.first_line, String::from_utf8(it.text.clone()).unwrap());
        for mut part in text.as_bytes().chunks(size) {
            while !part.is_empty() {
                let (count, is_complete) = objects.take(part);
                found.extend(is_complete.then(|| latest(&objects)));
                part = &part[count..];
            }
        }
        found.extend(objects.finish().then(|| latest(&objects)));
        found
    }

    #[test]
    fn objects_are_found_wherever_the_parts_end() {
        let nested = "{\n\"a\": [{}, \"}\\\"\\\\\"]\n}";
        for (text, expected) in [
            (
                &*format!("\u{feff}[{nested},\r\n{{}}]\n[] {{}}{{}}"),
                &[(1, nested), (4, "{}"), (5, "{}"), (5, "{}")][..],
            ),
            ("{}\r{}\r\r\n{}", &[(1, "{}"), (2, "{}"), (3, "{}")]),
            ("{\"a\":1\n{}", &[(1, "{\"a\":1\n"), (2, "{}")]),
            ("{\"a\n{", &[(1, "{\"a"), (2, "{")]),
            ("[[1]]\nb", &[(1, "[1]]"), (2, "b")]),
        ] {
            let expected = Vec::from_iter(expected.iter().map(|it| (it.0, it.1.to_owned())));
            for size in 1..=text.len() {
                assert_eq!(objects(text, size), expected, "{text:?} by {size}");
            }
        }
    }
}
