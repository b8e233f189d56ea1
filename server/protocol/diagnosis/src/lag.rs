//! The lag of groups, as the console and the metrics show it. Clients may commit any number, so nothing overflows.

use std::ops::Range;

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
