//! Converts the host's clocks to the time of the state machine.

use std::time::Duration;

use highwater_host::clock;
use tokio::time::Instant;

use crate::state::Now;

/// Both clocks; the monotonic one is tokio's, so that tests can stop it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clock {
    pub(super) start: Instant,
}

impl Clock {
    pub(super) fn now(&self) -> Now {
        Now {
            wall_ms: clock::now_ms(),
            monotonic_ms: self.start.elapsed().as_millis() as i64,
        }
    }

    pub(super) fn instant(&self, monotonic_ms: i64) -> Instant {
        self.start + Duration::from_millis(u64::try_from(monotonic_ms).unwrap_or(0))
    }
}
