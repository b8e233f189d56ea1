//! Logical types, and the JSON of `bytes` and `fixed`, which depends on them.
//!
//! No text is taken for the bytes of a decimal or a UUID.

use std::fmt::{self, Write as _};

use bigdecimal::num_bigint::{BigInt, Sign};
use uuid::fmt::Hyphenated;
use uuid::{Uuid, Variant};

use super::binary::{Reader, write_bytes, write_long};
use super::{Error, Kind, Node, Primitive};
use crate::json::{Json, Object, Writer};
use crate::{Number, Result};

#[derive(Clone, Copy)]
pub(super) enum Logical {
    /// The number times 10^`scale`, in big-endian two's complement.
    Decimal { precision: i32, scale: i32 },
    /// Such an integer as `bytes`, and then its scale as an `int`.
    BigDecimal,
    /// In a `fixed`.
    Uuid,
    /// Has the JSON of the underlying type. So dates and times are printed as numbers, which filters can compare.
    Plain,
}

impl Logical {
    /// The logical type, if it is known and valid for `kind`. Avro ignores all others.
    pub(super) fn of(kind: &Kind, properties: &Object) -> Option<Self> {
        match (properties.get("logicalType")?.as_str()?, kind) {
            ("decimal", Kind::Primitive(Primitive::Bytes) | Kind::Fixed(_)) => {
                Self::decimal(properties)
            }
            ("big-decimal", Kind::Primitive(Primitive::Bytes)) => Some(Self::BigDecimal),
            ("uuid", Kind::Fixed(16)) => Some(Self::Uuid),
            ("uuid", Kind::Primitive(Primitive::String))
            | ("duration", Kind::Fixed(12))
            | ("date" | "time-millis", Kind::Primitive(Primitive::Int))
            | (
                "time-micros"
                | "timestamp-millis"
                | "timestamp-micros"
                | "timestamp-nanos"
                | "local-timestamp-millis"
                | "local-timestamp-micros"
                | "local-timestamp-nanos",
                Kind::Primitive(Primitive::Long),
            ) => Some(Self::Plain),
            _ => None,
        }
    }

    fn decimal(properties: &Object) -> Option<Self> {
        let precision = properties.get("precision")?.parse_number()?;
        let scale = properties
            .get("scale")
            .map_or(Some(0), Json::parse_number)?;
        let is_valid = precision > 0 && (0..=precision).contains(&scale);
        is_valid.then_some(Self::Decimal { precision, scale })
    }
}

/// Why readers that apply a [plain](Logical::Plain) logical type fail on `value`. Those of Python and .NET know only
/// the years 1 to 9999, and a time beyond them is usually in the wrong unit.
pub(super) fn misfit(node: &Node, value: &Json) -> Option<Error> {
    const DAY_MS: i64 = 86_400_000;
    const DAYS: std::ops::Range<i64> = -719_162..2_932_897;
    let Logical::Plain = node.logical? else {
        return None;
    };
    let name = node.properties.get("logicalType")?.as_str()?;
    let day = |units_per_day: i64| {
        let number: Option<i64> = value.parse_number();
        let number = number.or_else(|| value.parse_number::<Number>()?.to_integer())?;
        Some(number.div_euclid(units_per_day))
    };
    let fits = match name.trim_start_matches("local-") {
        "uuid" => value.as_str()?.parse::<Hyphenated>().is_ok(),
        "time-millis" => day(DAY_MS)? == 0,
        "time-micros" => day(1000 * DAY_MS)? == 0,
        "date" => DAYS.contains(&day(1)?),
        "timestamp-millis" => DAYS.contains(&day(DAY_MS)?),
        "timestamp-micros" => DAYS.contains(&day(1000 * DAY_MS)?),
        _ => true,
    };
    (!fits).then(|| Error::Misfit {
        value: value.into(),
        expected: name.to_owned(),
    })
}

/// Writes the content of a `bytes` or a `fixed`.
pub(super) fn write_json(node: &Node, bytes: &[u8], json: &mut Writer) -> Result<()> {
    match node.logical {
        Some(Logical::Decimal { scale, .. }) => write_decimal(bytes, scale, json),
        Some(Logical::BigDecimal) => {
            let (unscaled, scale) = split_big_decimal(bytes)?;
            write_decimal(unscaled, scale, json)
        }
        Some(Logical::Uuid) => json.string(Uuid::from_slice(bytes).map_err(|_| Error::CutOff)?),
        Some(Logical::Plain) | None => json.string(fmt::from_fn(|f| {
            bytes
                .iter()
                .try_for_each(|byte| f.write_char(char::from(*byte)))
        })),
    }
}

fn split_big_decimal(bytes: &[u8]) -> Result<(&[u8], i32)> {
    let mut reader = Reader(bytes);
    let parts = (reader.bytes()?, reader.int()?);
    reader.finish()?;
    Ok(parts)
}

fn write_decimal(unscaled: &[u8], scale: i32, json: &mut Writer) -> Result<()> {
    let number = Number::from_unscaled(BigInt::from_signed_bytes_be(unscaled), scale)?;
    json.literal(number.to_plain_string())
}

/// The reverse of [`write_json`]. A decimal may be in quotes, and is never rounded.
pub(super) fn bytes_of(node: &Node, value: &Json) -> Option<Vec<u8>> {
    from_printed_form(node, value).or_else(|| plain_bytes(value).filter(|it| is_encoded(node, it)))
}

/// Whether a string shows by its structure that it has the bytes of a value, as in Avro's own JSON. Those of a
/// `decimal` have no structure.
fn is_encoded(node: &Node, bytes: &[u8]) -> bool {
    let is_binary = bytes
        .iter()
        .any(|it| char::from(*it).is_control() && !it.is_ascii_whitespace());
    match node.logical {
        Some(Logical::BigDecimal) => is_binary && split_big_decimal(bytes).is_ok(),
        Some(Logical::Uuid) => Uuid::from_slice(bytes)
            .is_ok_and(|it| is_binary || it.get_variant() == Variant::RFC4122),
        _ => false,
    }
}

fn from_printed_form(node: &Node, value: &Json) -> Option<Vec<u8>> {
    let number = || value.text()?.parse::<Number>().ok();
    match node.logical {
        Some(Logical::Decimal { precision, scale }) => {
            let unscaled = number()?.unscaled(scale.into(), precision as usize)?;
            match node.kind {
                Kind::Fixed(size) => sign_extended(&unscaled, size),
                _ => Some(unscaled.to_signed_bytes_be()),
            }
        }
        Some(Logical::BigDecimal) => {
            let (unscaled, scale) = number()?.into_unscaled();
            let mut bytes = Vec::new();
            write_bytes(&unscaled.to_signed_bytes_be(), &mut bytes);
            write_long(i32::try_from(scale).ok()?.into(), &mut bytes);
            Some(bytes)
        }
        Some(Logical::Uuid) => {
            let uuid: Hyphenated = value.as_str()?.parse().ok()?;
            Some(uuid.as_uuid().as_bytes().to_vec())
        }
        Some(Logical::Plain) | None => plain_bytes(value),
    }
}

/// As in Avro's own JSON, a string has one character from U+0000 to U+00FF for each byte.
pub(super) fn plain_bytes(value: &Json) -> Option<Vec<u8>> {
    value
        .as_str()?
        .chars()
        .map(|it| u8::try_from(it).ok())
        .collect()
}

fn sign_extended(integer: &BigInt, size: usize) -> Option<Vec<u8>> {
    let padding = match integer.sign() {
        Sign::NoSign => return Some(vec![0; size]),
        Sign::Plus => 0,
        Sign::Minus => 0xff,
    };
    let shortest = integer.to_signed_bytes_be();
    let mut bytes = vec![padding; size.checked_sub(shortest.len())?];
    bytes.extend(shortest);
    Some(bytes)
}
