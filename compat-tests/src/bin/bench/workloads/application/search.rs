//! Chooses the rates at which to try an application, to find the highest one with a p99 below the limit.

use std::fmt;

/// For the time from the producer to the consumer.
pub(crate) const LIMIT_MS: f64 = 50.0;
/// Below this rate, a step has too few records for a p99.
const LOWEST_RATE: u32 = 50;
/// The search ends when a rate has failed that is at most an eighth above one that was held.
const PRECISION: u32 = 8;

#[derive(Clone, Copy)]
pub(super) struct Trial {
    pub(super) rate: u32,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
}

impl Trial {
    fn is_held(&self) -> bool {
        self.p99_ms < LIMIT_MS
    }

    /// A queue that grows soon delays most records. A single stall does not.
    pub(super) fn has_fallen_behind(&self) -> bool {
        self.p50_ms >= LIMIT_MS
    }
}

impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {:.0}", self.rate, self.p99_ms)
    }
}

pub(super) fn highest_held(trials: &[Trial]) -> Option<u32> {
    let held = trials.iter().filter(|trial| trial.is_held());
    held.map(|trial| trial.rate).max()
}

/// Doubles or halves the rate until one is held and one is not, and then bisects. `None` ends the search.
///
/// One stall of the machine spoils the p99 of a short step, so a rate that may have failed only for that is tried twice.
pub(super) fn next_rate(first_rate: u32, trials: &[Trial]) -> Option<u32> {
    let Some((last, earlier)) = trials.split_last() else {
        return Some(first_rate);
    };
    let is_repeat = earlier.iter().any(|trial| trial.rate == last.rate);
    if !last.is_held() && !last.has_fallen_behind() && !is_repeat {
        return Some(last.rate);
    }
    let Some(held) = highest_held(trials) else {
        return Some(rounded(last.rate / 2)).filter(|rate| *rate >= LOWEST_RATE);
    };
    let rates = trials.iter().map(|trial| trial.rate);
    let next = match rates.filter(|rate| *rate > held).min() {
        None => held.saturating_mul(2),
        Some(failed) if failed - held > held / PRECISION => held.midpoint(failed),
        Some(_) => return None,
    };
    Some(rounded(next)).filter(|rate| *rate > held)
}

/// Down to two significant digits.
pub(super) fn rounded(rate: u32) -> u32 {
    let unit = 10u32.pow(rate.max(10).ilog10() - 1);
    rate / unit * unit
}

#[cfg(test)]
mod tests {
    use super::*;

    const HELD: (f64, f64) = (5.0, 49.0);
    const STALLED: (f64, f64) = (5.0, 50.0);
    const BEHIND: (f64, f64) = (300.0, 600.0);

    /// The rates that are tried and the result, if a trial has this p50 and p99 for its index and rate.
    fn search(
        first_rate: u32,
        outcome: impl Fn(usize, u32) -> (f64, f64),
    ) -> (Vec<u32>, Option<u32>) {
        let mut trials = Vec::new();
        while let Some(rate) = next_rate(first_rate, &trials) {
            assert!(trials.len() < 100, "the search does not end");
            let (p50_ms, p99_ms) = outcome(trials.len(), rate);
            trials.push(Trial {
                rate,
                p50_ms,
                p99_ms,
            });
        }
        let rates = trials.iter().map(|trial| trial.rate).collect();
        (rates, highest_held(&trials))
    }

    fn up_to(limit: u32, beyond: (f64, f64)) -> impl Fn(usize, u32) -> (f64, f64) {
        move |_, rate| if rate <= limit { HELD } else { beyond }
    }

    #[test]
    fn the_rate_doubles_and_is_then_bisected() {
        let tried = vec![1000, 2000, 4000, 8000, 6000, 5000, 5500];
        assert_eq!(search(1000, up_to(5700, BEHIND)), (tried, Some(5500)));
    }

    #[test]
    fn a_first_rate_that_is_too_high_is_halved() {
        let tried = vec![1000, 500, 250, 370, 310, 280];
        assert_eq!(search(1000, up_to(300, BEHIND)), (tried, Some(280)));
        let tried = vec![400, 200, 100, 50];
        assert_eq!(search(400, |_, _| BEHIND), (tried, None));
    }

    #[test]
    fn one_stall_does_not_lower_the_result() {
        let (steady, result) = search(1000, up_to(5700, BEHIND));
        for stalled in 0..steady.len() {
            let outcome = |index, rate| {
                if index == stalled {
                    STALLED
                } else {
                    up_to(5700, BEHIND)(index, rate)
                }
            };
            let mut tried = steady.clone();
            tried.insert(stalled, steady[stalled]);
            assert_eq!(search(1000, outcome), (tried, result));
        }
    }

    #[test]
    fn a_rate_fails_with_its_second_long_tail() {
        let tried = vec![1000, 2000, 2000, 1500, 1700, 1700, 1600];
        assert_eq!(search(1000, up_to(1650, STALLED)), (tried, Some(1600)));
    }

    #[test]
    fn the_result_is_close_below_any_limit() {
        for first_rate in [1, 500, 1062, 90_000] {
            for limit in (100..200_000).step_by(97) {
                let found = search(first_rate, up_to(limit, BEHIND)).1.unwrap();
                assert!(
                    found <= limit && limit <= found + found / 5,
                    "{found} for {limit}, from {first_rate}"
                );
            }
        }
    }
}
