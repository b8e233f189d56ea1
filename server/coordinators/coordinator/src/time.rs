//! Converts the host's clocks to the time of the state machine, and keeps the times of loading.

use std::time::Duration;

use highwater_host::clock;
use tokio::time::Instant;

use crate::state_machine::Now;

/// Both clocks; the monotonic one is tokio's, so that tests can stop it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    pub(crate) start: Instant,
}

impl Clock {
    pub(crate) fn now(&self) -> Now {
        Now {
            wall_ms: clock::now_ms(),
            monotonic_ms: self.start.elapsed().as_millis() as i64,
        }
    }

    pub(crate) fn instant(&self, monotonic_ms: i64) -> Instant {
        self.start + Duration::from_millis(u64::try_from(monotonic_ms).unwrap_or(0))
    }
}

/// How long partitions took from the election until they were served.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoadTimes {
    pub max: Duration,
    pub average: Duration,
    count: u32,
}

impl LoadTimes {
    pub(crate) fn record(&mut self, time: Duration) {
        let total = self.average * self.count + time;
        self.count += 1;
        self.average = total / self.count;
        self.max = self.max.max(time);
    }
}
