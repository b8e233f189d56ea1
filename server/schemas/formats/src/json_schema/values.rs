//! The equality of JSON values, and exact arithmetic on their numbers: in floating point, 0.3 is no multiple of 0.1.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use crate::{Work, json::Json};
type Result<T> = crate::Result<T, String>;

pub(super) type Digests = std::collections::HashMap<*const Json, u64>;

/// A hash that is the same for equal values. Those of objects are kept, so nested unions take linear time.
pub(super) fn digest(value: &Json, known: &mut Digests) -> u64 {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    match (value, known.get(&std::ptr::from_ref(value))) {
        (_, Some(found)) => *found,
        (Json::Array(items), _) => {
            hasher.hash_one(Vec::from_iter(items.iter().map(|it| digest(it, known))))
        }
        (Json::Object(object), _) => {
            let member = |(key, it)| hasher.hash_one((key, digest(it, known)));
            let sum = object.iter().map(member).fold(0, u64::wrapping_add);
            *known.entry(value).or_insert(sum)
        }
        (Json::Number(digits), _) => hasher.hash_one(Decimal::trimmed(digits).text()),
        (other, _) => hasher.hash_one(other.to_string()),
    }
}

/// A text that is the same for equal values, whatever the order of their keys and the spelling of their numbers.
pub(super) fn canonical(value: &Json, work: &mut Work) -> Result<String> {
    let mut value = value.clone();
    value.sort_keys();
    value.respell(|it| Some(Decimal::trimmed(it).text()));
    let text = value.to_string();
    work.spend(text.len())?;
    Ok(text)
}

/// Whether `number` keeps the `bound` that a keyword such as `minItems` or `exclusiveMaximum` sets, or equals it.
pub(super) fn is_within(number: &str, keyword: &str, bound: &str) -> bool {
    let [left, right] = [number, bound].map(Decimal::trimmed);
    let size = (left.point, left.digits).cmp(&(right.point, right.digits));
    let order = if left.sign < 0 { size.reverse() } else { size };
    let order = left.sign.cmp(&right.sign).then(order);
    order.is_eq() || order.is_gt() == keyword.to_lowercase().contains("min")
}

pub(super) fn is_multiple(number: &str, divisor: &str) -> Result<bool> {
    let [number, divisor] = [number, divisor].map(Decimal::trimmed);
    let exponent = |it: &Decimal| it.point - it.digits.len() as i64;
    let zeros = exponent(&number) - exponent(&divisor);
    let divisor = divisor.digits.parse::<u64>().ok().filter(|it| *it > 0);
    let divisor = u128::from(divisor.ok_or("cannot check a `multipleOf` of over 19 digits")?);
    // The divisor has fewer than 64 factors 2 or 5, so further zeros change nothing.
    let digits = number.digits + &"0".repeat(zeros.clamp(0, 64) as usize);
    let append = |rest: u128, digit: u8| (rest * 10 + u128::from(digit - b'0')) % divisor;
    Ok(number.sign == 0 || zeros >= 0 && digits.bytes().fold(0, append) == 0)
}

pub(super) fn has_type(value: &Json, name: &str) -> bool {
    match value {
        Json::Null => name == "null",
        Json::Bool(_) => name == "boolean",
        Json::Number(digits) if name == "integer" => is_multiple(digits, "1") == Ok(true),
        Json::Number(_) => name == "number",
        Json::String(_) => name == "string",
        Json::Array(_) => name == "array",
        Json::Object(_) => name == "object",
    }
}

/// `sign` × 0.`digits` × 10^`point`. The digits have no leading zeros.
pub(super) struct Decimal {
    sign: i8,
    digits: String,
    point: i64,
}

impl Decimal {
    /// `text` is a JSON number. Its exponent saturates at 32 bits.
    pub(super) fn new(text: &str) -> Self {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let exponent = i64::from(exponent.parse().map_or(0, |it: f64| it as i32));
        let decimals = mantissa.split_once('.').map_or(0, |it| it.1.len());
        let digits = (mantissa.trim_start_matches(['-', '0', '.'])).replace('.', "");
        let sign = if text.starts_with('-') { -1 } else { 1 };
        Self {
            sign: if digits.is_empty() { 0 } else { sign },
            point: exponent + digits.len().max(1) as i64 - decimals as i64,
            digits: format!("{digits:0>1}"),
        }
    }

    /// Without trailing zeros.
    fn trimmed(text: &str) -> Self {
        let mut it = Self::new(text);
        it.digits.truncate(it.digits.trim_end_matches('0').len());
        if it.sign == 0 { Self::new("0") } else { it }
    }

    /// As Confluent stores it: `1.50` stays, `1e-05` becomes `0.00001`, and `1e3` becomes `1E+3`.
    pub(super) fn text(self) -> String {
        let is_plain = (-5..=self.digits.len() as i64).contains(&self.point);
        let point = if is_plain { self.point } else { 1 };
        let mut digits = "0".repeat((1 - point).max(0) as usize) + &self.digits;
        digits.insert(point.max(1) as usize, '.');
        let sign = if self.sign < 0 { "-" } else { "" };
        let exponent = (!is_plain).then(|| format!("E{:+}", self.point - 1));
        sign.to_owned() + digits.trim_end_matches('.') + &exponent.unwrap_or_default()
    }
}
