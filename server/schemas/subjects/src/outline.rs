//! Tells schemas apart without parsing them or their references.
//!
//! Another registry may have stored a schema in another spelling, which only parsing can recognise. But spellings of
//! one schema have the same names in them, so a look-up parses only the versions that have the names that it wants.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use crate::content::SchemaType;

/// What printing an Avro schema can add or drop.
const OPTIONAL_WORDS: [&str; 7] = [
    "type",
    "namespace",
    "doc",
    "aliases",
    "order",
    "ascending",
    "",
];
/// What only some spellings of a Protobuf schema assign to. The last two are the fields of a map's entry.
const OPTIONAL_NAMES: [&str; 4] = ["syntax", "edition", "key", "value"];

/// A hash of the set of words in a JSON text's strings, or of the names of Protobuf's fields and enum values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outline(u32);

impl Outline {
    /// That of a text without names, such as a descriptor in Base64, which may be any schema.
    pub(crate) const UNKNOWN: Self = Self(0);

    pub(crate) fn of(schema_type: &SchemaType, text: &str) -> Self {
        let mut hashes = match schema_type {
            SchemaType::Protobuf if !text.contains(';') => Vec::new(),
            SchemaType::Protobuf => declared_names(text),
            _ => quoted_words(text),
        };
        hashes.sort_unstable();
        hashes.dedup();
        Self(hashes.into_iter().fold(0, u32::wrapping_add))
    }
}

/// Ignores case, in which spellings of a Protobuf group and of Avro's `order` differ.
fn hash(word: &str, optional: &[&str]) -> Option<u32> {
    let word = word.to_ascii_lowercase();
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    (!optional.contains(&&*word)).then(|| hasher.hash_one(&word) as u32)
}

fn quoted_words(text: &str) -> Vec<u32> {
    let mut hashes = Vec::new();
    let strings = tokens(text).filter(|token| token.starts_with('"'));
    for string in strings.filter_map(|token| serde_json::from_str::<String>(token).ok()) {
        let words = string.split(|it| !is_in_word(it));
        hashes.extend(words.filter_map(|word| hash(word, &OPTIONAL_WORDS)));
    }
    hashes
}

/// The names before `=`, other than those of options.
fn declared_names(text: &str) -> Vec<u32> {
    let mut hashes = Vec::new();
    let mut previous = ["", ""];
    for token in tokens(text) {
        let [before, name] = previous;
        let is_option = matches!(before, "option" | "." | "[" | ",") || name == ")";
        if token == "=" && !is_option {
            hashes.extend(hash(name, &OPTIONAL_NAMES));
        }
        previous = [name, token];
    }
    hashes
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Words, strings with their quotes, and single other characters, without white space and comments.
fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    let all = std::iter::from_fn(move || {
        rest = rest.trim_start();
        let length = match rest.chars().next()? {
            '/' if rest.starts_with("//") => rest.find('\n'),
            '/' if rest.starts_with("/*") => rest[2..].find("*/").map(|at| at + 4),
            '"' | '\'' => string_length(rest.as_bytes()),
            first if is_in_word(first) => rest.find(|it| !is_in_word(it)),
            first => Some(first.len_utf8()),
        };
        let token;
        (token, rest) = rest.split_at(length.unwrap_or(rest.len()));
        Some(token)
    });
    all.filter(|token| !token.starts_with('/'))
}

/// The length of the string with which `text` begins, if it ends.
fn string_length(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    while *text.get(at)? != text[0] {
        at += if text[at] == b'\\' { 2 } else { 1 };
    }
    Some(at + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_have_one_outline_and_another_name_changes_it() {
        let avro = [
            r#"{"type":"array","items":{"type":"fixed","name":"x","namespace":"a.ä","size":1}}"#,
            r#"{"items": {"name": "a.\u00e4.x", /* "y" */ "size": 1, "type": "fixed", "aliases": []}, "type": "array"}"#,
        ];
        let protobuf = [
            "message M { map<int32, M> x = 1 [(a) = {b: 'c = \\''}]; }",
            "syntax = \"proto2\"; // it's = 1\nmessage M { repeated .M.E x = 0x1 [json_name = \"x\", (a).b = 1];
             message E { option map_entry = true; optional int32 key = 1; optional M value = 2; } }",
        ];
        for (schema_type, [one, other]) in
            [(SchemaType::Avro, avro), (SchemaType::Protobuf, protobuf)]
        {
            let outline = |text: &str| Outline::of(&schema_type, text);
            assert_eq!(outline(one), outline(other));
            assert_ne!(outline(one), outline(&one.replace('x', "y")));
        }
        assert_eq!(
            Outline::of(&SchemaType::Protobuf, "CgdkZQ=="),
            Outline::UNKNOWN
        );
    }
}
