//! Reads single values from JSON. A number may be in quotes, and counts by its value: `100`, `"100"` and `1e2` are equal.

use std::str::FromStr;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost_reflect::EnumDescriptor;

use crate::json::Json;
use crate::protobuf::error::{Error, Expected};
use crate::{Number, Result};

fn digits(json: &Json) -> Result<&str> {
    match json {
        Json::Number(text) | Json::String(text) => Ok(text),
        _ => Err(Expected::Number.but_found(json)),
    }
}

pub(super) fn integer<T: FromStr + TryFrom<i128>>(json: &Json) -> Result<T> {
    let text = digits(json)?;
    if let Ok(plain) = text.parse() {
        return Ok(plain);
    }
    let whole = text
        .parse::<Number>()
        .ok()
        .and_then(|it| it.to_integer::<i128>());
    let fitting = whole.and_then(|whole| whole.try_into().ok());
    fitting.ok_or_else(|| Error::OutOfRange(json.into()).into())
}

/// The nearest value of the type. Only a word, such as `"Infinity"`, gives one that is not finite.
pub(super) fn float<T: FromStr + Copy + Into<f64>>(json: &Json) -> Result<T> {
    let text = digits(json)?;
    let number: T = text.parse().map_err(|_| Expected::Number.but_found(json))?;
    if number.into().is_infinite() && text.contains(|it: char| it.is_ascii_digit()) {
        return Err(Error::OutOfRange(json.into()).into());
    }
    Ok(number)
}

pub(super) fn boolean(json: &Json) -> Result<bool> {
    match json {
        Json::Bool(value) => Ok(*value),
        _ => Err(Expected::Bool.but_found(json)),
    }
}

pub(super) fn is_null_value(kind: &EnumDescriptor) -> bool {
    kind.full_name() == "google.protobuf.NullValue"
}

pub(super) fn enum_number(kind: &EnumDescriptor, json: &Json) -> Result<i32> {
    match json {
        Json::Null if is_null_value(kind) => Ok(0),
        Json::Number(_) => integer(json),
        Json::String(name) => match kind.get_value_by_name(name) {
            Some(symbol) => Ok(symbol.number()),
            None => Err(Error::UnknownSymbol(name.into()).into()),
        },
        _ => Err(Expected::String.but_found(json)),
    }
}

/// Protobuf's JSON takes both alphabets of Base64, with or without padding.
pub(super) fn bytes(json: &Json) -> Result<Vec<u8>> {
    const CONFIG: GeneralPurposeConfig = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    const STANDARD: GeneralPurpose = GeneralPurpose::new(&base64::alphabet::STANDARD, CONFIG);
    const URL_SAFE: GeneralPurpose = GeneralPurpose::new(&base64::alphabet::URL_SAFE, CONFIG);

    let text = json
        .as_str()
        .ok_or_else(|| Expected::Base64.but_found(json))?;
    let decoded = STANDARD.decode(text).or_else(|_| URL_SAFE.decode(text));
    decoded.map_err(|_| Expected::Base64.but_found(json))
}
