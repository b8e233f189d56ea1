//! The wall clock and the monotonic clock.

#[cfg(not(feature = "tokio"))]
pub use std::time::Instant;
use std::time::{SystemTime, UNIX_EPOCH};

#[cfg(feature = "tokio")]
pub use tokio::time::Instant;

use crate::host;

/// Monotonic time. Inside a tokio runtime it is that runtime's, as are all timers, so a test can pause and advance it.
#[inline]
pub fn now() -> Instant {
    Instant::now()
}

/// The time of day. It may jump.
pub fn wall_time() -> SystemTime {
    host::with(|host| host.wall_time())
}

/// The time of day in milliseconds since 1970.
pub fn now_ms() -> i64 {
    let since_1970 = wall_time().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX)
}
