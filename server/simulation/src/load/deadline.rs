//! How long the last clients of a seed keep trying.

use std::fmt::Display;

use simulation_machine::now_ms;

use super::client::RETRY_BACKOFF;
use crate::story;

pub(super) const AVAILABLE: &str = "everything becomes available again";
const AVAILABLE_WITHIN_MS: u64 = 60_000;

#[derive(Clone, Copy)]
pub(super) struct Deadline(u64);

impl Deadline {
    pub(super) fn start() -> Self {
        Deadline(now_ms() + AVAILABLE_WITHIN_MS)
    }

    /// Waits before the next attempt, or ends the seed if the time is up.
    pub(super) async fn back_off(self, invariant: &'static str, problem: impl Display) {
        if now_ms() > self.0 {
            story::fail(
                invariant,
                format_args!("after {AVAILABLE_WITHIN_MS} ms: {problem}"),
            );
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}
