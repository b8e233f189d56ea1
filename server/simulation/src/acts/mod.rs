//! What some seeds play before, after or in place of the load: mishaps that need the cluster to themselves, or that take the
//! metadata back, and so have checks of their own.

mod client;
pub(crate) mod clone;
pub(crate) mod damage;
pub(crate) mod deleted_records;
pub(crate) mod divergence;
pub(crate) mod everyday;
pub(crate) mod fairness;
pub(crate) mod few_descriptors;
pub(crate) mod growth;
mod images;
pub(crate) mod large_offsets;
pub(crate) mod lasting;
pub(crate) mod lone_leader;
pub(crate) mod recovery;
mod requests;
pub(crate) mod second_history;
mod witness;

use std::fmt::Display;
use std::thread::sleep;
use std::time::Duration;

use simulation_machine::now_ms;

pub(crate) use self::requests::create_topic;
use crate::story;

const ONE_HISTORY: &str = "one history";
/// For each step that a cluster without further faults has to take.
const TIMEOUT_MS: u64 = 60_000;

/// Repeats `attempt` until it succeeds, or fails the seed.
pub(crate) fn eventually<T>(what: impl Display, mut attempt: impl FnMut() -> Option<T>) -> T {
    let deadline_ms = now_ms() + TIMEOUT_MS;
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        if now_ms() >= deadline_ms {
            story::fail(
                "available again",
                format_args!("not within {TIMEOUT_MS} ms: {what}"),
            );
        }
        sleep(Duration::from_millis(300));
    }
}
