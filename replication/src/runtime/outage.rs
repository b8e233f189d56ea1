//! Another node does not answer: how long clients wait for it, and how loudly to log that. Nodes restart, so only an
//! outage that lasts is a warning.

use std::time::Duration;

use highwater_host::clock::Instant;
use tracing::Level;

/// Longer than a restart or an election takes.
const WARN_AFTER: Duration = Duration::from_secs(30);

/// How long a client's request waits for the controller, if Apache Kafka would answer it without one. The requests behind
/// it on its connection wait too.
pub const CONTROLLER_WAIT: Duration = Duration::from_millis(1800);

/// A series of failed requests to one node. Log each with [`log_at!`](crate::log_at), at the level
/// that [`on_failure`](Self::on_failure) returns.
#[derive(Debug, Default)]
pub struct Outage(Option<Failures>);

#[derive(Debug)]
struct Failures {
    first: Instant,
    last: Instant,
}

impl Outage {
    /// Records a failure and returns the level at which to log it: INFO for the first, WARN once
    /// when the failures have lasted 30 s, otherwise DEBUG.
    pub fn on_failure(&mut self, now: Instant) -> Level {
        let Some(Failures { first, last }) = &mut self.0 else {
            self.0 = Some(Failures {
                first: now,
                last: now,
            });
            return Level::INFO;
        };
        let due = *first + WARN_AFTER;
        if std::mem::replace(last, now) < due && due <= now {
            Level::WARN
        } else {
            Level::DEBUG
        }
    }

    /// Records that the node has answered. Returns whether that ends an outage.
    pub fn end(&mut self) -> bool {
        self.0.take().is_some()
    }

    /// Forgets the failures if the last is older than `age`: a node that nobody asked may have been back meanwhile.
    pub fn expire(&mut self, age: Duration, now: Instant) {
        self.0.take_if(|failures| failures.last + age < now);
    }
}

/// Logs at WARN, INFO or DEBUG, chosen at run time; `tracing::event!` needs a constant.
#[macro_export]
macro_rules! log_at {
    ($level:expr, $($event:tt)+) => {
        match $level {
            ::tracing::Level::WARN => ::tracing::warn!($($event)+),
            ::tracing::Level::INFO => ::tracing::info!($($event)+),
            _ => ::tracing::debug!($($event)+),
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_outage_that_lasts_is_a_warning_and_only_once() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut outage = Outage::default();
        let levels = [0, 29, 30, 90].map(|seconds| outage.on_failure(at(seconds)));
        assert_eq!(
            levels,
            [Level::INFO, Level::DEBUG, Level::WARN, Level::DEBUG]
        );
        assert!(outage.end());
        assert!(!outage.end());
        let levels = [100, 105, 200].map(|seconds| {
            outage.expire(Duration::from_secs(10), at(seconds));
            outage.on_failure(at(seconds))
        });
        assert_eq!(levels, [Level::INFO, Level::DEBUG, Level::INFO]);
    }
}
