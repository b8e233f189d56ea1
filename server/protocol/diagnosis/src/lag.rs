//! The lag of groups, as the console and the metrics show it. Clients may commit any number, so nothing overflows.

use std::ops::Range;
use std::time::Duration;

/// What waits for a group at its offset in a partition. Markers and aborted records do not wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Waiting {
    /// A record, which consumers have been able to read for so long.
    For(Duration),
    Nothing,
    Unknown,
}

impl Waiting {
    /// Its form in a response: milliseconds, or a negative code.
    pub fn to_number(self) -> i64 {
        match self {
            Self::For(age) => i64::try_from(age.as_millis()).unwrap_or(i64::MAX),
            Self::Nothing => -1,
            Self::Unknown => -2,
        }
    }

    pub fn of_number(number: i64) -> Self {
        match number {
            0.. => Self::For(Duration::from_millis(number.unsigned_abs())),
            -1 => Self::Nothing,
            _ => Self::Unknown,
        }
    }
}

/// The value of a tagged field that is a list of numbers.
pub fn encode_numbers(numbers: impl Iterator<Item = i64>) -> Vec<u8> {
    numbers.flat_map(i64::to_be_bytes).collect()
}

/// The whole numbers in such a field.
pub fn decode_numbers(field: &[u8]) -> impl Iterator<Item = i64> {
    let (numbers, _) = field.as_chunks();
    numbers.iter().copied().map(i64::from_be_bytes)
}

/// The offsets from a group's to the end of the partition; none if the group is ahead.
pub fn between(offset: i64, end: i64) -> i64 {
    end.saturating_sub(offset).max(0)
}

/// What is left of a lag when the offsets below the log start, which nobody can read any more, are taken off.
pub fn readable(lag: i64, log: &Range<i64>) -> i64 {
    lag.min(between(log.start, log.end))
}

/// The lag in several partitions, if that of each is known.
pub fn sum(lags: impl IntoIterator<Item = Option<i64>>) -> Option<i64> {
    let mut lags = lags.into_iter();
    lags.try_fold(0_i64, |sum, lag| Some(sum.saturating_add(lag?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_is_never_negative_and_never_overflows() {
        assert_eq!((between(3, 5), between(i64::MAX, -2)), (2, 0));
        assert_eq!(sum([Some(i64::MAX), Some(1)]), Some(i64::MAX));
        assert_eq!(sum([Some(1), None]), None);
    }
}
