//! The exact value of a JSON number, so that `100`, `100.0` and `1e2` are the same in every format.
//!
//! `BigDecimal` writes out the zeros of an exponent when it rescales, divides or hashes, and `1e999999999` has eleven
//! bytes. So only operations whose cost follows the digits are offered here.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use bigdecimal::num_bigint::{BigInt, BigUint, Sign};
use bigdecimal::{BigDecimal, Zero as _};

use crate::Excerpt;

/// Converting between decimal and binary takes quadratic time. Confluent reads numbers of up to 1,000 digits.
pub(crate) const MAX_DIGITS: usize = 10_000;
/// With more decimal places, leading zeros are not written out.
const MAX_PLAIN_SCALE: i64 = 1000;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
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

impl From<usize> for Number {
    fn from(count: usize) -> Self {
        Self((count as u64).into())
    }
}

/// As Java's `BigDecimal` prints it, and so as Confluent stores it: `1.50` stays, `1e-05` becomes `0.00001`, and `1e3`
/// becomes `1E+3`. The crate's own notation depends on variables of the build.
impl Display for Number {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (unscaled, scale) = self.0.as_bigint_and_scale();
        let digits = unscaled.magnitude().to_string();
        let exponent = digits.len() as i64 - 1 - scale;
        if scale >= 0 && exponent >= -6 {
            return f.pad(&self.0.to_plain_string());
        }
        let sign = if unscaled.sign() == Sign::Minus {
            "-"
        } else {
            ""
        };
        let (first, rest) = digits.split_at(1);
        let point = if rest.is_empty() { "" } else { "." };
        f.pad(&format!("{sign}{first}{point}{rest}E{exponent:+}"))
    }
}

impl Number {
    /// `unscaled` divided by 10^`scale`.
    pub(crate) fn from_unscaled(unscaled: BigInt, scale: i32) -> Result<Self, Error> {
        // A digit has fewer than four bits, and only the bits are cheap to count.
        let is_huge = unscaled.bits() > 4 * MAX_DIGITS as u64;
        let number = BigDecimal::new(unscaled, scale.into());
        if is_huge || number.digits() > MAX_DIGITS as u64 {
            return Err(Error::TooLong);
        }
        Ok(Self(number))
    }

    /// The digits as they were written, and their scale.
    pub(crate) fn into_unscaled(self) -> (BigInt, i64) {
        self.0.into_bigint_and_scale()
    }

    /// With all its decimal places, and without an exponent unless the scale is negative or huge.
    pub(crate) fn to_plain_string(&self) -> String {
        match self.0.fractional_digit_count() {
            0..=MAX_PLAIN_SCALE => self.0.to_plain_string(),
            _ => self.to_string(),
        }
    }

    pub(crate) fn without_trailing_zeros(&self) -> Self {
        Self(self.0.normalized())
    }

    /// The steps of [`Work`](crate::Work) that one operation on this number can take.
    pub(crate) fn steps(&self) -> usize {
        let (unscaled, _) = self.0.as_bigint_and_scale();
        let words = 1 + unscaled.bits() as usize / 64;
        4 + words * words
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.0.is_zero()
    }

    pub(crate) fn is_integer(&self) -> bool {
        self.0.fractional_digit_count() <= 0 || self.0.normalized().fractional_digit_count() <= 0
    }

    pub(crate) fn is_multiple_of(&self, divisor: &Self) -> bool {
        if self.is_zero() || divisor.is_zero() {
            return self.is_zero();
        }
        let (dividend, dividend_scale) = self.without_trailing_zeros().into_unscaled();
        let (divisor, divisor_scale) = divisor.without_trailing_zeros().into_unscaled();
        // A multiple has no more decimal places than its divisor.
        let Ok(zeros) = u64::try_from(divisor_scale - dividend_scale) else {
            return false;
        };
        // The divisor has fewer factors 2 or 5 than bits, so further zeros change nothing.
        let shift = BigUint::from(10_u8).pow(zeros.min(divisor.bits()) as u32);
        (dividend.magnitude() * shift % divisor.magnitude()).is_zero()
    }

    /// Whether both round to the same `f64`.
    pub(crate) fn is_same_double(&self, other: &Self) -> bool {
        self.to_string().parse::<f64>() == other.to_string().parse()
    }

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
