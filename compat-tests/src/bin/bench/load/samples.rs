//! What the clients saw.

use std::time::Duration;

use crate::report::{Figure, figure};

pub(crate) const PERCENTILES: [(&str, f64); 3] = [("p50", 0.5), ("p99", 0.99), ("p999", 0.999)];

/// One entry a request, in nanoseconds.
#[derive(Default)]
pub(crate) struct Latencies(Vec<u64>);

impl Latencies {
    pub(crate) fn push(&mut self, latency: Duration) {
        self.0.push(latency.as_nanos() as u64);
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Microseconds that this share of all requests stayed below.
    pub(crate) fn percentile_us(&mut self, share: f64) -> f64 {
        let Some(last) = self.0.len().checked_sub(1) else {
            return f64::NAN;
        };
        *self
            .0
            .select_nth_unstable((share * last as f64).round() as usize)
            .1 as f64
            / 1000.0
    }

    /// p50, p99 and p999, their names after `prefix`.
    pub(crate) fn figures(&mut self, prefix: &str) -> [Figure; 3] {
        PERCENTILES
            .map(|(name, share)| figure(format!("{prefix}{name}"), "µs", self.percentile_us(share)))
    }
}

/// Of one connection or of all, while it was measured.
#[derive(Default)]
pub(crate) struct Samples {
    /// Payload of the closed loops.
    pub(crate) bytes: usize,
    /// Of the closed loops.
    pub(crate) latencies: Latencies,
    /// Of the open loops, by the second in which the request was due.
    pub(crate) paced: Vec<Latencies>,
    /// How late the open loops sent.
    pub(crate) send_delays: Latencies,
    /// Of EndTxn alone.
    pub(crate) commits: Latencies,
}

impl Samples {
    pub(super) fn merge(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.latencies.0.extend(other.latencies.0);
        self.send_delays.0.extend(other.send_delays.0);
        self.commits.0.extend(other.commits.0);
        for (second, latencies) in other.paced.into_iter().enumerate() {
            self.paced_in(second).0.extend(latencies.0);
        }
    }

    pub(super) fn paced_in(&mut self, second: usize) -> &mut Latencies {
        if self.paced.len() <= second {
            self.paced.resize_with(second + 1, Latencies::default);
        }
        &mut self.paced[second]
    }

    pub(crate) fn all_paced(&self) -> Latencies {
        Latencies(
            self.paced
                .iter()
                .flat_map(|second| &second.0)
                .copied()
                .collect(),
        )
    }

    /// The highest that this percentile was in any second of the open loops.
    pub(crate) fn worst_second_us(&mut self, share: f64) -> f64 {
        self.paced
            .iter_mut()
            .map(|second| second.percentile_us(share))
            .fold(f64::NAN, f64::max)
    }
}
