//! How other programs print Avro's decimals and bytes.
//!
//! A decimal without quotes is always a number. In quotes, `"2"` is either that number, or the byte 50, which with two
//! decimal places is 0.50. Only the origin of the JSON tells which.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bigdecimal::num_bigint::BigInt;

use super::logical::{Logical, plain_bytes};
use super::{Kind, Node, Primitive};
use crate::Number;
use crate::json::Json;

/// What a string stands for where Avro has `bytes` or `fixed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spelling {
    /// A decimal has its digits.
    Own,
    /// Avro's JSON encoding, in which a decimal too has one character for each byte.
    Avro,
    /// Avro's JSON encoding, or JSON that has never had a schema.
    AvroOrPlain,
    /// The same, but a decimal that reads as a number is that number.
    PlainOrAvro,
    /// Avro's JSON encoding, or Go's, in which a decimal is an integer or a fraction, and bytes are in Base64.
    AvroOrGo,
    /// Bytes are in Base64, and a decimal has its digits.
    Base64,
}

/// A string in our own spelling.
pub(super) struct Respelt {
    pub value: Json,
    /// How the string was read, if it may have meant something else.
    pub guess: Option<String>,
}

impl Spelling {
    /// `None` if the value is to be read as it is.
    pub(super) fn respell(self, node: &Node, value: &Json) -> Option<Respelt> {
        let has_bytes = node.is(Primitive::Bytes) || matches!(node.kind, Kind::Fixed(_));
        let text = value
            .as_str()
            .filter(|text| has_bytes && !text.is_empty())?;
        let (text, guess) = match (self, node.logical) {
            (
                Self::Avro | Self::AvroOrPlain | Self::PlainOrAvro | Self::AvroOrGo,
                Some(Logical::Decimal { precision, scale }),
            ) => {
                let (digits, is_guess) =
                    self.decimal(text, scale, of_bytes(node, value, precision, scale))?;
                let guess = is_guess.then(|| format!("the decimal {value} is read as {digits}"));
                (digits, guess)
            }
            (Self::Base64, None | Some(Logical::Plain)) => {
                let bytes = BASE64_STANDARD.decode(text).ok()?;
                (bytes.into_iter().map(char::from).collect(), None)
            }
            (Self::AvroOrGo, None) if BASE64_STANDARD.decode(text).is_ok() => {
                let guess =
                    format!("the bytes \"{text:.100}\" are read as characters, not as Base64");
                (text.to_owned(), Some(guess))
            }
            _ => return None,
        };
        Some(Respelt {
            value: Json::String(text),
            guess,
        })
    }

    /// The digits of a decimal, and whether they are a guess. `of_bytes` has them by Avro's JSON encoding.
    fn decimal(self, text: &str, scale: i32, of_bytes: Option<String>) -> Option<(String, bool)> {
        let is_number = text.parse::<Number>().is_ok();
        // Bytes rarely look like this.
        let has_point = is_number && text.trim_matches('.').contains('.');
        let printed = match self {
            Self::AvroOrPlain if has_point => Some(text.to_owned()),
            Self::PlainOrAvro | Self::AvroOrGo if is_number => Some(text.to_owned()),
            Self::AvroOrGo => of_fraction(text, scale),
            _ => None,
        };
        Some(match printed {
            Some(digits) => (digits, of_bytes.is_some()),
            None if self == Self::Avro => (of_bytes?, has_point),
            None => (
                of_bytes?,
                text.bytes().all(|byte| matches!(byte, b' '..=b'~')),
            ),
        })
    }
}

/// The digits of the decimal whose bytes are the string's characters, if that fits the type.
fn of_bytes(node: &Node, value: &Json, precision: i32, scale: i32) -> Option<String> {
    let bytes = plain_bytes(value)?;
    if matches!(node.kind, Kind::Fixed(size) if size != bytes.len()) {
        return None;
    }
    let number = Number::from_unscaled(BigInt::from_signed_bytes_be(&bytes), scale).ok()?;
    number.unscaled(scale.into(), precision as usize)?;
    Some(number.to_plain_string())
}

/// The digits of a fraction such as `1999/100`, if it needs no rounding.
fn of_fraction(text: &str, scale: i32) -> Option<String> {
    let (numerator, denominator) = text.split_once('/')?;
    let (numerator, denominator): (i128, u128) =
        (numerator.parse().ok()?, denominator.parse().ok()?);
    let unit = 10_u128.checked_pow(scale.try_into().ok()?)?;
    let factor = unit
        .is_multiple_of(denominator)
        .then(|| unit / denominator)?;
    let number = Number::from_unscaled(BigInt::from(numerator) * factor, scale).ok()?;
    Some(number.to_plain_string())
}
