//! The quota on controller mutations (KIP-599): a burst may overdraw it, and is paid back before the next.

use crate::quotas::rate::Window;

/// Tokens that refill at the limit, up to a whole window's worth. It begins full.
#[derive(Debug, Clone, Default)]
pub(crate) struct TokenBucket {
    /// What is missing from a full bucket.
    taken: f64,
    updated_ms: u64,
}

impl TokenBucket {
    /// Takes tokens, whether or not they are there.
    pub(crate) fn take(&mut self, tokens: f64, limit: f64, now_ms: u64) {
        self.refill(limit, now_ms);
        self.taken += tokens;
    }

    /// How long it takes until the bucket is no longer overdrawn.
    pub(crate) fn throttle_ms(&mut self, limit: f64, window: Window, now_ms: u64) -> u32 {
        self.refill(limit, now_ms);
        let size = limit * window.span_ms() as f64 / 1_000.0;
        // The cast saturates, also at 0.
        ((self.taken - size) / limit * 1_000.0).round() as u32
    }

    /// Refills the bucket, and returns whether nothing is missing from it.
    pub(crate) fn is_full(&mut self, limit: f64, now_ms: u64) -> bool {
        self.refill(limit, now_ms);
        self.taken == 0.0
    }

    fn refill(&mut self, limit: f64, now_ms: u64) {
        let seconds = now_ms.saturating_sub(self.updated_ms) as f64 / 1_000.0;
        self.taken = (self.taken - limit * seconds).max(0.0);
        self.updated_ms = now_ms;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_overdraws_it_and_is_paid_back_at_the_limit() {
        let (mut bucket, window) = (TokenBucket::default(), Window::default());
        bucket.take(55.0, 5.0, 0);
        assert_eq!(bucket.throttle_ms(5.0, window, 0), 0);
        bucket.take(30.0, 5.0, 0);
        assert_eq!(bucket.throttle_ms(5.0, window, 0), 6_000);
        assert_eq!(bucket.throttle_ms(5.0, window, 4_000), 2_000);
        assert!(!bucket.is_full(5.0, 16_000));
        assert!(bucket.is_full(5.0, 60_000));
        bucket.take(60.0, 5.0, 60_000);
        assert_eq!(bucket.throttle_ms(5.0, window, 60_000), 1_000);
    }
}
