//! What the command line and the runner say about a round of a workload.

use std::time::Duration;

use crate::load::Length;

#[derive(Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) measured: Duration,
    /// The cap of a warm-up.
    pub(crate) warm_up: Duration,
    /// Requests or records a second of a load at a fixed rate.
    pub(crate) rate: u32,
    pub(crate) scale: f64,
    /// When to act within the period of a client's timer. The rounds are spread evenly from 0 to 1.
    pub(crate) phase: f64,
}

impl Settings {
    /// When no rate is given and there is no Apache Kafka to ask.
    pub(crate) const DEFAULT_RATE: u32 = 1000;

    /// The window of a load.
    pub(crate) fn length(&self) -> Length {
        Length {
            lead_in: (self.measured / 10).min(Duration::from_millis(500)),
            ..Length::of(self.measured)
        }
    }

    /// An amount of bytes, partitions or clients; at least one.
    pub(crate) fn scaled(&self, amount: usize) -> usize {
        ((amount as f64 * self.scale) as usize).max(1)
    }
}
