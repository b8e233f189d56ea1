//! The exact value of a JSON number, so that `100`, `100.0` and `1e2` are the same in every format.
//!
//! `BigDecimal` writes out the zeros of an exponent when it rescales, divides or hashes, and `1e999999999` has eleven
//! bytes. So only operations whose cost follows the digits are offered here.

use std::str::FromStr;

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, Zero as _};

use crate::Excerpt;

/// Converting between decimal and binary takes quadratic time. Confluent reads numbers of up to 1,000 digits.
pub(crate) const MAX_DIGITS: usize = 10_000;

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Error {
    #[error("`{0}` is not a number")]
    Malformed(Excerpt),
    #[error("a number has more than {MAX_DIGITS} digits, or an exponent of more than 32 bits")]
    TooLong,
}

/// Compares by value. It has no negative zero, so a float is parsed from the text instead.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Number(BigDecimal);

impl FromStr for Number {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = || Error::Malformed(text.into());
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        // The grammar of a float is stricter than that of `BigDecimal`, which takes `1_0` and `.-1`.
        text.parse::<f64>().map_err(|_| malformed())?;
        let digits = mantissa.bytes().filter(u8::is_ascii_digit).count();
        if digits > MAX_DIGITS || exponent.parse::<i32>().is_err() {
            return Err(Error::TooLong);
        }
        text.parse().map(Self).map_err(|_| malformed())
    }
}

impl Number {
    /// The value as an integer of up to 128 bits. `None` if it has a fraction or is out of range.
    pub(crate) fn to_integer<T: TryFrom<BigInt>>(&self) -> Option<T> {
        self.unscaled(0, 39)?.try_into().ok()
    }

    /// The value times 10^`scale`, if that is an integer of at most `precision` digits.
    pub(crate) fn unscaled(&self, scale: i64, precision: usize) -> Option<BigInt> {
        if self.0.is_zero() {
            return Some(BigInt::ZERO);
        }
        let shortest = self.0.normalized();
        let zeros = u64::try_from(scale - shortest.fractional_digit_count()).ok()?;
        let fits = shortest.digits() + zeros <= precision.min(MAX_DIGITS) as u64;
        fits.then(|| shortest.with_scale(scale).into_bigint_and_scale().0)
    }
}
