//! A rate over a sliding window of samples, and the wait that brings it back to its limit.

use std::collections::VecDeque;

/// The samples that a rate is taken over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// `quota.window.num`.
    pub samples: u32,
    /// `quota.window.size.seconds`, in ms.
    pub sample_ms: u64,
}

impl Default for Window {
    fn default() -> Self {
        Window {
            samples: 11,
            sample_ms: 1_000,
        }
    }
}

impl Window {
    /// How long a sample counts after its last event.
    pub fn span_ms(self) -> u64 {
        self.sample_ms.saturating_mul(self.samples.into())
    }

    /// The least time that a sum is divided by: all samples but the one that grows.
    pub fn least_ms(self) -> u64 {
        self.span_ms().saturating_sub(self.sample_ms)
    }
}

#[derive(Debug, Clone)]
struct Sample {
    began_ms: u64,
    last_event_ms: u64,
    sum: f64,
}

/// What was used within the window.
#[derive(Debug, Clone, Default)]
pub struct Rate {
    /// The oldest first.
    samples: VecDeque<Sample>,
}

impl Rate {
    /// Adds `value`; a negative one takes back.
    pub fn record(&mut self, value: f64, window: Window, now_ms: u64) {
        match self.samples.back_mut() {
            Some(last) if now_ms.saturating_sub(last.began_ms) < window.sample_ms => {
                last.sum += value;
                last.last_event_ms = now_ms;
            }
            _ => {
                self.purge(window, now_ms);
                self.samples.push_back(Sample {
                    began_ms: now_ms,
                    last_event_ms: now_ms,
                    sum: value,
                });
            }
        }
    }

    /// How long nothing may be used for the rate to come down to `limit` a second; 0 when it is not above.
    pub fn throttle_ms(&mut self, limit: f64, window: Window, now_ms: u64) -> u32 {
        self.purge(window, now_ms);
        let Some(oldest) = self.samples.front() else {
            return 0;
        };
        let mut elapsed_ms = now_ms.saturating_sub(oldest.began_ms);
        if elapsed_ms < window.least_ms() {
            elapsed_ms = window.least_ms() + elapsed_ms % window.sample_ms;
        }
        let elapsed_ms = elapsed_ms.max(1) as f64;
        let sum: f64 = self.samples.iter().map(|sample| sample.sum).sum();
        let rate = sum / (elapsed_ms / 1_000.0);
        // The cast saturates, also at 0.
        ((rate - limit) / limit * elapsed_ms).round() as u32
    }

    /// Whether nothing counts any more.
    pub fn is_spent(&mut self, window: Window, now_ms: u64) -> bool {
        self.purge(window, now_ms);
        self.samples.is_empty()
    }

    fn purge(&mut self, window: Window, now_ms: u64) {
        while let Some(oldest) = self.samples.front()
            && now_ms.saturating_sub(oldest.last_event_ms) >= window.span_ms()
        {
            self.samples.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Window = Window {
        samples: 11,
        sample_ms: 1_000,
    };

    #[test]
    fn a_first_burst_is_spread_over_ten_seconds() {
        let mut rate = Rate::default();
        rate.record(10_000.0, WINDOW, 500);
        assert_eq!(rate.throttle_ms(1_000.0, WINDOW, 500), 0);
        rate.record(5_000.0, WINDOW, 500);
        assert_eq!(rate.throttle_ms(1_000.0, WINDOW, 500), 5_000);
        // Only the part of a sample that has passed adds to the time.
        assert_eq!(rate.throttle_ms(1_000.0, WINDOW, 3_750), 4_750);
        rate.record(-5_000.0, WINDOW, 3_750);
        assert_eq!(rate.throttle_ms(1_000.0, WINDOW, 3_750), 0);
    }

    #[test]
    fn a_sample_ends_a_whole_window_after_its_last_event() {
        let mut rate = Rate::default();
        rate.record(50_000.0, WINDOW, 0);
        rate.record(50_000.0, WINDOW, 900);
        assert_eq!(rate.throttle_ms(1_000.0, WINDOW, 11_899), 88_101);
        assert!(rate.is_spent(WINDOW, 11_900));
    }

    #[test]
    fn a_client_that_waits_as_it_is_told_gets_its_limit() {
        let (mut rate, mut now_ms, mut sent) = (Rate::default(), 0, 0.0);
        while now_ms < 600_000 {
            rate.record(1_000.0, WINDOW, now_ms);
            sent += 1_000.0;
            now_ms += 1 + u64::from(rate.throttle_ms(100_000.0, WINDOW, now_ms));
            assert!(rate.samples.len() <= 13);
        }
        let reached = sent / 600.0;
        assert!((95_000.0..105_000.0).contains(&reached), "{reached}");
    }

    #[test]
    fn a_limit_of_zero_is_the_longest_wait() {
        let mut rate = Rate::default();
        rate.record(1.0, WINDOW, 0);
        assert_eq!(rate.throttle_ms(0.0, WINDOW, 0), u32::MAX);
    }
}
