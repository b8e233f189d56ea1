//! Waits for an event on the real clock. A limit only ends a test that hangs, so it has to suit the slowest machine.

use std::fmt::Debug;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The limit for anything that takes a moment on an idle machine.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// The shortest pause between two probes.
pub const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The pauses between probes, until `limit` has passed. They grow, since many tests wait side by side.
pub fn pauses(limit: Duration) -> impl Iterator<Item = Duration> {
    let start = Instant::now();
    std::iter::repeat_with(move || start.elapsed())
        .take_while(move |waited| *waited < limit)
        .map(|waited| (waited / 20).clamp(POLL_INTERVAL, 10 * POLL_INTERVAL))
}

/// Asks `probe` until it answers, at most for `limit`.
pub fn poll<T>(limit: Duration, probe: impl FnMut() -> Option<T>) -> Option<T> {
    poll_at_least_every(Duration::MAX, limit, probe)
}

/// As [`poll`], with no pause longer than `interval`.
pub fn poll_at_least_every<T>(
    interval: Duration,
    limit: Duration,
    mut probe: impl FnMut() -> Option<T>,
) -> Option<T> {
    let mut pauses = pauses(limit);
    loop {
        if let Some(found) = probe() {
            return Some(found);
        }
        std::thread::sleep(pauses.next()?.min(interval));
    }
}

/// As [`poll`], for things that must happen.
///
/// # Panics
/// When `probe` had no answer within `limit`.
#[track_caller]
pub fn eventually<T>(limit: Duration, what: &str, probe: impl FnMut() -> Option<T>) -> T {
    match poll(limit, probe) {
        Some(found) => found,
        None => panic!("not within {limit:?}: {what}"),
    }
}

/// Waits until `holds` is true.
///
/// # Panics
/// When that takes longer than [`PATIENCE`].
#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    eventually(PATIENCE, what, || holds().then_some(()));
}

/// Repeats `attempt` until it succeeds.
///
/// # Panics
/// With the last error, when that takes longer than [`PATIENCE`].
#[track_caller]
pub fn until_ok<T, E: Debug>(what: &str, mut attempt: impl FnMut() -> Result<T, E>) -> T {
    let mut pauses = pauses(PATIENCE);
    loop {
        match (attempt(), pauses.next()) {
            (Ok(found), _) => return found,
            (Err(_), Some(pause)) => std::thread::sleep(pause),
            (Err(error), None) => panic!("not within {PATIENCE:?}: {what}: {error:?}"),
        }
    }
}

/// Runs a blocking call that has no timeout of its own on another thread, which is left behind if it hangs.
///
/// # Errors
/// When `work` takes longer than [`PATIENCE`], or panics.
pub fn try_finish<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, RecvTimeoutError> {
    let (done, outcome) = mpsc::channel();
    std::thread::spawn(move || done.send(work()));
    outcome.recv_timeout(PATIENCE)
}

/// As [`try_finish`], for calls that must return.
///
/// # Panics
/// When that fails.
#[track_caller]
pub fn finish<T: Send + 'static>(what: &str, work: impl FnOnce() -> T + Send + 'static) -> T {
    match try_finish(work) {
        Ok(outcome) => outcome,
        Err(RecvTimeoutError::Timeout) => panic!("not within {PATIENCE:?}: {what}"),
        Err(RecvTimeoutError::Disconnected) => panic!("failed: {what}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_is_asked_until_it_answers_and_at_least_once() {
        let mut answers = [None, None, Some(3), Some(4)].into_iter();
        assert_eq!(poll(PATIENCE, || answers.next()?), Some(3));
        assert_eq!(poll(Duration::ZERO, || answers.next()?), Some(4));
    }

    #[test]
    #[should_panic(expected = "not within 5ms: a leader")]
    fn a_wait_in_vain_says_what_it_was_for() {
        eventually(POLL_INTERVAL, "a leader", || None::<()>);
    }
}
