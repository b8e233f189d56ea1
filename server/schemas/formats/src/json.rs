//! JSON that keeps the order of its keys and the digits of its numbers, since both are part of a schema's identity.
//!
//! serde_json does that only with cargo features that would change it for every crate of a program that embeds the
//! broker. It still reads the strings and checks the numbers here.

mod writer;

use std::fmt::{self, Display, Formatter, Write as _};
use std::str::FromStr;

use indexmap::IndexMap;
use serde::de::{DeserializeOwned, IgnoredAny};

use crate::{Excerpt, Limit, Result};
use writer::Quoted;
pub(crate) use writer::Writer;

/// How deeply arrays and objects may be nested.
pub(crate) const MAX_DEPTH: usize = 400;

/// Of a repeated key, an object keeps the first position and the last value.
pub(crate) type Object = IndexMap<String, Json>;

/// Equality ignores the order of keys. [`Display`] writes no white space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    /// As it was written. Its value is a [`Number`](crate::Number).
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Box<Object>),
}

/// The variant of a [`Json`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    Null,
    Boolean,
    Number,
    String,
    Array,
    Object,
}

impl Shape {
    pub(crate) const COUNT: usize = Self::Object as usize + 1;
}

impl Json {
    /// Also accepts comments, as Avro's parser does.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        Self::parse_nested(text, MAX_DEPTH)
    }

    pub(crate) fn parse_nested(text: &str, max_depth: usize) -> Result<Self> {
        let mut parser = Parser {
            text,
            rest: text,
            max_depth,
        };
        let value = parser.value(0)?;
        match parser.peek() {
            None => Ok(value),
            Some(_) => Err(parser.error(Expected::End).into()),
        }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Json> {
        self.as_object()?.get(key)
    }

    pub(crate) fn as_object(&self) -> Option<&Object> {
        match self {
            Self::Object(object) => Some(object),
            _ => None,
        }
    }

    pub(crate) fn as_array(&self) -> Option<&[Json]> {
        match self {
            Self::Array(items) => Some(items),
            _ => None,
        }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    pub(crate) fn as_strings(&self) -> Option<Vec<&str>> {
        self.as_array()?.iter().map(Self::as_str).collect()
    }

    /// A number, if `T` takes its spelling. So `1.0` is no `i32` here.
    pub(crate) fn parse_number<T: FromStr>(&self) -> Option<T> {
        match self {
            Self::Number(digits) => digits.parse().ok(),
            _ => None,
        }
    }

    /// The content of a string, or the digits of a number.
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::String(text) | Self::Number(text) => Some(text),
            _ => None,
        }
    }

    pub(crate) fn text_length(&self) -> usize {
        self.text().map_or(0, str::len)
    }

    /// The items of an array, or the values of an object.
    pub(crate) fn children(&self) -> impl Iterator<Item = &Self> {
        let values = self.as_object().into_iter().flat_map(Object::values);
        values.chain(self.as_array().unwrap_or_default())
    }

    pub(crate) fn shape(&self) -> Shape {
        match self {
            Self::Null => Shape::Null,
            Self::Bool(_) => Shape::Boolean,
            Self::Number(_) => Shape::Number,
            Self::String(_) => Shape::String,
            Self::Array(_) => Shape::Array,
            Self::Object(_) => Shape::Object,
        }
    }

    /// Prints each number in this value anew, unless `spell` has no text for it.
    pub(crate) fn respell(&mut self, spell: fn(&str) -> Option<String>) {
        match self {
            Self::Number(digits) => *digits = spell(digits).unwrap_or_else(|| digits.clone()),
            Self::Array(items) => items.iter_mut().for_each(|it| it.respell(spell)),
            Self::Object(object) => object.values_mut().for_each(|it| it.respell(spell)),
            _ => {}
        }
    }

    /// Sorts the keys of all objects in this value.
    pub(crate) fn sort_keys(&mut self) {
        match self {
            Self::Array(items) => items.iter_mut().for_each(Self::sort_keys),
            Self::Object(object) => {
                object.sort_keys();
                object.values_mut().for_each(Self::sort_keys);
            }
            _ => {}
        }
    }
}

impl Display for Json {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Self::Null => f.write_str("null"),
            Self::Bool(value) => value.fmt(f),
            Self::Number(digits) => f.write_str(digits),
            Self::String(text) => Quoted(text).fmt(f),
            Self::Array(items) => {
                f.write_char('[')?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", comma(index))?;
                }
                f.write_char(']')
            }
            Self::Object(object) => {
                f.write_char('{')?;
                for (index, (key, value)) in object.iter().enumerate() {
                    write!(f, "{}{}:{value}", comma(index), Quoted(key))?;
                }
                f.write_char('}')
            }
        }
    }
}

/// A value as a message names it: with its type, so that `"3"` does not look like `3`.
#[derive(Debug, Clone)]
pub(crate) struct Found(String);

impl From<&Json> for Found {
    fn from(value: &Json) -> Self {
        Self(match value {
            Json::Null => "null".to_owned(),
            Json::Bool(flag) => format!("the boolean {flag}"),
            Json::Number(digits) => format!("the number {}", Excerpt::from(digits)),
            Json::String(text) => format!("the string {}", Quoted(Excerpt::from(text))),
            Json::Array(_) => "an array".to_owned(),
            Json::Object(_) => "an object".to_owned(),
        })
    }
}

impl Display for Found {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A printed float as JSON, which has no numbers for NaN and the infinities.
pub(crate) fn float(text: &str) -> String {
    match text {
        "NaN" | "inf" | "-inf" => Quoted(text.replace("inf", "Infinity")).to_string(),
        _ => text.to_owned(),
    }
}

pub(crate) fn check_depth(depth: usize) -> Result<()> {
    let fits = (depth <= MAX_DEPTH).then_some(());
    fits.ok_or_else(|| Limit::Depth(MAX_DEPTH).into())
}

#[derive(Debug, Clone, thiserror::Error)]
#[error("invalid JSON at line {line}, column {column}: {expected}")]
pub(crate) struct SyntaxError {
    line: usize,
    column: usize,
    expected: Expected,
}

#[derive(Debug, Clone, Copy, thiserror::Error)]
enum Expected {
    #[error("`{0}` is expected")]
    Token(&'static str),
    #[error("a valid string is expected")]
    String,
    #[error("a value is expected")]
    Value,
    #[error("there is more text after the value")]
    End,
}

struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
    max_depth: usize,
}

impl Parser<'_> {
    fn error(&self, expected: Expected) -> SyntaxError {
        let before = &self.text[..self.text.len() - self.rest.len()];
        SyntaxError {
            line: 1 + before.matches('\n').count(),
            column: 1 + before.chars().rev().take_while(|it| *it != '\n').count(),
            expected,
        }
    }

    /// Skips white space and comments, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        loop {
            self.rest = self.rest.trim_ascii_start();
            let block_comment = self.rest.strip_prefix("/*");
            if self.rest.starts_with("//") {
                self.rest = self.rest.trim_start_matches(|it| it != '\n' && it != '\r');
            } else if let Some((_, rest)) = block_comment.and_then(|it| it.split_once("*/")) {
                self.rest = rest;
            } else {
                return self.rest.bytes().next();
            }
        }
    }

    fn skip(&mut self, token: &str) -> bool {
        self.peek();
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn expect(&mut self, token: &'static str) -> Result<()> {
        let found = self.skip(token).then_some(());
        found.ok_or_else(|| self.error(Expected::Token(token)).into())
    }

    /// Reads a string or a number from the next `length` bytes.
    fn scalar<T: DeserializeOwned>(&mut self, length: usize, what: Expected) -> Result<T> {
        let mut values = serde_json::Deserializer::from_str(&self.rest[..length]).into_iter();
        let value = values.next().and_then(|value| value.ok());
        let value = value.ok_or_else(|| self.error(what))?;
        self.rest = &self.rest[values.byte_offset()..];
        Ok(value)
    }

    fn string(&mut self) -> Result<String> {
        self.peek();
        self.scalar(self.rest.len(), Expected::String)
    }

    fn value(&mut self, depth: usize) -> Result<Json> {
        if depth > self.max_depth {
            return Err(Limit::Depth(self.max_depth).into());
        }
        match self.peek() {
            Some(b'"') => self.string().map(Json::String),
            _ if self.skip("[") => {
                let mut items = Vec::new();
                while !self.skip("]") {
                    self.expect(if items.is_empty() { "" } else { "," })?;
                    items.push(self.value(depth + 1)?);
                }
                items.shrink_to_fit();
                Ok(Json::Array(items))
            }
            _ if self.skip("{") => {
                let mut object = Box::new(Object::new());
                while !self.skip("}") {
                    self.expect(if object.is_empty() { "" } else { "," })?;
                    let key = self.string()?;
                    self.expect(":")?;
                    object.insert(key, self.value(depth + 1)?);
                }
                object.shrink_to_fit();
                Ok(Json::Object(object))
            }
            _ if self.skip("null") => Ok(Json::Null),
            _ if self.skip("true") => Ok(Json::Bool(true)),
            _ if self.skip("false") => Ok(Json::Bool(false)),
            _ => {
                let is_numeric = |it: &u8| b"+-.0123456789eE".contains(it);
                let length = self.rest.bytes().take_while(is_numeric).count();
                let digits = self.rest[..length].to_owned();
                self.scalar(length, Expected::Value)
                    .map(|IgnoredAny| Json::Number(digits))
            }
        }
    }
}

#[cfg(test)]
mod tests;
