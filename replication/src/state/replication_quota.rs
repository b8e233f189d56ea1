//! How much may be replicated of throttled partitions (KIP-73): a rate over a sliding window.

use std::collections::VecDeque;

pub use highwater_types::settings::QuotaConfig;

/// The bytes of throttled partitions that were replicated within the sliding window.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplicationQuota {
    /// When each sample began, and its bytes; the oldest first.
    samples: VecDeque<(i64, u64)>,
}

impl ReplicationQuota {
    /// Counts replicated `bytes` against the quota. They go into the newest sample, or into a new
    /// one if that is `window_size_ms` old.
    pub fn record(&mut self, bytes: u64, config: &QuotaConfig, now_ms: i64) {
        self.purge(config, now_ms);
        match self.samples.back_mut() {
            Some((began_ms, sum)) if now_ms - *began_ms < config.window_size_ms => *sum += bytes,
            _ => self.samples.push_back((now_ms, bytes)),
        }
    }

    /// Whether the average rate of the bytes recorded in the recent samples is above the configured
    /// bytes per second, so that throttled replication has to pause.
    pub(crate) fn is_exceeded(&mut self, config: &QuotaConfig, now_ms: i64) -> bool {
        if config.rate_bytes_per_second == i64::MAX {
            return false;
        }
        self.purge(config, now_ms);
        let Some((oldest_ms, _)) = self.samples.front() else {
            return false;
        };
        let elapsed_ms = (now_ms - oldest_ms).max(config.window_size_ms);
        let bytes: u64 = self.samples.iter().map(|(_, bytes)| bytes).sum();
        let allowed = i128::from(config.rate_bytes_per_second) * i128::from(elapsed_ms);
        i128::from(bytes) * 1_000 > allowed
    }

    /// Drops the samples that have left the window.
    fn purge(&mut self, config: &QuotaConfig, now_ms: i64) {
        let window_num = i64::try_from(config.window_num).unwrap_or(i64::MAX);
        let span_ms = config.window_size_ms.saturating_mul(window_num);
        while let Some((began_ms, _)) = self.samples.front()
            && now_ms - began_ms >= span_ms
        {
            self.samples.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_measured_over_the_window() {
        let config = QuotaConfig::of(1_000);
        let mut quota = ReplicationQuota::default();
        assert!(!quota.is_exceeded(&config, 0), "nothing was replicated");
        quota.record(1_000, &config, 0);
        assert!(!quota.is_exceeded(&config, 0));
        quota.record(1, &config, 0);
        assert!(quota.is_exceeded(&config, 0));
        assert!(quota.is_exceeded(&config, 1_000));
        assert!(!quota.is_exceeded(&config, 1_001), "1001 bytes in 1001 ms");
    }

    #[test]
    fn what_left_the_window_does_not_count() {
        let config = QuotaConfig::of(1_000);
        let mut quota = ReplicationQuota::default();
        quota.record(1_000_000, &config, 0);
        assert!(quota.is_exceeded(&config, 10_999));
        assert!(!quota.is_exceeded(&config, 11_000));
    }

    #[test]
    fn samples_are_bounded_by_the_window() {
        let config = QuotaConfig::of(1_000);
        let mut quota = ReplicationQuota::default();
        for now_ms in 0..100_000 {
            quota.record(1, &config, now_ms);
        }
        assert_eq!(quota.samples.len(), 11);
        assert!(!quota.is_exceeded(&config, 100_000), "1000 bytes a second");
    }

    #[test]
    fn without_a_rate_nothing_is_exceeded() {
        let config = QuotaConfig::of(i64::MAX);
        let mut quota = ReplicationQuota::default();
        quota.record(u64::MAX / 2_000, &config, 0);
        assert!(!quota.is_exceeded(&config, 0));
    }
}
