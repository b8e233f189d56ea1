//! Keeps the I/O of compaction or of moves below a rate, and ends it when the broker stops.

#![allow(
    clippy::disallowed_methods,
    reason = "a condition variable waits by the clock of the operating system"
)]

use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

/// A shorter wait is put off until it has added up to this.
const SHORTEST_WAIT: Duration = Duration::from_millis(10);
/// The rate from which on there is no limit: nothing reads or writes faster.
const UNLIMITED_BYTES_PER_SECOND: f64 = 1e15;

/// A limit in bytes per second (`log.cleaner.io.max.bytes.per.second`), reads and writes together. Time in which
/// nothing is read or written is not saved up.
#[derive(Debug)]
pub(crate) struct Throttle {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug)]
struct State {
    bytes_per_second: f64,
    /// The time at which all bytes so far will have been within the rate.
    paid_at: Instant,
    is_stopped: bool,
}

/// The broker stops: no more is to be read or written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stopped;

impl Throttle {
    /// A limit of `bytes_per_second` on the I/O of the threads that share it, as for compaction or the move of a log.
    pub(crate) fn new(bytes_per_second: f64) -> Self {
        Self {
            state: Mutex::new(State {
                bytes_per_second,
                paid_at: Instant::now(),
                is_stopped: false,
            }),
            changed: Condvar::new(),
        }
    }

    /// The configured limit in bytes per second, not a measured rate.
    pub(crate) fn rate(&self) -> f64 {
        self.state.lock().bytes_per_second
    }

    /// Changes the limit, and releases the threads that are waiting.
    pub(crate) fn set_rate(&self, bytes_per_second: f64) {
        let mut state = self.state.lock();
        state.bytes_per_second = bytes_per_second;
        state.paid_at = Instant::now();
        self.changed.notify_all();
    }

    /// Stops the throttled work for good, as at shutdown: wakes all sleeping threads, and makes every later
    /// [`Self::pay`] fail.
    pub(crate) fn stop(&self) {
        self.state.lock().is_stopped = true;
        self.changed.notify_all();
    }

    /// Whether `stop` was called, so that the throttled work must end.
    pub(crate) fn is_stopped(&self) -> bool {
        self.state.lock().is_stopped
    }

    /// Accounts for `bytes` that were read or written, and sleeps for as long as the rate is exceeded. Fails once the
    /// throttle is stopped.
    pub(crate) fn pay(&self, bytes: usize) -> Result<(), Stopped> {
        let mut state = self.state.lock();
        if !state.is_stopped && state.bytes_per_second < UNLIMITED_BYTES_PER_SECOND {
            let now = Instant::now();
            state.paid_at = state.paid_at.max(now) + price(bytes, state.bytes_per_second);
            if state.paid_at - now >= SHORTEST_WAIT {
                self.wait_until_paid(&mut state);
            }
        }
        if state.is_stopped {
            Err(Stopped)
        } else {
            Ok(())
        }
    }

    /// Sleeps until `state.paid_at`, the time at which the bytes counted so far are within the rate limit, or until the
    /// throttle is stopped or its rate changes.
    fn wait_until_paid(&self, state: &mut parking_lot::MutexGuard<'_, State>) {
        while !state.is_stopped && state.paid_at > Instant::now() {
            let until = state.paid_at;
            self.changed.wait_until(state, until);
        }
    }
}

/// The time that `bytes` take at this rate, but at most a day, since the rate may be arbitrarily low.
fn price(bytes: usize, bytes_per_second: f64) -> Duration {
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);
    Duration::try_from_secs_f64(bytes as f64 / bytes_per_second).map_or(DAY, |time| time.min(DAY))
}

#[cfg(test)]
mod tests;
