//! Logical types. Decimals are numbers in JSON; so are dates and times, which filters can compare.

use super::{Kind, Node};
use crate::json::{Json, quoted};

impl Node {
    /// The logical type, if it is known and valid for this type. Avro ignores all others.
    pub(super) fn logical_type(&self) -> Option<&str> {
        let name = self.properties.get("logicalType")?.as_str()?;
        let unit = name.strip_prefix("timestamp-");
        let unit = unit.or(name.strip_prefix("local-timestamp-"));
        let is_valid = match (name, self.keyword.as_str(), &self.kind) {
            ("decimal", "bytes" | "fixed", _) => Some(self.scale()) <= self.number("precision"),
            ("big-decimal", "bytes", _) | ("duration", _, Kind::Fixed(12)) => true,
            ("uuid", "string", _) | ("uuid", _, Kind::Fixed(16)) => true,
            ("date" | "time-millis", "int", _) | ("time-micros", "long", _) => true,
            _ => self.keyword == "long" && matches!(unit, Some("millis" | "micros" | "nanos")),
        };
        is_valid.then_some(name)
    }

    fn number(&self, key: &str) -> Option<u16> {
        match self.properties.get(key)? {
            Json::Number(digits) => digits.parse().ok(),
            _ => None,
        }
    }

    pub(super) fn scale(&self) -> u16 {
        self.number("scale").unwrap_or(0)
    }

    /// Anything but a decimal or a UUID has one character for each byte, as in Avro's JSON.
    pub(super) fn json_of_bytes(&self, bytes: &[u8]) -> String {
        if self.logical_type() == Some("uuid") {
            let hex: String = bytes.iter().map(|it| format!("{it:02x}")).collect();
            let groups = [0..8, 8..12, 12..16, 16..20, 20..32].map(|it| &hex[it]);
            return quoted(&groups.join("-"));
        }
        let decimal = (self.logical_type() == Some("decimal")).then(|| self.decimal_text(bytes));
        let plain = || quoted(&String::from_iter(bytes.iter().copied().map(char::from)));
        decimal.flatten().unwrap_or_else(plain)
    }

    /// The reverse of [`Self::json_of_bytes`]. Without `is_input`, logical types are ignored.
    pub(super) fn bytes_of(&self, text: &str, is_string: bool, is_input: bool) -> Option<Vec<u8>> {
        let plain: Option<Vec<u8>> = text.chars().map(|it| it.try_into().ok()).collect();
        let is_huge = |bytes: &[u8]| !bytes.is_empty() && self.decimal_text(bytes).is_none();
        let is_number = || text.parse::<f64>().is_ok() || !plain.as_deref().is_some_and(is_huge);
        let uuid = || u128::from_str_radix(&text.replace('-', ""), 16).ok();
        match self.logical_type().filter(|_| is_input) {
            Some("decimal") if is_number() => self.decimal_bytes(text),
            Some("uuid") if is_string && text.len() == 36 => Some(uuid()?.to_be_bytes().into()),
            _ => plain.filter(|_| is_string),
        }
    }

    /// A decimal as a JSON number. `None` if it has more than 128 bits (38 digits) or 1,000 places.
    fn decimal_text(&self, bytes: &[u8]) -> Option<String> {
        let (first, rest) = bytes.split_first().filter(|_| self.scale() <= 1000)?;
        let append = |value: i128, byte: &u8| Some(value.checked_mul(256)? | i128::from(*byte));
        let value = rest.iter().try_fold(first.cast_signed().into(), append)?;
        let scale = self.scale() as usize;
        let width = scale + 1 + usize::from(value < 0);
        let mut text = format!("{value:0width$}");
        text.insert(text.len() - scale, '.');
        Some(text.trim_end_matches('.').to_owned())
    }

    /// The reverse of [`Self::decimal_text`]. `None` if the number would have to be rounded.
    fn decimal_bytes(&self, text: &str) -> Option<Vec<u8>> {
        let (text, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
        let places = fraction.len() as i64 - i64::from(exponent.parse::<i32>().ok()?);
        let shift = i32::try_from(i64::from(self.scale()) - places).ok()?;
        let value = match 10_i128.checked_pow(shift.unsigned_abs())? {
            factor if shift >= 0 => digits.checked_mul(factor)?,
            factor => (digits % factor == 0).then_some(digits / factor)?,
        };
        // Big-endian two's complement, which a fixed pads with the sign.
        let needed = (128 - value.max(!value).leading_zeros() as usize) / 8 + 1;
        let size = self.number("size").map_or(needed, usize::from);
        let fits = value.unsigned_abs().max(1).ilog10() < self.number("precision")?.into();
        let bytes = (0..size).rev().map(|it| (value >> (it * 8).min(127)) as u8);
        (fits && (needed..1000).contains(&size)).then(|| bytes.collect())
    }
}
